package deck

import (
	"cmp"
	"fmt"
	"iter"
	"strconv"
	"time"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/rates"
	"tandem/node/office/tabular"
)

// Markup derives selling prices from buying prices.
type Markup struct {
	Percent  billing.Price // added to prices and connect fees
	Fixed    billing.Price // added to the price per minute
	Margin   billing.Price // minimum margin per minute
	Decimals int           // 0 to 9; prices are rounded up to preserve the margin
}

// Apply returns the rate rows with the markup added to their prices. It checks all rows first, and returns an error if
// the markup is out of range or makes a price too high.
func (m Markup) Apply(rows iter.Seq[*rates.RateRow]) (iter.Seq[*rates.RateRow], error) {
	if min(m.Percent, m.Fixed, m.Margin) < 0 || max(m.Percent, m.Fixed, m.Margin) > maxPrice || m.Decimals < 0 || m.Decimals > 9 {
		return nil, fmt.Errorf("a markup must be between 0 and %s, and is rounded to 0 to 9 decimals", maxPrice)
	}
	for r := range rows {
		if _, ok := m.raise(*r); !ok {
			return nil, fmt.Errorf("prefix %s: a markup of %s%% makes the price too high", r.Prefix, m.Percent)
		}
	}
	return func(yield func(*rates.RateRow) bool) {
		var raised rates.RateRow
		for r := range rows {
			if raised, _ = m.raise(*r); !yield(&raised) {
				return
			}
		}
	}, nil
}

func (m Markup) raise(r rates.RateRow) (rates.RateRow, bool) {
	step := billing.Price(1)
	for range 9 - m.Decimals {
		step *= 10
	}
	more, ok := billing.Scale(r.Price, m.Percent, 100*billing.Par)
	fee, feeOK := billing.Scale(r.ConnectFee, m.Percent, 100*billing.Par)
	r.Price = (r.Price + max(more+m.Fixed, m.Margin) + step - 1) / step * step
	r.ConnectFee += fee
	return r, ok && feeOK && more <= maxPrice && fee <= maxConnectFee
}

// Offer returns the rows of a rate deck for a customer, starting with the header row. A "Change" column compares each
// row with the given previous deck. Changes take effect at the given time, unless a row has a later effective date.
func Offer(rows iter.Seq[*rates.RateRow], before *Deck, currency string, since core.Instant) iter.Seq[[]any] {
	return func(yield func([]any) bool) {
		if !yield([]any{
			"Destination", "Code", "Rate (" + currency + ")", "Connect Fee", "Increment", "Minimum", "Free Seconds", "Period", "Effective Date", "End Date", "Change",
		}) {
			return
		}
		old := previousList{deck: before, since: since}
		var known *rates.RateRow
		for r := range rows {
			if r.Until != 0 && r.Until <= since {
				continue
			}
			if known == nil || byCodeAndPeriod(known, r) != 0 {
				known = old.advance(r)
			}
			change, from := changeOf(known, r), max(r.From, since)
			if change == unchanged && r.From <= since {
				from = known.From
			}
			if known = new(*r); !yield(offerCells(r, from, change)) {
				return
			}
		}
		old.advance(nil)
		for _, i := range old.deleted {
			r := before.Row(i).RateRow
			if r.Until = 0; !yield(offerCells(&r, since, "Deleted")) {
				return
			}
		}
	}
}

func byCodeAndPeriod(a, b *rates.RateRow) int {
	return cmp.Or(cmp.Compare(a.Prefix, b.Prefix), cmp.Compare(a.Period, b.Period))
}

// previousList is a cursor in the customer's previous rate deck, which is read in step with the new deck.
type previousList struct {
	deck    *Deck
	since   core.Instant
	at      int
	deleted []int // one row index per prefix and period missing from the new deck
}

// advance moves through the customer's previous rate deck, up to and including the rows with the same prefix and period
// as the given row. It returns the old rate for that prefix and period, or nil if there was none. If the given row is
// nil, advance moves to the end of the deck.
func (l *previousList) advance(to *rates.RateRow) (known *rates.RateRow) {
	var last rates.RateRow // the row most recently added to deleted
	for ; l.at < l.deck.Len(); l.at++ {
		r, order := l.deck.Row(l.at), -1
		if to != nil {
			order = byCodeAndPeriod(&r.RateRow, to)
		}
		switch {
		case order > 0:
			return known
		case r.Close:
		case order < 0 && byCodeAndPeriod(&r.RateRow, &last) != 0:
			l.deleted, last = append(l.deleted, l.at), r.RateRow
		case order == 0 && r.From <= l.since && (r.Until == 0 || r.Until > l.since):
			known = new(r.RateRow)
		}
	}
	return known
}

const unchanged = "Unchanged"

func changeOf(old, r *rates.RateRow) string {
	switch {
	case old == nil:
		return "New"
	case r.Price > old.Price:
		return "Increase"
	case r.Price < old.Price:
		return "Decrease"
	case r.ConnectFee != old.ConnectFee || r.First != old.First || r.Next != old.Next || r.Minimum != old.Minimum || r.Free != old.Free:
		return "Changed"
	}
	return unchanged
}

func offerCells(r *rates.RateRow, from core.Instant, change string) []any {
	date := func(i core.Instant) string {
		if i == 0 {
			return ""
		}
		return time.Unix(int64(i), 0).UTC().Format(time.RFC3339)
	}
	return []any{
		r.Area, r.Prefix, tabular.Number(r.Price.String()), tabular.Number(r.ConnectFee.String()), fmt.Sprintf("%d/%d", max(r.First, 1), max(r.Next, 1)),
		tabular.Number(strconv.Itoa(int(r.Minimum))), tabular.Number(strconv.Itoa(int(r.Free))), r.Period, date(from), date(r.Until), change,
	}
}
