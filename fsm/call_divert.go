package fsm

import (
	"slices"
	"strings"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/number"
	"tandem/fsm/route"
)

// DivertCall asks for gateways to the number that one of them has named in place of the
// one that it was sent (a 302). The call has to be one that nobody has answered.
type DivertCall struct {
	Call      CallID
	Epoch     Epoch
	Candidate uint8 // that has redirected it: those behind it are given up
	Callee    string
	Answers   []LookupAnswer // as in [StartCall]
}

func (b *DivertCall) fields(c *wire.Codec) {
	callID(c, &b.Call)
	wire.Uint(c, &b.Epoch)
	c.U8(&b.Candidate)
	raw(c, &b.Callee)
	x := c.Extra()
	wire.AddSlice(&x, 1, &b.Answers, maxLookups, each[LookupAnswer])
	x.End()
}

// Kind returns [KindDivertCall].
func (*DivertCall) Kind() Kind { return KindDivertCall }

// divertCall plans a call anew for another number. What forbids a number to the caller forbids
// this one. The caller pays for the number that was dialled, knowing no other price: so the
// new number may not be dearer, nor cost us more than the caller pays.
func (s *State) divertCall(b *DivertCall) Result {
	c, r := s.hunting(b.Call, b.Epoch, b.Candidate)
	if c == nil {
		return r
	}
	if b.Candidate < c.Candidate {
		return invalid("candidate", "%d of %d", b.Candidate, len(c.Candidates))
	}
	d := s.diversion(c, b)
	if d.code != OK {
		return refuse(d.code, d.detail)
	}
	kept := c.Candidates[:b.Candidate+1] // legs are named by their places
	room := min(maxCandidates-len(kept), len(d.routes))
	if room <= 0 {
		return refuse(NoRoute, "the call has been sent on too often")
	}
	c = s.calls.edit(b.Call)
	c.Candidates = append(slices.Clone(kept), d.routes[:room]...)
	if c.Rating.Number != "" {
		c.Rating.Diverted, c.Rating.DivertedAt = d.routed(), uint8(len(kept))
	}
	c.Ported = d.ported
	return Result{Plan: c.plan()}
}

// Questions returns what the servers of lookups have to be asked about the new number.
func (b *DivertCall) Questions(s *State) []Question {
	c := s.calls.get(b.Call)
	if c == nil {
		return nil
	}
	var d decision
	s.beginDiversion(&d, c, b)
	return s.questionsOf(&d)
}

// beginDiversion fills a decision with the payer of a call and its new number. It only reads the state.
func (s *State) beginDiversion(d *decision, c *Call, b *DivertCall) {
	*d = decision{
		call: c.ID, node: c.Owner, account: s.accounts.get(c.Account), ingress: s.mappings.get(c.Ingress),
		rawCaller: c.RawCaller, rawCallee: b.Callee, caller: c.Caller, flags: c.Flags & (FlagWhite | FlagInbound),
	}
	if name, ok := strings.CutPrefix(c.Ingress, phonePrefix); ok {
		d.phone = s.phones.get(name)
	}
	if d.phone != nil {
		d.ingress = d.phone.ingress()
	} else if c.Ingress == "" { // placed by an order
		d.ingress = &MappingGateway{Account: c.Account}
	}
	callee, err := number.Normalise(b.Callee)
	if err == nil {
		d.callee, err = callee.Whole(nil) // local to a place: not the number with the same digits
	}
	d.givenCaller, d.givenCallee = c.givenCaller(), d.callee
	switch {
	case d.account == nil || d.ingress == nil:
		d.refuse(UnknownSource, "ingress %q or its account is gone", c.Ingress)
	case err != nil || d.callee == "":
		d.refuse(BadNumber, "callee %q", b.Callee)
	}
}

// diversion decides whether the caller of a call may reach another number, and how.
func (s *State) diversion(c *Call, b *DivertCall) *decision {
	d := &s.decision
	s.beginDiversion(d, c, b)
	s.checkWhite(d) // the white list may have had the former callee
	d.run(&StartCall{Answers: b.Answers}, s.applyLookups, s.checkDiverted, s.checkBlacklist, s.checkDestination, s.checkPrice, s.checkAgents, s.checkFraud)
	if d.code != OK {
		return d
	}
	for _, length := range [...]time.Duration{time.Second, time.Minute, time.Hour} {
		cheaper := func(next, now Share) bool { return next.Rate.Cost(length) <= now.Rate.Cost(length) }
		if d.price.rate.Cost(length) > c.Rate.Cost(length) || !d.free && !slices.EqualFunc(d.agents, c.Agents, cheaper) {
			d.refuse(CalleeForbidden, "%q costs more than %q, which the caller has dialled", d.callee, c.Callee)
			return d
		}
	}
	d.price.rate, d.agents = c.Rate, c.Agents // what a gateway may cost follows from what the caller pays
	s.findRoutes(d, nil)
	return d
}

func (s *State) checkDiverted(d *decision, _ *StartCall) {
	if s.checkGatewayNumbers(&d.ingress.Rules, s.timeRule(d.ingress.TimeRules), d, d.givenCaller, d.callee) != route.Usable {
		d.refuse(CalleeForbidden, "callee %q by gateway %q", d.callee, d.ingress.ID)
	}
}
