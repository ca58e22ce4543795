package dids

import (
	"cmp"

	"tandem/fsm/core"
	"tandem/fsm/number"
	"tandem/fsm/rates"
)

// supplyGaps returns the gaps of an assigned DID that only the provider can close.
func (s *State) supplyGaps(n *DID) (gaps []core.Gap) {
	if n.Account == "" {
		return nil
	}
	if !s.directory.Delivers(n.Supplier) {
		g := core.Blocker(core.Subject{Kind: core.SubjectMapping}, "delivers_dids",
			"Calls to this DID are rejected, because no enabled inbound trunk accepts them from its supplier.", "Add an inbound trunk for the supplier.")
		g.Owner = n.Supplier
		gaps = append(gaps, g)
	}
	if t := s.rates.FindRateTable(n.RateTable); t != nil && t.Active == 0 {
		gaps = append(gaps, core.Blocker(t.Subject(), "", "Calls to this DID are rejected, because its rate table has no rates.", "Import a rate deck."))
	}
	return gaps
}

// Gaps returns what is missing on the path from the supplier of an assigned DID to its target. Only settings count: a
// phone that is offline, for example, is not a gap.
func (s *State) Gaps(n *DID) []core.Gap {
	if n.Account == "" {
		return nil
	}
	gaps := s.supplyGaps(n)
	// A price can depend on the caller and the hour, so this gap is too uncertain to stop the fees of a later month.
	if t := s.rates.FindRateTable(n.RateTable); t != nil && t.Active != 0 {
		if _, _, priced := s.rates.LookupRate(t.ID, rates.QueryFor(number.Plain(n.Number), ""), s.env.Now); !priced {
			gaps = append(gaps, core.Blocker(t.Subject(), "", "Calls to this DID are rejected, because its rate table has no price for it.", "Import a rate deck."))
		}
	}
	// Without a target, each number of a range rings its own phone.
	if n.Target == (Target{}) && n.Last != "" && s.directory.HasPhoneWithin(n.Account, n.Number, n.Last) {
		return gaps
	}
	if g := s.targetGap(n, cmp.Or(n.Target, Target{Phone: n.Number})); g.Blocks {
		g.Blocks = g.At.Kind == core.SubjectPhone || s.targetGap(n, n.Fallback).Blocks // a locked phone ends the call
		gaps = append(gaps, g)
	}
	return gaps
}

// targetGap returns the reason why a target takes no calls, or the zero gap.
func (s *State) targetGap(n *DID, t Target) core.Gap {
	if !s.Usable(n.Account, t) {
		return core.Blocker(n.Subject(), "gateway", "This DID has no target that its customer may use.", "Choose where its calls go.")
	}
	if g := s.directory.FindRoutingGateway(t.Gateway); g != nil && g.Disabled {
		return core.Blocker(g.Subject(), "disabled", "The gateway that takes the calls to this DID is disabled.", "Enable the gateway.")
	}
	if p := s.directory.FindPhone(t.Phone); p != nil && p.LockIn {
		return core.Blocker(p.Subject(), "lock_in", "The phone that takes the calls to this DID is locked for incoming calls.", "Unlock the phone.")
	}
	return core.Gap{}
}

// Reachable reports whether no gap blocks a DID.
func (s *State) Reachable(n *DID) bool { return core.RejectBlocked(s.Gaps(n)).Code == core.OK }

// CutOff counts the rented DIDs that would get no more calls if a gateway changed from old to next. For a deletion, next is nil.
func (s *State) CutOff(old, next core.Record) (count int) {
	account, lost := s.directory.StopsDelivering(old, next), map[string]bool{}
	if account == "" {
		return 0
	}
	s.dids.Each(func(_ string, n *DID) {
		if _, known := lost[n.Supplier]; !known {
			lost[n.Supplier] = s.directory.Delivers(n.Supplier) && !s.directory.DeliversWithout(n.Supplier, account)
		}
		if n.Account != "" && lost[n.Supplier] {
			count++
		}
	})
	return count
}
