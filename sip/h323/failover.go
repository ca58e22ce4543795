package h323

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"tandem/chaos/contain"
	"tandem/sip"
	"tandem/sip/h323/internal/state"
	"tandem/sip/h323/pdu"
)

// forgetAfter is the delay between [Adapter.Forget] and the release of the call. If the call is moving together with
// its service address, the adapter hands the call over within this time, and the call continues on the other node.
const forgetAfter = 2 * time.Second

// stateVersion is the first byte of an encoded state.
const stateVersion = 1

// savedState is what another node needs to continue a call. All fields have a fixed size, for encoding/binary.
type savedState struct {
	Reference            uint16
	CallID, ConferenceID pdu.GUID
	Device               address // where the device accepts a signalling connection
	Incoming             bool    // the device is the caller
	Tunnelled            bool
	WaitForConnect       bool // the caller accepts no early media

	Call          state.Call
	Fast          state.Fast
	Determination state.Master
	LocalCaps     state.LocalCaps
	RemoteCaps    state.RemoteCaps
	Send          state.Send
	Receive       state.Receive

	Master     bool
	Formats    capabilities // what the device can receive, or what it has proposed
	Events     uint8        // the device's payload type for telephone events
	Signals    bool         // the device accepts userInput signals
	Unreported bool         // the switch has not accepted an SDP with the device's current media yet

	Format             pdu.Format // the format of both channels
	Sending, Receiving uint16     // the channel numbers; Send and Receive say whether the channels exist
	LastChannel        uint16     // the number of the last channel that we opened by H.245
	Ours               address    // our RTP address for which the channels were opened
	RTP, RTCP          address    // where the device receives
}

// address is a netip.AddrPort of fixed size.
type address struct {
	IP   [16]byte
	Port uint16
}

func addressOf(at netip.AddrPort) address {
	if !at.IsValid() {
		return address{}
	}
	return address{at.Addr().As16(), at.Port()}
}

func (a address) get() netip.AddrPort {
	if a.Port == 0 {
		return netip.AddrPort{}
	}
	return netip.AddrPortFrom(netip.AddrFrom16(a.IP).Unmap(), a.Port)
}

// keep prepares the call's connections for a node failover, if the service address can move. If the callee has not
// answered yet, keep calls only [Movable.Save], so the connections still close if this process dies. If the whole host
// fails, the next owner uses the saved description to release the call.
func (c *call) keep() {
	for _, l := range [...]*link{c.signalling, c.control} {
		if l == nil || c.a.cfg.Fixed {
			continue
		}
		m, ok := l.Conn.(Movable)
		if !ok {
			continue
		}
		saved, err := m.Save()
		if err == nil && (c.Incoming || c.Call == state.CallActive) {
			err = m.Keep()
		}
		if err != nil {
			c.a.cfg.Logger.Warn("an H.323 call will not survive a node failover", "peer", c.peer, "err", err)
			saved = nil
		}
		l.saved = saved
	}
}

// resumable reports whether another node may be able to continue the call, on its connections or on a new connection.
func (c *call) resumable() bool { return c.kept() || c.signalling != nil && c.Tunnelled }

// kept reports whether another node can restore the call's connections.
func (c *call) kept() bool { return c.signalling != nil && c.signalling.saved != nil }

// contact returns the Contact URI of the call's SIP side. If the call can move to another node, the URI includes the
// encoded call state.
func (c *call) contact() string {
	uri := "sip:h323@" + c.peer.String()
	if !c.resumable() {
		return uri
	}
	c.Unreported = c.describe() != c.described
	b, _ := binary.Append([]byte{stateVersion}, binary.BigEndian, &c.savedState) // the type has a fixed size
	b = append(append(b, byte(len(c.signalling.saved))), c.signalling.saved...)
	if c.control != nil {
		b = append(b, c.control.saved...)
	}
	return uri + ";state=" + base64.RawURLEncoding.EncodeToString(b)
}

var errNotKept = errors.New("its connection could not be prepared for a node failover")

// readContact decodes the result of contact. It returns the descriptions of the two connections as well.
func readContact(contact string) (s savedState, signalling, control []byte, err error) {
	uri, err := sip.ParseURI(contact)
	text, ok := uri.Param("state")
	if err != nil || !ok {
		return s, nil, nil, errNotKept
	}
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(b) == 0 || b[0] != stateVersion {
		return s, nil, nil, errors.New("its state has an unknown format")
	}
	n, err := binary.Decode(b[1:], binary.BigEndian, &s)
	if b = b[1+n:]; err != nil || len(b) == 0 || len(b) <= int(b[0]) {
		return s, nil, nil, errors.New("its state is incomplete")
	}
	return s, b[1 : 1+int(b[0])], b[1+int(b[0]):], nil
}

