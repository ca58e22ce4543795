package ledger

import (
	"cmp"
	"time"

	"tandem/chaos/plant"
	"tandem/fsm/core"
)

// Recurring charges need no command. When log time reaches the due time of a charge, Apply posts the charge and
// advances the due time in one step. Each charge is therefore posted exactly once, no matter which node is the leader
// at midnight.

// RentPeriod is how often the price of a package is due.
type RentPeriod uint8

// The billing periods of a subscription fee. Each period ends at midnight in the time zone set by the parameter
// TIME_ZONE.
const (
	RentOnce RentPeriod = iota
	RentDaily
	RentMonthly
	RentYearly
)

// After returns the day on which the next billing period begins, which is always later than today. The argument anchor
// is the day from which periods are counted. If a month is too short, for example for an anchor on the 31st, the period
// begins on the last day of that month.
func (p RentPeriod) After(anchor, today int32) int32 {
	if p < RentMonthly {
		return today + 1
	}
	year, month, _ := core.DateOf(today).Date()
	step := time.Month(1)
	if p == RentYearly {
		month, step = core.DateOf(anchor).Month(), 12
	}
	for ; ; month += step {
		last := time.Date(year, month+1, 0, 0, 0, 0, 0, time.UTC)
		if n := int32(last.Unix()/core.SecondsPerDay) - int32(max(last.Day()-core.DateOf(anchor).Day(), 0)); n > today {
			return n
		}
	}
}

// DueDay returns the local day on which a recurring charge is due, by rounding the due time to the nearest midnight.
// Due times are normally at midnight, but not after TIME_ZONE has changed. Without rounding, such a change would create
// an extra billing period of a few hours.
func (s *State) DueDay(due core.Time) int32 { return s.env.Params.Zone.Day(due.Add(12 * time.Hour)) }

// ScheduleBooking schedules the start of the next billing period of a subscription or phone. It returns the given due
// time unchanged. If that time is 0, nothing is scheduled.
func (s *State) ScheduleBooking(_ *core.Tx, due core.Time, about core.Subject) core.Time {
	if due != 0 {
		s.ix.bookings.Add(due, about)
	}
	return due
}

// bookDue closes the billing period of a subscription or phone and opens the next period. It does nothing and returns
// false if the subscription or phone has been deleted or is no longer due at the scheduled time.
func (s *State) bookDue(tx *core.Tx, due core.Due[core.Subject]) bool {
	if due.Key.Kind == core.SubjectPhone {
		return s.directory.TurnMonth(tx, due.Key.ID, due.At)
	}
	if u := s.subscriptions.Get(due.Key.ID); u == nil || u.Due != due.At {
		return false
	}
	u := s.subscriptions.Edit(due.Key.ID)
	s.closePeriod(tx, u)
	s.openPeriod(tx, u, due.At)
	return true
}

// closePeriod takes back the unused gift money and talk time of the current period, and charges any shortfall from the
// minimum spend.
func (s *State) closePeriod(tx *core.Tx, u *Subscription) {
	if u.Status != SubscriptionActive {
		return
	}
	a, memo := s.accounts.Edit(u.Account), PeriodMemo(u.Subject(), u.Current.Day)
	if p := s.purchases.Edit(PurchaseKey{a.ID, u.Current.Purchase}); p != nil {
		s.endPurchase(p)
	}
	a.ExpiredGift = a.ExpiredGift.Plus(u.Current.GiftLeft())
	s.expireGift(tx, a, u.Current.GiftLeft(), memo)
	s.ChargeFee(tx, a, TransferMinimum, u.Current.Minimum-u.Current.Spent, memo)
	u.Current = Usage{}
}

// openPeriod starts a period at the given time if the account can pay the rent. Otherwise it applies the subscription's
// UnpaidPolicy. An expired account pays no rent.
func (s *State) openPeriod(tx *core.Tx, u *Subscription, at core.Time) {
	a, p := s.accounts.Edit(u.Account), s.packages.Get(u.Package)
	today := s.DueDay(at)
	if u.Status == SubscriptionPending || u.Status == SubscriptionWaiting {
		// A change of TIME_ZONE must not cause a day to be charged twice.
		today = max(s.env.Params.Zone.Day(at), u.Anchor)
		u.Anchor = today
	}
	end := s.env.Params.Zone.Midnight(p.Period.After(u.Anchor, today))
	rent := p.Price - u.Discount.Of(p.Price)
	switch {
	case u.Until != 0 && at >= u.Until, p.Period == RentOnce && u.Status == SubscriptionActive:
		u.Status, end = SubscriptionEnded, 0
	case !a.Expired(at) && a.coversFee(a.chargeTax().Gross(rent)) && s.capacityFor(a, p).Code == core.OK:
		if p.Period == RentOnce {
			end = p.validUntil(at)
		}
		memo := PeriodMemo(u.Subject(), today)
		u.Status, u.Current = SubscriptionActive, Usage{Began: at, Day: today, Minimum: p.MinSpend}
		s.ChargeFee(tx, a, TransferRent, rent, memo)
		if plant.On(plant.DoubleRent) {
			s.ChargeFee(tx, a, TransferRent, rent, memo)
		}
		s.giveGifts(tx, u, a, p, end, memo)
	case u.Unpaid == UnpaidCancel:
		u.Status, end = SubscriptionEnded, 0
	case u.Unpaid == UnpaidSkip:
		u.Status = SubscriptionSkipped
	default: // retry after a payment, and daily in case credit or price has changed
		u.Status, u.Anchor, end = SubscriptionWaiting, today, s.env.Params.Zone.Midnight(today+1)
	}
	if end != u.Due {
		u.Due = s.ScheduleBooking(tx, end, u.Subject())
	}
}

// giveGifts gives an account the promotional credit (gift money) and talk time that one period includes.
func (s *State) giveGifts(tx *core.Tx, u *Subscription, a *Account, p *Package, end core.Time, memo string) {
	if p.Gift > 0 && s.giveGift(tx, a, p.Gift, memo) {
		u.Current.Gift = p.Gift
	}
	if p.Time > 0 {
		u.Current.Purchase = s.issue(p, Purchase{Account: a.ID, Priority: cmp.Or(u.Priority, p.Priority), Until: end}, memo, "")
	}
	s.calls.Funded(tx, a.ID)
}

// PeriodMemo returns the ledger memo for a period, such as "phone 4420 from 2026-11-01".
func PeriodMemo(about core.Subject, day int32) string {
	return about.Kind.String() + " " + about.ID + " from " + core.FormatDate(day)
}
