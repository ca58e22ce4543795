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

// changeKey identifies a prefix in a rate table version whose rates were edited with [SetRate] after the import.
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

// rateChange holds the new rate rows for one prefix. They replace all rows for that prefix in a rate table version. If
// Rows is empty, the prefix has no rate of its own.
type rateChange struct{ Rows PackedRates }

// Fields implements [core.Encodable].
func (k *rateChange) Fields(c *wire.Codec) {
	k.Rows.Fields(c)
	c.Extra().End()
}

// changed is an index of the prefixes in one rate table version whose rates were edited with [SetRate] after the
// import. It also counts the edited prefixes of each length. A rate lookup skips the lengths whose count is zero, so
// most calls never search the edits.
type changed struct {
	lengths  [billing.MaxPrefix + 1]uint16
	prefixes []string // sorted
	classes  classes  // only for the locks of a table: RateTable.LockGroups
}

// reaches reports whether any edited prefix is at least as long as the given length. It returns false if c is nil.
func (c *changed) reaches(length int) bool { return c != nil && slices.Max(c.lengths[length:]) > 0 }

// longest returns the length of the longest edited prefix.
func (c *changed) longest() (n int) {
	for n = billing.MaxPrefix; n > 0 && c.lengths[n] == 0; n-- {
	}
	return n
}

// matches reports whether a number starts with an edited prefix. It returns false if c is nil.
func (c *changed) matches(number string) bool {
	for n := min(len(number), billing.MaxPrefix); c != nil && n > 0; n-- {
		if c.lengths[n] > 0 {
			if _, found := slices.BinarySearch(c.prefixes, number[:n]); found {
				return true
			}
		}
	}
	return false
}

func (x *indexes) noteChange(k changeKey) {
	c := x.changed[k.VersionKey]
	if c == nil {
		c = new(changed)
		x.changed[k.VersionKey] = c
		if k.Version == 0 {
			x.locking++
		}
	}
	c.lengths[len(k.Prefix)]++
	at, _ := slices.BinarySearch(c.prefixes, k.Prefix)
	c.prefixes = slices.Insert(c.prefixes, at, k.Prefix)
}

func (s *State) dropChanges(k core.VersionKey) {
	if c := s.ix.changed[k]; c != nil {
		for _, prefix := range c.prefixes {
			s.changes.Remove(changeKey{k, prefix})
		}
		delete(s.ix.changed, k)
		if k.Version == 0 {
			s.ix.locking--
		}
	}
}

// edits returns the edited prefixes of a version in order, with their rows.
func (s *State) edits(k core.VersionKey) (all []codeChange) {
	if x := s.ix.changed[k]; x != nil {
		all = make([]codeChange, 0, len(x.prefixes))
		for _, prefix := range x.prefixes {
			all = append(all, codeChange{prefix, s.changes.Get(changeKey{k, prefix}).Rows})
		}
	}
	return all
}

// SetRate changes the price of one prefix without creating a new version of the rate table. Fields that are not listed
// in Given keep their current values. For a new prefix, those fields are copied from the next shorter prefix. The
// change is stored in the table version that is in force at the change's effective time. A lock is stored
// with the table instead, as lock.go describes.
//
// If Row.Origins is set, the command also creates or replaces the origin group Row.Class in that version.
type SetRate struct {
	Table  string
	Row    RateRow // Row.From is when the change takes effect; 0 or a past time: now
	Given  RateFields
	Close  bool // lift the prefix's lock for that class and period, or else remove its price
	Review Review
}

// Kind returns [core.KindSetRate].
func (*SetRate) Kind() core.Kind { return core.KindSetRate }

// Fields implements [core.Encodable].
func (b *SetRate) Fields(c *wire.Codec) {
	core.WireName(c, &b.Table)
	b.Row.Fields(c)
	wire.Enum(c, &b.Given, GivenAll)
	c.Bool(&b.Close)
	x := c.Extra()
	wire.Add(&x, 1, &b.Review, core.WireEach)
	x.End()
}

