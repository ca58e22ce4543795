package rates

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// A rate table with a notice period follows one rule: no command may make a call within that period more expensive than
// it would have been without the command. The rule covers imports, single prices, removed prefixes, rollbacks and
// cancelled versions alike, because it compares prices and not commands.
//
// The comparison can take seconds, so the proposing node runs it with a [Reviewer]. Apply only checks that the compared
// rates are still the current rates.

// reviewLifetime is how long a review stays valid. The notice period counts from the start of the review.
const reviewLifetime = 10 * time.Minute

// NoticeEnds returns the earliest time at which a price may rise, if the increase is announced at the given time.
func (t *RateTable) NoticeEnds(at core.Time) core.Time {
	return at.Add(time.Duration(t.NoticeDays) * 24 * time.Hour)
}

// Review is the result of checking a command against the notice period of its rate table.
type Review struct {
	Basis     core.Hash // identifies the versions and settings that were compared
	Expires   core.Time
	Objection string // why the command must be rejected; empty if no price rises too early
}

// Fields implements [core.Encodable].
func (r *Review) Fields(c *wire.Codec) {
	c.Fixed(r.Basis[:])
	wire.Int(c, &r.Expires)
	c.String(&r.Objection, core.MaxDetail)
	c.Extra().End()
}

// Reviewed is a command that needs a [Review] if its rate table has a notice period. If the review is missing or out of
// date, the result is [core.StaleCommand], and the command can be reviewed and sent again.
type Reviewed interface {
	core.Body
	// review returns the command's table, the version that the command activates (or 0), and its review.
	review() (core.VersionKey, *Review)
}

func (b *SetRate) review() (core.VersionKey, *Review) {
	return core.VersionKey{Table: b.Table}, &b.Review
}

func (b *RollbackRates) review() (core.VersionKey, *Review) {
	return core.VersionKey{Table: b.Table}, &b.Review
}

func (b *ActivateRates) review() (core.VersionKey, *Review) {
	return core.VersionKey{Table: b.Table, Version: b.Version}, &b.Review
}

// basis hashes the records that a review depends on. The table's record changes with every change of its rates.
func (s *State) basis(t *RateTable, planned core.VersionKey) core.Hash {
	b := core.Encode(nil, t)
	if v := s.versions.Get(planned); v != nil {
		b = core.Encode(b, v)
	}
	if k := s.calendars.Get(t.Calendar); k != nil {
		b = core.Encode(b, k)
	}
	sum := sha256.Sum256(b)
	return core.Hash(sum[:])
}

// checkNotice rejects a command unless its table has no notice period, or its review is current and has no objection.
func (s *State) checkNotice(t *RateTable, b Reviewed) core.Outcome {
	switch planned, r := b.review(); {
	case t.NoticeDays == 0:
	case s.env.Now >= r.Expires || r.Basis != s.basis(t, planned):
		return core.Reject(core.StaleCommand, fmt.Sprintf("rate table %q changed while its prices were checked against the notice period: try again", t.ID))
	case r.Objection != "":
		return core.Reject(core.Conflict, r.Objection)
	}
	return core.Outcome{}
}

// Reviewer holds immutable copies of the rates that a command replaces and of the rates that it puts into effect.
type Reviewer struct {
	result      *Review
	comparisons []comparison // one for each part of the notice period in which the versions stay the same
}

