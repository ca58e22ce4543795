package fsm

import (
	"fmt"

	"tandem/billing"
	"tandem/fsm/fraud"
)

// maxActivities limits the number of (customer, fraud rule) pairs that have counters, which take about 450 bytes each.
// For any further pair, only the limit on concurrent calls is enforced.
const maxActivities = 500_000

// invalidCallsRule is the rule name of the incidents that SS_CALLAUTH_INVALID_COUNT opens.
const invalidCallsRule = "invalid-calls"

// screening is the result of applying the fraud rules to a new call.
type screening struct {
	rules     []string // the rules that count the call
	breaches  []breach
	refusedBy string
}

type breach struct {
	rule     *FraudRule
	evidence string
}

// checkFraud applies the fraud rules in the order of their names.
func (s *State) checkFraud(d *decision, _ *StartCall) {
	if s.fraudRules.len()+s.incidents.len() == 0 || d.flags&FlagEmergency != 0 {
		return
	}
	if i := s.incidents.get(watchKey{invalidCallsRule, d.account.ID}); i != nil {
		d.suspect(i.Rule, i.Evidence)
		return
	}
	s.fraudRules.ranked().above(nil, func(id string) bool {
		if r := s.fraudRules.get(id); !r.Disabled && r.watchesAccount(d.account.ID) {
			s.screen(d, r)
		}
		return true
	})
}

func (s *State) screen(d *decision, r *FraudRule) {
	k := watchKey{r.ID, d.account.ID}
	watched := s.watchesCallee(r, d.callee, d.ported, d.price.rate)
	if i := s.incidents.get(k); i.Open(s.now) && (i.Action == fraud.BlockAccount || i.Action == fraud.Block && watched) {
		d.suspect(r.ID, i.Evidence)
		return
	}
	if !watched || !s.watchesAt(r, s.now) {
		return
	}
	if r.Action == fraud.Forbid {
		d.suspect(r.ID, fraud.Forbidden)
		return
	}
	d.fraud.rules = append(d.fraud.rules, r.ID)
	activity, _ := one(s.activities, k)
	if evidence := activity.Breach(new(s.fraudLimits(r, k.Account)), int64(s.now), d.callee, s.ix.watched[k]); evidence != "" {
		d.fraud.breaches = append(d.fraud.breaches, breach{r, evidence})
		if r.Action != fraud.Alarm {
			d.suspect(r.ID, evidence)
		}
	}
}

// suspect rejects a call with FraudSuspected, unless it is already rejected.
func (d *decision) suspect(rule, evidence string) {
	if d.code == OK {
		d.code, d.detail, d.fraud.refusedBy = FraudSuspected, fraudDetail(rule, evidence), rule
	}
}

// recordScreening applies the findings of checkFraud to the state: it opens incidents and updates the fraud counters.
func (s *State) recordScreening(d *decision) {
	if d.account == nil {
		return
	}
	account := d.account.ID
	for _, b := range d.fraud.breaches {
		s.openIncident(b.rule, Incident{Account: account, Evidence: b.evidence, Caller: d.givenCaller, Callee: d.callee}, d.node)
	}
	switch d.code {
	case OK:
		s.eachActivity(account, d.fraud.rules, func(r *FraudRule, a *fraud.Activity) { a.Start(new(s.fraudLimits(r, account)), int64(s.now), d.callee) })
	case FraudSuspected:
		if i := s.incidents.edit(watchKey{d.fraud.refusedBy, account}); i != nil {
			i.Refused++
		}
	case BadNumber, CallerForbidden, CalleeForbidden, NoRate:
		s.countInvalid(d)
	}
}

// countInvalid blocks an account after too many consecutive invalid calls. That pattern is typical of an intruder who
// is searching for a prefix that gets through.
func (s *State) countInvalid(d *decision) {
	k := watchKey{invalidCallsRule, d.account.ID}
	if s.set.InvalidLimit == 0 || s.incidents.get(k) != nil {
		return
	}
	a := s.accounts.edit(k.Account)
	if a.InvalidCalls++; a.InvalidCalls >= s.set.InvalidLimit {
		s.incidents.put(k, Incident{
			Rule: k.Rule, Account: k.Account, Action: fraud.BlockAccount, Since: s.now,
			Evidence: fmt.Sprintf("%d invalid calls in a row", a.InvalidCalls), Caller: d.givenCaller, Callee: d.callee,
		})
		a.InvalidCalls = 0
	}
}

// screenTalk counts a live call's fee since the last check toward its fraud rules, and reports whether the call may
// continue. This catches a few long calls, which exceed only the spending limit.
func (s *State) screenTalk(c *Call) bool {
	if len(c.FraudRules) == 0 {
		return true
	}
	s.countSpend(c, c.Cover().Cost(min(s.now.Sub(c.Answered), c.Granted)))
	s.eachActivity(c.Account, c.FraudRules, func(r *FraudRule, a *fraud.Activity) {
		if evidence := a.Overspent(new(s.fraudLimits(r, c.Account)), int64(s.now)); evidence != "" {
			s.openIncident(r, Incident{Account: c.Account, Evidence: evidence, Caller: c.givenCaller(), Callee: c.Callee}, c.Owner)
		}
	})
	return s.calls.get(c.ID) != nil
}

// screenEnd counts a finished call's remaining fee and its duration toward its fraud rules.
func (s *State) screenEnd(c *Call, cdr *CDR) {
	s.eachActivity(c.Account, c.FraudRules, func(r *FraudRule, a *fraud.Activity) {
		limits := s.fraudLimits(r, c.Account)
		a.Spend(&limits, int64(s.now), cdr.Fee-c.Screened)
		a.End(&limits, int64(s.now), cdr.Duration)
	})
}

func (s *State) countSpend(c *Call, total billing.Amount) {
	s.eachActivity(c.Account, c.FraudRules, func(r *FraudRule, a *fraud.Activity) {
		a.Spend(new(s.fraudLimits(r, c.Account)), int64(s.now), total-c.Screened)
	})
	c.Screened = total
}

// eachActivity calls f with the account's counters for each of the given rules that still applies to the account.
func (s *State) eachActivity(account string, rules []string, f func(*FraudRule, *fraud.Activity)) {
	for _, id := range rules {
		if r := s.fraudRules.get(id); r != nil && !r.Disabled && r.watchesAccount(account) {
			if a := s.activity(watchKey{id, account}); a != nil {
				f(r, a)
			}
		}
	}
}

// activity returns the fraud counters for k, ready to be modified, and creates them if needed. It returns nil if
// maxActivities is reached.
func (s *State) activity(k watchKey) *fraud.Activity {
	if a := s.activities.edit(k); a != nil || s.activities.len() >= maxActivities {
		return a
	}
	return s.activities.put(k, fraud.Activity{})
}
