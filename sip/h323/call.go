package h323

import (
	"bufio"
	"context"
	"encoding/hex"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"tandem/chaos/contain"
	"tandem/sip"
	"tandem/sip/h323/internal/state"
	"tandem/sip/h323/pdu"
)

// The Q.850 causes that the adapter itself gives for releasing a call.
const (
	causeNormal       = 16
	causeRejected     = 21
	causeOutOfOrder   = 27
	causeBadNumber    = 28
	causeEnquiry      = 30 // the response to a Status Enquiry
	causeUnspecified  = 31
	causeTemporary    = 41
	causeCongestion   = 42
	causeIncompatible = 88
	causeMalformed    = 100
	causeTimeout      = 102
	causeProtocol     = 111
)

// causeTexts explains the causes with which the adapter can give up an outgoing call.
var causeTexts = map[uint8]string{
	causeBadNumber:    "the number is incomplete or cannot be sent over H.323",
	causeTemporary:    "the H.323 connection was lost",
	causeCongestion:   "too many H.323 events were waiting",
	causeIncompatible: "no common codec was found",
	causeMalformed:    "the gateway sent a malformed H.323 message",
	causeTimeout:      "no response arrived",
	causeProtocol:     "the gateway broke the H.323 protocol",
}

const (
	// mailSize is the capacity of a call's event queue. It can be small, because a dialog has few open transactions.
	mailSize = 64
	// writeTimeout is how long a write to the peer may block. It includes the time that a restored connection needs to
	// get its address and to learn its TCP sequence numbers.
	writeTimeout = 32 * time.Second
	// readBuffer is the size in bytes of the buffer of each connection. Most messages are shorter.
	readBuffer = 512
)

// call is one H.323 call and its SIP dialog. Only the goroutine in run uses the fields after the channels.
type call struct {
	a       *Adapter
	id      string         // the Call-ID of the SIP dialog
	peer    netip.AddrPort // the device's address in SIP messages
	unknown bool           // the connection comes from an unknown source

	ctx        context.Context // ends when the call must stop using this node
	stop       func()
	staying    context.Context // ends when the call must be handed over, and with ctx
	leave      func()
	overflowed atomic.Bool
	mail       chan func(*call) // events from SIP and from timers
	received   chan func()      // events from the call's own goroutines
	tasks      sync.WaitGroup

	savedState
	options Options
	sipSide
	progress
	negotiation

	signalling, control *link  // control is nil unless H.245 has its own connection
	admitted            func() // tells the gatekeeper that the call has ended; may be nil
	handing             bool   // the call has been handed over, and only waits for its address to leave
	releasedByPeer      bool   // the device has sent Release Complete
	failure             string // the value for ErrorHeader, if the Q.850 cause does not explain enough
	window              time.Time
	messages            int // number received in the current one-second window
}

// link is one TCP connection of a call.
type link struct {
	net.Conn
	local, remote netip.AddrPort
	control       bool
	saved         []byte // the result of Movable.Save; nil unless keep has succeeded
}

func (a *Adapter) newCall(id string, peer netip.AddrPort, incoming bool) *call {
	c := &call{a: a, id: id, peer: peer, mail: make(chan func(*call), mailSize), received: make(chan func())}
	c.ctx, c.stop = context.WithCancel(context.Background())
	c.staying, c.leave = context.WithCancel(c.ctx)
	c.Incoming = incoming
	return c
}

// ended reports whether the call is over on this node, or is being released.
func (c *call) ended() bool { return c.Call == state.CallReleasing || c.Call == state.CallReleased }

// run handles the events of the call until it ends.
func (c *call) run(first func()) {
	contained := func(work func()) error { return contain.Do(c.a.cfg.Logger, "H.323 call", work) }
	if contained(func() { c.serve(first) }) != nil {
		_ = contained(func() { c.end(causeTemporary) })
	}
	c.a.remove(c)
	for len(c.mail) > 0 { // requests that arrived while the call was ending still need a response
		_ = contained(func() { (<-c.mail)(c) })
	}
	c.stop()
	c.tasks.Wait()
}

