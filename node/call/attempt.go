package call

import (
	"time"

	"tandem/fsm/calls"
	"tandem/node/call/stream"
	"tandem/sip"
	"tandem/sip/auth"
)

// maxAttempts limits the INVITEs of one call. A caller gives up long before route failover reaches this limit.
const maxAttempts = 24

// maxForks limits the early dialogs of one attempt. There are several if a gateway forks the call.
const maxForks = 8

// attempt is one INVITE to one address of a candidate, which is a gateway or phone in the call's routing plan.
type attempt struct {
	candidate  uint8
	number     uint8 // index of the address within the candidate
	turn       uint8 // 0 for the first INVITE; incremented for each retry with our credentials
	req        *sip.Request
	from       *Listener      // sends the INVITE; the forks of a call may use different addresses
	tx         *sip.ClientTx  // set by the shard; nil until the INVITE is sent
	agent      *stream.Stream // takes the place of the INVITE if the candidate is a voice agent
	offerless  bool           // the INVITE has no SDP
	restored   bool           // the INVITE was sent by another node
	started    time.Time
	retries    auth.Retries // the challenges to which we have responded
	rang       bool         // a 18x was received
	canceled   bool
	done       bool             // the INVITE transaction has ended
	answered   bool             // a 2xx was received after we had given up the attempt
	abandoned  bool             // AbandonRoute has been submitted
	cancelSeen bool             // the next hop has responded to our CANCEL
	uncovered  bool             // nothing covers a late answer, so route failover waits for the final response
	closed     bool             // no late answer can come, and the state machine has not been told yet
	sdp        bool             // a 18x with SDP was received
	heard      uint64           // RTP packets received from the callee's side before this attempt
	interval   time.Duration    // minimum Session-Expires demanded by a 422; 0: our default
	forks      map[string]*fork // early dialogs by To-tag
	cdr        calls.Attempt    // the attempt as the CDR lists it
}
