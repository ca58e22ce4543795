package node_test

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/node/data/cdr"
	"tandem/node/data/trace"
	"tandem/sip"
	"tandem/sip/auth"
	"tandem/sip/siptest"
)

// newAgent starts a SIP user agent that answers every call.
func newAgent(t *testing.T, ip string, d siptest.Device) *siptest.Agent {
	t.Helper()
	conn, err := listen(netip.AddrPortFrom(netip.MustParseAddr(ip), 0))
	if err != nil {
		t.Fatal(err)
	}
	d.RTP, d.AutoAnswer = netip.AddrPortFrom(netip.MustParseAddr(ip), 4000), true
	return siptest.New(t, conn, d)
}

// registered starts a user agent that has registered over TCP with the password "wonder".
func registered(t *testing.T, ip, user string, at netip.AddrPort) *siptest.Agent {
	t.Helper()
	a := newAgent(t, ip, siptest.Device{User: user, Password: "wonder"})
	if status := a.Register(sip.Peer{Transport: sip.TCP, Addr: at}); status != 200 {
		t.Fatalf("REGISTER: %d", status)
	}
	return a
}

// record waits for the newest CDR.
func (l *lab) record(seq uint64) (r calls.CDR) {
	l.t.Helper()
	l.eventually("record", func() bool {
		page, err := l.nodes[0].CDRs().Search(context.Background(), cdr.Query{Limit: 10})
		for _, c := range page.CDRs {
			if err == nil && c.Seq == seq {
				r = c
				return true
			}
		}
		return false
	})
	return r
}

// TestFlows checks that a call at one node reaches a phone over the phone's connection to another node, and that the
// phone can hang up. It also checks that one node registers with a gateway that requires it, that the failover target
// takes over the registration, and that a call through the registration is recognised from any source.
func TestFlows(t *testing.T) {
	l := newLab(t)
	l.objects(netip.MustParseAddrPort("127.0.0.52:9"))
	l.announced()
	const number = "8613900000001"
	l.do(0, &fsm.Put{Record: &directory.Phone{Number: number, Account: "acme", Secrets: []directory.Secret{
		{Algorithm: "SHA-256", Realm: "tandem", HA1: auth.HA1(number, "tandem", "wonder", auth.SHA256)},
	}}})
	caller := newAgent(t, "127.0.0.51", siptest.Device{})
	phone := registered(t, "127.0.0.71", number, l.sip(1))
	if status := caller.Connect("sip:"+number+"@"+l.sip(0).String(), l.sip(0)); status != 200 {
		t.Fatalf("a call to the phone at another node: %d", status)
	}
	from := phone.Received(sip.INVITE)[0].Source.Addr
	if from != l.sip(1) {
		t.Errorf("the phone was called from %s, not over its connection to %s", from, l.sip(1))
	}
	if status := phone.Disconnect(); status != 200 {
		t.Errorf("its BYE: %d", status)
	}
	if r := l.record(1); r.Reason != core.EndNormal || r.EndedBy != core.ByCallee || !strings.HasSuffix(r.RoutingGateway, number) {
		t.Errorf("%+v", r)
	}

	// Any node can return the messages of both legs, collected from all nodes.
	messages, err := l.nodes[2].Trace(t.Context(), l.record(1).Call, trace.Query{CallIDs: []string{l.record(1).SIPCallIDA}})
	heard := map[netip.Addr]int{}
	for _, m := range messages {
		if strings.Contains(string(m.Raw), "INVITE ") {
			heard[m.Peer.Addr()]++
		}
	}
	if err != nil || heard[netip.MustParseAddr("127.0.0.51")] == 0 || heard[netip.MustParseAddr("127.0.0.71")] == 0 {
		t.Errorf("the trace has %d messages, INVITEs by peer: %v, %v", len(messages), heard, err)
	}

	registrar := newAgent(t, "127.0.0.72", siptest.Device{})
	at := netip.MustParseAddrPort(strings.TrimPrefix(registrar.Endpoint.Contact("", sip.UDP), "sip:@"))
	l.do(0, &fsm.Put{Record: &directory.RoutingGateway{
		ID: "reg", Account: "telco", Prefixes: []string{"99"}, Addrs: []core.Addr{{IP: at.Addr().As16(), Port: at.Port()}}, NoCheck: true,
		Login: directory.Login{User: "4930", Register: true, MappingGateway: "in"},
	}})
	registers := func() []*sip.Request { return registrar.Received(sip.REGISTER) }
	l.eventually("registration", func() bool { return len(registers()) > 0 })
	first := registers()[0]
	for i := range l.nodes {
		if l.sip(i) == first.Source.Addr {
			l.stops[i]()
		}
	}
	l.eventually("registration by the failover target", func() bool { return len(registers()) > 1 })
	second := registers()[1]
	if len(registers()) != 2 || second.CallID == first.CallID || second.Headers.Get("Contact") != first.Headers.Get("Contact") {
		t.Errorf("%d REGISTERs, %+v and %+v", len(registers()), first, second)
	}
	contact, err := sip.ParseAddress(second.Headers.Get("Contact"))
	if err != nil {
		t.Fatal(err)
	}
	uri := contact.URI.String()
	if status := registrar.Connect(uri, first.Source.Addr); status != 503 { // no phone has that number, and there is no other route
		t.Errorf("a call over the registration: %d", status)
	}
	if status := newAgent(t, "127.0.0.73", siptest.Device{}).Connect(uri, first.Source.Addr); status != 407 {
		t.Errorf("an unknown source who has seen our Contact: %d", status)
	}
}

