package reach

import (
	"net/netip"
	"testing"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/members"
	"tandem/node/edge/gateways"
	"tandem/node/edge/health"
)

// TestWhereSignallingGoes checks that Contact and Record-Route headers cannot make a node connect to internal
// addresses: the node itself, the cluster, or private networks other than the peer's.
func TestWhereSignallingGoes(t *testing.T) {
	check, err := health.New(health.Config{Probe: func(health.Peer, func(int)) {}})
	if err != nil {
		t.Fatal(err)
	}
	n := &Policy{Gateways: &gateways.Directory{Check: check}}
	n.SetMembers([]netip.Prefix{netip.MustParsePrefix("192.0.2.7/32")}) // the member then moves
	n.SetMembers([]netip.Prefix{netip.MustParsePrefix("198.51.100.11/32")})
	n.SetAddresses([]members.Address{{IP: "203.0.113.20"}, {IP: "203.0.113.21"}})
	everywhere, err := core.ParsePrefix("0.0.0.0/0")
	if err != nil {
		t.Fatal(err)
	}
	n.Gateways.SetParams(core.DefaultParams())
	n.Gateways.SetMapping("any", &directory.MappingGateway{Addrs: []core.Prefix{everywhere}})
	n.Gateways.SetRouting("out", &directory.RoutingGateway{Addrs: []core.Addr{core.AddrFrom4([4]byte{10, 1, 0, 5}, 5060)}})
	for _, tt := range []struct {
		gateway string
		ingress bool
		to      string
		want    bool
	}{
		{"out", false, "192.0.2.7", true}, {"out", false, "2001:db8::7", true}, {"out", false, "10.1.0.5", true},
		{"out", false, "10.1.0.6", false}, {"out", false, "100.64.1.1", false}, {"out", false, "fd00::1", false},
		{"any", true, "10.1.0.6", true}, {"any", true, "127.0.0.1", false}, {"any", true, "::ffff:127.0.0.1", false},
		{"any", true, "169.254.169.254", false}, {"any", true, "0.0.0.0", false}, {"any", true, "224.0.1.75", false},
		{"any", true, "255.255.255.255", false}, {"any", true, "203.0.113.21", false}, {"any", true, "198.51.100.11", false},
	} {
		if got := n.Reaches(tt.gateway, tt.ingress, netip.MustParseAddr(tt.to)); got != tt.want {
			t.Errorf("%s named by %s: %v", tt.to, tt.gateway, got)
		}
	}
}
