package sim

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
)

const (
	// maxBacklog is how many streams may wait to be accepted. As in Linux, further SYNs are dropped, and the peer
	// retransmits them.
	maxBacklog = 128
	// dialTimeout is the time after which Linux gives up on an unanswered SYN.
	dialTimeout = 127 * time.Second
	// firstSYN is the delay before the first retransmission of a SYN. The delay doubles each time.
	firstSYN = time.Second
)

// Listener is a listening TCP socket.
type Listener struct {
	proc   *Process
	local  netip.AddrPort
	cond   *sync.Cond
	queue  []*Conn
	closed bool
}

// Listen opens a listening TCP socket.
func (r *Process) Listen(addr netip.AddrPort) (net.Listener, error) {
	r.host.net.mu.Lock()
	defer r.host.net.mu.Unlock()
	tcp := r.host.tcp
	local, err := r.bind(addr, r.host.listening)
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: net.TCPAddrFromAddrPort(addr), Err: err}
	}
	l := &Listener{proc: r, local: local, cond: sync.NewCond(&r.host.net.mu)}
	tcp[local] = l
	return l, nil
}

// listening reports whether an address has a listener. For a shared address, the listener may be on any host.
func (h *Host) listening(a netip.AddrPort) bool {
	if !h.net.shared(a.Addr()) {
		return h.tcp[a] != nil
	}
	return slices.ContainsFunc(h.net.order, func(o *Host) bool { return o.tcp[a] != nil })
}

// Accept implements net.Listener.
func (l *Listener) Accept() (net.Conn, error) {
	l.cond.L.Lock()
	defer l.cond.L.Unlock()
	for !l.closed {
		switch {
		case l.proc.frozen:
			l.proc.thawed.Wait()
		case len(l.queue) > 0:
			c := l.queue[0]
			l.queue = l.queue[1:]
			return c, nil
		default:
			l.cond.Wait()
		}
	}
	return nil, &net.OpError{Op: "accept", Net: "tcp", Addr: l.Addr(), Err: net.ErrClosed}
}

// Close stops listening and resets the streams that nobody accepted.
func (l *Listener) Close() error {
	l.cond.L.Lock()
	defer l.cond.L.Unlock()
	if l.closed {
		return &net.OpError{Op: "close", Net: "tcp", Addr: l.Addr(), Err: net.ErrClosed}
	}
	l.closed = true
	l.cond.Broadcast()
	l.proc.sends(l.close)
	return nil
}

func (l *Listener) close() {
	l.closed = true
	if tcp := l.proc.host.tcp; tcp[l.local] == l {
		delete(tcp, l.local)
	}
	for _, c := range l.queue {
		c.reset()
		c.fail(net.ErrClosed)
	}
	l.queue = nil
	l.cond.Broadcast()
}

// Addr implements net.Listener.
func (l *Listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.local) }

// Dial opens a TCP stream from the host's own address.
func (r *Process) Dial(ctx context.Context, addr netip.AddrPort) (net.Conn, error) {
	return r.DialFrom(ctx, r.host.addr, addr)
}

// DialFrom opens a TCP stream from one of the host's addresses. If ctx has no deadline, it times out as Linux does.
func (r *Process) DialFrom(ctx context.Context, from netip.Addr, addr netip.AddrPort) (net.Conn, error) {
	return r.DialFromPort(ctx, netip.AddrPortFrom(from, 0), addr.String())
}

// DialFromPort is like DialFrom with a given source port, which a listener may be using. Port 0 selects a free port.
func (r *Process) DialFromPort(ctx context.Context, from netip.AddrPort, to string) (net.Conn, error) {
	addr, err := netip.ParseAddrPort(to)
	if err != nil {
		return nil, err
	}
	c, err := r.connect(from, addr)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: net.TCPAddrFromAddrPort(addr), Err: err}
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	select {
	case <-c.decided:
	case <-ctx.Done():
	}
	c.cond.L.Lock()
	defer c.cond.L.Unlock()
	for r.frozen {
		r.thawed.Wait()
	}
	switch {
	case c.err != nil:
		return nil, c.op("dial", c.err)
	case c.connected:
		return c, nil
	}
	c.fail(net.ErrClosed)
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return nil, c.op("dial", os.ErrDeadlineExceeded)
	}
	return nil, c.op("dial", ctx.Err())
}

// connect starts a simulated TCP connection to a remote address by sending the first SYN.
func (r *Process) connect(from, remote netip.AddrPort) (*Conn, error) {
	h := r.host
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	local, err := r.bind(from, func(a netip.AddrPort) bool {
		return slices.ContainsFunc(h.net.order, func(o *Host) bool {
			return (o == h || h.net.shared(a.Addr())) && o.conns[pair{a, remote}] != nil
		})
	})
	if err != nil {
		return nil, err
	}
	c := newConn(r, local, remote)
	r.sends(func() { c.synchronise(firstSYN) })
	return c, nil
}

// synchronise sends a SYN, and retransmits it until it is answered.
func (c *Conn) synchronise(again time.Duration) {
	if c.connected || c.err != nil {
		return
	}
	n := c.net()
	n.transmit(SYN, c.proc.host, c.local, c.remote, nil, func(h *Host) { h.acceptSYN(c) })
	n.post(time.Now().Add(again), flow{flowTimer, c.local, c.remote}, func() { c.synchronise(2 * again) })
}

// acceptSYN handles an incoming SYN.
func (h *Host) acceptSYN(dialler *Conn) {
	at := pair{dialler.remote, dialler.local}
	switch c := h.conns[at]; {
	case c == nil:
	case c.dialler == dialler: // a retransmitted SYN
		c.acknowledge(dialler)
		return
	default: // the dialling host has lost an earlier stream, and resets it (RFC 9293 section 3.5.1)
		c.fail(syscall.ECONNRESET)
	}
	l := h.tcp[at.local]
	switch {
	case l == nil:
		h.refuse(at)
	case len(l.queue) < maxBacklog:
		c := newConn(l.proc, at.local, at.remote)
		c.connected, c.dialler = true, dialler
		l.queue = append(l.queue, c)
		l.cond.Broadcast()
		c.acknowledge(dialler)
	}
}

// acknowledge sends the SYN-ACK.
func (c *Conn) acknowledge(dialler *Conn) {
	c.net().transmit(SYNACK, c.proc.host, c.local, c.remote, nil, func(h *Host) {
		if h.conns[pair{dialler.local, dialler.remote}] != dialler {
			h.refuse(pair{dialler.local, dialler.remote}) // the dialling end has given up
			return
		}
		dialler.connected = true
		dialler.decide()
	})
}

// refuse sends a reset to the remote end of a stream that does not exist on this host.
func (h *Host) refuse(at pair) {
	h.net.transmit(RST, h, at.local, at.remote, nil, func(peer *Host) {
		c := peer.conns[pair{at.remote, at.local}]
		switch {
		case c == nil:
		case c.connected:
			c.fail(syscall.ECONNRESET)
		default:
			c.fail(syscall.ECONNREFUSED)
		}
	})
}

// reset sends a TCP reset to the other end.
func (c *Conn) reset() { c.proc.host.refuse(pair{c.local, c.remote}) }
