package sip

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gobwas/ws"
)

// Connection limits.
const (
	maxConnQueue = 256                   // messages queued for one peer; a few seconds of a busy trunk
	maxDialQueue = 4096                  // the same while we open the connection, because a move causes a burst of messages
	acceptPause  = 10 * time.Millisecond // after a failed accept, most likely for lack of file descriptors

	// connCost is the weight of a new connection in the rate limit for unknown sources, measured in messages. A
	// handshake takes about as much work as that many messages.
	connCost = 10
	// prepaid is how many of a connection's messages that cost includes. A phone does not repeat a REGISTER on a connection.
	prepaid = 4
)

var (
	errConnBusy   = errors.New("connection queue is full")
	errConnClosed = errors.New("connection closed")
	errConnNone   = errors.New("no connection, and none can be opened")
)

// frame is one message in the queue of a connection.
type frame struct {
	raw  []byte
	fail func(error) // called when the message was not written; may be nil
}

// conn is one TCP, TLS or WebSocket connection.
type conn struct {
	id       Conn     // never 0
	peer     Peer     // its transport and remote address
	accepted net.Conn // nil for an outbound connection, which has to be dialled
	queue    *queue[frame]

	used   atomic.Bool // a message has arrived
	active atomic.Bool // a message has arrived since awaitPause last looked

	received int // messages so far, up to prepaid; used only by the reader

	// connTable.mu guards the fields below.
	seat     seat
	alias    Peer // the peer's listening address (RFC 5923)
	replaces Conn // see Endpoint.Replace
}

// push queues the frame of a message, and returns false if the queue is full or closed. Other messages leave room for
// those that confirm or end a call.
func (c *conn) push(f frame, of packet) bool {
	if c.accepted == nil && !c.used.Load() || of.hangup || of.method == ACK || of.method == BYE || of.method == CANCEL {
		return c.queue.push(f, maxDialQueue)
	}
	return c.queue.push(f, maxConnQueue)
}

// connTable holds an endpoint's connections. Sending a message may add a connection. The method run gives each
// connection its own reader and writer goroutines, so that a peer that does not read cannot block other peers. A
// connection is looked up by its ID or its remote address, never by the local address.
type connTable struct {
	e       *Endpoint
	starts  *queue[*conn]
	lost    *queue[Peer]  // see Endpoint.Reconnect
	retired chan struct{} // closed by retire
	retire  func()
	opening sync.Mutex // keeps two shards from opening two connections to one peer

	mu    sync.Mutex // guards the fields below
	conns map[Peer]*conn
	pools connPools

	successors map[Conn]*conn // by the ID of the replaced connection
}

func (t *connTable) init(e *Endpoint) {
	t.e, t.starts = e, newQueue[*conn]()
	t.conns, t.pools = make(map[Peer]*conn), newConnPools(e.cfg.MaxConns)
	t.lost, t.successors, t.retired = newQueue[Peer](), make(map[Conn]*conn), make(chan struct{})
	t.retire = sync.OnceFunc(func() { close(t.retired) })
}

// run serves connections until ctx ends, and returns when all are closed.
func (t *connTable) run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { t.reconnect(ctx) })
	var fresh []*conn
	for {
		fresh = t.starts.take(fresh)
		for _, c := range fresh {
			wg.Go(func() { t.serve(ctx, c) })
		}
		select {
		case <-t.starts.wake:
			continue
		case <-ctx.Done():
		}
		break
	}
	for _, c := range t.starts.close() {
		if c.accepted != nil {
			c.accepted.Close()
		}
		t.remove(c, errConnClosed)
	}
	wg.Wait()
}

// reconnect opens the connections that [Endpoint.Reconnect] has asked for, until ctx ends. It leaves half of each limit
// to the peers, which are reconnecting at the same time.
func (t *connTable) reconnect(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.lost.wake:
		}
		for ctx.Err() == nil && !t.e.allowed(0, false) {
			wait(ctx, holdPoll)
		}
		tried := map[Peer]bool{}
		for _, peer := range slices.Backward(t.lost.take(nil)) { // the latest connections are the most likely to be open
			known := t.e.known(peer.Addr.Addr())
			t.mu.Lock()
			room := t.pools.halfFree(peer, known)
			t.mu.Unlock()
			if room && !tried[peer] {
				tried[peer] = true
				_ = t.connect(packet{dest: peer}) // no message depends on this attempt
			}
		}
	}
}

// accept accepts connections from a listener, and returns an error only if the listener is closed. Other errors, such
// as running out of file descriptors, must not stop the process from serving its existing calls.
func (t *connTable) accept(ctx context.Context, listener net.Listener, transport Transport) error {
	for {
		nc, err := listener.Accept()
		switch {
		case ctx.Err() != nil:
			if err == nil {
				nc.Close()
			}
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("sip: accept on %s: %w", listener.Addr(), err)
		case err != nil:
			t.e.stats.AcceptErrors.Add(1)
			wait(ctx, acceptPause)
		default:
			if !t.admit(nc, transport) {
				nc.Close()
			}
		}
	}
}

