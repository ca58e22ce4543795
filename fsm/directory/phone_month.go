package directory

import (
	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// firstOfMonth is the day number of 1 January 1970. Monthly periods that are counted from this day match calendar
// months.
const firstOfMonth = 0

// monthly reports whether the phone has a monthly fee, minimum or maximum.
func (p *Phone) monthly() bool { return p.MonthlyFee > 0 || p.MonthlyMin > 0 || p.MonthlyMax > 0 }

// admitMonth starts tracking monthly usage when a phone gets a monthly fee, minimum or maximum, or moves to another
// account. No fee or minimum applies to the rest of the current month.
func (s *State) admitMonth(tx *core.Tx, p, old *Phone) {
	today := max(s.env.Today(), p.Month.Day) // after a change of time zone, today can precede a month that has been charged
	if old != nil && old.Account != p.Account {
		s.closeMonth(tx, old)
		p.Month, p.MonthEnd = ledger.Usage{}, 0
	}
	if p.MonthEnd == 0 && p.monthly() {
		p.Month.Began = s.env.Now
		s.scheduleMonthEnd(tx, p, today)
	}
	if old != nil && old.MonthlyMax != p.MonthlyMax {
		s.calls.Funded(tx, p.Account)
	}
}

func (s *State) scheduleMonthEnd(tx *core.Tx, p *Phone, today int32) {
	p.MonthEnd = s.ledger.ScheduleBooking(tx, s.env.Params.Zone.Midnight(ledger.RentMonthly.After(firstOfMonth, today)), p.Subject())
}

// TurnMonth implements [ledger.Directory]. It charges any shortfall against the phone's minimum spend, starts the next
// billing month and charges the monthly fee. It returns false and does nothing if the phone's billing month does not
// end at the given time.
func (s *State) TurnMonth(tx *core.Tx, number string, at core.Time) bool {
	if p := s.phones.Get(number); p == nil || p.MonthEnd != at {
		return false
	}
	p := s.phones.Edit(number)
	s.closeMonth(tx, p)
	p.Month, p.MonthEnd = (ledger.Usage{}), 0
	if !p.monthly() {
		return true
	}
	p.Month.Began, p.Month.Day = at, s.ledger.DueDay(at)
	s.scheduleMonthEnd(tx, p, p.Month.Day)
	if a := s.ledger.EditAccount(tx, p.Account); !a.Expired(at) {
		p.Month.Minimum = p.MonthlyMin
		s.ledger.ChargeFee(tx, a, ledger.TransferRent, p.MonthlyFee, ledger.PeriodMemo(p.Subject(), p.Month.Day))
	}
	s.calls.Funded(tx, p.Account)
	return true
}

// closeMonth charges the shortfall if a phone has spent less than its monthly minimum.
func (s *State) closeMonth(tx *core.Tx, p *Phone) {
	if short := p.Month.Minimum - p.Month.Spent; short > 0 {
		s.ledger.ChargeFee(tx, s.ledger.EditAccount(tx, p.Account), ledger.TransferMinimum, short, ledger.PeriodMemo(p.Subject(), p.Month.Day))
	}
}

// CountForPhone adds a fee to the monthly spend of the calling phone. A negative fee is a refund. The argument charged
// is the time of the original charge, and charges from before the current month are ignored.
func (s *State) CountForPhone(_ *core.Tx, phone, account string, fee billing.Amount, charged core.Time) {
	if p := s.editPhone(phone); p != nil && p.MonthEnd != 0 && p.Account == account && charged >= p.Month.Began {
		p.Month.Spent = max(p.Month.Spent.Plus(fee), 0)
	}
}
