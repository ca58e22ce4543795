package ratebook

import (
	"cmp"
	"context"
	"slices"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/rates"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/office/deck"
)

// PeriodOf returns the normalized form of a rate's period. If the argument is not a range of hours, it is the name of a
// calendar period and is returned unchanged.
func PeriodOf(text string) string {
	if h, err := core.ParseHours(text); err == nil {
		return h.String()
	}
	return text
}

// Command returns the command that changes the price of a prefix from the given time on.
func Command(table, prefix string, from core.Time, b *client.RateChange) (_ *rates.SetRate, err error) {
	change := &rates.SetRate{Table: table, Row: rates.RateRow{Prefix: prefix, Price: b.Price, From: core.InstantOf(from), Period: PeriodOf(b.Period)}}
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
	if given(rates.GivenIncrements, b.First != 0 || b.Next != 0) { // if only one increment is given, use it for both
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
	if given(rates.GivenSections, b.Sections != nil) {
		if change.Row.Sections, err = billing.ParseSections(*b.Sections); err != nil {
			return nil, problem.BadField("body.sections", *b.Sections, "%v", err)
		}
	}
	change.Row.Class, change.Row.Kind = b.Class, rates.Kind(max(slices.Index(rates.KindNames(), b.Kind), 0))
	if b.Origins != "" {
		if change.Row.Origins, err = deck.ParseOrigins(b.Origins); err == nil {
			change.Row.Class = cmp.Or(b.Class, change.Row.Origins)
			err = rates.Groups{{Name: change.Row.Class, Origins: change.Row.Origins}}.Check()
		}
		if err != nil {
			return nil, problem.BadField("body.origins", "", "%v", err)
		}
	}
	return change, nil
}

// Change commits the change of one prefix. It also returns the request that reverts the change exactly, or nil.
func (s Book) Change(ctx context.Context, key string, b *rates.SetRate) (fsm.Result, *client.RateUndo, error) {
	var undo *rates.SetRate
	var before uint64
	var err error
	at := s.Now()
	s.State.View(func(st *fsm.State) {
		undo, before, at = st.Rates.Undo(b, at), st.Index(), max(at, st.At())
		if err = lockLasts(st, b, at); undo != nil && lockLasts(st, undo, at) != nil {
			undo = nil
		}
	})
	if err != nil {
		return fsm.Result{}, nil, err
	}
	r, err := s.commitUnlessSet(ctx, key, b)
	if err != nil || undo == nil || r.Unchanged || r.Index <= before { // with such an index, an earlier attempt has made the change
		return r, nil, err
	}
	row := &undo.Row
	c := client.RateChange{Period: row.Period, Class: row.Class}
	if row.From.Time() > at {
		c.From = row.From.Time().Std().UTC().Format(time.RFC3339)
	}
	if !undo.Close {
		c.Price, c.First, c.Next, c.Kind = row.Price, row.First, row.Next, deck.Terms(row).Kind
		c.Area, c.ConnectFee, c.Minimum, c.Free, c.Sections = &row.Area, &row.ConnectFee, &row.Minimum, &row.Free, new(row.Sections.String())
	}
	return r, &client.RateUndo{Close: undo.Close, Change: c}, nil
}

// RateAt returns the rate in force at the given time for the prefix, class and period of a row. The prefix must
// match exactly; shorter prefixes are not searched.
func (s Book) RateAt(table string, like *rates.RateRow, at core.Time) (out client.Rate) {
	s.State.View(func(st *fsm.State) {
		t, _ := st.Rates.RateTable(table)
		rows, _ := st.Rates.RateChunks(table, t.InForce(at))
		outlasts := like.Kind == rates.KindLocked && st.Since(core.LevelHandLocks) // such a lock belongs to no version
		for row := range rows.From(like.Prefix) {
			if row.Prefix != like.Prefix {
				break
			}
			if row.Alike(like) && row.From.Time() <= at {
				shown := *row
				if end := core.InstantOf(replacedAt(&t, at)); end != 0 && !outlasts && (row.Until == 0 || row.Until > end) {
					shown.Until = end
				}
				out = view.Rate(&shown)
			}
		}
		out.NotBarred = st.Rates.NotBarred(table, like, at)
	})
	return out
}

// Versions lists the versions of a rate table, with the log index that the list reflects.
func (s Book) Versions(table string) (items []client.RateVersion, index uint64, found bool) {
	items = []client.RateVersion{}
	s.State.View(func(st *fsm.State) {
		var t rates.RateTable
		t, found = st.Rates.RateTable(table)
		index = st.Index()
		present := t.InForce(now())
		for _, v := range st.Rates.RateVersions(table) {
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
	return items, index, found
}

// Differences returns one page of the prefixes whose rates differ, and the cursor of the next page if there is one.
func Differences(older, newer *TableVersion, after string, limit int) ([]client.RateDifference, string) {
	items, next := []client.RateDifference{}, ""
	for d := range deck.Differences(older.Rows.From(after), newer.Rows.From(after)) {
		if d.Prefix == after {
			continue
		}
		if len(items) == limit {
			next = items[len(items)-1].Prefix
			break
		}
		items = append(items, difference(&d))
	}
	return items, next
}

func difference(d *deck.Difference) client.RateDifference {
	show := func(rows []rates.RateRow) (out []client.Rate) {
		for i := range rows {
			out = append(out, view.Rate(&rows[i]))
		}
		return out
	}
	return client.RateDifference{Prefix: d.Prefix, Old: show(d.Old), New: show(d.New)}
}
