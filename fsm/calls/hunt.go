package calls

import (
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/route"
)

// SeizeGateway claims capacity at the next gateway during route failover. The call's owner sends it before dialling a
// candidate whose gateway has limits ([directory.Egress.Limited]). StartCall has already claimed capacity for the first
// candidate. The result is OK, with a new plan if the gateway takes caller numbers from a pool. If the gateway has no
// capacity, the result is GatewayLimit, and its detail names the limit.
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
	wire.Slice(c, &b.Attempts, maxAttempts, core.WireEach[Attempt])
	c.Extra().End()
}

// SeizeGateway moves an unanswered call to a candidate. It returns [core.GatewayLimit] if the candidate's gateway has
// no capacity.
func (s *State) SeizeGateway(tx *core.Tx, b *SeizeGateway) Result {
	c, r := s.hunting(b.Call, b.Epoch, b.Candidate)
	if c == nil {
		return r
	}
	if b.Candidate == c.Candidate {
		return c.seized() // a former owner has already seized this candidate
	}
	candidates, limit := s.roomAt(c, b.Candidate)
	if limit != route.Usable {
		return refuse(core.GatewayLimit, limit.String())
	}
	c = s.live.Edit(b.Call)
	c.Candidates = candidates
	s.tryCandidate(tx, c, b.Candidate, b.Attempts)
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

// hunting returns a live, unanswered call after checking the epoch and the candidate index. Otherwise it returns nil
// and the rejection, which is LostRace if the call has been answered.
func (s *State) hunting(id core.CallID, epoch core.Epoch, candidate uint8) (*Call, Result) {
	c, r := s.present(id, epoch)
	switch {
	case c == nil:
	case c.State == CallAnswered:
		return nil, Result{Code: core.LostRace}
	case int(candidate) >= len(c.Candidates):
		return nil, invalid("candidate", "%d of %d", candidate, len(c.Candidates))
	}
	return c, r
}

// roomAt checks whether the gateway of candidate next has capacity for the call. It returns the candidates to continue
// with, or the limit that was reached. It picks the number from a caller pool again, because the planned number may be
// in use by now.
func (s *State) roomAt(c *Call, next uint8) ([]Candidate, route.Reason) {
	g := s.directory.FindRoutingGateway(c.Candidates[next].Gateway)
	if g == nil || c.Flags&FlagEmergency != 0 {
		return c.Candidates, route.Usable
	}
	limit := s.directory.LimitReached(g, s.directory.TimeRule(g.TimeRules), s.directory.FindRoutingGateway(c.gateway()))
	if limit != route.Usable || g.Pool.List == "" {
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

// tryCandidate moves a call from one candidate's gateway to another's.
func (s *State) tryCandidate(tx *core.Tx, c *Call, candidate uint8, attempts []Attempt) {
	if c.Candidate != candidate {
		s.measureFailures(tx, c, int(candidate), attempts)
		s.leave(tx, c)
		c.Candidate = candidate
		s.enter(tx, c)
	}
}
