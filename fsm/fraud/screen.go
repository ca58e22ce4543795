package fraud

import (
	"fmt"
	"time"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/table"
)

// maxActivities limits the number of (customer, fraud rule) pairs that have counters, which take about 450 bytes each.
// For any further pair, only the limit on concurrent calls is enforced.
const maxActivities = 500_000

// invalidCallsRule is the rule name of the incidents that SS_CALLAUTH_INVALID_COUNT opens.
const invalidCallsRule = "invalid-calls"

// Screening is the verdict of the fraud rules on a new call.
type Screening struct {
	Rules     []string // the rules that count the call
	Breaches  []Breach // the limits that the call exceeds
	RefusedBy string   // the first rule that rejects the call; empty if the call may continue
	Evidence  string   // why that rule rejects the call
}

// Breach is a limit of a fraud rule that a customer has exceeded.
type Breach struct {
	Rule     *FraudRule
	Evidence string
}

// Screen evaluates the fraud rules for a new call, in order of their names. The argument rate is the customer's rate
// for the call, and live holds the number of live calls for each pair of rule and account.
func (s *State) Screen(a Attempt, rate *billing.Rate, live map[WatchKey]int) (v Screening) {
	if i := s.incidents.Get(WatchKey{invalidCallsRule, a.Account}); i != nil {
		v.reject(i.Rule, i.Evidence)
		return v
	}
	s.fraudRules.Ranked().Above(nil, func(id string) bool {
		if r := s.fraudRules.Get(id); !r.Disabled && r.watchesAccount(a.Account) {
			s.screen(&v, r, &a, rate, live)
		}
		return true
	})
	return v
}

func (s *State) screen(v *Screening, r *FraudRule, a *Attempt, rate *billing.Rate, live map[WatchKey]int) {
	k := WatchKey{r.ID, a.Account}
	watched := s.watchesCallee(r, a.Callee, a.Routing, *rate)
	if i := s.incidents.Get(k); i.Open(s.env.Now) && (i.Action == BlockAccount || i.Action == Block && watched) {
		v.reject(r.ID, i.Evidence)
		return
	}
	if !watched || !s.watchesAt(r, s.env.Now) {
		return
	}
	if r.Action == Forbid {
		v.reject(r.ID, Forbidden)
		return
	}
	v.Rules = append(v.Rules, r.ID)
	activity, _ := table.Copy(s.activities, k)
	if evidence := activity.Breach(new(s.fraudLimits(r, k.Account)), int64(s.env.Now), a.Callee, live[k]); evidence != "" {
		v.Breaches = append(v.Breaches, Breach{r, evidence})
		if r.Action != Alarm {
			v.reject(r.ID, evidence)
		}
	}
}

// reject records the first rule that rejects the call.
func (v *Screening) reject(rule, evidence string) {
	if v.RefusedBy == "" {
		v.RefusedBy, v.Evidence = rule, evidence
	}
}

// CountStarted counts a new call under the given fraud rules.
func (s *State) CountStarted(_ *core.Tx, account string, rules []string, callee string) {
	s.eachActivity(account, rules, func(_ *FraudRule, l Limits, a *Activity) { a.Start(&l, int64(s.env.Now), callee) })
}

// CountRejected counts a call that was rejected because of a rule's open incident.
func (s *State) CountRejected(_ *core.Tx, account, rule string) {
	if i := s.incidents.Edit(WatchKey{rule, account}); i != nil {
		i.Refused++
	}
}

// CountSpend adds fee to an account's spending under each of the given fraud rules. It then calls the function exceeded
// for each rule whose spending limit has been reached.
func (s *State) CountSpend(_ *core.Tx, account string, rules []string, fee billing.Amount, exceeded func(Breach)) {
	s.eachActivity(account, rules, func(_ *FraudRule, l Limits, a *Activity) { a.Spend(&l, int64(s.env.Now), fee) })
	s.eachActivity(account, rules, func(r *FraudRule, l Limits, a *Activity) {
		if evidence := a.Overspent(&l, int64(s.env.Now)); evidence != "" {
			exceeded(Breach{r, evidence})
		}
	})
}

// CountEnded counts the end of a call under the given fraud rules. The argument fee is the part of the call's fee that
// [State.CountSpend] has not yet counted.
func (s *State) CountEnded(_ *core.Tx, account string, rules []string, fee billing.Amount, talked time.Duration) {
	s.eachActivity(account, rules, func(_ *FraudRule, l Limits, a *Activity) {
		a.Spend(&l, int64(s.env.Now), fee)
		a.End(&l, int64(s.env.Now), talked)
	})
}

// CountInvalid blocks an account after too many consecutive invalid calls. That pattern is typical of an intruder who
// is searching for a prefix that gets through.
func (s *State) CountInvalid(tx *core.Tx, call Attempt) {
	k := WatchKey{invalidCallsRule, call.Account}
	if s.env.Params.InvalidLimit == 0 || s.incidents.Get(k) != nil {
		return
	}
	a := s.ledger.EditAccount(tx, k.Account)
	if a.InvalidCalls++; a.InvalidCalls >= s.env.Params.InvalidLimit {
		s.incidents.Put(k, Incident{
			Rule: k.Rule, Account: k.Account, Action: BlockAccount, Since: s.env.Now,
			Evidence: fmt.Sprintf("%d invalid calls in a row", a.InvalidCalls), Caller: call.Caller, Callee: call.Callee,
		})
		a.InvalidCalls = 0
	}
}

// eachActivity calls f with the account's counters for each of the given rules that still applies to the account.
func (s *State) eachActivity(account string, rules []string, f func(*FraudRule, Limits, *Activity)) {
	for _, id := range rules {
		if r := s.fraudRules.Get(id); r != nil && !r.Disabled && r.watchesAccount(account) {
			if a := s.activity(WatchKey{id, account}); a != nil {
				f(r, s.fraudLimits(r, account), a)
			}
		}
	}
}

// activity returns the fraud counters for k, ready to be modified, and creates them if needed. It returns nil if
// maxActivities is reached.
func (s *State) activity(k WatchKey) *Activity {
	if a := s.activities.Edit(k); a != nil || s.activities.Len() >= maxActivities {
		return a
	}
	return s.activities.Put(k, Activity{})
}