// Reviewer prepares the review of a command at the given log time. It only reads the state, and takes little time. The
// command must not be proposed before [Reviewer.Run] has returned.
func (s *State) Reviewer(b Reviewed, now core.Time) *Reviewer {
	planned, result := b.review()
	r := &Reviewer{result: result}
	t, _ := s.RateTable(planned.Table)
	if t.NoticeDays == 0 {
		return r
	}
	s = s.Reader(s.env.At(now))
	*result = Review{Basis: s.basis(&t, planned), Expires: s.env.Now.Add(reviewLifetime)}
	c := comparison{s: &State{env: s.env}, table: &t, clock: s.clock(t.Calendar), from: s.env.Now, to: t.NoticeEnds(s.env.Now)}
	if c.clock.zone = new(*c.clock.zone); c.clock.calendar != nil { // Apply changes stored records in place
		c.clock.calendar = new(*c.clock.calendar)
	}
	next := t
	next.Pending = slices.Clone(t.Pending)
	switch b := b.(type) {
	case *SetRate:
		r.addChange(s, c, b)
	case *RollbackRates:
		if i := t.pending(b.Version); i >= 0 {
			next.Pending = slices.Delete(next.Pending, i, i+1)
		} else {
			next.Active = t.Previous
		}
		r.addVersions(s, c, &next)
	case *ActivateRates:
		next.Pending = slices.DeleteFunc(next.Pending, func(p PendingRates) bool { return p.Version == b.Version || p.From == b.From })
		if b.From <= s.env.Now {
			next.Active = b.Version
		} else {
			later := slices.IndexFunc(append(next.Pending, PendingRates{From: b.From}), func(p PendingRates) bool { return p.From >= b.From })
			next.Pending = slices.Insert(next.Pending, later, PendingRates{b.Version, b.From})
		}
		r.addVersions(s, c, &next)
	}
	return r
}

// addVersions adds the comparisons between the table's current schedule of versions and the planned schedule.
func (r *Reviewer) addVersions(s *State, c comparison, next *RateTable) {
	for t, end := c.table, c.to; c.from < end; c.from, c.to = c.to, end {
		c.endBefore(slices.Concat(t.Pending, next.Pending))
		if old, planned := t.InForce(c.from), next.InForce(c.from); old != planned && old != 0 {
			c.sides[0], _ = s.RateChunks(t.ID, old)
			c.sides[1], _ = s.RateChunks(t.ID, planned)
			r.add(s, c)
		}
	}
}

// addChange adds the comparison for the change of one prefix.
func (r *Reviewer) addChange(s *State, c comparison, b *SetRate) {
	t, prefix := c.table, b.Row.Prefix
	e, o := s.planEdit(t, b)
	r.result.Objection = o.Detail
	if o.Code != core.OK || e.version.Version == 0 || e.onlyLock {
		return
	}
	if i := t.pending(e.version.Version); i >= 0 {
		c.from = max(c.from, t.Pending[i].From)
	}
	c.endBefore(t.Pending)
	old, _ := s.RateChunks(t.ID, e.version.Version)
	// Once a row has begun or ended, the command would replace a different row, or copy its terms from a different row.
	for n := range len(prefix) + 1 {
		for _, row := range old.code(prefix[:n]).rows {
			for _, date := range [...]core.Time{row.from.Time(), row.until.Time()} {
				if date > s.env.Now {
					r.result.Expires = min(r.result.Expires, date)
				}
			}
		}
	}
	planned := old
	at, edited := slices.BinarySearchFunc(old.changes, prefix, codeChange.compare)
	planned.changes, planned.Groups = slices.Clone(old.changes), e.groups
	if !edited {
		planned.changes = slices.Insert(planned.changes, at, codeChange{})
	}
	planned.changes[at] = codeChange{prefix, PackRates(e.next.prices)}
	c.sides, c.only = [2]RateChunks{old, planned}, &prefix
	r.add(s, c)
}

func (r *Reviewer) add(s *State, c comparison) {
	if v := s.versions.Get(core.VersionKey{Table: c.table.ID, Version: c.sides[1].Version}); v != nil && c.from < c.to {
		c.surcharges, c.sides = v.Surcharges, [2]RateChunks{c.sides[0].Prices(), c.sides[1].Prices()}
		r.comparisons = append(r.comparisons, c)
	}
}

// Run compares the prices, and stores the result in the command. It may run concurrently with Apply. If stop is not nil,
// Run calls it before each prefix. If stop returns true, the review ends with an objection.
func (r *Reviewer) Run(stop func() bool) {
	for i := 0; i < len(r.comparisons) && r.result.Objection == ""; i++ {
		r.result.Objection = r.comparisons[i].run(stop).Detail
	}
}
