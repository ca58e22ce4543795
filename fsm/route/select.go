package route

import (
	"math"
	"math/bits"
	"slices"

	"tandem/fsm/number"
)

// Query is the call that gateways are selected for.
type Query struct {
	Callee string
	Order  Order
	// Serial numbers the calls. It decides whose turn it is among gateways of equal rank.
	Serial uint64
	// Explain also lists, as skipped, the gateways that rank behind a full plan.
	Explain bool
	// Lazy asks for the facts of a gateway only when prefix, priority and cost have brought it to the
	// front. So it can afford to look at all that match, not only at MaxMatched, and it does not
	// list a gateway as skipped that would not have been tried anyway.
	Lazy bool
}

// Selection is the result of a search. Its zero value is ready; it may be
// reused, and then a search allocates nothing.
type Selection struct {
	Candidates []Candidate // in the order in which they are to be tried
	Skipped    []Skip      // at most MaxSkipped

	query   Query
	index   *Index
	sw      Switch
	room    int     // how many candidates are wanted
	point   uint64  // the call's position in [0, 1) for dividing by weight
	matches []match // every gateway that was looked at
	seen    []bool  // by position in the index; all false between searches
	busy    bool    // some gateway is at a limit

	// Positions in matches, by standing.
	good, demoted, suspended []uint16
	behind                   []uint16 // scratch of bestFirst
}

// match is a gateway whose prefix matches the callee.
type match struct {
	at     int32 // position in the index
	length int32 // of the prefix
	score  int64 // by the key at hand
	facts  Facts
	asked  bool // until then the facts have only the priority
}

// goldenRatio is the fractional part of the golden ratio, times 2^64. Its multiples
// spread over [0, 1) as evenly as any sequence can. Shares therefore hold over any run
// of calls without a counter per gateway, and a new gateway has nothing to catch up on.
const goldenRatio = 0x9e3779b97f4a7c15

// Select finds the candidates for a call: the gateways of all matching prefixes, down to
// the first prefix that has a gateway on terminate, ranked by the query's order. A
// gateway that is disabled or closed, or that this ingress may not use, terminates nothing; one
// that is merely busy or out of service does.
//
// If every gateway of the number is suspended, the best one of them is the only
// candidate: it may be back, and the call has nothing to lose. It does not get the
// overflow of gateways that are busy.
func (x *Index) Select(s *Selection, q Query, sw Switch) {
	*s = Selection{
		Candidates: s.Candidates[:0], Skipped: s.Skipped[:0], query: q, index: x, sw: sw, room: MaxCandidates, point: q.Serial * goldenRatio,
		matches: s.matches[:0], seen: s.seen, good: s.good[:0], demoted: s.demoted[:0], suspended: s.suspended[:0], behind: s.behind,
	}
	if len(s.seen) < len(x.gateways) {
		s.seen = make([]bool, len(x.gateways))
	}
	for n := min(len(q.Callee), number.MaxDigits); n >= 0; n-- {
		if x.lengths>>n&1 != 0 && x.collect(s, q.Callee[:n]) {
			break
		}
	}
	for i := range s.matches {
		s.seen[s.matches[i].at] = false
	}
	s.rank(s.good, q.Order[:])
	slices.Sort(s.demoted) // as they were found, not as their facts were asked for
	slices.Sort(s.suspended)
	s.rank(s.demoted, q.Order[:])
	s.room = 0
	if len(s.Candidates) == 0 && !s.busy {
		s.room = 1
	}
	s.rank(s.suspended, q.Order[:])
}

// collect adds the gateways of one prefix and reports whether the search ends with them.
func (x *Index) collect(s *Selection, prefix string) (terminate bool) {
	for _, at := range x.prefixes[prefix] {
		if s.seen[at] { // by a longer prefix
			continue
		}
		if len(s.matches) == MaxMatched && !s.query.Lazy || len(s.matches) > math.MaxUint16 {
			return true
		}
		s.seen[at] = true
		g, i := &x.gateways[at], uint16(len(s.matches))
		s.matches = append(s.matches, match{})
		m := &s.matches[i]
		m.at, m.length, m.facts.Priority = at, int32(len(prefix)), g.Priority
		if s.query.Lazy && g.Fixed && !g.Terminate || !s.setAside(i) {
			s.good = append(s.good, i)
		}
		if skip := m.facts.Skip; g.Terminate && skip != Disabled && skip != NotAllowed && skip != Closed {
			terminate = true
		}
	}
	return terminate
}

func (s *Selection) gateway(m *match) *Gateway { return &s.index.gateways[m.at] }

