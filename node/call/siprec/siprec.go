// Package siprec sends the audio of a call to a recorder, as the recording client of RFC 7866.
//
// A [Copy] owns its SIP dialog and its media session, which has one stream for each party. It opens a new recording session
// whenever it has lost the recorder. It never blocks the call, and nothing of it is replicated: after a node failover, the new
// owner opens a new recording session, whose metadata has the same identifiers.
//
//	c := siprec.New(cfg)
//	session.Tap(c)
//	go c.Run(ctx)
//	c.Close()
package siprec

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"time"

	"tandem/media"
	"tandem/media/feed"
	"tandem/media/record"
	"tandem/node/host/retry"
	"tandem/sip"
)

// The pause between two attempts to reach a recorder doubles from firstPause to longestPause.
const firstPause, longestPause = 500 * time.Millisecond, 30 * time.Second

// Config describes the copy of one call.
type Config struct {
	// Paths returns the ways to the recorder's addresses, in the order in which they are tried.
	Paths   func() []Path
	Dialogs *Dialogs
	Call    Call
	SRTP    bool          // the audio must be encrypted
	Timeout time.Duration // how long the recorder may take to answer
	Delay   time.Duration // how long to wait before the first attempt; the audio of that time is kept
	// Notify is called with nil when the recorder has accepted a session, and with the reason when a session has failed. It must
	// not block.
	Notify func(error)
}

// Path is the way to one address of a recorder.
type Path struct {
	Endpoint *sip.Endpoint
	Relay    *media.Relay
	Own      netip.Addr // our address as the recorder sees it
	OwnName  string     // replaces that address in SIP headers; may be empty
	Peer     sip.Peer
	Host     string // the host part of the recorder's URI
}

// Copy is the copy of one call for one recorder. Its methods may be called from any goroutine.
type Copy struct {
	cfg    Config
	feed   *feed.Feed
	ending sync.Once
	ended  chan struct{}
}

// New returns a copy that holds the call's audio from now on.
func New(cfg Config) *Copy {
	return &Copy{cfg: cfg, feed: feed.New(cfg.Call.Answered, 2), ended: make(chan struct{})}
}

// errDeclined means that the recorder has ended the session with a BYE.
var errDeclined = errors.New("the recorder has ended the session")

// Run records until the copy is closed, the recorder ends the session, or ctx is done.
func (c *Copy) Run(ctx context.Context) {
	defer c.Close()
	if c.cfg.Delay > 0 && !c.sleep(ctx, c.cfg.Delay) {
		return
	}
	for pauses := retry.Doubling(firstPause, longestPause); ; {
		began := time.Now()
		err := c.tryPaths(ctx)
		if err == nil || ctx.Err() != nil {
			return
		}
		if time.Since(began) > longestPause {
			pauses.Reset()
		}
		if c.cfg.Notify(err); errors.Is(err, errDeclined) || !c.sleep(ctx, pauses.Next()) {
			return
		}
		c.feed.Skip(time.Now())
	}
}

// sleep waits for the given time, and returns false if the copy has ended meanwhile.
func (c *Copy) sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-c.ended:
	case <-time.After(d):
		return true
	}
	return false
}

// tryPaths records on the first path whose recorder accepts the session. It returns nil when the call has ended.
func (c *Copy) tryPaths(ctx context.Context) error {
	err := errors.New("the recorder's host name has no address")
	for _, path := range c.cfg.Paths() {
		if c.hasEnded() {
			return nil
		}
		s := &session{Copy: c, path: path}
		if err = s.run(ctx); err == nil || s.recorded || ctx.Err() != nil {
			break
		}
	}
	if c.hasEnded() {
		return nil
	}
	return err
}

func (c *Copy) hasEnded() bool {
	select {
	case <-c.ended:
		return true
	default:
		return false
	}
}

// Add implements [media.Listener].
func (c *Copy) Add(now time.Time, f record.Frame) bool { return c.feed.Add(now, f) }

// Close ends the recording session with a BYE. It does not wait, because the call's media session calls it under its lock.
func (c *Copy) Close() {
	c.ending.Do(func() {
		c.feed.Close()
		close(c.ended)
	})
}

// Leave is like Close. The next owner of the call opens a recording session of its own.
func (c *Copy) Leave() { c.Close() }

// Dialogs finds the recording session that a recorder's request belongs to. The zero value is ready for use.
type Dialogs struct {
	byTag sync.Map // our tag → chan request
}

// request is a request of the recorder. For an ACK, tx is nil.
type request struct {
	*sip.Request
	tx *sip.ServerTx
}

// Deliver passes a request to its recording session, and reports whether there is one. It never blocks.
func (d *Dialogs) Deliver(req *sip.Request, tx *sip.ServerTx) bool {
	found, ok := d.byTag.Load(req.ToTag)
	if !ok || tx == nil {
		return ok
	}
	select {
	case found.(chan request) <- request{req, tx}:
	default:
		_ = tx.Drop() // so that a retransmission counts as new; on failure, the transaction times out
	}
	return true
}
