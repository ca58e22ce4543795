package fsm

import (
	"cmp"
	"time"
)

// Periodic bookings are no commands: the first entry whose log time has reached one makes
// it, and moves the record's due time on. So each happens once, whoever leads at midnight.

// RentPeriod is how often the price of a package is due.
type RentPeriod uint8

// The periods. They end at midnight in TIME_ZONE.
const (
	RentOnce RentPeriod = iota
	RentDaily
	RentMonthly
	RentYearly
)

// dateOf returns the date of a day that is counted from 1970.
func dateOf(n int32) time.Time { return time.Unix(int64(n)*day, 0).UTC() }

// after returns the first day behind today on which a period begins, when one began on the
// anchor. A month that lacks the anchor's day has it on its last.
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

// midnight returns when a day of the zone begins, also where its clocks skip 00:00.
func (z *Zone) midnight(n int32) Time {
	local := Time(dateOf(n).UnixMicro())
	t := z.Time(local)
	return max(t, local.Add(-z.At(t)))
}

// dueDay returns the day that was meant to begin at a due time. Rounding keeps a change of
// TIME_ZONE from making a period of the few hours between the old midnight and the new one.
func (s *State) dueDay(due Time) int32 { return s.set.Zone.Day(due.Add(12 * time.Hour)) }

// bookAt schedules the next booking of a subscription or a phone and returns its time; 0: none.
func (s *State) bookAt(due Time, about Subject) Time {
	if due != 0 {
		s.ix.bookings.push(dueKey[Subject]{due, about}, struct{}{})
	}
	return due
}

// bookDue makes a booking, unless the entry of the schedule is stale.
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

// closePeriod takes back what is left of a period's gifts, and charges what calls have
// fallen short of its minimum.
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

// openPeriod begins a period at a time if its rent can be paid, and otherwise does what the
// subscription's policy says. An account that has expired pays no rent.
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
	default: // money wakes it at once; more credit or a lower price, by the next day
		u.Status, end = SubscriptionWaiting, s.set.Zone.midnight(today+1)
	}
	if end != u.Due {
		u.Due = s.bookAt(end, u.Subject())
	}
}

// giveGifts credits the money and issues the talk time of a period.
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

// periodMemo names a period in the ledger, such as "phone 4420 from 2026-11-01".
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
