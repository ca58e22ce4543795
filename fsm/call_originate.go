package fsm

import (
	"cmp"
	"strings"
	"time"

	"tandem/fsm/route"
)

// LongestPlayback limits the total length of a playback, including repetitions. After a longer gap in a party's stream,
// SRTP could not tell whether the sequence number has wrapped (RFC 3711 section 3.3.1).
const LongestPlayback = 10 * time.Minute

func (b *Originate) apply(s *State, by NodeID) Result {
	playback, r := s.schedulePlayback(b.Playback)
	if r.Code != OK {
		return r
	}
	if playback.To == LegA {
		return invalid("to", "the call has no caller")
	}
	a := s.addressToCallFrom(by)
	if a == nil {
		return refuse(Conflict, "no node that takes calls serves a service address")
	}
	first, second := b.dials()
	control := Control{Playback: playback}
	if second.Callee != "" {
		control.Next = *second
		if playback.HangUp {
			return invalid("play", "it cannot hang up a callback")
		}
		// Check the second call first, so that the first party is not called and charged for a callback that is certain
		// to be rejected.
		if d, _ := s.decideDial(second, a, true); d.code != OK {
			return refuse(d.code, clip("second call: "+d.detail))
		}
	}
	return s.dial(first, a, control)
}

// dials returns the two calls to place, each completed with defaults from the other.
func (b *Originate) dials() (first, second *Dial) {
	return b.First.following("", "", b.Second.Callee), b.Second.following(b.First.Account, b.First.Ingress, b.First.Callee)
}

// Questions returns the queries that must be sent to lookup servers for each of the two calls.
func (b *Originate) Questions(s *State, at Time) (first, second []Question) {
	one, two := b.dials()
	return s.dialQuestions(one, at), s.dialQuestions(two, at)
}

func (s *State) dialQuestions(to *Dial, at Time) []Question {
	return s.questions(s.startOf(to), to, at)
}

// following returns a copy of d in which a missing payer and caller number are taken from the party that the call is
// placed for.
func (d Dial) following(account, ingress, number string) *Dial {
	if d.Account == "" {
		d.Account, d.Ingress = account, cmp.Or(d.Ingress, ingress)
	}
	d.Caller = cmp.Or(d.Caller, number)
	return &d
}

// addressToCallFrom picks the service address for an originated call, or returns nil if there is none. It prefers IPv4,
// which most gateways support, and then an address of the node that received the request.
func (s *State) addressToCallFrom(asked NodeID) (best *Address) {
	bestScore := 0
	for _, ip := range s.addresses.keys() {
		a := s.addresses.get(ip)
		if m := s.members.get(a.Owner); m == nil || !m.Up || m.Draining || a.Home == "" {
			continue
		}
		score := 1
		if !strings.Contains(ip, ":") {
			score += 2
		}
		if a.Owner == asked {
			score++
		}
		if score > bestScore {
			best, bestScore = a, score
		}
	}
	return best
}

// dial starts a call without a caller's leg on the node that owns the address from. The call passes the same checks as
// an incoming INVITE.
func (s *State) dial(to *Dial, from *Address, control Control) Result {
	d, start := s.decideDial(to, from, false)
	if d.code == NotFound { // an error in the order, not a customer's call attempt
		return refuse(d.code, d.detail)
	}
	r := s.carryOut(&Command{Origin: Origin{Node: from.Owner, Incarnation: from.Incarnation}}, start, d)
	if r.Code != OK {
		return r
	}
	c := s.calls.edit(start.Call)
	c.MediaMode, c.Profile = MediaMustOn, Profile{} // the caller's side is our own relay
	control.Vacant = LegA
	s.control(c.ID, func(k *Control) { *k = control })
	return Result{Call: start.Call}
}

// startOf returns a StartCall with the numbers of a Dial as its mapping gateway would send them in an INVITE, including
// the tech prefix.
func (s *State) startOf(to *Dial) *StartCall {
	start := &StartCall{Caller: to.Caller, Callee: to.Callee, Answers: to.Answers}
	if g := s.mappings.get(to.Ingress); g != nil && g.TechPrefix != "" {
		start.Callee = g.TechPrefix + strings.TrimPrefix(to.Callee, "+")
	}
	return start
}

func (s *State) decideDial(to *Dial, from *Address, dryRun bool) (*decision, *StartCall) {
	start := s.startOf(to)
	start.Call, start.ServiceAddr = s.newCallID(), from.IP
	s.decision = decision{call: start.Call, node: from.Owner, dryRun: dryRun, dial: to}
	return s.runDecision(start), start
}

