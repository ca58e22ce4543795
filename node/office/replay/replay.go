// Package replay shows what other blacklist settings or other rates would have done to past calls. It only reads the
// state and the CDRs, and never blocks a number or charges a call.
//
// Set the parameters of a [Blacklist], pass each CDR to [Blacklist.Add], and then call [Blacklist.Listings]. To price
// calls again, select them with a [Traffic].
package replay

import (
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/fraud"
	"tandem/fsm/lists"
	"tandem/fsm/number"
)

// Blacklist simulates what the dynamic blacklist would have done to past calls, with the settings in Params. The
// simulation does not give special treatment to gateways that have their own blacklist.
type Blacklist struct {
	Params   core.Params
	attempts []fraud.PastAttempt
}

// Add feeds a past call into the blacklist simulation, unless the call is exempt, such as an emergency call.
func (b *Blacklist) Add(s *fsm.State, r *calls.CDR) {
	given, _ := number.Normalise(r.RawCaller) // an invalid number is not counted
	callee := r.Destination().Callee()
	if r.Emergency || s.Lists.Emergency(callee) || r.MappingGateway == "" || r.Amends != 0 {
		return
	}
	a := fraud.PastAttempt{
		Start: int64(r.Started), End: int64(r.Ended), Routed: r.RoutingGateway != "", Answered: r.Answered != 0, RangOut: calls.RangOut(r.Ringing, r.Reason),
	}
	caller := number.Received(given.Digits)
	if caller.Rewrite(r.Caller); !s.Lists.Lifted(&caller, given.Digits) {
		a.Caller = number.Identity(given.Digits, r.Caller)
	}
	if !s.Lists.Listed(lists.Whitelist, callee) && s.DIDs.Find(callee) == nil && s.Directory.CalledPhone(callee) == nil {
		a.Callee = callee
	}
	if !b.Params.CrossAccount {
		a.Account = r.Account
	}
	b.attempts = append(b.attempts, a)
}

// Listings returns the numbers that the blacklist settings under test would have blocked in the replayed calls.
func (b *Blacklist) Listings() []fraud.Listing {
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
