package rates

import (
	"fmt"
	"slices"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// A rate table with a notice period follows one rule: no command may make a call within that period more expensive than
// it would have been without the command. The rule covers imports, single prices, removed prefixes, rollbacks and
// cancelled versions alike, because it compares prices and not commands.

const (
	// reviewStep limits the work of one log entry. It counts rows that are read and prices that are looked up.
	reviewStep = 5000
	// reviewLifetime is how long a finished review stays valid. The notice period counts from the start of the review.
	reviewLifetime = 10 * time.Minute
)

// NoticeEnds returns the earliest time at which a price may rise, if the increase is announced at the given time.
func (t *RateTable) NoticeEnds(at core.Time) core.Time {
	return at.Add(time.Duration(t.NoticeDays) * 24 * time.Hour)
}

// ReviewRates checks the next part of a planned [ActivateRates] or [RollbackRates] against the table's notice period.
// Large tables need it, because comparing them within one log entry would delay calls. Send it until Result.Count is 0,
// and then send the planned command.
type ReviewRates struct {
	Table    string
	Version  uint64
	From     core.Time // as in ActivateRates
	Rollback bool
}

// Kind returns [core.KindReviewRates].
func (*ReviewRates) Kind() core.Kind { return core.KindReviewRates }

// Fields implements [core.Encodable].
func (b *ReviewRates) Fields(c *wire.Codec) {
	core.WireName(c, &b.Table)
	c.Uint(&b.Version)
	wire.Int(c, &b.From)
	c.Bool(&b.Rollback)
	c.Extra().End()
}

// applied returns the table with the active and scheduled versions that it has after the planned command.
func (b *ReviewRates) applied(t RateTable, now core.Time) RateTable {
	scheduled := t.pending(b.Version) >= 0
	t.Pending = slices.DeleteFunc(slices.Clone(t.Pending), func(p PendingRates) bool { return p.Version == b.Version || p.From == b.From })
	switch {
	case b.Rollback && scheduled:
	case b.Rollback:
		t.Active = t.Previous
	case b.From <= now:
		t.Active = b.Version
	default:
		later := slices.IndexFunc(append(t.Pending, PendingRates{From: b.From}), func(p PendingRates) bool { return p.From >= b.From })
		t.Pending = slices.Insert(t.Pending, later, PendingRates{b.Version, b.From})
	}
	return t
}

// Review is the progress of [ReviewRates].
type Review struct {
	Of      ReviewRates
	Changed uint64    // RateTable.Changed when the review began
	Days    uint16    // RateTable.NoticeDays when the review began
	Began   core.Time // the start of the notice period
	At      core.Time // the calls before this time have been checked
	Prefix  string    // for the calls from At on, the prefixes below this prefix have been checked
}

// Fields implements [core.Encodable].
func (r *Review) Fields(c *wire.Codec) {
	r.Of.Fields(c)
	c.Uint(&r.Changed)
	c.U16(&r.Days)
	wire.Int(c, &r.Began)
	wire.Int(c, &r.At)
	core.WireDigits(c, &r.Prefix)
	c.Extra().End()
}

// ReviewRates continues or begins a review. Result.Count is 1 if the review is not finished. The result is Conflict if
// the planned command would raise a price within the notice period.
func (s *State) ReviewRates(_ *core.Tx, b *ReviewRates) core.Outcome {
	t := s.tables.Get(b.Table)
	if t == nil {
		return core.Reject(core.NotFound, fmt.Sprintf("rate table %q not found", b.Table))
	}
	r, o := s.review(t, b)
	if o.Code == core.OK {
		s.tables.Edit(t.ID).Review = r
	}
	return o
}

// checkNotice rejects a planned command unless its review is finished, or can be finished in one step.
func (s *State) checkNotice(t *RateTable, b *ReviewRates) core.Outcome {
	if _, o := s.review(t, b); o.Count == 0 {
		return o
	}
	return core.Reject(core.Conflict, fmt.Sprintf("rate table %q changed while its prices were checked against the notice period: try again", t.ID))
}

// review does one step of a review, and returns the new progress without storing it.
func (s *State) review(t *RateTable, b *ReviewRates) (Review, core.Outcome) {
	r := t.Review
	if r.Of != *b || r.Changed != t.Changed || r.Days != t.NoticeDays || s.env.Now > r.Began.Add(reviewLifetime) {
		r = Review{Of: *b, Changed: t.Changed, Days: t.NoticeDays, Began: s.env.Now, At: s.env.Now}
	}
	next, end := b.applied(*t, s.env.Now), t.NoticeEnds(r.Began)
	if !b.Rollback && s.versions.Get(core.VersionKey{Table: t.ID, Version: b.Version}) == nil {
		return r, core.Reject(core.NotFound, fmt.Sprintf("rate table %q has no version %d", t.ID, b.Version))
	}
	for c := (comparison{s: s, table: t}); r.At < end; r.At, r.Prefix = c.to, "" {
		c.from, c.to = r.At, end
		for _, p := range slices.Concat(t.Pending, next.Pending) {
			if p.From > c.from {
				c.to = min(c.to, p.From)
			}
		}
		old, _ := s.RateChunks(t.ID, t.InForce(c.from))
		planned, _ := s.RateChunks(t.ID, next.InForce(c.from))
		if old.Version == planned.Version || old.Version == 0 {
			continue
		}
		c.sides = [2]RateChunks{old, planned}
		var o core.Outcome
		if r.Prefix, o = c.step(r.Prefix); o != (core.Outcome{}) {
			return r, o
		}
	}
	return r, core.Outcome{}
}

// checkChange rejects new rows for one prefix of a version if they raise a price within the notice period.
func (s *State) checkChange(t *RateTable, version uint64, prefix string, rows []RateRow, groups Groups) core.Outcome {
	if t.NoticeDays == 0 {
		return core.Outcome{}
	}
	c := comparison{s: s, table: t, from: s.env.Now, to: t.NoticeEnds(s.env.Now)}
	if i := t.pending(version); i >= 0 {
		c.from = max(c.from, t.Pending[i].From)
	}
	for _, p := range t.Pending {
		if p.From > c.from {
			c.to = min(c.to, p.From)
		}
	}
	old, found := s.RateChunks(t.ID, version)
	if !found || c.from >= c.to {
		return core.Outcome{}
	}
	planned := old
	at, edited := slices.BinarySearchFunc(old.changes, prefix, codeChange.compare)
	if planned.changes, planned.Groups = slices.Clone(old.changes), groups; !edited {
		planned.changes = slices.Insert(planned.changes, at, codeChange{})
	}
	planned.changes[at] = codeChange{prefix, PackRates(rows)}
	c.sides = [2]RateChunks{old, planned}
	if o := c.checkGroups(); o.Code != core.OK {
		return o
	}
	return c.check(prefix)
}

// noticeDelay is the minimum time between a change of rates and its rate notice. Changes in that time share a notice.
const noticeDelay = time.Minute

// Notice describes the latest series of changes to a rate table, for the mail that tells customers about them.
type Notice struct {
	Due     core.Time // when the notice is to be mailed; a whole minute
	Earlier core.Time // when the previous notice was due
	Since   core.Time // when the first of the changes was made
	Base    uint64    // the version that was in force before the changes
}

// Fields implements [core.Encodable].
func (n *Notice) Fields(c *wire.Codec) {
	wire.Int(c, &n.Due)
	wire.Int(c, &n.Earlier)
	wire.Int(c, &n.Since)
	c.Uint(&n.Base)
	c.Extra().End()
}

// announce schedules a rate notice. It must be called before an operator's command changes the table's rates.
func (s *State) announce(table string) {
	const minute = core.Time(time.Minute / time.Microsecond)
	t := s.tables.Edit(table)
	if now := s.env.Now; now >= t.Notice.Due {
		t.Notice = Notice{Earlier: t.Notice.Due, Since: now, Base: t.InForce(now)}
	}
	if due := (s.env.Now.Add(noticeDelay) + minute - 1) / minute * minute; due != t.Notice.Due {
		t.Notice.Due = due
		s.ix.activation.Add(due, table) // keeps log time advancing until then
	}
}

// NextNotice returns the earliest time after the given time at which a rate notice of any table is due, or 0 if there
// is none.
func (s *State) NextNotice(after core.Time) (next core.Time) {
	s.tables.Each(func(_ string, t *RateTable) {
		for _, due := range [...]core.Time{t.Notice.Earlier, t.Notice.Due} {
			if due > after && (next == 0 || due < next) {
				next = due
			}
		}
	})
	return next
}
