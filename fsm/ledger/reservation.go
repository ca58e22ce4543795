package ledger

import (
	"tandem/billing"
	"tandem/chaos/plant"
	"tandem/fsm/core"
)

// Spendable returns how much money the account's calls may still reserve today, and whether there is a limit at all.
func (s *State) Spendable(a *Account) (billing.Amount, bool) {
	free, limited := a.Balance.Available().Plus(-a.Arrears), !a.Balance.Overdraft
	if plant.On(plant.Overdraft) {
		free += billing.Unit
	}
	if a.MaxSpend > 0 {
		// Reservations count toward the daily spending limit, so that concurrent calls cannot exceed it together.
		left, ok := a.MaxSpend.Sub(s.SpentToday(a))
		if !ok {
			left = 0
		}
		if left, ok = left.Sub(a.Balance.Reserved); !ok {
			left = 0
		}
		if !limited || left < free {
			free = left
		}
		limited = true
	}
	return max(free, 0), limited
}

// SpentToday returns what an account has been charged since midnight.
func (s *State) SpentToday(a *Account) billing.Amount {
	if a.SpentDay != s.env.Today() {
		return 0
	}
	return a.Spent
}

// CountDailySpend counts a fee toward the account's daily spending limit.
func (s *State) CountDailySpend(_ *core.Tx, a *Account, fee billing.Amount) {
	if day := s.env.Today(); a.SpentDay != day {
		a.Spent, a.SpentDay = 0, day
	}
	if sum, ok := a.Spent.Add(fee); ok {
		a.Spent = sum
	}
}

// ChangeReservation raises one of an account's reservations from its current amount to a new amount. It returns false
// and changes nothing if the account cannot afford the increase.
func (s *State) ChangeReservation(_ *core.Tx, account string, from, to billing.Amount) bool {
	a := s.accounts.Edit(account)
	reserved, err := a.Balance.Extend(from, to)
	if err == nil {
		a.Balance = reserved
		s.ix.sums.of(a.Currency).Reserved += to - from
		s.countReserved(s.ix.operator, a, to-from)
	}
	return err == nil
}

// ClosedCarrier reports whether a carrier must get no calls, because its account is locked or has expired.
func (s *State) ClosedCarrier(a *Account) bool {
	return s.env.Params.VerifyCarrier && (a.Locked || a.Expired(s.env.Now))
}

// ExcludesSource reports whether the allowed addresses of an account exclude a call or registration from an address.
func (s *State) ExcludesSource(a *Account, from core.Addr) bool {
	return s.env.Params.CheckAccessIP && len(a.AccessIPs) > 0 && !core.AnyContains(a.AccessIPs, from)
}

// Reserve reserves money that is known to be available. It panics if the money is not available.
func (s *State) Reserve(_ *core.Tx, a *Account, amount billing.Amount) {
	after, err := a.Balance.Reserve(amount)
	if plant.On(plant.Overdraft) && err != nil {
		after.Reserved, err = after.Reserved+amount, nil
	}
	if err != nil {
		panic("fsm: a quota is above what is available: " + err.Error())
	}
	a.Balance = after
	s.ix.sums.of(a.Currency).Reserved += amount
	s.countReserved(s.ix.operator, a, amount)
}

// Release frees an amount that an account has reserved. It panics if the account has not reserved that much.
func (s *State) Release(_ *core.Tx, a *Account, reserved billing.Amount) {
	after, err := a.Balance.Release(reserved)
	if err != nil {
		panic("fsm: reserved " + a.Balance.Reserved.String() + ", released " + reserved.String() + ": " + err.Error())
	}
	a.Balance = after
	s.ix.sums.of(a.Currency).Reserved -= reserved
	s.countReserved(s.ix.operator, a, -reserved)
}

// paysForCalls reports whether an account has live calls, or may still be charged for a cancelled call.
func (s *State) paysForCalls(a *Account) bool { return a.Live > 0 || s.calls.HasOpenLegs(a.ID) }
