package fsm

import (
	"fmt"
	"slices"

	"tandem/billing"
	"tandem/chaos/plant"
)

// InstantOf truncates a log time to whole seconds.
func InstantOf(t Time) Instant { return Instant(max(t, 0) / 1_000_000) }

// Time returns the log time at which the second begins.
func (i Instant) Time() Time { return Time(i) * 1_000_000 }

// InForce returns the version that is in effect at the given time, or 0 if there is none.
func (t *RateTable) InForce(at Time) uint64 {
	version := t.Active
	for _, p := range t.Pending {
		if p.From <= at {
			version = p.Version
		}
	}
	return version
}

// versionAt is like InForce, but also handles a time before the last activation. This is needed because a call's answer
// is committed some time after it happened.
func (t *RateTable) versionAt(at Time) uint64 {
	if at < t.Since && t.Previous != 0 {
		return t.Previous
	}
	return t.InForce(at)
}

func (t *RateTable) pending(version uint64) int {
	return slices.IndexFunc(t.Pending, func(p PendingRates) bool { return p.Version == version })
}

// Activated reports whether a version is the active version, the previous version or a pending version.
func (t *RateTable) Activated(version uint64) bool {
	return version == t.Active || version == t.Previous || t.pending(version) >= 0
}

// dropUnfinished deletes the table's unfinished imports, except for the newest keep of them.
func (s *State) dropUnfinished(t *RateTable, keep int) {
	all := slices.DeleteFunc(s.versionsOf(t.ID), func(k versionKey) bool {
		return t.Activated(k.Version)
	})
	for len(all) > keep {
		s.dropVersion(all[0])
		all = all[1:]
	}
}

// discardImport removes a version that has not been activated, and reports whether there was such a version.
func (s *State) discardImport(k versionKey) bool {
	if s.versions.get(k) == nil || s.prices.get(k.Table).Activated(k.Version) || plant.On(plant.StaleImport) {
		return false
	}
	s.dropVersion(k)
	return true
}

// expireRateImport discards an import that has not been activated within [ImportTimeout].
func (s *State) expireRateImport(due dueKey[versionKey]) bool {
	v := s.versions.get(due.key)
	return v != nil && v.At.Add(ImportTimeout) == due.at && s.discardImport(due.key)
}

// activateRates makes a completely imported version price new calls, either now or from a future time. Calls that are
// already answered keep their rate.
func (s *State) activateRates(b *ActivateRates) Result {
	t := s.prices.get(b.Table)
	if t == nil {
		return refuse(NotFound, fmt.Sprintf("rate table %q is not there", b.Table))
	}
	k := versionKey{b.Table, b.Version}
	v := s.versions.get(k)
	switch {
	case v == nil:
		return refuse(NotFound, fmt.Sprintf("rate table %q has no version %d", b.Table, b.Version))
	case v.Rows != b.Rows:
		return refuse(Conflict, fmt.Sprintf("version %d has %d rows, not %d: the import is not complete", b.Version, v.Rows, b.Rows))
	case b.Since != 0 && t.Changed > b.Since:
		s.discardImport(k)
		return refuse(Conflict, fmt.Sprintf("prices of rate table %q have changed since the import began: import again", b.Table))
	case b.From > s.now && t.pending(b.Version) < 0 && len(t.Pending) >= maxPending:
		s.discardImport(k)
		return refuse(Full, fmt.Sprintf("rate table %q has %d versions to come", b.Table, len(t.Pending)))
	case b.From > s.now && b.Version == t.Active:
		return refuse(Conflict, fmt.Sprintf("version %d is in force already", b.Version))
	}
	if b.Memo != "" {
		s.versions.edit(k).Memo = b.Memo
	}
	if b.From > s.now {
		s.schedule(b)
	} else {
		s.promote(b.Table, b.Version, s.now)
	}
	s.event(Event{Kind: EventRates, ID: b.Table, Version: b.Version})
	return Result{Count: uint64(v.Rows)}
}

// schedule makes a version pending until b.From. It replaces any other version that was scheduled for the same time.
func (s *State) schedule(b *ActivateRates) {
	t := s.prices.edit(b.Table)
	var gone []versionKey
	left := slices.DeleteFunc(slices.Clone(t.Pending), func(p PendingRates) bool {
		if p.From == b.From && p.Version != b.Version && p.Version != t.Previous {
			gone = append(gone, versionKey{t.ID, p.Version})
		}
		return p.Version == b.Version || p.From == b.From
	})
	at, _ := slices.BinarySearchFunc(left, b.From, func(p PendingRates, from Time) int { return int(min(max(p.From-from, -1), 1)) })
	t.Pending, t.Changed = slices.Insert(left, at, PendingRates{b.Version, b.From}), s.index
	for _, k := range gone {
		s.dropVersion(k)
	}
	s.ix.activation.push(dueKey[string]{b.From, t.ID}, struct{}{})
}