// RateFields is a bit set that says which optional fields of a rate, such as the connect fee, a [SetRate] command
// changes. The price is not among these fields.
type RateFields uint8

// The bits of RateFields.
const (
	GivenArea RateFields = 1 << iota
	GivenConnectFee
	GivenIncrements
	GivenMinimum
	GivenFree
	GivenSections

	GivenAll = GivenArea | GivenConnectFee | GivenIncrements | GivenMinimum | GivenFree | GivenSections
)

// SetRate changes or ends the rate of one prefix, either now or at a future time.
func (s *State) SetRate(tx *core.Tx, b *SetRate) core.Outcome {
	t := s.tables.Get(b.Table)
	if t == nil {
		return core.Reject(core.NotFound, fmt.Sprintf("rate table %q not found", b.Table))
	}
	e, o := s.planEdit(t, b)
	if o = cmp.Or(o, s.checkNotice(t, b)); o.Code != core.OK {
		return o
	}
	if e.version.Version == 0 {
		e.version.Version = s.emptyVersion(t.ID)
	}
	s.announce(t.ID)
	if !e.onlyLock {
		s.change(e.version, e.row.Prefix, s.withPast(e.next.prices, e.old.prices, e.row))
		s.noteClass(e.version, &e.row, e.groups)
	}
	if e.onlyLock || !slices.Equal(e.old.locks, e.next.locks) {
		s.putLocks(t.ID, e.row.Prefix, s.withPast(e.next.locks, e.old.locks, e.row), e.lockGroups)
	}
	if e.onlyLock && !b.Close {
		for _, prefix := range s.overruledBelow(t.ID, &e.row) {
			s.change(lockKey(t.ID), prefix, s.withoutOverruled(s.lockRows(t.ID, prefix), &e.row))
		}
	}
	s.tables.Edit(t.ID).Changed = s.env.Index
	tx.Changed(core.Subject{Kind: core.SubjectRateTable, ID: t.ID})
	if e.onlyLock {
		return core.Outcome{Count: uint64(len(e.next.locks))}
	}
	return core.Outcome{Count: uint64(len(e.next.prices))}
}

// edit is the effect of a [SetRate].
type edit struct {
	version    core.VersionKey // the number is 0 if the table has no rates yet
	row        RateRow         // the new row, with its inherited terms
	old, next  prefixRows      // before and after the change
	onlyLock   bool            // the change sets or lifts a lock, and leaves the version as it is
	groups     Groups
	lockGroups Groups
}

// prefixRows holds the rows of one prefix in a version, and its locks and openings.
type prefixRows struct{ prices, locks []RateRow }

// planEdit validates a SetRate and returns its effect. It changes no records.
func (s *State) planEdit(t *RateTable, b *SetRate) (edit, core.Outcome) {
	row := b.Row
	row.Until, row.From = 0, max(row.From, core.InstantOf(s.env.Now))
	c := s.clock(t.Calendar)
	if err := row.check(c.checkPeriod); err != nil {
		return edit{}, core.Invalidf("rate", "%v", err)
	}
	k := core.VersionKey{Table: t.ID, Version: t.InForce(row.From.Time())}
	e := edit{version: k, old: prefixRows{locks: s.lockRows(t.ID, row.Prefix)}}
	_, e.onlyLock = s.locksAfter(t.ID, e.old.locks, row, b.Close)
	if e.onlyLock && !b.Close && row.Origins == "" && s.groupsOf(k).Origins(row.Class) == "" {
		row.Origins = t.LockGroups.Origins(row.Class)
	}
	var refusal core.Outcome
	if e.groups, refusal = s.groupsAfter(k, &row, b.Close); refusal.Code != core.OK && !(e.onlyLock && b.Close) {
		return edit{}, refusal
	}
	if k.Version == 0 && b.Close && !e.onlyLock {
		return edit{}, core.Reject(core.NotFound, fmt.Sprintf("rate table %q has no rates", t.ID))
	}
	if k.Version != 0 {
		e.old.prices = s.rowsFor(k, row.Prefix)
		if x := s.ix.changed[k]; !e.onlyLock && x != nil && len(x.prefixes) >= maxRateChanges && s.changes.Get(changeKey{k, row.Prefix}) == nil {
			return edit{}, core.Reject(core.Full, fmt.Sprintf("the limit of %d manual price changes in rate table %q has been "+
				"reached: export the table and import the file to reset the count",
				maxRateChanges, t.ID))
		}
	}
	if !b.Close {
		s.inherit(&row, b.Given, e.old.prices, t, k)
	}
	e.row = row
	row.Origins = "" // stored with the group
	var found bool
	if e.next, found = s.edited(t.ID, e.old, row, b.Close); !found {
		return edit{}, core.Reject(core.NotFound, fmt.Sprintf("rate table %q has no rate for exactly the prefix %s at that time", t.ID, row.Prefix))
	}
	if !e.onlyLock {
		if o := checkRowCount(t, row, e.next.prices, b.Close); o.Code != core.OK {
			return edit{}, o
		}
	}
	o := s.checkLocks(t, &e)
	return e, o
}

