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

// surpluses returns those of the calls that share their account with an answered call.
func (s *State) surpluses(poor *Call) (all []surplus) {
	if s.head.Level < levelGroups || poor.Granted >= poor.MaxLength {
		return nil
	}
	horizon := max(poor.Answered.Add(poor.Granted), s.now).Add(reclaimNotice)
	for id := range s.ix.paidBy[poor.Account] {
		c := s.calls.get(id)
		needs := horizon.Sub(cmp.Or(c.Answered, s.now))
		if needs < c.Granted && c.Flags&FlagEmergency == 0 && c.shortened(needs).reserved < c.Reserved {
			all = append(all, surplus{c, needs})
		}
	}
	return all
}

// shortened returns the least quota of a call that covers a talk time. Prepaid seconds stay.
func (c *Call) shortened(talk time.Duration) quota {
	rate, prepaid := c.Rate, c.prepaid()
	if c.Answered == 0 {
		rate = rate.Ceiling(longestSetUp)
	}
	rate = rate.Since(prepaid)
	paid := rate.Through(max(talk-prepaid, time.Second))
	return quota{granted: prepaid + paid, prepaid: prepaid, reserved: rate.Cost(paid)}
}

// reclaimFor frees money until the next increment of a call can be paid. The calls that are
// furthest ahead give first: half of their lead if that is enough, else all of it.
func (s *State) reclaimFor(poor *Call) {
	all := s.surpluses(poor)
	slices.SortFunc(all, func(a, b surplus) int {
		return cmp.Or(cmp.Compare(b.call.Granted-b.needs, a.call.Granted-a.needs), a.call.ID.compare(b.call.ID))
	})
	free, _ := s.spendable(s.accounts.get(poor.Account))
	lacks := poor.shortened(poor.Granted+time.Second).reserved - poor.Reserved - free
	for i := 0; i < len(all) && lacks > 0; i++ {
		c := s.calls.edit(all[i].call.ID)
		to := c.shortened((all[i].needs + c.Granted) / 2)
		if c.Reserved-to.reserved < lacks {
			to = c.shortened(all[i].needs)
		}
		lacks -= s.shorten(c, to)
	}
}

// shorten gives a call a smaller quota, tells its owner, and returns what has become free.
func (s *State) shorten(c *Call, to quota) billing.Amount {
	freed := c.Reserved - to.reserved
	s.release(s.accounts.edit(c.Account), freed)
	c.Granted, c.Reserved = to.granted, to.reserved
	s.markLast(c, false)
	s.event(Event{Kind: EventGrantShortened, Call: c.ID, Node: c.Owner})
	return freed
}

// markLast notes whether the owner of a call may stop asking for more.
func (s *State) markLast(c *Call, last bool) {
	if c.LastGrant != last {
		s.ix.remove(c)
		c.LastGrant = last
		s.ix.add(c)
	}
}
