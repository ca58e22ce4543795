package rates

import (
	"cmp"
	"slices"
	"strings"

	"tandem/fsm/core"
)

// Undo returns the command that would restore all rates and locks if it followed the command b, sent at the given log
// time. It returns nil if no single command restores them exactly. It is safe for concurrent readers.
func (s *State) Undo(b *SetRate, now core.Time) *SetRate {
	s = s.Reader(s.env.At(now))
	t := s.tables.Get(b.Table)
	if t == nil {
		return nil
	}
	e, o := s.planEdit(t, b)
	regrouped := !slices.Equal(s.groupsOf(e.version), e.groups)
	if e.onlyLock {
		old := t.LockGroups.Origins(e.row.Class)
		regrouped = old != "" && old != cmp.Or(e.groups.Origins(e.row.Class), old)
	}
	noticed := t.NoticeDays > 0 && !e.onlyLock // the undo could be an increase without notice
	if o.Code != core.OK || regrouped || noticed || s.hasOpenings(t.ID, e.row.Prefix) {
		return nil
	}
	candidates := []SetRate{{Close: true, Row: e.row.opening()}}
	for _, r := range slices.Concat(e.old.locks, e.old.prices) {
		// Only a reseller can lock a row in its own table, and a request cannot give a price the increments 0/0.
		if r.Alike(&e.row) && r.validAt(e.row.From) && (r.Kind != KindLocked || t.Reseller == "") && (r.Kind != KindPrice || r.First != 0) {
			r.From, r.Until = e.row.From, 0
			candidates = append(candidates, SetRate{Row: r, Given: GivenAll})
		}
	}
	for _, undo := range candidates {
		row := undo.Row
		if row.First == 0 && !undo.Close {
			undo.Given &^= GivenIncrements
			s.inherit(&row, undo.Given, e.next.prices, t, e.version)
		}
		back, found := s.edited(t.ID, e.next, row, undo.Close)
		if at := core.InstantOf(s.env.Now); found && sameFrom(at, back.prices, e.old.prices) && sameFrom(at, back.locks, e.old.locks) {
			undo.Table = b.Table
			return &undo
		}
	}
	return nil
}

// hasOpenings reports whether a prefix or a longer prefix has an exception to a lock. An exception depends on the date of
// the lock, which an undo cannot restore.
func (s *State) hasOpenings(table, prefix string) bool {
	return slices.ContainsFunc(s.edits(lockKey(table)), func(c codeChange) bool {
		return strings.HasPrefix(c.prefix, prefix) &&
			slices.ContainsFunc(c.rows.all(), func(r RateRow) bool { return r.Kind == KindPrice && !r.ended(core.InstantOf(s.env.Now)) })
	})
}

// sameFrom reports whether two lists of a prefix's sorted rows have the same terms at all times from now on.
func sameFrom(now core.Instant, a, b []RateRow) bool {
	return slices.Equal(Shortest(slices.Clone(a), now, 0), Shortest(slices.Clone(b), now, 0))
}

// Shortest simplifies the sorted rate rows of one prefix in place, so that they can be compared. It drops expired rows
// and clears effective dates that have passed. It also merges consecutive rows with identical terms, but only if the
// second row starts at or after the time since. Earlier boundaries are kept, because a rate that is added later may
// have to end there.
func Shortest(rows []RateRow, now, since core.Instant) []RateRow {
	out := rows[:0]
	for _, r := range rows {
		if r.Until != 0 && r.Until <= max(now, r.From) {
			continue
		}
		if r.From <= now {
			r.From = 0
		}
		if n := len(out); n > 0 && out[n-1].Until == r.From && r.From >= since && out[n-1].Class == r.Class {
			longer := r
			longer.From, longer.Until = out[n-1].From, out[n-1].Until
			if longer == out[n-1] {
				out[n-1].Until = r.Until
				continue
			}
		}
		out = append(out, r)
	}
	return out
}