// TestGatewayIsCalledByItsAddress uses a carrier that knows only one of our service addresses. The carrier receives the
// calls and OPTIONS of all nodes from that address, and sends its challenges there. It can hang up even after the node
// that owns the call or the address has died.
func TestGatewayIsCalledByItsAddress(t *testing.T) {
	for name, victim := range map[string]int{"owner of the call": 2, "owner of the line": 1} {
		t.Run(name, func(t *testing.T) { calledByItsAddress(t, victim) })
	}
}

func calledByItsAddress(t *testing.T, victim int) {
	l := newLab(t)
	l.objects(netip.MustParseAddrPort("127.0.0.52:9"))
	l.announced()
	carrier, caller := newAgent(t, "127.0.0.72", siptest.Device{Challenges: true}), newAgent(t, "127.0.0.51", siptest.Device{})
	at := netip.MustParseAddrPort(strings.TrimPrefix(carrier.Endpoint.Contact("", sip.UDP), "sip:@"))
	l.do(0, &core.SetParameter{Name: "SS_SIP_OPTIONS_CHECK_PERIOD", Value: "10"})
	l.do(0, &fsm.Put{Record: &directory.RoutingGateway{
		ID: "strict", Account: "telco", Prefixes: []string{"86139"}, Addrs: []core.Addr{{IP: at.Addr().As16(), Port: at.Port()}},
		Login: directory.Login{User: "4930", Password: l.nodes[0].Seal("strict", "secret"), ServiceAddr: l.sip(1).Addr().String()},
	}})
	l.eventually("checks by two nodes", func() bool { return len(carrier.Received(sip.OPTIONS)) > 1 })
	for i, at := range []int{0, 2} { // the nodes at whose addresses the calls arrive
		if status := caller.Connect("sip:8613900000009@"+l.sip(at).String(), l.sip(at)); status != 200 {
			t.Fatalf("call %d: %d", i+1, status)
		}
		if i > 0 {
			l.stops[victim]()
		}
		if status := carrier.Disconnect(); status != 200 {
			t.Errorf("the carrier's BYE to call %d: %d", i+1, status)
		}
		if r := l.record(uint64(i + 1)); r.Reason != core.EndNormal || r.EndedBy != core.ByCallee || r.RoutingGateway != "strict" {
			t.Errorf("%+v", r)
		}
	}
	for _, req := range append(carrier.Received(sip.OPTIONS), carrier.Received(sip.INVITE)...) {
		if req.Source.Addr != l.sip(1) {
			t.Errorf("%s from %s, not from %s", req.Method, req.Source.Addr, l.sip(1))
		}
	}
}

// TestPhoneComesBack uses a phone that loses its connection during a call and registers again at another node. The
// phone must receive a BYE over the new connection, and a BYE that it sends over that connection must end the call.
func TestPhoneComesBack(t *testing.T) {
	l := newLab(t)
	l.objects(netip.MustParseAddrPort("127.0.0.52:9"))
	l.announced()
	const number = "8613900000001"
	l.do(0, &fsm.Put{Record: &directory.Phone{Number: number, Account: "acme", Secrets: []directory.Secret{
		{Algorithm: "SHA-256", Realm: "tandem", HA1: auth.HA1(number, "tandem", "wonder", auth.SHA256)},
	}}})
	caller := newAgent(t, "127.0.0.51", siptest.Device{})
	for round, hangsUp := range []bool{false, true} {
		first := registered(t, "127.0.0.71", number, l.sip(1))
		if status := caller.Connect("sip:"+number+"@"+l.sip(0).String(), l.sip(0)); status != 200 {
			t.Fatalf("a call to the phone: %d", status)
		}
		dialog := first.Dialog()
		first.Stop()
		again := registered(t, "127.0.0.74", number, l.sip(2)) // the phone has moved to another network
		l.catchUp(l.nodes[2].Cluster().Applied())
		if hangsUp {
			dialog.Routes = "" // the old route set no longer applies
			req := dialog.Request(sip.BYE)
			req.Dest, req.Flow, req.FlowConn = sip.Peer{Addr: l.sip(0)}, netip.AddrPort{}, 0
			if status := again.Do(req); status != 200 {
				t.Errorf("its BYE: %d", status)
			}
		} else {
			if status := caller.Disconnect(); status != 200 {
				t.Errorf("the caller's BYE: %d", status)
			}
			l.eventually("the phone hears that the call is over", func() bool {
				return slices.ContainsFunc(again.Received(sip.BYE), func(req *sip.Request) bool { return req.CallID == dialog.CallID })
			})
		}
		if r := l.record(uint64(round + 1)); r.Reason != core.EndNormal {
			t.Errorf("%+v", r)
		}
		again.Stop()
	}
}
