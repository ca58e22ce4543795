package calls

import (
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/route"
)

// SeizeGateway is the command that reserves capacity at the next gateway during route failover. It is needed only for a
// gateway with limits ([directory.Egress.Limited]). For the first route, StartCall makes the reservation. If the
// gateway has no capacity, the result is GatewayLimit, and its detail names the limit. Otherwise the result is OK. If
// the gateway uses a caller ID pool, the result also holds the call's updated routes.
type SeizeGateway struct {
	Call      core.CallID
	Epoch     core.Epoch
	Candidate uint8
	Attempts  []Attempt // the attempts made so far
}

// Kind returns [core.KindSeizeGateway].
func (*SeizeGateway) Kind() core.Kind { return core.KindSeizeGateway }

// Fields implements [core.Encodable].
func (b *SeizeGateway) Fields(c *wire.Codec) {
	core.WireCallID(c, &b.Call)
	wire.Uint(c, &b.Epoch)
	c.U8(&b.Candidate)
	wire.Slice(c, &b.Attempts, cdrs.MaxAttempts, core.WireEach[Attempt])
	c.Extra().End()
}

// SeizeGateway claims a channel on the gateway that an unanswered call will try next. It returns [core.GatewayLimit] if
// that gateway is at capacity.
func (s *State) SeizeGateway(tx *core.Tx, b *SeizeGateway) Result {
	c, r := s.hunting(b.Call, b.Epoch, b.Candidate)
	if c == nil {
		return r
	}
	if b.Candidate == c.Candidate {
		return c.seized() // a former owner node has already claimed capacity for this candidate
	}
	candidates, limit := s.capacityAt(c, b.Candidate)
	if limit != route.Usable {
		return refuse(core.GatewayLimit, limit.String())
	}
	c = s.live.Edit(b.Call)
	c.Candidates = candidates
	s.tryCandidate(tx, c, b.Candidate, b.Attempts)
	// Clear the dialog of the route that failed. After a node failover, the call resumes with the next route.
	c.State, c.DialogB, c.Attempts = CallStarting, nil, b.Attempts
	return c.seized()
}

func (c *Call) seized() Result {
	if c.candidate().Pooled == "" {
		return Result{}
	}
	return Result{Plan: c.Plan()}
}

// hunting looks up an unanswered call for a route failover command. It rejects the command if the sender does not own
// the call or the route index is invalid. If the call is already answered, the rejection is LostRace.
func (s *State) hunting(id core.CallID, epoch core.Epoch, candidate uint8) (*Call, Result) {
	c, r := s.present(id, epoch)
	switch {
	case c == nil:
	case c.State == CallAnswered:
		return nil, Result{Code: core.LostRace}
	case int(candidate) >= len(c.Candidates):
		return nil, invalid("candidate", "route %d is invalid for a call with %d routes", candidate, len(c.Candidates))
	}
	return c, r
}

// capacityAt checks whether the routing gateway c.Candidates[next] has capacity for the call. It returns the updated
// candidates, or the limit that was reached. If the gateway has a caller ID pool, capacityAt picks the caller ID again,
// because another call may have taken the number that was picked during routing.
func (s *State) capacityAt(c *Call, next uint8) ([]Candidate, route.Reason) {
	g := s.directory.FindRoutingGateway(c.Candidates[next].Gateway)
	if g == nil || !c.Kinds.Applies(RuleCarrierPolicy) && c.Flags&FlagBeyondAllowance == 0 {
		return c.Candidates, route.Usable
	}
	limit := s.directory.LimitReached(g, s.directory.TimeRule(g.TimeRules), s.directory.FindRoutingGateway(c.gateway()))
	if limit != route.Usable || g.Pool.List == "" || c.Emergency() {
		return c.Candidates, limit
	}
	candidates := slices.Clone(c.Candidates) // plans and snapshots share the old slice
	k := &candidates[next]
	if k.Pooled = s.admission.poolNumber(g, c.ID); k.Pooled == "" {
		return nil, route.PoolBusy
	}
	k.Caller, _ = s.directory.SentTo(g, c.ID, k.Pooled, "")
	return candidates, route.Usable
}

// tryCandidate switches a call to the route with the given index, and counts the call against that route's gateway.
func (s *State) tryCandidate(tx *core.Tx, c *Call, candidate uint8, attempts []Attempt) {
	if c.Candidate != candidate {
		s.measureFailures(tx, c, int(candidate), attempts)
		s.leave(tx, c)
		c.Candidate = candidate
		s.enter(tx, c)
	}
}
