package reconcile

import (
	"cmp"
	"strconv"
	"time"

	"tandem/billing"
	"tandem/node/client"
	"tandem/node/office/tabular"
)

// Finding is the result of comparing the two records of one call.
type Finding uint8

// The possible values of a Finding.
const (
	Matched Finding = iota
	OnlyOurs
	OnlyTheirs
	OtherDuration
	OtherPrice
	total
)

func (f Finding) String() string {
	return [...]string{"matched", "only ours", "only theirs", "other duration", "other price", "total"}[f]
}

// outcome holds both sides' records of one call and the finding. A side that lacks the call has the zero Call.
type outcome struct {
	finding      Finding
	ours, theirs Call
}

func (o *outcome) disputed() billing.Amount {
	if o.finding == Matched {
		return 0
	}
	return max(o.theirs.Cost-o.ours.Cost, 0)
}

// outcomes yields the calls in the order of the carrier's file, followed by the calls that only we have.
func (r *Report) outcomes(yield func(outcome) bool) {
	for i := range r.theirs.count {
		theirs, ours := r.theirs.at(i), r.ours.at(r.theirs.record(i).other)
		billed := r.theirs.paired(i) || theirs.Duration > 0 || theirs.Cost > 0
		if billed && !yield(outcome{r.rules.classify(&ours, &theirs), ours, theirs}) {
			return
		}
	}
	for i := range r.ours.count {
		c := r.ours.at(i)
		inPeriod := r.rules.To == 0 || r.rules.From <= c.Answered && c.Answered < r.rules.To
		if inPeriod && !r.ours.paired(i) && !yield(outcome{finding: OnlyOurs, ours: c}) {
			return
		}
	}
}

// Sums returns the totals for each Finding, in the order of the constants, followed by the grand total.
func (r *Report) Sums() []client.FindingSum {
	sums := make([]client.FindingSum, total+1)
	for f := range total + 1 {
		sums[f].Finding = f.String()
	}
	for o := range r.outcomes {
		for _, s := range [...]*client.FindingSum{&sums[o.finding], &sums[total]} {
			s.Calls++
			s.Ours, s.Theirs, s.Disputed = s.Ours.Plus(o.ours.Cost), s.Theirs.Plus(o.theirs.Cost), s.Disputed.Plus(o.disputed())
		}
	}
	return sums
}

// Differences yields the calls on which the two sides disagree.
func (r *Report) Differences(yield func(client.CallDifference) bool) {
	side := func(c *Call) *client.CallSide {
		if c.Number == 0 {
			return nil
		}
		return &client.CallSide{Number: c.Number, Duration: client.Seconds(c.Duration), Cost: c.Cost}
	}
	for o := range r.outcomes {
		if o.finding == Matched {
			continue
		}
		c := cmp.Or(o.ours, o.theirs)
		d := client.CallDifference{
			Finding: o.finding.String(), Callee: c.Callee, CallID: c.CallID, Disputed: o.disputed(), Ours: side(&o.ours), Theirs: side(&o.theirs),
			Caller: o.theirs.Caller, // not from our CDR, which may hold a number withheld from the carrier
		}
		if c.Answered != 0 {
			d.At.Time = time.UnixMilli(c.Answered).UTC()
		}
		if !yield(d) {
			return
		}
	}
}

// Rows yields a header row and then the differences, formatted for sending to the carrier.
func (r *Report) Rows(yield func([]any) bool) {
	side := func(c *client.CallSide) []any {
		if c == nil {
			return make([]any, 3)
		}
		return []any{strconv.FormatUint(c.Number, 10), tabular.Number(strconv.FormatFloat(c.Duration.Duration().Seconds(), 'f', 3, 64)), tabular.Number(c.Cost.String())}
	}
	if !yield([]any{"Finding", "Time (UTC)", "Caller", "Callee", "Call-ID", "Disputed", "Your Row", "Your Seconds", "Your Cost", "Our CDR", "Our Seconds", "Our Cost"}) {
		return
	}
	for d := range r.Differences {
		at := ""
		if !d.At.IsZero() {
			at = d.At.Format(time.DateTime)
		}
		row := []any{d.Finding, at, d.Caller, d.Callee, d.CallID, tabular.Number(d.Disputed.String())}
		if !yield(append(append(row, side(d.Theirs)...), side(d.Ours)...)) {
			return
		}
	}
}
