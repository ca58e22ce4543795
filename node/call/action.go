package call

import (
	"log/slog"
	"net/netip"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/node/call/internal/presence"
	"tandem/sip"
	"tandem/sip/auth"
)

// action is one of the types below. Call.step returns actions, and the shard then executes them in order.
type action any

// respond answers a received request.
type respond struct {
	tx  *sip.ServerTx
	res *sip.Response
}

// rejectOnce is the action that rejects a SIP request whose sender is not a party to the call.
type rejectOnce struct {
	req    *sip.Request
	tx     *sip.ServerTx
	status int
}

// authenticate asks the sender of an in-dialog request for its password. If the request has the password, it is delivered again.
type authenticate struct{ ev request }

// send sends an ACK, the only request that has no transaction.
type send struct{ req *sip.Request }

// dial sends the INVITE of an attempt, or takes over an INVITE that another node sent.
type dial struct {
	attempt *attempt
	first   time.Duration // longest wait for the first response
	// resend lists the pauses between retransmissions. If it is empty, the endpoint's default applies.
	resend []time.Duration
}

// withdraw is the action that sends a CANCEL for a re-INVITE that we forwarded to the other leg.
type withdraw struct {
	update  *update
	headers []sip.Header
}

// cancel cancels the INVITE of an attempt.
type cancel struct {
	attempt *attempt
	headers []sip.Header
}

// acknowledge sends the deferred ACK for the failure response of an attempt.
type acknowledge struct{ tx *sip.ClientTx }

// confirm stops the retransmission of our 200 to the caller.
type confirm struct{ tx *sip.ServerTx }

// purpose says why we sent a request, and therefore how its reply is handled.
type purpose uint8

const (
	forBye      purpose = 1 + iota
	forExchange         // a re-INVITE or UPDATE; see leg.Purpose
	forInfo             // a forwarded INFO
	forProbe            // OPTIONS that checks whether a party is still there
	forPrack            // acknowledges a reliable 18x
	forDigit            // INFO with a digit that came as an RTP event
	forNotify           // NOTIFY with the state of a transfer
	forACK              // OPTIONS whose response replaces an ACK that this node may have missed
)

// ask sends an in-dialog request. The outcome arrives as a reply event.
type ask struct {
	leg   media.Side
	to    purpose
	probe presence.Probe // set if to is forProbe
	req   *sip.Request
	peer  *peer
	// update is the forwarded re-INVITE or UPDATE, if any. It is needed to cancel the request.
	update *update
	// timeout is the timeout for the response. Zero selects the SIP endpoint's default timeout.
	timeout time.Duration
	// retries counts the challenges to this request that we have answered.
	retries auth.Retries
	// signed means that the request has our credentials, so its destination must not change.
	signed bool
	// answerer is the source of the 2xx that has created an unwanted dialog. It is zero for other dialogs.
	answerer netip.AddrPort
}

// submit is the action that proposes a command. The call later receives the result in an event of type committed.
type submit struct{ cmd *Command }

// store writes the end of a call, or a report about it, to the durable outbox. A stored event follows.
type store struct {
	body  core.Body
	since time.Time
}

// correct writes a report about a call that this node no longer serves to the durable outbox. No event follows.
type correct store

// submitOnce proposes a report that is safe to lose. No event follows.
type submitOnce store

// retire keeps a relay session running for a while after the call has moved to another node, then closes it.
type retire struct{ session *media.Session }

// report is an action that asks the node to record a call that was rejected before it reached the state machine.
type report struct{ refused calls.Refused }

// backoff tells the node that a gateway has responded with Retry-After.
type backoff struct {
	gateway string
	wait    time.Duration
}

// count increments a counter.
type count struct{ counter Counter }

// note writes a log line.
type note struct {
	level slog.Level
	text  string
	args  []any
}

// bug reports an impossible change of state. The call continues.
type bug struct{ err error }
