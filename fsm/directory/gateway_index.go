package directory

import (
	"maps"
	"slices"

	"tandem/fsm/core"
	"tandem/fsm/route"
)

// TroubledGateways returns the routing gateways that may deserve an alarm, in ID order. They include all that have poor
// quality, reject our registration, or were skipped for an unknown cost. The caller must not change the gateways or keep
// the pointers after the current log entry has been applied.
func (s *State) TroubledGateways() []*RoutingGateway {
	return s.routings.AppendFound(nil, slices.Sorted(maps.Keys(s.ix.troubled)))
}

// noteTrouble must follow each change that can give a gateway a place in [State.TroubledGateways].
func (s *State) noteTrouble(g *RoutingGateway) {
	if g.TripReason() != route.Usable || g.Registration.Status >= 300 || g.Unpriced.At != 0 {
		s.ix.troubled[g.ID] = struct{}{}
	} else {
		delete(s.ix.troubled, g.ID)
	}
}

// AppendGateways appends all mapping gateways and then all routing gateways to a list, in ID order.
func (s *State) AppendGateways(list []core.Subject) []core.Subject {
	for _, id := range s.mappings.Keys() {
		list = append(list, core.Subject{Kind: core.SubjectMapping, ID: id})
	}
	for _, id := range s.routings.Keys() {
		list = append(list, core.Subject{Kind: core.SubjectRouting, ID: id})
	}
	return list
}

// CallsSentTo adds up the live calls of an account's routing gateways. The ledger counts only the calls of customers.
func (s *State) CallsSentTo(account string) (live uint32) {
	for id := range s.ix.egresses[account] {
		live += s.routings.Get(id).Live
	}
	return live
}

func (x *indexes) own(g *RoutingGateway) {
	if x.egresses[g.Account] == nil {
		x.egresses[g.Account] = map[string]struct{}{}
	}
	x.egresses[g.Account][g.ID] = struct{}{}
}

func (x *indexes) disown(g *RoutingGateway) {
	if delete(x.egresses[g.Account], g.ID); len(x.egresses[g.Account]) == 0 {
		delete(x.egresses, g.Account)
	}
}
