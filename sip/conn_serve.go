package sip

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"tandem/chaos/contain"
)

// Connection timeouts.
const (
	dialTimeout  = 4 * time.Second // the same as the timeout for the first response
	writeTimeout = 5 * time.Second // a peer that reads nothing for this long is considered gone

	// messageTimeout is the time that a peer has to finish a message it has begun, and to send the first message on an
	// accepted connection. It stops a peer from holding a connection slot by sending a byte now and then.
	messageTimeout = 5 * time.Second
)

// messages splits the byte stream of a connection into SIP messages.
type messages interface {
	// space returns a buffer to read into. After reading, the caller must call grown(n) with the number of bytes.
	space() []byte
	grown(n int)
	// next returns the next complete message, or nil if more bytes are needed. The returned slice is valid until the
	// space method is called again. Any error ends the connection. If a bad message caused the error, its headers are
	// returned too. The error is io.EOF if the peer closed the connection.
	next() ([]byte, error)
	// partial reports whether an incomplete message is buffered.
	partial() bool
	// replies returns the frames that the framing layer needs to send, such as pongs.
	replies() [][]byte
}

// serve sets the connection up, then reads and writes until it or ctx ends.
func (t *connTable) serve(ctx context.Context, c *conn) {
	contained := func(work func() error) error { return contain.Try(t.e.log, "SIP connection", work) }
	var cut messages
	nc := c.accepted
	err := contained(func() (err error) {
		nc, cut, err = t.open(ctx, c)
		return err
	})
	if err != nil {
		if nc != nil {
			nc.Close()
		}
		if c.accepted != nil {
			t.e.stats.HandshakeErrors.Add(1)
			t.e.log.Debug("connection refused", "peer", c.peer, "err", err)
		}
		t.remove(c, err)
		return
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var wg sync.WaitGroup
	wg.Go(func() { stop(contained(func() error { return t.read(nc, c, cut) })) })
	wg.Go(func() { stop(contained(func() error { return t.write(ctx, nc, c) })) })
	<-ctx.Done()
	nc.Close()
	wg.Wait()
	t.remove(c, fmt.Errorf("%w: %w", errConnClosed, context.Cause(ctx)))
}

// open dials the connection if it is outbound, and performs the TLS and WebSocket handshakes.
func (t *connTable) open(ctx context.Context, c *conn) (net.Conn, messages, error) {
	cfg := &t.e.cfg
	nc, err := c.accepted, error(nil)
	if nc == nil {
		if nc, err = t.dial(ctx, c.peer); err != nil {
			return nil, nil, err
		}
		if cfg.WebSocket.resets(c.peer.Transport) {
			return nc, nil, errConnNone
		}
		if c.peer.Transport == TLS {
			nc, err = cfg.TLS.opened(ctx, nc, c.peer.Addr)
		}
		return nc, new(framer), err
	}
	switch c.peer.Transport {
	case TLS:
		nc, err = cfg.TLS.accepted(ctx, nc, c.peer.Addr)
	case WS, WSS:
		if cfg.WebSocket.Server != nil {
			nc, err = (&TLSConfig{Server: cfg.WebSocket.Server}).accepted(ctx, nc, c.peer.Addr)
		}
		if err != nil {
			return nc, nil, err
		}
		cut, err := cfg.WebSocket.upgrade(ctx, nc)
		return nc, cut, err
	}
	return nc, new(framer), err
}

func (t *connTable) dial(ctx context.Context, peer Peer) (net.Conn, error) {
	ctx, stop := context.WithTimeout(ctx, dialTimeout)
	defer stop()
	dial, remote := t.e.cfg.Dial, peer.Addr
	if peer.Transport == TLS && t.e.cfg.TLS.Dial != nil {
		dial = t.e.cfg.TLS.Dial
	} else if web := &t.e.cfg.WebSocket; web.resets(peer.Transport) {
		dial = web.Dial
	}
	nc, err := dial(ctx, "tcp", remote.String())
	if err != nil {
		return nil, fmt.Errorf("dial %s: %w", remote, err)
	}
	return nc, nil
}

// read reads messages from the connection. It fails on a framing error, after Config.Idle without data, or if a message
// stays incomplete for messageTimeout.
func (t *connTable) read(nc net.Conn, c *conn, cut messages) error {
	from := arrival{peer: c.peer, conn: c, authentic: authentic(nc)}
	var begun time.Time // when the incomplete message began, or when the wait for the first message began
	if c.accepted != nil {
		begun = time.Now()
	}
	for {
		whole, err := t.take(nc, cut, from)
		if err != nil {
			return err
		}
		if whole {
			begun = time.Time{}
			c.active.Store(true)
			if !c.used.Swap(true) {
				c.queue.signal() // the writer of a retired endpoint waits for this
			}
		}
		if cut.partial() && begun.IsZero() {
			begun = time.Now()
		}
		deadline := time.Now().Add(t.e.cfg.Idle)
		if !begun.IsZero() {
			deadline = begun.Add(messageTimeout)
		}
		if err := nc.SetReadDeadline(deadline); err != nil {
			return err
		}
		n, err := nc.Read(cut.space())
		cut.grown(n)
		if err != nil {
			if n > 0 {
				_, bad := t.take(nc, cut, from)
				err = errors.Join(err, bad)
			}
			if cut.partial() && errors.Is(err, os.ErrDeadlineExceeded) {
				t.e.stats.Malformed[MalformedLength].Add(1) // the rest of a message never arrived
			}
			return err
		}
	}
}

// take delivers all complete messages and answers pings. It reports whether there was a message.
func (t *connTable) take(nc net.Conn, cut messages, from arrival) (whole bool, err error) {
	for {
		msg, err := cut.next()
		for _, reply := range cut.replies() {
			t.e.stats.KeepAlives.Add(1)
			from.conn.queue.push(frame{raw: reply}, maxConnQueue)
		}
		if err != nil {
			if !errors.Is(err, io.EOF) {
				t.refuse(nc, from, msg, err)
			}
			return whole, err
		}
		if msg == nil {
			return whole, nil
		}
		whole = true
		t.e.receive(from, msg)
	}
}

// refuse responds to a message that broke the framing, because its sender is waiting for a response. The connection is
// closed afterwards.
func (t *connTable) refuse(nc net.Conn, from arrival, head []byte, why error) {
	status, reason := 400, MalformedLength
	if errors.Is(why, errTooLong) {
		status, reason = 513, MalformedSize
	}
	t.e.stats.Malformed[reason].Add(1)
	m, _ := parse(head)
	if m.req == nil || m.req.Method == ACK || len(m.req.vias) == 0 {
		return
	}
	m.req.arrived(from.peer)
	res := m.req.Response(status, "")
	if res.check() != nil || !t.e.permitted(status, false) {
		return
	}
	// Write directly, because the queue is discarded when the connection closes.
	if nc.SetWriteDeadline(time.Now().Add(writeTimeout)) == nil {
		_, _ = nc.Write(res.encode())
	}
}

// write writes the queued messages to the connection.
func (t *connTable) write(ctx context.Context, nc net.Conn, c *conn) error {
	var frames []frame
	late := t.isRetired()
	for retired := t.retired; ; {
		frames = c.queue.take(frames)
		for i, f := range frames {
			err := nc.SetWriteDeadline(time.Now().Add(writeTimeout))
			if err == nil {
				_, err = nc.Write(f.raw)
			}
			if err != nil {
				failAll(frames[i:], err)
				return err
			}
		}
		if retired == nil && (c.accepted == nil || c.used.Load()) {
			if late && c.peer.Transport == TLS {
				c.awaitPause(ctx)
			}
			closeWrite(nc)
			<-ctx.Done()
		}
		select {
		case <-ctx.Done():
			return nil
		case <-retired:
			retired = nil
		case <-c.queue.wake:
		}
	}
}
