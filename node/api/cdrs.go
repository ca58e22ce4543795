package api

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/node/api/internal/callsearch"
	"tandem/node/api/internal/explain"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/internal/progress"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/data/cdr"
)

func (s *server) addCDRs(api huma.API) {
	op := func(method, path, id, summary string) huma.Operation {
		return openapi.Tagged("cdrs", openapi.Operation(api, method, path, id, summary))
	}
	openapi.Register(api, op(http.MethodGet, "/cdrs", "search-cdrs", "Search CDRs, newest first"), s.cdrs)
	openapi.Register(api, op(http.MethodGet, "/cdrs/feed", "follow-cdrs", "List the CDRs after a given number, oldest first and without gaps"), s.feed)
	openapi.Register(api, op(http.MethodGet, "/cdrs/{seq}", "get-cdr", "Show a CDR"), s.cdr)
	openapi.Register(api, openapi.Tagged("cdrs", openapi.Operation(api, http.MethodPost, "/cdrs", "charge-external",
		"Charge a call that another switch carried", client.RoleBilling)), s.chargeExternal)
	s.addExport(api)
	s.addReconciliations(api)
	s.addTraffic(api)
	s.addStorage(api)
	s.addHistory(api)
}

type searchCDRs struct {
	Paging
	callsearch.CDRFilter
}

func (s *server) cdrs(ctx context.Context, in *searchCDRs) (*page[client.CDR], error) {
	before := pageSequence(ctx)
	q, err := s.visibleCDRs(ctx, &in.CDRFilter)
	if err != nil {
		return nil, err
	}
	q.Before, q.Limit = before, in.Limit
	return s.pageOfCDRs(ctx, func() (cdr.Page, error) { return s.cfg.CDRs.Search(ctx, q) })
}

// visibleCDRs converts the filter of a search or an export to a query for the CDRs that the requester may see.
func (s *server) visibleCDRs(ctx context.Context, f *callsearch.CDRFilter) (cdr.Query, error) {
	q, err := f.Query()
	q.CallerSide = requesterFrom(ctx).tenant() != ""    // a customer must not discover tech prefixes by trying searches
	if q.CallerSide && q.Audio != (cdr.AudioFilter{}) { // the verdicts describe the other party's side too
		return q, problem.New(http.StatusForbidden, client.CodeForbidden, "only staff can search by the quality of the audio")
	}
	q.Since = s.visibleSince(ctx, f.Account)
	q.From = max(q.From, q.Since)
	return q, err
}

// pageOfCDRs runs a search and converts its result to a response.
func (s *server) pageOfCDRs(ctx context.Context, search func() (cdr.Page, error)) (*page[client.CDR], error) {
	var index uint64
	var counts fsm.Counts
	s.cfg.State.View(func(st *fsm.State) { index, counts = st.Index(), st.Counts() })
	progress.Begin(ctx) // a segment may have to be downloaded
	found, err := search()
	if err != nil {
		return nil, s.unavailable(err)
	}
	out := listed(ctx, s.showCDRs(nil, found.CDRs), sequenceKey(found.Next), index)
	gaps, _ := s.cfg.CDRs.Missing(counts.CDRs, counts.Transfers)
	out.Body.Partial = found.Partial || len(gaps) > 0
	return out, nil
}

// chargeExternal charges for a call that another switch carried. The call's reference serves as the idempotency key.
// The charge is recorded as a CDR but not in the audit trail, because one day of calls would fill the trail.
func (s *server) chargeExternal(ctx context.Context, in *struct{ Body client.ExternalCall }) (*object[client.Charged], error) {
	b := &in.Body
	if err := readParties("body", &b.Caller, &b.Callee); err != nil {
		return nil, err
	}
	r, err := s.propose(ctx, "", &calls.ChargeExternal{
		Account: b.Account, Reference: b.Reference, Caller: b.Caller, Callee: b.Callee,
		Answered: logTime(b.Answered), Duration: b.Duration.Duration().Truncate(time.Microsecond), Carrier: b.Carrier,
	})
	if err != nil {
		return nil, err
	}
	out := &object[client.Charged]{Index: r.Index, Body: client.Charged{Fee: r.Fee, Duplicate: r.Count == 0}}
	s.cfg.State.View(func(st *fsm.State) { out.Body.CDR = st.Serials().CDR(r.CDR) })
	return out, nil
}

type getCDR struct {
	Reading
	Seq uint64 `path:"seq" minimum:"1"`
}

func (s *server) cdr(ctx context.Context, in *getCDR) (*object[client.CDR], error) {
	var index uint64
	s.cfg.State.View(func(st *fsm.State) { index = st.Index() })
	r, serials, err := s.numbered(ctx, in.Seq)
	if err != nil {
		return nil, err
	}
	var out client.CDR
	s.showCDR(&out, &r, serials)
	out.Explanation = explain.Charge(&r, serials)
	if r.Account == "" {
		source := core.Addr{IP: r.Source.IP}
		accounts := map[core.Addr]string{source: ""}
		s.cfg.State.View(func(st *fsm.State) { st.Directory.FindPeerAccounts(accounts) })
		out.SourceAccount = accounts[source]
	}
	return &object[client.CDR]{Index: index, Body: out}, nil
}

// numbered finds a CDR by its public number, as shown in the API.
func (s *server) numbered(ctx context.Context, number uint64) (r calls.CDR, serials core.Serials, err error) {
	s.cfg.State.View(func(st *fsm.State) { serials = st.Serials() })
	seq := core.Sequence(number)
	if serials.CDR(seq) != number {
		return r, serials, problem.NotFound("CDR %d", number).WithHint("the CDR was lost when the cluster was restored: tandem cdr search")
	}
	r, ok, err := s.cfg.CDRs.Get(ctx, seq)
	switch {
	case errors.Is(err, cdr.ErrLost):
		return r, serials, problem.New(http.StatusGone, client.CodeExpired, "CDR %d is lost: all copies of its file were damaged", number)
	case err != nil:
		return r, serials, s.unavailable(err)
	case !ok && seq < s.cfg.CDRs.Horizon().CDR:
		return r, serials, problem.New(http.StatusGone, client.CodeExpired, "CDR %d has expired and was deleted", number).
			WithHint("the parameter CDR_DAYS_KEPT sets how long CDRs are kept: tandem param get CDR_DAYS_KEPT")
	case r.Mode == cdrs.ModePurged:
		return r, serials, problem.New(http.StatusGone, client.CodeExpired, "CDR %d has been purged", number).WithHint(
			"the audit trail shows purges; unanswered calls can also have a shorter retention period")
	case !ok:
		return r, serials, problem.NotFound("CDR %d", number).WithHint("tandem cdr search")
	}
	return r, serials, nil
}

// showCDRs converts CDRs for the API and appends them to items.
func (s *server) showCDRs(items []client.CDR, rows []calls.CDR) []client.CDR {
	var serials core.Serials
	s.cfg.State.View(func(st *fsm.State) { serials = st.Serials() })
	for i := range rows {
		items = append(items, client.CDR{})
		s.showCDR(&items[len(items)-1], &rows[i], serials)
	}
	return items
}

// showCDR converts a CDR for the API and adds the profit, which needs the exchange rates in the state.
func (s *server) showCDR(out *client.CDR, r *calls.CDR, serials core.Serials) {
	view.SetCDR(out, r, serials)
	s.cfg.State.View(func(st *fsm.State) {
		out.AreaName = st.Lists.AreaName(r.Destination())
		if r.Answered != 0 || r.Unsold > 0 {
			out.Profit, out.ProfitCurrency = view.Profit(st, r)
		}
	})
}
