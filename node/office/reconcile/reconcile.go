// Package reconcile compares the calls that a carrier bills with our own records of them.
// It owns the pairing of calls and the report for the carrier. It never changes a record or a
// balance: what to do about a difference is for people to decide.
//
//	bill, err := reconcile.ReadBill(file, options)
//	ours, err := reconcile.Ours(ctx, store, serials, "telco", rules)
//	report, err := reconcile.Compare(ctx, ours, &bill.Calls, rules)
package reconcile

import (
	"cmp"
	"context"
	"hash/maphash"
	"slices"
	"strings"
	"time"

	"tandem/billing"
)

// Rules say how far two records of one call may differ, and which of our calls count.
type Rules struct {
	Time, Duration time.Duration
	Cost           billing.Amount
	Prefix         string // that we send before the callee, and the carrier does not list
	// From and To bound the period in Unix milliseconds; To 0: all. A call of ours that was
	// answered outside of it may match, but is not missed.
	From, To int64
}

// Report is the outcome of a comparison.
type Report struct {
	ours, theirs *List
	rules        Rules
	seed         maphash.Seed
}

// Compare pairs each call with at most one of the other side: by Call-ID, else by numbers
// and time. Calls that agree in everything are paired first, so that a redial does not take the
// place of its neighbour. The lists belong to the report from then on.
func Compare(ctx context.Context, ours, theirs *List, rules Rules) (*Report, error) {
	r := &Report{ours, theirs, rules, maphash.MakeSeed()}
	r.pairByCallID()
	r.pairByTime(ctx, true)
	r.pairByTime(ctx, false)
	return r, ctx.Err()
}

// key orders calls by one of their texts, and then by time.
type key struct {
	hash     uint64
	answered int64
	place    int32
}

func (k key) compare(o key) int {
	if k.hash != o.hash {
		return cmp.Compare(k.hash, o.hash)
	}
	return cmp.Or(cmp.Compare(k.answered, o.answered), cmp.Compare(k.place, o.place))
}

// unpairedBy returns the calls that are left and have a text, in the order of their keys.
func (r *Report) unpairedBy(l *List, text func(Call) string) []key {
	keys := make([]key, 0, l.count)
	for i := range l.count {
		if c := l.at(i); !l.paired(i) && text(c) != "" {
			keys = append(keys, key{maphash.String(r.seed, text(c)), c.Answered, i})
		}
	}
	slices.SortFunc(keys, key.compare)
	return keys
}

func (r *Report) pair(our, their int32) {
	r.ours.record(our).other, r.theirs.record(their).other = their, our
}

func (r *Report) pairByCallID() {
	ours := r.unpairedBy(r.ours, func(c Call) string { return c.CallID })
	for their := range r.theirs.count {
		c := r.theirs.at(their)
		i, _ := slices.BinarySearchFunc(ours, key{hash: maphash.String(r.seed, c.CallID)}, key.compare)
		if i == len(ours) || r.ours.paired(ours[i].place) {
			continue
		}
		// A failed attempt has the Call-ID of the one that followed with credentials.
		if o := r.ours.at(ours[i].place); o.CallID == c.CallID && (c.Duration > 0 || o.Duration < time.Second) {
			r.pair(ours[i].place, their)
		}
	}
}

func (r *Report) pairByTime(ctx context.Context, exact bool) {
	callee := func(c Call) string { return c.Callee }
	ours, slack, ringing := r.unpairedBy(r.ours, callee), r.rules.Time.Milliseconds(), int64(0)
	for i := range r.ours.count {
		ringing = max(ringing, int64(r.ours.record(i).ringing))
	}
	for _, their := range r.unpairedBy(r.theirs, callee) {
		if ctx.Err() != nil {
			return
		}
		c, earliest := r.theirs.at(their.place), key{hash: their.hash, answered: their.answered - slack}
		for len(ours) > 0 && (ours[0].compare(earliest) < 0 || r.ours.paired(ours[0].place)) {
			ours = ours[1:]
		}
		for _, our := range ours {
			if our.hash != their.hash || our.answered > c.Answered+ringing+slack {
				break
			}
			o := r.ours.at(our.place)
			fits := !r.ours.paired(our.place) && o.Callee == c.Callee && o.Started-slack <= c.Answered && sameCaller(o.Caller, c.Caller)
			if fits && (r.rules.judge(&o, &c) == Matched || !exact && c.Duration > 0) {
				r.pair(our.place, their.place)
				break
			}
		}
	}
}

// sameCaller allows for a carrier who lists no caller, or lists it without its country code.
func sameCaller(ours, theirs string) bool {
	const shortestNational = 6
	return theirs == "" || theirs == ours || len(theirs) >= shortestNational && strings.HasSuffix(ours, theirs)
}

// judge accepts our duration as it was talked or as it is billed: carriers list either.
func (r *Rules) judge(ours, theirs *Call) Finding {
	switch {
	case ours.Number == 0:
		return OnlyTheirs
	case (theirs.Duration-ours.Duration).Abs() > r.Duration && theirs.Duration != ours.Billed:
		return OtherDuration
	case max(theirs.Cost-ours.Cost, ours.Cost-theirs.Cost) > r.Cost:
		return OtherPrice
	}
	return Matched
}
