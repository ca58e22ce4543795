package fsm

import "tandem/fsm/fraud"

// When the exact windows or the blacklist have no room for a malicious caller, its attempts are counted in a sketch (an
// approximate counter of fixed size), so that it cannot hide in a flood of other callers. The sketch may overcount, so
// it is consulted only for accounts that have added to it.

// sketchPlace returns a caller's page in the sketch and the hash that selects its counters in that page. The hash is
// keyed so that a caller cannot choose numbers that collide with another caller's.
func (s *State) sketchPlace(k fraud.Key) (page uint32, hash uint64) {
	sum := sipHash(s.head.HashKey, []byte(k.Scope+"/"+k.Account+"/"+k.Number))
	return uint32(sum.hi % fraud.SketchPages), sum.lo
}

// Spill counts in the sketch the attempts of a malicious caller whose exact window was dropped. Unanswered callees are
// not counted: forgetting a callee only delays its block, and an answer must reset its count, which a sketch cannot do.
func (w windowStore) Spill(k fraud.Key, attempts int) {
	s := w.s
	if BlacklistKind(k.List) != Malicious {
		return
	}
	n, hash := s.sketchPlace(k)
	page := s.sketch.edit(n)
	if page == nil {
		page = s.sketch.put(n, fraud.SketchPage{})
	}
	before := page.Until
	if page.Add(hash, attempts, s.set.MaliciousWindow, int64(s.now)); page.Until != before {
		s.ix.sketch.push(dueKey[uint32]{Time(page.Until), n}, struct{}{})
	}
	if a := s.accounts.edit(k.Account); a != nil {
		a.Spilled = s.now
	}
}

// spilled returns the number of a caller's recent attempts that are in the sketch instead of its exact window. The
// result may be too high, but not too low.
func (s *State) spilled(k fraud.Key) uint32 {
	if s.sketch.len() == 0 {
		return 0
	}
	if a := s.accounts.get(k.Account); a != nil && s.now > a.Spilled.Add(s.set.MaliciousWindow) {
		return 0
	}
	n, hash := s.sketchPlace(k)
	if page := s.sketch.get(n); page != nil {
		return uint32(page.Count(hash, s.set.MaliciousWindow, int64(s.now)))
	}
	return 0
}

func (s *State) expireSketch(due dueKey[uint32]) bool {
	page := s.sketch.get(due.key)
	return page != nil && Time(page.Until) == due.at && s.sketch.remove(due.key)
}
