package fsm

import (
	"cmp"
	"slices"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm/route"
)

// maxMeters limits the number of per-destination meters, which take about 600 bytes each. Beyond the limit, a new
// destination is ranked by the gateway's overall meter, which always exists.
const maxMeters = 50_000

// meterKey identifies a quality meter of a routing gateway.
type meterKey struct {
	Gateway     string
	Destination string // leading digits of the callee; empty means all calls
}

// meter measures the recent call quality of a gateway.
type meter struct {
	Review Time // when the meter is deleted if it is empty by then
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

// destination returns the leading digits of callee, by which quality statistics are grouped.
func (s *State) destination(callee string) string {
	return callee[:min(len(callee), int(s.set.DestinationDigits))]
}

// measureFailures records the failed attempts at the call's candidates, from the current candidate up to but not
// including next. Each gateway is counted once, by its last response, regardless of how many of its addresses were
// tried.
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
		case i > int(c.Candidate): // this candidate was dialled without a commit
			s.attempted(g)
		}
	}
}

// attempted records that a call was sent to gateway g. For a demoted gateway, this call is the probe call.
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

// measureAttempt records the outcome of one attempt. a is nil if the call's owner has not reported the attempt's
// details.
func (s *State) measureAttempt(c *Call, k *Candidate, outcome route.Outcome, a *Attempt) {
	var counts route.Counts
	counts.Outcomes[outcome] = 1
	if a != nil && a.PDD > 0 {
		counts.Rang, counts.Delay = 1, a.PDD
	}
	s.measure(c, k, &counts)
}

// measureEnd updates the quality statistics of a call's gateways when the call ends.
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

// measure adds counts to the meters of a candidate's gateway. Phones have no meters.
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

// judgeGateway feeds the outcome of one attempt, or the end of one call, to the gateway's ASR and ACD breakers.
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

// Poor returns a human-readable reason why the gateway is demoted or suspended, or "" if it is neither.
func (g *RoutingGateway) Poor() string {
	if g.tripped() == route.Usable {
		return ""
	}
	return g.tripped().String()
}

// tripped returns the reason for which a breaker has demoted or suspended the gateway, or route.Usable.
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

// reviewMeter deletes a meter whose window is empty, or schedules its next review.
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

// quality returns the counts by which a gateway is ranked for a callee. It uses the counts for the callee's destination
// if they include at least ROUTE_QUALITY_CALLS attempts, and otherwise the counts for all calls of the gateway.
func (s *State) quality(gateway, callee string) route.Counts {
	if c := s.measured(meterKey{gateway, s.destination(callee)}); c.Attempts() >= s.set.QualityCalls {
		return c
	}
	return s.measured(meterKey{Gateway: gateway})
}

// Quality holds the call statistics of a routing gateway within the measurement window.
type Quality struct {
	Gateway     string
	Destination string // empty means all calls
	route.Counts
}

// Qualities returns call statistics for the window that ends at the given time, busiest first. If gateway is empty, it
// returns the totals of every routing gateway that had calls. Otherwise it returns the statistics of that gateway by
// destination. It returns at most [MaxPage] entries.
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