// edited returns the rows of a prefix after a row has been set or closed. The result found is false if there is nothing
// to close.
func (s *State) edited(table string, old prefixRows, row RateRow, closing bool) (next prefixRows, found bool) {
	var onlyLock bool
	if next.locks, onlyLock = s.locksAfter(table, old.locks, row, closing); onlyLock {
		return prefixRows{old.prices, next.locks}, true
	}
	next.prices, found = replaceRow(old.prices, row, closing, core.InstantOf(s.env.Now))
	return next, found || !closing
}

// checkRowCount rejects the rows that a prefix has after the change of one row, if they are too many.
func checkRowCount(t *RateTable, row RateRow, rows []RateRow, closing bool) core.Outcome {
	if len(OfClass(rows, row.Class)) > maxTimes || len(rows) > MaxPrefixRows {
		return core.Reject(core.Full, fmt.Sprintf("prefix %s can have at most %d scheduled prices in one class, and %d in all classes",
			row.Prefix, maxTimes, MaxPrefixRows))
	}
	var count rowCount
	for i := range rows {
		if err := count.add(t, &rows[i]); err != nil && !closing {
			return core.Reject(core.Full, err.Error())
		}
	}
	return core.Outcome{}
}

// groupsOf returns the origin groups of a version, which need not exist.
func (s *State) groupsOf(k core.VersionKey) Groups {
	if v := s.versions.Get(k); v != nil {
		return v.Groups
	}
	return nil
}

// groupsAfter returns the origin groups that a version has after a change of one row, or rejects the change. The
// version need not exist.
func (s *State) groupsAfter(k core.VersionKey, row *RateRow, closing bool) (groups Groups, _ core.Outcome) {
	groups = s.groupsOf(k)
	switch old := groups.Origins(row.Class); {
	case row.Origins == "" || row.Origins == old || closing:
	case old != "" && row.From > core.InstantOf(s.env.Now):
		return nil, core.Invalidf("origins", "the prefixes of origin group %q cannot be changed from a future date: import a full rate deck with that date", row.Class)
	default:
		groups = groups.With(Group{row.Class, row.Origins})
		if err := groups.Check(); err != nil {
			return nil, core.Invalidf("origins", "%v", err)
		}
	}
	if err := groups.checkClass(row.Class); err != nil {
		return nil, core.Invalidf("class", "%v", err)
	}
	return groups, core.Outcome{}
}

// noteClass updates a version and its index after a row has been set.
func (s *State) noteClass(k core.VersionKey, row *RateRow, groups Groups) {
	old := s.versions.Get(k)
	v := *old
	v.note(row)
	v.Groups = groups
	if v.Classes == old.Classes && v.Surcharges == old.Surcharges && v.Locks == old.Locks && slices.Equal(groups, old.Groups) {
		return
	}
	s.putVersion(k, v)
	s.ratesOf(k).classes = v.classes()
}

