package node

import (
	"net/netip"
	"testing"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/members"
	"tandem/node/data/replica"
	"tandem/node/edge/gateways"
	"tandem/node/edge/health"
	"tandem/node/failover/listener"
	"tandem/node/host/certs"
	"tandem/sip"
)

// TestCertificatesCarryTheGatewaysName checks that a carrier's certificate is verified against its host name. Such
// certificates seldom contain an IP address (RFC 5922).
func TestCertificatesCarryTheGatewaysName(t *testing.T) {
	n := nodeWith(t, certs.Secure{TLSPort: 5061})
	named, unnamed := core.AddrFrom4([4]byte{203, 0, 113, 1}, 5061), core.AddrFrom4([4]byte{203, 0, 113, 2}, 5061)
	n.gateways.Configure(nil, []directory.RoutingGateway{
		{ID: "named", Host: "sip.telco.example:5061", Addrs: []core.Addr{named}, Via: "tls"},
		{ID: "unnamed", Addrs: []core.Addr{unnamed}, Via: "tls"},
	}, core.DefaultParams())
	var cfg sip.Config
	n.listenSecure(listener.New(&listener.Config{}, members.Address{IP: "192.0.2.1"}), &cfg)
	for to, want := range map[core.Addr]string{named: "sip.telco.example", unnamed: "203.0.113.2"} {
		if got, err := cfg.TLS.Client(replica.AddrPort(to)); err != nil || got.ServerName != want {
			t.Errorf("the certificate at %s must carry %q, %v, want %q", replica.AddrPort(to), got.ServerName, err, want)
		}
	}
}

// TestWhereSignallingGoes checks that Contact and Record-Route headers cannot make a node connect to internal
// addresses: the node itself, the cluster, or private networks other than the peer's.
func TestWhereSignallingGoes(t *testing.T) {
	check, err := health.New(health.Config{Probe: func(health.Peer, func(int)) {}})
	if err != nil {
		t.Fatal(err)
	}
	n := &Node{gateways: &gateways.Directory{Check: check}, opts: Options{
		Addresses: []Address{{IP: netip.MustParseAddr("203.0.113.20")}}, Denied: []netip.Prefix{netip.MustParsePrefix("198.51.100.11/32")},
	}}
	own, other := netip.MustParseAddr("203.0.113.20"), netip.MustParseAddr("203.0.113.21")
	n.ours.Store(&map[netip.Addr]netip.Addr{own: own, other: other})
	everywhere, err := core.ParsePrefix("0.0.0.0/0")
	if err != nil {
		t.Fatal(err)
	}
	n.gateways.Configure([]directory.MappingGateway{{ID: "any", Addrs: []core.Prefix{everywhere}}},
		[]directory.RoutingGateway{{ID: "out", Addrs: []core.Addr{core.AddrFrom4([4]byte{10, 1, 0, 5}, 5060)}}}, core.DefaultParams())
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
		if got := (callEnvironment{n}).Reaches(tt.gateway, tt.ingress, netip.MustParseAddr(tt.to)); got != tt.want {
			t.Errorf("%s named by %s: %v", tt.to, tt.gateway, got)
		}
	}
}
