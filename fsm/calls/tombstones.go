package calls

import (
	"slices"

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
	Final core.Packed[CDR, *CDR] // latest CDR of an answered call; a late report may amend it
	Last  *Orphan                // immutable data for notifying the legs; nil if none need it
	Left  bool                   // the owner node has since died, and Last names the failover target

	Estimate estimate
}

// queued returns the start of the retention period of a tombstone, which is the record of a recently ended call.
func (t *tombstone) queued() core.Time { return max(t.At, t.Estimate.Renewed) }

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
	wire.Add(&x, 1, &t.Estimate, core.WireEach[estimate])
	x.End()
}

// Limits on what is remembered about ended calls. Beyond a limit, the oldest entries are dropped early.
const (
	maxEnded   = 100_000 // maximum number of tombstones
	maxOrphans = 16_384  // maximum number of ended calls whose legs still have to be notified
)

// addTombstone stores a tombstone. If there are more than maxEnded, the oldest are dropped early.
func (s *State) addTombstone(id core.CallID, t tombstone) {
	s.ended.Put(id, t)
	s.ix.ended.push(t.queued(), id)
	for s.ended.Len() > maxEnded {
		s.dropTombstone(s.ix.ended.pop())
	}
	if t.Last != nil {
		s.ix.orphans.push(t.At, id)
	}
	for s.ix.orphans.len() > maxOrphans {
		s.forgetOrphan(s.ix.orphans.pop())
	}
}

// dropTombstone removes a tombstone. If the call is also in the queue of orphans (ended calls whose parties may not
// have been notified), it is removed there too. It is always at the front of that queue, because tombstones and orphans
// are queued in the same order.
func (s *State) dropTombstone(due core.Due[core.CallID]) {
	if s.ix.orphans.len() > 0 && s.ix.orphans.top() == due {
		s.ix.orphans.pop()
	}
	s.ended.Remove(due.Key)
}

// expireEnded deletes old records of ended calls. A record with an estimated end time is kept for estimateLifetime.
func (s *State) expireEnded() {
	upTo := s.env.Now.Add(-core.TombstoneLifetime)
	for n := 0; n < core.ExpiriesPerEntry && s.ix.ended.len() > 0 && s.ix.ended.top().At <= upTo; n++ {
		due := s.ix.ended.pop()
		t := *s.ended.Get(due.Key)
		s.dropTombstone(due)
		if t.estimated() != nil && s.env.Now.Sub(t.At) < estimateLifetime {
			t.Last, t.Left, t.Estimate.Renewed = nil, false, s.env.Now
			s.addTombstone(due.Key, t)
		}
	}
}

// tombstoneQueue orders tombstones for expiry, by time and then by call ID. Log time never goes backwards, so
// tombstones arrive in time order and a queue is sufficient. Tombstones with the same time are sorted when they reach
// the front. The zero value is an empty queue that is ready to use.
type tombstoneQueue struct {
	due     []core.Due[core.CallID] // entries before the index next have already been removed
	next    int
	ordered int // due[next:ordered] share one time and are sorted by call ID
}

func (b *tombstoneQueue) len() int { return len(b.due) - b.next }

// waiting returns the queued tombstones in time order.
func (b *tombstoneQueue) waiting() []core.Due[core.CallID] { return b.due[b.next:] }

// push adds a tombstone. Its time must not be earlier than the time of any queued tombstone.
func (b *tombstoneQueue) push(at core.Time, id core.CallID) {
	b.due = append(b.due, core.Due[core.CallID]{At: at, Key: id})
	if b.ordered == len(b.due)-1 {
		b.ordered = b.next // sort again: the new entry may belong among the sorted entries
	}
}

// top returns the ID and time of the ended call that is first in the queue. The queue must not be empty.
func (b *tombstoneQueue) top() core.Due[core.CallID] {
	if b.ordered <= b.next {
		first := b.due[b.next].At
		for b.ordered = b.next + 1; b.ordered < len(b.due) && b.due[b.ordered].At == first; {
			b.ordered++
		}
		slices.SortFunc(b.due[b.next:b.ordered], func(x, y core.Due[core.CallID]) int { return x.Key.Compare(y.Key) })
	}
	return b.due[b.next]
}

// pop removes and returns the next tombstone. The queue must not be empty.
func (b *tombstoneQueue) pop() core.Due[core.CallID] {
	first := b.top()
	if b.next++; b.next > len(b.due)/2 { // compact the slice, at amortised constant cost per pop
		b.due = slices.Delete(b.due, 0, b.next)
		b.ordered -= b.next
		b.next = 0
	}
	return first
}
