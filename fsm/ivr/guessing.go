package ivr

import (
	"tandem/fsm/cards"
	"tandem/fsm/menu"
)

// Limits on the number of wrong calling card PINs within countPeriod. The counts are exact and cover the whole cluster.
//
// Once a limit is reached, a caller can use only a card that was last used from the same caller number. Further
// guessing is then useless. Honest customers can still use their cards, even if the attacker shares their mapping
// gateway or forges their numbers.
const (
	maxWrongByCaller = 5
	maxWrongBySource = 100              // for one mapping gateway or phone
	maxWrongByTenant = maxCounters / 10 // for all sources of a customer or reseller, so that it cannot fill the counters
	// After maxWrongAnywhere wrong PINs from all sources together, each source is allowed only fewWrongBySource wrong
	// PINs.
	maxWrongAnywhere = 500
	fewWrongBySource = 10
)

// wrongAnywhere is the key of the counter that counts wrong calling card PINs from all callers and sources together.
const wrongAnywhere = "pin"

// findCard returns the card whose PIN a caller has entered. If there is no such card, it counts a wrong PIN, and
// returns nil and the name of the error prompt to play.
func (s *State) findCard(d *menu.Dialogue, source, branch string) (_ *cards.Card, failure string) {
	bySource, byCaller := "pin/source/"+source, "pin/caller/"+d.Caller
	byTenant := "pin/tenant/" + branch
	restricted := s.counted(byTenant) >= maxWrongByTenant || s.counted(byCaller) >= maxWrongByCaller || s.counted(bySource) >= maxWrongBySource ||
		s.counted(bySource) >= fewWrongBySource && s.counted(wrongAnywhere) >= maxWrongAnywhere || s.counters.Len() >= maxCounters
	switch c := s.cards.WithPIN(d.PIN); {
	case c != nil && (!restricted || d.Caller != "" && c.Caller == d.Caller):
		return c, ""
	case restricted:
		return nil, "too-many-attempts"
	}
	s.count(wrongAnywhere)
	s.count(byTenant)
	if s.count(bySource); d.Caller != "" { // anonymous callers are counted only by their source
		s.count(byCaller)
	}
	return nil, "invalid-pin"
}
