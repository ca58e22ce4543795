// Package reconcile compares the calls that a carrier bills with our own CDRs. It owns the pairing of calls and the
// report for the carrier. It never changes a CDR or a balance: people decide what to do about a difference.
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

// Rules sets how much our record of a call may differ from the carrier's record. It also selects which of our calls are
// compared.
type Rules struct {
	Time, Duration time.Duration
	Cost           billing.Amount
	Prefix         string // prefix that we add to the callee and that the carrier's file omits
	// From and To bound the billing period, in Unix milliseconds. If To is 0, the period is unlimited. Our calls that
	// were answered outside the period can still be paired with the carrier's calls, but they are not reported as
	// missing from the carrier's file.
	From, To int64
}

// Report is the outcome of a comparison.
type Report struct {
	ours, theirs *List
	rules        Rules
	seed         maphash.Seed
}

// Compare pairs each call with at most one call of the other side, by Call-ID or else by numbers and time. Calls that
// agree in every respect are paired first, so that a redial is not mistaken for the call before or after it. The report
// takes ownership of both lists.
func Compare(ctx context.Context, ours, theirs *List, rules Rules) (*Report, error) {
	r := &Report{ours, theirs, rules, maphash.MakeSeed()}
	r.pairByCallID()
	r.pairByTime(ctx, true)
	r.pairByTime(ctx, false)
	return r, ctx.Err()
}

// key orders calls by the hash of a text field, such as the Call-ID or the callee, and then by answer time.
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

// unpairedBy returns sorted lookup keys for the calls in l that reconciliation has not matched yet. The callback
// returns the field of a call from which the key is built. Calls in which that field is empty are omitted.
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
		// A rejected INVITE and its retry with credentials have the same Call-ID, so the Call-ID alone is not enough.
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
			if fits && (r.rules.classify(&o, &c) == Matched || !exact && c.Duration > 0) {
				r.pair(our.place, their.place)
				break
			}
		}
	}
}

// sameCaller reports whether two caller numbers match. It allows for a carrier that lists no caller, or lists the
// caller without the country code.
func sameCaller(ours, theirs string) bool {
	const shortestNational = 6
	return theirs == "" || theirs == ours || len(theirs) >= shortestNational && strings.HasSuffix(ours, theirs)
}

// classify compares our CDR of a call with the carrier's CDR, and returns the kind of difference, if any. Some carriers
// list the talk time as the duration and others list the billed time, so both are accepted.
func (r *Rules) classify(ours, theirs *Call) Finding {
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
