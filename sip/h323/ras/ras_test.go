package ras

import (
	"context"
	"encoding/hex"
	"errors"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tandem/sip/h323/pdu"
)

var (
	ours       = netip.MustParseAddrPort("192.0.2.1:1719")
	gatekeeper = netip.MustParseAddrPort("192.0.2.2:1719")
)

// socket is a socket whose peer is the test.
type socket struct {
	net.PacketConn
	t       *testing.T
	in, out chan Message
}

func (s *socket) ReadFrom(b []byte) (int, net.Addr, error) {
	m, ok := <-s.in
	if !ok {
		return 0, nil, net.ErrClosed
	}
	return copy(b, m.Raw), net.UDPAddrFromAddrPort(m.From), nil
}

func (s *socket) WriteTo(b []byte, _ net.Addr) (int, error) {
	r, err := pdu.DecodeRAS(b)
	s.out <- Message{RAS: r, Raw: b}
	return len(b), err
}

// expect returns the next message that was sent, which must be of the given kind.
func (s *socket) expect(kind pdu.RASKind) Message {
	s.t.Helper()
	m := <-s.out
	if m.Kind != kind {
		s.t.Fatalf("got %v, want %v", m.Kind, kind)
	}
	return m
}

func (s *socket) respond(from netip.AddrPort, to Message, r pdu.RAS, signer Signer) {
	r.Sequence = to.Sequence
	datagram, err := signer.Encode(r, time.Now())
	if err != nil {
		s.t.Fatal(err)
	}
	s.in <- Message{From: from, Raw: datagram}
}

func withConn(t *testing.T, test func(*testing.T, *socket, *Conn)) {
	synctest.Test(t, func(t *testing.T) {
		s := &socket{t: t, in: make(chan Message), out: make(chan Message, attempts*maxPending)}
		defer close(s.in)
		c := NewConn(Config{Socket: s, Stats: new(Stats), Gate: func(netip.AddrPort) bool { return true }, Handle: func(Message) {}})
		go func() { _ = c.Serve() }()
		test(t, s, c)
	})
}

func ask(c *Conn) <-chan error {
	result := make(chan error, 1)
	go func() {
		_, err := c.Request(context.Background(), gatekeeper, pdu.RAS{Kind: pdu.URQ}, Signer{}, func(Message) bool { return true })
		result <- err
	}()
	return result
}

func TestRequestWaitsForItsOwnResponse(t *testing.T) {
	withConn(t, func(t *testing.T, s *socket, c *Conn) {
		began, result := time.Now(), ask(c)
		m := s.expect(pdu.URQ)
		s.respond(ours, m, pdu.RAS{Kind: pdu.UCF}, Signer{})       // from another host
		s.respond(gatekeeper, m, pdu.RAS{Kind: pdu.DCF}, Signer{}) // of another kind
		s.in <- Message{From: gatekeeper, Raw: append(m.Raw, make([]byte, MaxDatagram)...)}
		if err := <-result; !errors.Is(err, ErrTimeout) || time.Since(began) != 7*time.Second || len(s.out) != attempts-1 {
			t.Errorf("got %v after %v and %d repetitions", err, time.Since(began), len(s.out))
		}
		if n := c.cfg.Stats.Malformed.Load(); n != 1 {
			t.Errorf("%d datagrams count as malformed", n)
		}
	})
}

func TestRequestInProgressDelaysTheTimeoutUpToALimit(t *testing.T) {
	withConn(t, func(t *testing.T, s *socket, c *Conn) {
		began, result := time.Now(), ask(c)
		s.respond(gatekeeper, s.expect(pdu.URQ), pdu.RAS{Kind: pdu.RIP, Delay: 65535}, Signer{})
		if err := <-result; !errors.Is(err, ErrTimeout) || time.Since(began) != longestWait {
			t.Errorf("got %v after %v", err, time.Since(began))
		}
	})
}

func TestWaitingRequestsAreLimited(t *testing.T) {
	withConn(t, func(t *testing.T, _ *socket, c *Conn) {
		for range maxPending {
			c.enter(&exchange{})
		}
		if err := <-ask(c); !errors.Is(err, ErrBusy) {
			t.Errorf("got %v", err)
		}
	})
}

