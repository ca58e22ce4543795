package api

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/fsm/schema"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/internal/progress"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/data/archive"
	"tandem/node/data/cdr"
)

// History is the part of the node that maintains the sealed history.
type History interface {
	Status() client.History
	// Unrecoverable returns the parts of the history of which no intact copy exists.
	Unrecoverable(context.Context) ([]archive.Loss, error)
	// Erasures asks all nodes about the recent erasures, and Remains predicts what a new erasure would leave.
	Erasures(context.Context) []client.ErasureStatus
	Remains(context.Context) []client.Remainder
}

func (s *server) addHistory(api huma.API) {
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("cdrs", openapi.Operation(api, method, path, id, summary, roles...))
	}
	openapi.Register(api, op(http.MethodGet, "/cdrs/history", "get-history", "Show the files and the disk budget of the history"), s.history)
	openapi.Register(api, op(http.MethodPost, "/cdrs/history/seal", "seal-history", "Write the recent history to Parquet files now", client.RoleAdmin),
		func(ctx context.Context, in *Keyed) (*object[client.Done], error) {
			return s.commitAndConfirm(ctx, in.Key, new(history.SealHistory))
		})
	openapi.Register(api, op(http.MethodPost, "/cdrs/history/abandon", "abandon-history",
		"Continue without the rows of which no intact copy exists", client.RoleAdmin), s.abandonHistory)
	openapi.Register(api, op(http.MethodPost, "/cdrs/erase", "erase-customer", "Erase a former customer's personal data", client.RoleAdmin), s.erase)
}

func (s *server) history(ctx context.Context, _ *Reading) (*object[client.History], error) {
	out, reports := &object[client.History]{Body: s.cfg.History.Status()}, s.cfg.Recordings.Reports()
	out.Body.Erasures = s.cfg.History.Erasures(ctx)
	s.cfg.State.View(func(st *fsm.State) {
		out.Index = st.Index()
		for _, m := range st.Members.List() {
			if r, known := reports[m.Node]; known {
				out.Body.Recordings = append(out.Body.Recordings, client.RecordingCopies{Node: string(m.Node), Single: r.Single, Problem: r.Problem, Unsaved: r.Unsaved})
			}
		}
	})
	return out, nil
}

func (s *server) abandonHistory(ctx context.Context, in *struct{ Body client.Abandonment }) (*page[client.LostRows], error) {
	progress.Begin(ctx)
	lost, err := s.cfg.History.Unrecoverable(ctx)
	if err != nil {
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "nothing was abandoned: %v", err).
			WithHint("make all nodes, the history bucket and the backups reachable, or remove those that are gone")
	}
	var r fsm.Result
	var items []client.LostRows
	for _, g := range lost {
		items = append(items, client.LostRows{File: g.Name(), Rows: g.Rows(), From: view.Time(g.From), To: view.Time(g.To), Earlier: g.Revert != nil})
		switch {
		case in.Body.DryRun:
		case g.Revert != nil:
			if err := g.Revert(ctx); err != nil {
				return nil, s.unavailable(err)
			}
		default:
			if r, err = s.commit(ctx, "", &history.AbandonSegment{Segment: *g.Segment}); err != nil {
				return nil, err
			}
		}
	}
	return listed(ctx, items, "", r.Index), nil
}

