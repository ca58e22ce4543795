package calls

import (
	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// tombstone records a call that ended or was rejected, so that a late or repeated command about the call has no effect.
type tombstone struct {
	At    core.Time // log time at which the call ended
	Code  core.Code // result of StartCall: OK or the rejection code
	CDR   uint64
	Fee   billing.Amount
	Ended core.Packed[ended, *ended] // the record of a call that a callee answered; a late report may amend its CDR
	Open  bool                       // the end of the call is an estimate
	Last  *Orphan                    // immutable data for notifying the legs; nil if none need it
	Left  bool                       // the owner node has since died, and Last names the failover target

	Final    core.Packed[CDR, *CDR] // with Estimate, replaces Ended for a call that has ended at feature level 1
	Estimate estimate
	Branch   string    // the tenant of the call
	Renewed  core.Time // when the tombstone's lifetime was last restarted; 0: never
	Deferred core.Time // when the call was settled, if it was unsettled at first; otherwise 0

	Unacknowledged bool          // see [FlagUnacknowledged]
	Forwarded      bool          // a forwarding has started the call
	Forwards       []core.CallID // see Call.Forwards
}

// queued returns the start of the retention period of a tombstone, which is the record of a recently ended call.
func (t *tombstone) queued() core.Time { return max(t.settled(), t.Renewed) }

// settled returns when the call's charges were booked.
func (t *tombstone) settled() core.Time { return max(t.At, t.Deferred) }

// Fields implements [core.Encodable].
func (t *tombstone) Fields(c *wire.Codec) {
	wire.Int(c, &t.At)
	wire.Enum(c, &t.Code, core.LastCode)
	c.Uint(&t.CDR)
	wire.Int(c, &t.Fee)
	t.Final.Optional(c)
	wire.Optional(c, &t.Last, core.WireEach)
	c.Bool(&t.Left)
	x := c.Extra()
	wire.AddIf(&x, 1, &t.Estimate, (*estimate).isSet, core.WireEach[estimate])
	wire.Add(&x, 2, &t.Branch, core.WireName)
	wire.Add(&x, 3, &t.Renewed, wire.Int)
	wire.Add(&x, 4, &t.Unacknowledged, (*wire.Codec).Bool)
	wire.Add(&x, 5, &t.Forwarded, (*wire.Codec).Bool)
	wire.AddSlice(&x, 6, &t.Forwards, maxCandidates, core.WireCallID)
	wire.Add(&x, 7, &t.Deferred, wire.Int)
	wire.AddIf(&x, 8, &t.Ended, func(d *core.Packed[ended, *ended]) bool { return *d != nil }, wireSettled)
	wire.Add(&x, 9, &t.Open, (*wire.Codec).Bool)
	x.End()
}

// wireSettled encodes the record of a settled call, which always has a CDR.
func wireSettled(c *wire.Codec, p *core.Packed[ended, *ended]) {
	if d := p.Optional(c); d != nil && d.CDR == nil {
		c.Fail("a settled call has no CDR: %w", wire.ErrMalformed)
	}
}

// Limits on what is remembered about ended calls. Beyond a limit, the oldest entries are dropped early.
const (
	maxEnded   = 100_000 // maximum number of tombstones
	maxOrphans = 16_384  // maximum number of ended calls whose legs still have to be notified
)

// addTombstone stores a tombstone. If there are more than maxEnded, the oldest are dropped early. A tenant that has more
// than half of the tombstones loses its own oldest tombstone instead.
func (s *State) addTombstone(id core.CallID, t tombstone) {
	s.ended.Put(id, t)
	s.ix.ended.add(t.Branch, t.queued(), id)
	for s.ended.Len() > maxEnded {
		s.dropTombstone(s.ix.ended.victim())
	}
	if t.Last != nil {
		s.ix.orphans.add(t.Branch, t.queued(), id)
	}
	for s.ix.orphans.Len() > maxOrphans {
		s.forgetOrphan(s.ix.orphans.victim())
	}
}

// dropTombstone removes a tombstone. If the call is also in the queue of orphans (ended calls whose parties may not
// have been notified), it is removed there too.
func (s *State) dropTombstone(due core.Due[core.CallID]) {
	branch := s.ended.Get(due.Key).Branch
	s.ix.ended.remove(branch, due)
	s.ix.orphans.remove(branch, due)
	s.ended.Remove(due.Key)
}

// expireEnded deletes old records of ended calls. A record with an estimated end time is kept for [core.EstimateLifetime].
// So is a record whose missing proof may have waived a forwarded call.
func (s *State) expireEnded() {
	upTo := s.env.Now.Add(-core.TombstoneLifetime)
	for n := 0; n < core.ExpiriesPerEntry && s.ix.ended.Len() > 0 && s.ix.ended.Top().At <= upTo; n++ {
		due := s.ix.ended.Top()
		t := *s.ended.Get(due.Key)
		if (t.Open || t.estimated() != nil || t.Unacknowledged && len(t.Forwards) > 0) && s.env.Now.Sub(t.At) < core.EstimateLifetime {
			t.Last, t.Left = nil, false
			s.renewTombstone(due, t)
		} else {
			s.dropTombstone(due)
		}
	}
}

// renewTombstone replaces a tombstone with t, whose lifetime starts again.
func (s *State) renewTombstone(due core.Due[core.CallID], t tombstone) {
	s.dropTombstone(due)
	t.Renewed = s.env.Now
	s.addTombstone(due.Key, t)
}
