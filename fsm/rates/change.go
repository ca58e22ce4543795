package rates

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/core"
)

const maxRateChanges = 10_000 // individual changes per version; more require a new import

// changeKey identifies a prefix whose rows in a version were changed individually after the import.
type changeKey struct {
	core.VersionKey
	Prefix string
}

func (k changeKey) compare(o changeKey) int {
	return cmp.Or(k.VersionKey.Compare(o.VersionKey), strings.Compare(k.Prefix, o.Prefix))
}

// Fields implements [core.Encodable].
func (k *changeKey) Fields(c *wire.Codec) {
	k.VersionKey.Fields(c)
	core.WireDigits(c, &k.Prefix)
}

// rateChange replaces all rows that a version has for one prefix. If Rows is empty, the prefix has no rate of its own.
type rateChange struct{ Rows []RateRow }

// Fields implements [core.Encodable].
func (k *rateChange) Fields(c *wire.Codec) {
	wire.Slice(c, &k.Rows, maxTimes, core.WireEach)
	c.Extra().End()
}

// changed lists the individually changed prefixes of a version and counts them by length. The counts let most calls
// skip the search for changes, because few lengths have any.
type changed struct {
	lengths  [billing.MaxPrefix + 1]uint16
	prefixes []string
}

// reaches reports whether a prefix of at least the given length was changed. It returns false if c is nil.
func (c *changed) reaches(length int) bool { return c != nil && slices.Max(c.lengths[length:]) > 0 }

func (x *indexes) noteChange(k changeKey) {
	c := x.changed[k.VersionKey]
	if c == nil {
		c = new(changed)
		x.changed[k.VersionKey] = c
	}
	c.lengths[len(k.Prefix)]++
	c.prefixes = append(c.prefixes, k.Prefix)
}

func (s *State) dropChanges(k core.VersionKey) {
	if c := s.ix.changed[k]; c != nil {
		for _, prefix := range c.prefixes {
			s.changes.Remove(changeKey{k, prefix})
		}
		delete(s.ix.changed, k)
	}
}

// SetRate changes the price of one prefix without creating a new version of the rate table. Fields that are not in
// Given keep the prefix's current values, or take the values of the next shorter prefix. The change becomes part of the
// version that is in effect at that time.
type SetRate struct {
	Table string
	Row   RateRow // Row.From is when the change takes effect; 0 or a past time: now
	Given RateFields
	Close bool // remove the prefix's price for that period, so a shorter prefix applies
}

// Kind returns [core.KindSetRate].
func (*SetRate) Kind() core.Kind { return core.KindSetRate }

// Fields implements [core.Encodable].
func (b *SetRate) Fields(c *wire.Codec) {
	core.WireName(c, &b.Table)
	b.Row.Fields(c)
	wire.Enum(c, &b.Given, GivenArea|GivenConnectFee|GivenIncrements|GivenMinimum|GivenFree)
	c.Bool(&b.Close)
	c.Extra().End()
}

// RateFields is a bit set of the fields, other than the price, that a [SetRate] sets.
type RateFields uint8

// The bits of RateFields.
const (
	GivenArea RateFields = 1 << iota
	GivenConnectFee
	GivenIncrements
	GivenMinimum
	GivenFree
)

// SetRate changes or ends the rate of one prefix, either now or at a future time.
func (s *State) SetRate(tx *core.Tx, b *SetRate) core.Outcome {
	t := s.tables.Get(b.Table)
	if t == nil {
		return core.Reject(core.NotFound, fmt.Sprintf("rate table %q is not there", b.Table))
	}
	row := b.Row
	row.Until, row.From = 0, max(row.From, core.InstantOf(s.env.Now))
	c := s.clock(t.Calendar)
	if err := row.check(c.checkPeriod); err != nil {
		return core.Invalidf("rate", "%v", err)
	}
	k := core.VersionKey{Table: t.ID, Version: t.InForce(row.From.Time())}
	if k.Version == 0 {
		if b.Close {
			return core.Reject(core.NotFound, fmt.Sprintf("rate table %q has no rates", t.ID))
		}
		k.Version = s.emptyVersion(t.ID)
	}
	x := s.ix.changed[k]
	if x != nil && len(x.prefixes) >= maxRateChanges && s.changes.Get(changeKey{k, row.Prefix}) == nil {
		return core.Reject(core.Full, fmt.Sprintf("%d single prices of rate table %q have changed since its last import: export and import it",
			maxRateChanges, t.ID))
	}
	old := s.rowsFor(k, row.Prefix)
	if !b.Close {
		s.inherit(&row, b.Given, old, k, c)
	}
	rows, cut := replaceRow(old, row, b.Close, core.InstantOf(s.env.Now))
	switch {
	case b.Close && !cut:
		return core.Reject(core.NotFound, fmt.Sprintf("rate table %q has no price of its own for %s then", t.ID, row.Prefix))
	case len(rows) > maxTimes:
		return core.Reject(core.Full, fmt.Sprintf("code %s: more than %d prices to come", row.Prefix, maxTimes))
	}
	s.change(k, row.Prefix, s.withPast(rows, old, row))
	s.tables.Edit(t.ID).Changed = s.env.Index
	tx.Emit(core.Event{Kind: core.EventConfig, ID: t.ID})
	return core.Outcome{Count: uint64(len(rows))}
}

