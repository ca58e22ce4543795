package rates

import (
	"fmt"
	"slices"
	"strings"

	"tandem/fsm/core"
)

// Before [core.LevelHandLocks], a lock that was set by hand was an edit of one version, and the next import either
// dropped it or made it an imported row. When the level rises, the locks that are still edits become locks of the table.
// An imported row does not record where it came from, so it counts as the block of a deck.

// listedPrefixes is how many prefixes a message names.
const listedPrefixes = 10

// lasting returns the versions of a table that are in force or scheduled.
func (s *State) lasting(t *RateTable) (all []RateChunks) {
	for _, p := range append([]PendingRates{{Version: t.Active}}, t.Pending...) {
		if c, ok := s.RateChunks(t.ID, p.Version); ok {
			all = append(all, c.Prices())
		}
	}
	return all
}

// byHand returns the rows of one kind that were set by hand in a version, and have not ended.
func (c *RateChunks) byHand(kind Kind) (rows []RateRow) {
	for _, change := range c.changes {
		imported := new((&Index{chunks: c.chunks}).code(change.prefix)).all()
		for _, r := range change.rows.all() {
			copied := slices.ContainsFunc(imported, func(o RateRow) bool { return o.Compare(&r) == 0 && o.Kind == kind && o.Price == r.Price })
			if r.Kind == kind && r.Prefix != "" && !r.ended(c.now) && !copied {
				rows = append(rows, r)
			}
		}
	}
	return rows
}

// LocksAtRisk names the prefixes that were locked by hand and that a new version of the table would open, now or with the next
// deck. If cancelled is a scheduled version, it names the locks that would go with that version instead. It returns "" if there are
// none, as it always does from [core.LevelHandLocks] on.
func (s *State) LocksAtRisk(table string, cancelled uint64) string {
	t := s.tables.Get(table)
	if t == nil || s.env.Since(core.LevelHandLocks) {
		return ""
	}
	var prefixes []string
	for _, c := range s.lasting(t) {
		if t.pending(cancelled) >= 0 && c.Version != cancelled {
			continue
		}
		for _, r := range c.byHand(KindLocked) {
			prefixes = append(prefixes, r.Prefix)
		}
	}
	return some(prefixes)
}

// NotBarred names the prefixes whose prices apply in spite of a lock that was set by hand for the given time, because they are
// longer or have a class or hours. It returns "" if there are none, as it always does from [core.LevelHandLocks] on.
func (s *State) NotBarred(table string, lock *RateRow, at core.Time) string {
	t := s.tables.Get(table)
	if t == nil || lock.Kind != KindLocked || s.env.Since(core.LevelHandLocks) {
		return ""
	}
	var prefixes []string
	rows, _ := s.RateChunks(table, t.InForce(at))
	for r := range rows.From(lock.Prefix) {
		if prefixes = slices.Compact(prefixes); !strings.HasPrefix(r.Prefix, lock.Prefix) || len(prefixes) > listedPrefixes {
			break
		}
		if r.Kind == KindPrice && !r.ended(core.InstantOf(at)) && r.narrows(lock) {
			prefixes = append(prefixes, r.Prefix)
		}
	}
	return some(prefixes)
}

// AdoptLocks moves the locks that were set by hand from the versions to their tables. The prices that were set by hand
// inside a locked range become exceptions. It must be called when the feature level reaches [core.LevelHandLocks].
func (s *State) AdoptLocks(tx *core.Tx) {
	for _, id := range s.tables.Keys() {
		versions := s.lasting(s.tables.Get(id))
		for _, c := range versions {
			for _, lock := range c.byHand(KindLocked) {
				if s.adopt(&c, lock) {
					k := core.VersionKey{Table: id, Version: c.Version}
					s.change(k, lock.Prefix, slices.DeleteFunc(s.rowsFor(k, lock.Prefix), func(r RateRow) bool { return r == lock }))
				}
			}
		}
		if s.locksOf(id) == nil {
			continue
		}
		for _, c := range versions {
			for _, price := range c.byHand(KindPrice) {
				opening := price.opening()
				if opening.From = max(opening.From, c.now); s.needsOpening(id, &opening) {
					opening.Until = price.Until
					s.adopt(&c, opening)
				}
			}
		}
		s.tables.Edit(id).Changed = s.env.Index
		tx.Changed(core.Subject{Kind: core.SubjectRateTable, ID: id})
	}
}

// adopt adds a row of a version to the locks and openings of its table. It returns false if the row does not fit there.
func (s *State) adopt(c *RateChunks, row RateRow) bool {
	rows, groups := s.lockRows(c.Table, row.Prefix), s.tables.Get(c.Table).LockGroups
	if !BuiltIn(row.Class) && groups.Origins(row.Class) == "" {
		groups = groups.With(Group{row.Class, c.Groups.Origins(row.Class)})
	}
	for _, r := range rows {
		if r.Alike(&row) && !r.ended(row.From) && !row.ended(r.From) {
			return r.Kind == row.Kind && r.From <= row.From && r.Until == 0
		}
	}
	if len(rows) >= MaxPrefixRows || groups.Check() != nil {
		return false
	}
	at, _ := slices.BinarySearchFunc(rows, row, inOrder)
	s.putLocks(c.Table, row.Prefix, slices.Insert(rows, at, row), groups)
	return true
}

// LevelChanges lists the rate tables whose locked rows behave differently at a higher feature level.
func (s *State) LevelChanges() (changes []core.LevelChange) {
	if s.env.Since(core.LevelHandLocks) {
		return nil
	}
	for _, id := range s.tables.Keys() {
		var hand, imported []string
		for _, c := range s.lasting(s.tables.Get(id)) {
			if !s.versions.Get(core.VersionKey{Table: id, Version: c.Version}).Locks {
				continue
			}
			own := map[RateRow]bool{}
			for _, r := range c.byHand(KindLocked) {
				own[r], hand = true, append(hand, r.Prefix)
			}
			for r := range c.From("") {
				if r.Origins = ""; r.Kind == KindLocked && r.Prefix != "" && !own[*r] {
					imported = append(imported, r.Prefix)
				}
			}
		}
		add := func(prefixes []string, change, keep string) {
			if len(prefixes) > 0 {
				changes = append(changes, core.LevelChange{
					Gate: core.LevelHandLocks, Object: fmt.Sprintf("rate table %q", id), Change: fmt.Sprintf(change, some(prefixes)), Keep: fmt.Sprintf(keep, id),
				})
			}
		}
		add(hand, "the locks that were set by hand (%s) outlast imports and rollbacks, and also bar longer prefixes with imported prices",
			"to keep a longer prefix open, run tandem rate set %[1]s PREFIX PRICE; to lift a lock, run tandem rate close %[1]s PREFIX")
		add(imported, "the locked rows that an import has stored (%s) count as the deck's own, so the next full deck can still lift them",
			"to make one of them outlast imports, run tandem rate set %s PREFIX 0 --kind locked")
	}
	return changes
}

// some lists the first few of the given prefixes.
func some(prefixes []string) string {
	slices.Sort(prefixes)
	if prefixes = slices.Compact(prefixes); len(prefixes) > listedPrefixes {
		return strings.Join(prefixes[:listedPrefixes], ", ") + " and more"
	}
	return strings.Join(prefixes, ", ")
}
