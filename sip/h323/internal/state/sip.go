package state

// Dialog is the state of the SIP dialog (RFC 3261 sections 12, 13.3.1.4 and 15).
type Dialog uint8

// The states of [Dialog].
const (
	DialogNone       Dialog = iota // no dialog exists yet
	DialogEarly                    // our INVITE has had a provisional response
	DialogAccepted                 // our 2xx to an INVITE or re-INVITE awaits its ACK
	DialogConfirmed                // the dialog is established
	DialogTerminated               // the dialog has ended
)

// DialogEvent is an input of [Dialog].
type DialogEvent uint8

// The events of [Dialog].
const (
	DialogProgress DialogEvent = iota // a provisional response arrives
	DialogAnswer                      // a 2xx arrives, or an answered dialog is restored
	DialogAccept                      // we send a 2xx to an INVITE
	DialogAck                         // the ACK or the next offer arrives
	DialogEnd                         // the call ends, or a BYE or a 481 arrives
)

// On applies an event.
func (s *Dialog) On(e DialogEvent) { *s = s.next(e) }

func (s Dialog) next(e DialogEvent) Dialog {
	switch {
	case e == DialogProgress && s == DialogNone:
		return DialogEarly
	case e == DialogAnswer && (s == DialogNone || s == DialogEarly):
		return DialogConfirmed
	case e == DialogAccept && (s == DialogNone || s == DialogConfirmed):
		return DialogAccepted
	case e == DialogAck && s == DialogAccepted:
		return DialogConfirmed
	case e == DialogEnd:
		return DialogTerminated
	}
	return s
}

// Request is the state of our own re-INVITE or UPDATE, of which a dialog has one at a time (RFC 3261 section 14.1).
type Request uint8

// The states of [Request].
const (
	RequestIdle    Request = iota // a request may be sent
	RequestPending                // the request awaits its final response
	RequestBackoff                // we wait before the next attempt
)

// RequestEvent is an input of [Request].
type RequestEvent uint8

// The events of [Request].
const (
	RequestSend    RequestEvent = iota // we send a request
	RequestFinish                      // the request is accepted or rejected
	RequestRetry                       // the request meets glare or a temporary failure
	RequestTimeout                     // the wait is over
)

// On applies an event.
func (s *Request) On(e RequestEvent) { *s = s.next(e) }

func (s Request) next(e RequestEvent) Request {
	switch {
	case e == RequestSend && s == RequestIdle:
		return RequestPending
	case e == RequestFinish && s == RequestPending:
		return RequestIdle
	case e == RequestRetry && s == RequestPending:
		return RequestBackoff
	case e == RequestTimeout && s == RequestBackoff:
		return RequestIdle
	}
	return s
}

// Save is the state of the delay before an UPDATE saves the call for a node failover (RULES.md, rule 24).
type Save uint8

// The states of [Save].
const (
	SaveIdle    Save = iota // no delay is running
	SaveDelayed             // we wait for the result of the H.245 negotiation
	SaveDue                 // a change must be saved at once
)

// SaveEvent is an input of [Save].
type SaveEvent uint8

// The events of [Save].
const (
	SaveDelay  SaveEvent = iota // the call changes during a negotiation
	SaveForce                   // the delay is over, or the call has a new connection
	SaveFinish                  // the current state is sent
)

// On applies an event.
func (s *Save) On(e SaveEvent) { *s = s.next(e) }

func (s Save) next(e SaveEvent) Save {
	switch {
	case e == SaveDelay && s == SaveIdle:
		return SaveDelayed
	case e == SaveForce:
		return SaveDue
	case e == SaveFinish && s == SaveDue:
		return SaveIdle
	}
	return s
}
