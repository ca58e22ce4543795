package api

import (
	"cmp"
	"context"
	"maps"
	"math"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/data/stats"
)

func (s *server) addTraffic(api huma.API) {
	op := openapi.Tagged("cdrs", openapi.Operation(api, http.MethodGet, "/traffic", "list-traffic", "Summarize traffic: ASR, ACD, PDD, end causes and money"))
	op.Description = "A call is counted in the minute in which its CDR was written, about five seconds after the call ended."
	openapi.Register(api, op, s.traffic)
}

type trafficQuery struct {
	Reading
	TrafficFilter
}

func (s *server) traffic(ctx context.Context, in *trafficQuery) (*page[client.Traffic], error) {
	if err := in.check(); err != nil {
		return nil, err
	}
	var index uint64
	var counts fsm.Counts
	var at time.Time
	s.cfg.State.View(func(st *fsm.State) { index, counts, at = st.Index(), st.Counts(), st.At().Std() })
	items, err := in.sum(ctx, s.cfg.Stats, s.visibleSince(ctx, in.Name), at)
	if err != nil {
		return nil, s.reportProblem(err)
	}
	out := listed(ctx, items, "", index)
	gaps, _ := s.cfg.CDRs.Missing(counts.CDRs, counts.Transfers)
	out.Body.Partial = len(gaps) > 0 || s.cfg.Stats.Behind()
	return out, nil
}

// maxTrafficSteps is the maximum number of time steps in a response. It allows one week in steps of one minute.
const maxTrafficSteps = 7 * 24 * 60

// TrafficFilter holds the query parameters that select traffic.
type TrafficFilter struct {
	Minutes int       `query:"minutes" minimum:"1" maximum:"2635200" default:"60" doc:"Length of the period, including its last minute"`
	To      time.Time `query:"to" doc:"End of the period; default: now"`
	Step    int       `query:"step" minimum:"0" maximum:"1440" doc:"Minutes per item; 0 returns one item for the whole period"`
	By      string    `query:"by" enum:"account,carrier,mapping_gateway,routing_gateway" doc:"How to group the calls; default: all calls together"`
	Name    string    `query:"name" maxLength:"64" doc:"Only this account or gateway; default: one item for each"`
	Top     int       `query:"top" minimum:"0" doc:"Only this many accounts or gateways, those with the most attempts; 0 returns all"`
}

var trafficDimensions = map[string]stats.Dimension{"account": stats.Customer, "carrier": stats.Carrier, "mapping_gateway": stats.MappingGateway, "routing_gateway": stats.Gateway}

// check returns an error if the query parameters are inconsistent.
func (in *TrafficFilter) check() error {
	switch {
	case in.Step != 0 && in.By != "" && in.Name == "":
		return problem.BadField("query.step", strconv.Itoa(in.Step), "needs a single %s, but no name was given", in.By).WithHint(`set the parameter "name" to one account or gateway, or omit the parameter "step"`)
	case in.Step != 0 && in.Minutes > maxTrafficSteps*in.Step:
		return problem.BadField("query.step", strconv.Itoa(in.Step), "gives more than %d items", maxTrafficSteps).WithHint("use a longer step or a shorter period")
	case !in.To.IsZero() && in.To.Year() < 2000:
		return problem.BadField("query.to", in.To.Format(time.RFC3339), "is before the year 2000")
	}
	return nil
}

// sum returns the traffic totals, ordered by name and time. The argument since is the earliest time that is counted.
func (in *TrafficFilter) sum(ctx context.Context, store *stats.Store, since core.Time, now time.Time) ([]client.Traffic, error) {
	last := now
	if !in.To.IsZero() && !in.To.After(now) {
		last = in.To.Add(-1)
	}
	minutes := cmp.Or(in.Step, in.Minutes)
	step, steps := time.Duration(minutes)*time.Minute, (in.Minutes+minutes-1)/minutes
	grid := time.Duration(max(in.Step, 1)) * time.Minute // steps of an hour are aligned to full hours
	from := last.Truncate(grid).Add(grid - time.Duration(steps)*step).UTC()
	startOf := func(i int) time.Time { return from.Add(time.Duration(i) * step) }
	cut := func(i int) core.Time { return max(core.Time(startOf(i).UnixMicro()), since) }
	q := stats.Query{From: cut(0), To: cut(steps), By: trafficDimensions[in.By], Name: in.Name}
	for i := 1; i < steps; i++ {
		q.Cuts = append(q.Cuts, cut(i))
	}
	series, err := stepsOf(ctx, store, q)
	var items []client.Traffic
	for _, name := range busiest(series, in.Top) {
		for i := range series[name] {
			item := series[name][i].Traffic(name, startOf(i), min(step, now.Sub(startOf(i))))
			if loss, jitter, ok := series[name][i].Network(); ok && (q.By == stats.MappingGateway || q.By == stats.Gateway) {
				item.Loss, item.Jitter = new(math.Round(1000*loss)/1000), client.Seconds(jitter)
				item.RoundTrip = client.Seconds(series[name][i].RoundTrip())
			}
			items = append(items, item)
		}
	}
	return items, err
}

// busiest returns the names of the n series with the most attempts, or of all if n is 0, in alphabetical order.
func busiest(series map[string][]view.TrafficStep, n int) []string {
	type ranked struct {
		name     string
		attempts int64
	}
	if n == 0 || n >= len(series) {
		return slices.Sorted(maps.Keys(series))
	}
	all := make([]ranked, 0, len(series))
	for name, steps := range series {
		all = append(all, ranked{name, steps[0].Totals[stats.Attempts]}) // several series have only one step each
	}
	slices.SortFunc(all, func(a, b ranked) int { return cmp.Or(cmp.Compare(b.attempts, a.attempts), cmp.Compare(a.name, b.name)) })
	names := make([]string, n)
	for i := range names {
		names[i] = all[i].name
	}
	slices.Sort(names)
	return names
}

// stepsOf returns a time series of traffic totals for each account or gateway. If the query asks for one overall total
// instead of a series, stepsOf also counts the failed calls by cause.
func stepsOf(ctx context.Context, store *stats.Store, q stats.Query) (map[string][]view.TrafficStep, error) {
	if q.Name != "" {
		q.Where, q.By = q.By, stats.All
	}
	if q.By == stats.All && len(q.Cuts) == 0 {
		q.By = stats.Cause
	}
	series := map[string][]view.TrafficStep{}
	return series, store.Each(ctx, q, func(k stats.Key, t *stats.Totals) {
		name := k.Name
		if q.By == stats.All || q.By == stats.Cause {
			name = q.Name
		} else if name == "" {
			return
		}
		if series[name] == nil {
			series[name] = make([]view.TrafficStep, len(q.Cuts)+1)
		}
		step := &series[name][k.Step]
		step.Add(t)
		if q.Where != stats.Customer { // only the traffic of one customer shows what that customer pays a reseller
			t = t.SoldByOperator()
		}
		view.Increase(&step.Revenue, k.Currency, t.Amount(stats.Charge))
		view.Increase(&step.Cost, k.CostCurrency, t.Amount(stats.Cost))
		if q.By == stats.Cause {
			view.Increase(&step.Failures, k.Name, uint64(t[stats.Attempts]-t[stats.Answered]))
		}
	})
}