// promote makes a version active and keeps the formerly active version for rollback.
func (s *State) promote(table string, version uint64, since Time) {
	t := s.prices.edit(table)
	t.Changed = s.index
	t.Pending = slices.DeleteFunc(slices.Clone(t.Pending), func(p PendingRates) bool { return p.Version == version })
	if t.Active == version {
		return
	}
	t.Since = since
	gone := versionKey{table, t.Previous}
	t.Previous, t.Active, t.Rows = t.Active, version, s.versions.get(versionKey{table, version}).Rows
	if gone.Version != version && t.pending(gone.Version) < 0 && s.versions.get(gone) != nil {
		s.dropVersion(gone)
	}
}

// activatePending activates the pending versions of a table that are due, and reports whether there were any. Calls
// look up the version by time, so their prices do not depend on when this runs.
func (s *State) activatePending(due dueKey[string]) bool {
	t := s.prices.get(due.key)
	if t == nil || len(t.Pending) == 0 || t.Pending[0].From > s.now {
		return false
	}
	for len(t.Pending) > 0 && t.Pending[0].From <= s.now {
		s.promote(due.key, t.Pending[0].Version, t.Pending[0].From)
		t = s.prices.get(due.key)
	}
	s.event(Event{Kind: EventRates, ID: t.ID, Version: t.Active})
	return true
}

// rollbackRates reactivates the previous version of a rate table, or cancels a pending version.
func (s *State) rollbackRates(b *RollbackRates) Result {
	t := s.prices.get(b.Table)
	if t == nil {
		return refuse(NotFound, fmt.Sprintf("rate table %q is not there", b.Table))
	}
	if b.Version == 0 || b.Version == t.Previous && b.Version != 0 {
		v := s.versions.get(versionKey{t.ID, t.Previous})
		if v == nil {
			return refuse(Conflict, fmt.Sprintf("rate table %q has no version before the one in force", t.ID))
		}
		s.promote(t.ID, t.Previous, 0)
		s.event(Event{Kind: EventRates, ID: t.ID, Version: s.prices.get(t.ID).Active})
		return Result{Count: uint64(v.Rows)}
	}
	i := t.pending(b.Version)
	if i < 0 {
		return refuse(NotFound, fmt.Sprintf("rate table %q has no version %d to come", t.ID, b.Version))
	}
	t = s.prices.edit(b.Table)
	t.Pending, t.Changed = slices.Delete(slices.Clone(t.Pending), i, i+1), s.index
	k := versionKey{b.Table, b.Version}
	rows := s.versions.get(k).Rows
	s.dropVersion(k)
	s.event(Event{Kind: EventConfig, ID: t.ID})
	return Result{Count: uint64(rows)}
}

// moment is the time for which a rate is looked up. The effective dates of a row are compared with dates, the time when
// the call was answered. The period of a row is compared with hours, the time within the call that is being priced.
type moment struct {
	clock
	dates Instant
	hours Time
}

// pick returns the row that is in effect among the rows of one prefix, or nil. A row whose period matches takes
// precedence over a row without a period.
func (m moment) pick(rows []RateRow) (found *RateRow) {
	var local localTime
	known := false
	for i := range rows {
		r := &rows[i]
		if r.From > m.dates || r.Until != 0 && r.Until <= m.dates {
			continue
		}
		if r.Period == "" {
			found = r
			continue
		}
		if !known {
			local, known = m.at(m.hours), true
		}
		if m.clock.hours(r.Period).has(local) {
			return r
		}
	}
	return found
}

// changesOf returns the price changes that occur as a call of at most the given length crosses the period boundaries of
// its rows. During hours that have no price, the previous price continues to apply.
func (m moment) changesOf(rows []RateRow, price billing.Price, longest Time) (changes []billing.Change) {
	var all []Hours
	for i := range rows {
		if rows[i].Period != "" {
			all = append(all, m.clock.hours(rows[i].Period))
		}
	}
	start := m.hours
	for len(all) > 0 && len(changes) < billing.MaxChanges {
		if m.hours = m.edge(m.hours, all); m.hours >= start+longest {
			break
		}
		if r := m.pick(rows); r != nil && r.Price != price {
			price = r.Price
			changes = append(changes, billing.Change{After: m.hours.Sub(start), Price: price})
		}
	}
	return changes
}
