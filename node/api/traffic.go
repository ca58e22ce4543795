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
	"tandem/node/api/client"
	"tandem/node/cdr"
)

func (s *server) addTraffic(api huma.API) {
	op := tagged("cdrs", operation(api, http.MethodGet, "/traffic", "list-traffic", "Sum up calls: ASR, ACD, PDD, causes and money"))
	op.Description = "A call counts in the minute of its end, about five seconds after it."
	huma.Register(api, op, s.traffic)
}

type trafficQuery struct {
	Reading
	Minutes int    `query:"minutes" minimum:"1" maximum:"10080" default:"60" doc:"How far back, the current minute included"`
	Step    int    `query:"step" minimum:"0" maximum:"1440" doc:"Minutes of each item; 0: one item for the whole period"`
	By      string `query:"by" enum:"account,vendor,ingress,egress" doc:"absent: all calls together"`
	Name    string `query:"name" maxLength:"64" doc:"Of one account or gateway; absent: each of them"`
}

var dimensions = map[string]cdr.Dimension{"account": cdr.ByAccount, "vendor": cdr.ByVendor, "ingress": cdr.ByIngress, "egress": cdr.ByEgress}

func (s *server) traffic(ctx context.Context, in *trafficQuery) (*page[client.Traffic], error) {
	if in.Step != 0 && in.By != "" && in.Name == "" {
		return nil, badField("query.step", strconv.Itoa(in.Step), "is for one %s at a time", in.By).hint("name one, or leave the step out")
	}
	var index uint64
	var counts fsm.Counts
	var at time.Time
	s.cfg.State.View(func(st *fsm.State) { index, counts, at = st.Index(), st.Counts(), st.At().Std() })

	minutes := cmp.Or(in.Step, in.Minutes)
	step, steps := time.Duration(minutes)*time.Minute, (in.Minutes+minutes-1)/minutes
	grid := time.Duration(max(in.Step, 1)) * time.Minute // hours begin on the hour
	from := at.Truncate(grid).Add(grid - time.Duration(steps)*step)
	series, err := s.cfg.CDRs.Traffic(ctx, cdr.TrafficQuery{From: fsm.Time(from.UnixMicro()), Step: step, Steps: steps, By: dimensions[in.By], Name: in.Name})
	if err != nil {
		return nil, s.unavailable(err)
	}
	var items []client.Traffic
	for _, name := range slices.Sorted(maps.Keys(series)) {
		for i := range series[name] {
			start := from.Add(time.Duration(i) * step)
			items = append(items, showTraffic(&series[name][i], name, start, min(step, at.Sub(start))))
		}
	}
	out := listed(ctx, items, "", index)
	gaps, _ := s.cfg.CDRs.Missing(counts.CDRs, counts.Transfers)
	out.Body.Partial = len(gaps) > 0
	return out, nil
}

func showTraffic(t *cdr.Totals, name string, from time.Time, length time.Duration) client.Traffic {
	ratio := func(n uint64, of float64) float64 { return math.Round(float64(n)/max(of, 1)*1000) / 1000 }
	average := func(sum time.Duration, n uint64) client.Seconds {
		return client.Seconds((sum / time.Duration(max(n, 1))).Round(time.Millisecond))
	}
	return client.Traffic{
		Name: name, From: client.Time{Time: from}, Attempts: t.Attempts, Answered: t.Answered,
		CPS: ratio(t.Attempts, length.Seconds()), ASR: ratio(100*t.Answered, float64(t.Attempts)),
		ACD: average(t.Talk, t.Answered), PDD: average(t.PDD, t.Rung), Talk: client.Seconds(t.Talk),
		Failures: t.Failures, Revenue: t.Revenue, Cost: t.Cost,
	}
}
