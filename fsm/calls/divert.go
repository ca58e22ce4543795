package calls

import (
	"cmp"
	"slices"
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
// pays. An emergency call is an exception; see keepDialledPrice.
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
	d := s.admission.decide(s.admission.requestRedirect(c, b))
	if d.code != core.OK {
		return refuse(d.code, d.detail)
	}
	// Earlier candidates keep their indexes, because Call-IDs and tags are derived from the index.
	kept := c.Candidates[:b.Candidate+1]
	room := min(maxCandidates-len(kept), len(d.routes))
	if room <= 0 {
		return refuse(core.NoRoute, "the call has been forwarded too many times")
	}
	for i := 0; c.Marked && i < room; i++ { // an emergency call has no Rating that could keep the new number
		d.routes[i].Translated = cmp.Or(d.routes[i].Translated, d.routed())
	}
	c = s.live.Edit(b.Call)
	s.ix.setCandidates(c, append(slices.Clone(kept), d.routes[:room]...))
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
	s.fraud.CountStarted(tx, fraud.Watch{Rules: added, Accounts: c.payerIDs(), Outside: c.outside()}, d.numbers.Callee.Number)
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
	return s.questions(s.env.Now, func(r *admission) *decision { return r.requestRedirect(c, b) })
}

// requestRedirect builds the request to route a live call to a new number, charged to the same account.
func (s *admission) requestRedirect(c *Call, b *DivertCall) *decision {
	d := s.begin(nil, KindRedirect, &StartCall{Call: c.ID, Caller: c.RawCaller, Callee: b.Callee, Answers: b.Answers}, c.Owner)
	if g, p := s.directory.Device(c.ownMappingGateway()); g != nil {
		s.setDevice(d, g, p)
	}
	d.before, d.account, d.entry, d.flags = c, s.ledger.FindAccount(c.Account), c.Entry, c.Flags&FlagInbound
	d.identity, d.shown = c.Identity.Value(), c.Rating.Shown
	d.inheritCaller(c)
	callee, err := number.Normalise(b.Callee)
	if err == nil {
		d.callee, err = callee.Whole(nil) // reject a local number, whose digits could be misread as a global number
	}
	switch d.setCallee(d.callee); {
	case d.account == nil || d.device == nil && c.ownMappingGateway() != "":
		d.refuse(core.UnknownSource, "mapping gateway %q or its account has been deleted", c.MappingGateway)
	case c.Kinds&incoming != 0: // nobody would pay for the outgoing call
		d.refuse(core.CalleeForbidden, "a call to a DID cannot be redirected to another number: forward the DID instead")
	case err != nil || d.callee == "":
		d.refuse(core.BadNumber, "callee %q is not a valid number", b.Callee)
	case c.Marked:
		s.findEmergency(d)
	}
	return d
}

// keepDialledPrice gives a redirected call the prices of the number that the caller has dialled, because they limit what
// a carrier may cost. It rejects the redirect if the new number costs more. An emergency call must get through although it
// often has no price, so the prices of the new number limit the carrier's cost instead.
func (s *admission) keepDialledPrice(d *decision) {
	if c := d.before; c != nil && !c.Marked {
		if d.costsMore(c.Rate, c.Resellers) {
			d.refuse(core.CalleeForbidden, "the call cannot be forwarded to %q, because that number costs more than the dialled number %q", d.callee, c.Callee)
		}
		d.price.Rate, d.resellers = c.Rate, slices.Clone(c.Resellers)
	}
}

// costsMore reports whether the payer or a reseller would pay more for the call than at the given rates.
func (d *decision) costsMore(rate billing.Rate, resellers []billing.Share) bool {
	return slices.ContainsFunc([]time.Duration{time.Second, time.Minute, time.Hour}, func(length time.Duration) bool {
		cheaper := func(next, now billing.Share) bool { return next.Rate.Cost(length) <= now.Rate.Cost(length) }
		return d.price.Rate.Cost(length) > rate.Cost(length) || !d.free && !slices.EqualFunc(d.resellers, resellers, cheaper)
	})
}
