package ledger

import (
	"slices"
	"strings"

	"tandem/fsm/core"
)

// LevelChanges lists the accounts whose calls change at a higher feature level, sorted by their IDs.
func (s *State) LevelChanges() (all []core.LevelChange) {
	_, addressesChosen := s.env.ParameterValue("SS_ACCESS_IP_CHECK")
	_, carriersChosen := s.env.ParameterValue("SERVER_VERIFY_CLEARING_CUSTOMER")
	s.EachAccount(func(a *Account) {
		add := func(change, keep string) {
			all = append(all, core.LevelChange{Gate: core.LevelNoSecondSwitch, Object: a.Subject().String(), Change: change, Keep: keep})
		}
		if len(a.AccessIPs) > 0 && !addressesChosen {
			add("its calls and registrations are accepted only from its access_ips", "tandem param set SS_ACCESS_IP_CHECK 0")
		}
		switch {
		case a.Type != Carrier || !a.Locked && a.Expiry == 0:
		case !carriersChosen:
			add("while the carrier is locked or after it has expired, it gets only emergency calls, as their last route", "tandem param set SERVER_VERIFY_CLEARING_CUSTOMER 0")
		case s.env.Params.VerifyCarrier:
			add("while the carrier is locked or after it has expired, it gets emergency calls as their last route",
				"tandem gateway set GATEWAY --role routing --disabled, for each of its gateways")
		}
	})
	slices.SortStableFunc(all, func(a, b core.LevelChange) int { return strings.Compare(a.Object, b.Object) })
	return all
}
