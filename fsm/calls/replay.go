package calls

import (
	"time"

	"tandem/fsm/core"
	"tandem/fsm/fraud"
	"tandem/fsm/lists"
	"tandem/fsm/number"
)

// BlacklistReplay simulates the dynamic blacklist on past calls with the given parameters. It treats gateways that have
// their own blacklist like all other gateways.
type BlacklistReplay struct {
	Params   core.Params
	attempts []fraud.PastAttempt
}

// Add adds a CDR to the simulation, unless the blacklist does not count such a call.
func (b *BlacklistReplay) Add(s *State, r *CDR) {
	given, _ := number.Normalise(r.RawCaller) // an invalid number is not counted
	exempt := s.lists.Listed(lists.EmergencyList, r.Callee) || s.lists.Listed(lists.Whitelist, r.Callee) ||
		s.lists.EitherListed(lists.Whitelist, given.Digits, r.Caller)
	if exempt || r.Ingress == "" || r.Amends != 0 {
		return
	}
	a := fraud.PastAttempt{
		Start: int64(r.Started), End: int64(r.Ended), Caller: given.Digits, Callee: r.Callee,
		Routed: r.Egress != "", Answered: r.Answered != 0, RangOut: rangOut(r.Ringing, r.Reason),
	}
	if !b.Params.CrossAccount {
		a.Account = r.Account
	}
	b.attempts = append(b.attempts, a)
}

// Listings returns the numbers that would have been blocked.
func (b *BlacklistReplay) Listings() []fraud.Listing {
	p := &b.Params
	rule := func(list fraud.BlacklistKind, limit uint32, within, lasts time.Duration) fraud.ListRule {
		return fraud.ListRule{List: uint8(list), Rule: fraud.Rule{Limit: limit, Within: within}, Lasts: lasts}
	}
	return fraud.Blacklist{
		Malicious:  rule(fraud.Malicious, p.MaliciousLimit, p.MaliciousWindow, p.MaliciousExpire),
		NoAnswer:   rule(fraud.NoAnswer, p.NoAnswerLimit, p.NoAnswerWindow, p.NoAnswerExpire),
		Concurrent: rule(fraud.Concurrent, p.ConcurrentLimit, 0, p.ConcurrentExpire),
	}.Replay(b.attempts)
}