// newCallID returns an unused call ID that is derived deterministically from the position in the log.
func (s *State) newCallID() CallID {
	for n := s.head.Calls; ; n++ {
		c := s.hasher.begin(byte(recordCall))
		c.Uint(&s.index)
		c.Int((*int64)(&s.now))
		c.Uint(&n)
		if id := CallID(s.hasher.sum().hash()); s.calls.get(id) == nil && s.ended.get(id) == nil {
			return id
		}
	}
}

// findPayer looks up the mapping gateway or phone that an order names. If the order names only an account, it uses an
// empty mapping gateway without rules. It rejects the call with NotFound if a named record does not exist.
func (s *State) findPayer(d *decision) {
	to := d.dial
	if number, ok := strings.CutPrefix(to.Ingress, phonePrefix); ok {
		d.phone = s.phones.get(number)
	}
	if d.phone != nil {
		d.ingress = d.phone.ingress()
	} else if d.ingress = s.mappings.get(to.Ingress); to.Ingress == "" {
		d.ingress = &MappingGateway{Account: to.Account}
	}
	switch a := s.accounts.get(to.Account); {
	case a == nil || a.Type == Vendor:
		d.refuse(NotFound, "client account %q is not there", to.Account)
	case d.ingress == nil || d.ingress.Account != to.Account:
		d.refuse(NotFound, "account %q has no ingress %q", to.Account, to.Ingress)
	case to.Gateway != "" && s.routings.get(to.Gateway) == nil:
		d.refuse(NotFound, "routing gateway %q is not there", to.Gateway)
	}
}

// throughGateway reports whether the call's order names a routing gateway. Such a call leaves through that gateway even
// if the callee is one of our phones.
func (d *decision) throughGateway() bool { return d.dial != nil && d.dial.Gateway != "" }

// routeThrough plans a test call through a specific gateway. The gateway may be disabled, be considered down, or have
// no prefix for the number. Its limits, number rules and prices still apply.
func (s *State) routeThrough(d *decision, g *RoutingGateway) {
	w := s.routingFor(d)
	if why := cmp.Or(s.limitReached(g, s.timeRule(g.TimeRules), nil), w.take(g, new(s.ix.out[g.ID]), w.quoteOne(g.Account))); why != route.Usable {
		d.refuse(NoRoute, "gateway %q does not take %q: %s", g.ID, d.callee, why)
		return
	}
	d.routes, d.standing = w.candidates([]route.Candidate{{Priority: g.Priority}}), w.standing
}

func (b *Play) apply(s *State, _ NodeID) Result {
	c, r := s.answeredCall(b.Call)
	if c == nil {
		return r
	}
	playback, r := s.schedulePlayback(b.Playback)
	switch k := c.Controlled(); {
	case r.Code != OK:
	case k.Playback.HangUp && k.Playback.Since == c.Started: // otherwise a test call could be prolonged indefinitely
		r = refuse(Conflict, "the call was placed to play a sound and end")
	case playback.Sound != "" && playback.To == k.Vacant:
		r = invalid("to", "the call has no such party")
	default:
		s.control(b.Call, func(k *Control) { k.Playback = playback })
	}
	return r
}

// schedulePlayback validates a playback that starts now and fills in its legs, start time and length.
func (s *State) schedulePlayback(p Playback) (Playback, Result) {
	length := time.Second
	switch sound := s.sounds.get(p.Sound); {
	case p.Sound == "":
		return Playback{}, Result{}
	case sound != nil:
		length = sound.Length()
	case p.Sound != SoundTone:
		return p, notFound(Subject{SubjectSound, p.Sound})
	}
	p.To, p.Since, p.Length = cmp.Or(p.To, bothLegs), s.now, length*time.Duration(max(p.Times, 1))
	if p.Length > LongestPlayback {
		return p, invalid("times", "%d times %s is longer than %s", p.Times, length, LongestPlayback)
	}
	return p, Result{}
}

// answeredCall returns a live, answered call that can accept call control orders, or nil and the rejection.
func (s *State) answeredCall(id CallID) (*Call, Result) {
	switch c := s.calls.get(id); {
	case c == nil:
		return nil, s.gone(id)
	case c.State != CallAnswered:
		return nil, refuse(Conflict, "the call is not answered yet")
	case c.Controlled().Deserted != 0:
		return nil, refuse(CallEnded, "the other party has hung up")
	default:
		return c, Result{}
	}
}
