// Package transport is the production [cluster.Network]: one TCP port with
// mutual TLS 1.3, whose ALPN name tells raft, rpc and gossip streams, the
// cluster and its generation apart, and one UDP socket for gossip (encrypted by
// memberlist's keyring).
//
// It opens no sockets: listener and packet conn are given to it.
package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"tandem/cluster"
	"tandem/cluster/pki"
)

const (
	// handshakeTimeout bounds the time an unknown peer may take, and helloTimeout that
	// until its first message, which needs nothing of ours, is here.
	handshakeTimeout = 5 * time.Second
	helloTimeout     = time.Second
	// acceptPause is the wait after Accept failed, as for want of descriptors.
	acceptPause = 50 * time.Millisecond
)

// Config is what a Network is made of.
type Config struct {
	Credentials pki.Credentials
	Generation  uint32
	// Stream and Datagram are bound to the same address and port. The Network
	// closes them.
	Stream   net.Listener
	Datagram net.PacketConn
	// From is the local address of outgoing connections; nil leaves it to the
	// kernel.
	From net.Addr
	Now  func() time.Time // nil: time.Now
	// Members returns the addresses of members. They have places of their own among those
	// who shake hands, which no flood can take. It is asked once a second while somebody
	// calls. Nil: none are known.
	Members func() []netip.Addr
	// Refusals counts who is refused; nil: the Network counts for itself.
	Refusals *cluster.Refusals
	// Logger may be nil.
	Logger *slog.Logger
}

// Network implements cluster.Network over TLS.
type Network struct {
	cfg    Config
	log    *slog.Logger
	tls    atomic.Pointer[tls.Config]
	protos []string // that this end serves
	dialer net.Dialer
	done   chan struct{}
	once   sync.Once
	all    sync.WaitGroup
	places places

	mu     sync.Mutex // guards what follows
	queues map[cluster.Proto]*queue
	shake  map[net.Conn]bool // connections in their handshake
	open   map[*Conn]bool    // connections after it
	creds  pki.Credentials   // the newest ones
}

var _ cluster.Network = (*Network)(nil)

// New starts accepting. Close ends it.
func New(cfg Config) (*Network, error) {
	if cfg.Stream == nil || cfg.Datagram == nil {
		return nil, errors.New("transport: a socket is missing")
	}
	n, err := NewDialer(cfg)
	if err != nil {
		return nil, err
	}
	for _, p := range []cluster.Proto{cluster.ProtoRaft, cluster.ProtoRPC, cluster.ProtoGossip} {
		n.protos = append(n.protos, n.alpn(p))
		n.queues[p] = &queue{network: n, conns: make(chan net.Conn), done: make(chan struct{})}
	}
	if err := n.Renew(cfg.Credentials); err != nil {
		return nil, err
	}
	n.all.Go(n.accept)
	return n, nil
}

// Renew uses other credentials for all connections to come, or the same ones with a fresh
// certificate. Open connections go on, unless their peer is certified by a CA that is no
// longer trusted: a stolen key must not outlive a rotation on an old connection.
func (n *Network) Renew(c pki.Credentials) error {
	cfg, err := c.TLS(n.cfg.Now)
	if err != nil {
		return fmt.Errorf("transport: %w", err)
	}
	cfg.NextProtos = n.protos
	n.tls.Store(cfg)
	n.mu.Lock()
	n.creds = c
	open := slices.Collect(maps.Keys(n.open))
	n.mu.Unlock()
	for _, conn := range open {
		if !c.Trusts(conn.ConnectionState().PeerCertificates) {
			conn.NetConn().Close() // a TLS goodbye could block
		}
	}
	return nil
}

