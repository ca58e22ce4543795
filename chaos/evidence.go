package chaos

import (
	"slices"
	"time"

	"tandem/billing"
)

// Leg is a call as the carrier saw it: one INVITE.
type Leg struct {
	ID       string // SIP Call-ID of the carrier's leg
	Callee   string // called number
	Began    time.Duration
	Answered time.Duration // when the 200 was sent; 0: never
	Ended    time.Duration // time of the BYE, CANCEL or ACK timeout; 0: still up when the run ended
	Silences []Period      // see Call.Silences
}

// Speech is one SIP message that a node sent, as captured on the network. The field At is measured by the test, so a
// wrong clock on the node does not affect it.
type Speech struct {
	At   time.Duration
	Node string
	Addr string // service address from which the message was sent
	Call string // Call-ID
	What string // start line
	Bye  bool   // the message is a BYE or the 200 to a BYE
}

// Grant records that a service address was assigned to a node. The exact time of the assignment is unknown, but it lies
// between Grant.From and Grant.At.
type Grant struct {
	From    time.Duration
	At      time.Duration
	Subject string // service address
	Node    string // empty if the address has no owner
	Epoch   uint64
}

// Window is a period in which some guarantees are relaxed. It covers a fault and the time allowed for recovery.
type Window struct {
	From, To time.Duration
	// Lost is true if no majority of the nodes can communicate, so that nothing may be committed.
	Lost bool
	// Alive is true if all nodes are running during this period. In that case every call must get a response, even if
	// it is a rejection.
	Alive bool
	// SilentUntil is the time until which a node that has resumed from a freeze need not reject calls.
	SilentUntil time.Duration
}

// Limits are the goals that a scenario sets. The zero value is valid.
type Limits struct {
	Gap      time.Duration // longest allowed silence, even during a fault; 0: until the cluster must have recovered
	Refusals []int         // statuses that callers may get even without a fault
	Cuts     bool          // the switch may end calls, because their money runs out
	// Emergency is a number that can be called even without money. The charge for such a call is capped at the amount
	// that could be reserved for it.
	Emergency string
	// WaiverBudget is the most that may be waived for one payer during the run. If it is 0, waivers are not checked.
	WaiverBudget billing.Amount
}

// rejectionAllowed reports whether the scenario allows calls to be rejected with the given SIP status even when no
// fault is active.
func (l *Limits) rejectionAllowed(status int) bool { return slices.Contains(l.Refusals, status) }

// within returns the first time window in the test's history that overlaps the given period and that the callback
// accepts.
func (h *History) within(from, to time.Duration, fits func(Window) bool) (Window, bool) {
	for _, w := range h.Windows {
		if w.From <= to && from <= w.To && fits(w) {
			return w, true
		}
	}
	return Window{}, false
}

func anyWindow(Window) bool { return true }

// Leg adds a call leg to the history of the test run. It is called when the leg ends or the run ends.
func (r *Recorder) Leg(l Leg) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Legs = append(r.h.Legs, l)
}

// HangUp records when a carrier or a phone sent the BYE of the leg with the given Call-ID.
func (r *Recorder) HangUp(leg string, at time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.h.HangUps == nil {
		r.h.HangUps = map[string]time.Duration{}
	}
	r.h.HangUps[leg] = at
}

// Speech adds a sent network message to the history of the test run.
func (r *Recorder) Speech(s Speech) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Speeches = append(r.h.Speeches, s)
}

// Grant records a change of a service address's owner, at the time when the first node applied it.
func (r *Recorder) Grant(g Grant) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, old := range slices.Backward(r.h.Grants) {
		if old.Subject == g.Subject && (old.Epoch > g.Epoch || old.Epoch == g.Epoch && old.Node == g.Node) {
			return
		}
		if old.Subject == g.Subject {
			break
		}
	}
	r.h.Grants = append(r.h.Grants, g)
}

// Promise tells the recorder the pass criteria of a test run: the limits that the run must meet, and the periods in
// which the cluster's guarantees are relaxed.
func (r *Recorder) Promise(windows []Window, limits Limits) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Windows, r.h.Limits = windows, limits
}
