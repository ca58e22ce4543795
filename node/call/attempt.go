package call

import (
	"time"

	"tandem/fsm/calls"
	"tandem/sip"
)

// maxAttempts bounds the INVITEs of one call: hunting ends there, because a caller
// has gone long before.
const maxAttempts = 24

// maxForks bounds the early dialogs of one attempt (forking behind a gateway).
const maxForks = 8

// attempt is one INVITE to one address of one candidate.
type attempt struct {
	candidate uint8
	number    uint8 // of the address, within the candidate
	turn      uint8 // of its INVITE: 0 is the first, then come those with our credentials
	req       *sip.Request
	tx        *sip.ClientTx // set by the shard; nil: not sent
	offerless bool          // its INVITE has no SDP
	restored  bool          // sent by another node
	started   time.Time
	proved    bool // a refusal was answered with our credentials
	rang      bool // a 18x came
	canceled  bool
	done      bool             // its transaction has ended
	sdp       bool             // SDP came with one
	heard     uint64           // packets of the callee's side before it
	interval  time.Duration    // least Session-Expires, from a 422; 0: ours
	forks     map[string]*fork // early dialogs by To-tag
	cdr       calls.Attempt    // for the CDR
}
