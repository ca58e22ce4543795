package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/cluster"
	"tandem/cluster/format"
	"tandem/cluster/pki"
)

func issue(t *testing.T, ca pki.CA, node string) pki.Credentials {
	t.Helper()
	c, err := ca.IssueNode(node, []string{"127.0.0.1"}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func newCA(t *testing.T, id string) pki.CA {
	t.Helper()
	ca, err := pki.CreateCA(id, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return ca
}

func open(t *testing.T, cred pki.Credentials, generation uint32) (*Network, string) {
	t.Helper()
	return openAt(t, cred, generation, levels(1, 1))
}

func openAt(t *testing.T, cred pki.Credentials, generation uint32, levels func() format.Levels) (*Network, string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	pc, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n, err := New(Config{Credentials: cred, Generation: generation, Levels: levels, Stream: l, Datagram: pc})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	})
	return n, l.Addr().String()
}

// works reports whether the node from can talk to the server at addr. With TLS 1.3, a client learns only at its first
// read that its certificate was rejected.
func works(from *Network, addr string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	c, err := from.Dial(ctx, addr, cluster.ProtoRPC)
	if err != nil {
		return err
	}
	defer c.Close()
	return roundTrip(c)
}

func roundTrip(c net.Conn) error {
	if err := c.SetDeadline(time.Now().Add(2 * time.Second)); err != nil {
		return err
	}
	if _, err := c.Write([]byte("ping")); err != nil {
		return err
	}
	_, err := io.ReadFull(c, make([]byte, 4))
	return err
}

// echo answers every rpc connection and reports its peer.
func echo(t *testing.T, n *Network) <-chan string {
	t.Helper()
	peers := make(chan string, 16)
	l, err := n.Listen(cluster.ProtoRPC)
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			peers <- c.(*Conn).Peer()
			_, _ = io.CopyN(c, c, 4)
			c.Close()
		}
	}()
	return peers
}

func TestOnlyMembersGetIn(t *testing.T) {
	ca := newCA(t, "c1")
	server, addr := open(t, issue(t, ca, "n1"), 1)
	peers := echo(t, server)
	member, _ := open(t, issue(t, ca, "n2"), 1)
	if err := works(member, addr); err != nil {
		t.Fatalf("a member is refused: %v", err)
	}
	if p := <-peers; p != "n2" {
		t.Errorf("peer is %q, want n2", p)
	}
	foreign, _ := open(t, issue(t, newCA(t, "c1"), "n2"), 1)
	other, _ := open(t, issue(t, newCA(t, "c2"), "n2"), 1)
	older, _ := open(t, issue(t, ca, "n2"), 2)
	for name, n := range map[string]*Network{"foreign CA of the same name": foreign, "other cluster": other, "other generation": older} {
		if err := works(n, addr); err == nil {
			t.Errorf("%s: was let in", name)
		}
	}
	raw, err := tls.Dial("tcp", addr, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{server.alpn(cluster.ProtoRPC)}})
	if err == nil {
		err = roundTrip(raw)
		raw.Close()
	}
	if err == nil {
		t.Error("a peer without a certificate was let in")
	}
	select {
	case p := <-peers:
		t.Errorf("a refused peer reached the server as %q", p)
	default:
	}
}

// TestAMemberChecksTheServer checks that a member also refuses to connect to an untrusted server.
func TestAMemberChecksTheServer(t *testing.T) {
	unknown, addr := open(t, issue(t, newCA(t, "c1"), "n1"), 1)
	echo(t, unknown)
	member, _ := open(t, issue(t, newCA(t, "c1"), "n2"), 1)
	if err := works(member, addr); err == nil {
		t.Error("a member talks to a server of a foreign CA")
	}
}

func TestProtocolsShareThePort(t *testing.T) {
	ca := newCA(t, "c1")
	server, addr := open(t, issue(t, ca, "n1"), 1)
	client, _ := open(t, issue(t, ca, "n2"), 1)
	for _, p := range []cluster.Proto{cluster.ProtoRaft, cluster.ProtoGossip, cluster.ProtoRPC} {
		l, err := server.Listen(p)
		if err != nil {
			t.Fatal(err)
		}
		c, err := client.Dial(context.Background(), addr, p)
		if err != nil {
			t.Fatal(err)
		}
		got, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		if name := got.(*Conn).ConnectionState().NegotiatedProtocol; name != server.alpn(p) {
			t.Errorf("listener of %s got %s", p, name)
		}
		c.Close()
		got.Close()
	}
}

