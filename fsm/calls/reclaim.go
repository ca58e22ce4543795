package calls

import (
	"cmp"
	"slices"
	"time"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/table"
)

// A quota is sized before it is known how many more calls will follow. Therefore, when a call cannot pay for its next
// billing increment, it reclaims money that other calls of the account have reserved for later (RULES.md, rule 3).

// reclaimNotice is the minimum time by which a shortened grant outlasts the grant of the call that needs the money. It
// gives the shortened call's owner time to learn of the change.
const reclaimNotice = 2 * time.Second

// surplus describes a call whose reservation reaches further into the future than that of a call that is short of
// money. Part of this reservation can be reclaimed.
type surplus struct {
	call  *Call
	needs time.Duration // the part of the call's grant that cannot be reclaimed
}

// reclaimBatch is the number of calls compared at a time to decide which of them gives up money.
const reclaimBatch = 8

// surpluses returns the calls of the given payer from which money could be reclaimed for poor, an answered call that is
// short of money. The payer is the customer or a reseller. It returns up to limit answered calls and up to limit
// ringing calls.
func (s *cashier) surpluses(poor *Call, payer string, limit int) (all []surplus) {
	if poor.Granted >= poor.MaxLength {
		return nil
	}
	horizon := max(poor.Answered.Add(poor.Granted), s.env.Now).Add(reclaimNotice)
	collect := func(calls *table.Ranks[surplusKey], beyond core.Time) {
		most := len(all) + limit
		calls.Above(nil, func(k surplusKey) bool {
			if k.until > beyond && k.call != poor.ID {
				c := s.calls.live.Get(k.call)
				all = append(all, surplus{c, horizon.Sub(cmp.Or(c.Answered, s.env.Now))})
			}
			return k.until > beyond && len(all) < most
		})
	}
	x := s.surplusIndexOf(payer)
	collect(&x.answered, horizon)
	collect(&x.ringing, horizon-s.env.Now)
	return all
}

// canReclaim reports whether money could be reclaimed from any other call for poor, a call that is short of money.
func (s *cashier) canReclaim(poor *Call) bool {
	for payer := range poor.payers {
		if len(s.surpluses(poor, payer, 1)) > 0 {
			return true
		}
	}
	return false
}

// resized returns the smallest grant that covers a talk time in one payer's billing increments, and the amount by which
// that payer's reservation would shrink. Reserved package seconds are kept.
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

// reclaimFor frees money for poor, a call that is short of money. It shortens the grants of other calls until that call
// can pay for its next billing increment, or nothing more can be freed.
func (s *cashier) reclaimFor(tx *core.Tx, poor *Call) {
	for payer := range poor.payers {
		free, limited := s.ledger.Spendable(s.ledger.FindAccount(payer))
		_, change := poor.resized(payer, poor.Granted+time.Second)
		lacks := -change - free
		if lacks <= 0 || !limited {
			continue
		}
		for range len(s.calls.ix.paidBy[payer]) {
			batch := s.surpluses(poor, payer, reclaimBatch)
			if lacks = s.reclaimFrom(tx, batch, payer, lacks); lacks <= 0 || len(batch) == 0 {
				break
			}
		}
	}
}

// reclaimFrom tries to free the missing amount, lacks, from the given calls, and returns how much is still missing. It
// starts with the calls that have the largest surplus. It takes half of a call's surplus if that is enough, and
// otherwise all of it.
func (s *cashier) reclaimFrom(tx *core.Tx, all []surplus, payer string, lacks billing.Amount) billing.Amount {
	slices.SortFunc(all, func(a, b surplus) int {
		return cmp.Or(cmp.Compare(b.call.Granted-b.needs, a.call.Granted-a.needs), a.call.ID.Compare(b.call.ID))
	})
	for i := 0; i < len(all) && lacks > 0; i++ {
		c := s.calls.live.Edit(all[i].call.ID)
		to, freed := c.resized(payer, (all[i].needs+c.Granted)/2)
		if freed < lacks {
			to, freed = c.resized(payer, all[i].needs)
		}
		s.shorten(tx, c, min(to, c.Granted))
		lacks -= freed
	}
	return lacks
}

// shorten reduces a call's grant, releases the freed money and notifies the call's owner.
func (s *cashier) shorten(tx *core.Tx, c *Call, granted time.Duration) {
	reserved := min(billing.Cover{Prepaid: c.prepaid(), Rate: c.reservingRate(c.Rate)}.Cost(granted), c.Reserved)
	s.ledger.Release(tx, s.ledger.EditAccount(tx, c.Account), c.TaxRate.Gross(c.Reserved)-c.TaxRate.Gross(reserved))
	c.Granted, c.Reserved = granted, reserved
	s.reserveAgents(tx, c)
	s.markLast(tx, c, false)
	tx.Emit(core.Event{Kind: core.EventGrantShortened, Call: c.ID, Node: c.Owner})
}

// markLast records whether the call's current grant is its last, in which case the owner need not ask for more. Every
// change of a grant must end with markLast, which keeps the indexes up to date.
func (s *cashier) markLast(_ *core.Tx, c *Call, last bool) {
	if c.LastGrant == last {
		s.calls.ix.putSurplus(c)
		return
	}
	s.calls.ix.remove(c)
	c.LastGrant = last
	s.calls.ix.add(c)
}
