package secure

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"math/big"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/members"
	"tandem/node/data/replica"
	"tandem/node/edge/gateways"
	"tandem/node/edge/health"
	"tandem/node/failover/listener"
	"tandem/node/host/certs"
	"tandem/node/host/config"
	"tandem/sip"
)

// TestTrunksOfTheirOwn checks that a gateway is presented with the certificate configured for it, and is verified only
// against its own certificate authorities. This holds whichever side opens the connection.
func TestTrunksOfTheirOwn(t *testing.T) {
	cert, key := selfSigned(t)
	theirs, theirKey := selfSigned(t)
	dir := t.TempDir()
	for name, from := range map[string]string{"telco.crt": theirs, "telco.key": theirKey, "telco.ca": theirs, "pbx.ca": theirs, "README": key} {
		if err := os.Symlink(from, filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	file := config.SIP{Transports: []string{"tls"}, TLSPort: 5061, Certificate: cert, Key: key, Peers: cert, Trunks: dir}
	secure, err := certs.Load(&file)
	if err != nil {
		t.Fatal(err)
	}
	n := transportsWith(t, secure)
	telco, other := core.AddrFrom4([4]byte{203, 0, 113, 1}, 5061), core.AddrFrom4([4]byte{203, 0, 113, 2}, 5061)
	network, err := core.ParsePrefix("192.0.2.0/28")
	if err != nil {
		t.Fatal(err)
	}
	n.gateways.SetParams(core.DefaultParams())
	n.gateways.SetMapping("pbx", &directory.MappingGateway{Addrs: []core.Prefix{network}, TLSNames: []string{"127.0.0.1"}})
	n.gateways.SetMapping("named", &directory.MappingGateway{Addrs: []core.Prefix{other.Host()}, TLSNames: []string{"sbc.example.com"}})
	n.gateways.SetRouting("telco", &directory.RoutingGateway{Addrs: []core.Addr{telco}})
	n.gateways.SetRouting("other", &directory.RoutingGateway{Addrs: []core.Addr{other}})
	var cfg sip.Config
	n.Listen(listener.New(&listener.Config{}, members.Address{IP: "192.0.2.1"}), &cfg)

	leaf := func(path, key string) *x509.Certificate {
		pair, err := tls.LoadX509KeyPair(path, key)
		if err != nil {
			t.Fatal(err)
		}
		return pair.Leaf
	}
	ours, its := leaf(cert, key), leaf(theirs, theirKey)
	for to, want := range map[core.Addr]*x509.Certificate{telco: its, other: ours} {
		c, err := cfg.TLS.Client(replica.AddrPort(to))
		if err != nil || !c.Certificates[0].Leaf.Equal(want) {
			t.Errorf("%s is shown another certificate, %v", replica.AddrPort(to), err)
			continue
		}
		if _, err := want.Verify(x509.VerifyOptions{Roots: c.RootCAs}); err != nil {
			t.Errorf("%s: %v", replica.AddrPort(to), err)
		}
		if _, err := map[bool]*x509.Certificate{true: ours, false: its}[want == its].Verify(x509.VerifyOptions{Roots: c.RootCAs}); err == nil {
			t.Errorf("the other one's authorities vouch for %s", replica.AddrPort(to))
		}
	}
	for _, tc := range []struct {
		name, from string
		shown      []*x509.Certificate
		good       bool
	}{
		{"its own", "192.0.2.7:40000", []*x509.Certificate{its}, true},
		{"another's", "192.0.2.7:40000", []*x509.Certificate{ours}, false},
		{"none", "192.0.2.7:40000", nil, false},
		{"without the gateway's name", "203.0.113.2:40000", []*x509.Certificate{ours}, false},
		{"none, of a phone", "198.51.100.7:40000", nil, true},
	} {
		if err := cfg.TLS.Verify(netip.MustParseAddrPort(tc.from), tls.ConnectionState{PeerCertificates: tc.shown}); (err == nil) != tc.good {
			t.Errorf("%s: %v", tc.name, err)
		}
	}
	if err := os.Remove(filepath.Join(dir, "telco.key")); err != nil {
		t.Fatal(err)
	}
	if _, err := certs.Load(&file); err == nil || !strings.Contains(err.Error(), "sip.trunks: gateway telco") {
		t.Errorf("a certificate without its key: %v", err)
	}
}

// TestCertificatesBehindADispatcher covers in-dialog requests that go to a server whose address is not configured for
// any gateway. That server's certificate must contain the carrier's name or the server's own address.
func TestCertificatesBehindADispatcher(t *testing.T) {
	check, err := health.New(health.Config{Probe: func(health.Peer, func(int)) {}})
	if err != nil {
		t.Fatal(err)
	}
	g := &gateways.Directory{Check: check}
	g.SetParams(core.DefaultParams())
	g.SetRouting("telco", &directory.RoutingGateway{Host: "sip.telco.example", Addrs: []core.Addr{core.AddrFrom4([4]byte{203, 0, 113, 1}, 5061)}})
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	for name, good := range map[string]bool{"sip.telco.example": true, "203.0.113.9": true, "sip.other.example": false} {
		template := &x509.Certificate{
			SerialNumber: big.NewInt(1), IsCA: true, BasicConstraintsValid: true,
			NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		}
		if ip := net.ParseIP(name); ip != nil {
			template.IPAddresses = []net.IP{ip}
		} else {
			template.DNSNames = []string{name}
		}
		der, err := x509.CreateCertificate(rand.Reader, template, template, &private.PublicKey, private)
		if err != nil {
			t.Fatal(err)
		}
		leaf, err := x509.ParseCertificate(der)
		if err != nil {
			t.Fatal(err)
		}
		for _, trusted := range []bool{true, false} {
			cfg := &tls.Config{ServerName: "203.0.113.9", RootCAs: x509.NewCertPool()}
			if trusted {
				cfg.RootCAs.AddCert(leaf)
			}
			g.Behind(cfg, netip.Addr{})
			if err := cfg.VerifyConnection(tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaf}}); (err == nil) != (good && trusted) {
				t.Errorf("certificate of %s, trusted %t: %v", name, trusted, err)
			}
		}
	}
}

// TestCertificatesCarryTheGatewaysName checks that a carrier's certificate is verified against its host name. Such
// certificates seldom contain an IP address (RFC 5922).
func TestCertificatesCarryTheGatewaysName(t *testing.T) {
	n := transportsWith(t, certs.Secure{TLSPort: 5061})
	named, unnamed := core.AddrFrom4([4]byte{203, 0, 113, 1}, 5061), core.AddrFrom4([4]byte{203, 0, 113, 2}, 5061)
	n.gateways.SetParams(core.DefaultParams())
	n.gateways.SetRouting("named", &directory.RoutingGateway{Host: "sip.telco.example:5061", Addrs: []core.Addr{named}, Via: "tls"})
	n.gateways.SetRouting("unnamed", &directory.RoutingGateway{Addrs: []core.Addr{unnamed}, Via: "tls"})
	var cfg sip.Config
	n.Listen(listener.New(&listener.Config{}, members.Address{IP: "192.0.2.1"}), &cfg)
	for to, want := range map[core.Addr]string{named: "sip.telco.example", unnamed: "203.0.113.2"} {
		if got, err := cfg.TLS.Client(replica.AddrPort(to)); err != nil || got.ServerName != want {
			t.Errorf("the certificate at %s must carry %q, %v, want %q", replica.AddrPort(to), got.ServerName, err, want)
		}
	}
}
