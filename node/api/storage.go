package api

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/node/api/internal/callsearch"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/client"
)

func (s *server) addStorage(api huma.API) {
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("cdrs", openapi.Operation(api, method, path, id, summary, roles...))
	}
	openapi.Register(api, op(http.MethodGet, "/cdrs/days", "list-cdr-days", "List the days of CDRs with their sizes"), s.storedDays)
	openapi.Register(api, op(http.MethodPost, "/cdrs/purge", "purge-cdrs", "Erase the CDRs of illegal calls on all nodes, for example after a flood", client.RoleAdmin), s.purge)
}

func (s *server) storedDays(ctx context.Context, _ *Reading) (out *page[client.StoredDay], _ error) {
	s.cfg.State.View(func(st *fsm.State) { out = listed(ctx, view.StoredDays(st), "", st.Index()) })
	return out, nil
}

type purgeCDRs struct {
	Keyed
	Body client.Purge
}

func (s *server) purge(ctx context.Context, in *purgeCDRs) (*object[client.Done], error) {
	b, err := callsearch.Purge(&in.Body)
	if err != nil {
		return nil, err
	}
	if !in.Body.DryRun {
		return s.commitAndConfirm(ctx, in.Key, b)
	}
	var o core.Outcome
	var r fsm.Result
	s.cfg.State.View(func(st *fsm.State) {
		o = b.Check(st.At())
		r.Index, r.At = st.Index(), st.At()
	})
	if o.Code != core.OK {
		return nil, problem.FromResult(calls.ResultOf(o))
	}
	if r.Count, err = s.cfg.CDRs.Purgeable(ctx, b); err != nil {
		return nil, s.unavailable(err)
	}
	return confirmation(r, nil)
}
