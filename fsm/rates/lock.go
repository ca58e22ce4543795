package rates

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"tandem/billing"
	"tandem/fsm/core"
)

// A lock that is set by hand, with [SetRate], belongs to the rate table and not to one of its versions. No import,
// scheduled version or rollback can therefore weaken it. It bars its prefix and all longer prefixes, whatever prices the
// version has for them. A locked row inside a version is the block of a rate deck, and the next deck can replace it.
//
// A price that is set by hand inside a locked range is an exception to the lock. It is recorded beside the locks as a
// row of KindPrice without terms, called an opening. The price itself is stored in the version.
//
// Locks and openings are stored like the edits of a version, under the version number 0.

func lockKey(table string) core.VersionKey { return core.VersionKey{Table: table} }

// locksOf returns the index of a table's locks and openings, or nil if it has none.
func (s *State) locksOf(table string) *changed {
	if s.ix.locking == 0 {
		return nil
	}
	return s.ix.changed[lockKey(table)]
}

// lockRows returns the locks and openings that have exactly the given prefix.
func (s *State) lockRows(table, prefix string) []RateRow {
	if c := s.changes.Get(changeKey{lockKey(table), prefix}); c != nil {
		return c.Rows.all()
	}
	return nil
}

// opens reports whether an opening is an exception to a lock whose prefix is the same or shorter. The opening must be
// more specific than the lock, and must not be older.
func (r *RateRow) opens(lock *RateRow) bool { return r.From >= lock.From && r.narrows(lock) }

// narrows reports whether a row is more specific than a lock whose prefix is the same or shorter.
func (r *RateRow) narrows(lock *RateRow) bool {
	return len(r.Prefix) > len(lock.Prefix) || r.Class != "" && lock.Class == "" || r.Class == lock.Class && r.Period != "" && lock.Period == ""
}

// opening returns the opening for a price that is set by hand.
func (r *RateRow) opening() RateRow {
	return RateRow{Prefix: r.Prefix, Class: r.Class, Period: r.Period, From: r.From}
}

// needsOpening reports whether an opening is an exception to a lock that is in force when the opening begins.
func (s *State) needsOpening(table string, opening *RateRow) bool {
	for n := 1; n <= len(opening.Prefix); n++ {
		for _, r := range s.lockRows(table, opening.Prefix[:n]) {
			if r.Kind == KindLocked && r.validAt(opening.From) && opening.opens(&r) {
				return true
			}
		}
	}
	return false
}

// withoutOverruled returns a prefix's locks and openings without the openings that would lift a new lock, because
// they begin in the same second or later. They were set before that lock, so they do not name it.
func (s *State) withoutOverruled(rows []RateRow, lock *RateRow) []RateRow {
	now := core.InstantOf(s.env.Now)
	return slices.DeleteFunc(slices.Clone(rows), func(r RateRow) bool {
		return r.Kind == KindPrice && r.From >= now && (r.opens(lock) || r.Alike(lock) && r.From >= lock.From)
	})
}

// overruledBelow returns the longer prefixes that lose an opening through a new lock.
func (s *State) overruledBelow(table string, lock *RateRow) (prefixes []string) {
	x := s.locksOf(table)
	if x == nil {
		return nil
	}
	first, _ := slices.BinarySearch(x.prefixes, lock.Prefix)
	for _, prefix := range x.prefixes[first:] {
		if !strings.HasPrefix(prefix, lock.Prefix) {
			break
		}
		if rows := s.lockRows(table, prefix); prefix != lock.Prefix && len(s.withoutOverruled(rows, lock)) < len(rows) {
			prefixes = append(prefixes, prefix)
		}
	}
	return prefixes
}

// locksAfter returns the locks and openings of a prefix after a [SetRate]. It also reports whether the command sets or
// lifts a lock, in which case the prices of the version stay as they are.
func (s *State) locksAfter(table string, old []RateRow, row RateRow, closing bool) (_ []RateRow, onlyLock bool) {
	now := core.InstantOf(s.env.Now)
	switch {
	case row.Prefix == "" || !s.env.Since(core.LevelHandLocks): // the empty prefix bars only calls without a price
		return old, false
	case closing:
		lifts := slices.ContainsFunc(old, func(r RateRow) bool { return r.Kind == KindLocked && r.Alike(&row) && !r.ended(row.From) })
		rows, _ := replaceRow(old, row, true, now)
		return rows, lifts
	case row.Kind == KindLocked:
		rows, _ := replaceRow(s.withoutOverruled(old, &row), row, false, now)
		return rows, true
	case row.Kind == KindSurcharge || s.locksOf(table) == nil:
		return old, false
	}
	opening := row.opening()
	rows, _ := replaceRow(old, opening, false, now)
	if !s.needsOpening(table, &opening) {
		rows = slices.DeleteFunc(rows, func(r RateRow) bool { return r.Compare(&opening) == 0 })
	}
	return rows, false
}

// OnlyLock reports whether a change at the given log time only sets or lifts a lock, which belongs to no version of its table.
func (s *State) OnlyLock(b *SetRate, at core.Time) bool {
	row := b.Row
	row.From = max(row.From, core.InstantOf(at))
	_, only := s.locksAfter(b.Table, s.lockRows(b.Table, row.Prefix), row, b.Close)
	return only
}