func (c *call) serve(first func()) {
	if c.a.cfg.Options != nil {
		c.options = c.a.cfg.Options(c.peer, c.Incoming)
	}
	for first(); !c.ended(); {
		if c.advance(); c.ended() {
			break
		}
		select {
		case event := <-c.mail:
			event(c)
		case event := <-c.received:
			event()
		case <-c.staying.Done():
			c.handOver()
		}
		if c.overflowed.Load() {
			c.limited()
			c.release(causeCongestion)
		}
	}
}

// advance sends the H.323 and SIP messages that are due in the current state of the call.
func (c *call) advance() {
	if c.staying.Err() != nil {
		c.handOver()
	}
	for _, step := range [...]func(){c.advanceSetup, c.advanceControl, c.flush, c.advanceDialog} {
		if !c.ended() && c.signalling != nil && !c.reconnecting {
			step()
		}
	}
}

// after calls f on the call's goroutine when d has passed, unless the call has ended by then. The wait starts again
// if the call may have moved meanwhile.
func (c *call) after(d time.Duration, f func()) {
	a, id := c.a, c.id
	time.AfterFunc(d, func() {
		a.post(id, func(to *call) {
			switch {
			case to != c || c.ended():
			case c.mayHaveMoved(d):
				c.after(d, f)
			default:
				f()
			}
		})
	})
}

// mayHaveMoved reports whether the device may be talking to another node, because that node could continue the call and
// this node was absent during the last d (RULES.md, rule 12).
func (c *call) mayHaveMoved(d time.Duration) bool {
	return (c.established() || c.Incoming && c.kept()) && !c.a.presentFor(d)
}

// presentFor reports whether the node has served the address for at least the last d.
func (a *Adapter) presentFor(d time.Duration) bool {
	return a.cfg.ServedFor == nil || a.cfg.ServedFor() > d
}

// expect releases the call if done still returns false after d.
func (c *call) expect(d time.Duration, done func() bool) {
	c.after(d, func() {
		if !done() {
			c.a.stats.Timeouts.Add(1)
			c.release(causeTimeout)
		}
	})
}

// deliver passes an event from one of the call's own goroutines. It returns false if the call has ended.
func (c *call) deliver(event func()) bool {
	select {
	case c.received <- event:
		return true
	case <-c.ctx.Done():
		return false
	}
}

// attach starts to read a connection.
func (c *call) attach(nc net.Conn, control bool) *link {
	l := &link{Conn: nc, local: addrOf(nc.LocalAddr()), remote: addrOf(nc.RemoteAddr()), control: control}
	c.tasks.Go(func() {
		r := bufio.NewReaderSize(nc, readBuffer)
		for {
			var payload []byte
			err := contain.Try(c.a.cfg.Logger, "H.323 call", func() (err error) {
				payload, err = pdu.ReadPacket(r)
				return err
			})
			if !c.deliver(func() { c.read(l, payload, err) }) || err != nil {
				return
			}
		}
	})
	return l
}

// read handles one packet from the peer, or the end of a connection.
func (c *call) read(l *link, payload []byte, err error) {
	if l != c.signalling && l != c.control { // the connection has been replaced
		return
	}
	if c.handing {
		c.passHangUp(l, payload)
		return
	}
	if now := time.Now(); now.Sub(c.window) >= time.Second {
		c.window, c.messages = now, 0
	}
	if err == nil && c.withinRate() && len(payload) > 0 {
		c.a.stats.MessagesIn.Add(1)
		err = c.decode(l, payload)
	}
	switch {
	case err == nil:
	case errors.Is(err, pdu.ErrMalformed):
		c.a.stats.Malformed.Add(1)
		c.a.cfg.Logger.Info("closing an H.323 connection after a malformed message", "peer", l.remote, "err", err)
		c.release(causeMalformed)
	case l.control: // the peer is probably about to send Release Complete, which has the real cause
		c.controlEnded()
	default:
		c.disconnected(err)
	}
}

