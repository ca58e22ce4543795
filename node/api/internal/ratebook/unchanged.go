package ratebook

import (
	"cmp"
	"context"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/rates"
)

// commitUnlessSet commits the change of one prefix, unless the table already has exactly that rate. A commit would then
// count as an edit by hand, and give the rate a new start date. A retry is always committed, to get its first result.
func (s Book) commitUnlessSet(ctx context.Context, key string, b *rates.SetRate) (fsm.Result, error) {
	r := fsm.Result{At: s.Now()}
	s.State.View(func(st *fsm.State) {
		r.Index, r.At = st.Index(), max(r.At, st.At())
		r.Unchanged = isSet(st, b, r.At)
	})
	if !r.Unchanged || s.KnowsKey(ctx, key) || s.Permit(ctx, b) != nil {
		return s.Commit(ctx, key, b)
	}
	s.NoteUnchanged(ctx)
	return r, nil
}

// isSet reports whether a change at the given log time would leave all rates and locks as they are. It is false if in doubt.
func isSet(st *fsm.State, b *rates.SetRate, at core.Time) bool {
	t, found := st.Rates.RateTable(b.Table)
	if !found || b.Close {
		return false
	}
	from := max(b.Row.From, core.InstantOf(at))
	rows, _ := st.Rates.RateChunks(b.Table, t.InForce(from.Time()))
	var old rates.RateRow
	var next core.Instant // the start of the following rate, at which a new rate would end
	for row := range rows.From(b.Row.Prefix) {
		if row.Prefix != b.Row.Prefix {
			break
		}
		switch {
		case !row.Alike(&b.Row):
		case row.From <= from:
			old = *row
		case next == 0:
			next = row.From
		}
	}
	want := b.Row
	want.Inherit(&old, b.Given)
	want.From, want.Until, want.Origins = old.From, next, cmp.Or(want.Origins, old.Origins)
	// A later start matters even with the same terms, because a price that is set in the meantime ends there.
	if old == (rates.RateRow{}) || want != old || from.Time() > at && max(old.From, startOf(&t, from)) != from {
		return false
	}
	if old.Kind != rates.KindLocked {
		return true
	}
	// The row may be the block of a deck, or have exceptions that a new lock overrules. Its undo is then not the same lock.
	undo := st.Rates.Undo(b, at)
	return undo != nil && !undo.Close && undo.Row.Kind == rates.KindLocked
}

// startOf returns the start of the scheduled version that is in force at a time, or 0 if no such version is.
func startOf(t *rates.RateTable, at core.Instant) (start core.Instant) {
	for _, p := range t.Pending {
		if p.From <= at.Time() {
			start = core.InstantOf(p.From)
		}
	}
	return start
}
