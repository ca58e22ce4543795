package calls

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// Verify checks the loaded records for faults that would make Reindex or a command panic.
// In particular, the ledger must hold exactly the reservations of the live calls and the open legs.
func (s *State) Verify() error {
	var errs []error
	money, seconds, live := map[string]billing.Amount{}, map[ledger.PurchaseKey]billing.Amount{}, map[string]uint32{}
	s.live.Each(func(id core.CallID, c *Call) {
		if c.ID != id || int(c.Candidate) >= len(c.Candidates) || len(c.Owners) == 0 {
			errs = append(errs, fmt.Errorf("the stored data of live call %x is inconsistent: its ID, route or owner node is invalid", id))
		}
		for payer, amount := range c.payers {
			money[payer] += amount
		}
		for _, p := range c.Prepaid {
			seconds[ledger.PurchaseKey{Account: c.Account, ID: p.Purchase}] += billing.AmountOf(p.Time)
		}
		live[c.Account]++
	})
	s.openLegs.Each(func(id LegID, l *openLeg) {
		missing := func(payer string) bool { return s.ledger.FindAccount(payer) == nil }
		if len(l.Payers) == 0 || len(l.Payers) != len(l.Amounts) || slices.ContainsFunc(l.Payers, missing) {
			errs = append(errs, fmt.Errorf("the stored payers of an open leg of call %x are inconsistent", id.Call))
			return
		}
		for _, payer := range l.Payers {
			money[payer] += l.reserved(payer)
		}
		for _, p := range l.Prepaid {
			seconds[ledger.PurchaseKey{Account: l.Payers[0], ID: p.Purchase}] += billing.AmountOf(p.Time)
		}
	})
	s.ended.Each(func(id core.CallID, t *tombstone) {
		if t.Left && t.Last == nil || t.Last != nil && !t.Last.fits(id) || t.Estimate.Granted != 0 && t.Final == nil {
			errs = append(errs, fmt.Errorf("the stored data of ended call %x is incomplete or inconsistent", id))
		}
	})
	return errors.Join(append(errs, s.ledger.CheckAccounts(money, live), s.ledger.CheckPurchases(seconds))...)
}

// Check verifies that counters and indexes match the live calls, and that each reseller has reserved enough money for
// the talk time granted to its customers. The error wraps [core.ErrInvariant].
func (s *State) Check() error {
	ingresses, egresses := map[string]uint32{}, map[string]uint32{}
	reserved, carriers := phoneReservations{}, carrierCounts{}
	devices := core.CallSets[deviceLeg]{}
	s.live.Each(func(_ core.CallID, c *Call) {
		ingresses[c.MappingGateway]++
		egresses[c.gateway()]++
		reserved.add(c, c.Reserved)
		carriers.add(c.Candidates)
		if c.Phone != "" {
			devices.Add(c.callingDevice(), c.ID)
		}
		if to := c.calledDevice(); to.device != (core.Addr{}) {
			devices.Add(to, c.ID)
		}
	})
	if !maps.Equal(carriers, s.ix.carriers) {
		return core.InvariantError("the index of routes by carrier does not match the live calls")
	}
	if !maps.EqualFunc(devices, s.ix.devices, maps.Equal) {
		return core.InvariantError("the index of calls by device does not match the live calls")
	}
	s.openLegs.Each(func(_ LegID, l *openLeg) { reserved.addLeg(l, 1) })
	if !maps.Equal(reserved, s.ix.reserved) {
		return core.InvariantError("the index of reserved money by phone does not match the live calls")
	}
	delete(egresses, "") // calls without a destination are not counted
	same := func(counted uint32, indexed int) bool { return int(counted) == indexed }
	if !maps.EqualFunc(ingresses, s.ix.from, same) || !maps.EqualFunc(egresses, s.ix.to, same) {
		return core.InvariantError("the index of call counts by gateway does not match the live calls")
	}
	return errors.Join(s.directory.CheckCounters(ingresses, egresses), s.checkOwners(), s.checkPayers())
}

func (s *State) checkOwners() error {
	first := ""
	owned := 0
	for p, ids := range s.ix.owned {
		owned += len(ids)
		for id := range ids {
			if c := s.live.Get(id); c == nil || c.place() != p {
				first = core.MinNonEmpty(first, fmt.Sprintf("call %x is indexed under the wrong node or service address", id))
			}
		}
	}
	if owned != s.live.Len() {
		first = fmt.Sprintf("the nodes own %d calls, but %d calls exist", owned, s.live.Len())
	}
	return core.InvariantError(first)
}

func (s *State) checkPayers() error {
	first := ""
	bad := func(format string, args ...any) { first = core.MinNonEmpty(first, fmt.Sprintf(format, args...)) }
	s.live.Each(func(id core.CallID, c *Call) {
		for payer := range c.payers {
			if x := s.ix.surplus[payer]; x != nil && (x.keys[id] != c.surplusKey(payer, 0) || len(x.keys) != len(s.ix.paidBy[payer])) {
				bad("call %x is in the wrong position in the list of surplus reservations of %s", id, payer)
			}
		}
		for _, h := range c.Resellers {
			// Check the exact reserved amount only if the price is constant. Otherwise the price may have risen while
			// the call was ringing.
			steady := len(h.Rate.Changes) == 0 && c.Answered.Sub(c.Started) < longestSetUp/2
			if steady && !c.Emergency() && h.Reserved != h.Rate.Cost(c.Granted) {
				bad("call %x is allowed %s of talk time, but reseller %s has reserved %s", id, c.Granted, h.Account, h.Reserved)
			}
		}
	})
	return core.InvariantError(first)
}
