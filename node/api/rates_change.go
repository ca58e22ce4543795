package api

import (
	"cmp"
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/rates"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/internal/ratebook"
	"tandem/node/client"
	"tandem/node/office/deck"
)

func (s *server) addRateChanges(api huma.API) {
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("rates", openapi.Operation(api, method, path, id, summary, roles...))
	}
	openapi.Register(api, op(http.MethodPut, "/rate-tables/{id}/rates/{number}", "set-rate",
		"Change the price of one prefix, now or at a future time", client.RoleBilling, client.RoleRouting), s.setRate)
	openapi.Register(api, op(http.MethodDelete, "/rate-tables/{id}/rates/{number}", "close-rate",
		"Lift the lock that was set by hand on one prefix, or else remove its price", client.RoleBilling, client.RoleRouting), s.closeRate)
	openapi.Register(api, op(http.MethodGet, "/rate-tables/{id}/versions", "list-rate-versions", "List the versions of a rate table"), s.rateVersions)
	openapi.Register(api, op(http.MethodGet, "/rate-tables/{id}/diff", "diff-rates", "Compare two versions of a rate table"), s.rateDiff)
	openapi.Register(api, previewing(op(http.MethodPost, "/rate-tables/{id}/preview", "preview-rates",
		"Show which present and scheduled prices some changes would affect", client.RoleBilling, client.RoleRouting)), s.previewRates)
	openapi.Register(api, op(http.MethodPost, "/rate-tables/{id}/rollback", "rollback-rates",
		"Roll back to the previous version, or cancel a scheduled version", client.RoleBilling, client.RoleRouting), s.rollbackRates)
}

type setRate struct {
	Named
	Keyed
	Number string `path:"number" minLength:"1" maxLength:"32" doc:"Prefix"`
	Body   client.RateChange
}

func (s *server) setRate(ctx context.Context, in *setRate) (*object[client.Rate], error) {
	if err := readPrefix(&in.Number); err != nil {
		return nil, err
	}
	if err := deck.CheckPrefix(in.Number); err != nil {
		return nil, problem.BadField("path.number", in.Number, "%v", err)
	}
	b := &in.Body
	from, err := s.rateBook().TimeAt(in.ID, b.From)
	if err != nil {
		return nil, err
	}
	change, err := ratebook.Command(in.ID, in.Number, from, b)
	if err != nil {
		return nil, err
	}
	r, undo, err := s.changeRate(ctx, in.Key, b.Keep, change)
	if err != nil {
		return nil, err
	}
	rate := s.rateBook().RateAt(in.ID, &change.Row, max(now(), r.At, from))
	if rate.Undo = undo; b.Keep {
		rate.Until = s.rateAfter(change, r.At).Until
	}
	return &object[client.Rate]{Index: r.Index, Body: rate}, nil
}

// changeRate commits the change of one prefix. With keep, it also changes the scheduled versions.
func (s *server) changeRate(ctx context.Context, key string, keep bool, b *rates.SetRate) (fsm.Result, *client.RateUndo, error) {
	if keep {
		return s.rateBook().ChangeAndKeep(ctx, key, b)
	}
	return s.rateBook().Change(ctx, key, b)
}

// rateAfter returns the first rate that a prefix has once a change that was committed at the given time has taken effect.
func (s *server) rateAfter(b *rates.SetRate, committed core.Time) client.Rate {
	schedule, _ := s.rateBook().Schedule(b.Table) // a table that has just been deleted has no rates
	return schedule.After(&b.Row, max(committed, b.Row.From.Time()))
}

type closeRate struct {
	Named
	Keyed
	Number string `path:"number" minLength:"1" maxLength:"32" doc:"Prefix"`
	From   string `query:"from" maxLength:"40" doc:"When the removal takes effect, in the same formats as for a price change; default: now"`
	Period string `query:"period" maxLength:"64" doc:"Only the price for these hours"`
	Class  string `query:"class" maxLength:"64" doc:"Remove the price for this origin group or jurisdiction; default: the base price"`
	Keep   bool   `query:"keep" doc:"Remove the price from each version that is scheduled for a later time too"`
}

func (s *server) closeRate(ctx context.Context, in *closeRate) (*object[client.Done], error) {
	from, err := s.rateBook().TimeAt(in.ID, in.From)
	if err = cmp.Or(err, readPrefix(&in.Number)); err != nil {
		return nil, err
	}
	change := &rates.SetRate{
		Table: in.ID, Close: true, Row: rates.RateRow{Prefix: in.Number, From: core.InstantOf(from), Period: ratebook.PeriodOf(in.Period), Class: in.Class},
	}
	r, undo, err := s.changeRate(ctx, in.Key, in.Keep, change)
	out, err := confirmation(r, err)
	if err == nil {
		out.Body.Undo = undo
		if next := s.rateAfter(change, r.At).From; next.After(max(r.At, from).Std()) {
			out.Body.Until = next
		}
	}
	return out, err
}

// rateVersions lists a rate table's versions in a single page, because a table has only a few.
func (s *server) rateVersions(ctx context.Context, in *getNamed) (*page[client.RateVersion], error) {
	items, index, found := s.rateBook().Versions(in.ID)
	if !found {
		return nil, problem.NotFound("rate table %q", in.ID).WithHint("tandem rate table list")
	}
	return listed(ctx, items, "", index), nil
}

type rateDiff struct {
	Named
	Paging
	Old uint64 `query:"old" doc:"Older version; default: the version before the one in force"`
	New uint64 `query:"new" doc:"Newer version; default: the version in force"`
}

func (s *server) rateDiff(ctx context.Context, in *rateDiff) (*page[client.RateDifference], error) {
	after := pageKey(ctx)
	newer, err := s.rateBook().Version(in.ID, in.New)
	if err != nil {
		return nil, err
	}
	if in.Old == 0 {
		if in.Old = newer.Table.Previous; in.Old == 0 {
			return nil, problem.New(http.StatusConflict, client.CodeConflict, "rate table %q has only one version", in.ID)
		}
	}
	older, err := s.rateBook().Version(in.ID, in.Old)
	if err != nil {
		return nil, err
	}
	items, next := ratebook.Differences(&older, &newer, after, in.Limit)
	return listed(ctx, items, next, newer.Index), nil
}

type rollbackRates struct {
	Named
	Keyed
	Body client.RateRollback
}

func (s *server) rollbackRates(ctx context.Context, in *rollbackRates) (*object[client.RateTable], error) {
	if err := s.mayImport(ctx, in.ID); err != nil {
		return nil, err
	}
	if err := s.rateBook().KeepsLocks(in.ID, in.Body.Version); err != nil {
		return nil, err
	}
	r, err := s.commit(ctx, in.Key, &rates.RollbackRates{Table: in.ID, Version: in.Body.Version})
	if err != nil {
		return nil, err
	}
	return s.rateTables().find(ctx, in.ID, r.Index)
}
