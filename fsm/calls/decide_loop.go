package calls

import (
	"slices"

	"tandem/fsm/core"
	"tandem/fsm/number"
)

// A partner that sends a call back as a new call may reset Max-Forwards and the Call-ID, so nothing in the INVITE shows
// the loop. Loops are therefore detected from the live calls: each round adds a waiting (unanswered) call to the same
// number. Numbers are compared by their last digits, because each round may change their prefixes.
const (
	loopDigits = 7
	// maxReturns limits how many unanswered calls to one number may be routed back to the peer that sent them.
	maxReturns = 3
	// maxEchoes limits the number of echoes on one mapping gateway. An echo is an unanswered call that has the same
	// caller and callee as an earlier call on another mapping gateway. The limit ends loops in which we send a call to
	// one address and it comes back from a different address.
	maxEchoes = 6
	// maxWaiting turns off loop detection for a number that has more than this many unanswered calls. A loop would have
	// been stopped much earlier, so that many calls indicate a mass calling event.
	maxWaiting = 256
	// emergencyRounds is the factor by which the loop detection limits are raised for emergency calls.
	emergencyRounds = 5
)

// loopKey returns the last digits of a number, by which loop detection compares callees.
func loopKey(n string) string {
	n = number.Bare(n)
	return n[max(len(n)-loopDigits, 0):]
}

// checkLoop rejects a call that has passed through this switch several times already.
func (s *admission) checkLoop(d *decision) {
	waiting := s.calls.ix.waiting[loopKey(d.callee)]
	if !d.is(KindTrunk|KindPhone) || len(waiting) < maxReturns || len(waiting) > maxWaiting {
		return
	}
	if s.calls.ix.from[d.mappingGateway] < maxReturns { // each round of a loop adds a call from this device
		return
	}
	caller, returns, rounds := loopKey(d.numbers.Caller.Received), 0, 1
	var echoes []core.Time // start times of the calls that repeat this caller and callee
	var original core.Time // when the first call of another mapping gateway started
	for id := range waiting {
		c := s.calls.live.Get(id)
		same := caller != "" && (caller == loopKey(c.givenCaller()) || caller == loopKey(c.candidate().Caller))
		if c.MappingGateway != d.mappingGateway {
			if same && (original == 0 || c.Started < original) {
				original = c.Started
			}
			continue
		}
		// An earlier call that is already ringing has probably reached a real subscriber, such as a busy hotline. Count
		// it as evidence of a routing loop only if its caller is the same as the new call's.
		if (same || c.State == CallStarting) && s.sentTo(c, d.start) {
			returns++
		}
		if same && c.State == CallStarting {
			echoes = append(echoes, c.Started)
		}
	}
	if d.is(KindEmergency) {
		rounds = emergencyRounds
	}
	if returns >= maxReturns*rounds || len(echoes) >= maxEchoes*rounds && original != 0 && original <= slices.Min(echoes) {
		d.refuse(core.Looping, "routing loop: the call to %q keeps coming back through gateway %q", d.callee, d.mappingGateway)
	}
}

// sentTo reports whether a new INVITE comes from one of the gateways that the existing call c may be routed to.
func (s *admission) sentTo(c *Call, b *StartCall) bool {
	// Over UDP, the port distinguishes two peers on one host. A TCP or TLS connection may come from any port.
	isSource := func(a core.Addr) bool {
		return a.IP == b.Source.IP && (a.Port == b.Source.Port || b.SourceVia != "udp")
	}
	return slices.ContainsFunc(c.Candidates, func(k Candidate) bool {
		g := s.directory.FindRoutingGateway(k.Gateway)
		return slices.ContainsFunc(k.Addrs, isSource) || g != nil && core.AnyContains(g.Sources, b.Source)
	})
}