// Leg describes an H.323 leg of a call that this node has taken over, as the switch's SIP call logic sees it.
type Leg struct {
	Dialog   sip.Dialog       // the zero value if the device is the caller and has had no response yet
	Invite   *sip.InviteState // the INVITE of a calling device that may still wait for the final response, or nil
	SDP      []byte           // the latest SDP that the switch sent in the dialog
	Answered bool
	Ended    bool // the call is over, and the switch only repeats its BYE
	// Displaced means that the call continues on another service address, so its TCP connections cannot be restored.
	Displaced bool
}

// Resume continues a leg that another node has served. It restores the connections before it returns, so call it before
// the service address is added to this host. If that fails, the adapter connects to the device again. It ends the leg's
// SIP dialog unless the device continues the call.
func (a *Adapter) Resume(leg Leg) {
	d := leg.Dialog
	if leg.Invite != nil && d.CallID == "" {
		d.CallID, d.Peer, d.RemoteTarget, d.Role = leg.Invite.CallID, leg.Invite.Source.Addr, leg.Invite.Contact, sip.UAS
	}
	if a.post(d.CallID, func(c *call) { c.forgotten = false }) {
		return // the call has not left this adapter
	}
	id := d.CallID
	if d.Role != sip.UAS && !leg.Answered { // the switch redials with this Call-ID while the old call is released
		d.CallID = a.agent.NewIdentifier()
	}
	c := a.newCall(d.CallID, d.Peer, d.Role == sip.UAS)
	conns, err := c.restore(d.RemoteTarget, leg.Displaced)
	if err != nil && leg.Answered {
		a.cfg.Logger.Warn("the connection of an H.323 call cannot move to this node", "peer", d.Peer, "err", err)
	}
	if !a.start(c, func() { c.resume(leg, conns) }) {
		for _, nc := range conns {
			_ = abandon(nc) // leave the connection for the next owner of the address
		}
	} else if id != d.CallID {
		a.releasing.Store(id, c)
		context.AfterFunc(c.ctx, func() { a.releasing.CompareAndDelete(id, c) })
	}
}

// maxReleaseWait limits how long a leg waits before it is dialled again. It is half of the switch's default timeout for a
// gateway's first response.
const maxReleaseWait = 2 * time.Second

// awaitRelease waits until the leg that a former owner has dialled is released, so that the callee does not have two
// calls at once. It returns false if this call has ended meanwhile.
func (c *call) awaitRelease() bool {
	old, found := c.a.releasing.Load(c.id)
	if !found {
		return true
	}
	ctx, cancel := context.WithTimeout(old.(*call).ctx, maxReleaseWait)
	defer cancel()
	for !c.ended() && ctx.Err() == nil {
		select {
		case event := <-c.mail: // such as a CANCEL
			event(c)
		case <-ctx.Done():
		}
	}
	return !c.ended()
}

// restore reads the call's state from a Contact URI. It returns the signalling connection and, if there is one, the
// H.245 connection.
func (c *call) restore(contact string, displaced bool) (conns []net.Conn, err error) {
	s, signalling, control, err := readContact(contact)
	if err != nil {
		return nil, err
	}
	switch c.savedState, c.restored = s, [2][]byte{signalling, control}; {
	case displaced:
		return nil, errors.New("its service address has not moved with it")
	case len(signalling) == 0:
		return nil, errNotKept
	}
	for _, saved := range [][]byte{signalling, control} {
		if len(saved) == 0 {
			continue
		}
		nc, err := c.a.cfg.Network.Restore(saved)
		if err != nil {
			for _, nc := range conns {
				nc.Close()
			}
			return nil, fmt.Errorf("restore its connection: %w", err)
		}
		conns = append(conns, nc)
	}
	return conns, nil
}

// Resuming reports whether a call is waiting for its connection, or may still be sending the messages that have waited
// with it, such as Connect. Another move would delay these messages again.
func (a *Adapter) Resuming() bool { return a.resuming.Load() > 0 }

