package calls

import (
	"slices"
	"time"

	"tandem/billing"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/number"
)

// charger reserves money and package time for live calls, and settles them in the ledger.
type charger struct {
	*domains
	calls *State
}

// leftOfMonth returns how much more money the calling phone may reserve this month. The second result is false unless
// the call comes from a phone with a monthly maximum. Existing reservations are deducted, so that concurrent calls
// cannot exceed the maximum together.
func (s *charger) leftOfMonth(c *Call) (left billing.Amount, limited bool) {
	if c.Phone == "" {
		return 0, false
	}
	p := s.directory.FindPhone(c.Phone)
	if p == nil || p.MonthlyMax == 0 {
		return 0, false
	}
	left = p.MonthlyMax - p.Month.Spent
	if alone := p.LiveOut == 0 || p.LiveOut == 1 && c.State != 0; alone && !s.calls.HasOpenLegs(c.Account) {
		return max(left.Plus(-c.Reserved), 0), true
	}
	return max(left.Plus(-s.calls.ix.reserved[[2]string{c.Account, c.MappingGateway}]), 0), true
}

// phoneReservations holds the money that the live calls and open legs of each phone have reserved, by account and phone.
type phoneReservations map[[2]string]billing.Amount

// add adds an amount, which may be negative, if the call comes from a phone.
func (r phoneReservations) add(c *Call, amount billing.Amount) {
	if c.Phone != "" {
		r.change(c.Account, c.MappingGateway, amount)
	}
}

func (r phoneReservations) addLeg(l *openLeg, sign int) {
	if l.Phone != "" {
		r.change(l.Payers[0], l.Phone, billing.Amount(sign)*l.Amounts[0])
	}
}

func (r phoneReservations) change(account, phone string, amount billing.Amount) {
	k := [2]string{account, phone}
	if r[k] += amount; r[k] == 0 {
		delete(r, k)
	}
}

// setGrant changes the granted talk time and the reserved money of a call that is in the indexes.
func (s *charger) setGrant(c *Call, granted time.Duration, reserved billing.Amount) {
	s.calls.ix.reserved.add(c, reserved-c.Reserved)
	c.Granted, c.Reserved = granted, reserved
}

// means returns the money and the package seconds that the given account has available for a call at the given time.
// The call need not be live yet.
func (s *charger) means(a *ledger.Account, c *Call, at core.Time) billing.Means {
	m := billing.Means{Others: a.Live}
	if c.State != 0 {
		m.Others--
	}
	m.Money, m.Limited = s.ledger.Spendable(a)
	m.Money = billing.BeforeTax(c.TaxRate, c.Reserved, m.Money)
	if left, limited := s.leftOfMonth(c); limited && (!m.Limited || left < m.Money) {
		m.Money, m.Limited = left, true
	}
	if c.Kinds.Applies(RulePackages) {
		m.Seconds = s.ledger.AvailableSeconds(a.ID, c.Destination(), at)
	}
	return m
}

// prepaid returns the total time that the call has reserved from packages.
func (c *Call) prepaid() time.Duration { return cdrs.Total(c.Prepaid) }

// Cover returns how the call is paid for: the talk time that packages cover, and the rate for the remaining time.
func (c *Call) Cover() billing.Cover { return billing.Cover{Prepaid: c.prepaid(), Rate: c.Rate} }

// reservePrepaid tops up the time that a call has reserved from the account's prepaid packages to the given total.
func (s *charger) reservePrepaid(tx *core.Tx, c *Call, quota time.Duration, at core.Time) {
	if wanted := quota - c.prepaid(); wanted > 0 {
		c.Prepaid = s.ledger.ReserveSeconds(tx, c.Account, c.Destination(), at, c.Prepaid, wanted)
	}
}

// taxRate returns the tax that an account pays on a call to a destination.
func taxRate(a *ledger.Account, to number.Destination, toPhone bool) billing.Percent {
	if a == nil || len(a.Taxes) == 0 {
		return 0
	}
	n := to.International()
	if to.ShortEmergency() && slices.ContainsFunc(a.Taxes, func(t billing.Tax) bool { return t.Calls == to.Callee() }) {
		n = to.Callee()
	}
	return billing.TaxRate(a.Taxes, n, toPhone)
}
