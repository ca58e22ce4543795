package sim_test

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"flag"
	"io"
	"math/big"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gobwas/ws"

	"tandem/billing"
	"tandem/chaos/sim"
	"tandem/cmd/tandem/lab/load"
	"tandem/node/host/certs"
	"tandem/node/open"
)

var transportFlag = flag.String("transport", "", "transport of the customers and carriers in scenarios that do not choose one: tcp or tls")

// sharedTLS has one self-signed certificate, which is valid for all nodes and peers.
var sharedTLS = sync.OnceValue(func() *tls.Config {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotAfter: time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC),
		DNSNames: []string{"switch.example"}, IPAddresses: []net.IP{customer.AsSlice(), carrier.AsSlice()},
	}
	der, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
	if err != nil {
		panic(err)
	}
	leaf, _ := x509.ParseCertificate(der)
	roots := x509.NewCertPool()
	roots.AddCert(leaf)
	return &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}}, RootCAs: roots,
		ServerName: "switch.example", CurvePreferences: []tls.CurveID{tls.X25519},
	}
})

// acceptStreams lets a node accept SIP over TCP, TLS and secure WebSocket.
func acceptStreams(o *open.Options) {
	o.SIP.TCP, o.SIP.Secure = true, certs.Secure{TLSPort: 5061, Certificate: sharedTLS().Certificates[0], Peers: sharedTLS().RootCAs}
	o.SIP.Secure.WebPort, o.SIP.Secure.Web, o.SIP.Secure.Origins = webPort, true, []string{"*"}
}

const webPort = 7443

// webConn carries each SIP message of a device in a WebSocket frame.
type webConn struct {
	net.Conn
	unread bytes.Buffer
}

func (d *device) dialWeb(ctx context.Context, to netip.Addr) (net.Conn, error) {
	nc, _, _, err := ws.Dialer{Protocols: []string{"sip"}, TLSConfig: sharedTLS(), NetDial: func(ctx context.Context, network, to string) (net.Conn, error) {
		return edge{d.process}.Dial(ctx, d.ip, network, to)
	}}.Dial(ctx, "wss://"+at(to, webPort).String())
	return &webConn{Conn: nc}, err
}

func (c *webConn) Write(b []byte) (int, error) {
	text := strings.NewReplacer("SIP/2.0/TCP", "SIP/2.0/WSS", "transport=tcp", "transport=ws").Replace(string(b))
	return len(b), ws.WriteFrame(c.Conn, ws.MaskFrame(ws.NewTextFrame([]byte(text))))
}

func (c *webConn) Read(b []byte) (int, error) {
	if c.unread.Len() == 0 {
		header, err := ws.ReadHeader(c.Conn)
		if err != nil {
			return 0, err
		}
		payload := make([]byte, header.Length)
		if _, err := io.ReadFull(c.Conn, payload); err != nil {
			return 0, err
		}
		asTCP := strings.NewReplacer("SIP/2.0/WSS", "SIP/2.0/TCP", ":7443;transport=wss", ":5060;transport=tcp", ":7443;transport=ws", ":5060;transport=tcp")
		c.unread.WriteString(asTCP.Replace(string(payload)))
	}
	return c.unread.Read(b)
}

// streams returns the transport of a customer or carrier.
func (x *exchange) streams(p *sim.Process) *load.Streams {
	if x.transport == "" {
		return nil
	}
	s := &load.Streams{Listen: p.Listen, Dial: p.DialFrom, Resend: !x.sendOnce}
	if x.transport == "tls" {
		s.TLS = sharedTLS()
	}
	return s
}

// sipPorts returns the addresses with the SIP port of the run's transport.
func (x *exchange) sipPorts(targets []netip.AddrPort) (all []netip.AddrPort) {
	for _, to := range targets {
		if x.transport == "tls" {
			to = at(to.Addr(), 5061)
		}
		all = append(all, to)
	}
	return all
}

// TestRingingOverConnections moves an address while calls ring, talk and end over TCP or TLS on both legs.
// No call may fail. In a planned move, that must hold although the peers send each request only once.
func TestRingingOverConnections(t *testing.T) {
	for _, way := range sweep([]string{"tcp/cloud", "tls/ethernet", "tls/routed", "tcp/loopback"}) {
		transport, kind, _ := strings.Cut(way, "/")
		for fault, lasts := range map[string]string{"drain": "5s", "kill": "25s", "power": "25s"} {
			t.Run(way+"/"+fault, func(t *testing.T) {
				oneSeed(t, func(t *testing.T, seed uint64) {
					d := newDay(t, seed, wires[0].link, func(o *open.Options) {
						if tune := moveKinds[kind]; tune != nil {
							tune(o)
						}
					})
					d.transport, d.sendOnce = transport, fault == "drain"
					d.ringAtN1("3s " + fault + " n1 for " + lasts)
				})
			})
		}
	}
}

func (d *day) ringAtN1(faults string) {
	d.provision(100 * billing.Unit)
	d.limits.Refusals = []int{487}
	d.carrier.Ring = 2 * time.Second
	d.carrier.Talk = func(callee string) time.Duration {
		if strings.HasPrefix(callee, "8611") {
			return 10 * time.Second // the test carrier would not wait for a late ACK
		}
		return 0
	}
	d.limits.Cuts = true // the carrier ends the calls of the second load
	each := load.CallersConfig{CPS: 3, Calls: 36, Targets: []netip.AddrPort{at(d.home("n1"), 5060)}}
	ended, canceled := each, each
	ended.Talk, canceled.Ringing, canceled.Talk = time.Second, time.Second, time.Second
	d.run(schedule(d.t, faults), ended, each, canceled)
	for _, o := range d.outcomes {
		if o.Status != 200 && o.Status != 487 || o.ByeLost || o.Cut && strings.HasPrefix(o.Callee, "8610") {
			d.t.Errorf("a call at %v went wrong: %+v", d.began(o), o.Outcome)
		}
	}
}
