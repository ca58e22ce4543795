package state

// Call is the state of call signalling (Q.931 section 2.1, as used by H.225.0 section 7.3).
type Call uint8

// The states of [Call].
const (
	CallNull       Call = iota // no Setup was sent or received
	CallInitiated              // the Setup has had no response
	CallProceeding             // the Setup has had a response
	CallActive                 // Connect was sent or received
	CallReleasing              // we are sending Release Complete
	CallReleased               // the call has ended on this node
)

// CallEvent is an input of [Call].
type CallEvent uint8

// The events of [Call].
const (
	CallSetup   CallEvent = iota // a Setup is sent or received
	CallProceed                  // the Setup gets a response
	CallConnect                  // Connect is sent or received
	CallRelease                  // we start to release the call
	CallEnd                      // the connections are closed or handed over
)

// On applies an event.
func (s *Call) On(e CallEvent) { *s = s.next(e) }

func (s Call) next(e CallEvent) Call {
	switch {
	case e == CallSetup && s == CallNull:
		return CallInitiated
	case e == CallProceed && s == CallInitiated:
		return CallProceeding
	case e == CallConnect && (s == CallInitiated || s == CallProceeding):
		return CallActive
	case e == CallRelease && (s == CallInitiated || s == CallProceeding || s == CallActive):
		return CallReleasing
	case e == CallEnd:
		return CallReleased
	}
	return s
}

// Progress is the state of ringing or of early media, which we pass from the callee to the caller (Q.931 sections 5.1.6
// and 5.1.7).
type Progress uint8

// The states of [Progress].
const (
	ProgressNone Progress = iota // the callee has not reported it
	ProgressDue                  // the caller has not been told
	ProgressSent                 // the caller has been told
)

// ProgressEvent is an input of [Progress].
type ProgressEvent uint8

// The events of [Progress].
const (
	ProgressReceive ProgressEvent = iota // the callee reports it
	ProgressSend                         // we tell the caller
	ProgressRepeat                       // the caller must be told again
)

// On applies an event.
func (s *Progress) On(e ProgressEvent) { *s = s.next(e) }

func (s Progress) next(e ProgressEvent) Progress {
	switch {
	case e == ProgressReceive && s == ProgressNone:
		return ProgressDue
	case e == ProgressSend:
		return ProgressSent
	case e == ProgressRepeat && s == ProgressSent:
		return ProgressDue
	}
	return s
}

// Fast is the state of the Fast Connect procedure (H.323 section 8.1.7).
type Fast uint8

// The states of [Fast].
const (
	FastUnused   Fast = iota // the Setup had no proposals
	FastProposed             // the proposals await their answer
	FastAnswered             // the callee has responded to the proposals
	FastRefused              // the proposals are not used
)

// FastEvent is an input of [Fast].
type FastEvent uint8

// The events of [Fast].
const (
	FastPropose FastEvent = iota // the Setup has proposals
	FastAnswer                   // the callee responds to the proposals
	FastRefuse                   // no proposal is usable, or H.245 opens a channel first
)

// On applies an event.
func (s *Fast) On(e FastEvent) { *s = s.next(e) }

func (s Fast) next(e FastEvent) Fast {
	switch {
	case e == FastPropose && s == FastUnused:
		return FastProposed
	case e == FastAnswer && s == FastProposed:
		return FastAnswered
	case e == FastRefuse && s == FastProposed:
		return FastRefused
	}
	return s
}
