package fsm

import (
	"cmp"
	"slices"
	"time"

	"tandem/billing"
)

// A quota is sized before anybody knows how many calls will follow. So when a call cannot
// pay for its next increment, it takes back money that other calls of the account have
// reserved for a later time (RULES.md, rule 3).

// reclaimNotice is how much longer than the call in need another one may talk at least.
// Its owner has that long to learn of the shorter grant.
const reclaimNotice = 2 * time.Second

// surplus is what a call has reserved for later than another one needs money.
type surplus struct {
	call  *Call
	needs time.Duration // the part of its grant that stays in any case
}

// reclaimBatch is how many calls are compared at a time for which of them gives.
const reclaimBatch = 8

// surpluses returns those of the calls that share a payer, the client or a reseller, with an
// answered call: up to limit of the ringing ones, and as many of the answered.
func (s *State) surpluses(poor *Call, payer string, limit int) (all []surplus) {
	if poor.Granted >= poor.MaxLength {
		return nil
	}
	horizon := max(poor.Answered.Add(poor.Granted), s.now).Add(reclaimNotice)
	collect := func(calls *ranks[surplusKey], beyond Time) {
		most := len(all) + limit
		calls.above(nil, func(k surplusKey) bool {
			if k.until > beyond && k.call != poor.ID {
				c := s.calls.get(k.call)
				all = append(all, surplus{c, horizon.Sub(cmp.Or(c.Answered, s.now))})
			}
			return k.until > beyond && len(all) < most
		})
	}
	x := s.surplusIndexOf(payer)
	collect(&x.answered, horizon)
	collect(&x.ringing, horizon-s.now)
	return all
}

// canReclaim reports whether other calls have anything to give to this one.
func (s *State) canReclaim(poor *Call) bool {
	for payer := range poor.payers {
		if len(s.surpluses(poor, payer, 1)) > 0 {
			return true
		}
	}
	return false
}

// resized returns the least grant that covers a talk time by the increments of one payer,
// and how much less that payer would reserve for it. Prepaid seconds stay.
func (c *Call) resized(payer string, talk time.Duration) (granted time.Duration, freed billing.Amount) {
	prepaid := c.prepaid()
	for i := range c.Agents {
		if h := &c.Agents[i]; h.Account == payer {
			rate := c.reservingRate(h.Rate)
			granted = rate.Through(max(talk, prepaid, time.Second))
			return granted, h.TaxRate.Gross(h.Reserved) - h.TaxRate.Gross(rate.Cost(granted))
		}
	}
	rate := c.reservingRate(c.Rate).Since(prepaid)
	paid := rate.Through(max(talk-prepaid, time.Second))
	return prepaid + paid, c.TaxRate.Gross(c.Reserved) - c.TaxRate.Gross(rate.Cost(paid))
}

// reclaimFor frees money until the next increment of a call can be paid.
func (s *State) reclaimFor(poor *Call) {
	for payer := range poor.payers {
		free, limited := s.spendable(s.accounts.get(payer))
		_, change := poor.resized(payer, poor.Granted+time.Second)
		lacks := -change - free
		if lacks <= 0 || !limited {
			continue
		}
		for range len(s.ix.paidBy[payer]) {
			batch := s.surpluses(poor, payer, reclaimBatch)
			if lacks = s.reclaimFrom(batch, payer, lacks); lacks <= 0 || len(batch) == 0 {
				break
			}
		}
	}
}

// reclaimFrom frees an amount and returns how much of it still lacks. The calls that are
// furthest ahead give first: half of their lead if that is enough, else all of it.
func (s *State) reclaimFrom(all []surplus, payer string, lacks billing.Amount) billing.Amount {
	slices.SortFunc(all, func(a, b surplus) int {
		return cmp.Or(cmp.Compare(b.call.Granted-b.needs, a.call.Granted-a.needs), a.call.ID.compare(b.call.ID))
	})
	for i := 0; i < len(all) && lacks > 0; i++ {
		c := s.calls.edit(all[i].call.ID)
		to, freed := c.resized(payer, (all[i].needs+c.Granted)/2)
		if freed < lacks {
			to, freed = c.resized(payer, all[i].needs)
		}
		s.shorten(c, min(to, c.Granted))
		lacks -= freed
	}
	return lacks
}

// shorten gives a call a smaller quota and tells its owner.
func (s *State) shorten(c *Call, granted time.Duration) {
	reserved := min(billing.Cover{Prepaid: c.prepaid(), Rate: c.reservingRate(c.Rate)}.Cost(granted), c.Reserved)
	s.release(s.accounts.edit(c.Account), c.TaxRate.Gross(c.Reserved)-c.TaxRate.Gross(reserved))
	c.Granted, c.Reserved = granted, reserved
	s.reserveAgents(c)
	s.markLast(c, false)
	s.event(Event{Kind: EventGrantShortened, Call: c.ID, Node: c.Owner})
}

// markLast notes whether the owner of a call may stop asking for more. Every change of a grant
// ends with it, which keeps the indexes right.
func (s *State) markLast(c *Call, last bool) {
	if c.LastGrant == last {
		s.ix.putSurplus(c)
		return
	}
	s.ix.remove(c)
	c.LastGrant = last
	s.ix.add(c)
}
