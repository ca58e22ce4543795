package state

// Send is the state of our logical channel to the device (H.245 Annex C.4, outgoing side).
type Send uint8

// The states of [Send].
const (
	SendClosed    Send = iota // we open a channel as soon as possible
	SendOpening               // our request awaits its response
	SendOpen                  // the channel is established
	SendSuspended             // we open no channel until the device takes the next step
	SendUnknown               // the previous node may have opened or accepted channels
)

// SendEvent is an input of [Send].
type SendEvent uint8

// The events of [Send].
const (
	SendRequest  SendEvent = iota // we send openLogicalChannel
	SendAccept                    // the device accepts the channel, by H.245 or Fast Connect
	SendClose                     // we close the channel, or the device rejects it
	SendSuspend                   // the device has closed the channel or reported a conflict
	SendResume                    // the device sends capabilities or a request, or we negotiate again
	SendFailover                  // a node failover interrupts the negotiation
)

// On applies an event.
func (s *Send) On(e SendEvent) { *s = s.next(e) }

func (s Send) next(e SendEvent) Send {
	switch {
	case e == SendRequest && s == SendClosed:
		return SendOpening
	case e == SendAccept && (s == SendClosed || s == SendOpening):
		return SendOpen
	case e == SendClose && (s == SendOpening || s == SendOpen || s == SendUnknown):
		return SendClosed
	case e == SendSuspend && s == SendClosed:
		return SendSuspended
	case e == SendResume && s == SendSuspended:
		return SendClosed
	case e == SendFailover:
		return SendUnknown
	}
	return s
}

// Receive is the state of the device's logical channel to us (H.245 Annex C.4, incoming side).
type Receive uint8

// The states of [Receive].
const (
	ReceiveClosed   Receive = iota // the device has no channel
	ReceiveExpected                // the device must open a channel, or replace a channel with an outdated codec
	ReceiveOpen                    // the channel is established
)

// ReceiveEvent is an input of [Receive].
type ReceiveEvent uint8

// The events of [Receive].
const (
	ReceiveAccept ReceiveEvent = iota // we accept a channel, by H.245 or Fast Connect
	ReceiveClose                      // the device closes the channel
	ReceiveExpect                     // the mode changes, or we reject the device's only channel
	ReceiveReset                      // we pause the device with an empty capability set
)

// On applies an event.
func (s *Receive) On(e ReceiveEvent) { *s = s.next(e) }

func (s Receive) next(e ReceiveEvent) Receive {
	switch {
	case e == ReceiveAccept:
		return ReceiveOpen
	case e == ReceiveClose && s == ReceiveOpen:
		return ReceiveClosed
	case e == ReceiveExpect:
		return ReceiveExpected
	case e == ReceiveReset:
		return ReceiveClosed
	}
	return s
}

// Mode is the state of our mode request (H.245 Annex C.9, outgoing side).
type Mode uint8

// The states of [Mode].
const (
	ModeIdle    Mode = iota // no request is in progress
	ModePending             // our request awaits its response
)

// ModeEvent is an input of [Mode].
type ModeEvent uint8

// The events of [Mode].
const (
	ModeRequest ModeEvent = iota // we send requestMode
	ModeFinish                   // the request is answered, times out or becomes obsolete
)

// On applies an event.
func (s *Mode) On(e ModeEvent) { *s = s.next(e) }

func (s Mode) next(e ModeEvent) Mode {
	switch e {
	case ModeRequest:
		return ModePending
	case ModeFinish:
		return ModeIdle
	}
	return s
}
