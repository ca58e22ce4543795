package faults

import (
	"context"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"tandem/chaos"
	"tandem/cluster"
)

// resend is the delay that simulates a lost TCP segment. It is TCP's minimum retransmission timeout.
const resend = 200 * time.Millisecond

// way describes the faults on the link from this node to a peer.
type way struct {
	cut                bool
	loss, dup, reorder float64
	delay              time.Duration
}

// to returns the faults on the link to a peer, and a channel that is closed when they may have changed. Each node
// applies faults only to the traffic that it sends, so a link is cut in both directions only if both nodes apply the
// fault.
func (f *Faults) to(peer string) (w way, changed <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, x := range f.game.Faults {
		if peer == "" || !x.Between(f.node, peer) {
			continue
		}
		f.felt[x.String()] = true
		switch x.Kind {
		case chaos.Partition, chaos.Cut, chaos.Unplug:
			w.cut = true
		case chaos.Loss:
			w.loss += x.Chance
		case chaos.Dup:
			w.dup += x.Chance
		case chaos.Reorder:
			w.reorder += x.Chance
		case chaos.Delay:
			w.delay += x.Size
		}
	}
	return w, f.changed
}

func (f *Faults) learn(addr, peer string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.names[addr] = peer
}

func (f *Faults) peerAt(addr string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.names[addr]
}

// network wraps the cluster network and applies link faults to it.
type network struct {
	cluster.Network
	f *Faults
}

// Dial implements cluster.Network. It blocks while the link to the peer is cut.
func (n network) Dial(ctx context.Context, addr string, proto cluster.Proto) (net.Conn, error) {
	for {
		w, changed := n.f.to(n.f.peerAt(addr))
		if !w.cut {
			break
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-changed:
		}
	}
	c, err := n.Network.Dial(ctx, addr, proto)
	if err != nil {
		return nil, err
	}
	out := n.f.conn(c)
	n.f.learn(addr, out.Peer())
	return out, nil
}

// Listen implements cluster.Network.
func (n network) Listen(proto cluster.Proto) (net.Listener, error) {
	l, err := n.Network.Listen(proto)
	return listener{l, n.f}, err
}

// Packets implements cluster.Network.
func (n network) Packets() (net.PacketConn, error) {
	c, err := n.Network.Packets()
	return packets{c, n.f}, err
}

type listener struct {
	net.Listener
	f *Faults
}

// Accept implements net.Listener.
func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.f.conn(c), nil
}

// packets wraps the gossip socket and applies link faults to it.
type packets struct {
	net.PacketConn
	f *Faults
}

// WriteTo implements net.PacketConn.
func (p packets) WriteTo(b []byte, to net.Addr) (int, error) {
	w, _ := p.f.to(p.f.peerAt(to.String()))
	if w.cut || rand.Float64() < w.loss {
		return len(b), nil
	}
	if rand.Float64() < w.reorder {
		w.delay += 10 * time.Millisecond
	}
	if rand.Float64() < w.dup {
		if _, err := p.PacketConn.WriteTo(b, to); err != nil {
			return 0, err
		}
	}
	if w.delay == 0 {
		return p.PacketConn.WriteTo(b, to)
	}
	late := append([]byte(nil), b...)
	time.AfterFunc(w.delay, func() { p.PacketConn.WriteTo(late, to) }) // an error counts as packet loss
	return len(b), nil
}

// conn is a connection that is subject to link faults. During a fault, written data is queued, as in a kernel that
// receives no acknowledgements. If there is no fault and the queue is empty, data is written directly.
type conn struct {
	net.Conn
	peer string
	f    *Faults

	closed  chan struct{}
	once    sync.Once
	drains  sync.WaitGroup
	mu      sync.Mutex // guards the fields below
	line    []segment
	pending int // number of queued bytes
	err     error
	wake    *sync.Cond // signalled when the queue shrinks or the connection ends
}

type segment struct {
	due time.Time
	b   []byte
}

// maxLine is the number of bytes that a connection queues before Write blocks.
const maxLine = 1 << 20

func (f *Faults) conn(c net.Conn) *conn {
	out := &conn{Conn: c, f: f, closed: make(chan struct{})}
	if p, ok := c.(interface{ Peer() string }); ok {
		out.peer = p.Peer()
	}
	out.wake = sync.NewCond(&out.mu)
	return out
}

// Peer returns the name of the remote node, as given by its certificate.
func (c *conn) Peer() string { return c.peer }

// Read implements net.Conn. It also waits while the opposite direction is cut, because TCP neither opens a connection nor
// keeps sending without acknowledgements.
func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if w, _ := c.f.to(c.peer); w.cut && err == nil {
		err = c.pass(time.Time{})
	}
	return n, err
}

// Write implements net.Conn.
func (c *conn) Write(b []byte) (int, error) {
	w, _ := c.f.to(c.peer)
	c.mu.Lock()
	if len(c.line) == 0 && w == (way{}) {
		c.mu.Unlock()
		return c.Conn.Write(b)
	}
	defer c.mu.Unlock()
	for c.err == nil && c.pending > maxLine {
		c.wake.Wait()
	}
	if c.err != nil {
		return 0, c.err
	}
	if w.loss > 0 && rand.Float64() < w.loss {
		w.delay += resend
	}
	if c.line = append(c.line, segment{time.Now().Add(w.delay), append([]byte(nil), b...)}); len(c.line) == 1 {
		c.drains.Go(c.drain)
	}
	c.pending += len(b)
	return len(b), nil
}

// drain sends each queued segment once it is due and the link is not cut. It returns when the queue is empty or the
// connection has ended.
func (c *conn) drain() {
	for {
		c.mu.Lock()
		if c.err != nil || len(c.line) == 0 {
			c.mu.Unlock()
			return
		}
		next := c.line[0]
		c.mu.Unlock()
		err := c.pass(next.due)
		if err == nil {
			_, err = c.Conn.Write(next.b)
		}
		c.mu.Lock()
		if c.err == nil {
			c.err = err
		}
		c.line, c.pending = c.line[1:], c.pending-len(next.b)
		c.wake.Broadcast()
		c.mu.Unlock()
	}
}

// pass blocks until the given time. If an injected fault has cut the link, it also waits until the link is restored.
func (c *conn) pass(due time.Time) error {
	late := time.NewTimer(time.Until(due))
	defer late.Stop()
	select {
	case <-c.closed:
		return net.ErrClosed
	case <-late.C:
	}
	for {
		w, changed := c.f.to(c.peer)
		if !w.cut {
			return nil
		}
		select {
		case <-c.closed:
			return net.ErrClosed
		case <-changed:
		}
	}
}

// Close implements net.Conn. Queued data is discarded.
func (c *conn) Close() error {
	c.once.Do(func() { close(c.closed) })
	err := c.Conn.Close()
	c.mu.Lock()
	c.err = net.ErrClosed
	c.wake.Broadcast()
	c.mu.Unlock()
	c.drains.Wait()
	return err
}
