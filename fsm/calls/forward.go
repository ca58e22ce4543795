package calls

import (
	"cmp"
	"iter"
	"slices"
	"strings"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/directory"
)

// A forwarded call consists of two calls (see the package comment). For each forwarding target, the original call
// sends an INVITE back to the switch itself. That INVITE starts a second call, which goes through all the usual checks
// and is charged to the account of the forwarding phone.

// These limits stop forwarding loops that pass through a carrier, which removes the forwarding history from the call.
// They count the unanswered calls that one phone is forwarding to one number. maxSameForwards is the limit for calls
// from the same caller, and maxRingingForwards is the limit for all callers together.
const maxSameForwards, maxRingingForwards = 3, 50

// maxChain is the highest number of calls that can follow the original call in one chain. Each forwarding starts one
// call, and reaching a DID and its phone can start two more.
const maxChain = 3 * (directory.MaxForwardings + 1)

// forward handles a call that is forwarded without ringing the phone. It routes the call to the phone's forwarding
// targets, or rejects the call.
func (d *decision) forward(p *directory.Phone, why directory.ForwardReason) {
	switch d.routes = forwardings(p.Forwarding(d.call, why, p.Targets(why)), d.caller); {
	case len(d.routes) > 0:
	case why == directory.ForwardOffline:
		d.refuse(core.CalleeOffline, "phone %s is not registered", p.Number)
	case why == directory.ForwardUndisturbed:
		d.refuse(core.CalleeBusy, "phone %s is set to do not disturb", p.Number)
	default:
		d.refuse(core.CalleeBusy, "phone %s has reached its call limit (%d concurrent calls)", p.Number, p.LiveIn+p.LiveOut)
	}
}

func forwardings(targets iter.Seq2[string, *directory.Egress], caller string) (all []Candidate) {
	for target, route := range targets {
		all = append(all, Candidate{Egress: route, Caller: caller, Callee: target})
	}
	return all
}

// forwardLater forwards a call that a phone did not take, by adding its forwarding targets to the candidates. If those
// targets have already been rung in parallel and none answered, it adds voicemail instead.
func (s *State) forwardLater(tx *core.Tx, c *Call, b *DivertCall) Result {
	first, last := len(c.Candidates), c.Candidates[len(c.Candidates)-1]
	p := s.directory.FindPhone(last.Phone)
	if p == nil || last.Contact == "" && !last.Forwards {
		return refuse(core.Conflict, "the call cannot be forwarded, because it is not ringing at a registered phone")
	}
	why, targets := b.Why, p.Targets(b.Why)
	if last.Together {
		why, targets = last.Forward, []string{directory.Voicemail}
	} else if why == directory.ForwardDeflected {
		targets = []string{b.Callee}
	}
	if len(targets) == 0 || first == maxCandidates {
		return refuse(core.NoRoute, "the call cannot be forwarded: either the phone has no target for this type of forwarding, or the call has reached its limit of routes")
	}
	c = s.live.Edit(c.ID)
	c.Candidates = slices.Concat(c.Candidates, forwardings(p.Forwarding(c.ID, why, targets[:min(len(targets), maxCandidates-first)]), c.Caller))
	for i := first; i < len(c.Candidates) && c.DID != ""; i++ { // the DID's supplier earns whichever route answers
		k := &c.Candidates[i]
		k.Carrier = last.Carrier
		last.Egress, last.Caller, last.Callee = k.Egress, k.Caller, k.Callee
		*k = last
	}
	s.ix.carriers.add(c.Candidates[first:])
	s.tryCandidate(tx, c, uint8(first), nil)
	c.State, c.DialogB = CallStarting, nil // a new owner resumes at the first target
	return Result{Plan: c.Plan()}
}

// Awaits reports whether the given forwarding target (a candidate index) may still answer the call, or has answered it.
func (c *Call) Awaits(target uint8) bool {
	if c.State == CallAnswered {
		return c.Candidate == target
	}
	return int(target) < len(c.Candidates) && !c.Candidates[target].Superseded(c.Candidates[len(c.Candidates)-1].Egress)
}

// original returns the first call in the forwarding chain of c, or nil if any call in that chain has ended.
func (s *State) original(c *Call) *Call {
	for i := 0; c != nil && c.Forwarded != (core.CallID{}) && i <= maxChain; i++ {
		c = s.live.Get(c.Forwarded)
	}
	return c
}

