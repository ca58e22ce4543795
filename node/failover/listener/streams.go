package listener

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"tandem/chaos/contain"
	"tandem/fsm/members"
	"tandem/sip"
)

// listenAgain is the delay between attempts to open a TCP port that the previous owner of the address still holds.
const listenAgain = 20 * time.Millisecond

// busyAfter is how long a TCP port may stay busy after its service address has moved to this node, because the previous
// owner may not have closed it yet. After that time, the port is reported as used by another process.
const busyAfter = 5 * time.Second

// streams manages one TCP port of a service address and its connections. It is both the net.Listener and the dialer of
// a SIP endpoint. Connections do not move with the address, so the node that loses the address must close them to make
// peers connect to the new owner.
type streams struct {
	network Network
	at      netip.AddrPort
	listens bool
	resets  func() bool // reports whether to close with RST instead of FIN; may be nil
	busy    func(error) // called once if the port cannot be opened; may be nil
	closed  chan struct{}

	mu       sync.Mutex // guards the fields below
	listener net.Listener
	conns    map[*stream]struct{}
	cut      bool // Cut was called, so no new ports or connections are allowed
	ended    bool
}

func newStreams(network Network, at netip.AddrPort, listens bool) *streams {
	return &streams{network: network, at: at, listens: listens, closed: make(chan struct{}), conns: map[*stream]struct{}{}}
}

// Listen adds a TCP port to the listener, for TLS or WebSocket.
func (l *Listener) Listen(port uint16) Port { return l.addStreams(port, true) }

// Port is a TCP port of a service address, which accepts and opens connections.
type Port interface {
	net.Listener
	Dial(ctx context.Context, network, addr string) (net.Conn, error)
}

func (l *Listener) addStreams(port uint16, listens bool) *streams {
	s := newStreams(l.cfg.Network, netip.AddrPortFrom(l.IP, port), listens)
	s.resets = l.cfg.ResetTCP
	s.busy = func(err error) {
		l.cfg.Logger.Error("alarm", "kind", "port", "text", fmt.Sprintf("cannot listen on %s: %v", s.at, err))
	}
	l.streams = append(l.streams, s)
	return s
}

// CloseStreams closes the TCP ports of the listener and all their connections.
func (l *Listener) CloseStreams() {
	for _, s := range l.streams {
		s.Cut()
	}
}

// sharedHostDelay is how long connections stay open after a hand-over to a node that may run on the same host.
const sharedHostDelay = 250 * time.Millisecond

// leaveStreams ends the connections of an address that leaves this node. After a hand-over, no message may get lost, so
// the connections are read until the peers close them. The ports stay open while the network still leads here.
func (l *Listener) leaveStreams(handed bool) {
	if !handed {
		l.CloseStreams()
		return
	}
	l.Endpoint.Unanswered(func(m sip.Message) { l.backlog.add(l.IP, Waiting{Message: m}, true) })
	if l.Address.Move != members.MoveBind && !l.IP.IsLoopback() {
		l.Endpoint.Retire()
		return
	}
	// The new owner may run on this host. It needs the ports, and time to open them before the peers reconnect.
	for _, s := range l.streams {
		s.closePort()
	}
	time.AfterFunc(sharedHostDelay, func() { _ = contain.Do(l.cfg.Logger, "SIP connection", l.Endpoint.Retire) })
}

// ResetStreams closes the listener's TCP connections but keeps its ports open, so peers can reconnect.
func (l *Listener) ResetStreams() {
	for _, s := range l.streams {
		s.Reset()
	}
}

// Accept implements net.Listener. It opens the port lazily and retries, because the previous owner may take a while to
// release it.
func (s *streams) Accept() (net.Conn, error) {
	reported := s.busy == nil
	for began := time.Now(); ; {
		l, err := s.open()
		if err == nil && l == nil { // not listening: block until Close
			<-s.closed
			return nil, net.ErrClosed
		}
		if err == nil {
			conn, err := l.Accept()
			if err == nil {
				conn, err = s.keep(conn)
			}
			if err == nil || s.serves(l) {
				return conn, err
			}
			continue // Cut closed the port; this must not stop the endpoint
		}
		if !reported && time.Since(began) > busyAfter {
			reported = true
			s.busy(err)
		}
		select {
		case <-s.closed:
			return nil, net.ErrClosed
		case <-time.After(listenAgain):
		}
	}
}

