package address_test

import (
	"errors"
	"net/netip"
	"strings"
	"testing"

	"tandem/node/failover/address"
)

// TestPlace checks that a movable address goes to the interface of its network and never replaces one of the host's own
// addresses.
func TestPlace(t *testing.T) {
	host := []address.Interface{
		{Name: "lo", Addrs: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/8")}},
		{Name: "eth0", Ethernet: true, Addrs: []netip.Prefix{netip.MustParsePrefix("10.0.0.11/8")}},
		{Name: "eth1", Ethernet: true, Addrs: []netip.Prefix{netip.MustParsePrefix("10.1.0.11/16"), netip.MustParsePrefix("203.0.113.7/32")}},
	}
	for _, tt := range []struct{ ip, given, want, wrong string }{
		{"10.0.0.21", "", "eth0", ""},
		{"10.1.0.21", "", "eth1", ""},
		{"10.1.0.21", "eth0", "eth0", ""},
		{"203.0.113.8", "eth1", "eth1", ""},
		{"203.0.113.8", "", "", "not in any network of this host (it has eth0 10.0.0.11/8, eth1 10.1.0.11/16 203.0.113.7/32)"},
		{"203.0.113.7", "", "", "one of this host's own addresses, on eth1"},
		{"10.0.0.11", "eth1", "", "one of this host's own addresses, on eth0"},
		{"10.0.0.21", "eth2", "", "interface eth2 not found"},
		{"10.0.0.21", "lo", "", "not Ethernet"},
	} {
		got, err := address.Place(host, netip.MustParseAddr(tt.ip), tt.given)
		if got != tt.want || (err == nil) != (tt.wrong == "") || err != nil && !strings.Contains(err.Error(), tt.wrong) {
			t.Errorf("%s on %q: %q, %v", tt.ip, tt.given, got, err)
		}
		if own := strings.Contains(tt.wrong, "own addresses"); errors.Is(err, address.ErrOwn) != own {
			t.Errorf("%s: %v", tt.ip, err)
		}
	}
}

func TestHere(t *testing.T) {
	for ip, want := range map[string]bool{"127.0.0.99": true, "::1": true, "192.0.2.254": false} {
		if got, err := address.Here(netip.MustParseAddr(ip)); err != nil || got != want {
			t.Errorf("%s: %v, %v", ip, got, err)
		}
	}
}
