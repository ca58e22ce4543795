package call

import (
	"net/netip"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/node/call/internal/presence"
	"tandem/node/call/legid"
	"tandem/sip"
	"tandem/sip/auth"
)

// event is something that happens to a call. It is one of the types below.
type event any

// invite is the caller's initial INVITE.
type invite struct {
	req *sip.Request
	tx  *sip.ServerTx
}

// canceled says that the caller sent a CANCEL before the final response.
type canceled struct{ cancel *sip.Request }

// withdrawn is the event for a CANCEL with which a party cancels its re-INVITE.
type withdrawn struct {
	leg    media.Side
	cancel *sip.Request
}

// request is an in-dialog request from one leg. tx is nil for an ACK.
type request struct {
	checked    bool   // the sender has proven the password of subscriber
	subscriber string // see party.subscriber
	leg        media.Side
	req        *sip.Request
	tx         *sip.ServerTx
	// confirmed is true if, after the request arrived, this node checked that its copy of the state is up to date.
	confirmed bool
}

// unmatched is a response to one of our INVITEs that matches no transaction on this node.
type unmatched struct {
	to  legid.Name // our tag in the response's dialog, parsed
	res *sip.Response
}

// response is a response to the INVITE of an attempt, or the error that ended its transaction.
type response struct {
	attempt *attempt
	res     *sip.Response
	err     error
}

// cancelSeen reports a response to the CANCEL of an attempt.
type cancelSeen struct{ attempt *attempt }

// cancelAccepted is the 200 response to our CANCEL of an INVITE that a failed node had sent.
type cancelAccepted struct {
	invite *sip.Request
	res    *sip.Response
}

// reply is the response to a request that we sent in a dialog (BYE, re-INVITE, INFO, OPTIONS), or the request's error.
type reply struct {
	leg   media.Side
	to    purpose
	probe presence.Probe
	req   *sip.Request
	sent  time.Time
	first bool  // the first final response or error, and not a retransmitted 2xx
	peer  *peer // the other leg's request that is waiting for this reply, or nil
	res   *sip.Response
	err   error

	timeout  time.Duration // as in ask
	retries  auth.Retries
	answerer netip.AddrPort
}

// committed is the event that tells a call the result of the Raft command that it submitted.
type committed struct {
	result fsm.Result
	err    error
}

// stored is the event that reports that the call's EndCall command is in the on-disk outbox, or has been committed instead.
type stored struct{}

// timeUp says that a deadline of the call has passed.
type timeUp struct{}

// mediaEvent comes from the call's media session.
type mediaEvent struct{ event media.Event }

// Events that come from the cluster.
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
	listenerGone struct{ listener *Listener } // sent to all calls on the listener
	flush        struct{ listener *Listener } // sent to all calls on the listener
	controlled   struct{}
	shortened    struct{}
	funded       struct{ account string }
)
