package api

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/billing"
	"tandem/fsm"
	"tandem/node/api/client"
	"tandem/node/cdr"
)

// maxProfitRows bounds a report, which is held in memory.
const maxProfitRows = 100_000

func (s *server) addProfit(api huma.API) {
	huma.Register(api, tagged("cdrs", operation(api, http.MethodGet, "/profit", "report-profit",
		"Sum up revenue, cost and profit of calls from their records")), s.profit)
}

type reportProfit struct {
	Reading
	By      string    `query:"by" enum:"customer,vendor,destination,day" default:"customer" doc:"Days are those of TIME_ZONE"`
	From    time.Time `query:"from" doc:"Ended then or later; absent: 24 hours ago"`
	To      time.Time `query:"to" doc:"Ended before"`
	Account string    `query:"account" maxLength:"64" doc:"Only the calls of this client, agent or vendor"`
	Agent   string    `query:"agent" maxLength:"64" doc:"The profit of this agent in place of ours"`
}

// profitReport is a report while it is being added up.
type profitReport struct {
	*reportProfit
	state State
	zone  fsm.Zone
	rows  map[[2]string]*client.Profit // by name and currency
}

func (s *server) profit(ctx context.Context, in *reportProfit) (*page[client.Profit], error) {
	if in.Agent != "" && (in.By == "vendor" || in.Account != "") {
		return nil, badField("query.agent", in.Agent, "an agent's profit is of its whole branch, and it has no vendors")
	}
	report := profitReport{reportProfit: in, state: s.cfg.State, rows: map[[2]string]*client.Profit{}}
	q := cdr.Query{From: logTime(client.Time{Time: in.From}), To: logTime(client.Time{Time: in.To}), Account: cmp.Or(in.Agent, in.Account)}
	var index uint64
	var counts fsm.Counts
	s.cfg.State.View(func(st *fsm.State) {
		index, counts, report.zone = st.Index(), st.Counts(), st.Params().Zone
		q.From = cmp.Or(q.From, st.At().Add(-24*time.Hour))
	})
	if err := s.cfg.CDRs.Settled(ctx, q, report.count); errors.Is(err, errManyRows) {
		return nil, badField("query.by", in.By, "makes more than %d rows", maxProfitRows).hint("ask for less time, or for one account")
	} else if err != nil {
		return nil, s.unavailable(err)
	}
	out := listed(ctx, report.sorted(), "", index)
	gaps, _ := s.cfg.CDRs.Missing(counts.CDRs, counts.Transfers)
	out.Body.Partial = len(gaps) > 0
	return out, nil
}

// profitOf returns the profit of one call: in its own currency, if the vendor has the same.
func (s *server) profitOf(r *fsm.CDR) (profit billing.Amount, currency string) {
	if r.Cost == 0 || r.CostCurrency == r.Currency {
		return r.Revenue() - r.Cost, r.Currency
	}
	s.cfg.State.View(func(st *fsm.State) {
		revenue, sold := st.InBase(r.Revenue(), r.Currency, r.Ended)
		if cost, bought := st.InBase(r.Cost, r.CostCurrency, r.Ended); bought == sold {
			profit, currency = revenue-cost, sold
		}
	})
	return profit, currency
}

var errManyRows = errors.New("too many rows")

func (p *profitReport) count(r *fsm.CDR, sign int) error {
	revenue, cost, involved := r.Margin(p.Agent)
	sold, bought := r.Currency, r.Currency
	if p.Agent == "" {
		p.state.View(func(st *fsm.State) {
			revenue, sold = st.InBase(revenue, r.Currency, r.Ended)
			cost, bought = st.InBase(r.Cost, cmp.Or(r.CostCurrency, r.Currency), r.Ended)
		})
	} else if !involved {
		return nil // a call of its own
	}
	name := p.nameOf(r)
	row := p.row(name, sold)
	row.Calls += sign
	row.Talk += client.Seconds(r.Duration) * client.Seconds(sign)
	row.Revenue += revenue * billing.Amount(sign)
	p.row(name, bought).Cost += cost * billing.Amount(sign)
	if len(p.rows) > maxProfitRows {
		return errManyRows
	}
	return nil
}

func (p *profitReport) nameOf(r *fsm.CDR) string {
	switch p.By {
	case "vendor":
		return r.Vendor
	case "destination":
		return cmp.Or(r.Area, r.RatePrefix)
	case "day":
		return r.Filed().Add(p.zone.At(r.Filed())).Std().Format(time.DateOnly)
	}
	return r.Buyer(p.Agent)
}

func (p *profitReport) row(name, currency string) *client.Profit {
	key := [2]string{name, currency}
	if p.rows[key] == nil {
		p.rows[key] = &client.Profit{Name: name, Currency: currency}
	}
	return p.rows[key]
}

// sorted returns days in their order, and everything else with the worst first.
func (p *profitReport) sorted() (rows []client.Profit) {
	for _, row := range p.rows {
		row.Profit = row.Revenue - row.Cost
		rows = append(rows, *row)
	}
	slices.SortFunc(rows, func(a, b client.Profit) int {
		if p.By != "day" && a.Profit != b.Profit {
			return cmp.Compare(a.Profit, b.Profit)
		}
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Currency, b.Currency))
	})
	return rows
}
