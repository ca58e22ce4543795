package view

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node/client"
	"tandem/node/data/stats"
	"tandem/node/monitor/readiness"
)

// AccountStatus fills in the fields of an account that are not settings, except for the forecast.
func AccountStatus(st *fsm.State, a *ledger.Account, out *client.Account) {
	out.TurnedOff = readiness.TurnedOff(st, a)
	out.Balance = a.Balance.Funds
	out.Reserved = a.Balance.Reserved
	out.Available = a.Balance.Available()
	out.Spent = st.Ledger.SpentToday(a)
	left, capped := a.Headroom()
	if capped {
		out.Available = left
	}
	out.Arrears, out.Live, out.CallsTotal, out.Created = a.Arrears, a.Live, a.CallsTotal, Time(a.Created)
	out.Gift, out.Invoiced, out.Overdue = a.Balance.Gift, st.Invoices.OpenAmount(a.ID), a.Overdue
	out.IsCard = st.Cards.OfAccount(a.ID) != nil
	switch {
	case a.Locked, a.Overdue:
		out.State = "locked"
	case a.Expired(st.At()):
		out.State = "expired"
	case canRunOut(a) && out.Available.Plus(out.Reserved) <= 0:
		out.State = "empty"
	case readiness.StoppingReseller(st, a) != nil:
		out.State, out.ResellerLock = "locked", true
	case st.Ledger.LevelOf(a) >= ledger.BalanceLow:
		out.State = "low"
	default:
		out.State = "active"
	}
}

// canRunOut reports whether an account's calls stop when its money is used up.
func canRunOut(a *ledger.Account) bool {
	_, capped := a.Headroom()
	return capped || a.Type == ledger.Customer && !a.AllowDebt
}

const (
	forecastDays = 7
	day          = 24 * time.Hour
	// forecastAge is how long the spending totals of past days are cached. The totals change only at midnight, or while
	// a node is catching up.
	forecastAge = 5 * time.Minute
)

// Forecast estimates how long the money of each account will last. The zero value is ready for concurrent use.
type Forecast struct {
	due  atomic.Int64 // the log time of the next refresh
	past atomic.Pointer[pastSpending]
}

type pastSpending struct {
	until     core.Time
	byAccount map[string]billing.Amount // keyed by ledger account, such as "customer:acme"
}

// Refresh reloads the cost of each account's calls in the last seven complete UTC days. It does nothing if the costs
// were loaded recently. After an error, the previous costs stay in use.
func (f *Forecast) Refresh(ctx context.Context, sums *stats.Store, now core.Time) error {
	if due := f.due.Load(); int64(now) < due || !f.due.CompareAndSwap(due, int64(now.Add(forecastAge))) {
		return nil
	}
	past := pastSpending{core.Time(now.Std().Truncate(day).UnixMicro()), map[string]billing.Amount{}}
	q := stats.Query{From: past.until.Add(-forecastDays * day), To: past.until, By: stats.Movement, Where: stats.Book, EveryName: true}
	err := sums.Each(context.WithoutCancel(ctx), q, func(k stats.Key, t *stats.Totals) {
		if k.Name != stats.CallCharges && k.Name != stats.CallTaxes {
			return
		}
		cost := t.Amount(stats.Charge)
		if strings.HasPrefix(k.Selected, "customer:") { // calls lower a customer's balance, and raise a carrier's
			cost = -cost
		}
		past.byAccount[k.Selected] = past.byAccount[k.Selected].Plus(cost)
	})
	if err == nil {
		f.past.Store(&past)
	}
	return err
}

// Show sets out.DaysLeft, an estimate of how many days the account's money will last. The assumed daily cost is the
// average of the last seven days, or today's spending if that is higher. [AccountStatus] must have filled in out first.
func (f *Forecast) Show(st *fsm.State, a *ledger.Account, out *client.Account) {
	var cost billing.Amount
	var period time.Duration
	if past := f.past.Load(); past != nil && a.Created < past.until {
		cost, period = past.byAccount[a.Type.String()+":"+a.ID], min(past.until.Sub(a.Created), forecastDays*day)
	}
	if a.Type == ledger.Customer && period < forecastDays*day { // a new customer's short history includes today
		zone := st.Params().Zone
		cost, period = cost.Plus(out.Spent), period+st.At().Sub(max(a.Created, zone.Midnight(zone.Day(st.At()))))
	}
	daily := max(perDay(cost, period), float64(out.Spent))
	if daily > 0 && canRunOut(a) {
		out.DaysLeft = new(int64(float64(max(out.Available.Plus(out.Reserved), 0)) / daily))
	}
}

// perDay scales the cost of a period to 24 hours. A period counts as at least an hour, because the first few calls of a
// new account say little about its day.
func perDay(cost billing.Amount, period time.Duration) float64 {
	return float64(cost) * day.Hours() / max(period.Hours(), 1)
}
