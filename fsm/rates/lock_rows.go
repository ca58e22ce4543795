package rates

import (
	"cmp"
	"iter"
	"slices"

	"tandem/fsm/core"
)

// HandLocks holds the locks that were set by hand in a rate table, with their exceptions. It remains valid while later log
// entries are applied.
type HandLocks struct {
	codes  []codeChange // sorted by prefix
	groups Groups
}

// HandLocks returns the locks that were set by hand in a rate table.
func (s *State) HandLocks(table string) (h HandLocks) {
	if h.codes = s.edits(lockKey(table)); h.codes != nil {
		h.groups = s.tables.Get(table).LockGroups
	}
	return h
}

// along returns the locks and openings of a prefix and of all shorter prefixes.
func (h HandLocks) along(prefix string) (rows []RateRow) {
	for n := 1; n <= len(prefix) && len(h.codes) > 0; n++ {
		if i, found := slices.BinarySearchFunc(h.codes, prefix[:n], codeChange.compare); found {
			rows = append(rows, h.codes[i].rows.all()...)
		}
	}
	return rows
}

// Cover returns the sorted rows of one prefix as the table shows and exports them: locked wherever a lock that was set by
// hand bars their calls. A table that imports these rows therefore bars them too, but may lack an exception for some
// classes or hours. The result may have expired rows.
func (h HandLocks) Cover(prefix string, rows []RateRow) []RateRow {
	locks := h.along(prefix)
	if locks == nil {
		return rows
	}
	series, dates := slices.Clone(rows), []core.Instant{0}
	for _, r := range slices.Concat(rows, locks) {
		dates = append(dates, r.From, r.Until)
	}
	for _, lock := range locks {
		if lock.Kind == KindLocked && (lock.Prefix == prefix || lock.Class != "" || lock.Period != "") {
			series = append(series, lock)
			for i := 0; lock.Class == "" && lock.Period != "" && i < len(rows); i++ {
				if rows[i].Kind != KindSurcharge {
					series = append(series, RateRow{Class: rows[i].Class, Period: lock.Period})
				}
			}
		}
	}
	slices.SortFunc(series, func(a, b RateRow) int { return cmp.Or(cmp.Compare(a.Class, b.Class), cmp.Compare(a.Period, b.Period)) })
	slices.Sort(dates)
	dates = slices.Compact(dates)
	var out []RateRow
	for _, like := range slices.CompactFunc(series, func(a, b RateRow) bool { return a.Alike(&b) }) {
		var before RateRow
		for i, at := range dates {
			row := coveredAt(prefix, rows, locks, &like, at)
			if row.Prefix != "" && row != before {
				out = append(out, row)
				out[len(out)-1].From = at
			}
			if before = row; row.Prefix != "" {
				last := &out[len(out)-1]
				last.Until, last.Origins = dates[(i+1)%len(dates)], cmp.Or(row.Origins, h.groups.Origins(row.Class))
			}
		}
	}
	return out
}

// coveredAt returns the row that a prefix shows at one time for the class and the period of the row like, or the zero row.
// The result has the dates of the row that it was made from.
func coveredAt(prefix string, rows, locks []RateRow, like *RateRow, at core.Instant) (row RateRow) {
	priced := false
	for _, r := range rows {
		if priced = priced || r.Kind != KindSurcharge && r.validAt(at); r.Alike(like) && r.validAt(at) {
			row = r
		}
	}
	includes := func(r *RateRow) bool {
		return r.validAt(at) && (r.Class == "" || r.Class == like.Class) && (r.Period == "" || r.Period == like.Period)
	}
	for _, lock := range slices.Backward(locks) {
		opened := func(o RateRow) bool {
			return o.Kind == KindPrice && priced && len(o.Prefix) >= len(lock.Prefix) && includes(&o) && o.opens(&lock)
		}
		switch {
		case lock.Kind != KindLocked || !includes(&lock) || slices.ContainsFunc(locks, opened):
		case lock.Prefix == prefix && lock.Alike(like):
			return lock
		case row.Prefix != "" && row.Kind != KindSurcharge:
			row.Kind = KindLocked
			return row
		case priced && (lock.Period != "" || lock.Class != ""):
			lock.Prefix, lock.Class, lock.Period = prefix, like.Class, like.Period
			return lock
		}
	}
	return row
}

// covered yields the rows of a version from the given prefix on, after [HandLocks.Cover].
func (c RateChunks) covered(from string) iter.Seq[*RateRow] {
	return func(visit func(*RateRow) bool) {
		first, _ := slices.BinarySearchFunc(c.locks.codes, from, codeChange.compare)
		locked := c.locks.codes[first:]
		show := func(prefix string, rows []RateRow) bool {
			rows = c.locks.Cover(prefix, rows)
			for i := range rows {
				r := &rows[i]
				if r.Origins = cmp.Or(c.Groups.Origins(r.Class), r.Origins); !r.ended(c.now) && !visit(r) {
					return false
				}
			}
			return true
		}
		for rows := range ByPrefix(c.Prices().From(from)) {
			for ; len(locked) > 0 && locked[0].prefix <= rows[0].Prefix; locked = locked[1:] {
				if locked[0].prefix < rows[0].Prefix && !show(locked[0].prefix, nil) {
					return
				}
			}
			if !show(rows[0].Prefix, rows) {
				return
			}
		}
		for len(locked) > 0 && show(locked[0].prefix, nil) {
			locked = locked[1:]
		}
	}
}

// Prices returns the version without the locks that were set by hand.
func (c RateChunks) Prices() RateChunks {
	c.locks = HandLocks{}
	return c
}

// ByPrefix yields the sorted rows of each prefix as one slice. The slice is valid only until the next iteration.
func ByPrefix(rows iter.Seq[*RateRow]) iter.Seq[[]RateRow] {
	return func(yield func([]RateRow) bool) {
		var group []RateRow
		for r := range rows {
			if len(group) > 0 && group[0].Prefix != r.Prefix {
				if !yield(group) {
					return
				}
				group = group[:0]
			}
			group = append(group, *r)
		}
		if len(group) > 0 {
			yield(group)
		}
	}
}
