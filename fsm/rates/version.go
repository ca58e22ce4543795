package rates

import (
	"fmt"
	"slices"

	"tandem/billing"
	"tandem/chaos/plant"
	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// InForce returns the version that is in effect at the given time, or 0 if there is none.
func (t *RateTable) InForce(at core.Time) uint64 {
	version := t.Active
	for _, p := range t.Pending {
		if p.From <= at {
			version = p.Version
		}
	}
	return version
}

// versionAt returns the rate table version that was in force at the given time, even if a newer version has been
// activated since. A call may be answered just before a new version is activated, while its answer is committed just
// afterwards. Such a call must be priced with the previous version.
func (t *RateTable) versionAt(at core.Time) uint64 {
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

// dropUnfinished deletes the table's unfinished imports, oldest first, until no more than the given number remain.
func (s *State) dropUnfinished(t *RateTable, keep int) {
	all := slices.DeleteFunc(s.versionsOf(t.ID), func(k core.VersionKey) bool {
		return t.Activated(k.Version)
	})
	for len(all) > keep {
		s.dropVersion(all[0])
		all = all[1:]
	}
}

// discardImport removes a version that has not been activated, and reports whether there was such a version.
func (s *State) discardImport(k core.VersionKey) bool {
	if s.versions.Get(k) == nil || s.tables.Get(k.Table).Activated(k.Version) || plant.On(plant.StaleImport) {
		return false
	}
	s.dropVersion(k)
	return true
}

// expireRateImport discards an import that has not been activated within [core.ImportTimeout].
func (s *State) expireRateImport(due core.Due[core.VersionKey]) bool {
	v := s.versions.Get(due.Key)
	return v != nil && v.At.Add(core.ImportTimeout) == due.At && s.discardImport(due.Key)
}

// ActivateRates makes a completely imported version of a rate table the version that prices new calls.
type ActivateRates struct {
	Table   string
	Version uint64
	Rows    uint32    // how many rows the version must have
	From    core.Time // when the version takes effect; 0 or a past time: now
	// Since guards against concurrent price changes. If the new rates were computed from the table's existing prices,
	// Since is the log index at which those prices were read, and the activation is rejected if a price has changed
	// since then. Otherwise Since is 0.
	Since  uint64
	Memo   string // note on the source of the rows
	Review Review
}

// Kind returns [core.KindActivateRates].
func (*ActivateRates) Kind() core.Kind { return core.KindActivateRates }

// Fields implements [core.Encodable].
func (b *ActivateRates) Fields(c *wire.Codec) {
	core.WireName(c, &b.Table)
	c.Uint(&b.Version)
	c.U32(&b.Rows)
	x := c.Extra()
	wire.Add(&x, 1, &b.From, wire.Int)
	wire.Add(&x, 2, &b.Since, (*wire.Codec).Uint)
	wire.Add(&x, 3, &b.Memo, core.WireMemo)
	wire.Add(&x, 4, &b.Review, core.WireEach)
	x.End()
}

// ActivateRates puts a completely imported version into effect for new calls, either now or from a future time. Calls
// that are already answered keep their rate.
func (s *State) ActivateRates(tx *core.Tx, b *ActivateRates) core.Outcome {
	t := s.tables.Get(b.Table)
	if t == nil {
		return core.Reject(core.NotFound, fmt.Sprintf("rate table %q not found", b.Table))
	}
	k := core.VersionKey{Table: b.Table, Version: b.Version}
	v := s.versions.Get(k)
	switch {
	case v == nil:
		return core.Reject(core.NotFound, fmt.Sprintf("rate table %q has no version %d", b.Table, b.Version))
	case v.Rows != b.Rows:
		return core.Reject(core.Conflict, fmt.Sprintf("version %d has %d rows, not %d: the import is not complete", b.Version, v.Rows, b.Rows))
	case b.Since != 0 && t.Changed > b.Since:
		s.discardImport(k)
		return core.Reject(core.Conflict, fmt.Sprintf("the prices of rate table %q changed during the import: import the file again", b.Table))
	case b.From > s.env.Now && t.pending(b.Version) < 0 && len(t.Pending) >= maxPending:
		s.discardImport(k)
		return core.Reject(core.Full, fmt.Sprintf("rate table %q already has %d scheduled versions", b.Table, len(t.Pending)))
	case b.From > s.env.Now && b.Version == t.Active:
		return core.Reject(core.Conflict, fmt.Sprintf("version %d is already in force", b.Version))
	}
	if r := s.checkNotice(t, b); r.Code != core.OK {
		if r.Code == core.Conflict {
			s.discardImport(k)
		}
		return r
	}
	s.announce(b.Table)
	s.forgetLifted(b.Table)
	if b.Memo != "" {
		s.versions.Edit(k).Memo = b.Memo
	}
	if b.From > s.env.Now {
		s.schedule(b)
	} else if t.Active == 0 || !plant.On(plant.OldPrices) {
		s.promote(b.Table, b.Version, s.env.Now)
	}
	tx.Emit(core.Event{Kind: core.EventRates, ID: b.Table, Version: b.Version})
	return core.Outcome{Count: uint64(v.Rows)}
}

// schedule makes a version pending until b.From. It replaces any other version that was scheduled for the same time.
func (s *State) schedule(b *ActivateRates) {
	t := s.tables.Edit(b.Table)
	var gone []core.VersionKey
	left := slices.DeleteFunc(slices.Clone(t.Pending), func(p PendingRates) bool {
		if p.From == b.From && p.Version != b.Version && p.Version != t.Previous {
			gone = append(gone, core.VersionKey{Table: t.ID, Version: p.Version})
		}
		return p.Version == b.Version || p.From == b.From
	})
	at, _ := slices.BinarySearchFunc(left, b.From, func(p PendingRates, from core.Time) int { return int(min(max(p.From-from, -1), 1)) })
	t.Pending, t.Changed = slices.Insert(left, at, PendingRates{b.Version, b.From}), s.env.Index
	for _, k := range gone {
		s.dropVersion(k)
	}
	s.ix.activation.Add(b.From, t.ID)
}

// promote makes a version active and keeps the formerly active version for rollback.
func (s *State) promote(table string, version uint64, since core.Time) {
	t := s.tables.Edit(table)
	t.Changed = s.env.Index
	t.Pending = slices.DeleteFunc(slices.Clone(t.Pending), func(p PendingRates) bool { return p.Version == version })
	if t.Active == version {
		return
	}
	t.Since = since
	gone := core.VersionKey{Table: table, Version: t.Previous}
	t.Previous = t.Active
	t.Active = version
	t.Rows = s.versions.Get(core.VersionKey{Table: table, Version: version}).Rows
	if gone.Version != version && t.pending(gone.Version) < 0 && s.versions.Get(gone) != nil {
		s.dropVersion(gone)
	}
}

// activatePending activates the pending versions of a table that are due, and reports whether there were any. Calls
// look up the version by time, so their prices do not depend on when this runs.
func (s *State) activatePending(tx *core.Tx, due core.Due[string]) bool {
	t := s.tables.Get(due.Key)
	if t == nil || len(t.Pending) == 0 || t.Pending[0].From > s.env.Now {
		return false
	}
	for len(t.Pending) > 0 && t.Pending[0].From <= s.env.Now {
		s.promote(due.Key, t.Pending[0].Version, t.Pending[0].From)
		t = s.tables.Get(due.Key)
	}
	tx.Emit(core.Event{Kind: core.EventRates, ID: t.ID, Version: t.Active})
	return true
}

// RollbackRates either reactivates the previous version of a rate table or cancels a pending version. A version that is
// rolled back is kept, so that the rollback can be undone.
type RollbackRates struct {
	Table   string
	Version uint64 // the pending version to cancel; 0: return to the previous version
	Review  Review
}

// Kind returns [core.KindRollbackRates].
func (*RollbackRates) Kind() core.Kind { return core.KindRollbackRates }

// Fields implements [core.Encodable].
func (b *RollbackRates) Fields(c *wire.Codec) {
	core.WireName(c, &b.Table)
	c.Uint(&b.Version)
	x := c.Extra()
	wire.Add(&x, 1, &b.Review, core.WireEach)
	x.End()
}

// RollbackRates reactivates the previous version of a rate table, or cancels a pending version.
func (s *State) RollbackRates(tx *core.Tx, b *RollbackRates) core.Outcome {
	t := s.tables.Get(b.Table)
	if t == nil {
		return core.Reject(core.NotFound, fmt.Sprintf("rate table %q not found", b.Table))
	}
	i := t.pending(b.Version)
	if r := s.checkNotice(t, b); r.Code != core.OK {
		return r
	}
	if b.Version == 0 || b.Version == t.Previous && i < 0 {
		v := s.versions.Get(core.VersionKey{Table: t.ID, Version: t.Previous})
		if v == nil {
			return core.Reject(core.Conflict, fmt.Sprintf("rate table %q has no earlier version to roll back to", t.ID))
		}
		s.announce(t.ID)
		s.promote(t.ID, t.Previous, 0)
		tx.Emit(core.Event{Kind: core.EventRates, ID: t.ID, Version: s.tables.Get(t.ID).Active})
		return core.Outcome{Count: uint64(v.Rows)}
	}
	if i < 0 {
		return core.Reject(core.NotFound, fmt.Sprintf("rate table %q has no scheduled version %d", t.ID, b.Version))
	}
	s.announce(b.Table)
	t = s.tables.Edit(b.Table)
	t.Pending, t.Changed = slices.Delete(slices.Clone(t.Pending), i, i+1), s.env.Index
	k := core.VersionKey{Table: b.Table, Version: b.Version}
	rows := s.versions.Get(k).Rows
	if b.Version != t.Previous { // the previous version stays available for a rollback
		s.dropVersion(k)
	}
	tx.Changed(core.Subject{Kind: core.SubjectRateTable, ID: t.ID})
	return core.Outcome{Count: uint64(rows)}
}

// moment holds the two times by which a rate is looked up. The field "dates" is the time when the call was answered,
// and is compared with a row's effective dates. The field "hours" is the point in the call that is being priced, and is
// compared with a row's time-of-day period.
type moment struct {
	clock
	dates core.Instant
	hours core.Time
}

// pick returns the row that is in effect among the given range of rows, which have the same prefix and class, or nil. A
// row whose period matches takes precedence over a row without a period. The argument hours may hold the parsed period
// of each row.
func (m *moment) pick(rows *PackedRates, from, to int, hours []core.Hours) (found *packedRate) {
	var local core.LocalTime
	known := false
	for i := from; i < to; i++ {
		r := &rows.rows[i]
		if !r.validAt(m.dates) {
			continue
		}
		if uint8(r.period) == 0 {
			found = r
			continue
		}
		if !known {
			local, known = m.at(m.hours), true
		}
		if hours != nil && hours[i].Has(local) || hours == nil && m.hoursOf(r, rows.texts).Has(local) {
			return r
		}
	}
	return found
}

// changes returns the list of price changes for a call, given the rows that apply at its start, its initial price and
// its maximum duration. A change occurs when the call enters the time-of-day period of a different rate row. During
// hours that have no price, the previous price continues to apply.
func (l *lookup) changes(first, surcharge *match, price billing.Price, longest core.Time) (changes []billing.Change) {
	// Parse the hours once, because the loop below visits every start and end of every period.
	rows := first.rows
	var all []core.Hours
	for i := range rows.rows {
		if r := &rows.rows[i]; uint8(r.period) != 0 && r.validAt(l.dates) {
			if all == nil {
				all = make([]core.Hours, rows.Len())
			}
			all[i] = l.hoursOf(r, rows.texts)
		}
	}
	for start := l.hours; all != nil && len(changes) < billing.MaxChanges; {
		if l.hours = l.edge(l.hours, all); l.hours >= start+longest {
			break
		}
		var next match
		if l.choose(&next, &rows, false, all); next.row == nil || next.row.kind(rows.texts) == KindLocked {
			continue
		}
		var r billing.Rate
		if l.terms(&r, &next, surcharge); r.Price != price {
			price = r.Price
			changes = append(changes, billing.Change{After: l.hours.Sub(start), Price: price})
		}
	}
	return changes
}

// RateVersion is one version of a rate table.
type RateVersion struct {
	Version uint64
	Rows    uint32    // number of imported rows
	Changes int       // number of prefixes changed individually since the import
	At      core.Time // when its import began
	From    core.Time // when it takes effect; set only while the version is pending
	Memo    string
}

// RateVersions returns the versions of a table, oldest first.
func (s *State) RateVersions(table string) (out []RateVersion) {
	t := s.tables.Get(table)
	if t == nil {
		return nil
	}
	for _, k := range s.versionsOf(table) {
		v := s.versions.Get(k)
		r := RateVersion{Version: k.Version, Rows: v.Rows, At: v.At, Memo: v.Memo}
		if i := t.pending(k.Version); i >= 0 {
			r.From = t.Pending[i].From
		}
		if c := s.ix.changed[k]; c != nil {
			r.Changes = len(c.prefixes)
		}
		out = append(out, r)
	}
	return out
}