// ExternalWindow is the time limit for charging a call that another switch has handled. It is measured from the call's
// answer time. Expired rates are kept for the same length of time.
const ExternalWindow = 7 * 24 * time.Hour

// withPast returns a prefix's new rates together with its most recently expired rates, within the limits on rows.
// The expired rates are needed to price calls that were answered before a rate change but are reported after it.
func (s *State) withPast(rows, old []RateRow, change RateRow) []RateRow {
	now, forgotten := core.InstantOf(s.env.Now), core.InstantOf(s.env.Now.Add(-ExternalWindow))
	all := slices.Clone(rows)
	for _, r := range slices.Backward(old) {
		if change.From == now && r.Alike(&change) && r.From < now && !r.ended(now) {
			r.Until = now
		}
		if r.ended(now) && !r.ended(forgotten) && len(all) < MaxPrefixRows && len(OfClass(all, r.Class)) < maxTimes {
			at, _ := slices.BinarySearchFunc(all, r, inOrder)
			all = slices.Insert(all, at, r)
		}
	}
	return all
}

func inOrder(a, b RateRow) int { return a.Compare(&b) }

// change replaces all rate rows of a prefix with the given rows.
func (s *State) change(k core.VersionKey, prefix string, rows []RateRow) {
	key := changeKey{k, prefix}
	if s.changes.Get(key) == nil {
		s.ix.noteChange(key)
	}
	s.changes.Put(key, rateChange{PackRates(rows)})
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

// inherit fills in the fields of row that the change did not specify. It copies them from the prefix's existing row for
// the same class and period. If there is no such row, a price uses the row that prices anonymous calls to the prefix,
// and a surcharge copies only the name of that row.
func (s *State) inherit(row *RateRow, given RateFields, old []RateRow, t *RateTable, k core.VersionKey) {
	var was *RateRow
	adds := row.Kind == KindSurcharge
	for i := range old {
		if r := &old[i]; r.Alike(row) && (r.Kind == KindSurcharge) == adds && r.validAt(row.From) {
			was = r
		}
	}
	if was == nil {
		was = &RateRow{First: 1, Next: 1}
		l := lookup{index: &Index{}}
		if k.Version != 0 {
			l.index, l.edits = s.ratesOf(k), s.ix.changed[k]
		}
		s.prepare(&l, t, &Query{number: row.Prefix}, row.From.Time())
		var price, surcharge match
		if l.findPrice(&price, &surcharge); price.row != nil {
			price.row.unpack(was, price.rows.texts)
		}
		if adds {
			was = &RateRow{Area: was.Area}
		}
	}
	row.Inherit(was, given)
}

// Inherit copies the terms that are not given from the row was.
func (r *RateRow) Inherit(was *RateRow, given RateFields) {
	if given&GivenArea == 0 {
		r.Area = was.Area
	}
	if given&GivenConnectFee == 0 {
		r.ConnectFee = was.ConnectFee
	}
	if given&GivenIncrements == 0 {
		r.First, r.Next = was.First, was.Next
	}
	if given&GivenMinimum == 0 {
		r.Minimum = was.Minimum
	}
	if given&GivenFree == 0 {
		r.Free = was.Free
	}
	if given&GivenSections == 0 {
		r.Sections = was.Sections
	}
}

// replaceRow adds a rate to the rate rows of one prefix and returns the new rows, without any that have expired. The
// new rate is valid until the next scheduled rate begins.
//
// If the argument "end" is true, replaceRow ends a rate instead of adding one. The rate for row.Class in the
// time-of-day period row.Period then stops at row.From, and later rates for that class and period are removed.
//
// The result "cut" reports whether that period had a rate at or after row.From.
func replaceRow(old []RateRow, row RateRow, end bool, now core.Instant) (rows []RateRow, cut bool) {
	for _, r := range old {
		if r.ended(now) {
			continue
		}
		if r.Alike(&row) && (r.Until == 0 || r.Until > row.From) {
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
	slices.SortFunc(rows, inOrder)
	return rows, cut
}
