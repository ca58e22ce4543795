package sim

import (
	"bytes"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
)

// Conn is one end of a simulated TCP stream, which is ordered, reliable and has a limited window. Cutting a link does
// not break the stream. Segments are retransmitted with backoff, and arrive after the link is restored.
type Conn struct {
	proc          *Process
	local, remote netip.AddrPort
	cond          *sync.Cond    // uses Net.mu
	decided       chan struct{} // closed when the dial has succeeded or failed
	connected     bool
	closed        bool  // Close was called at this end
	err           error // why the stream is dead
	kept          bool  // the peer is not notified when the process dies (see repair.go)
	dialler       *Conn // the other end of an accepted stream
	restoring     bool  // reads and writes wait until the peer has answered

	in       bytes.Buffer // data that has arrived but has not been read
	ended    bool         // the peer's FIN arrived
	unsent   []segment
	inFlight int           // bytes sent that the peer has not read
	rto      time.Duration // retransmission timeout of unsent[0]
	last     time.Time     // arrival time of the newest segment; later segments cannot arrive earlier
	moving   bool          // the delivery of unsent[0] is scheduled

	read, write deadline
}

// segment is a TCP segment in transit.
type segment struct {
	payload []byte
	fin     bool
	sent    time.Time
	due     time.Time
}

func newConn(r *Process, local, remote netip.AddrPort) *Conn {
	c := detachedConn(r, local, remote)
	r.host.conns[pair{local, remote}] = c
	return c
}

// detachedConn returns a connection that receives no segments yet.
func detachedConn(r *Process, local, remote netip.AddrPort) *Conn {
	return &Conn{
		proc: r, local: local, remote: remote,
		cond: sync.NewCond(&r.host.net.mu), decided: make(chan struct{}), rto: r.host.net.cfg.RTO,
	}
}

func (c *Conn) net() *Net { return c.proc.host.net }

// decide wakes the waiting Dial, after the connection has succeeded or failed.
func (c *Conn) decide() {
	select {
	case <-c.decided:
	default:
		close(c.decided)
	}
}

// fail ends the stream at this end. Later reads and writes return err.
func (c *Conn) fail(err error) {
	if c.err == nil {
		c.err = err
	}
	c.unsent = nil
	c.read.stop()
	c.write.stop()
	if at := (pair{c.local, c.remote}); c.proc.host.conns[at] == c {
		delete(c.proc.host.conns, at)
	}
	c.decide()
	c.cond.Broadcast()
}

// send queues a segment. The segment arrives after its own delay, but never before an older segment.
func (c *Conn) send(s segment) {
	if c.err != nil || c.kept && !c.proc.host.holds(c.local.Addr()) {
		return
	}
	n, now := c.net(), time.Now()
	f := flow{flowSegment, c.local, c.remote}
	if n.cfg.Tap != nil && !s.fin {
		n.cfg.Tap(c.proc.host.name, c.local, c.remote, s.payload)
	}
	rng := n.rng(f)
	s.sent = now
	link := n.link(c.proc.host, n.home(flowSegment, c.proc.host, c.local, c.remote))
	s.due = now.Add(link.delay(rng))
	if link.Stall > 0 && hit(rng, stallChance) {
		s.due = s.due.Add(time.Duration(rng.Int64N(int64(link.Stall))))
	}
	if s.due.Before(c.last) {
		s.due = c.last
	}
	c.last = s.due
	c.unsent = append(c.unsent, s)
	c.move(s.due)
}

// move schedules the delivery of the oldest unsent TCP segment to the other end of the simulated connection.
func (c *Conn) move(at time.Time) {
	if c.moving || len(c.unsent) == 0 {
		return
	}
	c.moving = true
	c.net().post(at, flow{flowSegment, c.local, c.remote}, func() {
		c.moving = false
		c.arrive()
	})
}

// arrive delivers simulated TCP segments to the peer when their delay has passed. If they are lost, it schedules a
// retransmission.
func (c *Conn) arrive() {
	if len(c.unsent) == 0 {
		return // the stream has failed meanwhile
	}
	n, now := c.net(), time.Now()
	h := n.reach(flowSegment, c.proc.host, c.local, c.remote)
	lost := h != nil && hit(n.rng(flow{flowSegment, c.local, c.remote}), n.link(c.proc.host, h).Loss)
	if h == nil || lost || h.ignores(pair{c.remote, c.local}) {
		n.stats.Lost++
		n.trace(Drop, c.local, c.remote, c.unsent[0].payload)
		if now.Sub(c.unsent[0].sent) > n.cfg.GiveUp || c.proc.host.conns[pair{c.local, c.remote}] != c {
			c.fail(syscall.ETIMEDOUT)
			return
		}
		c.move(now.Add(c.rto))
		c.rto = min(2*c.rto, maxRTO)
		return
	}
	c.rto = n.cfg.RTO
	peer := h.conns[pair{c.remote, c.local}]
	if peer == nil { // the other end is closed, or belonged to an earlier process
		h.refuse(pair{c.remote, c.local})
		c.unsent = nil
		if c.closed {
			c.fail(net.ErrClosed)
		}
		return
	}
	for len(c.unsent) > 0 && !c.unsent[0].due.After(now) {
		s := c.unsent[0]
		c.unsent = c.unsent[1:]
		c.deliver(s, peer)
	}
	if len(c.unsent) > 0 {
		c.move(c.unsent[0].due)
	}
}

