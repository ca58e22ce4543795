package fsm

import (
	"cmp"
	"slices"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm/route"
)

// maxMeters bounds the meters by destination, at about 600 bytes each. Beyond it a new
// destination is ranked by the meter of its whole gateway, which always exists.
const maxMeters = 50_000

// meterKey names the meter of a routing gateway.
type meterKey struct {
	Gateway     string
	Destination string // first digits of the callee; empty: all calls
}

// meter is the recent quality of a gateway.
type meter struct {
	Review Time // when it is dropped, if it is empty by then
	route.Meter
}

func (k meterKey) compare(o meterKey) int {
	return cmp.Or(strings.Compare(k.Gateway, o.Gateway), strings.Compare(k.Destination, o.Destination))
}

func (k *meterKey) fields(c *wire.Codec) {
	name(c, &k.Gateway)
	digits(c, &k.Destination)
}

func (m *meter) fields(c *wire.Codec) {
	wire.Int(c, &m.Review)
	m.Meter.Fields(c)
}

// destination returns the part of a number by which quality is measured.
func (s *State) destination(callee string) string {
	return callee[:min(len(callee), int(s.set.DestinationDigits))]
}

// measureFailures counts the attempts at the candidates that a call leaves behind: from
// its present one up to, but without, next. A gateway counts once, by its last answer,
// however many of its addresses were tried.
func (s *State) measureFailures(c *Call, next int, attempts []Attempt) {
	for i := int(c.Candidate); i < next; i++ {
		k := &c.Candidates[i]
		a := lastAttempt(attempts, k.Gateway)
		if a == nil {
			continue
		}
		s.measureAttempt(c, k, route.OutcomeOf(a.Status, a.PDD > 0), a)
		switch g := s.routings.edit(k.Gateway); {
		case g == nil:
		case a.Status/100 == 3 && k.Profile.Redirect != RedirectFail: // a redirect server has done its job
			g.Stall = route.Stall{}
		case i > int(c.Candidate): // it was dialled without a commit
			s.attempted(g)
		}
	}
}

// attempted notes that a call was sent to a gateway. For a demoted one it was the trial call.
func (s *State) attempted(g *RoutingGateway) {
	if s.set.StallTime > 0 {
		g.Stall.Attempt(s.set.QualityCalls, s.set.StallTime, int64(s.now))
	} else {
		g.Stall = route.Stall{}
	}
	if g.MinASR > 0 || g.MinACD > 0 || g.Stall.Tripped {
		g.NextProbe = s.now.Add(s.set.ProbeEvery)
	}
}

// measureAttempt counts one attempt; a is nil if its owner has not described it.
func (s *State) measureAttempt(c *Call, k *Candidate, outcome route.Outcome, a *Attempt) {
	var counts route.Counts
	counts.Outcomes[outcome] = 1
	if a != nil && a.PDD > 0 {
		counts.Rang, counts.Delay = 1, a.PDD
	}
	s.measure(c, k, &counts)
}

// measureEnd counts what the end of a call tells about its gateways.
func (s *State) measureEnd(c *Call, r *CDR) {
	switch {
	case c.State != CallAnswered:
		s.measureFailures(c, len(c.Candidates), r.Attempts)
	case c.Answered != 0:
		s.measure(c, c.candidate(), &route.Counts{Ended: 1, Talk: r.Duration})
	}
}

// lastAttempt returns the last INVITE that was sent to a gateway, or nil.
func lastAttempt(attempts []Attempt, gateway string) *Attempt {
	for i := len(attempts) - 1; i >= 0; i-- {
		if a := &attempts[i]; a.Gateway == gateway && a.Skipped == "" {
			return a
		}
	}
	return nil
}

