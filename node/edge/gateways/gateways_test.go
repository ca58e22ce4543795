package gateways

import (
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/node/data/replica"
	"tandem/node/edge/health"
	"tandem/sip"
)

// TestGatewaysKnowTheirAddresses checks that addresses are mapped to their gateways, including separate health check
// addresses.
func TestGatewaysKnowTheirAddresses(t *testing.T) {
	check, err := health.New(health.Config{Probe: func(health.Peer, func(int)) {}})
	if err != nil {
		t.Fatal(err)
	}
	g := &Directory{Check: check}
	addr := func(text string) core.Addr {
		a, err := core.ParseAddr(text)
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	network, err := core.ParsePrefix("192.0.2.0/28")
	if err != nil {
		t.Fatal(err)
	}
	params := core.DefaultParams()
	g.SetParams(params)
	g.SetMapping("in", &directory.MappingGateway{Addrs: []core.Prefix{network}})
	g.SetRouting("named", &directory.RoutingGateway{Host: "carrier.example"})
	peers := g.SetRouting("out", &directory.RoutingGateway{Addrs: []core.Addr{addr("203.0.113.1:5060"), addr("203.0.113.2:5060")}, Check: addr("203.0.113.9:5080")})
	for _, tc := range []struct {
		gateway string
		ingress bool
		ip      string
		want    bool
	}{
		{"in", true, "192.0.2.15", true}, {"in", true, "192.0.2.16", false}, {"in", false, "192.0.2.15", false},
		{"out", false, "203.0.113.2", true}, {"out", false, "203.0.113.9", true}, {"out", true, "203.0.113.2", false},
		{"named", false, "203.0.113.2", false}, {"", true, "192.0.2.15", false},
	} {
		if got := g.Belongs(tc.gateway, tc.ingress, netip.MustParseAddr(tc.ip)); got != tc.want {
			t.Errorf("%s belongs to %q: %v", tc.ip, tc.gateway, got)
		}
	}
	for _, ip := range []string{"203.0.113.1", "203.0.113.2", "203.0.113.9"} {
		if !slices.Contains(peers, netip.PrefixFrom(netip.MustParseAddr(ip), 32)) {
			t.Errorf("the watchdog does not know %s", ip)
		}
	}
	if g.params.Load().TimerC != params.TimerC {
		t.Error("parameters are not taken")
	}
}

// TestOptionsCarryOurName checks that OPTIONS has our certificate's name in Contact and From, and addresses the trunk
// by its own host name. Some trunks do not respond otherwise.
func TestOptionsCarryOurName(t *testing.T) {
	check, err := health.New(health.Config{Probe: func(health.Peer, func(int)) {}})
	if err != nil {
		t.Fatal(err)
	}
	packet, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer packet.Close()
	e, err := sip.New(sip.Config{Packet: packet, Handler: struct{ sip.Handler }{}, Public: "192.0.2.1:5060"})
	if err != nil {
		t.Fatal(err)
	}
	g := &Directory{Check: check}
	named, plain := core.AddrFrom4([4]byte{203, 0, 113, 1}, 5061), core.AddrFrom4([4]byte{203, 0, 113, 2}, 5061)
	g.SetParams(core.DefaultParams())
	g.SetRouting("teams", &directory.RoutingGateway{Host: "sip.teams.example:5061", Addrs: []core.Addr{named}, Via: "tls", Profile: directory.Profile{OurName: "sbc.example.com"}})
	g.SetRouting("telco", &directory.RoutingGateway{Addrs: []core.Addr{plain}, Via: "tls"})
	for to, want := range map[core.Addr][2]string{
		named: {"sip:sip.teams.example:5061", "sip:check@sbc.example.com:5061;transport=tls"},
		plain: {"sip:203.0.113.2:5061", "sip:check@192.0.2.1:5061;transport=tls"},
	} {
		req := g.question(e, replica.AddrPort(to), sip.TLS)
		if req.URI != want[0] || req.Headers.Get("Contact") != "<"+want[1]+">" || !strings.HasPrefix(req.From, "<"+want[1]+">") {
			t.Errorf("OPTIONS %s with Contact %s, From %s, want %s", req.URI, req.Headers.Get("Contact"), req.From, want)
		}
	}
}
