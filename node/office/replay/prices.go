package replay

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/number"
	"tandem/fsm/rates"
	"tandem/fsm/table"
	"tandem/node/client"
	"tandem/node/data/cdr"
)

// resellerTime limits the preview of a reseller's deck, because all tenants share one queue for uploads. The result then
// covers the newest calls, and comes with [context.DeadlineExceeded].
const resellerTime = 5 * time.Second

// Traffic selects the answered calls of a period. If a method returns an error for which [cdr.Incomplete] is true, its
// result covers the available calls.
type Traffic struct {
	View     func(func(*fsm.State))
	CDRs     *cdr.Store
	From, To core.Time // 0 means no bound
	Account  string    // only the calls of this customer, reseller or carrier
}

// each calls visit for the newest CDR of each answered call. It also reads the amendments without an answer,
// because they may replace the CDR of an answered call.
func (t Traffic) each(ctx context.Context, visit func(*fsm.State, rates.Replay, *cdrs.CDR)) error {
	q := cdr.Query{From: t.From, To: t.To, Account: t.Account, AnsweredOrAmending: true, Progress: cdr.Progress(ctx)}
	amended := map[uint64]bool{} // the original CDRs that the scan has yet to reach
	return t.CDRs.ScanBatches(ctx, q, func(batch []cdrs.CDR) error {
		t.View(func(st *fsm.State) {
			prices := st.Rates.Replay()
			for i := range batch {
				r := &batch[i]
				if r.Answered != 0 && !amended[cmp.Or(r.Amends, r.Seq)] {
					visit(st, prices, r)
				}
				if delete(amended, r.Seq); r.Amends != 0 {
					amended[r.Amends] = true
				}
			}
		})
		return nil
	})
}

// queryOf returns the numbers by which a call was priced. A CDR does not record which form of the callee was looked up,
// so it takes the first form that starts with the prefix of the call's rate.
func queryOf(st *fsm.State, r *cdrs.CDR, prefix, caller string) rates.Query {
	to := st.Calls.DestinationOf(r)
	q, sent := rates.QueryFor(to, caller), calls.PricedForm(r.SentCallee, to.Emergency())
	for _, n := range []string{r.Destination().Steered(), r.Destination().Routed(), r.Callee, sent, r.RawCallee} {
		if strings.HasPrefix(n, prefix) {
			return q.To(number.Plain(n))
		}
	}
	return q
}

// carrierQuery returns the numbers by which the call's own carrier priced the call. A CDR does not record whether the
// caller asked for privacy, so the call counts as anonymous if only that explains the class that was charged.
func carrierQuery(st *fsm.State, prices rates.Replay, r *cdrs.CDR) rates.Query {
	anonymous, profile := queryOf(st, r, r.CostPrefix, ""), new(directory.Profile)
	if n := r.EmergencyBought(); n != "" {
		anonymous = anonymous.To(number.Plain(n))
	}
	if r.CostRate.Class == rates.InvalidCaller {
		return anonymous
	}
	if g := st.Directory.FindRoutingGateway(r.RoutingGateway); g != nil {
		profile = &g.Profile
	}
	q := anonymous
	q.Caller, q.Asserted = directory.Presentation{}.Received(profile, r.Caller, cmp.Or(r.SentCaller, r.Caller))
	explains := func(q rates.Query) bool {
		p, ok := prices.Price(st.Ledger.FindAccount(r.Carrier).RateTable, nil, q, r.Answered)
		return ok && p.Version == r.CostVersion && p.Rate.Class == r.CostRate.Class
	}
	if st.Rates.HasClasses() && st.Ledger.FindAccount(r.Carrier) != nil && !explains(q) && explains(anonymous) {
		return anonymous
	}
	return q
}

