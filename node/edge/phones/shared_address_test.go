package phones

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/sip"
)

// A PBX that has only caller numbers in From is told from the trunk at its IP address by anything else that identifies it.
func TestPBXBesideATrunk(t *testing.T) {
	w := newWorld(t)
	at := func(port uint16) netip.AddrPort { return netip.AddrPortFrom(netip.MustParseAddr("192.0.2.10"), port) }
	office := []core.Prefix{{IP: addrOf(at(0)).IP, Bits: 128}}
	must := func(body core.Body) {
		t.Helper()
		if r := w.apply(body); r.Code != core.OK {
			t.Fatal(r.Detail)
		}
	}
	register := func(user, contact string, port uint16) {
		t.Helper()
		must(&directory.PutBinding{
			Number: directory.SubscriberName(user), CallID: user, CSeq: 1, Flow: directory.Flow{ServiceAddr: "203.0.113.20", Via: "udp", Peer: addrOf(at(port))},
			Contacts: []directory.Contact{{URI: contact, For: time.Minute}},
		})
		w.service.Follow(directory.SubscriberName(user))
	}
	for _, g := range []*directory.MappingGateway{
		{ID: "trunk", Addrs: office}, {ID: "tech", Addrs: office, TechPrefix: "11#"}, {ID: "pbx"}, {ID: "fixed", Addrs: office, Port: 5076},
	} {
		if g.Account = "acme"; g.ID == "pbx" || g.ID == "fixed" {
			g.Access.User = g.ID
		}
		must(&fsm.Put{Record: g})
	}
	register("pbx", "sip:gw+main@10.0.0.7:5080;gw=main", 5074)
	for _, c := range []struct {
		port           uint16
		callee, header string
		want           bool
	}{
		{5074, "4930", "Contact: <sip:gw+main@10.0.0.7:5080;gw=main>", true},
		{5074, "4930", "P-Preferred-Identity: <sip:pbx@switch.example>", true},
		{5074, "4930", "P-Asserted-Identity: <sip:pbx@switch.example>", true},
		{5076, "4930", "Contact: <sip:4420@10.0.0.8>", true},
		{5076, "11%234930", "Contact: <sip:4420@10.0.0.8>", false}, // a trunk's tech prefix
		{5074, "4930", "Contact: <sip:4420@10.0.0.7:5080>", false}, // the trunk may send from the registered port
		{5060, "4930", "Contact: <sip:gw+main@10.0.0.9>", false},
		{5060, "4930", "P-Asserted-Identity: <sip:pbx@switch.example>", false},
	} {
		req := &sip.Request{Method: sip.INVITE, URI: "sip:" + c.callee + "@203.0.113.20"}
		req.From, req.Source.Addr = "<sip:4420@switch.example>", at(c.port)
		name, value, _ := strings.Cut(c.header, ": ")
		req.Headers.Add(name, value)
		if got := w.service.NeedsPassword(req); got != c.want {
			t.Errorf("to %s from port %d with %s: needs a password: %t", c.callee, c.port, c.header, got)
		}
	}

	// A PBX of another account is also known by that account's caller numbers.
	must(&fsm.Put{Record: &lists.NumberList{Name: "own", Numbers: []string{"493055501", "493055502"}}})
	must(&fsm.Put{Record: &lists.NumberList{Name: "both", Numbers: []string{"493055502"}}})
	must(&fsm.Put{Record: &ledger.Account{ID: "acme", Type: ledger.Customer, Currency: "USD", OwnNumbers: "both"}})
	must(&fsm.Put{Record: &ledger.Account{ID: "neighbour", Type: ledger.Customer, Currency: "USD", OwnNumbers: "own"}})
	must(&fsm.Put{Record: &directory.Phone{Number: "7001", Account: "neighbour"}})
	second := &directory.MappingGateway{ID: "second", Account: "neighbour"}
	second.Access.User = second.ID
	must(&fsm.Put{Record: second})
	register("second", "sip:s@10.0.0.9", 5078)
	for _, c := range []struct {
		port   uint16
		caller string
		want   bool
	}{
		{5078, "493055501", true}, {5078, "+493055501", true}, {5078, "00493055501", true}, {5078, "7001", true},
		{5078, "493055502", false}, {5078, "493055503", false}, {5060, "493055501", false}, {5074, "493055501", false},
	} {
		req := &sip.Request{Method: sip.INVITE, URI: "sip:4930@203.0.113.20"}
		req.From, req.Source.Addr = "<sip:"+c.caller+"@switch.example>", at(c.port)
		if got := w.service.NeedsPassword(req); got != c.want {
			t.Errorf("caller %s from port %d: needs a password: %t", c.caller, c.port, got)
		}
	}
}
