package route

import (
	"cmp"
	"math"
	"math/bits"
	"slices"

	"tandem/fsm/number"
)

// Query describes the call for which gateways are to be selected.
type Query struct {
	Callee string
	Order  Order
	// Serial is the call's sequence number. It determines which gateway is tried first among gateways of equal rank.
	Serial uint64
	// Explain also reports, as skipped, the usable gateways that were left out only because the route already had the
	// maximum number of gateways.
	Explain bool
}

// Selection is the result of a search. The zero value is ready to use. A search that reuses a Selection does not
// allocate.
type Selection struct {
	Candidates []Candidate // in the order in which they are to be tried
	Skipped    []Skip      // at most MaxSkipped

	query Query
	index *Index
	sw    Switch
	room  int    // number of candidates still needed if all queued gateways are accepted
	point uint64 // a number in [0, 1), derived from the call, that picks a gateway by weight
	busy  bool   // some gateway is at a limit

	good, demoted, last, suspended []RankEntry
	queue                          []verdict // gateways waiting to be checked by settle, in ranking order

	// The following slices are indexed by Ref.
	seen  []bool
	facts []Facts // valid only for gateways whose facts were fetched

	// Scratch buffers.
	places []int
	front  []RankEntry
	refs   []Ref
}

// match is a gateway that matches the called number, with the length of the matching prefix.
type match struct {
	priority int32
	gateway  Ref
	length   uint8 // length of the prefix
	deferred bool  // the gateway's Facts have not been fetched yet
}

// RankEntry is a gateway that is being ranked. Each call scans hundreds of them several times, so the struct is small
// and holds everything that a scan reads.
type RankEntry struct {
	match
	Score int64 // for the current key; smaller is better
}

// Ref returns the gateway's position in the index.
func (r *RankEntry) Ref() Ref { return r.gateway }

// verdict is an entry in the route selection queue: a gateway and the reason to skip it, if any. A gateway marked
// Usable may still be skipped later, because [Switch.Refuse] has not checked it yet.
type verdict struct {
	match
	reason Reason
}

// goldenRatio is the fractional part of the golden ratio, times 2^64. It is used for load sharing: multiplying it by
// consecutive call numbers gives values that are spread very evenly over [0, 1). Calls are therefore shared according
// to the gateways' weights, without a counter per gateway. A new gateway also gets no burst of calls to catch up with
// the others.
const goldenRatio = 0x9e3779b97f4a7c15

// Select finds the candidates for a call and ranks them by the query's order. It collects the gateways of all matching
// prefixes, from the longest down to the first prefix that has a gateway with Terminate set. Terminate has no effect if
// the gateway is disabled, closed, or not allowed for the call's source. It does apply if the gateway is merely busy or
// out of service.
//
// Select fetches the [Facts] of a gateway only if the gateway ranks high enough by prefix, priority and cost. A gateway
// that would not have been tried anyway is therefore not listed as skipped.
//
// If all gateways for the number are suspended, the best of them is the only candidate, because it may have recovered
// and the call would fail otherwise. A suspended gateway is not used when other gateways are merely busy.
func (x *Index) Select(s *Selection, q Query, sw Switch) {
	s.begin(x, q, sw)
	for n := min(len(q.Callee), number.MaxDigits); n >= 0; n-- {
		if x.lengths>>n&1 != 0 && s.collect(x.prefixes[q.Callee[:n]]) {
			break
		}
	}
	s.rank(s.good, q.Order[:])
	s.rank(x.asFound(s.demoted), q.Order[:])
	s.rank(x.asFound(s.last), q.Order[:])
	s.settle()
	s.room = 0
	if len(s.Candidates) == 0 && !s.busy {
		s.room = 1
	}
	s.rank(x.asFound(s.suspended), q.Order[:])
	s.settle()
}

func (s *Selection) begin(x *Index, q Query, sw Switch) {
	s.query, s.index, s.sw = q, x, sw
	s.room, s.point, s.busy = MaxCandidates, q.Serial*goldenRatio, false
	s.Candidates, s.Skipped = s.Candidates[:0], s.Skipped[:0]
	s.good, s.demoted, s.last, s.suspended = s.good[:0], s.demoted[:0], s.last[:0], s.suspended[:0]
	if n := len(x.gateways); len(s.seen) != n {
		s.seen, s.facts = make([]bool, n), make([]Facts, n)
	}
	clear(s.seen)
}

// asFound restores the order in which the gateways were found: longest prefix first, then by ID.
func (x *Index) asFound(entries []RankEntry) []RankEntry {
	slices.SortFunc(entries, func(a, b RankEntry) int {
		return cmp.Or(cmp.Compare(b.length, a.length), x.compareIDs(a.gateway, b.gateway))
	})
	return entries
}