// measure adds counts to the meters of a candidate's gateway. Phones have none.
func (s *State) measure(c *Call, k *Candidate, counts *route.Counts) {
	if k.Contact != "" {
		return
	}
	s.judgeGateway(c, k.Gateway, counts)
	for _, destination := range [...]string{"", s.destination(c.Ported.routed(c.Callee))} {
		key := meterKey{k.Gateway, destination}
		m := s.meters.edit(key)
		if m == nil {
			if destination != "" && s.meters.len() >= maxMeters {
				return
			}
			m = s.meters.put(key, meter{})
			s.scheduleReview(key, m)
		}
		m.Add(s.set.Quality, int64(s.now), counts)
	}
}

// judgeGateway shows one attempt, or the end of one call, to the breakers of a gateway.
func (s *State) judgeGateway(c *Call, id string, counts *route.Counts) {
	g := s.routings.edit(id)
	if g == nil {
		return
	}
	if counts.Outcomes[route.Answered] > 0 {
		g.Stall = route.Stall{}
	}
	switch {
	case counts.Ended > 0 && g.MinACD > 0:
		g.ACDBreaker.Observe(int64(counts.Talk), int64(g.MinACD), s.set.QualityCalls, int64(s.now))
	case counts.Ended == 0 && g.MinASR > 0 && int64(c.Started) >= g.ASRBreaker.Since: // older calls say nothing about a recovery
		g.ASRBreaker.Observe(int64(counts.ASR()), int64(g.MinASR), s.set.QualityCalls, int64(s.now))
	}
}

// Poor says in words why a gateway is demoted or suspended, or "".
func (g *RoutingGateway) Poor() string {
	if g.tripped() == route.Usable {
		return ""
	}
	return g.tripped().String()
}

// tripped says by which breaker a gateway is demoted or suspended, or Usable.
func (g *RoutingGateway) tripped() route.Reason {
	switch {
	case g.ASRBreaker.Tripped():
		return route.LowASR
	case g.ACDBreaker.Tripped():
		return route.LowACD
	case g.Stall.Tripped:
		return route.Stalled
	}
	return route.Usable
}

func (s *State) scheduleReview(k meterKey, m *meter) {
	m.Review = s.now.Add(s.set.Quality.Length)
	s.ix.meters.push(dueKey[meterKey]{m.Review, k}, struct{}{})
}

// reviewMeter drops a meter whose window has run empty.
func (s *State) reviewMeter(due dueKey[meterKey]) bool {
	if s.measured(due.key) == (route.Counts{}) {
		s.meters.remove(due.key)
	} else {
		s.scheduleReview(due.key, s.meters.edit(due.key))
	}
	return true
}

func (s *State) measured(k meterKey) route.Counts {
	if m := s.meters.get(k); m != nil {
		return m.Sum(s.set.Quality, int64(s.now))
	}
	return route.Counts{}
}

// quality returns the counts by which a gateway is ranked for a callee: those of the
// destination if they are enough to judge by, otherwise those of all its calls.
func (s *State) quality(gateway, callee string) route.Counts {
	if c := s.measured(meterKey{gateway, s.destination(callee)}); c.Attempts() >= s.set.QualityCalls {
		return c
	}
	return s.measured(meterKey{Gateway: gateway})
}

// Quality is what a routing gateway did with its calls within the window.
type Quality struct {
	Gateway     string
	Destination string // empty: all calls
	route.Counts
}

// Qualities returns the counts of all routing gateways that had calls in the window
// which ends at a time, or those of one gateway by destination. Of more than [MaxPage]
// it returns the busiest.
func (s *State) Qualities(gateway string, at Time) (all []Quality) {
	s.meters.each(func(k meterKey, m *meter) {
		if k.Gateway != gateway && (gateway != "" || k.Destination != "") {
			return
		}
		if c := m.Sum(s.set.Quality, int64(max(at, s.head.At))); c != (route.Counts{}) {
			all = append(all, Quality{k.Gateway, k.Destination, c})
		}
	})
	slices.SortFunc(all, func(a, b Quality) int {
		return cmp.Or(cmp.Compare(b.Attempts(), a.Attempts()), strings.Compare(a.Gateway, b.Gateway), strings.Compare(a.Destination, b.Destination))
	})
	return all[:min(len(all), MaxPage)]
}
