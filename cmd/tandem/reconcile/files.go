package reconcile

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"tandem/node/api/client"
	"tandem/node/deck"
)

// Theirs makes a call of a row of the carrier's file.
func Theirs(c deck.Call) *Call {
	at := max(c.At.UnixMilli(), 0)
	return &Call{
		Number: uint64(c.Row), CallID: strings.Clone(c.CallID), Caller: Digits(c.Caller), Callee: Digits(c.Callee),
		Started: at, Answered: at, Duration: c.Duration, Billed: c.Duration, Cost: c.Cost,
	}
}

// Ours makes a call of our record. The carrier may list the callee without a prefix that we send.
func Ours(c client.CarriedCall, prefix string) *Call {
	return &Call{
		Number: c.CDR, CallID: c.CallID, Caller: Digits(c.Caller), Callee: Digits(strings.TrimPrefix(c.Callee, prefix)),
		Started: c.Started.UnixMilli(), Answered: c.Answered.UnixMilli(), Duration: c.Duration.Duration(), Billed: c.Billed.Duration(), Cost: c.Cost,
	}
}

// Rows yields the differences as the carrier gets them, below a heading.
func (r *Report) Rows(yield func([]any) bool) {
	side := func(c *Call) []any {
		if c == nil {
			return make([]any, 3)
		}
		return []any{strconv.FormatUint(c.Number, 10), deck.Number(strconv.FormatFloat(c.Duration.Seconds(), 'f', 3, 64)), deck.Number(c.Cost.String())}
	}
	more := yield([]any{"Finding", "Time (UTC)", "Caller", "Callee", "Call-ID", "Disputed", "Your Row", "Your Seconds", "Your Cost", "Our CDR", "Our Seconds", "Our Cost"})
	for i := 0; more && i < len(r.Differences); i++ {
		d := &r.Differences[i]
		c, at := cmp.Or(d.Ours, d.Theirs), ""
		if c.Answered != 0 {
			at = time.UnixMilli(c.Answered).UTC().Format(time.DateTime)
		}
		caller := cmp.Or(d.Theirs, &Call{}).Caller // our record has it even where it was withheld from the vendor
		row := []any{d.Finding.String(), at, caller, c.Callee, c.CallID, deck.Number(d.Disputed.String())}
		more = yield(append(append(row, side(d.Theirs)...), side(d.Ours)...))
	}
}
