package fsm

import (
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/route"
)

// SeizeGateway asks for room at the gateway that a call hunts on to. The owner sends it
// before it dials a candidate that is [Egress.Limited]; StartCall has seized the first
// one. The answer is OK, with a new plan if the gateway has a caller pool, or
// GatewayLimit with the limit in its detail.
type SeizeGateway struct {
	Call      CallID
	Epoch     Epoch
	Candidate uint8
	Attempts  []Attempt // until now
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

// hunting returns an unanswered call that has a candidate, for its owner; or nil and the refusal.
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
		return c.seized() // a former owner has seized it
	}
	candidates, limit := s.roomAt(c, b.Candidate)
	if limit != route.Usable {
		return refuse(GatewayLimit, limit.String())
	}
	c = s.calls.edit(b.Call)
	c.Candidates = candidates
	s.tryCandidate(c, b.Candidate, b.Attempts)
	// Whoever rang before has failed: after a failover the call resumes at this candidate.
	c.State, c.DialogB, c.Attempts = CallStarting, nil, b.Attempts
	return c.seized()
}

func (c *Call) seized() Result {
	if c.candidate().Pooled == "" {
		return Result{}
	}
	return Result{Plan: c.plan()}
}

// roomAt returns the candidates with which a call can go on to one of them, or the limit
// that is in the way. The number that was planned from a caller pool may be taken by now.
func (s *State) roomAt(c *Call, next uint8) ([]Candidate, route.Reason) {
	g := s.routings.get(c.Candidates[next].Gateway)
	if g == nil || c.Flags&FlagEmergency != 0 {
		return c.Candidates, route.Usable
	}
	if limit := s.limitReached(g, s.timeRule(g.TimeRules), s.routings.get(c.gateway())); limit != route.Usable || g.Pool.List == "" {
		return c.Candidates, limit
	}
	candidates := slices.Clone(c.Candidates) // plans and snapshots share the old ones
	k := &candidates[next]
	if k.Pooled = s.poolNumber(g, c.ID); k.Pooled == "" {
		return nil, route.PoolBusy
	}
	k.Caller, _ = s.sentTo(g, c.ID, k.Pooled, "")
	return candidates, route.Usable
}

// limitReached returns the limit that leaves a gateway no room for one more call, or
// Usable. If that call comes from another gateway, the line that it gives up is free.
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
