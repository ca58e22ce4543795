package access

import (
	"slices"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
)

// identitiesOf returns the number of a phone or the networks of a mapping gateway, and nil for any other record.
func identitiesOf(record core.Record) (all []ledger.FormerDevice) {
	switch r := record.(type) {
	case *directory.Phone:
		all = append(all, ledger.FormerDevice{Phone: r.Number})
	case *directory.MappingGateway:
		for _, p := range r.Addrs {
			all = append(all, ledger.FormerDevice{Network: p})
		}
	}
	return all
}

// formerDevicesWith returns the former devices that an account has after one of its devices is deleted. It returns nil if the
// record is not a device, or if the account has no room to remember it.
func (s *State) formerDevicesWith(device core.Record) []ledger.FormerDevice {
	added := identitiesOf(device)
	if added == nil {
		return nil
	}
	all := slices.Clone(s.ledger.FindAccount(accountOf(device)).FormerDevices)
	all = append(slices.DeleteFunc(all, func(f ledger.FormerDevice) bool { return slices.Contains(added, f) }), added...)
	if len(all) > ledger.MaxFormerDevices {
		return nil
	}
	return all
}

// NoteDeletion remembers a device of a restricted account that a reseller has deleted. Otherwise the reseller could evade
// the restriction by creating the same device for another customer. Other records are ignored.
func (s *State) NoteDeletion(tx *core.Tx, reseller string, deleted core.Record) {
	if all := s.formerDevicesWith(deleted); all != nil && s.restrictedAbove(reseller, accountOf(deleted)) != "" {
		s.ledger.SetFormerDevices(tx, accountOf(deleted), all)
	}
}

// formerlyRestricted returns a restricted account whose restriction a device would evade, because the device has the number
// or an address of a deleted device. It returns "" if there is none.
func (s *State) formerlyRestricted(reseller string, device core.Record) (found string) {
	wanted := identitiesOf(device)
	if wanted == nil {
		return ""
	}
	overlaps := func(f ledger.FormerDevice) bool {
		return slices.ContainsFunc(wanted, func(w ledger.FormerDevice) bool {
			return f.Phone == w.Phone && (f.Phone != "" || f.Network.Contains(core.Addr{IP: w.Network.IP}) || w.Network.Contains(core.Addr{IP: f.Network.IP}))
		})
	}
	for a := range s.ledger.WithFormerDevices {
		if s.ledger.InBranch(reseller, a.ID) && slices.ContainsFunc(a.FormerDevices, overlaps) {
			if above := s.restrictedAbove(reseller, a.ID); above != "" && !s.ledger.InBranch(above, accountOf(device)) {
				found = core.MinNonEmpty(found, above)
			}
		}
	}
	return found
}

// restrictedForAnyReseller reports whether any reseller above an account is bound by a restriction that covers the account.
func (s *State) restrictedForAnyReseller(a *ledger.Account) bool {
	for reseller := range s.ledger.ResellersOf(a) {
		if s.restrictedAbove(reseller.ID, a.ID) != "" {
			return true
		}
	}
	return false
}

// sharesAddress reports whether a record is a gateway whose calls could fall to a gateway of another of the reseller's customers.
func (s *State) sharesAddress(reseller string, record core.Record) bool {
	g, ok := record.(*directory.MappingGateway)
	if !ok {
		return false
	}
	for at := range s.branch(reseller) {
		if at.Kind != core.SubjectMapping {
			continue
		}
		other := s.directory.FindMappingGateway(at.ID)
		if other.Account != g.Account && (anyWithin(g.Addrs, other.Addrs) || anyWithin(other.Addrs, g.Addrs)) {
			return true
		}
	}
	return false
}
