package api

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/api/openapi"
	"tandem/node/api/problem"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/data/stats"
)

func (s callsAPI) addTraffic(api huma.API) {
	op := openapi.Tagged("cdrs", openapi.Operation(api, http.MethodGet, "/traffic", "list-traffic", "Sum up calls: ASR, ACD, PDD, causes and money"))
	op.Description = "A call counts in the minute in which it was booked, about five seconds after its end."
	openapi.Register(api, op, s.traffic)
}

type trafficQuery struct {
	Reading
	Minutes int    `query:"minutes" minimum:"1" maximum:"10080" default:"60" doc:"How far back, the current minute included"`
	Step    int    `query:"step" minimum:"0" maximum:"1440" doc:"Minutes of each item; 0: one item for the whole period"`
	By      string `query:"by" enum:"account,vendor,ingress,egress" doc:"absent: all calls together"`
	Name    string `query:"name" maxLength:"64" doc:"Of one account or gateway; absent: each of them"`
}

var dimensions = map[string]stats.Dimension{"account": stats.Customer, "vendor": stats.Carrier, "ingress": stats.Ingress, "egress": stats.Gateway}

func (s callsAPI) traffic(ctx context.Context, in *trafficQuery) (*page[client.Traffic], error) {
	if in.Step != 0 && in.By != "" && in.Name == "" {
		return nil, problem.BadField("query.step", strconv.Itoa(in.Step), "is for one %s at a time", in.By).WithHint("name one, or leave the step out")
	}
	var index uint64
	var counts fsm.Counts
	var at time.Time
	s.cfg.State.View(func(st *fsm.State) { index, counts, at = st.Index(), st.Counts(), st.At().Std() })

	minutes := cmp.Or(in.Step, in.Minutes)
	step, steps := time.Duration(minutes)*time.Minute, (in.Minutes+minutes-1)/minutes
	grid := time.Duration(max(in.Step, 1)) * time.Minute // hours begin on the hour
	from := at.Truncate(grid).Add(grid - time.Duration(steps)*step)
	q := stats.Query{From: core.Time(from.UnixMicro()), By: dimensions[in.By], Name: in.Name}
	q.To = q.From.Add(time.Duration(steps) * step)
	for t := q.From.Add(step); t < q.To; t = t.Add(step) {
		q.Cuts = append(q.Cuts, t)
	}
	series, err := s.trafficSeries(ctx, q)
	if err != nil {
		return nil, s.reportProblem(err)
	}
	var items []client.Traffic
	for _, name := range slices.Sorted(maps.Keys(series)) {
		for i := range series[name] {
			start := from.Add(time.Duration(i) * step)
			items = append(items, series[name][i].Traffic(name, start, min(step, at.Sub(start))))
		}
	}
	out := listed(ctx, items, "", index)
	gaps, _ := s.cfg.CDRs.Missing(counts.CDRs, counts.Transfers)
	out.Body.Partial = len(gaps) > 0 || s.cfg.Stats.Behind()
	return out, nil
}

// trafficSeries returns the steps of each name. An answer of one item has its causes, too.
func (s callsAPI) trafficSeries(ctx context.Context, q stats.Query) (map[string][]view.TrafficStep, error) {
	if q.Name != "" {
		q.Where, q.By = q.By, stats.All
	}
	if q.By == stats.All && len(q.Cuts) == 0 {
		q.By = stats.Cause
	}
	series := map[string][]view.TrafficStep{}
	return series, s.cfg.Stats.Each(ctx, q, func(k stats.Key, t *stats.Totals) {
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
		view.Increase(&step.Revenue, k.Currency, t.Amount(stats.Charge))
		view.Increase(&step.Cost, k.CostCurrency, t.Amount(stats.Cost))
		if q.By == stats.Cause {
			status, _ := strconv.ParseUint(strings.Fields(k.Name)[0], 10, 16) // each cause begins with one
			view.Increase(&step.Failures, uint16(status), uint64(t[stats.Attempts]-t[stats.Answered]))
		}
	})
}
