package fsm

import "tandem/fsm/fraud"

// The attempts of malicious callers for which the exact windows or the blacklist have no room
// are counted in a sketch, so that a flood of other callers hides nobody. Its counts may be too
// high, so it is consulted only for the accounts that have put something into it.

// sketchPlace returns the page of a caller, and the hash of its counters there. The hash is
// keyed, or a caller could choose numbers that collide with somebody else's.
func (s *State) sketchPlace(k fraud.Key) (page uint32, hash uint64) {
	sum := sipHash(s.head.HashKey, []byte(k.Scope+"/"+k.Account+"/"+k.Number))
	return uint32(sum.hi % fraud.SketchPages), sum.lo
}

// Spill counts attempts that have lost their window. A forgotten callee is only blocked later,
// and its count has to be reset by an answer, which a sketch cannot do.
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

// spilled returns at least the attempts of a caller within the window that its own window lacks.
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
