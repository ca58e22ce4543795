// Package transport is the production [cluster.Network]. It uses one TCP port with mutual TLS 1.3, and one UDP socket
// for gossip, which memberlist encrypts with its keyring. The ALPN name of a connection identifies the protocol (Raft,
// RPC or gossip), the cluster and the generation.
//
// The package does not open listening sockets. The caller passes them in [Config].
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
	"tandem/cluster/format"
	"tandem/cluster/pki"
)

const (
	// handshakeTimeout limits the whole TLS handshake. helloTimeout limits the wait for the ClientHello. It is shorter,
	// because the peer can send the ClientHello without waiting for us.
	handshakeTimeout = 5 * time.Second
	helloTimeout     = time.Second
	// acceptPause is the wait after Accept has failed, for example for lack of file descriptors.
	acceptPause = 50 * time.Millisecond
)

// Config configures a [Network].
type Config struct {
	Credentials pki.Credentials
	Generation  uint32
	Founder     uint64 // see [cluster.Config]
	// Levels returns the feature levels at which this node can work, starting with the level in force. Peers that can work
	// at none of them are rejected. It is required.
	Levels func() format.Levels
	// Stream and Datagram are bound to the same address and port. The Network
	// closes them.
	Stream   net.Listener
	Datagram net.PacketConn
	// From is the local address of outgoing connections. If it is nil, the kernel chooses the address.
	From net.Addr
	Now  func() time.Time // nil: time.Now
	// Members returns the IP addresses of the cluster's nodes. TLS handshakes from these addresses are limited
	// separately, so a flood of connections from other addresses cannot block them. Members is called at most once per
	// second, and only when a connection arrives. It may be nil.
	Members func() []netip.Addr
	// Refusals counts rejected connections. If it is nil, the Network creates its own counter.
	Refusals *cluster.Refusals
	// Logger may be nil.
	Logger *slog.Logger
}

// Network implements cluster.Network over TLS.
type Network struct {
	cfg    Config
	log    *slog.Logger
	tls    atomic.Pointer[tls.Config]
	protos []string // ALPN names that this end serves
	dialer net.Dialer
	ctx    context.Context // cancelled by Close
	cancel context.CancelFunc
	once   sync.Once
	all    sync.WaitGroup
	places places

	mu     sync.Mutex // guards the fields below
	queues map[cluster.Proto]*queue
	open   map[*Conn]bool  // connections that have completed the handshake
	creds  pki.Credentials // the current credentials
}

var _ cluster.Network = (*Network)(nil)

// New returns a Network that is already accepting connections. The caller must call Close.
func New(cfg Config) (*Network, error) {
	if cfg.Stream == nil || cfg.Datagram == nil {
		return nil, errors.New("transport: a socket is missing")
	}
	n, err := NewDialer(cfg)
	if err != nil {
		return nil, err
	}
	for _, p := range []cluster.Proto{cluster.ProtoRaft, cluster.ProtoRPC, cluster.ProtoGossip, cluster.ProtoMeet} {
		n.protos = append(n.protos, n.alpn(p))
		n.queues[p] = &queue{network: n, conns: make(chan net.Conn), done: make(chan struct{})}
	}
	if err := n.Renew(cfg.Credentials); err != nil {
		return nil, err
	}
	n.all.Go(n.accept)
	return n, nil
}

// Renew issues a fresh certificate from c, and uses it for all future connections. An open connection is closed only if
// its peer's CA is no longer trusted. Leaving such a connection open would keep a stolen key usable after a key
// rotation.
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
			conn.NetConn().Close() // sending a TLS close_notify could block
		}
	}
	return nil
}

