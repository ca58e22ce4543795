package calls

import (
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
	exempt := s.lists.Listed(lists.EmergencyList, r.Callee) || s.lists.Listed(lists.Whitelist, r.Callee) || s.lists.EitherListed(lists.Whitelist, given.Digits, r.Caller)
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
	return fraud.Blacklist{
		Malicious:  fraud.ListRule{List: uint8(fraud.Malicious), Rule: fraud.Rule{Limit: p.MaliciousLimit, Within: p.MaliciousWindow}, Lasts: p.MaliciousExpire},
		NoAnswer:   fraud.ListRule{List: uint8(fraud.NoAnswer), Rule: fraud.Rule{Limit: p.NoAnswerLimit, Within: p.NoAnswerWindow}, Lasts: p.NoAnswerExpire},
		Concurrent: fraud.ListRule{List: uint8(fraud.Concurrent), Rule: fraud.Rule{Limit: p.ConcurrentLimit}, Lasts: p.ConcurrentExpire},
	}.Replay(b.attempts)
}