// collect adds the gateways of one prefix, and reports whether the search must stop before shorter prefixes.
func (s *Selection) collect(found matches) (terminate bool) {
	good, seen := s.good, s.seen
	if found.particular == 0 {
		s.good = append(good, found.entries...)
		return false
	}
	for _, r := range found.entries {
		if seen[r.gateway] { // already found by a longer prefix
			continue
		}
		seen[r.gateway] = true
		if r.deferred {
			good = append(good, r)
			continue
		}
		if s.ask(&r) {
			good = append(good, r)
		}
		if skip := s.facts[r.gateway].Skip; s.index.gateways[r.gateway].Terminate && skip != Disabled && skip != NotAllowed && skip != Closed {
			terminate = true
		}
	}
	s.good = good
	return terminate
}

// ask checks a gateway's current state and reports whether the gateway can be used at its normal priority. If not, ask
// records the gateway as demoted, last, suspended or skipped.
func (s *Selection) ask(r *RankEntry) (good bool) {
	f := &s.facts[r.gateway]
	s.sw.Facts(r.gateway, f)
	switch r.priority, r.deferred = f.Priority, false; {
	case f.Skip == Usable && f.Last:
		s.last = append(s.last, *r)
	case f.Skip == Usable && f.Demoted:
		s.demoted = append(s.demoted, *r)
	case f.Skip == Usable:
		return true
	case f.Skip.suspends():
		s.suspended = append(s.suspended, *r)
	default:
		s.queue = append(s.queue, verdict{r.match, f.Skip})
		s.busy = s.busy || f.Skip.atLimit()
	}
	return false
}

// askAll fetches the current state of each given gateway, unless it has already been fetched. It returns the gateways
// that can take the call and have not been moved down in the ranking.
func (s *Selection) askAll(tied []RankEntry) []RankEntry {
	kept := 0
	for i := range tied {
		if r := &tied[i]; r.deferred && !s.ask(r) {
			continue
		}
		if kept < i {
			tied[kept] = tied[i]
		}
		kept++
	}
	return tied[:kept]
}

// rank orders gateways that so far rank equally, using the given sort keys. It adds them as candidates until the route
// plan is full. A key is evaluated only where it affects the order, because some keys are expensive to compute.
func (s *Selection) rank(tied []RankEntry, keys []Key) {
	if len(tied) == 0 {
		return
	}
	if len(keys) > 0 && keys[0] == ByPrefix && tied[0].length == tied[len(tied)-1].length {
		keys = keys[1:] // the gateways are sorted by prefix length, so they all have the same prefix
	}
	key := ByShare
	if len(keys) > 0 && len(tied) > 1 {
		key = keys[0]
	}
	if key != ByPrefix && key != ByPriority && key != ByCost {
		tied = s.askAll(tied)
	}
	if s.room > 0 {
		s.score(tied, key)
	}
	for len(tied) > 0 && s.room > 0 {
		n := 1
		if key == ByShare {
			s.turnFirst(tied)
			s.offer(tied[0].match)
		} else {
			n = s.bestFirst(tied)
			s.rankTies(tied[:n], keys[1:])
		}
		tied = tied[n:]
	}
	s.leaveOut(tied)
}

// rankTies ranks each group of gateways with equal scores by the remaining keys.
func (s *Selection) rankTies(sorted []RankEntry, keys []Key) {
	for len(sorted) > 0 {
		n := 1
		for n < len(sorted) && sorted[n].Score == sorted[0].Score {
			n++
		}
		s.rank(sorted[:n], keys)
		sorted = sorted[n:]
	}
}

// leaveOut marks the remaining gateways as skipped once the route plan is full. A gateway that is skipped only because
// the plan is full is reported only if Query.Explain is set.
func (s *Selection) leaveOut(rest []RankEntry) {
	for i := range rest {
		switch r := &rest[i]; {
		case !r.deferred && s.facts[r.gateway].Skip != Usable:
			s.queue = append(s.queue, verdict{r.match, s.facts[r.gateway].Skip})
		case !s.query.Explain:
			return
		case !r.deferred || s.ask(r):
			s.queue = append(s.queue, verdict{r.match, PlanFull})
		}
	}
}

// score scores each of the tied gateways by one ranking criterion. For ByShare, the score is the gateway's weight.
func (s *Selection) score(tied []RankEntry, key Key) {
	each := func(score func(*RankEntry) int64) {
		for i := range tied {
			tied[i].Score = score(&tied[i])
		}
	}
	switch key {
	case ByShare:
		each(func(r *RankEntry) int64 { return int64(max(s.facts[r.gateway].Weight, 1)) })
	case ByPrefix:
		each(func(r *RankEntry) int64 { return -int64(r.length) })
	case ByPriority:
		each(func(r *RankEntry) int64 { return int64(r.priority) })
	case ByLoad:
		each(func(r *RankEntry) int64 { return s.facts[r.gateway].load() })
	default:
		s.sw.Score(tied, key)
	}
}