func TestEndpoint(t *testing.T) {
	withConn(t, func(t *testing.T, s *socket, c *Conn) {
		e := NewEndpoint(c, Login{Gatekeeper: gatekeeper, Alias: "us", Password: "secret", Address: ours})
		reports := make(chan error)
		go e.Run(t.Context(), func(err error) { reports <- err })
		signer, forger := Signer{Methods: []pdu.Method{pdu.HMAC}, Password: "secret"}, Signer{Methods: []pdu.Method{pdu.HMAC}, Password: "guess"}
		register := func() {
			s.respond(gatekeeper, s.expect(pdu.GRQ), pdu.RAS{Kind: pdu.GCF, Gatekeeper: "gk", Address: gatekeeper, Methods: signer.Methods}, Signer{})
			rrq := s.expect(pdu.RRQ)
			s.respond(gatekeeper, rrq, pdu.RAS{Kind: pdu.RCF, Endpoint: "forged"}, forger)
			s.respond(gatekeeper, rrq, pdu.RAS{Kind: pdu.RCF, Endpoint: "e1", Lifetime: 60}, signer)
			if err := <-reports; err != nil || len(rrq.Tokens) != 1 || !rrq.Verify("secret") || rrq.Gatekeeper != "gk" {
				t.Fatalf("got %v for %+v", err, rrq.RAS)
			}
		}
		admit := func(response pdu.RAS) (admitted Admitted, err error) {
			go func() { s.respond(gatekeeper, s.expect(pdu.ARQ), response, signer) }()
			return e.Admit(t.Context(), Call{Called: "1"})
		}
		register()
		if got, err := admit(pdu.RAS{Kind: pdu.ACF, Destination: gatekeeper}); err != nil || got.To != gatekeeper || got.Grant.Endpoint != "e1" {
			t.Errorf("got %+v, %v", got, err)
		}
		if got, err := admit(pdu.RAS{Kind: pdu.ACF, Destination: netip.MustParseAddrPort("127.0.0.1:22")}); err == nil {
			t.Errorf("the call goes to %v", got.To)
		}

		// A gatekeeper that has lost the registration gets a new one before the next regular renewal.
		began := time.Now()
		if _, err := admit(pdu.RAS{Kind: pdu.ARJ, Reason: "callerNotRegistered"}); err != Rejection("callerNotRegistered") {
			t.Errorf("got %v", err)
		}
		s.respond(gatekeeper, s.expect(pdu.RRQ), pdu.RAS{Kind: pdu.RRJ, Reason: "fullRegistrationRequired"}, Signer{})
		if register(); time.Since(began) != shortestRefresh {
			t.Errorf("registered again after %v", time.Since(began))
		}
		if renewal := s.expect(pdu.RRQ); !renewal.KeepAlive || time.Since(began) != shortestRefresh+30*time.Second {
			t.Errorf("got %+v after %v", renewal.RAS, time.Since(began))
		}
	})
}

func TestHMACCoversTheWholeMessage(t *testing.T) {
	signer := Signer{Methods: []pdu.Method{pdu.SimpleMD5, pdu.HMAC}, Sender: "us", Password: "secret"}
	datagram, err := signer.Encode(pdu.RAS{Kind: pdu.URQ, Sequence: 1, Signalling: []netip.AddrPort{ours}}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []bool{true, false} {
		r, _ := pdu.DecodeRAS(datagram)
		if got := (Message{RAS: r, Raw: datagram}).Verify("secret"); got != want {
			t.Errorf("got %v for %+v", got, r)
		}
		datagram[2]++ // the sequence number
	}
}

// The file holds three captured RRQs of H323Plus, one for each method.
func TestTokensOfAnotherStack(t *testing.T) {
	text, err := os.ReadFile("testdata/h323plus.txt")
	if err != nil {
		t.Fatal(err)
	}
	for i, method := range []pdu.Method{pdu.HMAC, pdu.SimpleMD5, pdu.CAT} {
		var m Message
		m.Raw, _ = hex.DecodeString(strings.Fields(string(text))[i])
		if m.RAS, err = pdu.DecodeRAS(m.Raw); err != nil {
			t.Fatal(err)
		}
		if token, _ := m.Token(); token.Method != method || !m.Verify("secret1") || m.Verify("secret2") {
			t.Errorf("the token %+v is not verified correctly", token)
		}
	}
}
