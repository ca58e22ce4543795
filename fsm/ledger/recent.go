package ledger

import (
	"time"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// RecentSum adds up amounts in two consecutive periods, so each amount counts for one to two periods.
type RecentSum struct {
	Since             core.Time // start of the current period
	Current, Previous billing.Amount
}

// Fields implements [core.Encodable].
func (r *RecentSum) Fields(c *wire.Codec) {
	wire.Int(c, &r.Since)
	wire.Int(c, &r.Current)
	wire.Int(c, &r.Previous)
}

// At returns the sum without the amounts that have expired by now.
func (r RecentSum) At(now core.Time, period time.Duration) RecentSum {
	switch {
	case now >= r.Since.Add(2*period):
		return RecentSum{Since: now}
	case now >= r.Since.Add(period):
		return RecentSum{Since: r.Since.Add(period), Previous: r.Current}
	}
	return r
}

// Total returns the amounts of both periods.
func (r RecentSum) Total() billing.Amount { return r.Current.Plus(r.Previous) }