// NewDialer returns a Network that can only dial, for a process that talks to members but is not a member itself. It
// needs no listening sockets.
func NewDialer(cfg Config) (*Network, error) {
	n := &Network{cfg: cfg, log: cfg.Logger,
		dialer: net.Dialer{LocalAddr: cfg.From}, queues: map[cluster.Proto]*queue{}, open: map[*Conn]bool{}}
	n.ctx, n.cancel = context.WithCancel(context.Background())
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

// alpn returns the ALPN name of a protocol. The name includes the cluster, the generation and its founder, so other peers
// fail in the handshake. Only [cluster.ProtoMeet] has the same name in all generations.
func (n *Network) alpn(p cluster.Proto) string {
	if p == cluster.ProtoMeet {
		return n.alpnOf(p, 0)
	}
	return n.alpnOf(p, n.cfg.Generation) + cluster.FounderSuffix(n.cfg.Founder)
}

func (n *Network) alpnOf(p cluster.Proto, generation uint32) string {
	return fmt.Sprintf("tandem-%s/2/%s/%d", p, n.cfg.Credentials.ClusterID, generation)
}

// Dial implements cluster.Network.
func (n *Network) Dial(ctx context.Context, addr string, proto cluster.Proto) (net.Conn, error) {
	conn, err := n.dial(ctx, addr, n.alpn(proto))
	if err != nil {
		return nil, err
	}
	return conn, nil
}

// maxGenerationsAhead is the number of cluster generations that [Network.Generation] can detect in a peer, counting
// upwards from and including our own. The generation number increases with each restore from a backup.
const maxGenerationsAhead = 64

// Generation asks the node at addr which cluster generation it belongs to. It fails if that generation is older than
// ours, or has a founder. In the TLS handshake, we offer one ALPN name per generation, and the node selects the name of
// its own generation. It is needed for as long as nodes of feature level 1 can run, because they lack [cluster.ProtoMeet].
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
	cfg.NextProtos = n.offerFormats(protos)
	conn := tls.Client(newSocket(raw), cfg)
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	if err := conn.HandshakeContext(ctx); err != nil {
		raw.Close()
		return nil, fmt.Errorf("handshake with %s: %w", addr, err)
	}
	c, err := n.identified(conn)
	if err == nil && strings.HasPrefix(conn.ConnectionState().NegotiatedProtocol, formatPrefix) {
		return nil, c.formatRejected()
	}
	return c, err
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

// Close closes both sockets and waits for all goroutines. It is safe to call more than once.
func (n *Network) Close() error {
	var err error
	n.once.Do(func() {
		n.cancel()
		if n.cfg.Stream != nil {
			err = errors.Join(n.cfg.Stream.Close(), ignoreClosed(n.cfg.Datagram.Close()))
		}
		n.all.Wait()
	})
	return err
}

// ignoreClosed suppresses the error from closing a socket that gossip has already closed.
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
			case <-n.ctx.Done():
				return
			case <-time.After(acceptPause):
				n.log.Warn("accepting a connection failed", "err", err)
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
		n.all.Go(func() { n.acceptTLS(raw, free) })
	}
}

// hungUp reports whether the peer has already closed the connection. While this process is suspended, its peers keep
// reconnecting. When the process resumes, the listen backlog holds thousands of dead connections, and a TLS handshake
// with each of them would delay the live connections.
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

// sourceOf returns the remote IP address of a connection.
func sourceOf(c net.Conn) netip.Addr {
	at, err := netip.ParseAddrPort(c.RemoteAddr().String())
	if err != nil {
		return netip.Addr{}
	}
	return at.Addr()
}

// acceptTLS performs the TLS handshake on an incoming connection and passes the connection to the listener for the
// negotiated protocol. After the handshake it calls the function free, so that another handshake can start.
func (n *Network) acceptTLS(raw net.Conn, free func()) {
	conn, err := n.handshake(raw)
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
	case <-n.ctx.Done():
		conn.Close()
	case <-time.After(handshakeTimeout): // the listener did not accept the connection in time
		conn.Close()
	}
}

func (n *Network) handshake(raw net.Conn) (*Conn, error) {
	ctx, cancel := context.WithTimeout(n.ctx, handshakeTimeout)
	defer cancel()
	if err := raw.SetReadDeadline(time.Now().Add(helloTimeout)); err != nil {
		return nil, err
	}
	cfg := n.tls.Load().Clone()
	var theirs string
	var usable bool
	cfg.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if theirs, usable = n.offeredFormat(hello.SupportedProtos); !usable {
			cfg.NextProtos = append([]string{formatPrefix + theirs}, hello.SupportedProtos...) // lets the handshake identify the peer
		}
		return nil, raw.SetReadDeadline(time.Now().Add(handshakeTimeout))
	}
	conn := tls.Server(newSocket(raw), cfg)
	if err := conn.HandshakeContext(ctx); err != nil {
		return nil, err
	}
	if err := raw.SetReadDeadline(time.Time{}); err != nil {
		return nil, err
	}
	c, err := n.identified(conn)
	if err == nil && !usable {
		return nil, c.rejectFormat(theirs)
	}
	return c, err
}

// protocol returns the protocol that an ALPN name stands for.
func (n *Network) protocol(alpn string) cluster.Proto {
	name, _, _ := strings.Cut(strings.TrimPrefix(alpn, "tandem-"), "/")
	return cluster.Proto(name)
}

// Conn is a connection to an authenticated peer.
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

// Peer returns the name of the node at the other end.
func (c *Conn) Peer() string { return c.peer }

// identified reads the peer's name from a connection that has completed its handshake, and registers the connection.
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
	if !creds.Trusts(chain) { // the credentials were renewed during the handshake
		c.Close()
		return nil, fmt.Errorf("node %s: %w", node, pki.ErrNotOurs)
	}
	return c, nil
}

// queue is a net.Listener that hands out the accepted connections of one cluster protocol.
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
	case <-q.network.ctx.Done():
	}
	return nil, net.ErrClosed
}

// Close ends this listener; the port stays open for the other protocols.
func (q *queue) Close() error { q.once.Do(func() { close(q.done) }); return nil }

func (q *queue) Addr() net.Addr { return q.network.cfg.Stream.Addr() }
