package directory

import (
	"slices"

	"tandem/fsm/route"
)

// RouteIndex finds routing gateways by prefix. When a gateway is added or deleted, or changes a setting that indexedLike
// compares, a new RouteIndex takes over the memory of the old one, which must not be used any more.
type RouteIndex struct {
	*route.Index
	Carriers []string // carrier account IDs, including some that have lost their gateways
	Removed  []string // the prefixes that the gateways' dial plans remove from the callee, sorted
	// The following slices are indexed by route.Ref. A gateway's Ref can differ between replicas, so it must not affect
	// any decision.
	CarrierOf []uint16 // index into Carriers
	RouteData []RouteData

	refs     map[string]route.Ref // by gateway ID
	carriers map[string]uint16    // the positions in Carriers
}

// RouteIndex returns the index of all routing gateways, and builds it at its first use. It may fill a cache, so outside
// Apply it must be called on a copy from [State.Reader].
func (s *State) RouteIndex() *RouteIndex {
	if s.ix.routes != nil {
		return s.ix.routes
	}
	x := &RouteIndex{refs: make(map[string]route.Ref, s.routings.Len()), carriers: map[string]uint16{}}
	gateways := make([]route.Gateway, 0, s.routings.Len())
	s.routings.Each(func(id string, g *RoutingGateway) {
		gateways, x.Removed = append(gateways, x.enter(g, s.ix.out[id])), append(x.Removed, s.ix.out[id].plans.callee.Removed()...)
	})
	slices.Sort(x.Removed)
	var err error
	if x.Index, err = route.NewIndex(gateways); err != nil {
		panic("fsm: stored gateways: " + err.Error())
	}
	s.ix.routes = x
	return x
}

// enter gives a gateway the next Ref, and returns what the [route.Index] needs to know about it.
func (x *RouteIndex) enter(g *RoutingGateway, data RouteData) route.Gateway {
	if _, known := x.carriers[g.Account]; !known {
		x.carriers[g.Account], x.Carriers = uint16(len(x.Carriers)), append(x.Carriers, g.Account)
	}
	x.refs[g.ID] = route.Ref(len(x.RouteData))
	x.CarrierOf, x.RouteData = append(x.CarrierOf, x.carriers[g.Account]), append(x.RouteData, data)
	return route.Gateway{
		ID: g.ID, Prefixes: g.Prefixes, Priority: g.Priority,
		Terminate: g.Mode == PrefixTerminate && !g.Backup, // a backup must not hide the gateways that come before it
		Fixed:     len(g.TimeRules) == 0 && !g.Backup,
	}
}

// indexedLike reports whether two versions of a gateway have the same place in a [RouteIndex].
func (g *RoutingGateway) indexedLike(o *RoutingGateway) bool {
	return g.Account == o.Account && g.Mode == o.Mode && g.Priority == o.Priority && len(g.TimeRules) == len(o.TimeRules) &&
		g.Backup == o.Backup && slices.Equal(g.Prefixes, o.Prefixes) && slices.Equal(g.Rules.CalleePlan, o.Rules.CalleePlan)
}

// setRouteData derives a gateway's routing data again, and adds the gateway to the index if it is missing there.
func (s *State) setRouteData(g *RoutingGateway, p Plans) {
	data := g.routeData(p)
	if s.ix.out[g.ID] = data; s.ix.routes == nil {
		return
	}
	if ref, indexed := s.ix.routes.refs[g.ID]; indexed {
		s.ix.routes.RouteData[ref] = data
		return
	}
	x := new(*s.ix.routes) // the new pointer tells calls to drop what they have cached by Ref
	if err := x.Add(x.enter(g, data)); err != nil {
		panic("fsm: stored gateways: " + err.Error())
	}
	for _, prefix := range p.callee.Removed() {
		i, _ := slices.BinarySearch(x.Removed, prefix)
		x.Removed = slices.Insert(x.Removed, i, prefix)
	}
	s.ix.routes = x
}

// unroute removes an existing gateway from the index.
func (s *State) unroute(id string) {
	if s.ix.routes == nil || len(s.ix.routes.Carriers) > 2*len(s.ix.routes.refs) { // a new index omits the former carriers
		s.ix.routes = nil
		return
	}
	x := new(*s.ix.routes)
	ref, last := x.refs[id], len(x.RouteData)-1
	for _, prefix := range x.RouteData[ref].plans.callee.Removed() {
		i, _ := slices.BinarySearch(x.Removed, prefix)
		x.Removed = slices.Delete(x.Removed, i, i+1)
	}
	x.refs[x.ID(route.Ref(last))], x.CarrierOf[ref], x.RouteData[ref] = ref, x.CarrierOf[last], x.RouteData[last]
	x.CarrierOf, x.RouteData = x.CarrierOf[:last], x.RouteData[:last]
	delete(x.refs, id)
	x.Remove(ref)
	s.ix.routes = x
}