// setAside asks for the facts of a match, unless that has been done, and reports whether they
// take it out of the good ones.
func (s *Selection) setAside(i uint16) bool {
	m := &s.matches[i]
	if m.asked {
		return false
	}
	switch m.facts, m.asked = s.sw.Facts(s.gateway(m)), true; {
	case m.facts.Skip == Usable && m.facts.Demoted:
		s.demoted = append(s.demoted, i)
	case m.facts.Skip == Usable:
		return false
	case m.facts.Skip.suspends():
		s.suspended = append(s.suspended, i)
	default:
		s.skip(m, m.facts.Skip)
		s.busy = s.busy || m.facts.Skip.atLimit()
	}
	return true
}

// rank offers tied gateways in the order of keys until the plan is full. It sorts no
// further than that, so an expensive key is evaluated only where it decides something.
func (s *Selection) rank(tied []uint16, keys []Key) {
	key := ByShare
	if len(keys) > 0 && len(tied) > 1 {
		key = keys[0]
	}
	if key != ByPrefix && key != ByPriority && key != ByCost {
		tied = slices.DeleteFunc(tied, s.setAside)
	}
	if key != ByShare && len(s.Candidates) < s.room {
		s.score(tied, key)
	}
	for len(tied) > 0 && len(s.Candidates) < s.room {
		n := 1
		if key == ByShare {
			s.turnFirst(tied)
			s.offer(&s.matches[tied[0]])
		} else {
			n = s.bestFirst(tied)
			s.rank(tied[:n], keys[1:])
		}
		tied = tied[n:]
	}
	for _, i := range tied {
		if m := &s.matches[i]; m.facts.Skip != Usable {
			s.skip(m, m.facts.Skip)
		} else if s.query.Explain && !s.setAside(i) {
			s.skip(m, PlanFull)
		}
	}
}

func (s *Selection) score(tied []uint16, key Key) {
	for _, i := range tied {
		switch m := &s.matches[i]; key {
		case ByPrefix:
			m.score = -int64(m.length)
		case ByPriority:
			m.score = int64(m.facts.Priority)
		case ByLoad:
			m.score = 0 // a gateway without a limit is never loaded
			if m.facts.Lines > 0 {
				m.score = int64(m.facts.Live) << 31 / int64(m.facts.Lines)
			}
		default:
			m.score = s.sw.Score(s.gateway(m), key)
		}
	}
}

// bestFirst moves the gateways with the best score to the front, keeping the order
// within both parts, and returns how many they are.
func (s *Selection) bestFirst(tied []uint16) int {
	best, count, last := int64(math.MaxInt64), 0, 0
	for at, i := range tied {
		if score := s.matches[i].score; score < best {
			best, count, last = score, 1, at
		} else if score == best {
			count, last = count+1, at
		}
	}
	if count == last+1 {
		return count
	}
	tied = tied[:last+1] // the others stay where they are
	front, behind := tied[:0], slices.Grow(s.behind[:0], len(tied))
	for _, i := range tied {
		if s.matches[i].score == best {
			front = append(front, i)
		} else {
			behind = append(behind, i)
		}
	}
	copy(tied[len(front):], behind)
	s.behind = behind
	return len(front)
}

// turnFirst moves the gateway whose turn it is to the front. The weights divide [0, 1)
// into intervals, and the call's point lies in one of them. That interval is stretched
// to [0, 1) for the next choice, so what one gateway fails is shared by weight again.
func (s *Selection) turnFirst(tied []uint16) {
	var total uint64
	for _, i := range tied {
		total += s.matches[i].weight()
	}
	whole, fraction := bits.Mul64(s.point, total)
	for at, i := range tied {
		weight := s.matches[i].weight()
		if whole < weight {
			s.point, _ = bits.Div64(whole, fraction, weight)
			copy(tied[1:], tied[:at])
			tied[0] = i
			return
		}
		whole -= weight
	}
}

func (m *match) weight() uint64 { return uint64(max(m.facts.Weight, 1)) }

// offer makes a gateway the next candidate unless the switch refuses it.
func (s *Selection) offer(m *match) {
	if reason := s.sw.Refuse(s.gateway(m)); reason != Usable {
		s.skip(m, reason)
		return
	}
	s.Candidates = append(s.Candidates, Candidate{s.gateway(m).ID, s.query.Callee[:m.length], m.facts.Priority, m.facts.Skip})
}

func (s *Selection) skip(m *match, r Reason) {
	if len(s.Skipped) < MaxSkipped {
		s.Skipped = append(s.Skipped, Skip{s.gateway(m).ID, r})
	}
}