// The connection was accepted just before Close, and its handshake starts afterwards.
func TestSilentPeerDoesNotHoldUpClose(t *testing.T) {
	server, _ := open(t, issue(t, newCA(t, "c1"), "n1"), 1)
	if err := server.Close(); err != nil {
		t.Fatal(err)
	}
	accepted, silent := net.Pipe()
	defer silent.Close()
	if _, err := server.handshake(accepted); !errors.Is(err, context.Canceled) {
		t.Errorf("the handshake ended with %v, want it to be cancelled", err)
	}
}

// A process that resumes after a pause finds many closed connections in its backlog. They must not delay live peers.
func TestCallersWhoHaveGoneGetNoHandshake(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	pc, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	for range 100 {
		c, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Write([]byte("hello")); err != nil {
			t.Fatal(err)
		}
		c.Close()
	}
	ca := newCA(t, "c")
	var log strings.Builder
	n, err := New(Config{Credentials: issue(t, ca, "n1"), Levels: levels(1, 1), Stream: l, Datagram: pc, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	echo(t, n)
	peer, _ := open(t, issue(t, ca, "n2"), 0)
	if err := works(peer, l.Addr().String()); err != nil {
		t.Error(err)
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	if log.Len() > 0 {
		t.Errorf("handshakes with nobody:\n%s", log.String())
	}
}

// Silent connections from any address must not delay a member. They are closed if no ClientHello arrives within a
// second.
func TestSilentUnknownSourcesDoNotKeepMembersOut(t *testing.T) {
	ca := newCA(t, "c1")
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	pc, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	server, err := New(Config{Credentials: issue(t, ca, "n1"), Levels: levels(1, 1), Stream: l, Datagram: pc, Logger: slog.New(slog.NewTextHandler(&log, nil)),
		Members: func() []netip.Addr { return []netip.Addr{netip.MustParseAddr("127.0.0.2")} }})
	if err != nil {
		t.Fatal(err)
	}
	echo(t, server)
	var held []net.Conn
	for i := range 400 {
		d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 1, byte(i%100))}}
		c, err := d.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		held = append(held, c)
	}
	member, err := NewDialer(Config{Credentials: issue(t, ca, "n2"), Levels: levels(1, 1), From: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}})
	if err != nil {
		t.Fatal(err)
	}
	begun := time.Now()
	if err := works(member, l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if d := time.Since(begun); d >= helloTimeout {
		t.Errorf("a member waited for %v", d)
	}
	for _, c := range held {
		if err := c.SetReadDeadline(begun.Add(handshakeTimeout)); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Read(make([]byte, 64)); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatal("a silent connection was kept")
		}
	}
	if err := server.Close(); err != nil {
		t.Fatal(err)
	}
	if lines := strings.Count(log.String(), "\n"); lines > 100 {
		t.Errorf("%d lines in the log for 100 sources", lines)
	}
	if n := server.cfg.Refusals.Total(); n != 400 {
		t.Errorf("%d refusals counted, want 400", n)
	}
}

func TestConnectionEndsWithItsCA(t *testing.T) {
	old, next := newCA(t, "c1"), newCA(t, "c1")
	for _, trusted := range []bool{true, false} {
		server, addr := open(t, issue(t, old, "n1"), 1)
		peers := echo(t, server)
		thief, _ := open(t, issue(t, old, "n2"), 1)
		conn, err := thief.Dial(t.Context(), addr, cluster.ProtoRPC)
		if err != nil {
			t.Fatal(err)
		}
		<-peers
		renewed := issue(t, next, "n1")
		if trusted {
			renewed.CAPEM = slices.Concat(next.CertPEM, old.CertPEM)
		}
		if err := server.Renew(renewed); err != nil {
			t.Fatal(err)
		}
		if err := roundTrip(conn); (err == nil) != trusted {
			t.Errorf("old CA trusted: %t, the connection says %v", trusted, err)
		}
		conn.Close()
	}
}