// disconnected handles the failure of a connection. Only the device's FIN proves that it has left the call. Any other
// error can also mean that the connection has moved to another node, which continues the call.
func (c *call) disconnected(err error) {
	switch {
	case c.ended():
	case errors.Is(err, io.EOF):
		c.end(causeTemporary)
	case c.staying.Err() != nil: // advance hands the call over
	case c.restoring:
		c.closeLinks(net.Conn.Close)
	case c.mayHaveMoved(0):
		c.after(stepTimeout, func() { c.end(causeTemporary) })
	default:
		c.end(causeTemporary)
	}
}

// withinRate counts a message, and releases the call if the peer sends too many.
func (c *call) withinRate() bool {
	if c.messages++; c.messages > maxRate && !c.ended() {
		c.limited()
		c.release(causeProtocol)
	}
	return !c.ended()
}

func (c *call) decode(l *link, payload []byte) error {
	if l.control {
		m, err := pdu.DecodeControl(payload)
		if c.trace(l, false, payload); err == nil {
			c.onControl(m)
		}
		return err
	}
	m, err := pdu.Decode(payload)
	if err == nil && c.Call == state.CallNull {
		// The CDR shows the Call-ID, so it should contain the identifier that the caller knows.
		c.a.rename(c, hex.EncodeToString(m.CallID[:])+"@"+c.id)
	}
	if c.trace(l, false, payload); err == nil {
		c.onMessage(m)
	}
	return err
}

// write sends a message on a connection.
func (c *call) write(l *link, m interface{ Encode() ([]byte, error) }) {
	payload, err := m.Encode()
	if err != nil {
		c.a.cfg.Logger.Warn("an H.323 message cannot be encoded", "peer", l.remote, "err", err)
	} else if err = l.SetWriteDeadline(time.Now().Add(writeTimeout)); err == nil {
		c.a.stats.MessagesOut.Add(1)
		c.trace(l, true, payload)
		_, err = l.Write(pdu.Packet(payload))
	}
	if err != nil {
		c.disconnected(err)
	}
}

func (c *call) trace(l *link, sent bool, payload []byte) {
	if c.a.cfg.Trace != nil {
		c.a.cfg.Trace(l.local, l.remote, sent, c.id, l.control, pdu.Packet(payload))
	}
}

// release ends the call on both sides with a Q.850 cause.
func (c *call) release(cause uint8) {
	if c.ended() {
		return
	}
	c.Call.On(state.CallRelease)
	if c.signalling != nil && c.Call == state.CallReleasing {
		if c.queued = nil; c.Determination != state.MasterIdle {
			c.sendControl(pdu.Control{Kind: pdu.EndSession})
		}
		c.send(&pdu.Message{Type: pdu.ReleaseComplete, Cause: cause})
	}
	c.end(cause)
}

// end closes the connections of a call that the peer has released or can no longer use, and ends the SIP dialog.
func (c *call) end(cause uint8) {
	if c.reconnecting {
		c.a.stats.Lost.Add(1)
		c.a.cfg.Logger.Warn("an H.323 call ends because the device has not continued it on a new connection", "peer", c.peer)
	}
	c.Call.On(state.CallEnd)
	c.closeLinks(net.Conn.Close)
	c.endDialog(sip.StatusOf(cause), cause)
	if c.admitted != nil {
		c.admitted()
		c.admitted = nil
	}
}

func (c *call) closeLinks(close func(net.Conn) error) {
	for _, l := range [...]*link{c.control, c.signalling} {
		if l != nil {
			_ = close(l.Conn) // nothing can be done about a failure
		}
	}
	c.control, c.signalling = nil, nil
}

// limited counts that a limit has affected the call.
func (c *call) limited() {
	if c.a.stats.Limited.Add(1); !c.unknown && c.a.cfg.Limited != nil && !c.a.hasLeft() {
		c.a.cfg.Limited(c.peer.Addr())
	}
}