// load returns the fraction of busy lines, times 2^31. It is 0 for a gateway without a limit.
func (f *Facts) load() int64 {
	if f.Lines == 0 {
		return 0
	}
	return int64(f.Live) << 31 / int64(f.Lines)
}

// bestFirst moves the best-scoring gateways to the front of the slice, sorted by score, and returns how many it moved.
// It moves enough gateways to fill the route plan. Any gateway with the same score as the last of these is moved too.
// Gateways with equal scores keep their relative order, as do the gateways that are not moved.
func (s *Selection) bestFirst(tied []RankEntry) int {
	if !slices.ContainsFunc(tied, func(r RankEntry) bool { return r.Score != tied[0].Score }) {
		return len(tied)
	}
	places, front := s.bestPlaces(tied), s.front[:0]
	for _, at := range places {
		front = append(front, tied[at])
	}
	// Make room for the best gateways at the front of the list by moving the other gateways towards the end.
	for i, gaps := len(places)-1, 1; i >= 0; i, gaps = i-1, gaps+1 {
		from := 0
		if i > 0 {
			from = places[i-1] + 1
		}
		if from < places[i] {
			copy(tied[from+gaps:], tied[from:places[i]])
		}
	}
	// Insertion sort is fast here, because the gateways are nearly sorted: at most MaxCandidates-1 of them differ from
	// the worst score.
	for at, r := range front {
		for ; at > 0 && tied[at-1].Score > r.Score; at-- {
			tied[at] = tied[at-1]
		}
		tied[at] = r
	}
	s.front = front
	return len(front)
}

// bestPlaces returns the indexes of the gateways with the best (lowest) scores. The indexes are in ascending order.
func (s *Selection) bestPlaces(tied []RankEntry) []int {
	var best [MaxCandidates]int64 // the smallest scores so far, ascending
	for i := range best {
		best[i] = math.MaxInt64
	}
	places, cutoff := s.places[:0], best[0]
	for i := range tied {
		score := tied[i].Score
		if score > cutoff {
			continue
		}
		places = append(places, i)
		if score < cutoff {
			for j, b := range &best { // branch-free, because a branch here would be unpredictable
				best[j], score = min(b, score), max(b, score)
			}
			cutoff = best[s.room-1]
		}
	}
	s.places = slices.DeleteFunc(places, func(at int) bool { return tied[at].Score > cutoff })
	return s.places
}

// turnFirst picks one gateway at random, in proportion to its weight, and moves it to the front. Each gateway gets a
// share of the interval [0, 1), and a pseudo-random number derived from the call selects one share.
//
// The number is then rescaled from that share to [0, 1) and reused to pick the next gateway. The order of route
// failover therefore also follows the weights.
func (s *Selection) turnFirst(tied []RankEntry) {
	var total uint64
	for i := range tied {
		total += uint64(tied[i].Score)
	}
	whole, fraction := bits.Mul64(s.point, total)
	for i := range tied {
		weight := uint64(tied[i].Score)
		if whole < weight {
			s.point, _ = bits.Div64(whole, fraction, weight)
			turn := tied[i]
			copy(tied[1:], tied[:i])
			tied[0] = turn
			return
		}
		whole -= weight
	}
}

// offer queues a gateway as the next candidate for the route plan. The queued gateways are checked in one batch (see
// [Switch.Refuse]) once there are enough to fill the plan, so that their prices can be looked up together.
func (s *Selection) offer(m match) {
	s.queue = append(s.queue, verdict{m, Usable})
	if s.room--; s.room == 0 {
		s.settle()
	}
}

// settle checks the queued gateways and moves each of them to Candidates or Skipped.
func (s *Selection) settle() {
	s.refs = s.refs[:0]
	for _, v := range s.queue {
		if v.reason == Usable {
			s.refs = append(s.refs, v.gateway)
		}
	}
	s.sw.Quote(s.refs)
	for _, v := range s.queue {
		id := s.index.ID(v.gateway)
		if v.reason == Usable {
			if v.reason = s.sw.Refuse(v.gateway); v.reason == Usable {
				s.Candidates = append(s.Candidates, Candidate{id, s.query.Callee[:v.length], v.priority, s.facts[v.gateway].Skip})
				continue
			}
			s.room++
		}
		if len(s.Skipped) < MaxSkipped {
			s.Skipped = append(s.Skipped, Skip{id, v.reason})
		}
	}
	s.queue = s.queue[:0]
}
