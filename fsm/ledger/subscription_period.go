package ledger

import (
	"cmp"
	"time"

	"tandem/fsm/core"
)

// Recurring charges need no command. A charge is posted while applying the first log entry whose time has reached the
// due time, and the due time is advanced in the same step. Each charge is therefore posted exactly once, no matter
// which node is the leader at midnight.

// RentPeriod is how often the price of a package is due.
type RentPeriod uint8

// The rent periods. They end at midnight in TIME_ZONE.
const (
	RentOnce RentPeriod = iota
	RentDaily
	RentMonthly
	RentYearly
)

// After returns the first day after today on which a period begins, given that a period began on the anchor day. In a
// month that lacks the anchor's day of the month, the period begins on the last day.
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

// DueDay returns the local day that was meant to begin at the due time. It rounds to the nearest day, so that a change
// of TIME_ZONE does not create a period of a few hours between the old midnight and the new midnight.
func (s *State) DueDay(due core.Time) int32 { return s.env.Params.Zone.Day(due.Add(12 * time.Hour)) }

// ScheduleBooking schedules the next change of billing period for a subscription or phone, and returns due. If due is
// 0, nothing is scheduled.
func (s *State) ScheduleBooking(_ *core.Tx, due core.Time, about core.Subject) core.Time {
	if due != 0 {
		s.ix.bookings.Add(due, about)
	}
	return due
}

// bookDue closes the billing period of a subscription or phone and opens the next period. It returns false and does
// nothing if the schedule entry is stale.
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
	if left := u.Current.GiftLeft(); left > 0 {
		unused := Transfer{Kind: TransferLapse, Amount: left, Currency: a.Currency, Memo: memo}
		s.Collect(tx, a, unused, s.HouseBook(tx, s.SellerOf(a), houseGifts, a.Currency))
	}
	s.ChargeFee(tx, a, TransferMinimum, u.Current.Minimum-u.Current.Spent, memo)
	u.Current = Usage{}
}

// openPeriod starts a period at the given time if the account can pay the rent. Otherwise it applies the subscription's
// UnpaidPolicy. An expired account pays no rent.
func (s *State) openPeriod(tx *core.Tx, u *Subscription, at core.Time) {
	a, p := s.accounts.Edit(u.Account), s.packages.Get(u.Package)
	today := s.DueDay(at)
	if u.Status == SubscriptionPending || u.Status == SubscriptionWaiting {
		today = max(s.env.Params.Zone.Day(at), u.Anchor) // a change of TIME_ZONE must not bring a paid day back
		u.Anchor = today
	}
	end := s.env.Params.Zone.Midnight(p.Period.After(u.Anchor, today))
	rent := p.Price - u.Discount.Of(p.Price)
	switch {
	case u.Until != 0 && at >= u.Until, p.Period == RentOnce && u.Status == SubscriptionActive:
		u.Status, end = SubscriptionEnded, 0
	case !a.Expired(at) && a.Covers(a.chargeTax().Gross(rent)) && s.roomFor(a, p).Code == core.OK:
		if p.Period == RentOnce {
			end = p.validUntil(at)
		}
		memo := PeriodMemo(u.Subject(), today)
		u.Status, u.Current = SubscriptionActive, Usage{Began: at, Day: today, Minimum: p.MinSpend}
		s.ChargeFee(tx, a, TransferRent, rent, memo)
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

// giveGifts credits the gift money and issues the talk time for a period.
func (s *State) giveGifts(tx *core.Tx, u *Subscription, a *Account, p *Package, end core.Time, memo string) {
	gift := Transfer{Kind: TransferGift, Amount: -p.Gift, Currency: a.Currency, Memo: memo}
	if p.Gift > 0 && s.Collect(tx, a, gift, s.HouseBook(tx, s.SellerOf(a), houseGifts, a.Currency)) {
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
