package repair

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// restoreTimeout is how long a restoration may take, including the wait for the local address. A cloud may
	// take 20 s to move an address.
	restoreTimeout = 30 * time.Second
	// settleTime is how long the new owner collects the peer's segments before it resumes. The peer's answer to a probe
	// does not show which data is still unacknowledged, but the peer retransmits recent data within this time.
	settleTime = 500 * time.Millisecond
	// firstRetry and maxRetry bound the backoff for repeating a probe.
	firstRetry = 50 * time.Millisecond
	maxRetry   = 400 * time.Millisecond
	// If another socket on this host still has the connection, the new owner retries every heldPoll. Each waiting
	// connection adds heldPollEach to that interval, which limits the total to 20,000 attempts per second.
	heldPoll     = time.Millisecond
	heldPollEach = 50 * time.Microsecond
)

// The reasons why a restoration times out.
var (
	errHeld     = errors.New("another process on this host still has the connection, or there is no route to the peer")
	errNotHere  = errors.New("the local address did not arrive on this host")
	errNoAnswer = errors.New("the peer did not answer")
)

// Restore takes over the connection that [Conn.Save] has described. It returns at once, and should be called before the
// connection's local address arrives on this host. The result behaves as if [Conn.Keep] had been called.
//
// Read and Write block until the peer's sequence numbers are known, about half a second after the address arrives.
// They fail with ECONNRESET if the peer no longer has the connection, and fail after 30 s if it does not answer.
// Reading resumes at the start of a message: at the oldest message that the peer retransmits in that half second, or
// else at its next message. Messages are assumed to have TPKT headers (RFC 1006 section 6).
//
// Restore itself fails if the description is invalid or the process lacks a capability.
func (k *Manager) Restore(saved []byte) (*Conn, error) {
	d, err := decode(saved)
	if err != nil {
		return nil, err
	}
	c := &Conn{manager: k, local: d.local, remote: d.remote, kept: true, saved: bytes.Clone(saved), changed: make(chan struct{})}
	r, err := k.begin(d)
	if err != nil {
		return nil, c.failed("restore", err)
	}
	var ctx context.Context
	ctx, c.abandon = context.WithTimeout(context.Background(), restoreTimeout)
	go func() { // ends within restoreTimeout
		defer c.abandon()
		tcp, early, err := r.run(ctx)
		c.restored(ctx, tcp, early, err)
	}()
	return c, nil
}

// restored hands the result of a restoration to the connection.
func (c *Conn) restored(ctx context.Context, tcp *net.TCPConn, early []byte, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.notify()
	// The errors below are ignored, because the connection has ended and has no caller to report them to.
	switch {
	case err != nil && c.err == nil:
		c.err = fmt.Errorf("restore: %w", err)
	case err != nil:
	case c.err == nil:
		c.tcp, c.early = tcp, early
		_ = tcp.SetReadDeadline(c.deadlines[reading])
		_ = tcp.SetWriteDeadline(c.deadlines[writing])
	case errors.Is(ctx.Err(), context.Canceled):
		_ = control(tcp, mute)
		c.manager.closeLater(tcp, c.local.Addr())
	default:
		_ = c.finish(tcp, true)
	}
}

// restoration is the work of one call of Restore.
type restoration struct {
	manager     *Manager
	learner     *learner
	prober      *prober
	placeholder *os.File
	placed      bool  // the placeholder is connected
	blocked     error // why the socket of an earlier connection could not be removed, or nil
}

// begin creates the placeholder, a muted socket that prevents resets, and starts to collect the peer's segments.
func (k *Manager) begin(d description) (r *restoration, err error) {
	r = &restoration{manager: k, learner: &learner{d: d, heard: make(chan struct{}, 1)}}
	if r.placeholder, err = d.placeholder(); err != nil {
		return nil, err
	}
	if err = r.place(); err == nil && !r.placed {
		r.blocked = d.destroyClosed()
		err = r.place()
	}
	if err == nil {
		r.prober, err = k.join(r.learner)
	}
	if err != nil {
		return nil, errors.Join(err, k.close(r.placeholder))
	}
	return r, nil
}

// place tries to connect the placeholder. It returns nil if it has succeeded or a later attempt may succeed.
func (r *restoration) place() error {
	err := control(r.placeholder, r.learner.d.connect)
	if r.placed = err == nil; r.placed {
		r.manager.add(r.placeholder)
	}
	if errors.Is(err, unix.EADDRNOTAVAIL) || errors.Is(err, unix.ENETUNREACH) {
		return nil
	}
	return err
}

// run replaces the placeholder with a working socket. It also returns the data that has arrived meanwhile.
func (r *restoration) run(ctx context.Context) (tcp *net.TCPConn, early []byte, err error) {
	defer r.manager.leave(r.prober, r.learner)
	err = r.learn(ctx)
	if r.placed && errors.Is(ctx.Err(), context.Canceled) {
		r.manager.closeLater(r.placeholder, r.prober.ip)
		return nil, nil, ctx.Err()
	}
	defer r.manager.close(r.placeholder) // an error is harmless, because a placeholder has no data
	if err != nil {
		return nil, nil, err
	}
	at := r.learner.position()
	if tcp, err = r.learner.d.resume(r.placeholder, at); err != nil {
		return nil, nil, err
	}
	r.manager.add(tcp)
	return tcp, at.early, nil
}

// learn waits until the placeholder is connected and the address has arrived. It then asks the peer for its position
// twice. The second answer includes the last segments that the old owner sent.
func (r *restoration) learn(ctx context.Context) error {
	for !r.placed {
		if !sleep(ctx, heldPoll+heldPollEach*time.Duration(r.manager.learners(r.prober))) {
			return cmp.Or(r.blocked, errHeld)
		}
		if err := r.place(); err != nil {
			return err
		}
	}
	select {
	case <-r.prober.here:
	case <-ctx.Done():
		return errNotHere
	}
	if err := r.learner.ask(ctx, r.prober); err != nil {
		return err
	}
	if !sleep(ctx, settleTime) {
		return errNoAnswer
	}
	return r.learner.ask(ctx, r.prober)
}

// sleep waits for the given time. It returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
