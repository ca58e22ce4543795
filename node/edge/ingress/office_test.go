package ingress

import (
	"bufio"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/textproto"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/node/call"
	"tandem/node/data/replica"
	"tandem/node/data/replica/replicatest"
	"tandem/node/edge/admission"
	"tandem/node/edge/phones"
	"tandem/node/failover/listener"
	"tandem/node/host/topology"
	"tandem/sip"
	"tandem/sip/auth"
)

// office is a registrar behind the filter, with a TLS port in memory at which phones connect from one IP address.
type office struct {
	*replica.Replica
	t      *testing.T
	filter *Filter
	client *tls.Config
	in     chan net.Conn
	done   chan struct{}
	stop   func()

	mu    sync.Mutex // guards index
	index uint64
}

var officeIP, switchIP = netip.MustParseAddr("198.51.100.7"), netip.MustParseAddr("192.0.2.1")

func (o *office) LogTime() core.Time { return core.Time(time.Second.Microseconds()) }

func (o *office) Submit(cmd call.Command, done func(fsm.Result, error)) {
	o.apply(cmd.Body)
	done(fsm.Result{}, nil)
}

func (o *office) apply(bodies ...core.Body) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.index++
	replicatest.ApplyAt(o.t, o.Replica, o.index, time.Second, bodies...)
}

func (o *office) Accept() (net.Conn, error) {
	select {
	case c := <-o.in:
		return c, nil
	case <-o.done:
		return nil, net.ErrClosed
	}
}

func (o *office) Close() error   { o.stop(); return nil }
func (o *office) Addr() net.Addr { return net.TCPAddrFromAddrPort(netip.AddrPortFrom(switchIP, 5061)) }

type fromOffice struct {
	net.Conn
	port uint16
}

func (c fromOffice) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(officeIP, c.port))
}

func (o *office) must(err error) {
	o.t.Helper()
	if err != nil {
		o.t.Fatal(err)
	}
}

func newOffice(t *testing.T, size int) *office {
	o := &office{t: t, in: make(chan net.Conn), done: make(chan struct{})}
	o.stop = sync.OnceFunc(func() { close(o.done) })
	o.Replica, _ = replicatest.New(t, nil)
	o.apply(&members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level})
	o.apply(&fsm.Put{Record: &ledger.Account{ID: "acme", Type: ledger.Customer, Currency: "EUR"}})
	for i := range size {
		user := fmt.Sprint(10000 + i)
		secret := directory.Secret{Algorithm: string(auth.SHA256), Realm: "tandem", HA1: auth.HA1(user, "tandem", "secret", auth.SHA256)}
		o.apply(&fsm.Put{Record: &directory.Phone{Number: user, Account: "acme", Secrets: []directory.Secret{secret}}})
	}
	service, err := phones.New(phones.Config{
		Node: "n1", Directory: o, Proposer: o, Key: []byte("a key for nonces"), Incarnation: func() uint64 { return 1 },
	})
	o.must(err)
	o.filter = &Filter{State: o.Replica, Admission: admission.New(nil), Phones: service, Open: new(atomic.Bool), Roaming: new(atomic.Bool)}
	o.filter.Open.Store(true)
	public, key, err := ed25519.GenerateKey(nil)
	o.must(err)
	template := &x509.Certificate{DNSNames: []string{"switch.test"}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	o.must(err)
	leaf, err := x509.ParseCertificate(der)
	o.must(err)
	o.client = &tls.Config{ServerName: "switch.test", RootCAs: x509.NewCertPool(), CurvePreferences: []tls.CurveID{tls.X25519}}
	o.client.RootCAs.AddCert(leaf)
	server := &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}, SessionTicketsDisabled: true}
	cfg := sip.Config{H323: func(netip.AddrPort, []byte) {}, Public: "192.0.2.1:5060", TLS: sip.TLSConfig{Listener: o, Server: server}}
	l := &listener.Listener{IP: switchIP, Group: topology.Group{{IP: switchIP, Public: switchIP}}}
	o.must(o.filter.Attach(l, &cfg))
	cfg.Gate, cfg.Intercept = nil, nil // they need call control
	l.Endpoint, err = sip.New(cfg)
	o.must(err)
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- l.Endpoint.Run(ctx) }()
	t.Cleanup(func() { stop(); o.must(<-ended) })
	return o
}

// deskPhone registers over one TLS connection.
type deskPhone struct {
	user string
	conn net.Conn
	in   *textproto.Reader
	cseq int
}

