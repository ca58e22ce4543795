package fsm

import (
	"strings"

	"tandem/billing"
)

// firstOfMonth is the anchor day for periods that follow calendar months. It is 1 January 1970.
const firstOfMonth = 0

// monthly reports whether the phone has a monthly fee, minimum or maximum.
func (p *Phone) monthly() bool { return p.MonthlyFee > 0 || p.MonthlyMin > 0 || p.MonthlyMax > 0 }

// admitMonth starts tracking monthly usage when a phone gets monthly terms or moves to another account. No fee or
// minimum applies to the rest of the current month.
func (s *State) admitMonth(p, old *Phone) {
	if old != nil && old.Account != p.Account {
		s.closeMonth(old)
		p.Month, p.MonthEnd = Usage{}, 0
	}
	if p.MonthEnd == 0 && p.monthly() {
		p.Month.Began = s.now
		s.scheduleMonthEnd(p, s.day())
	}
	if old != nil && old.MonthlyMax != p.MonthlyMax {
		s.funded(p.Account)
	}
}

func (s *State) scheduleMonthEnd(p *Phone, today int32) {
	p.MonthEnd = s.bookAt(s.set.Zone.midnight(RentMonthly.after(firstOfMonth, today)), p.Subject())
}

// turnMonth closes a phone's month and starts the next month. It returns false and does nothing if the phone's month
// does not end at the given time.
func (s *State) turnMonth(number string, at Time) bool {
	if p := s.phones.get(number); p == nil || p.MonthEnd != at {
		return false
	}
	p := s.phones.edit(number)
	s.closeMonth(p)
	if p.Month, p.MonthEnd = (Usage{}), 0; !p.monthly() {
		return true
	}
	p.Month.Began = at
	s.scheduleMonthEnd(p, s.dueDay(at))
	if a := s.accounts.edit(p.Account); !a.expired(at) {
		p.Month.Minimum = p.MonthlyMin
		s.bill(a, TransferRent, p.MonthlyFee, s.periodMemo(p.Subject(), at))
	}
	s.funded(p.Account)
	return true
}

// closeMonth charges the shortfall if a phone has spent less than its monthly minimum.
func (s *State) closeMonth(p *Phone) {
	if short := p.Month.Minimum - p.Month.Spent; short > 0 {
		s.bill(s.accounts.edit(p.Account), TransferMinimum, short, s.periodMemo(p.Subject(), p.Month.Began))
	}
}

// countForPhone adds a fee to the monthly spend of the calling phone. A negative fee is a refund, and charged is the
// time of the original charge. Charges from before the current month are ignored.
func (s *State) countForPhone(r *CDR, fee billing.Amount, charged Time) {
	if p := s.phoneNamed(r.Ingress); p != nil && p.MonthEnd != 0 && p.Account == r.Account && charged >= p.Month.Began {
		p.Month.Spent = max(p.Month.Spent.Plus(fee), 0)
	}
}

// leftOfMonth returns how much more money the calling phone may reserve this month. limited is false unless the call
// comes from a phone with a monthly maximum. Existing reservations are deducted, so that concurrent calls cannot exceed
// the maximum together.
func (s *State) leftOfMonth(c *Call) (left billing.Amount, limited bool) {
	number, isPhone := strings.CutPrefix(c.Ingress, phonePrefix)
	if !isPhone {
		return 0, false
	}
	p := s.phones.get(number)
	if p == nil || p.MonthlyMax == 0 {
		return 0, false
	}
	left = p.MonthlyMax - p.Month.Spent
	if alone := p.LiveOut == 0 || p.LiveOut == 1 && c.State != 0; alone {
		return max(left.Plus(-c.Reserved), 0), true
	}
	for id := range s.ix.paidBy[c.Account] {
		if other := s.calls.get(id); other.Ingress == c.Ingress {
			left = left.Plus(-other.Reserved)
		}
	}
	return max(left, 0), true
}