// admit adds an accepted connection to the table. It returns false if the source's messages would be dropped anyway, or
// if the table is full.
func (t *connTable) admit(nc net.Conn, transport Transport) bool {
	remote, err := addrPortOf(nc.RemoteAddr())
	if err != nil {
		t.e.stats.DroppedFull.Add(1)
		return false
	}
	known := t.e.known(remote.Addr())
	if !known && !t.e.afford(Peer{transport, remote}, connCost) {
		return false
	}
	if t.e.cfg.Gate != nil && !t.e.cfg.Gate(remote, nil) {
		t.e.stats.DroppedGate.Add(1)
		return false
	}
	c := &conn{id: t.e.newConn(), peer: Peer{transport, remote}, accepted: nc, queue: newQueue[frame]()}
	return t.enter(c, known) == nil
}

// enter adds a connection to the table and arranges for it to be served.
func (t *connTable) enter(c *conn, known bool) error {
	t.mu.Lock()
	displaced, ok := t.pools.admit(c, known)
	if ok {
		t.conns[c.peer] = c
	}
	t.mu.Unlock()
	if displaced != nil {
		t.e.dropped(LimitConnections, displaced.peer.Addr.Addr())
		displaced.accepted.Close()
	}
	if !ok {
		t.e.dropped(LimitConnections, c.peer.Addr.Addr())
		return errConnNone
	}
	t.e.stats.Conns.Add(1)
	if !t.starts.push(c, math.MaxInt) { // the pools limit the queue
		t.remove(c, errConnClosed)
		return errConnClosed
	}
	return nil
}

// prove notes that a peer has registered or made a call over the connection that a message takes, if any.
func (t *connTable) prove(out packet) {
	if c := t.byFlow(out); c != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.pools.prove(c)
	}
}

// remove removes a connection and fails the messages that are still queued for it.
func (t *connTable) remove(c *conn, cause error) {
	t.mu.Lock()
	for _, name := range [...]Peer{c.peer, c.alias} {
		if t.conns[name] == c {
			delete(t.conns, name)
		}
	}
	if t.successors[c.replaces] == c {
		delete(t.successors, c.replaces)
	}
	c.leave()
	t.mu.Unlock()
	t.e.stats.Conns.Add(-1)
	failAll(c.queue.close(), cause)
}

// send queues a message on its preferred connection (out.flow). If that is not open, send uses an existing connection
// to the destination, or else a new connection.
func (t *connTable) send(out packet, fail func(error)) error {
	f := frame{out.raw, fail}
	if out.dest.Transport == WS || out.dest.Transport == WSS {
		f.raw = webFrame(ws.OpText, out.raw)
	}
	for _, find := range [...]func(packet) *conn{t.byFlow, t.byDest} {
		c := find(out)
		switch {
		case c == nil:
		case c.push(f, out):
			return nil
		case find(out) == c:
			t.e.Limited(LimitSendQueue, out.dest.Addr.Addr())
			return errConnBusy
		}
	}
	if !t.e.dials(out.dest.Transport) {
		return errConnNone
	}
	return t.connect(out, f)
}

// connect opens a connection to the destination of a message, unless one exists by now, and queues the frames on it.
func (t *connTable) connect(out packet, frames ...frame) error {
	t.opening.Lock()
	defer t.opening.Unlock()
	c := t.byDest(out)
	exists := c != nil
	if !exists {
		c = &conn{id: t.e.newConn(), peer: out.dest, queue: newQueue[frame]()}
	}
	for _, f := range frames {
		if !c.push(f, out) {
			t.e.Limited(LimitSendQueue, out.dest.Addr.Addr())
			return errConnBusy
		}
	}
	if exists {
		return nil
	}
	return t.enter(c, t.e.known(out.dest.Addr.Addr()))
}

// byFlow returns the open connection that an outgoing message asks for in out.flow, or nil if there is none. The remote
// address must match. The connection ID must match too, unless the message asks for ID 0. If the connection is gone,
// byFlow returns its successor.
func (t *connTable) byFlow(out packet) *conn {
	if !out.flow.addr.IsValid() {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.conns[Peer{out.dest.Transport, out.flow.addr}]
	if c != nil && (out.flow.conn == 0 || out.flow.conn == c.id) {
		return c
	}
	if c = t.successors[out.flow.conn]; c != nil && c.peer.Transport == out.dest.Transport {
		return c
	}
	return nil
}

// byDest returns a connection to the message's destination, or nil. If the message asked for a specific connection that
// has since closed, a newer inbound connection from the same address is not used, because it may belong to another
// peer.
func (t *connTable) byDest(out packet) *conn {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.conns[out.dest]
	if c != nil && c.accepted != nil && c.alias != out.dest && out.flow.conn != 0 && out.flow.addr == out.dest.Addr {
		return nil
	}
	return c
}

// named registers an accepted connection under an alias, which is the address at which the peer says it listens (RFC
// 5923). The peer must have authenticated with a certificate.
func (t *connTable) named(c *conn, alias Peer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c.alias == (Peer{}) && t.conns[alias] == nil && t.conns[c.peer] == c {
		c.alias = alias
		t.conns[alias] = c
	}
}

func failAll(frames []frame, err error) {
	for _, f := range frames {
		if f.fail != nil {
			f.fail(err)
		}
	}
}