// erase needs no idempotency key, because repeating an erasure is harmless.
func (s *server) erase(ctx context.Context, in *struct{ Body client.Erasure }) (_ *object[client.Erased], err error) {
	b, out := &history.EraseCustomer{Account: in.Body.Account}, new(object[client.Erased])
	var o core.Outcome
	s.cfg.State.View(func(st *fsm.State) {
		o, out.Body.AllTraces = st.History.CheckErasure(b.Account), st.Level() < uint16(core.LevelRecordingCopies)
	})
	if o.Code != core.OK {
		return nil, problem.FromResult(calls.ResultOf(o))
	}
	progress.Begin(ctx)
	if b.Changes, err = s.changesAbout(ctx, b.Account); err != nil {
		return nil, err
	}
	err = s.cfg.CDRs.Scan(ctx, cdr.Query{Account: b.Account}, func(r *calls.CDR) error {
		if r.Account != b.Account {
			return nil
		}
		out.Body.LastCall = view.Time(r.Ended)
		return cdr.ErrStop
	})
	switch out.Body.Changes, out.Body.Remains = len(b.Changes), s.cfg.History.Remains(ctx); {
	case err != nil && !cdr.Incomplete(err):
		return nil, s.unavailable(err)
	case err == nil && len(b.Changes) == 0 && out.Body.LastCall.IsZero():
		return nil, problem.NotFound("personal data of account %q", b.Account).WithHint("look up the account's ID in the audit trail")
	case in.Body.DryRun:
		return out, nil
	}
	for len(b.Changes) > history.MaxErasedChanges { // the oldest first, because the newer entries show who owned an object
		if _, err := s.commit(ctx, "", &history.EraseCustomer{Account: b.Account, Changes: b.Changes[:history.MaxErasedChanges]}); err != nil {
			return nil, err
		}
		b.Changes = b.Changes[history.MaxErasedChanges:]
	}
	r, err := s.commit(ctx, "", b)
	out.Index = r.Index
	return out, err
}

// changesAbout returns the entries of the audit trail that an account has made, or that are about the account or about
// an object while it belonged to the account. They are in ascending order.
func (s *server) changesAbout(ctx context.Context, account string) (found []uint64, _ error) {
	belongs := func(r core.Record) bool {
		return r != nil && slices.ContainsFunc(schema.Of(r), func(f *schema.Field) bool { return f.Name == "account" && f.String() == account })
	}
	owned, oldest := map[core.Subject]bool{{Kind: core.SubjectAccount, ID: account}: true}, uint64(1)
	err := s.eachChange(ctx, 0, func(a *access.Audited) bool {
		before, after := fsm.AuditedRecords(a)
		was, is := belongs(before), belongs(after)
		if !a.IsErased() && (was || is || owned[a.About] || a.By.Account == account) {
			found = append(found, a.Seq)
		}
		if oldest = a.Seq; was || is {
			owned[a.About] = was
		}
		return true
	})
	if err == nil && s.cfg.CDRs.LostThrough(history.Audit, 0) < oldest-1 {
		err = s.unavailable(cdr.ErrMissing)
	}
	slices.Reverse(found)
	return found, err
}

// checkRetention rejects a valid parameter value that would at once remove a part of the history, because a typing
// mistake could not be undone.
func (s *server) checkRetention(name, value string) error {
	var p core.Params
	var age uint64 // of the oldest CDR, in days
	s.cfg.State.View(func(st *fsm.State) {
		p = st.Params()
		if days := st.Ledger.Days(); len(days) > 0 {
			age = uint64(core.DayOf(s.logTime(st)) - days[0].Day)
		}
	})
	n, _ := strconv.ParseUint(strings.TrimSpace(value), 10, 64) // 0 for the parameters that are no counts
	lowers := func(old uint32) bool { return n > 0 && (old == 0 || n < uint64(old)) }
	var effect string
	switch {
	case name == "CDR_DAYS_KEPT" && lowers(p.CDRDays) && n < age:
		effect = "deletes stored CDRs"
	case name == "CDR_UNANSWERED_DAYS_KEPT" && lowers(p.UnansweredDays) && n < age:
		effect = "deletes stored CDRs of unanswered calls"
	case name == "CDR_WHOLE_NUMBERS_DAYS_KEPT" && lowers(p.WholeNumberDays) && n < age,
		name == "CDR_DIGITS_REMOVED" && n > uint64(p.DigitsRemoved) && p.WholeNumberDays > 0 && uint64(p.WholeNumberDays) < age:
		effect = "shortens the numbers in stored CDRs"
	case name == "HISTORY_DISK_BUDGET" && lowers(p.HistoryBudget) && int64(n)*1e6 < s.cfg.History.Status().Bytes:
		effect = "is less than the history uses, so it can delete traces and CDRs and stop new calls"
	default:
		return nil
	}
	return problem.New(http.StatusConflict, client.CodeConflict, "%s = %s %s, and this cannot be undone", name, value, effect).
		WithHint("set this parameter by itself, and confirm the change")
}
