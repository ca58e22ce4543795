package fraud

import (
	"tandem/fsm/core"
	"tandem/fsm/table"
)

// Attempts are normally counted exactly, in one sliding window per caller. When there is no room for a caller's window
// or blacklist entry, its attempts are counted in a sketch, an approximate counter of fixed size. A malicious caller
// therefore cannot hide in a flood of other callers. The sketch may overcount, so it is consulted only for accounts
// whose attempts have been added to it.

// sketchPlace returns where a caller's attempts are counted in the sketch, a table of approximate counters. It returns
// a page of the table and a hash that selects counters in that page. The hash uses a secret key, so that an attacker
// cannot choose a number that shares another caller's counters.
func (s *State) sketchPlace(k Key) (page uint32, hash uint64) {
	sum := table.SipHash(s.env.Head.HashKey, []byte(k.Scope+"/"+k.Account+"/"+k.Number))
	return uint32(sum.Hi % SketchPages), sum.Lo
}

// Spill is called when an exact per-number call counter is evicted to save memory. A caller's attempts are moved to an
// approximate counter. A callee's count of unanswered calls is discarded, which only delays blocking that callee. It
// cannot be moved, because an answered call must reset the count and the approximate counter cannot be reset.
func (w windowStore) Spill(k Key, attempts int) { w.s.spill(w.tx, k, attempts) }

func (s *State) spill(tx *core.Tx, k Key, attempts int) {
	if BlacklistKind(k.List) != Malicious {
		return
	}
	n, hash := s.sketchPlace(k)
	page := s.sketch.Edit(n)
	if page == nil {
		page = s.sketch.Put(n, SketchPage{})
	}
	before := page.Until
	if page.Add(hash, attempts, s.env.Params.MaliciousWindow, int64(s.env.Now)); page.Until != before {
		s.ix.sketch.Add(core.Time(page.Until), n)
	}
	if a := s.ledger.EditAccount(tx, k.Account); a != nil {
		a.Spilled = s.env.Now
	}
}

// spilled estimates how many of a caller's recent call attempts were recorded in the sketch, a shared table of
// approximate counters, rather than counted exactly. The estimate may be too high, but is never too low.
func (s *State) spilled(k Key) uint32 {
	if s.sketch.Len() == 0 {
		return 0
	}
	if a := s.ledger.FindAccount(k.Account); a != nil && s.env.Now > a.Spilled.Add(s.env.Params.MaliciousWindow) {
		return 0
	}
	n, hash := s.sketchPlace(k)
	if page := s.sketch.Get(n); page != nil {
		return uint32(page.Count(hash, s.env.Params.MaliciousWindow, int64(s.env.Now)))
	}
	return 0
}

func (s *State) expireSketch(due core.Due[uint32]) bool {
	page := s.sketch.Get(due.Key)
	return page != nil && core.Time(page.Until) == due.At && s.sketch.Remove(due.Key)
}

// LimitCallerWindows lowers the number of callers that are counted exactly, so that a test can trigger approximate
// counting. It changes the outcome of Apply, so a node must not call it. It needs exclusive access to the state.
func (s *State) LimitCallerWindows(n int) { s.ix.watch.malicious.SetBounds(n, MaxEvents) }