// open returns the listening socket, and opens it first if necessary. It returns nil and no error if the port is not
// supposed to accept connections at present.
func (s *streams) open() (net.Listener, error) {
	s.mu.Lock()
	l, none := s.listener, s.cut || s.ended || !s.listens
	s.mu.Unlock()
	if none || l != nil {
		return l, nil
	}
	l, err := s.network.Listen(s.at)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cut || s.ended {
		return nil, l.Close()
	}
	s.listener = l
	return l, nil
}

// serves reports whether l is still the current net.Listener, which means that Cut has not closed it.
func (s *streams) serves(l net.Listener) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.listener == l
}

// Addr implements net.Listener.
func (s *streams) Addr() net.Addr { return net.TCPAddrFromAddrPort(s.at) }

// portDialer is implemented by a Network that can connect from a port on which it listens.
type portDialer interface {
	DialFromPort(ctx context.Context, from netip.AddrPort, addr string) (net.Conn, error)
}

// ownPortWait is how long a connection attempt from the listening port may take. It allows one retransmission of the SYN.
const ownPortWait = 1500 * time.Millisecond

// Dial connects from the service address, and if possible from the listening port. Many proxies send responses only to
// the source port of the request, and the next owner of the address has no other port. Dial falls back to an ephemeral
// port, because this host or a firewall may still remember an earlier connection between the same ports.
func (s *streams) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	if d, ok := s.network.(portDialer); ok {
		first, cancel := context.WithTimeout(ctx, ownPortWait)
		defer cancel()
		for began := time.Now(); ; time.Sleep(listenAgain) {
			conn, err := d.DialFromPort(first, s.at, addr)
			if err == nil {
				return s.keep(conn)
			}
			// A former owner on this host is about to close its connection between the same ports.
			if !errors.Is(err, syscall.EADDRNOTAVAIL) || time.Since(began) > 3*sharedHostDelay {
				break
			}
		}
	}
	conn, err := s.network.Dial(ctx, s.at.Addr(), network, addr)
	if err != nil {
		return nil, err
	}
	return s.keep(conn)
}

// keep adds a connection to the set of open connections. If Cut or Close has already been called, keep closes the
// connection instead and returns net.ErrClosed.
func (s *streams) keep(conn net.Conn) (net.Conn, error) {
	c := &stream{Conn: conn, of: s}
	s.mu.Lock()
	refused := s.cut || s.ended
	if !refused {
		s.conns[c] = struct{}{}
	}
	s.mu.Unlock()
	if refused {
		conn.Close()
		return nil, net.ErrClosed
	}
	return c, nil
}

// Reset closes all connections. Peers can reconnect.
func (s *streams) Reset() {
	s.mu.Lock()
	var open []*stream
	for c := range s.conns {
		open = append(open, c)
	}
	s.mu.Unlock()
	for _, c := range open {
		c.Close()
	}
}

// Cut permanently closes the port and all connections. The SIP endpoint keeps running.
func (s *streams) Cut() {
	s.closePort()
	s.Reset()
}

// closePort permanently closes the port, and leaves the existing connections open.
func (s *streams) closePort() {
	s.mu.Lock()
	s.cut = true
	l := s.listener
	s.listener = nil
	s.mu.Unlock()
	if l != nil {
		l.Close()
	}
}

// Close implements net.Listener.
func (s *streams) Close() error {
	s.mu.Lock()
	first := !s.ended
	s.ended = true
	s.mu.Unlock()
	s.Cut()
	if first {
		close(s.closed)
	}
	return nil
}

// stream wraps a TCP connection. Closing it also removes it from the set of open connections on its listening port.
type stream struct {
	net.Conn
	of *streams
}

// NetConn returns the underlying connection, whose sending direction the SIP endpoint can close separately.
func (c *stream) NetConn() net.Conn { return c.Conn }

// Close implements net.Conn.
func (c *stream) Close() error {
	c.of.mu.Lock()
	delete(c.of.conns, c)
	c.of.mu.Unlock()
	if tc, ok := c.Conn.(*net.TCPConn); ok && c.of.resets != nil && c.of.resets() {
		tc.SetLinger(0) //nolint:errcheck // it is closed then by FIN
	}
	return c.Conn.Close()
}
