package fraud

import (
	"cmp"
	"slices"
	"time"

	"tandem/billing"
)

// Action says what happens when a customer breaks a limit.
type Action uint8

// The actions that a fraud rule can take.
const (
	Block        Action = iota // end and temporarily block the customer's calls to the rule's destinations
	Alarm                      // only report the breach
	Limit                      // reject the calls that exceed the limit
	BlockAccount               // like Block, but for all of the customer's calls
	Forbid                     // reject every call to the rule's destinations, regardless of limits
)

// actionNames returns the names of the actions, indexed by [Action].
func actionNames() []string { return []string{"block", "alarm", "limit", "block-account", "forbid"} }

// String returns the name of the action.
func (a Action) String() string { return actionNames()[a] }

// Blocks reports whether the action of a fraud rule is Block or BlockAccount. These actions end the live calls, and
// keep rejecting new calls even after the rule's limit is no longer exceeded.
func (a Action) Blocks() bool { return a == Block || a == BlockAccount }

// Forbidden is the reason that is recorded when a fraud rule with the action [Forbid] rejects a call.
const Forbidden = "forbidden destination"

// PastCall is a finished call of one customer, taken from its CDR.
type PastCall struct {
	Start, End int64
	Callee     string
	Talk       time.Duration
	Fee        billing.Amount // the amount that counts toward the spending limit
}

// Finding is the result of [Replay]. It describes what would have happened to one customer's past calls if the fraud
// limits had been in force.
type Finding struct {
	At       int64 // time of the first breach; 0: none
	Evidence string
	Callee   string
	Refused  int
	Fees     billing.Amount // total fees of the calls that would have been rejected
}

// Replay reports what would have happened to past calls if the given limits had been in force. The calls may be in any
// order. The argument "lasts" is the duration of a block. The result is an underestimate for two reasons: a call's fee
// is counted only when the call ends, and a block does not end the calls that are in progress.
func Replay(l *Limits, action Action, lasts time.Duration, calls []PastCall) (f Finding) {
	var a Activity
	var live []PastCall // sorted by end time
	var blockedUntil int64
	for _, c := range slices.SortedStableFunc(slices.Values(calls), func(a, b PastCall) int { return cmp.Compare(a.Start, b.Start) }) {
		for ; len(live) > 0 && live[0].End <= c.Start; live = live[1:] {
			a.Spend(l, live[0].End, live[0].Fee)
			a.End(l, live[0].End, live[0].Talk)
		}
		evidence := Forbidden
		if action != Forbid {
			evidence = a.Breach(l, c.Start, c.Callee, len(live))
		}
		if evidence != "" && f.At == 0 {
			f.At, f.Evidence, f.Callee = c.Start, evidence, c.Callee
		}
		if evidence != "" && action.Blocks() && c.Start >= blockedUntil {
			blockedUntil = c.Start + lasts.Microseconds()
		}
		if evidence != "" && action != Alarm || c.Start < blockedUntil {
			f.Refused++
			f.Fees += c.Fee
			continue
		}
		a.Start(l, c.Start, c.Callee)
		at, _ := slices.BinarySearchFunc(live, c.End, func(o PastCall, end int64) int { return cmp.Compare(o.End, end) })
		live = slices.Insert(live, at, c)
	}
	return f
}
