package topology

import (
	"net/netip"
	"testing"

	"tandem/fsm/members"
)

var (
	natted = Of(members.Address{IP: "10.0.0.21", Public: "203.0.113.21"})
	link   = Of(members.Address{IP: "172.16.5.1", Networks: "172.16.5.0/24 198.18.0.0/15"})
	ipv6   = Of(members.Address{IP: "2001:db8::21"})
)

func TestFacing(t *testing.T) {
	for peer, want := range map[string]string{
		"198.51.100.7": "203.0.113.21",
		"10.9.9.9":     "10.0.0.21",
		"192.168.1.1":  "203.0.113.21",
		"198.18.0.1":   "172.16.5.1",
		"2001:db8::7":  "2001:db8::21",
	} {
		at := netip.MustParseAddr(peer)
		for _, g := range []Group{{natted, link, ipv6}, {link, natted, ipv6}, {ipv6, link, natted}} {
			if got := g.Facing(at).Host(at); got != want {
				t.Errorf("a call on %s gives %s the address %s, want %s", g[0].IP, peer, got, want)
			}
		}
	}
}

func TestConfiguredNetworksReplaceTheDefault(t *testing.T) {
	a := Of(members.Address{IP: "10.0.0.21", Public: "203.0.113.21", Networks: "192.168.0.0/16"})
	for peer, want := range map[string]bool{"192.168.1.1": true, "10.9.9.9": false, "10.0.0.21": true} {
		if got := a.BypassesNAT(netip.MustParseAddr(peer)); got != want {
			t.Errorf("BypassesNAT(%s) = %v", peer, got)
		}
	}
}

func TestCounterpart(t *testing.T) {
	g := Group{Of(members.Address{IP: "10.0.0.23"}), Of(members.Address{IP: "192.0.2.1"}), ipv6, link, natted}
	for want, of := range map[string]members.Address{
		"10.0.0.21":    {IP: "10.0.0.22", Public: "203.0.113.22"},
		"172.16.5.1":   {IP: "10.0.0.22", Networks: "172.16.5.0/24 198.18.0.0/15"},
		"192.0.2.1":    {IP: "192.0.2.2"},
		"2001:db8::21": {IP: "2001:db8:5::22"},
	} {
		if got := g.Counterpart(Of(of)).IP.String(); got != want {
			t.Errorf("the counterpart of %+v is %s, want %s", of, got, want)
		}
	}
}
