package fraud

import (
	"fmt"
	"slices"
	"time"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/table"
)

// maxActivities limits the number of (customer, fraud rule) pairs that have counters, which take about 450 bytes each.
// For any further pair, only the limit on concurrent calls is enforced.
const maxActivities = 500_000

// invalidCallsRule is the rule name shown in fraud incidents that are caused by too many invalid calls (system
// parameter SS_CALLAUTH_INVALID_COUNT).
const invalidCallsRule = "invalid-calls"

// Screening is the verdict of the fraud rules on a new call.
type Screening struct {
	Rules     []string // the rules that count the call
	Breaches  []Breach // the limits that the call exceeds
	RefusedBy string   // the first rule that rejects the call; empty if the call may continue
	Account   string   // the customer or reseller for which that rule rejects the call
	Evidence  string   // why that rule rejects the call
}

// Breach records that a customer or a reseller has exceeded a limit of a fraud rule.
type Breach struct {
	Rule     *FraudRule
	Account  string
	Evidence string
	// Capped is set if spending has reached the limit exactly, without exceeding it. Live calls may then use up the
	// talk time that they have already been granted, but get no more.
	Capped bool
}

// Screen evaluates the fraud rules for a new call, in order of rule name. Each rule counts the call separately for the
// customer and for each of the given resellers, so that a reseller cannot multiply a limit by creating customers. The
// argument rate is the highest rate that any of these accounts pays for the call.
func (s *State) Screen(a Attempt, resellers []string, rate *billing.Rate, live map[WatchKey]Load) (v Screening) {
	if i := s.incidents.Get(WatchKey{invalidCallsRule, a.Account, false}); i != nil {
		v.Reject(i.Rule, a.Account, i.Evidence)
		return v
	}
	table.Ranked(s.fraudRules).Above(nil, func(id string) bool {
		if r := s.fraudRules.Get(id); !r.Disabled {
			s.screen(&v, r, a.Account, &a, rate, live)
			for _, reseller := range resellers {
				s.screen(&v, r, reseller, &a, rate, live)
			}
		}
		return true
	})
	v.Rules = slices.Compact(v.Rules)
	return v
}

func (s *State) screen(v *Screening, r *FraudRule, account string, a *Attempt, rate *billing.Rate, live map[WatchKey]Load) {
	if !r.watchesAccount(account) {
		return
	}
	k, own := WatchKey{r.ID, account, a.Outside}, WatchKey{r.ID, account, false}
	watched, i := s.watchesCallee(r, a, *rate), s.incidents.Get(own)
	if a.Outside && !i.blocks(s.env.Now, watched) {
		i = s.incidents.Get(k)
	}
	if i.blocks(s.env.Now, watched) {
		v.Reject(r.ID, account, i.Evidence)
		return
	}
	if !watched || !s.watchesAt(r, s.env.Now) {
		return
	}
	if r.Action == Forbid {
		v.Reject(r.ID, account, Forbidden)
		return
	}
	v.Rules = append(v.Rules, r.ID)
	activity, _ := table.Copy(s.activities, k)
	if a.Outside {
		activity.learnFrom(s.activities.Get(own))
	}
	if evidence := activity.Breach(new(s.fraudLimits(r, k.Account)), int64(s.env.Now), a.Callee, live[k].Calls); evidence != "" {
		v.Breaches = append(v.Breaches, Breach{Rule: r, Account: account, Evidence: evidence})
		if r.Action != Alarm {
			v.Reject(r.ID, account, evidence)
		}
	}
}

// Reject records which fraud rule rejected the call, for which account, and why. Only the first rejection is kept.
func (v *Screening) Reject(rule, account, evidence string) {
	if v.RefusedBy == "" {
		v.RefusedBy, v.Account, v.Evidence = rule, account, evidence
	}
}

// CountStarted counts a new call under the given fraud rules.
func (s *State) CountStarted(_ *core.Tx, w Watch, callee string) {
	s.eachActivity(w, func(_ *FraudRule, _ string, l Limits, a *Activity) { a.Start(&l, int64(s.env.Now), callee) })
}

// CountRejected increments the number of rejected calls in the open incident of the given account and fraud rule.
func (s *State) CountRejected(_ *core.Tx, k WatchKey) {
	k.Outside = k.Outside && s.incidents.Get(k).Open(s.env.Now)
	if i := s.incidents.Edit(k); i != nil {
		i.Refused++
	}
}

// CountSpend adds a fee to the spending counter that each given fraud rule keeps for each given account. It then calls
// the callback once for every spending limit that has been reached.
func (s *State) CountSpend(_ *core.Tx, w Watch, fee billing.Amount, exceeded func(Breach)) {
	s.eachActivity(w, func(_ *FraudRule, _ string, l Limits, a *Activity) { a.Spend(&l, int64(s.env.Now), fee) })
	s.eachActivity(w, func(r *FraudRule, account string, l Limits, a *Activity) {
		if evidence := a.Overspent(&l, int64(s.env.Now)); evidence != "" {
			exceeded(Breach{Rule: r, Account: account, Evidence: evidence})
		}
	})
}

// CountEnded adds a finished call to the counters of the given fraud rules and accounts. Pass only the part of the
// call's fee that was not already counted by [State.CountSpend].
func (s *State) CountEnded(_ *core.Tx, w Watch, fee billing.Amount, talked time.Duration) {
	s.eachActivity(w, func(_ *FraudRule, _ string, l Limits, a *Activity) {
		a.Spend(&l, int64(s.env.Now), fee)
		a.End(&l, int64(s.env.Now), talked)
	})
}

// CountInvalid blocks an account after too many consecutive invalid calls. That pattern is typical of an intruder who
// is searching for a prefix that gets through.
func (s *State) CountInvalid(tx *core.Tx, call Attempt) {
	k := WatchKey{invalidCallsRule, call.Account, false}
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

// eachWatch calls f for each pair of a fraud rule and an account from the two lists, if the rule applies to the
// account. It skips rules that have been disabled or deleted.
func (s *State) eachWatch(w Watch, f func(*FraudRule, WatchKey)) {
	for _, id := range w.Rules {
		for _, account := range w.Accounts {
			if r := s.fraudRules.Get(id); r != nil && !r.Disabled && r.watchesAccount(account) {
				f(r, WatchKey{id, account, w.Outside})
			}
		}
	}
}

// eachActivity calls f for each of the given fraud rules and each given account that the rule watches. It passes the
// account's limits and its counters, which f may modify.
func (s *State) eachActivity(w Watch, f func(r *FraudRule, account string, l Limits, a *Activity)) {
	s.eachWatch(w, func(r *FraudRule, k WatchKey) {
		if a := s.activity(k); a != nil {
			f(r, k.Account, s.fraudLimits(r, k.Account), a)
		}
	})
}

// activity returns the fraud counters for k, which the caller may modify. It creates them if needed, but returns nil if
// maxActivities sets of counters already exist.
func (s *State) activity(k WatchKey) *Activity {
	if a := s.activities.Edit(k); a != nil || s.activities.Len() >= maxActivities {
		return a
	}
	return s.activities.Put(k, Activity{})
}
