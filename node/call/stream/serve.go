package stream

import (
	"context"
	"sync"
	"time"

	"github.com/gobwas/ws"

	"tandem/chaos/contain"
	"tandem/media/feed"
)

const (
	// pingEvery is how often the server is asked for a sign of life.
	pingEvery = 2 * time.Second
	// closeWait is how long the server may take to confirm the end of the connection (RFC 6455 section 7.1.1).
	closeWait = time.Second
	// A server that sends more than maxMessages or maxBytes within one period is not read until the period has passed.
	period, maxMessages, maxBytes = 100 * time.Millisecond, 1000, 512 << 10
)

// serve exchanges messages on one connection, and closes it. It returns nil if the stream has ended on our side.
func (s *Stream) serve(ctx context.Context, c *conn, reconnects bool) error {
	var reader sync.WaitGroup
	defer reader.Wait()
	defer c.close()
	// A write to a server that has stopped reading must not delay the node's shutdown.
	defer context.AfterFunc(ctx, func() { time.AfterFunc(closeWait, contain.Func(s.cfg.Logger, "stream", c.close)) })()
	select {
	case <-s.started:
	case <-s.ended:
	case <-ctx.Done():
	}
	if !closed(s.started) {
		_ = c.sendClose(ws.StatusNormalClosure) // the call was never answered, so the server has nothing to lose
		return nil
	}
	s.playout.reset()
	c.lostAt = time.Now()
	failed := make(chan error, 1)
	reader.Go(func() { failed <- contain.Try(s.cfg.Logger, "stream", func() error { return s.receive(c) }) })
	m := &messages{conn: c, id: s.cfg.ID}
	m.begin(&s.start, s.cfg.Agent, s.start.Resumed || reconnects)
	if err := s.send(ctx, m, failed); err != nil {
		return err
	}
	code := ws.StatusGoingAway
	if closed(s.ended) && !s.left.Load() {
		s.feed.Drain(time.Now(), m.media)
		m.stop(&s.start)
		code = ws.StatusNormalClosure
	}
	if c.sendClose(code) == nil {
		select {
		case <-failed:
		case <-time.After(closeWait):
		}
	}
	return nil
}

// send writes to the connection until the stream ends or the connection fails.
func (s *Stream) send(ctx context.Context, m *messages, failed <-chan error) error {
	c, media := m.conn, m.media
	timer := time.NewTimer(0)
	defer timer.Stop()
	// The first ping is early, so that a quiet server can show that the connection is steady.
	for pinged := time.Now().Add(steadyAfter - pingEvery); ; timer.Reset(feed.Poll) {
		select {
		case <-ctx.Done():
			return nil
		case <-s.ended:
			return nil
		case err := <-failed:
			_ = c.sendClose(closeStatus(err)) // the connection may be gone
			return err
		case key := <-s.keys:
			m.key(key)
		case payload := <-c.pings:
			c.queue(ws.OpPong, payload)
		case <-s.feed.Ready():
		case <-timer.C:
		}
		now := time.Now()
		s.feed.Drain(now, media)
		for _, name := range s.playout.played() {
			m.mark(name)
		}
		if now.Sub(pinged) >= pingEvery {
			pinged = now
			c.queue(ws.OpPing, nil)
		}
		if err := c.flush(now); err != nil {
			select {
			case err = <-failed: // a server that has hung up may already have closed its socket
			case <-time.After(feed.Poll):
			}
			return err
		}
	}
}

// receive reads the server's messages until the connection fails or the server closes it.
func (s *Stream) receive(c *conn) error {
	var since time.Time
	var messages, bytes int
	overflowed := false
	for {
		text, err := c.read()
		if err != nil {
			return err
		}
		if s.cfg.Agent && text != nil {
			if !s.playout.obey(text) && !overflowed {
				overflowed = true
				s.cfg.Notify(Event{Kind: Overflowed})
			}
			if s.playout.hasPlayed() {
				s.feed.Wake()
			}
		}
		if now := time.Now(); now.Sub(since) >= period {
			since, messages, bytes = now, 0, 0
		}
		if messages, bytes = messages+1, bytes+c.size; messages > maxMessages || bytes > maxBytes {
			time.Sleep(time.Until(since.Add(period)))
		}
	}
}
