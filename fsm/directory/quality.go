package directory

import (
	"cmp"
	"slices"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/route"
	"tandem/fsm/table"
)

// maxMeters limits the number of quality meters. There is one meter, of about 600 bytes, for each pair of gateway and
// destination. Beyond the limit, routing uses the gateway's overall quality for new destinations.
const maxMeters = 50_000

// meterKey identifies a quality meter of a routing gateway.
type meterKey struct {
	Gateway     string
	Destination string // leading digits of the callee; empty means all calls
}

// meter measures the recent call quality of a gateway.
type meter struct {
	Review core.Time // when the meter is next checked, and deleted if it is empty
	Branch string    // the tenant whose call created the meter; see [core.Shares]
	route.Meter
}

func (k meterKey) compare(o meterKey) int {
	return cmp.Or(strings.Compare(k.Gateway, o.Gateway), strings.Compare(k.Destination, o.Destination))
}

// Fields implements [core.Encodable].
func (k *meterKey) Fields(c *wire.Codec) {
	core.WireName(c, &k.Gateway)
	core.WireDigits(c, &k.Destination)
}

// Fields implements [core.Encodable].
func (m *meter) Fields(c *wire.Codec) {
	wire.Int(c, &m.Review)
	core.WireName(c, &m.Branch)
	m.Meter.Fields(c)
}

// destination returns the leading digits of callee, by which quality statistics are grouped.
func (s *State) destination(callee string) string {
	return callee[:min(len(callee), int(s.env.Params.DestinationDigits))]
}

// CountAttempt records that a call was sent to gateway g. If the gateway is demoted for poor quality, the call counts
// as its periodic test call, and the next test call is scheduled.
func (s *State) CountAttempt(_ *core.Tx, g *RoutingGateway) {
	if s.env.Params.StallTime > 0 {
		g.Stall.Attempt(s.env.Params.QualityCalls, s.env.Params.StallTime, int64(s.env.Now))
	} else {
		g.Stall = route.Stall{}
	}
	if g.MinASR > 0 || g.MinACD > 0 || g.MaxBadAudio > 0 || g.Stall.Tripped {
		g.NextProbe = s.env.Now.Add(s.env.Params.ProbeEvery)
	}
	s.noteTrouble(g)
}

// evaluateGateway passes the outcome of one attempt or finished call to the gateway's two circuit breakers, which trip
// on low ASR and on low ACD.
func (s *State) evaluateGateway(id string, started core.Time, counts *route.Counts) {
	g := s.routings.Edit(id)
	if g == nil {
		return
	}
	if counts.Outcomes[route.Answered] > 0 {
		g.Stall = route.Stall{}
	}
	switch {
	case counts.Ended > 0 && g.MinACD > 0:
		g.ACDBreaker.Observe(int64(counts.Talk), int64(g.MinACD), s.env.Params.QualityCalls, int64(s.env.Now))
	case counts.Ended == 0 && g.MinASR > 0 && int64(started) >= g.ASRBreaker.Since: // ignore calls that began before the breaker tripped
		g.ASRBreaker.Observe(int64(counts.ASR()), int64(g.MinASR), s.env.Params.QualityCalls, int64(s.env.Now))
	}
	s.noteTrouble(g)
}

// MeasureAudio tells the circuit breaker of a routing gateway whether a call had bad audio on the gateway's side.
func (s *State) MeasureAudio(_ *core.Tx, id string, bad bool) {
	if g := s.routings.Get(id); g == nil || g.MaxBadAudio == 0 {
		return
	}
	g, good := s.routings.Edit(id), int64(100)
	if bad {
		good = 0
	}
	g.AudioBreaker.Observe(good, 100-int64(g.MaxBadAudio), s.env.Params.QualityCalls, int64(s.env.Now))
	s.noteTrouble(g)
}

// Poor returns a human-readable reason why the gateway is demoted or suspended, or "" if it is neither.
func (g *RoutingGateway) Poor() string {
	if g.TripReason() == route.Usable {
		return ""
	}
	return g.TripReason().String()
}

// TripReason returns the reason why a circuit breaker has demoted or suspended the gateway, or route.Usable if none
// has.
func (g *RoutingGateway) TripReason() route.Reason {
	switch {
	case g.ASRBreaker.Tripped():
		return route.LowASR
	case g.ACDBreaker.Tripped():
		return route.LowACD
	case g.AudioBreaker.Tripped():
		return route.BadAudio
	case g.Stall.Tripped:
		return route.Stalled
	}
	return route.Usable
}

func (s *State) scheduleReview(k meterKey, m *meter) {
	m.Review = s.env.Now.Add(s.env.Params.Quality.Length)
	s.ix.meters.Add(m.Review, k)
}

// reviewMeter deletes a quality meter that has no calls left in its window. Otherwise it schedules the next check of
// the meter.
func (s *State) reviewMeter(due core.Due[meterKey]) bool {
	if s.measured(due.Key) == (route.Counts{}) {
		s.ix.meterShares.Add(s.meters.Get(due.Key).Branch, -1)
		s.meters.Remove(due.Key)
	} else {
		s.scheduleReview(due.Key, s.meters.Edit(due.Key))
	}
	return true
}

func (s *State) measured(k meterKey) route.Counts {
	if m := s.meters.Get(k); m != nil {
		return m.Sum(s.env.Params.Quality, int64(s.env.Now))
	}
	return route.Counts{}
}

// RankingCounts returns the call statistics by which a gateway is ranked for a callee. It uses the statistics for the
// callee's destination if they include at least ROUTE_QUALITY_CALLS attempts, and otherwise the statistics of all the
// gateway's calls.
func (s *State) RankingCounts(gateway, callee string) route.Counts {
	if c := s.measured(meterKey{gateway, s.destination(callee)}); c.Attempts() >= s.env.Params.QualityCalls {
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
// destination. It returns at most [table.MaxPage] entries.
func (s *State) Qualities(gateway string, at core.Time) (all []Quality) {
	s.meters.Each(func(k meterKey, m *meter) {
		if k.Gateway != gateway && (gateway != "" || k.Destination != "") {
			return
		}
		if c := m.Sum(s.env.Params.Quality, int64(max(at, s.env.Head.At))); c != (route.Counts{}) {
			all = append(all, Quality{k.Gateway, k.Destination, c})
		}
	})
	slices.SortFunc(all, func(a, b Quality) int {
		return cmp.Or(cmp.Compare(b.Attempts(), a.Attempts()), strings.Compare(a.Gateway, b.Gateway), strings.Compare(a.Destination, b.Destination))
	})
	return all[:min(len(all), table.MaxPage)]
}

// MeasureGateway adds the statistics of one call to the quality meters and circuit breakers of a routing gateway. The
// argument started is the time at which the call began, and account is its customer.
func (s *State) MeasureGateway(_ *core.Tx, id, account, callee string, started core.Time, counts *route.Counts) {
	s.evaluateGateway(id, started, counts)
	for _, destination := range [...]string{"", s.destination(callee)} {
		key := meterKey{id, destination}
		m := s.meters.Edit(key)
		if m == nil {
			branch := s.ledger.TenantOf(account).Branch
			if destination != "" && s.ix.meterShares.UsedUp(branch, maxMeters-s.meters.Len()) {
				return
			}
			m = s.meters.Put(key, meter{Branch: branch})
			s.ix.meterShares.Add(branch, 1)
			s.scheduleReview(key, m)
		}
		m.Add(s.env.Params.Quality, int64(s.env.Now), counts)
	}
}
