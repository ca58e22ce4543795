package node

import (
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/node/health"
	"tandem/node/listener"
	"tandem/sip"
)

// TestGatewaysKnowTheirAddresses: whose an address is follows from the state, the
// alternate address of checks included.
func TestGatewaysKnowTheirAddresses(t *testing.T) {
	check, err := health.New(health.Config{Probe: func(health.Peer, func(int)) {}})
	if err != nil {
		t.Fatal(err)
	}
	g := &gateways{check: check}
	addr := func(text string) fsm.Addr {
		a, err := fsm.ParseAddr(text)
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	network, err := fsm.ParsePrefix("192.0.2.0/28")
	if err != nil {
		t.Fatal(err)
	}
	params := fsm.DefaultParams()
	peers := g.configure(
		[]fsm.MappingGateway{{ID: "in", Addrs: []fsm.Prefix{network}}},
		[]fsm.RoutingGateway{
			{ID: "out", Addrs: []fsm.Addr{addr("203.0.113.1:5060"), addr("203.0.113.2:5060")}, Check: addr("203.0.113.9:5080")},
			{ID: "named", Host: "carrier.example"},
		}, params)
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
		if got := g.belongs(tc.gateway, tc.ingress, netip.MustParseAddr(tc.ip)); got != tc.want {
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

// TestCertificatesCarryTheGatewaysName: a carrier's certificate has the name that it is
// known by, and seldom an address (RFC 5922).
func TestCertificatesCarryTheGatewaysName(t *testing.T) {
	check, err := health.New(health.Config{Probe: func(health.Peer, func(int)) {}})
	if err != nil {
		t.Fatal(err)
	}
	n := &Node{gateways: &gateways{check: check}, opts: Options{SIP: SIP{Secure: Secure{TLSPort: 5061}}}}
	named, unnamed := fsm.AddrFrom4([4]byte{203, 0, 113, 1}, 5061), fsm.AddrFrom4([4]byte{203, 0, 113, 2}, 5061)
	n.gateways.configure(nil, []fsm.RoutingGateway{
		{ID: "named", Host: "sip.telco.example:5061", Addrs: []fsm.Addr{named}, Via: "tls"},
		{ID: "unnamed", Addrs: []fsm.Addr{unnamed}, Via: "tls"},
	}, fsm.DefaultParams())
	var cfg sip.Config
	n.listenSecure(listener.New(&listener.Config{}, fsm.Address{IP: "192.0.2.1"}), &cfg)
	for to, want := range map[fsm.Addr]string{named: "sip.telco.example", unnamed: "203.0.113.2"} {
		if got, err := cfg.TLS.Client(addrPort(to)); err != nil || got.ServerName != want {
			t.Errorf("the certificate at %s must carry %q, %v, want %q", addrPort(to), got.ServerName, err, want)
		}
	}
}

// TestOptionsCarryOurName: a trunk that knows us by the name of our certificate answers
// OPTIONS only if Contact and From have it, and only if it is called by its own.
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
	e, err := sip.New(sip.Config{Packet: packet, Handler: &admitter{}, Public: "192.0.2.1:5060"})
	if err != nil {
		t.Fatal(err)
	}
	g := &gateways{check: check}
	named, plain := fsm.AddrFrom4([4]byte{203, 0, 113, 1}, 5061), fsm.AddrFrom4([4]byte{203, 0, 113, 2}, 5061)
	g.configure(nil, []fsm.RoutingGateway{
		{ID: "teams", Host: "sip.teams.example:5061", Addrs: []fsm.Addr{named}, Via: "tls", Profile: fsm.Profile{OurName: "sbc.example.com"}},
		{ID: "telco", Addrs: []fsm.Addr{plain}, Via: "tls"},
	}, fsm.DefaultParams())
	for to, want := range map[fsm.Addr][2]string{
		named: {"sip:sip.teams.example:5061", "sip:check@sbc.example.com:5061;transport=tls"},
		plain: {"sip:203.0.113.2:5061", "sip:check@192.0.2.1:5061;transport=tls"},
	} {
		req := g.question(e, addrPort(to), sip.TLS)
		if req.URI != want[0] || req.Headers.Get("Contact") != "<"+want[1]+">" || !strings.HasPrefix(req.From, "<"+want[1]+">") {
			t.Errorf("OPTIONS %s with Contact %s, From %s, want %s", req.URI, req.Headers.Get("Contact"), req.From, want)
		}
	}
}

// TestWhereSignallingGoes: a Contact or a Record-Route makes no node connect to what only
// it can reach: to itself, to the cluster, or into networks that are not the peer's.
func TestWhereSignallingGoes(t *testing.T) {
	check, err := health.New(health.Config{Probe: func(health.Peer, func(int)) {}})
	if err != nil {
		t.Fatal(err)
	}
	n := &Node{gateways: &gateways{check: check}, opts: Options{
		Addresses: []Address{{IP: netip.MustParseAddr("203.0.113.20")}}, Denied: []netip.Prefix{netip.MustParsePrefix("198.51.100.11/32")},
	}}
	own, other := netip.MustParseAddr("203.0.113.20"), netip.MustParseAddr("203.0.113.21")
	n.ours.Store(&map[netip.Addr]netip.Addr{own: own, other: other})
	everywhere, err := fsm.ParsePrefix("0.0.0.0/0")
	if err != nil {
		t.Fatal(err)
	}
	n.gateways.configure([]fsm.MappingGateway{{ID: "any", Addrs: []fsm.Prefix{everywhere}}},
		[]fsm.RoutingGateway{{ID: "out", Addrs: []fsm.Addr{fsm.AddrFrom4([4]byte{10, 1, 0, 5}, 5060)}}}, fsm.DefaultParams())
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
		if got := n.reaches(tt.gateway, tt.ingress, netip.MustParseAddr(tt.to)); got != tt.want {
			t.Errorf("%s named by %s: %v", tt.to, tt.gateway, got)
		}
	}
}