// resume rebuilds the parts of a call that are not in its state.
func (c *call) resume(leg Leg, conns []net.Conn) {
	c.a.resuming.Add(1)
	defer time.AfterFunc(stepTimeout, contain.Func(c.a.cfg.Logger, "H.323 call", func() { c.a.resuming.Add(-1) }))
	c.Call.On(state.CallProceed)
	c.local, _ = parseSDP(leg.SDP) // without an SDP, the channels stay unchanged until the switch sends a new SDP
	c.resumeDialog(leg)
	if admit := c.a.cfg.Admit; admit != nil && c.Call != state.CallNull {
		setup := &pdu.Message{Reference: c.Reference, CallID: c.CallID, ConferenceID: c.ConferenceID}
		_, c.admitted, _ = admit(c.ctx, Admission{Peer: c.peer, Incoming: c.Incoming, Setup: setup, Resumed: true})
	}
	for i, l := range []**link{&c.signalling, &c.control}[:len(conns)] {
		*l = c.attach(conns[i], i > 0)
		(*l).saved = c.restored[i]
	}
	// The first write blocks until the address has arrived. If the address moves on instead, the write must end.
	defer context.AfterFunc(c.ctx, contain.Func(c.a.cfg.Logger, "H.323 call", func() {
		for _, nc := range conns {
			_ = abandon(nc) // nothing can be done about a failure
		}
	}))()
	if !c.Incoming && !leg.Answered { // the switch dials the unanswered leg again
		c.release(causeTemporary)
		return
	}
	if !c.Unreported { // otherwise advanceDialog repeats the re-INVITE that the previous node did not complete
		c.described = c.describe()
	}
	c.stored, c.tentative = c.contact(), c.Format.Codec == pdu.UnknownCodec && c.Fast != state.FastProposed
	// The peer may have sent a Release Complete that the previous node never handled. In that case, the peer answers
	// this enquiry with the null call state.
	c.restoring = true
	c.send(&pdu.Message{Type: pdu.StatusEnquiry})
	switch c.restoring = false; {
	case c.signalling != nil && c.staying.Err() != nil: // advance hands the call over
	case c.signalling != nil:
		c.a.stats.Resumed.Add(1)
		c.resumeControl()
	case leg.Answered && (!leg.Ended || len(conns) == 0): // the former owner has closed the connection of an ended call
		c.reconnect()
	default:
		c.end(causeTemporary)
	}
}

const (
	// reconnectTimeout is how long a device may take to accept a new connection, and again to confirm its call. It is
	// short because most devices have ended the call, and the other party is waiting.
	reconnectTimeout = time.Second
	// arrivalPoll is how often a call that must reconnect checks whether its service address has arrived.
	arrivalPoll = 100 * time.Millisecond
)

// reconnect replaces a signalling connection that could not be restored, and asks the device whether it still has the
// call. H.323 section 8.6 allows that, but requires a call to end when its separate H.245 connection fails.
func (c *call) reconnect() {
	if c.reconnecting = true; !c.Tunnelled {
		c.end(causeTemporary)
		return
	}
	for !c.a.presentFor(0) && c.staying.Err() == nil { // a BYE waits too, so that the device learns of it
		time.Sleep(arrivalPoll)
	}
	ctx, cancel := context.WithTimeout(c.staying, reconnectTimeout)
	defer cancel()
	nc, err := c.a.connect(ctx, c.sourcePort(), c.Device.get())
	if err != nil {
		c.disconnected(err)
		return
	}
	c.signalling = c.attach(nc, false)
	c.send(&pdu.Message{Type: pdu.StatusEnquiry})
	c.after(reconnectTimeout, func() {
		if c.reconnecting {
			c.release(causeTemporary)
		}
	})
}

// reconnected continues the call if a Status message confirms it on the new connection.
func (c *call) reconnected(status *pdu.Message) {
	if c.reconnecting && status.State != stateNull {
		c.reconnecting = false
		c.a.stats.Resumed.Add(1)
		c.keep()
		c.resumeControl()
	}
}

// Forget tells the adapter that the switch's SIP call logic no longer serves a dialog. Nothing else would release the
// H.323 call after that, so the adapter releases it. The exception is a call that moves to another node together with
// its service address.
func (a *Adapter) Forget(callID string) {
	a.post(callID, func(c *call) {
		if !c.kept() || c.server != nil {
			c.release(causeTemporary)
			return
		}
		c.forgotten = true
		c.after(forgetAfter, func() {
			if c.forgotten {
				c.release(causeTemporary)
			}
		})
	})
}

// handOver stops serving the call on this node. If no other node can continue the call, handOver releases it.
func (c *call) handOver() {
	if !c.kept() && !c.reconnecting || c.server != nil {
		c.release(causeTemporary)
		return
	}
	for c.handing = true; c.ctx.Err() == nil; {
		select {
		case event := <-c.received:
			event()
		case <-c.ctx.Done():
		}
	}
	c.Call.On(state.CallEnd)
	c.sipSide = sipSide{}
	c.closeLinks(abandon)
}

// passHangUp reads a message that still reaches this host after a hand-over. The new owner will never receive the message,
// so a Release Complete becomes a BYE, which the node passes on. Otherwise the call would be charged until the move ends.
func (c *call) passHangUp(l *link, payload []byte) {
	if l.control || !c.established() {
		return
	}
	if m, err := pdu.Decode(payload); err == nil && m.Type == pdu.ReleaseComplete && m.Reference == c.Reference {
		c.trace(l, false, payload)
		cause := cmp.Or(m.Cause, causeNormal)
		c.endDialog(sip.StatusOf(cause), cause)
	}
}

func abandon(nc net.Conn) error {
	if m, ok := nc.(Movable); ok {
		return m.Abandon()
	}
	return nc.Close()
}
