package calls

import (
	"cmp"
	"slices"
	"time"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/table"
)

// A call reserves money for a quota of talk time without knowing how many more calls the account will make. A later
// call may therefore be unable to pay for its next billing increment. Such a call reclaims money that other calls of
// the account have reserved but do not need yet (RULES.md, rule 3).

// reclaimNotice is a safety margin used when reserved money is moved from one call to another. The call that gives up
// money keeps at least this much more talk time than the call that receives it. This gives the first call's node time
// to learn about the shorter limit.
const reclaimNotice = 2 * time.Second

// surplus describes a call that has reserved more money than it needs soon. Part of that money can be given to a call
// that is short of funds and would run out of talk time sooner.
type surplus struct {
	call  *Call
	needs time.Duration // the part of the call's grant that cannot be reclaimed
}

// reclaimBatch is how many calls are examined at a time for unused reserved money that another call could use.
const reclaimBatch = 8

// maxReclaims is the number of calls after which one extension stops reclaiming money, so that it cannot delay Apply.
const maxReclaims = 256

// surpluses looks for money for an answered call that is running out of credit. It returns other calls of the same payer
// (a customer or reseller) that have reserved more than they will need soon. The result holds at most limit answered
// calls and at most limit ringing calls.
func (s *charger) surpluses(poor *Call, payer string, limit int) (all []surplus) {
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
	x := s.calls.ix.surplusOf(payer)
	collect(&x.answered, horizon)
	collect(&x.ringing, horizon-s.env.Now)
	return all
}

// canReclaim reports whether a call that is short of money could reclaim money from the reservation of any other call.
func (s *charger) canReclaim(poor *Call) bool {
	for payer := range poor.payers {
		if len(s.surpluses(poor, payer, 1)) > 0 {
			return true
		}
	}
	return false
}

// resized computes the effect of shortening a call's granted talk time to the given duration. It returns that duration
// rounded up to the payer's billing increments, and the money that would be freed from the payer's reservation.
// Reserved package seconds are kept.
func (c *Call) resized(payer string, talk time.Duration) (granted time.Duration, freed billing.Amount) {
	prepaid := c.prepaid()
	for i := range c.Resellers {
		if h := &c.Resellers[i]; h.Account == payer {
			rate := c.reservingRate(h.Rate)
			granted = rate.Through(max(talk, prepaid, time.Second))
			return granted, h.TaxRate.Gross(h.Reserved) - h.TaxRate.Gross(rate.Cost(granted))
		}
	}
	rate := c.reservingRate(c.Rate).Since(prepaid)
	paid := rate.Through(max(talk-prepaid, time.Second))
	return prepaid + paid, c.TaxRate.Gross(c.Reserved) - c.TaxRate.Gross(rate.Cost(paid))
}

// reclaimFor frees money for a call that cannot pay for its next billing increment. It reduces the granted talk time of
// other calls until enough money is free, or until nothing more can be freed.
func (s *charger) reclaimFor(tx *core.Tx, poor *Call) {
	examined := 0
	for payer := range poor.payers {
		free, limited := s.ledger.Spendable(s.ledger.FindAccount(payer))
		_, change := poor.resized(payer, poor.Granted+time.Second)
		lacks := -change - free
		if lacks <= 0 || !limited {
			continue
		}
		for examined < maxReclaims {
			batch := s.surpluses(poor, payer, reclaimBatch)
			examined += len(batch)
			if lacks = s.reclaimFrom(tx, batch, payer, lacks); lacks <= 0 || len(batch) == 0 {
				break
			}
		}
	}
}

// reclaimFrom covers a shortfall by freeing money that the given calls have reserved but do not need yet. It returns
// the remaining shortfall. Calls with the largest surplus are reduced first. A call loses half of its surplus if that
// is enough, and otherwise all of it.
func (s *charger) reclaimFrom(tx *core.Tx, all []surplus, payer string, lacks billing.Amount) billing.Amount {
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

// shorten reduces a call's granted talk time, releases the freed money and notifies the call's owner.
func (s *charger) shorten(tx *core.Tx, c *Call, granted time.Duration) {
	reserved := min(billing.Cover{Prepaid: c.prepaid(), Rate: c.reservingRate(c.Rate)}.Cost(granted), c.Reserved)
	s.ledger.Release(tx, s.ledger.EditAccount(tx, c.Account), c.TaxRate.Gross(c.Reserved)-c.TaxRate.Gross(reserved))
	s.setGrant(c, granted, reserved)
	s.reserveResellers(tx, c)
	s.markLast(tx, c, false)
	tx.Emit(core.Event{Kind: core.EventGrantShortened, Call: c.ID, Node: c.Owner})
}

// markLast records whether the call's granted talk time is final, in which case the owner node need not ask for more.
// It must be called after every change of the granted time, because it also updates the indexes.
func (s *charger) markLast(_ *core.Tx, c *Call, last bool) {
	s.expose(c, c.Screened)
	if c.LastGrant == last {
		s.calls.ix.putSurplus(c)
		return
	}
	s.calls.ix.remove(c)
	c.LastGrant = last
	s.calls.ix.add(c)
}
