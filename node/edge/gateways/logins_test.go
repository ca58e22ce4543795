package gateways

import (
	"net/netip"
	"testing"

	"tandem/fsm/core"
	"tandem/fsm/directory"
)

func TestLoginAt(t *testing.T) {
	d, err := New(Config{})
	if err != nil {
		t.Fatal(err)
	}
	for id, account := range map[string]string{"linked": "x", "telco-in": "telco", "customer": "acme"} {
		d.SetMapping(id, &directory.MappingGateway{Account: account})
	}
	for i, g := range []directory.RoutingGateway{
		{ID: "open", Account: "telco"},
		{ID: "first", Account: "telco", Login: directory.Login{User: "a", Password: "p"}},
		{ID: "second", Account: "telco", Login: directory.Login{User: "b", Password: "p", MappingGateway: "linked"}},
	} {
		g.Addrs = []core.Addr{core.AddrFrom4([4]byte{192, 0, 2, 9}, uint16(5060+i))}
		d.SetRouting(g.ID, &g)
	}
	for _, c := range [][3]string{
		{"192.0.2.9:40000", "linked", "second"}, {"192.0.2.9:40000", "telco-in", "first"}, {"192.0.2.9:40000", "customer", ""},
		{"192.0.2.10:5061", "linked", ""}, {"192.0.2.9:5062", "", "second"}, {"192.0.2.9:5060", "", ""},
	} {
		if got := d.LoginAt(netip.MustParseAddrPort(c[0]), c[1]); got != c[2] {
			t.Errorf("%s through %q: got %q, want %q", c[0], c[1], got, c[2])
		}
	}
}
