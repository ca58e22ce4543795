package call

import (
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/sip"
)

// event is what happens to a call: one of the types below.
type event any

// invite opens the call.
type invite struct {
	req *sip.Request
	tx  *sip.ServerTx
}

// canceled says that the caller gave up before the final response.
type canceled struct{ cancel *sip.Request }

// withdrawn says that a leg has cancelled its re-INVITE.
type withdrawn struct {
	leg    media.Side
	cancel *sip.Request
}

// request is a later request of one leg. tx is nil for an ACK.
type request struct {
	leg media.Side
	req *sip.Request
	tx  *sip.ServerTx
	// confirmed: the replica was up to date after the request had come.
	confirmed bool
}

// unmatched is a response to an INVITE of ours that no transaction here sent.
type unmatched struct {
	to  name // of our side of its dialog
	res *sip.Response
}

// response is what an INVITE that we sent as an attempt brought.
type response struct {
	attempt *attempt
	res     *sip.Response
	err     error
}

// cancelAccepted is the 200 to the CANCEL of an INVITE that was sent from a lost address.
type cancelAccepted struct {
	invite *sip.Request
	res    *sip.Response
}

// reply is what another request of ours brought: BYE, re-INVITE, INFO, OPTIONS.
type reply struct {
	leg  media.Side
	to   purpose
	req  *sip.Request
	peer *peer // request of the other leg that waits for it; nil: none
	res  *sip.Response
	err  error
}

// committed is the answer to the command under way.
type committed struct {
	result fsm.Result
	err    error
}

// stored says that the outbox has taken the end of the call, or has not.
type stored struct{ err error }

// timeUp says that a deadline of the call has passed.
type timeUp struct{}

// mediaEvent comes from the call's media session.
type mediaEvent struct{ event media.Event }

// The cluster's events.
type (
	adopted struct {
		record calls.Call
		at     core.Time // log time when the event was made
	}
	endedElsewhere struct{ reason core.EndReason }
	orphaned       struct {
		orphan calls.Orphan
		record *calls.Call
		at     core.Time
	}
	moved        struct{}
	listenerGone struct{ listener *Listener } // of all calls on it
	flush        struct{ listener *Listener } // of all calls on it
	controlled   struct{}
	shortened    struct{}
	funded       struct{ account string }
)
