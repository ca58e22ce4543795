package secure

import (
	"bufio"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"log/slog"
	"math/big"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/members"
	"tandem/node/data/replica"
	"tandem/node/edge/acme"
	"tandem/node/edge/gateways"
	"tandem/node/edge/health"
	"tandem/node/failover/listener"
	"tandem/node/host/certs"
	"tandem/node/host/config"
	"tandem/node/host/hosttest"
	"tandem/sip"
)

// selfSigned writes a self-signed certificate for 127.0.0.1, and its key. Like the certificates of public
// authorities, it lacks the usage clientAuth.
func selfSigned(t *testing.T) (cert, key string) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), IsCA: true, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &private.PublicKey, private)
	if err != nil {
		t.Fatal(err)
	}
	secret, err := x509.MarshalECPrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	write := func(name, kind string, der []byte) string {
		path := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	return write("cert.pem", "CERTIFICATE", der), write("key.pem", "EC PRIVATE KEY", secret)
}

// transportsWith returns Transports without gateways and ACME certificates.
func transportsWith(t *testing.T, secure certs.Secure) *Transports {
	t.Helper()
	check, err := health.New(health.Config{Probe: func(health.Peer, func(int)) {}})
	if err != nil {
		t.Fatal(err)
	}
	return New(secure, &gateways.Directory{Check: check}, &acme.Service{State: replica.New(fsm.Config{}, nil, slog.New(slog.DiscardHandler))})
}

// answering answers every request with 200.
type answering struct{}

func (answering) Request(req *sip.Request, tx *sip.ServerTx) {
	if tx != nil {
		_ = tx.Respond(req.Response(200, "")) // on an error, the test times out waiting for the response
	}
}
func (answering) Canceled(*sip.ServerTx, *sip.Request) {}
func (answering) AckTimeout(*sip.ServerTx)             {}
func (answering) UnmatchedResponse(*sip.Response)      {}

// The node serves the TLS and WebSocket transports that the configuration names. It accepts clients with a valid
// certificate or none, and its own certificate is valid for its address.
func TestSecureListener(t *testing.T) {
	cert, key := selfSigned(t)
	secure, err := certs.Load(&config.SIP{
		Transports: []string{"udp", "tls", "wss"}, TLSPort: hosttest.FreePort(t, "127.0.0.1"), WebPort: hosttest.FreePort(t, "127.0.0.1"),
		Certificate: cert, Key: key, Peers: cert, Origins: []string{"https://phone.example.com"},
	})
	if err != nil {
		t.Fatal(err)
	}
	if all := secure.Certificates(); len(all) != 1 || all[0].Name != "sip" || !all[0].Ends.Equal(secure.Certificate.Leaf.NotAfter) {
		t.Errorf("certificates: %+v", all)
	}
	n := transportsWith(t, secure)
	n.gateways.SetParams(core.DefaultParams())
	l := listener.New(&listener.Config{Network: listener.SystemNetwork{}}, members.Address{IP: "127.0.0.1"})
	packet, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	cfg := sip.Config{Packet: packet, Handler: answering{}, Dial: new(net.Dialer).DialContext}
	n.Listen(l, &cfg)
	endpoint, err := sip.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- endpoint.Run(ctx) }()
	defer func() {
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}()

	at := netip.AddrPortFrom(l.IP, secure.TLSPort).String()
	ours := secure.Client("127.0.0.1", certs.Trunk{})
	for name, client := range map[string]*tls.Config{"shows ours": ours, "shows none": {RootCAs: ours.RootCAs, ServerName: "127.0.0.1"}} {
		nc := dialUntil(t, at, client)
		fmt.Fprintf(nc, "OPTIONS sip:127.0.0.1 SIP/2.0\r\nVia: SIP/2.0/TLS 127.0.0.1;branch=z9hG4bK%d\r\nFrom: <sip:a@h>;tag=a\r\n"+
			"To: <sip:b@h>\r\nCall-ID: %s\r\nCSeq: 1 OPTIONS\r\nContent-Length: 0\r\n\r\n", len(name), strings.ReplaceAll(name, " ", ""))
		line, err := bufio.NewReader(nc).ReadString('\n')
		if err != nil || line != "SIP/2.0 200 OK\r\n" {
			t.Errorf("%s: %q, %v", name, line, err)
		}
		nc.Close()
	}
	theirs, theirKey := selfSigned(t)
	if err := options(at, ours, theirs, theirKey); err == nil {
		t.Error("a certificate from an unknown authority is accepted")
	}
	web := dialUntil(t, netip.AddrPortFrom(l.IP, secure.WebPort).String(), ours)
	defer web.Close()
	fmt.Fprint(web, "GET / HTTP/1.1\r\nHost: h\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n"+
		"Origin: https://evil.example.com\r\nSec-WebSocket-Protocol: sip\r\nSec-WebSocket-Version: 13\r\n\r\n")
	if line, err := bufio.NewReader(web).ReadString('\n'); err != nil || !strings.HasPrefix(line, "HTTP/1.1 403 ") {
		t.Errorf("a foreign page: %q, %v", line, err)
	}
	l.CloseStreams()
	if nc, err := tls.Dial("tcp", at, ours); err == nil {
		nc.Close()
		t.Error("a listener that is cut accepts connections")
	}
}

// options presents the certificate in the given files to the SIP port at, and waits for a response to an OPTIONS request.
func options(at string, cfg *tls.Config, cert, key string) error {
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		return err
	}
	cfg = cfg.Clone()
	cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	nc, err := tls.Dial("tcp", at, cfg)
	if err != nil {
		return err
	}
	defer nc.Close()
	fmt.Fprint(nc, "OPTIONS sip:127.0.0.1 SIP/2.0\r\nVia: SIP/2.0/TLS 127.0.0.1;branch=z9hG4bKx\r\nFrom: <sip:a@h>;tag=a\r\n"+
		"To: <sip:b@h>\r\nCall-ID: x\r\nCSeq: 1 OPTIONS\r\nContent-Length: 0\r\n\r\n")
	_, err = bufio.NewReader(nc).ReadString('\n')
	return err
}

// dialUntil connects as soon as the port is open.
func dialUntil(t *testing.T, at string, cfg *tls.Config) net.Conn {
	t.Helper()
	var err error
	for range 100 {
		var nc *tls.Conn
		if nc, err = tls.Dial("tcp", at, cfg); err == nil {
			return nc
		}
		time.Sleep(20 * time.Millisecond)
	}
	t.Fatal(err)
	return nil
}

func TestSecureNamesTheKey(t *testing.T) {
	cert, key := selfSigned(t)
	for _, tt := range []struct {
		cfg  config.SIP
		want string
	}{
		{config.SIP{Transports: []string{"tls"}, TLSPort: 5061, Certificate: "none.pem", Key: key}, "sip.certificate"},
		{config.SIP{Transports: []string{"wss"}, Certificate: cert, Key: key, Peers: key}, "sip.peers"},
		{config.SIP{Transports: []string{"udp"}}, ""},
	} {
		_, err := certs.Load(&tt.cfg)
		if tt.want == "" && err != nil || tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("%v: %v, want %q", tt.cfg.Transports, err, tt.want)
		}
	}
}
