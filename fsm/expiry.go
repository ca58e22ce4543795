package fsm

import (
	"time"

	"tandem/fsm/fraud"
)

// tombstoneLifetime is how long an ended call is remembered (RULES.md, rule 4).
const tombstoneLifetime = 60 * time.Second

// ImportTimeout is how long an import of rates or numbers may take, from its first chunk to its activation. After
// that time the import counts as abandoned, and its chunks are deleted.
const ImportTimeout = time.Hour

// expire removes expired records, a limited number per log entry. Every reader checks a record's expiry time itself, so
// nothing depends on when the record is actually removed.
func (s *State) expire() {
	s.expireOrphans()
	s.expireEnded()
	s.expireBindings()
	expireFrom(&s.ix.keys, s.now.Add(-keyLifetime), func(due dueKey[string]) bool {
		n := s.keys.len()
		s.forgetKey(due)
		return s.keys.len() < n
	})
	expireFrom(&s.ix.meters, s.now, s.reviewMeter)
	expireFrom(&s.ix.sketch, s.now, s.expireSketch)
	expireFrom(&s.ix.lapses, s.now, s.lapsePurchase)
	expireFrom(&s.ix.bookings, s.now, s.bookDue)
	expireFrom(&s.ix.externals, s.now, func(due dueKey[CallID]) bool { return s.externals.remove(due.key) })
	expireFrom(&s.ix.activation, s.now, s.activatePending)
	expireFrom(&s.ix.rateImports, s.now, s.expireRateImport)
	expireFrom(&s.ix.numberImports, s.now, s.expireNumberImport)
	expireFrom(&s.ix.blacklist, s.now, func(due dueKey[fraud.Key]) bool {
		if b := s.blacklist.get(due.key); b == nil || b.Until != due.at {
			return false
		}
		s.unlist(due.key)
		return true
	})
}

// expireEnded drops expired tombstones.
func (s *State) expireEnded() {
	upTo := s.now.Add(-tombstoneLifetime)
	for n := 0; n < expiriesPerEntry && s.ix.ended.len() > 0 && s.ix.ended.top().at <= upTo; n++ {
		s.dropTombstone(s.ix.ended.pop())
	}
}

// expireFrom pops the entries of a schedule that are due by upTo and calls drop for each, until it has dropped
// expiriesPerEntry. Stale entries, for which drop returns false, do not count toward the limit, because a replica that
// rebuilt its schedule does not have them.
func expireFrom[K any](a *schedule[dueKey[K], struct{}], upTo Time, drop func(dueKey[K]) bool) {
	for n := 0; n < expiriesPerEntry && a.len() > 0; {
		if due, _ := a.top(); due.at > upTo {
			return
		}
		due, _ := a.pop()
		if drop(due) {
			n++
		}
	}
}

// WantsTick reports whether anything in the state is waiting for log time to advance. If so, the leader proposes a Tick
// when there are no other commands (RULES.md, rule 2).
func (s *State) WantsTick() bool {
	return s.calls.len() > 0 || s.ended.len() > 0 || s.ix.blacklist.len() > 0 || s.ix.expiring.len() > 0 || s.ix.activation.len() > 0 ||
		s.ix.bookings.len() > 0
}
