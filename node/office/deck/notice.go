package deck

import (
	"iter"
	"slices"

	"tandem/fsm/core"
	"tandem/fsm/rates"
)

// Changes is like [Offer], but lists only the prefixes whose rates differ from the old rates or change later. The old
// rates are those that applied just before the time since. It also returns the number of listed prefixes.
func Changes(old, rows rates.RateChunks, currency string, since core.Instant) (deck iter.Seq[[]any], prefixes int) {
	// Both sides lose their past dates, because a date alone is not a change.
	before := func(yield func(*rates.RateRow) bool) {
		for r := range old.AsOf((since - 1).Time()).From("") {
			if r.From < since {
				r.From, r.Until = 0, 0
				if !yield(r) {
					return
				}
			}
		}
	}
	after := func(yield func(*rates.RateRow) bool) {
		for r := range rows.AsOf(since.Time()).From("") {
			if r.From < since {
				r.From = 0
			}
			if !yield(r) {
				return
			}
		}
	}
	var was, now []rates.RateRow
	for d := range Differences(before, after) {
		was, now, prefixes = append(was, d.Old...), append(now, d.New...), prefixes+1
	}
	known := &Deck{groups: old.Groups}
	for block := range slices.Chunk(was, blockRows) {
		known.blocks = append(known.blocks, rates.PackRates(block))
	}
	for i := range was {
		known.order = append(known.order, entry{place: int32(i)})
	}
	changed := func(yield func(*rates.RateRow) bool) {
		for i := 0; i < len(now) && yield(&now[i]); i++ {
		}
	}
	return Offer(changed, known, currency, since), prefixes
}
