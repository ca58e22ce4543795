package sim

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"
)

// This file simulates package node/failover/repair, which moves a stream to another process. The durations below match
// the durations in that package.
const (
	lingerTime     = 5 * time.Second        // an abandoned stream ignores its peer for this long, and then resets it
	restoreTimeout = 30 * time.Second       // a restoration fails after this time
	settleTime     = 500 * time.Millisecond // delay between the peer's answer and the first read or write
	probeEvery     = 50 * time.Millisecond
)

// muted records an abandoned stream, whose segments the host drops instead of answering them with a reset.
type muted struct {
	host  *Host
	until time.Time
}

// ignores reports whether the host drops the segments of a stream, although it has no socket for the stream.
func (h *Host) ignores(at pair) bool {
	m := h.net.muted[at]
	return h.conns[at] == nil && time.Now().Before(m.until) && (m.host == h || h.net.shared(at.local.Addr()))
}

// Save returns a description of the stream for [Process.Restore].
func (c *Conn) Save() ([]byte, error) { return fmt.Append(nil, c.local, " ", c.remote), nil }

// Keep marks the stream so that the peer receives neither FIN nor reset when the process dies.
func (c *Conn) Keep() error {
	c.cond.L.Lock()
	defer c.cond.L.Unlock()
	if c.closed {
		return c.op("keep", net.ErrClosed)
	}
	c.kept = true
	return nil
}

// Abandon closes the stream without telling the peer. Unread data is lost. Data that is in transit still arrives, but
// is not retransmitted.
func (c *Conn) Abandon() error {
	c.cond.L.Lock()
	defer c.cond.L.Unlock()
	for c.proc.frozen {
		c.proc.thawed.Wait()
	}
	if !c.closed {
		c.abandon()
	}
	return nil
}

func (c *Conn) abandon() {
	h, at := c.proc.host, pair{c.local, c.remote}
	if h.conns[at] == c {
		h.net.muted[at] = muted{h, time.Now().Add(lingerTime)}
	}
	unsent := c.unsent
	c.fail(net.ErrClosed)
	c.closed, c.unsent = true, unsent
}

// Restore takes over a stream that [Conn.Save] has described, and returns at once. Reads and writes block until the
// stream's address is on this host, no other socket holds the stream, and the peer has answered. They fail if that
// takes over 30 s, or if the peer no longer has the stream. Data that the peer does not retransmit meanwhile is lost.
func (r *Process) Restore(saved []byte) (net.Conn, error) {
	r.host.net.mu.Lock()
	defer r.host.net.mu.Unlock()
	first, second, _ := strings.Cut(string(saved), " ")
	local, _ := netip.ParseAddrPort(first) // bind rejects an invalid address
	remote, err := netip.ParseAddrPort(second)
	if err == nil {
		_, err = r.bind(local, func(netip.AddrPort) bool { return false })
	}
	if err != nil {
		return nil, &net.OpError{Op: "restore", Net: "tcp", Err: err}
	}
	if old := r.host.conns[pair{local, remote}]; old != nil && old.closed {
		old.fail(net.ErrClosed) // package repair removes the socket of an earlier, closed connection
	}
	c := detachedConn(r, local, remote)
	c.connected, c.kept, c.restoring = true, true, true
	c.probe(time.Now().Add(restoreTimeout), time.Time{})
	return c, nil
}

// probe takes the next step of a restoration. The argument settled is zero until the peer has answered.
func (c *Conn) probe(giveUp, settled time.Time) {
	n, h, now := c.net(), c.proc.host, time.Now()
	switch {
	case c.err != nil:
		return
	case c.proc.dead || now.After(giveUp):
		c.fail(syscall.ETIMEDOUT)
		return
	}
	far := n.reach(flowSegment, h, c.local, c.remote)
	if c.place() && !c.proc.frozen && far != nil && n.reach(flowSegment, far, c.remote, c.local) == h {
		switch peer := far.conns[pair{c.remote, c.local}]; {
		case peer == nil && !far.ignores(pair{c.remote, c.local}):
			c.fail(syscall.ECONNRESET)
			return
		case peer == nil:
		case settled.IsZero():
			settled = now.Add(settleTime)
		case !now.Before(settled):
			c.resume(peer)
			return
		}
	}
	n.post(now.Add(probeEvery), flow{flowTimer, c.local, c.remote}, func() { c.probe(giveUp, settled) })
}

// place gives a restored stream its socket. It returns false while another socket holds the stream.
func (c *Conn) place() bool {
	h, at := c.proc.host, pair{c.local, c.remote}
	holds := func(o *Host) bool { return o.conns[at] != nil && (o == h || h.net.shared(at.local.Addr())) }
	if !slices.ContainsFunc(h.net.order, holds) {
		h.conns[at] = c
		delete(h.net.muted, at)
	}
	return h.conns[at] == c
}

// resume completes a restoration. The new owner acknowledges all data that the peer has sent, including lost data.
func (c *Conn) resume(peer *Conn) {
	c.restoring = false
	peer.unsent = slices.DeleteFunc(peer.unsent, func(s segment) bool { return s.due.Before(time.Now()) })
	peer.inFlight, peer.rto, peer.moving = c.in.Len(), c.net().cfg.RTO, false
	for _, s := range peer.unsent {
		peer.inFlight += len(s.payload)
		peer.move(s.due)
	}
	if c.closed {
		c.send(segment{fin: true})
	}
	peer.cond.Broadcast()
	c.cond.Broadcast()
}
