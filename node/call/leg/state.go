package leg

import "fmt"

// State is the stage that a dialog has reached.
type State uint8

// The states of a dialog.
const (
	Early          State = iota // no 2xx has been sent or received
	Accepted                    // a 2xx exists, and its ACK is outstanding
	AckUnknown                  // the ACK may have passed through a former owner of the call
	Confirmed                   // the dialog is established
	ByeAfterAck                 // our BYE waits for the caller's ACK
	ByeAfterNotify              // our BYE waits for the response to the last NOTIFY of a transfer
	ByeUndelivered              // our BYE waits until the phone registers again
	Closed                      // nothing more is sent
)

// String returns the name of the constant.
func (s State) String() string {
	return [...]string{"Early", "Accepted", "AckUnknown", "Confirmed", "ByeAfterAck", "ByeAfterNotify", "ByeUndelivered", "Closed"}[s]
}

// input is an event that may change the state.
type input string

const (
	answer   input = "answer"   // a 2xx to the initial INVITE is sent or received
	ack      input = "ack"      // its ACK is sent, received, or no longer awaited
	hangUp   input = "hangUp"   // we end the dialog
	deferBye input = "deferBye" // we end the dialog while a NOTIFY is in progress
	byeDue   input = "byeDue"   // a BYE that has waited can be sent
	byeLost  input = "byeLost"  // our BYE has not reached a phone
	end      input = "end"      // the dialog ends without a BYE from us
)

// next returns the state that follows an input. It returns false if the input is impossible in that state. The sections
// are those of RFC 3261.
func next(s State, in input) (State, bool) {
	unacknowledged := s == Accepted || s == AckUnknown
	switch {
	case in == end: // sections 12.2.1.2 and 15.1.2
		return Closed, true
	case in == answer && s == Early: // section 12.1
		return Accepted, true
	case in == answer && s == Closed: // the caller's BYE has crossed the answer (RFC 5407 section 3.1.3)
		return Closed, true
	case in == ack && unacknowledged: // sections 13.2.2.4 and 13.3.1.4
		return Confirmed, true
	case in == hangUp && unacknowledged: // section 15
		return ByeAfterAck, true
	case in == hangUp && s == Confirmed, in == ack && s == ByeAfterAck: // section 15.1.1
		return Closed, true
	case in == deferBye && s == Confirmed: // RFC 5589 section 6
		return ByeAfterNotify, true
	case in == byeLost && s == Closed: // RFC 5626 section 5.3
		return ByeUndelivered, true
	case in == byeDue && (s == ByeAfterNotify || s == ByeUndelivered):
		return Closed, true
	}
	return s, in == ack || in == hangUp || in == byeLost // a peer can cause these at any time
}

// apply is the only method that changes the state. It reports whether the input has closed the dialog.
func (l *Leg) apply(in input) (closed bool) {
	from := l.state
	to, ok := next(from, in)
	if !ok {
		l.fault = fmt.Errorf("call leg: input %s in state %s", in, from)
	}
	l.state = to
	if in == ack && from != Early {
		l.saved.Acked = true
	}
	return to == Closed && from != Closed
}

// Fault returns and forgets the latest misuse of the leg, such as an impossible transition. A misuse changes nothing.
func (l *Leg) Fault() error {
	err := l.fault
	l.fault = nil
	return err
}

// State returns the state of the dialog.
func (l *Leg) State() State { return l.state }

// Acked reports whether the ACK of the initial INVITE is no longer outstanding. It stays true after the dialog ends.
func (l *Leg) Acked() bool { return l.saved.Acked }

// Ended reports whether the party has left the call, or is only waiting for our BYE to be delivered.
func (l *Leg) Ended() bool { return l.state >= ByeAfterNotify }