// NewDialer returns a Network that only dials: for a process that speaks to the
// members and is none. It needs no sockets, and nobody can call it.
func NewDialer(cfg Config) (*Network, error) {
	n := &Network{cfg: cfg, log: cfg.Logger, done: make(chan struct{}),
		dialer: net.Dialer{LocalAddr: cfg.From}, queues: map[cluster.Proto]*queue{}, shake: map[net.Conn]bool{}, open: map[*Conn]bool{}}
	if n.log == nil {
		n.log = slog.New(slog.DiscardHandler)
	}
	if n.cfg.Refusals == nil {
		n.cfg.Refusals = cluster.NewRefusals(n.log)
	}
	n.places = places{members: cfg.Members, taken: map[netip.Addr]int{}}
	if cfg.Members == nil {
		n.places.members = func() []netip.Addr { return nil }
	}
	return n, n.Renew(cfg.Credentials)
}

// alpn is the name of a protocol of this cluster and generation: peers of
// another one fail in the handshake.
func (n *Network) alpn(p cluster.Proto) string { return n.alpnOf(p, n.cfg.Generation) }

func (n *Network) alpnOf(p cluster.Proto, generation uint32) string {
	return fmt.Sprintf("tandem-%s/1/%s/%d", p, n.cfg.Credentials.ClusterID, generation)
}

// Dial implements cluster.Network.
func (n *Network) Dial(ctx context.Context, addr string, proto cluster.Proto) (net.Conn, error) {
	conn, err := n.dial(ctx, addr, n.alpn(proto))
	if err != nil {
		return nil, err
	}
	return conn, nil
}

// maxGenerationsAhead bounds the restores that Generation can see past.
const maxGenerationsAhead = 64

// Generation returns the generation of the node at an address, if that is ours or a later
// one. The handshake offers them all, and the node chooses its own.
func (n *Network) Generation(ctx context.Context, addr string) (uint32, error) {
	var offered []string
	for ahead := range uint32(maxGenerationsAhead) {
		offered = append(offered, n.alpnOf(cluster.ProtoRPC, n.cfg.Generation+ahead))
	}
	conn, err := n.dial(ctx, addr, offered...)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	return n.cfg.Generation + uint32(max(slices.Index(offered, conn.ConnectionState().NegotiatedProtocol), 0)), nil
}

func (n *Network) dial(ctx context.Context, addr string, protos ...string) (*Conn, error) {
	raw, err := n.dialer.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	cfg := n.tls.Load().Clone()
	cfg.NextProtos = protos
	conn := tls.Client(raw, cfg)
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	if err := conn.HandshakeContext(ctx); err != nil {
		raw.Close()
		return nil, fmt.Errorf("handshake with %s: %w", addr, err)
	}
	return n.identified(conn)
}

// Listen implements cluster.Network.
func (n *Network) Listen(proto cluster.Proto) (net.Listener, error) {
	q := n.queues[proto]
	if q == nil {
		return nil, fmt.Errorf("unknown protocol %q", proto)
	}
	return q, nil
}

// Packets implements cluster.Network.
func (n *Network) Packets() (net.PacketConn, error) { return n.cfg.Datagram, nil }

// Close ends both sockets and waits. It is safe to call it again.
func (n *Network) Close() error {
	var err error
	n.once.Do(func() {
		close(n.done)
		if n.cfg.Stream != nil {
			err = errors.Join(n.cfg.Stream.Close(), ignoreClosed(n.cfg.Datagram.Close()))
		}
		n.mu.Lock()
		for c := range n.shake {
			c.Close()
		}
		n.mu.Unlock()
		n.all.Wait()
	})
	return err
}

// ignoreClosed drops the error of a socket that gossip has closed already.
func ignoreClosed(err error) error {
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

func (n *Network) accept() {
	for {
		raw, err := n.cfg.Stream.Accept()
		if err != nil {
			select {
			case <-n.done:
				return
			case <-time.After(acceptPause):
				n.log.Warn("accept", "err", err)
				continue
			}
		}
		if hungUp(raw) {
			raw.Close()
			continue
		}
		from := sourceOf(raw)
		free, ok := n.places.take(from, time.Now())
		if !ok {
			raw.Close()
			n.cfg.Refusals.Note(from, "too many handshakes at once")
			continue
		}
		n.all.Go(func() { n.welcome(raw, free) })
	}
}

// hungUp says that a caller has gone already. While a process is stopped its peers
// call again and again: when it wakes, thousands are in the backlog before the
// first that is still there, and each would cost a handshake.
func hungUp(c net.Conn) bool {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return false
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return false
	}
	gone := false
	err = raw.Control(func(fd uintptr) {
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		gone = err == nil && info.State == unix.BPF_TCP_CLOSE_WAIT
	})
	return err == nil && gone
}

