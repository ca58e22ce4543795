// Package h323test provides an H.323 device for tests. It behaves like the gateways in the field: it negotiates its
// channels on its own, and drops a call as soon as one of its connections closes. It sends no RTP.
//
//	call := h323test.Place(conn, h323test.Device{RTP: rtp}, "442079460001", "8613800138000")
//	defer call.Close()
//	status, err := call.Await(ctx, h323test.Status.Talking)
package h323test

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"tandem/sip/h323/pdu"
)

// Device describes how a device behaves. Only RTP is required.
type Device struct {
	RTP          netip.AddrPort // where the device receives media
	Codecs       []pdu.Codec    // in order of preference; the default is PCMA and PCMU
	Unavailable  pdu.Codec      // the device announces this codec, but rejects an H.245 channel for it
	SlowStart    bool
	NoTunnelling bool // needs Dial for a caller, and Listen for a callee
	Terminal     bool // the device is a terminal instead of a large gateway, and therefore the slave in H.245
	Parallel     bool // the caller starts H.245 before its Fast Connect proposals are answered
	NewPorts     bool // the device chooses a new RTP port after each empty capability set
	Restricted   bool // the caller withholds its number
	Reconnects   bool // the caller outlasts the loss of its H.245 connection, and connects to the next address that it is given
	Outlasts     bool // the device keeps its call when the signalling connection fails; see [Call.Continue]
	Dial         func(to netip.AddrPort) (net.Conn, error)
	Listen       func() (net.Listener, error)
	// Observe, if not nil, is called with the name of each message, after it was sent or before it is handled.
	Observe func(sent bool, name string)
}

// Status is what a device knows about its call.
type Status struct {
	Setup              *pdu.Message // nil until a callee has received it
	Proceeding         bool
	Ringing, InBand    bool
	Connected          bool
	Sending, Receiving pdu.Codec      // the codecs of the open channels
	SendTo             netip.AddrPort // where the device sends RTP
	FastConnect        bool           // the first channels were opened by Fast Connect
	ModeRejected       bool
	Digits             string
	Probes             int // the number of Status Enquiry and roundTripDelayRequest messages received
	Released           bool
	Cause              uint8 // of the Release Complete; 0 if a connection closed without one
}

// Talking reports whether the call is connected and has a channel in each direction.
func (s Status) Talking() bool {
	return s.Connected && !s.Released && s.Sending != pdu.UnknownCodec && s.Sending == s.Receiving
}

// Ended reports whether the call is over.
func (s Status) Ended() bool { return s.Released }

// Call is one call of a device. Its methods may be called from any goroutine.
type Call struct {
	device  Device
	callee  bool
	readers sync.WaitGroup

	turn    chan struct{} // a mutex for the fields below; unlike sync.Mutex, it blocks durably in a synctest bubble
	changed chan struct{} // closed and replaced after each event
	status  Status
	head    pdu.Message // the fields that all messages share

	signalling, control net.Conn
	listener            net.Listener
	negotiation
}

func newCall(conn net.Conn, d Device, callee bool) *Call {
	if d.Codecs == nil {
		d.Codecs = []pdu.Codec{pdu.PCMA, pdu.PCMU}
	}
	c := &Call{device: d, callee: callee, signalling: conn, turn: make(chan struct{}, 1), changed: make(chan struct{})}
	c.head = pdu.Message{FromCallee: callee, Tunnelling: !d.NoTunnelling}
	return c
}

// Place sends a Setup on a new connection. A number may begin with a plus.
func Place(conn net.Conn, d Device, caller, callee string) *Call {
	c := newCall(conn, d, false)
	c.head.Reference = 77
	copy(c.head.CallID[:], caller+conn.LocalAddr().String())
	setup := pdu.Message{Type: pdu.Setup, Calling: number(caller), Called: number(callee)}
	setup.Calling.Restricted = d.Restricted
	for i, codec := range c.device.Codecs {
		if c.proposing = !d.SlowStart; c.proposing && codec != pdu.T38 {
			setup.FastStart = append(setup.FastStart, c.channel(uint16(i+1), codec, false, false), c.channel(1, codec, true, true))
		}
	}
	c.do(func() {
		c.read(conn)
		c.send(setup)
	})
	return c
}

