package calls

import (
	"slices"
	"strings"
	"time"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/fraud"
	"tandem/fsm/number"
)

// DivertCall requests new candidates after a gateway has redirected the call to another number with a 302 response. The
// call must be unanswered.
type DivertCall struct {
	Call      core.CallID
	Epoch     core.Epoch
	Candidate uint8 // the candidate that redirected; later candidates are dropped
	Callee    string
	Answers   []directory.LookupAnswer // as in [StartCall]
	// Why is the reason why a phone did not take the call, such as busy. It selects which of the phone's forwarding
	// settings applies. It is set only if the call was routed to a phone.
	Why directory.ForwardReason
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
	wire.AddSlice(&x, 1, &b.Answers, directory.MaxLookups, core.WireEach[directory.LookupAnswer])
	wire.Add(&x, 190, (*string)(&b.Why), core.WireName)
	x.End()
}

// DivertCall routes a call again for a new number. The new number is subject to the same restrictions as a number that
// the caller dials. The caller does not know about the redirect, so it pays the price of the number that it dialled.
// The new number must therefore not have a higher selling price, and the carrier's cost must not exceed what the caller
// pays.
func (s *State) DivertCall(tx *core.Tx, b *DivertCall) Result {
	c, r := s.hunting(b.Call, b.Epoch, b.Candidate)
	if c == nil {
		return r
	}
	if b.Candidate < c.Candidate {
		return invalid("candidate", "route %d is invalid for a call with %d routes", b.Candidate, len(c.Candidates))
	}
	if b.Why != "" {
		return s.forwardLater(tx, c, b)
	}
	d := s.admission.diversion(c, b)
	if d.code != core.OK {
		return refuse(d.code, d.detail)
	}
	// Earlier candidates keep their indexes, because Call-IDs and tags are derived from the index.
	kept := c.Candidates[:b.Candidate+1]
	room := min(maxCandidates-len(kept), len(d.routes))
	if room <= 0 {
		return refuse(core.NoRoute, "the call has been forwarded too many times")
	}
	c = s.live.Edit(b.Call)
	c.Candidates = append(slices.Clone(kept), d.routes[:room]...)
	if c.Rating.Number != "" {
		c.Rating.Diverted, c.Rating.DivertedDialled, c.Rating.DivertedAt = d.routed(), d.callee, uint8(len(kept))
	}
	c.Ported, c.Identity = d.ported, d.identity.Stored()
	s.planRecording(c)
	s.watchDiverted(tx, c, d)
	return Result{Plan: c.Plan()}
}

// watchDiverted adds a redirected call to the counters of the fraud rules that apply to its new number.
func (s *State) watchDiverted(tx *core.Tx, c *Call, d *decision) {
	added := slices.DeleteFunc(d.fraud.Rules, func(rule string) bool { return slices.Contains(c.FraudRules, rule) })
	s.fraud.CountStarted(tx, added, c.payerIDs(), d.numbers.Callee.Number)
	s.ix.remove(c)
	c.FraudRules = slices.Concat(c.FraudRules, added[:min(len(added), fraud.MaxRules-len(c.FraudRules))])
	s.ix.add(c)
}

// Questions returns the lookup server queries that are needed to route the call to the number it is redirected to.
func (b *DivertCall) Questions(s *State) []directory.Question {
	c := s.live.Get(b.Call)
	if c == nil || b.Why != "" {
		return nil
	}
	var d decision
	r := s.admission.reader(s.env.Now)
	r.beginDiversion(&d, c, b)
	return r.questionsOf(&d)
}

// beginDiversion prepares to route a live call to a new number, charged to the same account. It changes no state.
func (s *admission) beginDiversion(d *decision, c *Call, b *DivertCall) {
	*d = decision{
		call: c.ID, node: c.Owner, account: s.ledger.FindAccount(c.Account), ingress: s.directory.FindMappingGateway(c.Ingress),
		rawCaller: c.RawCaller, rawCallee: b.Callee, caller: c.Caller, flags: c.Flags & FlagInbound, redirected: true,
		identity: c.Identity.Value(), origin: directory.Origin{Profile: &c.Profile, Account: c.Account, Diverted: true},
		shown: c.Rating.Shown,
	}
	if name, ok := strings.CutPrefix(c.Ingress, core.PhonePrefix); ok {
		d.phone = s.directory.FindPhone(name)
	}
	if d.phone != nil {
		d.ingress = d.phone.Ingress()
	} else if c.ownIngress() == "" { // an originated call without a mapping gateway, or a call that a DID forwards
		d.ingress = &directory.MappingGateway{Account: c.Account}
	}
	callee, err := number.Normalise(b.Callee)
	if err == nil {
		d.callee, err = callee.Whole(nil) // reject a local number, whose digits could be misread as a global number
	}
	switch {
	case d.account == nil || d.ingress == nil:
		d.refuse(core.UnknownSource, "mapping gateway %q or its account has been deleted", c.Ingress)
	case c.DID != "": // nobody would pay for the outgoing call
		d.refuse(core.CalleeForbidden, "a call to a DID cannot be redirected to another number: forward the DID instead")
	case err != nil || d.callee == "":
		d.refuse(core.BadNumber, "callee %q is not a valid number", b.Callee)
	default:
		// The carrier that redirects the call supplies the new callee number. That number must not be rewritten by the
		// mapping gateway's dial plans, so apply them only to the caller number.
		d.numbers.Caller = number.Received(c.givenCaller())
		s.rewrite(d, &d.numbers)
		d.numbers.Caller.Rewrite(c.Caller)
		d.numbers.Callee = number.Received(d.callee)
		s.findPhones(d)
		s.checkWhite(d)
	}
}

// diversion decides whether a call may be redirected to another number, and over which gateways.
func (s *admission) diversion(c *Call, b *DivertCall) *decision {
	d := &s.decision
	s.beginDiversion(d, c, b)
	d.run(&StartCall{Answers: b.Answers}, s.applyLookups, s.checkIngressRules, s.findDID, s.checkBlacklist, s.checkDestination,
		s.checkPrice, s.checkAgents, s.checkFraud)
	if d.code == core.OK && d.access.Found { // the call may have no caller, and the caller has not chosen the service
		d.refuse(core.NoRoute, "the call cannot be redirected to the access number %q", d.callee)
	}
	if d.code != core.OK {
		return d
	}
	for _, length := range [...]time.Duration{time.Second, time.Minute, time.Hour} {
		cheaper := func(next, now billing.Share) bool { return next.Rate.Cost(length) <= now.Rate.Cost(length) }
		if d.price.Rate.Cost(length) > c.Rate.Cost(length) || !d.free && !slices.EqualFunc(d.agents, c.Agents, cheaper) {
			d.refuse(core.CalleeForbidden, "the call cannot be forwarded to %q, because that number costs more than the dialled number %q", d.callee, c.Callee)
			return d
		}
	}
	d.price.Rate, d.agents = c.Rate, c.Agents // a gateway's allowed cost depends on what the caller actually pays
	d.run(nil, s.findRoutes, s.checkSentFraud)
	return d
}
