// Package stream carries the audio of a call over a WebSocket, in the messages of Twilio Media Streams. The server is a voice
// agent that talks to the caller, or it receives a one-way copy of both parties.
//
// A stream owns its connection and restores it after a loss. It never blocks the call: all queues are bounded, and only
// [Stream.Run] waits for the network. It knows nothing about SIP or money.
//
//	s := stream.New(cfg)
//	go s.Run(ctx)      // connects, and reports the outcome through cfg.Notify
//	s.Start(start)     // once the call is answered
//	session.Connect(s) // or session.Tap(s) for a copy
//	s.Close()
package stream

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"tandem/chaos/contain"
	"tandem/media/feed"
	"tandem/media/record"
	"tandem/node/host/retry"
)

const (
	// Patience is how long a voice agent may be unreachable in an answered call.
	Patience = 5 * time.Second
	// The pause between two attempts to connect doubles from firstPause. A copy reaches longestPause.
	firstPause, longestPause = 100 * time.Millisecond, 10 * time.Second
	// steadyAfter is how long the server must still be heard on a new connection for it to count as restored.
	steadyAfter = time.Second
	// maxKeys limits the key presses that wait to be sent. Further keys are dropped.
	maxKeys = 64
)

// Config describes a stream.
type Config struct {
	URL    string // ws:// or wss://; errors omit its path, which may hold a token
	Secret string // the key that signs each connection; empty: no signature
	ID     string // the streamSid, which stays the same across connections and nodes
	Agent  bool   // the server talks to the caller; otherwise it gets a copy of both parties
	// Timeout limits the time to connect, including TLS and the WebSocket handshake.
	Timeout time.Duration
	// Dial opens connections. If it is nil, the host's network is used, under the policy outbound.Usual.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	TLS  *tls.Config // nil trusts the system's roots
	// Notify receives the stream's events, from the stream's goroutines. It must not block.
	Notify func(Event)
	Logger *slog.Logger
}

// Start holds the facts about the call that the server gets in the message "start".
type Start struct {
	Call, Account string
	From, To      string
	Answered      time.Time // the origin of the timestamps
	Epoch         uint64    // rises with each new owner of the call
	Resumed       bool      // another node may have begun the stream
}

// Event reports a change of a stream.
type Event struct {
	Kind  EventKind
	Err   error     // set for Interrupted and Failed
	Since time.Time // for HungUp and Failed: when the connection has ended
}

// EventKind is the type of an [Event].
type EventKind uint8

// The kinds of event. Nothing follows HungUp and Failed.
const (
	Connected   EventKind = iota // the server has accepted a connection
	Interrupted                  // a connection has failed, and the stream tries again
	Overflowed                   // the agent's audio was dropped because too much was waiting; once per connection
	HungUp                       // the agent has closed the stream on purpose
	Failed                       // the agent cannot be reached, and the stream has given up
)

// Stream is the WebSocket stream of one call. Its methods may be called from any goroutine.
type Stream struct {
	cfg     Config
	playout playout
	keys    chan byte

	start   Start      // written before started is closed
	feed    *feed.Feed // likewise
	started chan struct{}

	ending sync.Once
	left   atomic.Bool // another node continues the stream
	ended  chan struct{}
}

// New returns a stream that is not connected yet.
func New(cfg Config) *Stream {
	return &Stream{cfg: cfg, keys: make(chan byte, maxKeys), started: make(chan struct{}), ended: make(chan struct{})}
}

// Start begins the exchange of messages. It must be called at most once, and before the stream is given to a media session.
// If it has not been called when the first attempt to connect fails, the stream gives up at once.
func (s *Stream) Start(start Start) {
	channels := 2
	if s.cfg.Agent {
		channels = 1
	}
	s.start, s.feed = start, feed.New(start.Answered, channels)
	close(s.started)
}

// Run connects and serves the stream until it has ended, or until ctx is done.
func (s *Stream) Run(ctx context.Context) {
	defer s.Close()
	dialling, stop := context.WithCancel(ctx)
	var watcher contain.Group
	defer watcher.Wait()
	defer stop()
	watcher.Go(func() {
		select {
		case <-s.ended:
			stop()
		case <-dialling.Done():
		}
	})
	pauses := retry.Doubling(firstPause, longestPause)
	if s.cfg.Agent {
		pauses = retry.Doubling(firstPause, Patience/10)
	}
	for lost, reconnects := time.Now(), false; ; s.feed.Skip(time.Now()) {
		c, err := dial(dialling, &s.cfg)
		steady := false
		if err == nil {
			s.cfg.Notify(Event{Kind: Connected})
			began := time.Now()
			err, reconnects = s.serve(ctx, c, reconnects), true
			steady = c.lostAt.Sub(began) >= steadyAfter
		}
		switch {
		case err == nil || dialling.Err() != nil:
			return
		case s.cfg.Agent && errors.Is(err, errHungUp):
			s.cfg.Notify(Event{Kind: HungUp, Since: c.lostAt})
			return
		case steady: // the first new attempt follows at once
			lost = c.lostAt
			pauses.Reset()
			s.cfg.Notify(Event{Kind: Interrupted, Err: err})
			continue
		case !closed(s.started) || s.cfg.Agent && time.Since(lost) >= Patience:
			s.cfg.Notify(Event{Kind: Failed, Err: err, Since: lost})
			return
		}
		s.cfg.Notify(Event{Kind: Interrupted, Err: err})
		select {
		case <-dialling.Done():
			return
		case <-time.After(pauses.Next()):
		}
	}
}

// Add implements media.Listener.
func (s *Stream) Add(now time.Time, f record.Frame) bool {
	return !closed(s.ended) && s.feed.Add(now, f)
}

// Speak implements media.Voice.
func (s *Stream) Speak(pcm []int16) bool {
	if s.playout.read(pcm) {
		s.feed.Wake()
	}
	return !closed(s.ended)
}

// Press tells the agent that the caller has pressed a key.
func (s *Stream) Press(key byte) {
	select {
	case s.keys <- key:
	default:
	}
}

// Close ends the stream with the message "stop". It does not wait, because the media session calls it under its lock.
func (s *Stream) Close() { s.ending.Do(func() { close(s.ended) }) }

// Leave ends the stream without the message "stop", because another node continues it.
func (s *Stream) Leave() {
	s.ending.Do(func() {
		s.left.Store(true)
		close(s.ended)
	})
}

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