// Accept serves an incoming connection. The device responds to a Setup with Call Proceeding, and then waits until the
// test calls Alert, Answer or Release.
func Accept(conn net.Conn, d Device) *Call {
	c := newCall(conn, d, true)
	c.do(func() { c.read(conn) })
	return c
}

// Continue replaces the signalling connection of a call (H.323 section 8.6).
func (c *Call) Continue(conn net.Conn) {
	c.do(func() {
		c.signalling.Close()
		c.signalling = conn
		c.read(conn)
	})
}

func number(text string) pdu.Number {
	digits, international := strings.CutPrefix(text, "+")
	return pdu.Number{Digits: digits, International: international}
}

// do runs f with exclusive access to the call, and then takes the next steps of the negotiation.
func (c *Call) do(f func()) {
	c.turn <- struct{}{}
	defer func() { <-c.turn }()
	if !c.status.Released {
		f()
		c.negotiate()
		close(c.changed)
		c.changed = make(chan struct{})
	}
}

// Status returns the current status.
func (c *Call) Status() Status {
	status, _ := c.look()
	return status
}

func (c *Call) look() (Status, <-chan struct{}) {
	c.turn <- struct{}{}
	defer func() { <-c.turn }()
	return c.status, c.changed
}

// Await waits until the status fulfils a condition. It fails if the call or ctx ends first.
func (c *Call) Await(ctx context.Context, fulfils func(Status) bool) (Status, error) {
	for {
		status, changed := c.look()
		switch {
		case fulfils(status):
			return status, nil
		case status.Released:
			return status, fmt.Errorf("the H.323 call has ended with cause %d: %+v", status.Cause, status)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return status, fmt.Errorf("the H.323 call is still at %+v: %w", status, ctx.Err())
		}
	}
}

// Alert sends Alerting. With inBand, the callee announces early media and opens its channels.
func (c *Call) Alert(inBand bool) {
	c.do(func() {
		m := pdu.Message{Type: pdu.Alerting}
		if inBand {
			m.Progress, c.status.InBand = 8, true
			c.openMedia(&m)
		}
		c.send(m)
	})
}

// Answer sends Connect.
func (c *Call) Answer() {
	c.do(func() {
		m := pdu.Message{Type: pdu.Connect}
		c.status.Connected = true
		c.openMedia(&m)
		c.send(m)
	})
}

// openMedia adds the callee's answer to Fast Connect, and its H.245 address, to a message.
func (c *Call) openMedia(m *pdu.Message) {
	for _, ch := range c.status.Setup.FastStart {
		if c.proposing && ch.Reverse && slices.Contains(c.device.Codecs, ch.Format.Codec) {
			codec := ch.Format.Codec
			m.FastStart = []pdu.Channel{c.channel(ch.Number, codec, true, false), c.channel(9, codec, false, true)}
			c.sending, c.receiving, c.proposing = 9, ch.Number, false
			c.status.Sending, c.status.Receiving, c.status.SendTo, c.status.FastConnect = codec, codec, ch.RTP, true
		}
	}
	c.proposing = false
	if c.head.Tunnelling || c.listener != nil {
		return
	}
	l, err := c.device.Listen()
	if err != nil {
		c.end(0)
		return
	}
	c.listener, m.ControlAddress = l, netip.MustParseAddrPort(l.Addr().String())
	c.readers.Go(func() {
		if conn, err := l.Accept(); err == nil {
			c.do(func() { c.control = conn; c.read(conn) })
		}
	})
}

// Press sends key presses: by H.245 if the call uses it, and otherwise in an Information message.
func (c *Call) Press(digits string) {
	c.do(func() {
		if c.started {
			c.sendControl(pdu.Control{Kind: pdu.UserInput, Digits: digits})
		} else {
			c.send(pdu.Message{Type: pdu.Information, Keypad: digits})
		}
	})
}

// Send sends any call signalling message, without changing the state of the device.
func (c *Call) Send(m pdu.Message) { c.do(func() { c.send(m) }) }

// Release ends the call with a Q.850 cause.
func (c *Call) Release(cause uint8) {
	c.do(func() {
		c.send(pdu.Message{Type: pdu.ReleaseComplete, Cause: cause})
		c.end(cause)
	})
}

