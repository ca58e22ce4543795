package checks

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/data/stats"
	"tandem/node/notify/alarm"
)

// Individual calls often lose money when the customer's and the carrier's billing increments differ, so losses are
// evaluated over a time window.
const (
	lossWindow = 15 * time.Minute
	// LossEvery is how often a node calls [Checker.CheckLosses].
	LossEvery = 20 * time.Second
)

// CheckLosses reports an alarm for each customer and each carrier whose calls made a loss in total during the last
// lossWindow.
func (c *Checker) CheckLosses(ctx context.Context) {
	now := c.Node.LogTime()
	q := stats.Query{To: core.Time(now.Std().Truncate(time.Minute).Add(time.Minute).UnixMicro())}
	q.From = q.To.Add(-lossWindow)
	var found []alarm.Alarm
	for _, q.By = range []stats.Dimension{stats.Carrier, stats.Customer} {
		totals, err := c.Stats.Margins(ctx, q)
		if err != nil {
			c.Logger.Debug("checking for losses failed", "err", err)
			return
		}
		for _, account := range slices.Sorted(maps.Keys(totals)) {
			if sum, currency := c.sumInBase(totals[account], now); sum < 0 {
				found = append(found, alarm.Alarm{
					Subject: account, Text: fmt.Sprintf("made a loss of %s %s on calls in %.0f minutes", -sum, currency, lossWindow.Minutes()),
					Next: "compare prices, increments and exchange rates: tandem report profit --by destination --from 1h --account " + account,
				})
			}
		}
	}
	c.Alarms.Report(alarm.Loss, found...)
}

// sumInBase adds up amounts in different currencies after converting them to the base currency. The sum is 0 if a
// missing exchange rate leaves the amounts in more than one currency.
func (c *Checker) sumInBase(amounts map[string]billing.Amount, at core.Time) (sum billing.Amount, currency string) {
	c.viewCurrent(func(s *fsm.State) {
		for from, amount := range amounts {
			amount, to := s.Rates.InBase(amount, from, at)
			if currency != "" && currency != to {
				sum = 0
				return
			}
			sum, currency = sum.Plus(amount), to
		}
	})
	return sum, currency
}
