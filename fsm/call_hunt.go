package fsm

import (
	"tandem/cluster/wire"
	"tandem/fsm/route"
)

// SeizeGateway asks for room at the gateway that a call hunts on to. The owner sends it
// before it dials a candidate that is [Egress.Limited]; StartCall has seized the first
// one. The answer is OK, or GatewayLimit with the limit in its detail.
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

func (s *State) seizeGateway(b *SeizeGateway) Result {
	c, r := s.present(b.Call, b.Epoch)
	switch {
	case c == nil:
		return r
	case c.State == CallAnswered:
		return Result{Code: LostRace}
	case int(b.Candidate) >= len(c.Candidates):
		return invalid("candidate", "%d of %d", b.Candidate, len(c.Candidates))
	case b.Candidate == c.Candidate:
		return Result{} // a former owner has seized it
	}
	if g := s.routings.get(c.Candidates[b.Candidate].Gateway); g != nil && c.Flags&FlagEmergency == 0 {
		if limit := s.limitReached(g, c); limit != route.Usable {
			return refuse(GatewayLimit, limit.String())
		}
	}
	c = s.calls.edit(b.Call)
	s.tryCandidate(c, b.Candidate, b.Attempts)
	// Whoever rang before has failed: after a failover the call resumes at this candidate.
	c.State, c.DialogB, c.Attempts = CallStarting, nil, b.Attempts
	return Result{}
}

// limitReached returns the limit that leaves a gateway no room for one more call, or
// Usable. If that call is hunting on, the line that it gives up counts as free.
func (s *State) limitReached(g *RoutingGateway, hunting *Call) route.Reason {
	live := g.Live
	if hunting != nil && hunting.gateway() == g.ID {
		live--
	}
	switch {
	case g.MaxCalls > 0 && live >= g.MaxCalls:
		return route.LinesBusy
	case g.MaxCPS > 0 && rateWindow{g.SecondWindow, g.SecondCalls}.after(s.now, g.CPSPeriod).calls > g.MaxCPS:
		return route.CPSReached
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