// Impact calculates what the calls that used a rate table would cost with a draft of that table. It returns nil if no
// call used the table.
func (t Traffic) Impact(ctx context.Context, id string, draft *rates.Draft) (*client.Impact, error) {
	out, owner := &client.Impact{Totals: []client.Earnings{}}, ""
	t.View(func(st *fsm.State) {
		table, _ := st.Rates.RateTable(id)
		owner = table.Reseller
	})
	if t.Account = owner; owner != "" {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, resellerTime)
		defer cancel()
	}
	err := t.each(ctx, func(st *fsm.State, prices rates.Replay, r *cdrs.CDR) {
		again, used, priced := reprice(st, prices, r, id, func(q rates.Query) (rates.Priced, bool) { return prices.Price(id, draft, q, r.Answered) })
		if _, _, involved := r.Margin(owner); !used || owner != "" && !involved {
			return
		}
		if !priced {
			out.Unpriced++
			return
		}
		out.Calls++
		add := func(amount billing.Amount, currency string, to func(*client.Earnings) *billing.Amount) {
			amount, currency = st.Rates.InBase(amount, cmp.Or(currency, r.Currency), r.Answered)
			i := slices.IndexFunc(out.Totals, func(e client.Earnings) bool { return e.Currency == currency })
			if i < 0 {
				i, out.Totals = len(out.Totals), append(out.Totals, client.Earnings{Currency: currency})
			}
			*to(&out.Totals[i]) = to(&out.Totals[i]).Plus(amount)
		}
		revenue, cost, _ := r.Margin(owner)
		newRevenue, newCost, _ := again.Margin(owner)
		costCurrency := r.Currency
		if owner == "" {
			cost, newCost, costCurrency = r.Cost, again.Cost, r.CostCurrency
		}
		add(revenue, r.Currency, func(e *client.Earnings) *billing.Amount { return &e.Revenue })
		add(newRevenue, r.Currency, func(e *client.Earnings) *billing.Amount { return &e.NewRevenue })
		add(cost, costCurrency, func(e *client.Earnings) *billing.Amount { return &e.Cost })
		add(newCost, costCurrency, func(e *client.Earnings) *billing.Amount { return &e.NewCost })
		if owner == "" && r.CostUnknown { // such a call has no margin
			add(-revenue, r.Currency, func(e *client.Earnings) *billing.Amount { return &e.Margin })
			add(-newRevenue, r.Currency, func(e *client.Earnings) *billing.Amount { return &e.NewMargin })
			add(newCost, costCurrency, func(e *client.Earnings) *billing.Amount { return &e.NewMargin })
		}
	})
	if err != nil && !cdr.Incomplete(err) && !errors.Is(err, context.DeadlineExceeded) || out.Calls+out.Unpriced == 0 {
		return nil, err
	}
	for i := range out.Totals {
		e := &out.Totals[i]
		e.Margin, e.NewMargin = e.Margin+e.Revenue-e.Cost, e.NewMargin+e.NewRevenue-e.NewCost
	}
	return out, err
}

// reprice returns a call with its fees and cost recalculated, taking the rates of one table from the given function. It
// also reports whether the call uses that table, and whether the function has a rate for each use.
func reprice(st *fsm.State, prices rates.Replay, r *cdrs.CDR, table string, price func(rates.Query) (rates.Priced, bool)) (again cdrs.CDR, used, priced bool) {
	again, priced = *r, true
	rate := func(q rates.Query) billing.Rate {
		p, ok := price(q)
		used, priced = true, priced && (ok || q.ShortEmergency())
		return p.Rate
	}
	uses := func(account string) bool {
		a := st.Ledger.FindAccount(account)
		return a != nil && a.RateTable == table
	}
	paid := r.Relayed()
	if r.RateTable == table {
		again.Rate = rate(queryOf(st, r, r.RatePrefix, r.Caller))
		again.Fee = again.Cover().Cost(paid)
	}
	again.Resellers = billing.Resell(again.Fee, r.Resellers, func(i int) billing.Amount {
		if h := &r.Resellers[i]; uses(h.Account) {
			return rate(queryOf(st, r, h.Prefix, r.Caller)).Cost(paid)
		}
		return r.Resellers[i].Fee
	})
	if r.CostVersion != 0 && uses(r.Carrier) {
		again.Cost = rate(carrierQuery(st, prices, r)).Cost(r.CarrierTime())
	}
	return again, used, priced
}

