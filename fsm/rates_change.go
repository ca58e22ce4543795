package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"tandem/billing"
	"tandem/cluster/wire"
)

// changeKey identifies a prefix whose rows in a version were changed individually after the import.
type changeKey struct {
	versionKey
	Prefix string
}

func (k changeKey) compare(o changeKey) int {
	return cmp.Or(k.versionKey.compare(o.versionKey), strings.Compare(k.Prefix, o.Prefix))
}

func (k *changeKey) fields(c *wire.Codec) {
	k.versionKey.fields(c)
	digits(c, &k.Prefix)
}

// rateChange replaces all rows that a version has for one prefix. If Rows is empty, the prefix has no rate of its own.
type rateChange struct{ Rows []RateRow }

func (k *rateChange) fields(c *wire.Codec) {
	wire.Slice(c, &k.Rows, maxTimes, each)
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
	c := x.changed[k.versionKey]
	if c == nil {
		c = new(changed)
		x.changed[k.versionKey] = c
	}
	c.lengths[len(k.Prefix)]++
	c.prefixes = append(c.prefixes, k.Prefix)
}

func (s *State) dropChanges(k versionKey) {
	if c := s.ix.changed[k]; c != nil {
		for _, prefix := range c.prefixes {
			s.changes.remove(changeKey{k, prefix})
		}
		delete(s.ix.changed, k)
	}
}

// setRate changes or ends the rate of one prefix, either now or at a future time.
func (s *State) setRate(b *SetRate) Result {
	t := s.prices.get(b.Table)
	if t == nil {
		return refuse(NotFound, fmt.Sprintf("rate table %q is not there", b.Table))
	}
	row := b.Row
	row.Until, row.From = 0, max(row.From, InstantOf(s.now))
	c := s.clock(t.Calendar)
	if err := row.check(c.checkPeriod); err != nil {
		return invalid("rate", "%v", err)
	}
	k := versionKey{t.ID, t.InForce(row.From.Time())}
	if k.Version == 0 {
		if b.Close {
			return refuse(NotFound, fmt.Sprintf("rate table %q has no rates", t.ID))
		}
		k.Version = s.emptyVersion(t.ID)
	}
	x := s.ix.changed[k]
	if x != nil && len(x.prefixes) >= maxRateChanges && s.changes.get(changeKey{k, row.Prefix}) == nil {
		return refuse(Full, fmt.Sprintf("%d single prices of rate table %q have changed since its last import: export and import it", maxRateChanges, t.ID))
	}
	old := s.rowsFor(k, row.Prefix)
	if !b.Close {
		s.inherit(&row, b.Given, old, k, c)
	}
	rows, cut := replaceRow(old, row, b.Close, InstantOf(s.now))
	switch {
	case b.Close && !cut:
		return refuse(NotFound, fmt.Sprintf("rate table %q has no price of its own for %s then", t.ID, row.Prefix))
	case len(rows) > maxTimes:
		return refuse(Full, fmt.Sprintf("code %s: more than %d prices to come", row.Prefix, maxTimes))
	}
	s.change(k, row.Prefix, s.withPast(rows, old, row))
	s.prices.edit(t.ID).Changed = s.index
	s.event(Event{Kind: EventConfig, ID: t.ID})
	return Result{Count: uint64(len(rows))}
}

// withPast adds the recently ended rows of a prefix to its new rows, newest first, up to maxTimes rows in total. The
// ended rows price calls that were answered before the change but are reported after it.
func (s *State) withPast(rows, old []RateRow, change RateRow) []RateRow {
	now, forgotten := InstantOf(s.now), InstantOf(s.now.Add(-externalWindow))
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
func (s *State) change(k versionKey, prefix string, rows []RateRow) {
	key := changeKey{k, prefix}
	if s.changes.get(key) == nil {
		s.ix.noteChange(key)
	}
	s.changes.put(key, rateChange{rows})
}

// emptyVersion creates and activates an empty version for a table that has no rates, so that individual rates can be
// added to it. It returns the version number.
func (s *State) emptyVersion(table string) uint64 {
	k := versionKey{table, s.index}
	s.versions.put(k, rateVersion{Began: s.index, At: s.now})
	s.promote(table, k.Version, s.now)
	return k.Version
}

// inherit fills in the fields of row that the change did not specify. It copies them from the prefix's row for the same
// period or, if there is none, from the row that otherwise prices the prefix.
func (s *State) inherit(row *RateRow, given RateFields, old []RateRow, k versionKey, c clock) {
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

// replaceRow returns the rows of a prefix after inserting row or, if end is set, after ending the rate of row's period
// at row.From. An inserted row lasts until the next scheduled row. Ending a rate also removes the scheduled rows.
// Expired rows are dropped. cut reports whether the period had a rate at or after row.From.
func replaceRow(old []RateRow, row RateRow, end bool, now Instant) (rows []RateRow, cut bool) {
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