// claimCaller reports whether a call may be answered. A forwarded call may be answered only while the original caller
// is still waiting. If several forwarding targets ring at once, only the first to answer is accepted and charged. It is
// recorded in Call.Winner. If it hangs up, another target may answer. If that target has itself forwarded the call,
// Call.Winner is updated at each step as the answer travels back to the caller.
func (s *State) claimCaller(c *Call) bool {
	answered := c.ID
	var won []core.CallID
	for i := 0; c.Forwarded != (core.CallID{}) && i <= maxChain; i++ {
		from := s.live.Get(c.Forwarded)
		if from == nil || !from.Awaits(c.Target) {
			return false
		}
		if from.State != CallAnswered && from.Candidates[c.Target].Together {
			if winner := s.live.Get(from.Winner); winner != nil && winner.Forwarded != answered {
				return false
			}
			won = append(won, from.ID)
		}
		c = from
	}
	for _, id := range won {
		s.live.Edit(id).Winner = answered
	}
	return true
}

// requestHop builds the request for an INVITE that the switch has sent to itself. The payer and the numbers come from the
// record of the waiting call, and not from the INVITE.
func (s *admission) requestHop(tx *core.Tx, b *StartCall, node core.NodeID) *decision {
	d, c := s.begin(tx, KindForward, b, node), s.calls.live.Get(b.Forwarded)
	if s.calls.original(c) == nil || c.State == CallAnswered || int(b.Target) >= len(c.Candidates) || c.Candidates[b.Target].Forward == "" {
		d.refuse(core.NoRoute, "the forwarded call has ended")
		return d
	}
	k := &c.Candidates[b.Target]
	d.waiting, d.rawCaller, d.withheld, d.forwarders = c, c.RawCaller, b.Identity.Private || c.Withheld, c.Forwarders
	if k.Hop != 0 {
		s.requestDIDHop(d, c, k)
	} else {
		s.requestForwarding(d, k)
	}
	if d.forwarder != "" {
		d.forwarders = append(slices.Clip(c.Forwarders), d.forwarder)
	}
	d.profile = new(directory.ForwardingProfile(c.Profile.NoTranscoding))
	d.identity.Verdict, d.identity.Forwardable = c.Identity.Value().Verdict, c.Identity.Value().Forwardable
	d.inheritCaller(c)
	d.addShownCallers()
	// The rules of another customer's device must not decide where this payer may forward its calls.
	if first := s.calls.original(c); first.Kinds&KindDID != 0 || first.Account == d.accountID() {
		d.entry = cmp.Or(first.ownMappingGateway(), first.Entry)
	}
	if d.code == core.OK && !d.is(KindVoicemail) {
		s.checkChain(d, c)
	}
	return d
}

// requestForwarding completes the request for a call that a phone forwards to the target k.
func (s *admission) requestForwarding(d *decision, k *Candidate) {
	g, p := s.directory.Device(k.Gateway)
	if p == nil {
		d.refuse(core.NoRoute, "the forwarding phone has been deleted")
		return
	}
	s.setDevice(d, g, p)
	d.rawCallee, d.profile = k.Callee, &s.noProfile
	if k.Callee == directory.Voicemail && len(p.VoicemailTo) > 0 {
		d.setKinds(KindVoicemail | KindOnNet)
		d.setCallee(p.Number)
		d.forwarders = []string{p.Number}
		return
	}
	d.forwarder = p.Number
	s.readNumbers(d)
}

// checkChain rejects a call that follows the call c if the chain of forwardings has a loop or is too long.
func (s *admission) checkChain(d *decision, c *Call) {
	switch first := s.calls.original(c); {
	case slices.Contains(c.Forwarders, d.forwarder) || len(d.forwarders) > directory.MaxForwardings:
		d.refuse(core.Looping, "forwarding loop: the call has been forwarded by %s", strings.Join(d.forwarders, ", "))
	case first.ForwardedCalls >= directory.MaxForwardedCalls:
		d.refuse(core.Looping, "the call has already been forwarded to %d numbers", first.ForwardedCalls)
	}
}

// checkForwarding rejects a forwarded call that loops back to us through a carrier repeatedly. It also rejects
// forwarding to an emergency number, because emergency calls bypass all checks.
func (s *admission) checkForwarding(d *decision) {
	if !d.is(KindForward) {
		return
	}
	same, all := 0, 0
	for id := range s.calls.ix.waiting[loopKey(d.callee)] {
		if c := s.calls.live.Get(id); len(c.Forwarders) > 0 && c.MappingGateway == d.mappingGateway {
			if all++; loopKey(c.Caller) == loopKey(d.caller) {
				same++
			}
		}
	}
	if d.is(KindEmergency) {
		d.refuse(core.CalleeForbidden, "calls cannot be forwarded to the emergency number %q", d.callee)
	} else if same >= maxSameForwards || all >= maxRingingForwards {
		d.refuse(core.Looping, "forwarding loop: %s is already forwarding %d unanswered calls to %q", d.forwarder, all, d.callee)
	}
}

// ServiceVoicemail is the service that records a message for the phone whose number is the call's callee.
const ServiceVoicemail = "voicemail"

// longestVoicemailCall limits a call to voicemail. It is enough for the longest greeting plus the longest message.
const longestVoicemailCall = 4 * time.Minute
