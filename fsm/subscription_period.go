package fsm

import (
	"cmp"
	"time"
)

// Periodic bookings are not commands. The first log entry whose time has reached a booking's due time makes the booking
// and advances the record's due time. Each booking therefore happens exactly once, whichever node is the leader at
// midnight.

// RentPeriod is how often the price of a package is due.
type RentPeriod uint8

// The rent periods. They end at midnight in TIME_ZONE.
const (
	RentOnce RentPeriod = iota
	RentDaily
	RentMonthly
	RentYearly
)

// dateOf converts a number of days since 1970 to a date in UTC.
func dateOf(n int32) time.Time { return time.Unix(int64(n)*day, 0).UTC() }

// after returns the first day after today on which a period begins, given that a period began on the anchor day. In a
// month that lacks the anchor's day of the month, the period begins on the last day.
func (p RentPeriod) after(anchor, today int32) int32 {
	if p < RentMonthly {
		return today + 1
	}
	year, month, _ := dateOf(today).Date()
	step := time.Month(1)
	if p == RentYearly {
		month, step = dateOf(anchor).Month(), 12
	}
	for ; ; month += step {
		last := time.Date(year, month+1, 0, 0, 0, 0, 0, time.UTC)
		if n := int32(last.Unix()/day) - int32(max(last.Day()-dateOf(anchor).Day(), 0)); n > today {
			return n
		}
	}
}

// midnight returns the time at which local day n begins, even if the zone's clocks skip 00:00 on that day.
func (z *Zone) midnight(n int32) Time {
	local := Time(dateOf(n).UnixMicro())
	t := z.Time(local)
	return max(t, local.Add(-z.At(t)))
}

// dueDay returns the local day that was meant to begin at the due time. It rounds to the nearest day, so that a change
// of TIME_ZONE does not create a period of a few hours between the old midnight and the new midnight.
func (s *State) dueDay(due Time) int32 { return s.set.Zone.Day(due.Add(12 * time.Hour)) }

// bookAt schedules the next booking of a subscription or phone and returns due. If due is 0, nothing is scheduled.
func (s *State) bookAt(due Time, about Subject) Time {
	if due != 0 {
		s.ix.bookings.push(dueKey[Subject]{due, about}, struct{}{})
	}
	return due
}

// bookDue makes a booking that is due. It returns false and does nothing if the schedule entry is stale.
func (s *State) bookDue(due dueKey[Subject]) bool {
	if due.key.Kind == SubjectPhone {
		return s.turnMonth(due.key.ID, due.at)
	}
	if u := s.subscriptions.get(due.key.ID); u == nil || u.Due != due.at {
		return false
	}
	u := s.subscriptions.edit(due.key.ID)
	s.closePeriod(u)
	s.openPeriod(u, due.at)
	return true
}

// closePeriod takes back the unused gift money and talk time of the current period, and charges any shortfall from the
// minimum spend.
func (s *State) closePeriod(u *Subscription) {
	if u.Status != SubscriptionActive {
		return
	}
	a, memo := s.accounts.edit(u.Account), s.periodMemo(u.Subject(), u.Current.Began)
	if p := s.purchases.edit(purchaseKey{a.ID, u.Current.Purchase}); p != nil {
		s.endPurchase(p)
	}
	if left := u.Current.GiftLeft(); left > 0 {
		s.demand(a, Transfer{Kind: TransferLapse, Amount: left, Currency: a.Currency, Memo: memo}, s.bookOf(s.sellerOf(a), houseGifts, a.Currency))
	}
	s.bill(a, TransferMinimum, u.Current.Minimum-u.Current.Spent, memo)
	u.Current = Usage{}
}

// openPeriod starts a period at the given time if the account can pay the rent. Otherwise it applies the subscription's
// UnpaidPolicy. An expired account pays no rent.
func (s *State) openPeriod(u *Subscription, at Time) {
	a, p := s.accounts.edit(u.Account), s.packages.get(u.Package)
	today := s.dueDay(at)
	if u.Status == SubscriptionPending || u.Status == SubscriptionWaiting {
		today = s.set.Zone.Day(at)
		u.Anchor = today
	}
	end := s.set.Zone.midnight(p.Period.after(u.Anchor, today))
	rent := p.Price - u.Discount.Of(p.Price)
	switch {
	case u.Until != 0 && at >= u.Until, p.Period == RentOnce && u.Status == SubscriptionActive:
		u.Status, end = SubscriptionEnded, 0
	case !a.expired(at) && a.covers(s.taxRate(a, "").Gross(rent)) && s.roomFor(a, p).Code == OK:
		if p.Period == RentOnce {
			end = p.validUntil(at)
		}
		memo := s.periodMemo(u.Subject(), at)
		u.Status, u.Current = SubscriptionActive, Usage{Began: at, Minimum: p.MinSpend}
		s.bill(a, TransferRent, rent, memo)
		s.giveGifts(u, a, p, end, memo)
	case u.Unpaid == UnpaidCancel:
		u.Status, end = SubscriptionEnded, 0
	case u.Unpaid == UnpaidSkip:
		u.Status = SubscriptionSkipped
	default: // retried on payment, and daily for more credit or a lower price
		u.Status, end = SubscriptionWaiting, s.set.Zone.midnight(today+1)
	}
	if end != u.Due {
		u.Due = s.bookAt(end, u.Subject())
	}
}

// giveGifts credits the gift money and issues the talk time for a period.
func (s *State) giveGifts(u *Subscription, a *Account, p *Package, end Time, memo string) {
	gift := Transfer{Kind: TransferGift, Amount: -p.Gift, Currency: a.Currency, Memo: memo}
	if p.Gift > 0 && s.demand(a, gift, s.bookOf(s.sellerOf(a), houseGifts, a.Currency)) {
		u.Current.Gift = p.Gift
	}
	if p.Time > 0 {
		u.Current.Purchase = s.issue(p, Purchase{Account: a.ID, Priority: cmp.Or(u.Priority, p.Priority), Until: end}, memo, "")
	}
	s.funded(a.ID)
}

// periodMemo returns the ledger memo for a period, such as "phone 4420 from 2026-11-01".
func (s *State) periodMemo(about Subject, began Time) string {
	return about.Kind.String() + " " + about.ID + " from " + printDate(s.set.Zone.Day(began))
}

func (s *State) reindexBookings() {
	s.ix.subscriptions = map[string][]string{}
	s.ix.bookings.order, s.ix.externals.order = byDue(Subject.compare), byDue(CallID.compare)
	s.subscriptions.each(func(_ string, u *Subscription) {
		s.indexSubscription(u)
		s.bookAt(u.Due, u.Subject())
	})
	s.phones.each(func(_ string, p *Phone) { s.bookAt(p.MonthEnd, p.Subject()) })
	s.externals.each(s.ix.addExternal)
}