// sourceOf is the address at the other end.
func sourceOf(c net.Conn) netip.Addr {
	at, err := netip.ParseAddrPort(c.RemoteAddr().String())
	if err != nil {
		return netip.Addr{}
	}
	return at.Addr()
}

// welcome shakes hands with a peer, frees its place and gives the connection to the
// listener of its protocol.
func (n *Network) welcome(raw net.Conn, free func()) {
	n.mu.Lock()
	n.shake[raw] = true
	n.mu.Unlock()
	conn, err := n.handshake(raw)
	n.mu.Lock()
	delete(n.shake, raw)
	n.mu.Unlock()
	free()
	if err != nil {
		raw.Close()
		n.cfg.Refusals.Note(sourceOf(raw), err.Error())
		return
	}
	q := n.queues[n.protocol(conn.ConnectionState().NegotiatedProtocol)]
	if q == nil {
		conn.Close() // a peer that offered no protocol at all
		return
	}
	select {
	case q.conns <- conn:
	case <-q.done:
		conn.Close()
	case <-n.done:
		conn.Close()
	case <-time.After(handshakeTimeout): // nobody accepts
		conn.Close()
	}
}

func (n *Network) handshake(raw net.Conn) (*Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), handshakeTimeout)
	defer cancel()
	if err := raw.SetReadDeadline(time.Now().Add(helloTimeout)); err != nil {
		return nil, err
	}
	cfg := n.tls.Load().Clone()
	cfg.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return nil, raw.SetReadDeadline(time.Now().Add(handshakeTimeout))
	}
	conn := tls.Server(raw, cfg)
	if err := conn.HandshakeContext(ctx); err != nil {
		return nil, err
	}
	if err := raw.SetReadDeadline(time.Time{}); err != nil {
		return nil, err
	}
	return n.identified(conn)
}

// protocol is the inverse of alpn.
func (n *Network) protocol(alpn string) cluster.Proto {
	name, _, _ := strings.Cut(strings.TrimPrefix(alpn, "tandem-"), "/")
	return cluster.Proto(name)
}

// Conn is a connection whose other end has proven who it is.
type Conn struct {
	*tls.Conn
	peer    string
	network *Network
}

// Close implements net.Conn.
func (c *Conn) Close() error {
	c.network.mu.Lock()
	delete(c.network.open, c)
	c.network.mu.Unlock()
	return c.Conn.Close()
}

// Peer is the name of the node at the other end.
func (c *Conn) Peer() string { return c.peer }

// identified reads the peer's name off a connection that has shaken hands.
func (n *Network) identified(conn *tls.Conn) (*Conn, error) {
	chain := conn.ConnectionState().PeerCertificates
	node, err := pki.Peer(chain)
	if err != nil {
		conn.Close()
		return nil, err
	}
	c := &Conn{conn, node, n}
	n.mu.Lock()
	n.open[c] = true
	creds := n.creds
	n.mu.Unlock()
	if !creds.Trusts(chain) { // they were renewed during the handshake
		c.Close()
		return nil, fmt.Errorf("node %s: %w", node, pki.ErrNotOurs)
	}
	return c, nil
}

// queue is the listener of one protocol.
type queue struct {
	network *Network
	conns   chan net.Conn
	done    chan struct{}
	once    sync.Once
}

func (q *queue) Accept() (net.Conn, error) {
	select {
	case c := <-q.conns:
		return c, nil
	case <-q.done:
	case <-q.network.done:
	}
	return nil, net.ErrClosed
}

// Close ends this listener; the port stays open for the other protocols.
func (q *queue) Close() error { q.once.Do(func() { close(q.done) }); return nil }

func (q *queue) Addr() net.Addr { return q.network.cfg.Stream.Addr() }