// checkLocks rejects an edit that exceeds a limit on the locks of a table. Otherwise it sets the origin groups that the
// locks refer to. The locks keep their own copy of each group, because an import can change or drop a group.
func (s *State) checkLocks(t *RateTable, e *edit) core.Outcome {
	e.lockGroups = t.LockGroups
	if !slices.ContainsFunc(e.next.locks, func(r RateRow) bool { return r.Compare(&e.row) == 0 }) {
		return core.Outcome{}
	}
	if x := s.locksOf(t.ID); x != nil && len(x.prefixes) >= maxRateChanges && len(e.old.locks) == 0 {
		return core.Reject(core.Full, fmt.Sprintf("the limit of %d prefixes that are locked by hand in rate table %q has been "+
			"reached: lift some locks and then import a rate deck, or use a number list", maxRateChanges, t.ID))
	}
	if !BuiltIn(e.row.Class) {
		e.lockGroups = t.LockGroups.With(Group{e.row.Class, e.groups.Origins(e.row.Class)})
		if err := e.lockGroups.Check(); err != nil {
			return core.Invalidf("class", "%v", err)
		}
	}
	return checkRowCount(t, e.row, e.next.locks, false)
}

// putLocks stores the locks and openings of a prefix, and the origin groups of all locks of the table.
func (s *State) putLocks(table, prefix string, rows []RateRow, groups Groups) {
	s.change(lockKey(table), prefix, rows)
	if t := s.tables.Get(table); !t.LocksByCaller && len(rows) > 0 && rows[len(rows)-1].Class != "" {
		s.tables.Edit(table).LocksByCaller = true
		s.ix.classed++
	}
	if !slices.Equal(groups, s.tables.Get(table).LockGroups) {
		s.tables.Edit(table).LockGroups = groups
		s.indexLocks(table)
	}
}

// indexLocks prepares the origin groups of a table's locks for lookups.
func (s *State) indexLocks(table string) {
	if x := s.locksOf(table); x != nil {
		x.classes = (&rateVersion{Groups: s.tables.Get(table).LockGroups}).classes()
	}
}

// forgetLifted deletes the records of a table's locks and openings that have ended.
func (s *State) forgetLifted(table string) {
	k := lockKey(table)
	x := s.ix.changed[k]
	if x == nil {
		return
	}
	now, locked := core.InstantOf(s.env.Now), false
	x.prefixes = slices.DeleteFunc(x.prefixes, func(prefix string) bool {
		rows, lasts := &s.changes.Get(changeKey{k, prefix}).Rows, false
		for i := range rows.rows {
			if r := &rows.rows[i]; r.until == 0 || r.until > now {
				lasts, locked = true, locked || r.kind(rows.texts) == KindLocked
			}
		}
		if !lasts {
			s.changes.Remove(changeKey{k, prefix})
			x.lengths[len(prefix)]--
		}
		return !lasts
	})
	if !locked {
		s.dropLocks(s.tables.Get(table))
		t := s.tables.Edit(table)
		t.LockGroups, t.LocksByCaller = nil, false
	}
}

// dropLocks deletes the records of all locks and openings of a table.
func (s *State) dropLocks(t *RateTable) {
	if s.dropChanges(lockKey(t.ID)); t.LocksByCaller {
		s.ix.classed--
	}
}

// bar replaces the price that a lookup has found by a lock that was set by hand, if such a lock applies to the call.
func (l *lookup) bar(price *match) {
	priced, n := 0, l.query.number
	if price.row != nil {
		priced = len(price.row.prefix.in(price.rows.texts))
	}
	var openings []RateRow // the newest opening of all longer prefixes, followed by the current prefix's openings
	for length := min(len(n), billing.MaxPrefix); length > 0; length-- {
		if l.locks.lengths[length] == 0 || l.query.ShortEmergency() && length < len(n) {
			continue
		}
		c := l.s.changes.Get(changeKey{lockKey(l.table.ID), n[:length]})
		if c == nil {
			continue
		}
		if len(openings) > 1 {
			openings = append(openings[:0], slices.MaxFunc(openings, func(a, b RateRow) int { return cmp.Compare(a.From, b.From) }))
		}
		// An opening counts only while the version has a price for it. Otherwise the call would get a shorter prefix's price.
		for i := 0; length <= priced && i < c.Rows.Len(); i++ {
			if c.Rows.rows[i].kind(c.Rows.texts) == KindPrice && l.within(&c.Rows, i, price) {
				openings = append(openings, c.Rows.Row(i))
			}
		}
		for i := range c.Rows.rows {
			if c.Rows.rows[i].kind(c.Rows.texts) != KindLocked || !l.within(&c.Rows, i, price) {
				continue
			}
			if lock := c.Rows.Row(i); !slices.ContainsFunc(openings, func(o RateRow) bool { return o.opens(&lock) }) {
				*price = match{rows: c.Rows, row: &c.Rows.rows[i], rank: rankLocked}
				return
			}
		}
	}
}

// within reports whether a call lies within the dates, the hours and the class of a lock or an opening.
func (l *lookup) within(rows *PackedRates, i int, price *match) bool {
	switch class := rows.Class(i); {
	case l.pick(rows, i, i+1, nil) == nil:
		return false
	case class == OtherCallers:
		return price.rank <= rankOther
	case BuiltIn(class):
		return l.rank(class) != rankNone
	default:
		return l.locks.classes.rank(class, l.callerNumber()) != rankNone
	}
}