// Close closes the call's connections without a message, and waits for its goroutines.
func (c *Call) Close() {
	c.signalling.Close() // ends a write that blocks
	c.do(func() { c.end(0) })
	c.readers.Wait()
}

func (c *Call) end(cause uint8) {
	c.status.Released, c.status.Cause = true, cause
	c.signalling.Close()
	if c.control != nil {
		c.control.Close()
	}
	if c.listener != nil {
		c.listener.Close()
	}
}

func (c *Call) send(m pdu.Message) {
	m.Reference, m.FromCallee, m.CallID, m.Tunnelling = c.head.Reference, c.callee, c.head.CallID, c.head.Tunnelling
	c.write(c.signalling, &m)
}

type message interface {
	Encode() ([]byte, error)
	String() string
}

func (c *Call) write(conn net.Conn, m message) {
	payload, err := m.Encode()
	if err == nil {
		_, err = conn.Write(pdu.Packet(payload))
	}
	if err == nil { // otherwise the reader notices the end of the connection
		c.observe(true, m)
	}
}

func (c *Call) observe(sent bool, m fmt.Stringer) {
	if c.device.Observe != nil {
		name, _, _ := strings.Cut(m.String(), "\n")
		c.device.Observe(sent, name)
	}
}

// read starts to handle the messages of a connection.
func (c *Call) read(conn net.Conn) {
	separate := conn != c.signalling
	c.readers.Go(func() {
		for r, err := bufio.NewReader(conn), error(nil); err == nil; {
			var payload []byte
			payload, err = pdu.ReadPacket(r)
			c.do(func() {
				if err == nil {
					err = c.handle(payload, separate)
				}
				if err != nil && !(separate && (c.sessionEnded || c.device.Reconnects) || !separate && c.device.Outlasts) {
					c.end(0)
				}
			})
		}
	})
}

func (c *Call) handle(payload []byte, separate bool) error {
	if separate {
		m, err := pdu.DecodeControl(payload)
		if err == nil {
			c.observe(false, m)
			c.onControl(m)
		}
		return err
	}
	m, err := pdu.Decode(payload)
	if err != nil {
		return err
	}
	c.observe(false, m)
	c.onMessage(m)
	for _, control := range m.Control {
		c.onControl(control)
	}
	if m.ControlAddress.IsValid() && c.control != nil && c.device.Reconnects {
		c.control.Close()
		c.control, c.started, c.determined, c.opening = nil, false, false, pdu.UnknownCodec
	}
	if m.ControlAddress.IsValid() && c.control == nil && c.device.Dial != nil {
		if c.control, err = c.device.Dial(m.ControlAddress); err != nil {
			if c.control = nil; c.device.Reconnects {
				return nil
			}
			return err
		}
		c.read(c.control)
	}
	return nil
}

func (c *Call) onMessage(m *pdu.Message) {
	s := &c.status
	switch m.Type {
	case pdu.Setup:
		s.Setup, c.proposing = m, len(m.FastStart) > 0 && !c.device.SlowStart
		c.head.Reference, c.head.CallID, c.head.Tunnelling = m.Reference, m.CallID, c.head.Tunnelling && m.Tunnelling
		c.send(pdu.Message{Type: pdu.CallProceeding})
	case pdu.CallProceeding, pdu.Alerting, pdu.Progress, pdu.Connect:
		c.head.Tunnelling = c.head.Tunnelling && m.Tunnelling
		s.Proceeding, s.InBand = true, s.InBand || m.Progress == 8
		s.Ringing, s.Connected = s.Ringing || m.Type == pdu.Alerting, s.Connected || m.Type == pdu.Connect
		for _, ch := range m.FastStart {
			switch {
			case !c.proposing:
			case ch.Reverse:
				s.Receiving, c.receiving = ch.Format.Codec, ch.Number
			default:
				s.Sending, s.SendTo, s.FastConnect, c.sending = ch.Format.Codec, ch.RTP, true, ch.Number
			}
		}
		c.proposing = c.proposing && len(m.FastStart) == 0 && !m.FastStartRefused && !s.Connected
	case pdu.Information:
		s.Digits += m.Keypad
	case pdu.StatusEnquiry:
		s.Probes++
		c.send(pdu.Message{Type: pdu.Status, Cause: 30, State: 10})
	case pdu.ReleaseComplete:
		c.end(m.Cause)
	}
}
