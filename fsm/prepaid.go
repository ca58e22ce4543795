package fsm

import (
	"time"

	"tandem/billing"
	"tandem/fsm/number"
)

// means holds the package seconds and money that an account has available for the next quota of a call.
type means struct {
	seconds billing.Amount // package seconds that are valid for the callee
	money   billing.Amount // before tax
	limited bool           // false if there is no limit on money
	others  uint32         // number of the account's other live calls
}

// means returns the package seconds and money that account a has available for call c at the given time. The call need
// not be live yet.
func (s *State) means(a *Account, c *Call, at Time) means {
	m := means{others: a.Live}
	if c.State != 0 {
		m.others--
	}
	m.money, m.limited = s.spendable(a)
	m.money = beforeTax(c.TaxRate, c.Reserved, m.money)
	if left, limited := s.leftOfMonth(c); limited && (!m.limited || left < m.money) {
		m.money, m.limited = left, true
	}
	for p := range s.usable(a.ID, c.Ported.routed(c.Callee), at) {
		m.seconds += p.Balance.Available()
	}
	m.seconds = min(m.seconds, billing.AmountOf(maxPackageTime))
	return m
}

// usable yields the account's purchases that can pay for a call to callee at the given time, in order of use.
func (s *State) usable(account, callee string, at Time) func(yield func(*Purchase) bool) {
	return func(yield func(*Purchase) bool) {
		for _, id := range s.ix.purchases[account] {
			p := s.purchases.get(purchaseKey{account, id})
			if p.over(s.now) || !number.Permitted(p.Prefixes, nil, callee) || p.Hours != "" && !s.within("", p.Hours, at) {
				continue
			}
			if !yield(p) {
				return
			}
		}
	}
}

// follow is like next, but draws on everything that the account has: first package seconds, then money. It returns the
// next quota and reports whether more time was granted. Once a call has reserved money it gets no more package seconds,
// so that it spends seconds and money in the order in which they were granted (RULES.md, rule 3). A free call uses no
// package seconds.
func (q quota) follow(r billing.Rate, m means, most time.Duration) (quota, bool) {
	n := q
	if q.granted == q.prepaid && m.seconds > 0 && r.Cost(billing.Unlimited) > 0 {
		unit := r.Prepaid()
		now := quota{granted: q.prepaid, reserved: unit.Cost(q.prepaid)}
		if p, ok := now.next(unit, m.seconds, true, m.others, most); ok {
			n = quota{granted: p.granted, prepaid: p.granted, last: p.granted >= most}
			if n.last || n.granted >= q.granted+shortestQuota {
				return n, true
			}
		}
	}
	now := quota{granted: n.granted - n.prepaid, reserved: n.reserved}
	paid, ok := now.next(r.Since(n.prepaid), m.money, m.limited, m.others, most-n.prepaid)
	if !ok {
		n.last = true
		return n, n.granted > q.granted
	}
	return quota{granted: n.prepaid + paid.granted, prepaid: n.prepaid, reserved: paid.reserved, last: paid.last}, true
}

// reservePrepaid reserves additional package seconds until the call's reserved package time equals quota.
func (s *State) reservePrepaid(c *Call, quota time.Duration, at Time) {
	wanted := quota - c.prepaid()
	if wanted <= 0 {
		return
	}
	reserved := append([]Prepaid(nil), c.Prepaid...)
	for p := range s.usable(c.Account, c.Ported.routed(c.Callee), at) {
		part := min(wanted, billing.SecondsOf(p.Balance.Available()))
		if part <= 0 {
			continue
		}
		s.reserve(s.purchases.edit(purchaseKey{p.Account, p.ID}), part)
		reserved = addPrepaid(reserved, Prepaid{Package: p.Package, Purchase: p.ID, Time: part})
		if wanted -= part; wanted == 0 {
			break
		}
	}
	if wanted > 0 {
		panic("fsm: a quota has more prepaid seconds than there are")
	}
	c.Prepaid = reserved
}

// addPrepaid adds the time of p to the entry for the same purchase, or appends p if there is no such entry.
func addPrepaid(parts []Prepaid, p Prepaid) []Prepaid {
	for i := range parts {
		if parts[i].Purchase == p.Purchase {
			parts[i].Time += p.Time
			return parts
		}
	}
	return append(parts, p)
}

