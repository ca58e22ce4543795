package deck

import (
	"cmp"
	"fmt"
	"iter"
	"sort"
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
	if r.Kind == rates.KindSurcharge { // the price that it is added to already has the fixed markup and the margin
		m.Fixed, m.Margin = 0, 0
	}
	r.Price = (r.Price + max(more+m.Fixed, m.Margin) + step - 1) / step * step
	r.Sections = r.Sections.Marked(m.Percent, m.Fixed, m.Margin)
	r.ConnectFee += fee
	return r, ok && feeOK && more <= maxPrice && fee <= maxConnectFee
}

// Offer returns the rows of a rate deck for a customer, starting with the header row. A "Change" column compares each
// row with the given previous deck. Changes take effect at the given time, unless a row has a later effective date.
func Offer(rows iter.Seq[*rates.RateRow], before *Deck, currency string, since core.Instant) iter.Seq[[]any] {
	return func(yield func([]any) bool) {
		header := []any{
			"Destination", "Code", "Rate (" + currency + ")", "Connect Fee", "Increment", "Minimum", "Free Seconds", "Period", "Effective Date", "End Date", "Change",
			"Sections", "Rate Kind", classTitle, "Origin Prefixes",
		}
		if !HasTerms(rows) && !HasTerms(before.rows) {
			header = header[:plainOfferColumns]
		}
		if !yield(header) {
			return
		}
		defined := Defined{}
		offerCells := func(r *rates.RateRow, from core.Instant, change string) []any {
			t := defined.Terms(r)
			return append(offerCells(r, from, change), t.Sections, t.Kind, t.Class, t.Origins)[:len(header)]
		}
		old := previousList{deck: before, since: since}
		var known *rates.RateRow
		for r, final := range finals(rows) {
			if r.Until != 0 && r.Until <= since {
				continue
			}
			if known == nil || byCodeAndPeriod(known, r) != 0 {
				known = old.advance(r)
			}
			change, from := changeOf(known, r), max(r.From, since)
			if known == nil && r.Class != "" && before.Len() > 0 {
				change = before.changeOfNewClass(r)
			}
			if change == unchanged && r.From <= since {
				from = known.From
			}
			if change == unchanged && final && r.Until != 0 && known.Until != r.Until {
				change = "Deleted" // on its end date
			}
			known = new(*r)
			if !yield(offerCells(r, from, change)) {
				return
			}
		}
		old.advance(nil)
		for _, i := range old.deleted {
			r := before.Row(i).RateRow
			r.Until, r.Origins = 0, ""
			if !yield(offerCells(&r, since, "Deleted")) {
				return
			}
		}
	}
}

// finals yields each row, and whether it is the last row of its prefix, class and period.
func finals(rows iter.Seq[*rates.RateRow]) iter.Seq2[*rates.RateRow, bool] {
	return func(yield func(*rates.RateRow, bool) bool) {
		var held rates.RateRow
		holds := false
		for r := range rows {
			if holds && !yield(&held, byCodeAndPeriod(&held, r) != 0) {
				return
			}
			held, holds = *r, true
		}
		if holds {
			yield(&held, true)
		}
	}
}

func byCodeAndPeriod(a, b *rates.RateRow) int {
	return cmp.Or(cmp.Compare(a.Prefix, b.Prefix), cmp.Compare(a.Class, b.Class), cmp.Compare(a.Period, b.Period))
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

// changeOfNewClass describes a row whose class is new for its prefix, by comparing it with what its callers paid under
// the deck d.
func (d *Deck) changeOfNewClass(r *rates.RateRow) string {
	var was []rates.RateRow
	for i := sort.Search(d.Len(), func(i int) bool { return d.code(d.order[i]) >= r.Prefix }); i < d.Len() && d.code(d.order[i]) == r.Prefix; i++ {
		if row := d.Row(i); !row.Close {
			was = append(was, row.RateRow)
		}
	}
	if old, priced := rates.Payable(was, r.Class, last); r.Kind == rates.KindSurcharge && r.Price > 0 || priced && r.IsIncrease(&old) {
		return "Increase"
	}
	return "New"
}

const unchanged = "Unchanged"

func changeOf(old, r *rates.RateRow) string {
	switch {
	case old == nil:
		return "New"
	case (r.Kind == rates.KindLocked) != (old.Kind == rates.KindLocked): // the price of a locked row means nothing
		return "Changed"
	case r.IsIncrease(old), r.ConnectFee > old.ConnectFee, r.Kind == rates.KindSurcharge && old.Kind == rates.KindPrice:
		return "Increase"
	case old.IsIncrease(r) && r.First <= old.First && r.Next <= old.Next && r.Minimum <= old.Minimum && r.Free >= old.Free:
		return "Decrease"
	case r.ConnectFee != old.ConnectFee || r.First != old.First || r.Next != old.Next || r.Minimum != old.Minimum || r.Free != old.Free,
		r.Sections != old.Sections, r.Kind != old.Kind:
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
	increments := fmt.Sprintf("%d/%d", max(r.First, 1), max(r.Next, 1))
	if r.Kind == rates.KindSurcharge && r.First == 0 {
		increments = ""
	}
	return []any{
		r.Area, r.Prefix, tabular.Number(r.Price.String()), tabular.Number(r.ConnectFee.String()), increments,
		tabular.Number(strconv.Itoa(int(r.Minimum))), tabular.Number(strconv.Itoa(int(r.Free))), r.Period, date(from), date(r.Until), change,
	}
}
