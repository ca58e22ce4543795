package fraud

import (
	"cmp"
	"slices"
	"time"

	"tandem/billing"
)

// Action is what follows when a customer breaks a limit.
type Action uint8

// The actions.
const (
	Block        Action = iota // the customer's calls to these destinations are ended, and refused for a time
	Alarm                      // it is only reported
	Limit                      // calls beyond the limit are refused
	BlockAccount               // as Block, for all its calls
	Forbid                     // there is no limit to break: every call is refused
)

// ActionNames returns the names of the actions, indexed by [Action].
func ActionNames() []string { return []string{"block", "alarm", "limit", "block-account", "forbid"} }

// String returns the name of the action.
func (a Action) String() string { return ActionNames()[a] }

// Blocks reports whether the action ends live calls and outlasts the breach.
func (a Action) Blocks() bool { return a == Block || a == BlockAccount }

// Forbidden is the evidence of [Forbid].
const Forbidden = "forbidden destination"

// PastCall is a call of one customer, as its record has it.
type PastCall struct {
	Start, End int64
	Callee     string
	Talk       time.Duration
	Fee        billing.Amount
}

// Finding is what limits would have done to the calls of one customer.
type Finding struct {
	At       int64 // of the first breach; 0: there was none
	Evidence string
	Callee   string
	Refused  int
	Fees     billing.Amount // of the refused calls
}

// Replay runs past calls, in any order, through limits whose blocks last for a time. It
// errs low: money counts when a call ends, and live calls that a block would have ended
// go on.
func Replay(l *Limits, action Action, lasts time.Duration, calls []PastCall) (f Finding) {
	var a Activity
	var live []PastCall // by end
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
