package cluster

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"tandem/chaos/contain"
	"tandem/cluster/wire"
)

// Each frame of an RPC connection is a four-byte length followed by a message. The caller's first frame is its hello.

// message is an RPC request or response.
type message struct {
	id      uint64
	kind    uint8 // one of the kind constants, such as kindRequest
	name    string
	timeout time.Duration // time left until the caller's deadline
	body    []byte
}

const (
	kindRequest uint8 = 1
	kindAnswer  uint8 = 2
	kindError   uint8 = 3 // the body is the error text

	maxFrame   = MaxMessage + 1024
	maxPrompt  = 64 << 10 // frames up to this size are allocated in one piece
	smallFrame = 512      // more than the size of a ping
)

func (m *message) code(c *wire.Codec) {
	c.Uint(&m.id)
	c.U8(&m.kind)
	c.String(&m.name, maxName)
	wire.Int(c, &m.timeout)
	c.Borrow(&m.body, MaxMessage)
}

// readFrame reads one frame. It uses one of the free buffers, which may be nil, unless the frame is small.
func readFrame(r *bufio.Reader, buffers freeList) ([]byte, error) {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n > maxFrame {
		return nil, fmt.Errorf("frame of %d bytes, at most %d", n, maxFrame)
	}
	// Allocate at most maxPrompt bytes in advance, and the rest only as data arrives. A peer then cannot exhaust memory
	// by announcing a large frame.
	var b []byte
	if n > smallFrame {
		b = buffers.take()
	}
	b = slices.Grow(b, int(min(n, maxPrompt)))[:min(n, maxPrompt)]
	_, err := io.ReadFull(r, b)
	if err == nil && n > maxPrompt {
		var rest []byte
		rest, err = io.ReadAll(io.LimitReader(r, int64(n-maxPrompt)))
		b = append(b, rest...)
	}
	if err == io.EOF || err == nil && len(b) < int(n) {
		err = io.ErrUnexpectedEOF
	}
	return b, err
}

// appendFrame encodes a message with its length prefix into an empty buffer, which may be nil.
func appendFrame(empty []byte, code func(*wire.Codec)) []byte {
	c := wire.Encoder(append(empty, 0, 0, 0, 0))
	code(c)
	b := c.Buffer()
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	return b
}

// writer sends all frames from one goroutine, so that no caller holds a lock while the socket's buffer is full.
type writer struct {
	frames  chan []byte
	gone    chan struct{} // closed when the writer has stopped
	written freeList      // frames that have been written
}

// maxFrames is how many frames may be queued for the socket before senders block.
const maxFrames = 16

func newWriter() *writer {
	return &writer{frames: make(chan []byte, maxFrames), gone: make(chan struct{}), written: newFreeList()}
}

// send queues a copy of a message.
func (w *writer) send(ctx context.Context, m *message) error {
	select {
	case w.frames <- appendFrame(w.written.take(), m.code):
		return nil
	case <-w.gone:
		return net.ErrClosed
	case <-ctx.Done():
		return ctx.Err()
	}
}

// run writes queued frames to the connection until the stop channel is closed or the connection fails.
func (w *writer) run(conn net.Conn, stop <-chan struct{}) {
	defer close(w.gone)
	defer conn.Close() // wakes the reader
	out := bufio.NewWriter(conn)
	for {
		select {
		case b := <-w.frames:
			if _, err := out.Write(b); err != nil {
				return
			}
			w.written.give(b)
			if len(w.frames) == 0 && out.Flush() != nil {
				return
			}
		case <-stop:
			return
		}
	}
}

// errStale means that a connection had died before the request was sent.
var errStale = errors.New("connection is already closed")

// client is the calling end of a connection.
type client struct {
	conn net.Conn
	out  *writer
	dead chan struct{} // closed when no more responses can arrive

	maxSilence time.Duration // how long the connection may be silent while calls time out

	mu      sync.Mutex // guards the fields below
	next    uint64
	waiting map[uint64]chan message // each channel has capacity 1; nil after the connection has died
	heard   time.Time               // when the last answer arrived, or else the time of the dial
}

// silentFor is how long a connection may deliver nothing before an RPC timeout closes it. TCP backs off its
// retransmissions, so after a one-minute outage an old connection would stay silent for most of another minute. A new
// connection works at once.
const silentFor = 3 * pingEvery

func newClient(conn net.Conn, self hello, maxSilence time.Duration) *client {
	c := &client{conn: conn, maxSilence: maxSilence, out: newWriter(), dead: make(chan struct{}), waiting: map[uint64]chan message{}, heard: time.Now()}
	c.out.frames <- appendFrame(nil, self.code) // this is the first frame, because no other goroutine has the client yet
	return c
}

// run reads answers until the connection ends.
func (c *client) run() {
	stop := make(chan struct{})
	var writing sync.WaitGroup
	writing.Go(func() { c.out.run(c.conn, stop) })
	in := bufio.NewReader(c.conn)
	for {
		b, err := readFrame(in, nil)
		if err != nil {
			break
		}
		var m message
		d := wire.Decoder(b)
		m.code(d)
		if d.Finish() != nil {
			break
		}
		c.mu.Lock()
		c.heard = time.Now()
		answer := c.waiting[m.id]
		delete(c.waiting, m.id)
		c.mu.Unlock()
		if answer != nil {
			answer <- m
		}
	}
	c.mu.Lock()
	c.waiting = nil
	c.mu.Unlock()
	close(c.dead)
	close(stop)
	c.conn.Close()
	writing.Wait()
}

