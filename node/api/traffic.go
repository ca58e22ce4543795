package api

import (
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/node/api/openapi"
	"tandem/node/api/traffic"
	"tandem/node/client"
)

func (s callsAPI) addTraffic(api huma.API) {
	op := openapi.Tagged("cdrs", openapi.Operation(api, http.MethodGet, "/traffic", "list-traffic", "Summarize traffic: ASR, ACD, PDD, end causes and money"))
	op.Description = "A call is counted in the minute in which its CDR was written, about five seconds after the call ended."
	openapi.Register(api, op, s.traffic)
}

type trafficQuery struct {
	Reading
	traffic.Query
}

func (s callsAPI) traffic(ctx context.Context, in *trafficQuery) (*page[client.Traffic], error) {
	if err := in.Check(); err != nil {
		return nil, err
	}
	var index uint64
	var counts fsm.Counts
	var at time.Time
	s.cfg.State.View(func(st *fsm.State) { index, counts, at = st.Index(), st.Counts(), st.At().Std() })
	items, err := in.Sum(ctx, s.cfg.Stats, s.visibleSince(ctx, in.Name), at)
	if err != nil {
		return nil, s.reportProblem(err)
	}
	out := listed(ctx, items, "", index)
	gaps, _ := s.cfg.CDRs.Missing(counts.CDRs, counts.Transfers)
	out.Body.Partial = len(gaps) > 0 || s.cfg.Stats.Behind()
	return out, nil
}
