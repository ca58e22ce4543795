package api

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/rates"
	"tandem/node/api/openapi"
	"tandem/node/api/problem"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/office/deck"
)

func (s ratesAPI) addRateChanges(api huma.API) {
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("rates", openapi.Operation(api, method, path, id, summary, roles...))
	}
	openapi.Register(api, op(http.MethodPut, "/rate-tables/{id}/rates/{number}", "set-rate",
		"Change the price of one code, now or from a time to come", client.RoleBilling, client.RoleRouting), s.setRate)
	openapi.Register(api, op(http.MethodDelete, "/rate-tables/{id}/rates/{number}", "close-rate",
		"Take the price of one code away: a shorter code counts", client.RoleBilling, client.RoleRouting), s.closeRate)
	openapi.Register(api, op(http.MethodGet, "/rate-tables/{id}/versions", "list-rate-versions", "List the versions of a rate table"), s.rateVersions)
	openapi.Register(api, op(http.MethodGet, "/rate-tables/{id}/diff", "diff-rates", "Compare two versions of a rate table"), s.rateDiff)
	openapi.Register(api, op(http.MethodPost, "/rate-tables/{id}/rollback", "rollback-rates",
		"Go back to the version before, or withdraw one that is to come", client.RoleBilling, client.RoleRouting), s.rollbackRates)
}

type setRate struct {
	Named
	Keyed
	Number string `path:"number" minLength:"1" maxLength:"32" doc:"Code"`
	Body   client.RateChange
}

func (s ratesAPI) setRate(ctx context.Context, in *setRate) (*object[client.Rate], error) {
	b := &in.Body
	period := periodOf(b.Period)
	from, err := s.timeAt(in.ID, b.From)
	if err != nil {
		return nil, err
	}
	change := &rates.SetRate{Table: in.ID, Row: rates.RateRow{Prefix: in.Number, Price: b.Price, From: core.InstantOf(from), Period: period}}
	given := func(field rates.RateFields, is bool) bool {
		if is {
			change.Given |= field
		}
		return is
	}
	if given(rates.GivenArea, b.Area != nil) {
		change.Row.Area = *b.Area
	}
	if given(rates.GivenConnectFee, b.ConnectFee != nil) {
		change.Row.ConnectFee = *b.ConnectFee
	}
	if given(rates.GivenIncrements, b.First != 0 || b.Next != 0) { // one alone means both
		change.Row.First, change.Row.Next = b.First, b.Next
		if b.First == 0 {
			change.Row.First = b.Next
		}
		if b.Next == 0 {
			change.Row.Next = b.First
		}
	}
	if given(rates.GivenMinimum, b.Minimum != nil) {
		change.Row.Minimum = *b.Minimum
	}
	if given(rates.GivenFree, b.Free != nil) {
		change.Row.Free = *b.Free
	}
	r, err := s.commit(ctx, in.Key, change)
	if err != nil {
		return nil, err
	}
	out := &object[client.Rate]{Index: r.Index}
	at := max(now(), r.At, from)
	s.cfg.State.View(func(st *fsm.State) {
		t, _ := st.Rates.RateTable(in.ID)
		rows, _ := st.Rates.RateChunks(in.ID, t.InForce(at))
		for row := range rows.From(in.Number) {
			if row.Prefix != in.Number {
				break
			}
			if row.Period == period && row.From.Time() <= at {
				shown := *row
				if end := core.InstantOf(replacedAt(&t, at)); end != 0 && (row.Until == 0 || row.Until > end) {
					shown.Until = end
				}
				out.Body = view.Rate(&shown)
			}
		}
	})
	return out, nil
}

// periodOf brings hours in their usual form; other names are those of a calendar.
func periodOf(text string) string {
	if h, err := core.ParseHours(text); err == nil {
		return h.String()
	}
	return text
}

type closeRate struct {
	Named
	Keyed
	Number string `path:"number" minLength:"1" maxLength:"32" doc:"Code"`
	From   string `query:"from" maxLength:"40" doc:"As of a change; absent: now"`
	Period string `query:"period" maxLength:"64" doc:"Only the price for these hours"`
}

func (s ratesAPI) closeRate(ctx context.Context, in *closeRate) (*object[client.Done], error) {
	from, err := s.timeAt(in.ID, in.From)
	if err != nil {
		return nil, err
	}
	return s.remove(ctx, in.Key, &rates.SetRate{
		Table: in.ID, Close: true, Row: rates.RateRow{Prefix: in.Number, From: core.InstantOf(from), Period: periodOf(in.Period)},
	})
}

// rateVersions lists everything at once: a table has a few.
func (s ratesAPI) rateVersions(ctx context.Context, in *getNamed) (*page[client.RateVersion], error) {
	items, found := []client.RateVersion{}, false
	var index uint64
	s.cfg.State.View(func(st *fsm.State) {
		var t rates.RateTable
		t, found = st.Rates.RateTable(in.ID)
		index = st.Index()
		present := t.InForce(now())
		for _, v := range st.Rates.RateVersions(in.ID) {
			state := "unfinished"
			switch {
			case v.Version == present:
				state = "in-force"
			case v.From != 0:
				state = "to-come"
			case v.Version == t.Previous, v.Version == t.Active:
				state = "before"
			}
			items = append(items, client.RateVersion{
				Version: v.Version, State: state, Rows: v.Rows, Changes: v.Changes, Imported: view.Time(v.At), From: view.Time(v.From), Memo: v.Memo,
			})
		}
	})
	if !found {
		return nil, problem.NotFound("rate table %q", in.ID).WithHint("tandem rate table list")
	}
	return listed(ctx, items, "", index), nil
}

type rateDiff struct {
	Named
	Paging
	Old uint64 `query:"old" doc:"Version; absent: the one before that in force"`
	New uint64 `query:"new" doc:"Version; absent: that in force"`
}

func (s ratesAPI) rateDiff(ctx context.Context, in *rateDiff) (*page[client.RateDifference], error) {
	after, err := in.after()
	if err != nil {
		return nil, err
	}
	newer, err := s.version(in.ID, in.New)
	if err != nil {
		return nil, err
	}
	if in.Old == 0 {
		if in.Old = newer.table.Previous; in.Old == 0 {
			return nil, problem.New(http.StatusConflict, client.CodeConflict, "rate table %q has one version only", in.ID)
		}
	}
	older, err := s.version(in.ID, in.Old)
	if err != nil {
		return nil, err
	}
	items, next := []client.RateDifference{}, ""
	for d := range deck.Differences(older.rows.From(after), newer.rows.From(after)) {
		if d.Prefix == after {
			continue
		}
		if len(items) == in.Limit {
			next = items[len(items)-1].Prefix
			break
		}
		show := func(rows []rates.RateRow) (out []client.Rate) {
			for i := range rows {
				out = append(out, view.Rate(&rows[i]))
			}
			return out
		}
		items = append(items, client.RateDifference{Prefix: d.Prefix, Old: show(d.Old), New: show(d.New)})
	}
	return listed(ctx, items, next, newer.index), nil
}

type rollbackRates struct {
	Named
	Keyed
	Body client.RateRollback
}

func (s ratesAPI) rollbackRates(ctx context.Context, in *rollbackRates) (*object[client.RateTable], error) {
	r, err := s.commit(ctx, in.Key, &rates.RollbackRates{Table: in.ID, Version: in.Body.Version})
	if err != nil {
		return nil, err
	}
	return s.rateTables().find(in.ID, r.Index)
}
