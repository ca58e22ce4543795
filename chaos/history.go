package chaos

import (
	"sync"
	"time"

	"tandem/billing"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// Outcome is the result of an operation, as far as the client knows.
type Outcome uint8

// The outcomes. An operation without a response is Unknown: it may or may not have taken effect.
const (
	Unknown Outcome = iota
	Done
	Refused
)

// History holds everything that was observed from outside a cluster during one run. Times are measured from the start
// of the run.
type History struct {
	Calls    []Call
	Cheats   []string // Call-IDs of dishonest callers, whose calls are checked against their legs
	Legs     []Leg
	HangUps  map[string]time.Duration // when callees sent their own BYE, by the Call-ID of their leg
	TopUps   []TopUp
	Terms    []Term
	Tariffs  []Tariff
	Speeches []Speech
	Grants   []Grant
	Answers  []Answer
	Readings []Reading
	Finals   []Final
	Entries  []Entry
	Commits  []Commit

	Quorums []Quorum // periods in which commands must be committed
	Windows []Window // periods of relaxed guarantees, in order of time
	Limits  Limits
}

// Call describes a call as the customer and the carrier saw it.
type Call struct {
	ID       string // SIP Call-ID of the customer's leg
	Node     string // the first node that the caller tried
	Began    time.Duration
	Answered time.Duration // when the 200 and its ACK were seen; 0: never
	Ended    time.Duration // when the first BYE was sent; 0: the end was not seen
	Released time.Duration // when the BYE was answered; 0: same as Ended
	Heard    time.Duration // when the customer saw the final status or the end; 0: unknown
	Status   int           // final SIP status that the customer received; 0: none
	Caller   string        // caller's number
	Callee   string        // called number; if it is unique, it links the call to its legs
	Cut      bool          // the switch ended the call
	ByeLost  bool          // the customer's BYE was not answered with 200
	Talked   time.Duration // time from the answer until the customer hung up or received a BYE
	// Silences lists the longest periods in which the customer received no RTP. It is nil for a call without RTP.
	Silences []Period
}

// TopUp is a payment that a test client requested.
type TopUp struct {
	Key     string // appears as the memo of the ledger transfer
	Account string // name in the ledger, such as customer:acme
	Amount  billing.Amount
	Outcome Outcome
}

// Reading holds the ledger balances that one node reported at one log index during the run.
type Reading struct {
	At       time.Duration
	Node     string
	Index    uint64
	Hash     core.Hash // hash of the state at Index; zero if not taken
	Accounts []Account
}

// Account is the balance of one ledger account, which may be one of the operator's own accounts.
type Account struct {
	Name     string // customer:ID, carrier:ID, house:cash, ...
	Currency string
	Balance  billing.Balance
}

// Final is a node's data at the end of a chaos run, after the cluster has recovered. It includes every ledger transfer
// and CDR, starting at sequence number 1.
type Final struct {
	Reading
	Transfers []ledger.Transfer
	CDRs      []calls.CDR
}

// Recorder collects a history. Its methods may be called from any goroutine.
type Recorder struct {
	mu sync.Mutex // guards h
	h  History
}

// Call adds a finished call to the test's history.
func (r *Recorder) Call(c Call) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Calls = append(r.h.Calls, c)
}

// Cheat records the Call-ID of a call whose caller tries to avoid the charge.
func (r *Recorder) Cheat(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Cheats = append(r.h.Cheats, id)
}

// TopUp records a payment, after the cluster has responded or the client has stopped waiting.
func (r *Recorder) TopUp(t TopUp) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.TopUps = append(r.h.TopUps, t)
}

// Reading adds one observation of the ledger to the history of the test run.
func (r *Recorder) Reading(p Reading) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Readings = append(r.h.Readings, p)
}

// Final records a node's data at the end of the run.
func (r *Recorder) Final(f Final) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Finals = append(r.h.Finals, f)
}

// History returns what was recorded. The recorder must not be used afterwards.
func (r *Recorder) History() History {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.h
}
