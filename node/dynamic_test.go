package node_test

import (
	"net"
	"net/netip"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/directory"
	"tandem/sip"
	"tandem/sip/siptest"
)

// TestGatewayRegistersOverTCP calls a gateway over its own connection to another node. After that node has stopped, the
// gateway registers again and gets the next call.
func TestGatewayRegistersOverTCP(t *testing.T) {
	l := newLab(t)
	l.objects(netip.MustParseAddrPort("127.0.0.52:9"))
	l.announced()
	l.do(0, &fsm.Put{Record: &directory.RoutingGateway{
		ID: "gsm", Account: "telco", Prefixes: []string{"86139"}, Via: "tcp",
		Login: directory.Login{Dynamic: true, User: "box", Password: l.nodes[0].Seal("gsm", "wonder")},
	}})
	caller := newAgent(t, "127.0.0.51", siptest.Device{})
	for round := range 2 {
		box := registered(t, "127.0.0.71", "box", l.sip(1))
		if status := caller.Connect("sip:8613900000009@"+l.sip(0).String(), l.sip(0)); status != 200 {
			t.Fatalf("call %d: %d", round+1, status)
		}
		invite := box.Received(sip.INVITE)[0]
		if invite.Source != (sip.Peer{Transport: sip.TCP, Addr: l.sip(1)}) || !strings.HasPrefix(invite.URI, "sip:8613900000009@") {
			t.Errorf("call %d: INVITE %s from %s", round+1, invite.URI, invite.Source)
		}
		if status := box.Disconnect(); status != 200 {
			t.Errorf("call %d: the BYE got %d", round+1, status)
		}
		if r := l.record(uint64(round + 1)); r.RoutingGateway != "gsm" {
			t.Errorf("call %d went to %s", round+1, r.RoutingGateway)
		}
		if round == 0 {
			l.stops[1]()
			l.eventually("another node accepts connections at the address", func() bool {
				conn, err := net.Dial("tcp", l.sip(1).String())
				return err == nil && conn.Close() == nil
			})
		}
	}
}