// reserve adds d to the reserved time of a purchase. A negative d releases time.
func (s *State) reserve(p *Purchase, d time.Duration) {
	var err error
	a := billing.AmountOf(d)
	if d > 0 {
		p.Balance, err = p.Balance.Reserve(a)
	} else {
		p.Balance, err = p.Balance.Release(-a)
	}
	if err != nil {
		panic("fsm: prepaid seconds: " + err.Error())
	}
	s.ix.sums.of(PackageUnit(p.Package)).Reserved += a
}

// prepaid returns the total time that the call has reserved from packages.
func (c *Call) prepaid() time.Duration { return total(c.Prepaid) }

func total(parts []Prepaid) (sum time.Duration) {
	for _, p := range parts {
		sum += p.Time
	}
	return sum
}

// Cover returns how the call is paid for: its package time, and the rate for the rest.
func (c *Call) Cover() billing.Cover { return billing.Cover{Prepaid: c.prepaid(), Rate: c.Rate} }

// Cover returns how the CDR's call was paid for. The result is valid up to the call's recorded duration.
func (r *CDR) Cover() billing.Cover { return billing.Cover{Prepaid: total(r.Prepaid), Rate: r.Rate} }

// settlePrepaid releases the package time that a call has reserved and deducts the talk time from the purchases, in the
// order in which they were reserved.
func (s *State) settlePrepaid(c *Call, talked time.Duration, r *CDR) {
	for _, part := range c.Prepaid {
		p := s.purchases.edit(purchaseKey{c.Account, part.Purchase})
		s.reserve(p, -part.Time)
		if take := min(part.Time, talked); take > 0 {
			talked -= take
			used := p.seconds(TransferUse, billing.AmountOf(take))
			used.Credit, used.Call, used.CDR = houseUsed, c.ID, r.Seq
			if _, err := s.transfer(used, &p.Balance, s.house(houseUsed, used.Currency)); err != nil {
				panic("fsm: what was reserved can be taken: " + err.Error())
			}
			p.Used = s.now
			r.Prepaid = append(r.Prepaid, Prepaid{Package: part.Package, Purchase: part.Purchase, Time: take})
		}
		s.lapse(p)
	}
}

// refundPrepaid refunds the package time that a call was charged beyond its corrected talk time. The time that was
// charged last is refunded first.
func (s *State) refundPrepaid(r *CDR, talked time.Duration) {
	kept := make([]Prepaid, 0, len(r.Prepaid))
	for _, part := range r.Prepaid {
		take := min(part.Time, talked)
		talked -= take
		if take > 0 {
			kept = append(kept, Prepaid{Package: part.Package, Purchase: part.Purchase, Time: take})
		}
		s.giveBack(r, part, part.Time-take)
	}
	r.Prepaid = kept
}

// giveBack refunds seconds to their purchase, or to the house if the purchase has expired and been deleted.
func (s *State) giveBack(r *CDR, part Prepaid, d time.Duration) {
	back := Transfer{
		Kind: TransferAmendment, Debit: houseUsed, Credit: houseIssued, Amount: billing.AmountOf(d),
		Currency: PackageUnit(part.Package), Call: r.Call, CDR: r.Seq,
	}
	to := s.house(houseIssued, back.Currency)
	p := s.purchases.edit(purchaseKey{r.Account, part.Purchase})
	if p != nil {
		back.Credit, to = "client:"+p.Account, &p.Balance
	}
	if _, err := s.transfer(back, s.house(houseUsed, back.Currency), to); err != nil {
		r.note("packages: " + err.Error())
	}
	if p != nil {
		s.lapse(p)
		s.funded(p.Account)
	}
}

// talkTime returns how long a call could last with the available money and packages if it were answered now.
func (s *State) talkTime(d *decision) time.Duration {
	longest := d.maxLength
	if len(d.routes) > 0 && d.routes[0].Limit > 0 {
		longest = min(longest, d.routes[0].Limit)
	}
	if d.free || d.flags&FlagEmergency != 0 {
		return longest
	}
	for _, h := range d.agents {
		if free, limited := s.spendable(s.accounts.get(h.Account)); h.pays() && limited {
			longest = quota{}.afford(h.Rate, h.TaxRate.Net(free), longest)
		}
	}
	m := s.means(d.account, new(d.prospect()), s.now)
	if !m.limited {
		return longest
	}
	var prepaid time.Duration
	if m.seconds > 0 {
		prepaid = quota{}.afford(d.price.rate.Prepaid(), m.seconds, longest)
	}
	return prepaid + quota{}.afford(d.price.rate.Since(prepaid), m.money, longest-prepaid)
}
