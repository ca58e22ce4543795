package gateways

import (
	"net/netip"
	"testing"

	"tandem/fsm/directory"
)

func TestLoginAt(t *testing.T) {
	shared := netip.MustParseAddr("192.0.2.9")
	own := &owners{egress: map[string][]netip.Prefix{}, accounts: map[string]string{"linked": "x", "telco-in": "telco", "customer": "acme"}}
	for i, g := range []directory.RoutingGateway{
		{ID: "open", Account: "telco"},
		{ID: "first", Account: "telco", Login: directory.Login{User: "a", Password: "p"}},
		{ID: "second", Account: "telco", Login: directory.Login{User: "b", Password: "p", MappingGateway: "linked"}},
	} {
		own.egress[g.ID] = []netip.Prefix{netip.PrefixFrom(shared, 32)}
		own.addLogin(&g, []netip.AddrPort{netip.AddrPortFrom(shared, uint16(5060+i))})
	}
	d := new(Directory)
	d.owners.Store(own)
	for _, c := range [][3]string{
		{"192.0.2.9:40000", "linked", "second"}, {"192.0.2.9:40000", "telco-in", "first"}, {"192.0.2.9:40000", "customer", ""},
		{"192.0.2.10:5061", "linked", ""}, {"192.0.2.9:5062", "", "second"}, {"192.0.2.9:5060", "", ""},
	} {
		if got := d.LoginAt(netip.MustParseAddrPort(c[0]), c[1]); got != c[2] {
			t.Errorf("%s through %q: got %q, want %q", c[0], c[1], got, c[2])
		}
	}
}