// ExternalWindow is how long after its answer time a call that was handled by another switch can still be charged here.
// Expired rates are kept for the same length of time.
const ExternalWindow = 7 * 24 * time.Hour

// withPast adds the recently ended rows of a prefix to its new rows, newest first, up to maxTimes rows in total. The
// ended rows price calls that were answered before the change but are reported after it.
func (s *State) withPast(rows, old []RateRow, change RateRow) []RateRow {
	now, forgotten := core.InstantOf(s.env.Now), core.InstantOf(s.env.Now.Add(-ExternalWindow))
	all := slices.Clone(rows)
	for _, r := range slices.Backward(old) {
		if change.From == now && r.Period == change.Period && r.From < now && !r.ended(now) {
			r.Until = now
		}
		if r.ended(now) && !r.ended(forgotten) && len(all) < maxTimes {
			all = append(all, r)
		}
	}
	slices.SortFunc(all, byPeriodAndDate)
	return all
}

func byPeriodAndDate(a, b RateRow) int {
	return cmp.Or(strings.Compare(a.Period, b.Period), cmp.Compare(a.From, b.From))
}

// change stores rows as the replacement for all rows of a prefix.
func (s *State) change(k core.VersionKey, prefix string, rows []RateRow) {
	key := changeKey{k, prefix}
	if s.changes.Get(key) == nil {
		s.ix.noteChange(key)
	}
	s.changes.Put(key, rateChange{rows})
}

// emptyVersion creates and activates an empty version for a table that has no rates, so that individual rates can be
// added to it. It returns the version number.
func (s *State) emptyVersion(table string) uint64 {
	k := core.VersionKey{Table: table, Version: s.env.Index}
	for s.versions.Get(k) != nil { // an import may have chosen the same number
		k.Version++
	}
	s.versions.Put(k, rateVersion{Began: s.env.Index, At: s.env.Now})
	s.promote(table, k.Version, s.env.Now)
	return k.Version
}

// inherit fills in the fields of row that the change did not specify. It copies them from the prefix's row for the same
// period or, if there is none, from the row that otherwise prices the prefix.
func (s *State) inherit(row *RateRow, given RateFields, old []RateRow, k core.VersionKey, c clock) {
	var was *RateRow
	for i := range old {
		if r := &old[i]; r.Period == row.Period && r.From <= row.From && (r.Until == 0 || r.Until > row.From) {
			was = r
		}
	}
	if was == nil {
		was, _ = s.find(nil, k, row.Prefix, moment{clock: c, dates: row.From, hours: row.From.Time()})
	}
	if was == nil {
		was = &RateRow{First: 1, Next: 1}
	}
	if given&GivenArea == 0 {
		row.Area = was.Area
	}
	if given&GivenConnectFee == 0 {
		row.ConnectFee = was.ConnectFee
	}
	if given&GivenIncrements == 0 {
		row.First, row.Next = was.First, was.Next
	}
	if given&GivenMinimum == 0 {
		row.Minimum = was.Minimum
	}
	if given&GivenFree == 0 {
		row.Free = was.Free
	}
}

// replaceRow returns the rows of a prefix after inserting row. The inserted row is valid until the next scheduled row
// begins. If end is set, replaceRow inserts nothing: it ends the rate for row.Period at row.From and removes the later
// rows for that period. Expired rows are always dropped. The result cut reports whether the period had a rate at or
// after row.From.
func replaceRow(old []RateRow, row RateRow, end bool, now core.Instant) (rows []RateRow, cut bool) {
	for _, r := range old {
		if r.ended(now) {
			continue
		}
		if r.Period == row.Period && (r.Until == 0 || r.Until > row.From) {
			cut = true
			switch {
			case r.From > row.From && !end:
				if row.Until == 0 || r.From < row.Until {
					row.Until = r.From
				}
			case r.From >= row.From || row.From <= now:
				continue
			default:
				r.Until = row.From
			}
		}
		rows = append(rows, r)
	}
	if !end {
		rows = append(rows, row)
	}
	slices.SortFunc(rows, byPeriodAndDate)
	return rows, cut
}
