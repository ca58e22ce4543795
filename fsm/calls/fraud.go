package calls

import (
	"slices"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/fraud"
)

// RecountCallers counts all live calls for the dynamic blacklist, after its counters have been reset.
func (s *State) RecountCallers(tx *core.Tx) {
	s.live.Each(func(_ core.CallID, c *Call) { s.watchStart(tx, c) })
}

// uncounted holds the flags that keep the dynamic blacklist from counting a call against its caller.
const uncounted = FlagEmergency | FlagWhite | FlagUncounted

// watchStart counts a live call towards its caller's limit of concurrent calls.
func (s *State) watchStart(tx *core.Tx, c *Call) {
	if c.Flags&uncounted == 0 {
		s.fraud.CountLive(tx, c.Account, c.givenCaller())
	}
}

// watchEnd undoes watchStart when a call ends. It also tells the dynamic blacklist whether the callee answered or let
// the call ring out.
func (s *State) watchEnd(tx *core.Tx, c *Call, e ending) {
	if c.Flags&uncounted == 0 {
		s.fraud.UncountLive(tx, c.Account, c.givenCaller())
	}
	if c.Flags&(FlagEmergency|FlagWhite) == 0 && (c.Answered != 0 || rangOut(c.Ringing, e.reason)) {
		s.fraud.CountAnswer(tx, fraud.Attempt{Account: c.Account, Caller: c.Caller, Callee: c.Callee, Node: e.node}, c.gateway(), c.Answered != 0)
	}
}

// rangOut reports whether an unanswered call counts against its callee. The call must have rung, because a 480 without
// ringing reflects on the carrier rather than the callee.
func rangOut(ringing core.Time, reason core.EndReason) bool {
	return ringing != 0 && (reason == core.EndCanceled || reason == core.EndTimeout || reason == core.EndNoAnswer)
}

// recordScreening applies the findings of checkFraud to the state: it opens incidents and updates the fraud counters.
func (s *State) recordScreening(tx *core.Tx, d *decision) {
	if d.account == nil {
		return
	}
	for _, b := range d.fraud.Breaches {
		s.enforce(tx, b, d.attempt())
	}
	switch d.code {
	case core.OK:
		s.fraud.CountStarted(tx, d.account.ID, d.fraud.Rules, d.callee)
	case core.FraudSuspected:
		s.fraud.CountRejected(tx, d.account.ID, d.fraud.RefusedBy)
	case core.BadNumber, core.CallerForbidden, core.CalleeForbidden, core.NoRate:
		s.fraud.CountInvalid(tx, d.attempt())
	}
}

// enforce opens an incident for a breach of a fraud rule. If the rule's action blocks calls, enforce also ends the live
// calls that the rule covers, because fraudulent calls often stay up for hours.
func (s *State) enforce(tx *core.Tx, b fraud.Breach, by fraud.Attempt) {
	var covered []core.CallID
	if r := b.Rule; r.Action.Blocks() {
		covered = slices.DeleteFunc(s.ix.paidBy.of(by.Account), func(id core.CallID) bool {
			c := s.live.Get(id)
			return c.Account != by.Account || c.Flags&FlagEmergency != 0 || r.Action == fraud.Block && !slices.Contains(c.FraudRules, r.ID)
		})
	}
	if !s.fraud.OpenIncident(tx, b, by, len(covered)) {
		return
	}
	refusal := core.FraudSuspected.Refusal()
	for _, id := range covered {
		s.EndCall(tx, &core.Command{Origin: core.Origin{Node: by.Node}}, &EndCall{
			Call: id, Epoch: s.live.Get(id).Epoch, How: EndDecision, By: core.ByServer,
			Reason: refusal.Reason, SIPStatus: refusal.Status, Q850: refusal.Q850, Detail: fraud.Detail(b.Rule.ID, b.Evidence),
		})
		s.orphanIfMoved(id)
	}
}

// screenTalk adds the fee that a live call has accrued since the last check to the counters of its fraud rules, and
// reports whether the call may continue. This detects fraud that uses only a few long calls, which exceed no limit
// except the spending limit.
func (s *State) screenTalk(tx *core.Tx, c *Call) bool {
	if len(c.FraudRules) == 0 {
		return true
	}
	counted := c.Screened
	c.Screened = c.Cover().Cost(min(s.env.Now.Sub(c.Answered), c.Granted))
	s.fraud.CountSpend(tx, c.Account, c.FraudRules, c.Screened-counted, func(b fraud.Breach) {
		s.enforce(tx, b, fraud.Attempt{Account: c.Account, Caller: c.givenCaller(), Callee: c.Callee, Node: c.Owner})
	})
	return s.live.Get(c.ID) != nil
}

// StoppedAsFraud reports whether a fraud rule rejected or ended the call.
func (r *CDR) StoppedAsFraud() bool {
	return r.Reason == core.EndBlocked && strings.HasPrefix(r.Detail, fraud.DetailPrefix)
}

// Watches reports whether a rule would have counted a past call. Calls that a fraud rule stopped are included, because
// they are the attack traffic that rules are tuned against.
func (s *State) Watches(r *fraud.FraudRule, c *CDR) bool {
	return (c.Egress != "" || c.StoppedAsFraud()) && c.Amends == 0 &&
		s.fraud.RuleCounts(r, fraud.Attempt{Account: c.Account, Callee: c.Callee, Routing: c.Ported.Routing}, c.Rate, c.Started)
}