// Volume is an amount of traffic with its cost, in the currency of a [Comparison].
type Volume struct {
	Calls int
	Talk  time.Duration
	Paid  billing.Amount // what the calls have cost
	Cost  billing.Amount // in an offer: what the calls would cost at the carrier's current rates
}

func (v *Volume) add(r *cdrs.CDR, paid, cost billing.Amount) {
	v.Calls, v.Talk, v.Paid, v.Cost = v.Calls+1, v.Talk+r.Duration, v.Paid.Plus(paid), v.Cost.Plus(cost)
}

// Market holds the calls to one destination, and each carrier's offer for the calls for which it has a rate.
type Market struct {
	Volume
	Offers map[string]*Volume // by carrier
}

// Comparison holds what each carrier would charge for past calls.
type Comparison struct {
	Currency     string
	Destinations map[string]*Market
	Unconverted  []string // the currencies of carriers that were left out, because they have no exchange rate
}

// Compare prices each call that a carrier has completed at the current rates of all carriers. If destination is not
// empty, it uses only the calls to that destination. The amounts are in the carriers' currency if all carriers use the
// same currency, and otherwise in the base currency.
func (t Traffic) Compare(ctx context.Context, destination string) (c Comparison, err error) {
	c.Destinations = map[string]*Market{}
	carriers := t.carriers()
	t.View(func(st *fsm.State) { c.Currency = st.Params().BaseCurrency })
	if len(carriers) > 0 && !slices.ContainsFunc(carriers, func(a ledger.Account) bool { return a.Currency != carriers[0].Currency }) {
		c.Currency = carriers[0].Currency
	}
	err = t.each(ctx, func(st *fsm.State, prices rates.Replay, r *cdrs.CDR) {
		convert := func(amount billing.Amount, currency string) (billing.Amount, bool) {
			if currency != c.Currency {
				amount, currency = st.Rates.InBase(amount, currency, st.At())
			}
			if currency != c.Currency && !slices.Contains(c.Unconverted, currency) {
				c.Unconverted = append(c.Unconverted, currency)
			}
			return amount, currency == c.Currency
		}
		name := cmp.Or(r.Area, r.AreaName, r.RatePrefix) // the name that the other reports use
		if r.CostVersion == 0 || destination != "" && name != destination {
			return
		}
		paid, ok := convert(r.Cost, r.CostCurrency)
		if !ok {
			return
		}
		m := cmp.Or(c.Destinations[name], &Market{Offers: map[string]*Volume{}})
		c.Destinations[name] = m
		m.add(r, paid, 0)
		q := carrierQuery(st, prices, r)
		for i := range carriers {
			a := &carriers[i]
			if p, priced := prices.Price(a.RateTable, nil, q, r.Answered); priced {
				if cost, ok := convert(p.Rate.Cost(r.Duration+r.Unsold), a.Currency); ok {
					m.Offers[a.ID] = cmp.Or(m.Offers[a.ID], new(Volume))
					m.Offers[a.ID].add(r, paid, cost)
				}
			}
		}
	})
	return c, err
}

// carriers returns the carriers that have a rate table.
func (t Traffic) carriers() (all []ledger.Account) {
	for after, more := "", true; more; {
		t.View(func(st *fsm.State) {
			page := st.Ledger.Accounts(after, table.MaxPage)
			for _, a := range page {
				after = a.ID
				if a.Type == ledger.Carrier && a.RateTable != "" {
					all = append(all, a)
				}
			}
			more = len(page) > 0
		})
	}
	return all
}
