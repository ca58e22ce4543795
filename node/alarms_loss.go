package node

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/node/data/stats"
	"tandem/node/notify/alarm"
)

// Single calls lose money all the time where increments differ, so losses are judged over a while.
const (
	lossWindow = 15 * time.Minute
	lossEvery  = 20 * time.Second
)

// lookForLosses reports customers and vendors whose calls have lately cost more than they brought.
func (n *Node) lookForLosses(ctx context.Context) {
	now := n.LogTime()
	q := stats.Query{To: fsm.Time(now.Std().Truncate(time.Minute).Add(time.Minute).UnixMicro())}
	q.From = q.To.Add(-lossWindow)
	var found []alarm.Alarm
	for _, q.By = range []stats.Dimension{stats.Carrier, stats.Customer} {
		totals, err := n.stats.Margins(ctx, q)
		if err != nil {
			n.log.Debug("losses not looked for", "err", err)
			return
		}
		for _, account := range slices.Sorted(maps.Keys(totals)) {
			if sum, currency := n.sumInBase(totals[account], now); sum < 0 {
				found = append(found, alarm.Alarm{
					Subject: account, Text: fmt.Sprintf("calls have lost %s %s in %.0f minutes", -sum, currency, lossWindow.Minutes()),
					Next: "tandem profit --by destination --from 1h --account " + account,
				})
			}
		}
	}
	n.alarms.Report(alarm.Loss, found...)
}

// sumInBase adds up amounts by currency. It is 0 where an exchange rate for that is missing.
func (n *Node) sumInBase(amounts map[string]billing.Amount, at fsm.Time) (sum billing.Amount, currency string) {
	n.replica.View(func(s *fsm.State) {
		for from, amount := range amounts {
			amount, to := s.InBase(amount, from, at)
			if currency != "" && currency != to {
				sum = 0
				return
			}
			sum, currency = sum.Plus(amount), to
		}
	})
	return sum, currency
}