// call sends a request and waits for its answer.
func (c *client) call(ctx context.Context, name string, body []byte) ([]byte, error) {
	answer := make(chan message, 1)
	c.mu.Lock()
	if c.waiting == nil {
		c.mu.Unlock()
		return nil, errStale
	}
	c.next++
	m := message{id: c.next, kind: kindRequest, name: name, body: body}
	c.waiting[m.id] = answer
	c.mu.Unlock()
	defer func() {
		c.mu.Lock()
		delete(c.waiting, m.id)
		c.mu.Unlock()
	}()
	if d, ok := ctx.Deadline(); ok {
		m.timeout = time.Until(d)
	}
	if err := c.out.send(ctx, &m); err != nil {
		return nil, err
	}
	select {
	case m := <-answer:
		if m.kind == kindError {
			return nil, RemoteError(m.body)
		}
		return m.body, nil
	case <-c.dead:
		return nil, net.ErrClosed
	case <-ctx.Done():
		c.giveUpIfSilent(ctx.Err())
		return nil, ctx.Err()
	}
}

// giveUpIfSilent closes the connection if an RPC has timed out and nothing has arrived for the duration c.maxSilence. A
// healthy connection is never silent for that long, because it carries pings.
func (c *client) giveUpIfSilent(err error) {
	c.mu.Lock()
	silent := time.Since(c.heard)
	c.mu.Unlock()
	if errors.Is(err, context.DeadlineExceeded) && silent >= c.maxSilence {
		c.conn.Close() // run notices the close, and the next call dials again
	}
}

// serveConn answers the requests of one peer until the connection ends.
func (r *rpc) serveConn(conn net.Conn) error {
	defer conn.Close()
	in := bufio.NewReader(conn)
	from, err := r.acceptHello(conn, in)
	if err != nil {
		return err
	}
	if r.accessLevel(from) == Removed {
		return dismiss(conn, in, from)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var work sync.WaitGroup
	defer work.Wait()
	defer cancel()
	out := newWriter()
	work.Go(func() { out.run(conn, ctx.Done()) })
	places := make(chan struct{}, maxServing)
	buffers := newFreeList()
	for {
		b, err := readFrame(in, buffers)
		if err != nil {
			return nil
		}
		var m message
		d := wire.Decoder(b)
		m.code(d)
		if err := d.Finish(); err != nil {
			return fmt.Errorf("request: %w", err)
		}
		select {
		case places <- struct{}{}:
		case <-out.gone:
			return nil
		}
		work.Go(func() {
			defer func() { <-places }()
			a := r.answer(ctx, from, m)
			if a.kind == kindError && string(a.body) == errAccessLevel.Error() {
				r.refuse(conn, fmt.Errorf("request %s of node %s: %w", m.name, from, errAccessLevel))
			}
			if a.kind == kindAnswer && r.handlers[m.name].borrows {
				buffers.give(b)
			}
			_ = out.send(ctx, a) // fails only if the peer has disconnected
		})
	}
}

// acceptHello reads and checks the hello of a new connection. If the caller disconnects without sending anything, the
// error wraps io.EOF and is not logged.
func (r *rpc) acceptHello(conn net.Conn, in *bufio.Reader) (from string, err error) {
	if err := conn.SetReadDeadline(time.Now().Add(helloTimeout)); err != nil {
		return "", err
	}
	b, err := readFrame(in, nil)
	if err != nil {
		return "", fmt.Errorf("hello: %w", err)
	}
	if from, err = r.admit(conn, b); err != nil {
		return "", err
	}
	return from, conn.SetReadDeadline(time.Time{})
}

// dismiss responds to the first request of a removed node with ErrRemoved, so that the node learns why it is rejected.
func dismiss(conn net.Conn, in *bufio.Reader, from string) error {
	if err := conn.SetDeadline(time.Now().Add(helloTimeout)); err != nil {
		return err
	}
	b, err := readFrame(in, nil)
	if err != nil {
		return nil
	}
	var m message
	d := wire.Decoder(b)
	m.code(d)
	if err := d.Finish(); err != nil {
		return fmt.Errorf("request: %w", err)
	}
	m = message{id: m.id, kind: kindError, body: []byte(ErrRemoved.Error())}
	if _, err := conn.Write(appendFrame(nil, m.code)); err != nil {
		return nil
	}
	return fmt.Errorf("node %s was removed", from)
}

// answer runs the handler of a request, if the sender has the right to call it.
func (r *rpc) answer(ctx context.Context, from string, m message) *message {
	h, known := r.handlers[m.name]
	err := errHandlerMissing
	var body []byte
	switch {
	case !known:
	case r.accessLevel(from) < h.least:
		err = errAccessLevel
	default:
		r.served.Add(1)
		ctx, cancel := context.WithTimeout(ctx, min(max(m.timeout, 0), maxCallTime))
		defer cancel()
		err = contain.Try(r.log, m.name, func() (err error) {
			body, err = h.do(ctx, from, m.body)
			return err
		})
	}
	if err == nil && len(body) > MaxMessage {
		err = fmt.Errorf("answer of %d bytes, at most %d", len(body), MaxMessage)
	}
	if err != nil {
		return &message{id: m.id, kind: kindError, body: []byte(err.Error())}
	}
	return &message{id: m.id, kind: kindAnswer, body: body}
}
