package calls

import (
	"slices"
	"strings"
	"time"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/number"
	"tandem/fsm/route"
)

// DivertCall requests new candidates after a gateway has redirected the call to another number with a 302 response. The
// call must be unanswered.
type DivertCall struct {
	Call      core.CallID
	Epoch     core.Epoch
	Candidate uint8 // the candidate that redirected; later candidates are dropped
	Callee    string
	Answers   []LookupAnswer // as in [StartCall]
}

// Kind returns [core.KindDivertCall].
func (*DivertCall) Kind() core.Kind { return core.KindDivertCall }

// Fields implements [core.Encodable].
func (b *DivertCall) Fields(c *wire.Codec) {
	core.WireCallID(c, &b.Call)
	wire.Uint(c, &b.Epoch)
	c.U8(&b.Candidate)
	core.WireRaw(c, &b.Callee)
	x := c.Extra()
	wire.AddSlice(&x, 1, &b.Answers, directory.MaxLookups, core.WireEach[LookupAnswer])
	x.End()
}

// DivertCall routes a call again for a new number. The new number is subject to the same restrictions as a number that
// the caller dials. The caller pays the price of the originally dialled number, which is the only price that it knows.
// The new number must therefore not have a higher selling price, and the carrier's cost must not exceed what the caller
// pays.
func (s *State) DivertCall(_ *core.Tx, b *DivertCall) Result {
	c, r := s.hunting(b.Call, b.Epoch, b.Candidate)
	if c == nil {
		return r
	}
	if b.Candidate < c.Candidate {
		return invalid("candidate", "%d of %d", b.Candidate, len(c.Candidates))
	}
	d := s.admission.diversion(c, b)
	if d.code != core.OK {
		return refuse(d.code, d.detail)
	}
	kept := c.Candidates[:b.Candidate+1] // keep their indexes, from which Call-IDs and tags are derived
	room := min(maxCandidates-len(kept), len(d.routes))
	if room <= 0 {
		return refuse(core.NoRoute, "the call has been sent on too often")
	}
	c = s.live.Edit(b.Call)
	c.Candidates = append(slices.Clone(kept), d.routes[:room]...)
	if c.Rating.Number != "" {
		c.Rating.Diverted, c.Rating.DivertedAt = d.routed(), uint8(len(kept))
	}
	c.Ported = d.ported
	return Result{Plan: c.plan()}
}

// Questions returns the queries that must be sent to lookup servers for the new number.
func (b *DivertCall) Questions(s *State) []Question {
	c := s.live.Get(b.Call)
	if c == nil {
		return nil
	}
	var d decision
	s.admission.beginDiversion(&d, c, b)
	return s.admission.questionsOf(&d)
}

// beginDiversion initializes a decision with the call's payer and the new number. It does not change the state.
func (s *admission) beginDiversion(d *decision, c *Call, b *DivertCall) {
	*d = decision{
		call: c.ID, node: c.Owner, account: s.ledger.FindAccount(c.Account), ingress: s.directory.FindMappingGateway(c.Ingress),
		rawCaller: c.RawCaller, rawCallee: b.Callee, caller: c.Caller, flags: c.Flags & (FlagWhite | FlagInbound),
	}
	if name, ok := strings.CutPrefix(c.Ingress, core.PhonePrefix); ok {
		d.phone = s.directory.FindPhone(name)
	}
	if d.phone != nil {
		d.ingress = d.phone.Ingress()
	} else if c.Ingress == "" { // an originated call without a mapping gateway
		d.ingress = &directory.MappingGateway{Account: c.Account}
	}
	callee, err := number.Normalise(b.Callee)
	if err == nil {
		d.callee, err = callee.Whole(nil) // reject a local number, whose digits could be misread as a global number
	}
	d.givenCaller, d.givenCallee = c.givenCaller(), d.callee
	switch {
	case d.account == nil || d.ingress == nil:
		d.refuse(core.UnknownSource, "ingress %q or its account is gone", c.Ingress)
	case err != nil || d.callee == "":
		d.refuse(core.BadNumber, "callee %q", b.Callee)
	}
}

// diversion decides whether a call may be redirected to another number, and over which gateways.
func (s *admission) diversion(c *Call, b *DivertCall) *decision {
	d := &s.decision
	s.beginDiversion(d, c, b)
	s.checkWhite(d) // FlagWhite may have been set because of the previous callee
	d.run(&StartCall{Answers: b.Answers}, s.applyLookups, s.checkDiverted, s.checkBlacklist, s.checkDestination, s.checkPrice, s.checkAgents, s.checkFraud)
	if d.code != core.OK {
		return d
	}
	for _, length := range [...]time.Duration{time.Second, time.Minute, time.Hour} {
		cheaper := func(next, now billing.Share) bool { return next.Rate.Cost(length) <= now.Rate.Cost(length) }
		if d.price.Rate.Cost(length) > c.Rate.Cost(length) || !d.free && !slices.EqualFunc(d.agents, c.Agents, cheaper) {
			d.refuse(core.CalleeForbidden, "%q costs more than %q, which the caller has dialled", d.callee, c.Callee)
			return d
		}
	}
	d.price.Rate, d.agents = c.Rate, c.Agents // a gateway's allowed cost depends on what the caller actually pays
	s.findRoutes(d, nil)
	return d
}

func (s *admission) checkDiverted(d *decision, _ *StartCall) {
	if s.checkGatewayNumbers(&d.ingress.Rules, s.directory.TimeRule(d.ingress.TimeRules), d, d.givenCaller, d.callee) != route.Usable {
		d.refuse(core.CalleeForbidden, "callee %q by gateway %q", d.callee, d.ingress.ID)
	}
}