func (o *office) connect(i int) *deskPhone {
	near, far := net.Pipe()
	o.t.Cleanup(func() { near.Close() })
	o.in <- fromOffice{far, uint16(20000 + i)}
	conn := tls.Client(near, o.client)
	return &deskPhone{user: fmt.Sprint(10000 + i), conn: conn, in: textproto.NewReader(bufio.NewReader(conn))}
}

// register sends a REGISTER and answers its challenge. It returns the contacts in the 200.
func (p *deskPhone) register(user, contact string) ([]string, error) {
	credentials := ""
	for range 2 {
		p.cseq++
		if err := p.conn.SetDeadline(time.Now().Add(32 * time.Second)); err != nil {
			return nil, err
		}
		fmt.Fprintf(p.conn, "REGISTER sip:x SIP/2.0\r\nVia: SIP/2.0/TLS h;branch=z9hG4bK%[1]s.%[2]d\r\nFrom: <sip:%[1]s@x>;tag=a\r\nTo: <sip:%[3]s@x>\r\n"+
			"Call-ID: %[1]s\r\nCSeq: %[2]d REGISTER\r\nContact: %[4]s\r\n%[5]sContent-Length: 0\r\n\r\n", p.user, p.cseq, user, contact, credentials)
		status, err := p.in.ReadLine()
		if err != nil {
			return nil, err
		}
		headers, err := p.in.ReadMIMEHeader()
		if err != nil || strings.Contains(status, " 200 ") {
			return headers.Values("Contact"), err
		}
		proof, err := auth.Answer(headers.Values("WWW-Authenticate"), auth.Credentials{User: p.user, Password: "secret"}, "REGISTER", "sip:x", 1)
		if err != nil {
			return nil, errors.New(status)
		}
		credentials = "Authorization: " + proof + "\r\n"
	}
	return nil, errors.New("the password was rejected")
}

// All phones start at the same moment, at an address that the switch has never seen. Each may connect twice.
func TestOfficeOfTLSPhonesRegisters(t *testing.T) {
	const size = 2000
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t, size)
		var wg sync.WaitGroup
		var registered, refreshed atomic.Int32
		for i := range size {
			wg.Go(func() {
				for try := range 2 {
					p := o.connect(i)
					if _, err := p.register(p.user, "<sip:desk@192.168.1.5>"); err != nil {
						time.Sleep(time.Duration(1-try) * time.Second)
						continue
					}
					registered.Add(1)
					time.Sleep(30 * time.Second)
					if _, err := p.register(p.user, "<sip:desk@192.168.1.5>"); err == nil {
						refreshed.Add(1)
					}
					return
				}
			})
		}
		wg.Wait()
		if reached := o.filter.Admission.Limits.Reached(); registered.Load() != size || refreshed.Load() != size || len(reached) > 0 {
			t.Errorf("%d phones have registered, and %d have refreshed; limits: %v", registered.Load(), refreshed.Load(), reached)
		}
	})
}

func TestRegisterWithAnotherSpelling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newOffice(t, 1).connect(0)
		for _, step := range []struct {
			user, contact string
			bound         int
		}{
			{"10000", "<sip:desk@pc.example;transport=tls;line=a>", 1},
			{"%310000", "<SIP:%64esk@PC.example;line=A;Transport=TLS>", 1},
			{"10000", "<sip:desk@pc.example;line=a>;expires=0", 1}, // another transport
			{"10000", "<sip:desk@pc.example;line=%61;transport=tls>;expires=0", 0},
		} {
			if got, err := p.register(step.user, step.contact); err != nil || len(got) != step.bound {
				t.Errorf("%s: %v, %v", step.contact, got, err)
			}
		}
	})
}

func TestRegistersOfAKnownAddressOpenTheAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t, 1)
		_, err := o.connect(0).register("10000", "<sip:desk@192.168.1.5>")
		o.must(err)
		for range registersOfOffice + 3 {
			o.filter.mayRegister(sip.Peer{Addr: netip.AddrPortFrom(officeIP, 5060)})
			o.filter.mayRegister(sip.Peer{Addr: netip.AddrPortFrom(officeIP.Next(), 5060)})
		}
		if got := o.filter.Admission.Limits.Reached()[admission.LimitRegistrations]; got.Count != 3 || got.Peer != officeIP.String() {
			t.Errorf("%+v", got)
		}
	})
}
