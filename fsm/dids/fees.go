package dids

import (
	"cmp"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// Monthly fees need no command. When log time reaches DID.Due, Apply books the fees and advances Due in one step, so
// each month is booked exactly once. Months are calendar months in the time zone of the parameter TIME_ZONE.

// The texts that follow "DID NUMBER" in the ledger memos of the fees that are booked when a contract starts.
const (
	MemoSetup      = ledger.DIDSetup
	MemoFirstMonth = " first month from "
)

// admit books the fees that a change causes, and updates the indexes. The change has passed [State.check].
func (s *State) admit(tx *core.Tx, n, old *DID) core.Outcome {
	if old != nil {
		s.release(tx, old)
	}
	old = cmp.Or(old, &DID{})
	if n.Account != old.Account {
		n.Since, n.Previous = s.env.Now, ""
		if n.released(old) {
			n.Previous, n.Target, n.Fallback = old.Account, Target{}, Target{}
		} else {
			n.ReservedFor = ""
		}
	}
	for n.Due != 0 && n.Due <= s.env.Now { // release has booked these months
		n.Due = s.nextMonth(s.ledger.DueDay(n.Due))
	}
	today := s.env.Today()
	if n.Due == 0 && n.hasMonthlyFees() {
		n.Due = s.nextMonth(today)
	}
	if n.Due != old.Due {
		s.due.Add(n.Due, n.Number)
	}
	if about := ledger.DIDMemo + n.Number; s.env.Now >= n.FeesFrom {
		first := about + MemoFirstMonth + core.FormatDate(today)
		if n.Account != old.Account {
			s.charge(tx, n, about+MemoSetup, func(p Prices) billing.Amount { return p.Setup })
			s.charge(tx, n, first, func(p Prices) billing.Amount { return s.firstMonth(p, n.WholeMonth) })
		}
		if n.Supplier != old.Supplier || old.Gone {
			s.owe(tx, n, about+MemoSetup, n.Cost.Setup)
			s.owe(tx, n, first, s.firstMonth(n.Cost, n.CostWholeMonth))
		}
	}
	s.index(n)
	return core.Outcome{}
}

// release removes a record from the indexes before it is changed or deleted. It first books the monthly fees that are
// due but that Expire has not booked yet, so that the old prices and payers apply to them.
func (s *State) release(tx *core.Tx, n *DID) core.Outcome {
	for due := n.Due; due != 0 && due <= s.env.Now; {
		due = s.bookMonth(tx, n, due)
	}
	s.unindex(n)
	return core.Outcome{}
}

// Expire books the monthly fees that are due. Each invocation does a bounded amount of work.
func (s *State) Expire(tx *core.Tx) {
	s.due.Expire(s.env, s.env.Now, func(due core.Due[string]) bool {
		if n := s.dids.Get(due.Key); n == nil || n.Due != due.At {
			return false
		}
		n := s.dids.Edit(due.Key)
		n.Due = s.bookMonth(tx, n, due.At)
		if n.hasMonthlyFees() {
			s.due.Add(n.Due, n.Number)
		} else {
			n.Due = 0
		}
		return true
	})
}

// WantsTick reports whether monthly fees are scheduled, so that log time must keep advancing.
func (s *State) WantsTick() bool { return s.due.Len() > 0 }

func (n *DID) hasMonthlyFees() bool {
	return !n.Gone && (n.Cost.Monthly > 0 || n.Account != "" && n.ResellerPrices().Monthly > 0)
}

// bookMonth books the monthly fees of the month that begins at the given time, and returns when the next month begins.
func (s *State) bookMonth(tx *core.Tx, n *DID, at core.Time) core.Time {
	day := s.ledger.DueDay(at)
	if day >= s.ledger.DueDay(n.FeesFrom) { // compare days, because a date in fees_from means midnight in UTC
		memo := ledger.PeriodMemo(n.Subject(), day)
		s.charge(tx, n, memo, func(p Prices) billing.Amount { return p.Monthly })
		s.owe(tx, n, memo, n.Cost.Monthly)
	}
	return s.nextMonth(day)
}

func (s *State) nextMonth(day int32) core.Time {
	return s.env.Params.Zone.Midnight(ledger.RentMonthly.After(0, day)) // day 0 is the first day of a month
}

// firstMonth returns the fee for the rest of the current month, including today. It rounds down.
func (s *State) firstMonth(p Prices, whole bool) billing.Amount {
	if whole {
		return p.Monthly
	}
	today := s.env.Today()
	left := billing.Amount(ledger.RentMonthly.After(0, today) - today)
	days := left + billing.Amount(core.DateOf(today).Day()-1)
	return p.Monthly/days*left + p.Monthly%days*left/days
}

// eachPayer calls f for the DID's customer and for each reseller above it, with the prices that the account pays.
func (s *State) eachPayer(n *DID, f func(*ledger.Account, Prices)) {
	customer := s.ledger.FindAccount(n.Account)
	if customer == nil {
		return
	}
	f(customer, n.Prices)
	for a := range s.ledger.ResellersOf(customer) {
		if a.Resells() {
			f(a, n.ResellerPrices())
		}
	}
}

// charge books a fee for the customer and its resellers. An amount that an account cannot pay becomes arrears.
func (s *State) charge(tx *core.Tx, n *DID, memo string, fee func(Prices) billing.Amount) {
	s.eachPayer(n, func(a *ledger.Account, p Prices) {
		if amount := fee(p); amount > 0 && !a.Expired(s.env.Now) {
			s.ledger.ChargeFee(tx, s.ledger.EditAccount(tx, a.ID), ledger.TransferRent, amount, memo)
		}
	})
}

func (s *State) owe(tx *core.Tx, n *DID, memo string, cost billing.Amount) {
	if cost > 0 && !n.Gone {
		s.ledger.OweFee(tx, s.ledger.EditAccount(tx, n.Supplier), cost, memo)
	}
}

// Debtor returns the customer or reseller whose arrears suspend an assigned DID, or "" if there is none.
func (s *State) Debtor(n *DID) (account string) {
	s.eachPayer(n, func(a *ledger.Account, _ Prices) {
		if a.CannotPayArrears() {
			account = cmp.Or(account, a.ID)
		}
	})
	return account
}
