package fsm

import (
	"time"

	"tandem/billing"
	"tandem/fsm/number"
)

// means are what an account can pay the next quota of a call with.
type means struct {
	seconds billing.Amount // of its packages, for that callee
	money   billing.Amount // before tax
	limited bool           // money is
	others  uint32         // live calls beside this one
}

// means returns what an account has at a time for a call, which need not be live yet.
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

// usable yields the purchases that may pay for a call to a number, in the order
// in which they are used.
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

// follow returns the quota that follows, as next does, of everything that the account has: of
// prepaid seconds as long as there are any, then of money. Once a call has reserved money its
// prepaid seconds stay what they are, so that the order in which it takes them is that of its
// grants (RULES.md, rule 3). A call that costs nothing takes none.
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

// reservePrepaid reserves the prepaid seconds of a call's quota that are not reserved yet.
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

// addPrepaid adds to the part of its purchase, or behind the others.
func addPrepaid(parts []Prepaid, p Prepaid) []Prepaid {
	for i := range parts {
		if parts[i].Purchase == p.Purchase {
			parts[i].Time += p.Time
			return parts
		}
	}
	return append(parts, p)
}

// reserve adds a time, which may be negative, to what is reserved of a purchase.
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

// prepaid returns how many of its seconds a call has paid ahead.
func (c *Call) prepaid() time.Duration { return total(c.Prepaid) }

func total(parts []Prepaid) (sum time.Duration) {
	for _, p := range parts {
		sum += p.Time
	}
	return sum
}

// Cover is how a call is paid for.
func (c *Call) Cover() billing.Cover { return billing.Cover{Prepaid: c.prepaid(), Rate: c.Rate} }

// Cover is how the call of a CDR was paid for, up to the length that it has.
func (r *CDR) Cover() billing.Cover { return billing.Cover{Prepaid: total(r.Prepaid), Rate: r.Rate} }

// settlePrepaid frees what a call has reserved of packages, and takes from them what it has
// talked of that: the first seconds first.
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

// refundPrepaid gives back what a call has taken of packages and, as it turned
// out, has not talked. What was taken last comes back first.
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

// giveBack moves seconds back to their purchase, or to the house when that is
// over and gone.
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

// talkTime returns how long the means of its account let a call last that is answered now.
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
