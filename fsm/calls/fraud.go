package calls

import (
	"slices"

	"tandem/fsm/core"
	"tandem/fsm/fraud"
)

// watchStart counts a live call towards its caller's limit of concurrent calls.
func (s *State) watchStart(tx *core.Tx, c *Call) {
	if c.Flags&FlagUncounted == 0 {
		s.fraud.CountLive(tx, c.callerAttempt())
	}
}

// watchEnd removes an ended call from its caller's count of concurrent calls. It also tells the dynamic blacklist
// whether the callee answered or let the call ring out. The signature of a call that never reached the callee may be
// used again.
func (s *State) watchEnd(tx *core.Tx, c *Call, e ending) {
	if c.Flags&FlagUncounted == 0 {
		s.fraud.UncountLive(tx, c.callerAttempt())
	}
	if c.Ringing == 0 && c.Answered == 0 && e.reason != core.EndBusy && e.reason != core.EndRejected {
		s.stir.Release(tx, c.Identity)
	}
	if c.Flags&FlagWhite == 0 && c.Kinds.Applies(RuleCountNoAnswer) && (c.Answered != 0 || RangOut(c.Ringing, e.reason)) {
		s.fraud.CountAnswer(tx, c.attempt(e.node), c.gateway(), c.Answered != 0)
	}
}

// RangOut reports whether an unanswered call counts toward blacklisting its callee. The call must have rung, because a
// 480 without ringing indicates a problem with the carrier rather than the callee.
func RangOut(ringing core.Time, reason core.EndReason) bool {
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
		if len(d.fraud.Rules) > 0 {
			w := fraud.Watch{Rules: d.fraud.Rules, Accounts: payersOf(d.account.ID, d.resellers), Outside: d.outside()}
			s.fraud.CountStarted(tx, w, d.numbers.Callee.Number)
		}
	case core.FraudSuspected:
		s.fraud.CountRejected(tx, fraud.WatchKey{Rule: d.fraud.RefusedBy, Account: d.fraud.Account, Outside: d.outside()})
	case core.BadNumber, core.CallerForbidden, core.CalleeForbidden, core.NoRate:
		if d.applies(RuleCountInvalid) {
			s.fraud.CountInvalid(tx, d.attempt())
		}
	}
}

// enforce opens an incident for a breach of a fraud rule. If the rule's action blocks calls, enforce also ends the live
// calls that the rule covers, because fraudulent calls often stay up for hours.
func (s *State) enforce(tx *core.Tx, b fraud.Breach, by fraud.Attempt) {
	if !s.fraud.OpenIncident(tx, b, by) || !b.Rule.Action.Blocks() {
		return
	}
	refusal := core.FraudSuspected.Refusal()
	s.orderHangUp(tx, hangUp{
		Incident: fraud.WatchKey{Rule: b.Rule.ID, Account: b.Account, Outside: by.Outside},
		Capped:   b.Capped, Others: b.Rule.ActionFor(by) != fraud.Block, Node: by.Node,
		End: EndCall{Reason: refusal.Reason, SIPStatus: refusal.Status, Q850: refusal.Q850, Detail: fraud.Detail(b.Rule.ID, b.Evidence)},
	})
}

// screenTalk adds the amount that a live call has spent since the last check to the counters of its fraud rules, and
// reports whether the call may continue. The rules' sliding windows therefore include calls that are still in progress.
func (s *State) screenTalk(tx *core.Tx, c *Call) bool {
	if len(c.FraudRules) == 0 {
		return true
	}
	counted := c.Screened
	s.charger.expose(c, max(counted, s.charger.exposure(c, c.prepaid(), min(s.env.Now.Sub(c.Answered), c.Granted))))
	s.fraud.CountSpend(tx, c.watch(), c.Screened-counted, func(b fraud.Breach) {
		s.enforce(tx, b, c.attempt(c.Owner))
	})
	return s.live.Get(c.ID) != nil
}

// Watches replays a CDR against a fraud rule. It returns the accounts (customer and resellers) whose counters the call
// would have increased. Calls that were stopped as fraud are included, so that rules can be tuned on past attacks.
func (s *State) Watches(r *fraud.FraudRule, c *CDR) (accounts []string) {
	if c.RoutingGateway == "" && !c.StoppedAsFraud() || c.Amends != 0 || c.Emergency {
		return nil
	}
	f, routing := s.lists.Received(c.Destination().Callee()), s.lists.Received(c.Destination().Routed())
	if c.SentCallee != "" {
		f.Send(c.SentCallee, "")
	}
	a := fraud.Attempt{Callee: f.Number, Forms: s.admission.watchedForms(&f), Identity: c.Identity.Value().Grade()}
	a.OnNet = s.dids.Find(f.Received) != nil || s.directory.CalledPhone(f.Received) != nil
	if len(a.Forms) > 0 && c.Ported.Routing != "" {
		a.Forms = slices.AppendSeq(a.Forms, routing.All())
	}
	return slices.DeleteFunc(payersOf(c.Account, c.Resellers), func(payer string) bool {
		a.Account = payer
		return !s.fraud.RuleCounts(r, a, highestRate(c.Rate, c.Resellers), c.Started)
	})
}