// maxRTO is the maximum retransmission timeout, as in Linux.
const maxRTO = 2 * time.Minute

// deliver hands one segment to the other end.
func (c *Conn) deliver(s segment, peer *Conn) {
	n := c.net()
	n.stats.Delivered++
	switch {
	case s.fin:
		n.trace(FIN, c.local, c.remote, nil)
		peer.ended = true
		c.finished()
		peer.finished()
	case peer.closed: // the peer will never read the data
		n.trace(Segment, c.local, c.remote, s.payload)
		peer.reset()
		peer.fail(net.ErrClosed)
	default:
		n.trace(Segment, c.local, c.remote, s.payload)
		peer.in.Write(s.payload)
	}
	peer.cond.Broadcast()
}

// finished discards the state of a stream after both of its directions have ended.
func (c *Conn) finished() {
	if c.closed && c.ended && len(c.unsent) == 0 {
		c.fail(net.ErrClosed)
	}
}

// Read implements net.Conn.
func (c *Conn) Read(b []byte) (int, error) {
	c.cond.L.Lock()
	defer c.cond.L.Unlock()
	for {
		switch {
		case c.closed:
			return 0, c.op("read", net.ErrClosed)
		case c.proc.frozen:
			c.proc.thawed.Wait()
			continue
		case c.read.passed():
			return 0, c.op("read", os.ErrDeadlineExceeded)
		case c.restoring && c.err == nil:
		case c.in.Len() > 0 && c.err == nil:
			return c.take(b), nil
		case c.err != nil:
			return 0, c.op("read", c.err)
		case c.ended:
			return 0, io.EOF
		case len(b) == 0:
			return 0, nil
		}
		c.cond.Wait()
	}
}

// take moves received bytes into b, which frees space in the sender's flow control window.
func (c *Conn) take(b []byte) int {
	k, _ := c.in.Read(b) // cannot fail, because the buffer is not empty
	if h := c.net().home(flowSegment, c.proc.host, c.local, c.remote); h != nil {
		if peer := h.conns[pair{c.remote, c.local}]; peer != nil {
			peer.inFlight -= k
			peer.cond.Broadcast()
		}
	}
	return k
}

// Write implements net.Conn.
func (c *Conn) Write(b []byte) (int, error) {
	c.cond.L.Lock()
	defer c.cond.L.Unlock()
	done := 0
	for {
		switch room := c.net().cfg.Window - c.inFlight; {
		case c.closed:
			return done, c.op("write", net.ErrClosed)
		case c.err != nil:
			return done, c.op("write", c.err)
		case c.write.passed():
			return done, c.op("write", os.ErrDeadlineExceeded)
		case done == len(b):
			return done, nil
		case room > 0 && !c.restoring:
			payload := slices.Clone(b[done:min(done+room, len(b))])
			done += len(payload)
			c.inFlight += len(payload)
			c.proc.sends(func() { c.send(segment{payload: payload}) })
			continue
		}
		c.cond.Wait()
	}
}

// CloseWrite sends the pending data and then a FIN. The stream can still be read.
func (c *Conn) CloseWrite() error {
	c.cond.L.Lock()
	defer c.cond.L.Unlock()
	c.proc.sends(func() { c.send(segment{fin: true}) })
	return nil
}

// Close sends the pending data and then a FIN. As in Linux, it sends a reset instead if received data was left unread.
func (c *Conn) Close() error {
	c.cond.L.Lock()
	defer c.cond.L.Unlock()
	if c.closed {
		return c.op("close", net.ErrClosed)
	}
	c.close()
	return nil
}

func (c *Conn) close() {
	if c.closed {
		return
	}
	c.closed = true
	if c.kept {
		c.in.Reset() // package repair discards unread data
	}
	c.read.stop()
	c.write.stop()
	c.proc.sends(func() {
		if c.err == nil && c.in.Len() > 0 {
			c.reset()
			c.fail(net.ErrClosed)
			return
		}
		if !c.restoring {
			c.send(segment{fin: true})
		}
	})
	c.cond.Broadcast()
}

func (c *Conn) op(op string, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
}

// LocalAddr implements net.Conn.
func (c *Conn) LocalAddr() net.Addr { return net.TCPAddrFromAddrPort(c.local) }

// RemoteAddr implements net.Conn.
func (c *Conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.remote) }

// SetDeadline implements net.Conn.
func (c *Conn) SetDeadline(t time.Time) error {
	if err := c.SetReadDeadline(t); err != nil {
		return err
	}
	return c.SetWriteDeadline(t)
}

// SetReadDeadline implements net.Conn.
func (c *Conn) SetReadDeadline(t time.Time) error { return c.setDeadline(&c.read, t) }

// SetWriteDeadline implements net.Conn.
func (c *Conn) SetWriteDeadline(t time.Time) error { return c.setDeadline(&c.write, t) }

func (c *Conn) setDeadline(d *deadline, t time.Time) error {
	c.cond.L.Lock()
	defer c.cond.L.Unlock()
	if c.closed || c.err != nil {
		return c.op("set", net.ErrClosed)
	}
	d.set(t, c.cond)
	return nil
}
