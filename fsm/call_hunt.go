package fsm

import (
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/route"
)

// SeizeGateway claims capacity at the next gateway during route failover. The call's owner sends it before dialling a
// candidate that is [Egress.Limited]; StartCall has already seized the first candidate. The result is OK, with a new
// plan if the gateway has a caller pool, or GatewayLimit with the name of the limit in its detail.
type SeizeGateway struct {
	Call      CallID
	Epoch     Epoch
	Candidate uint8
	Attempts  []Attempt // the attempts made so far
}

func (b *SeizeGateway) fields(c *wire.Codec) {
	callID(c, &b.Call)
	wire.Uint(c, &b.Epoch)
	c.U8(&b.Candidate)
	wire.Slice(c, &b.Attempts, maxAttempts, each[Attempt])
	c.Extra().End()
}

// Kind returns [KindSeizeGateway].
func (*SeizeGateway) Kind() Kind { return KindSeizeGateway }

// hunting returns a live, unanswered call after checking the epoch and the candidate index. Otherwise it returns nil
// and the rejection, which is LostRace if the call has been answered.
func (s *State) hunting(id CallID, epoch Epoch, candidate uint8) (*Call, Result) {
	c, r := s.present(id, epoch)
	switch {
	case c == nil:
	case c.State == CallAnswered:
		return nil, Result{Code: LostRace}
	case int(candidate) >= len(c.Candidates):
		return nil, invalid("candidate", "%d of %d", candidate, len(c.Candidates))
	}
	return c, r
}

func (s *State) seizeGateway(b *SeizeGateway) Result {
	c, r := s.hunting(b.Call, b.Epoch, b.Candidate)
	if c == nil {
		return r
	}
	if b.Candidate == c.Candidate {
		return c.seized() // a former owner has already seized this candidate
	}
	candidates, limit := s.roomAt(c, b.Candidate)
	if limit != route.Usable {
		return refuse(GatewayLimit, limit.String())
	}
	c = s.calls.edit(b.Call)
	c.Candidates = candidates
	s.tryCandidate(c, b.Candidate, b.Attempts)
	// Any candidate that was ringing has failed. After a node failover, the call resumes at this candidate.
	c.State, c.DialogB, c.Attempts = CallStarting, nil, b.Attempts
	return c.seized()
}

func (c *Call) seized() Result {
	if c.candidate().Pooled == "" {
		return Result{}
	}
	return Result{Plan: c.plan()}
}

// roomAt checks whether the gateway of candidate next has capacity for the call. It returns the candidates to continue
// with, or the limit that was reached. It picks the number from a caller pool again, because the planned number may be
// in use by now.
func (s *State) roomAt(c *Call, next uint8) ([]Candidate, route.Reason) {
	g := s.routings.get(c.Candidates[next].Gateway)
	if g == nil || c.Flags&FlagEmergency != 0 {
		return c.Candidates, route.Usable
	}
	if limit := s.limitReached(g, s.timeRule(g.TimeRules), s.routings.get(c.gateway())); limit != route.Usable || g.Pool.List == "" {
		return c.Candidates, limit
	}
	candidates := slices.Clone(c.Candidates) // plans and snapshots share the old slice
	k := &candidates[next]
	if k.Pooled = s.poolNumber(g, c.ID); k.Pooled == "" {
		return nil, route.PoolBusy
	}
	k.Caller, _ = s.sentTo(g, c.ID, k.Pooled, "")
	return candidates, route.Usable
}

// limitReached returns the limit that keeps a gateway from taking another call, or Usable. If the call is moving from
// the gateway from, the line that it releases there counts as free.
func (s *State) limitReached(g *RoutingGateway, timed *TimeRule, from *RoutingGateway) route.Reason {
	switch lines := timed.lines(g.MaxCalls); {
	case timed != nil && timed.Closed:
		return route.Closed
	case lines > 0 && g.Live >= lines && from != g:
		return route.LinesBusy
	case g.MaxCPS > 0 && rateWindow{g.SecondWindow, g.SecondCalls}.after(s.now, g.CPSPeriod).calls > g.MaxCPS:
		return route.CPSReached
	case g.Group != "" && s.groupFull(g, from):
		return route.GroupBusy
	}
	return route.Usable
}

// tryCandidate moves a call from one candidate's gateway to another's.
func (s *State) tryCandidate(c *Call, candidate uint8, attempts []Attempt) {
	if c.Candidate != candidate {
		s.measureFailures(c, int(candidate), attempts)
		s.leave(c)
		c.Candidate = candidate
		s.enter(c)
	}
}
