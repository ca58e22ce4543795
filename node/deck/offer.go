package deck

import (
	"fmt"
	"iter"
	"strconv"
	"time"

	"tandem/billing"
	"tandem/fsm"
)

// Markup makes selling prices of buying prices.
type Markup struct {
	Percent  billing.Price // on prices and connect fees
	Fixed    billing.Price // on the price of a minute
	Margin   billing.Price // a minute earns at least this
	Decimals int           // of prices, 0 to 9; they are rounded up, so that the margin stays
}

// Apply raises the prices of rows.
func (m Markup) Apply(rows []Row) error {
	if min(m.Percent, m.Fixed, m.Margin) < 0 || max(m.Percent, m.Fixed, m.Margin) > maxPrice || m.Decimals < 0 || m.Decimals > 9 {
		return fmt.Errorf("a markup is from 0 to %s, and has 0 to 9 decimals", maxPrice)
	}
	step := billing.Price(1)
	for range 9 - m.Decimals {
		step *= 10
	}
	for i := range rows {
		r := &rows[i]
		more, ok := billing.Scale(r.Price, m.Percent, 100*billing.Par)
		fee, feeOK := billing.Scale(r.ConnectFee, m.Percent, 100*billing.Par)
		if !ok || !feeOK || more > maxPrice || fee > maxConnectFee {
			return fmt.Errorf("code %s: %s%% more is too much", r.Prefix, m.Percent)
		}
		r.Price = (r.Price + max(more+m.Fixed, m.Margin) + step - 1) / step * step
		r.ConnectFee += fee
	}
	return nil
}

// Offer returns the price list that a customer gets, with its heading. Changes are marked
// against the list that the customer got before, and are dated from since unless they have a later
// date of their own. Both lists are in the order of [Deck.Rows].
func Offer(rows, before []Row, currency string, since fsm.Instant) iter.Seq[[]any] {
	type key struct{ code, period string }
	return func(yield func([]any) bool) {
		known, offered := map[key]*Row{}, map[key]bool{}
		for i := range before {
			if r := &before[i]; !r.Close && r.From <= since && (r.Until == 0 || r.Until > since) {
				known[key{r.Prefix, r.Period}] = r
			}
		}
		more := yield([]any{
			"Destination", "Code", "Rate (" + currency + ")", "Connect Fee", "Increment", "Minimum", "Free Seconds", "Period", "Effective Date", "End Date", "Change",
		})
		for i := 0; more && i < len(rows); i++ {
			r, k := &rows[i], key{rows[i].Prefix, rows[i].Period}
			if r.Until != 0 && r.Until <= since {
				continue
			}
			change, from := changeOf(known[k], r), max(r.From, since)
			if change == unchanged && r.From <= since {
				from = known[k].From
			}
			known[k], offered[k] = r, true
			more = yield(offerCells(r, from, change))
		}
		for i := 0; more && i < len(before); i++ {
			if r, k := &before[i], (key{before[i].Prefix, before[i].Period}); !r.Close && !offered[k] {
				offered[k] = true
				closed := *r
				closed.Until = 0
				more = yield(offerCells(&closed, since, "Deleted"))
			}
		}
	}
}

const unchanged = "Unchanged"

func changeOf(old, r *Row) string {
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

func offerCells(r *Row, from fsm.Instant, change string) []any {
	date := func(i fsm.Instant) string {
		if i == 0 {
			return ""
		}
		return time.Unix(int64(i), 0).UTC().Format(time.RFC3339)
	}
	return []any{
		r.Area, r.Prefix, Number(r.Price.String()), Number(r.ConnectFee.String()), fmt.Sprintf("%d/%d", max(r.First, 1), max(r.Next, 1)),
		Number(strconv.Itoa(int(r.Minimum))), Number(strconv.Itoa(int(r.Free))), r.Period, date(from), date(r.Until), change,
	}
}
