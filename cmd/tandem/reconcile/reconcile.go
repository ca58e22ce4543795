// Package reconcile compares the calls that a carrier bills with our own records of them.
// It opens no files and asks no node.
//
//	report := reconcile.Compare(ours, theirs, reconcile.Rules{Time: 5 * time.Second, Duration: time.Second})
//	fmt.Println(report.Total().Disputed)
package reconcile

import (
	"cmp"
	"slices"
	"sort"
	"strings"
	"time"

	"tandem/billing"
)

// Call is one side's record of a call.
type Call struct {
	Number            uint64 // of our CDR, or of the row in their file
	CallID            string
	Caller, Callee    string        // as [Digits] returns them
	Started, Answered int64         // Unix milliseconds; a carrier names one time, which is both
	Duration, Billed  time.Duration // likewise
	Cost              billing.Amount

	other *Call
}

// Digits returns a number without what carriers write in different ways: signs, and zeros in front.
func Digits(number string) string {
	number, _, _ = strings.Cut(number, "@")
	return strings.Clone(strings.TrimLeft(strings.Map(func(c rune) rune {
		if c < '0' || c > '9' {
			return -1
		}
		return c
	}, number), "0"))
}

// Rules say how far two records of one call may differ, and which of our calls count.
type Rules struct {
	Time, Duration time.Duration
	Cost           billing.Amount
	// From and To bound the period in Unix milliseconds; To 0: all. A call of ours that was
	// answered outside of it may match, but is not missed.
	From, To int64
}

// Finding is what a comparison says about a call.
type Finding uint8

// The findings.
const (
	Matched Finding = iota
	OnlyOurs
	OnlyTheirs
	OtherDuration
	OtherPrice
	findings
)

func (f Finding) String() string {
	return [...]string{"matched", "only ours", "only theirs", "other duration", "other price"}[f]
}

// Sum adds up the calls of a finding.
type Sum struct {
	Finding  string         `json:"finding"`
	Calls    int            `json:"calls"`
	Ours     billing.Amount `json:"our_cost"`
	Theirs   billing.Amount `json:"their_cost"`
	Disputed billing.Amount `json:"disputed"` // what they bill above our cost, call by call
}

// Difference is a call on which the two sides disagree. One of them may lack it.
type Difference struct {
	Finding      Finding
	Ours, Theirs *Call
	Disputed     billing.Amount
}

// Report is the outcome of a comparison.
type Report struct {
	Sums        [findings]Sum
	Differences []Difference // in the order of their file, then ours alone
}

// Compare pairs each call with at most one of the other side: by Call-ID, else by numbers
// and time.
func Compare(ours, theirs []*Call, rules Rules) *Report {
	pairByCallID(ours, theirs)
	pairByTime(ours, theirs, rules)
	r := &Report{}
	for f := range findings {
		r.Sums[f].Finding = f.String()
	}
	for _, c := range theirs {
		if c.other != nil || c.Duration > 0 || c.Cost > 0 { // else it is an attempt that nobody bills
			r.add(rules.judge(c.other, c), c.other, c)
		}
	}
	for _, c := range ours {
		if c.other == nil && (rules.To == 0 || rules.From <= c.Answered && c.Answered < rules.To) {
			r.add(OnlyOurs, c, nil)
		}
	}
	return r
}

func pairByCallID(ours, theirs []*Call) {
	byID := make(map[string]*Call, len(ours))
	for _, c := range ours {
		byID[c.CallID] = c
	}
	for _, c := range theirs {
		// A failed attempt has the Call-ID of the one that followed with credentials.
		if o := byID[c.CallID]; c.CallID != "" && o != nil && o.other == nil && (c.Duration > 0 || o.Duration < time.Second) {
			c.other, o.other = o, c
		}
	}
}

// pairByTime pairs the calls that agree in everything first, so that a redial does not take
// the place of its neighbour.
func pairByTime(ours, theirs []*Call, rules Rules) {
	order := func(a, b *Call) int {
		return cmp.Or(strings.Compare(a.Callee, b.Callee), cmp.Compare(a.Answered, b.Answered))
	}
	left := func(calls []*Call) []*Call {
		calls = slices.DeleteFunc(slices.Clone(calls), func(c *Call) bool { return c.other != nil })
		slices.SortFunc(calls, order)
		return calls
	}
	slack, ringing := rules.Time.Milliseconds(), int64(0)
	for _, c := range ours {
		ringing = max(ringing, c.Answered-c.Started)
	}
	for _, exact := range []bool{true, false} {
		ours, theirs = left(ours), left(theirs)
		for _, c := range theirs {
			first := Call{Callee: c.Callee, Answered: c.Answered - slack}
			for _, o := range ours[sort.Search(len(ours), func(i int) bool { return order(ours[i], &first) >= 0 }):] {
				if o.Callee != c.Callee || o.Answered > c.Answered+ringing+slack {
					break
				}
				fits := o.other == nil && o.Started-slack <= c.Answered && (c.Caller == "" || c.Caller == o.Caller)
				if fits && (rules.judge(o, c) == Matched || !exact && c.Duration > 0) {
					c.other, o.other = o, c
					break
				}
			}
		}
	}
}

// judge accepts our duration as it was talked or as it is billed: carriers list either.
func (r Rules) judge(ours, theirs *Call) Finding {
	switch {
	case ours == nil:
		return OnlyTheirs
	case (theirs.Duration-ours.Duration).Abs() > r.Duration && theirs.Duration != ours.Billed:
		return OtherDuration
	case max(theirs.Cost-ours.Cost, ours.Cost-theirs.Cost) > r.Cost:
		return OtherPrice
	}
	return Matched
}

func (r *Report) add(f Finding, ours, theirs *Call) {
	one := Sum{Calls: 1, Ours: cmp.Or(ours, &Call{}).Cost, Theirs: cmp.Or(theirs, &Call{}).Cost}
	if f != Matched {
		one.Disputed = max(one.Theirs-one.Ours, 0)
		r.Differences = append(r.Differences, Difference{f, ours, theirs, one.Disputed})
	}
	r.Sums[f].add(one)
}

func (s *Sum) add(o Sum) {
	s.Calls, s.Ours, s.Theirs, s.Disputed = s.Calls+o.Calls, s.Ours+o.Ours, s.Theirs+o.Theirs, s.Disputed+o.Disputed
}

// Total adds up all findings.
func (r *Report) Total() Sum {
	total := Sum{Finding: "total"}
	for _, s := range r.Sums {
		total.add(s)
	}
	return total
}
