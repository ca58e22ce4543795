package fraud

import (
	"fmt"

	"tandem/billing"
	"tandem/fsm/table"
)

// Load describes the live calls that one fraud rule counts for one account.
type Load struct {
	Calls   int
	Exposed billing.Amount // what the calls' granted talk time can still cost, beyond what is counted as spent
}

// Allowance is the money that a call may still spend under the fraud rules. If several spending limits apply, it
// describes the limit with the least money left.
type Allowance struct {
	Rule    *FraudRule // nil: no limit applies
	Account string     // the customer or reseller to which the limit applies
	Money   billing.Amount
	Calls   int // the live calls that share the limit

	limits Limits
}

// Breach returns the fraud rule violation to report when a call would cost more than the remaining allowance.
func (a Allowance) Breach() Breach {
	evidence := fmt.Sprintf("calls would cost more than %s within %s", a.limits.Spend, period(a.limits.Window))
	return Breach{Rule: a.Rule, Account: a.Account, Evidence: evidence, Capped: true}
}

// Allowance returns how much money the given accounts may still spend under the given fraud rules. The talk time
// already granted to live calls counts as spent, so that concurrent calls cannot exceed a limit together. Rules that
// only raise an alarm are ignored.
func (s *State) Allowance(w Watch, live map[WatchKey]Load) (least Allowance) {
	s.eachWatch(w, func(r *FraudRule, k WatchKey) {
		l := s.fraudLimits(r, k.Account)
		if l.Spend == 0 || r.Action == Alarm {
			return
		}
		activity, _ := table.Copy(s.activities, k)
		left := max(l.Spend-activity.sum(&l, int64(s.env.Now)).spent-live[k].Exposed, 0)
		if s.incidents.Get(k).blocks(s.env.Now, true) {
			left = 0
		}
		if least.Rule == nil || left < least.Money {
			least = Allowance{Rule: r, Account: k.Account, Money: left, Calls: live[k].Calls, limits: l}
		}
	})
	return least
}

// Enforced returns an open incident that restricts calls, or nil if there is none. It searches only the incidents of
// the given fraud rules and accounts, and ignores incidents that only raise an alarm.
func (s *State) Enforced(w Watch) (found *Incident) {
	s.eachWatch(w, func(_ *FraudRule, k WatchKey) {
		if i := s.incidents.Get(k); found == nil && i.Open(s.env.Now) && i.Action != Alarm {
			found = i
		}
	})
	return found
}
