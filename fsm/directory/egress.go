package directory

import (
	"cmp"
	"reflect"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/route"
)

// Egress holds the settings for sending calls to a routing gateway or phone, as they were when a call started. It is
// shared between calls and must not be modified.
type Egress struct {
	Gateway  string
	Vendor   string        // carrier account
	Addrs    []core.Addr   // alternative addresses, tried in order
	Host     string        // host name to resolve when Addrs is empty
	Via      string        // transport, such as "udp" or "tcp"
	Ring     time.Duration // ring timeout; 0 means the system default
	FirstTry time.Duration // timeout for the first 1xx; 0 means the system default
	Source   SourcePolicy
	NAT      bool
	Limit    time.Duration // maximum talk time; 0 means no limit
	Limited  bool          // has limits, so route failover to it must first commit SeizeGateway
	// The next three fields apply to phones. They hold the contact (the Request-URI), the path to it, and the flow over
	// which it registered. State.FlowOwner tells which node can use the flow.
	Contact string
	Path    []string
	Flow    Flow
	Media   MediaMode
	Profile Profile
}

// LimitReached returns the limit that keeps gateway g from taking another call, or Usable. The argument from is the
// gateway that the call is leaving, or nil. The capacity that the call releases at that gateway counts as free.
func (s *State) LimitReached(g *RoutingGateway, timed *TimeRule, from *RoutingGateway) route.Reason {
	switch lines := timed.Lines(g.MaxCalls); {
	case timed != nil && timed.Closed:
		return route.Closed
	case lines > 0 && g.Live >= lines && from != g:
		return route.LinesBusy
	case g.MaxCPS > 0 && core.RateWindow{Start: g.SecondWindow, Calls: g.SecondCalls}.After(s.env.Now, g.CPSPeriod).Calls > g.MaxCPS:
		return route.CPSReached
	case g.Group != "" && s.groupFull(g, from):
		return route.GroupBusy
	}
	return route.Usable
}

// Translate returns the caller and callee as replaced by the number tables that the rules name.
func (s *State) Translate(r *NumberRules, caller, callee string) (string, string) {
	return s.lists.Translate(r.CallerTable, caller), s.lists.Translate(r.CalleeTable, callee)
}

// SentTo returns the caller and callee as rewritten by a routing gateway's translation tables and dial plans.
func (s *State) SentTo(g *RoutingGateway, call core.CallID, caller, callee string) (string, string) {
	if timed := s.TimeRule(g.TimeRules); timed != nil {
		caller, callee = s.Translate(&timed.Rules, caller, callee)
		caller, callee = s.ix.plansTimed[timed.ID].Apply(call, timed.ID, caller, callee)
	}
	caller, callee = s.Translate(&g.Rules, caller, callee)
	if len(g.Rules.CallerPlan)+len(g.Rules.CalleePlan) > 0 {
		caller, callee = s.ix.out[g.ID].plans.Apply(call, g.ID, caller, callee)
	}
	return caller, callee
}

// Outlet holds the data derived from the settings of a routing gateway.
type Outlet struct {
	plans  Plans
	Egress *Egress
	Ruled  bool // has number rules or time rules; most gateways have neither
}

func (g *RoutingGateway) outlet(p Plans) Outlet {
	return Outlet{p, g.egress(), len(g.TimeRules) > 0 || !reflect.ValueOf(g.Rules).IsZero()}
}

// egress returns the gateway settings that calls need.
func (g *RoutingGateway) egress() *Egress {
	return &Egress{
		Gateway: g.ID, Vendor: g.Account, Addrs: g.Addrs, Host: g.Host, Via: cmp.Or(g.Via, "udp"),
		Ring: g.Ring, FirstTry: g.FirstTry, Source: g.Source, NAT: g.NAT, Limit: g.MaxDuration,
		Media: g.Media, Profile: g.Profile,
		Limited: g.MaxCalls > 0 || g.MaxCPS > 0 || g.Group != "" || len(g.TimeRules) > 0 || g.Pool.MaxCalls > 0,
	}
}

// OutletOf returns the data that is derived from the settings of a routing gateway.
func (s *State) OutletOf(id string) Outlet { return s.ix.out[id] }

// RouteIndex finds routing gateways by prefix. After a gateway changes, the next call rebuilds the index.
type RouteIndex struct {
	*route.Index
	Vendors []string // carrier account IDs
	// The following slices are indexed by route.Ref. Those numbers differ between replicas and must not affect any
	// decision.
	VendorOf []uint16 // index into Vendors
	Outlets  []Outlet
}

// RouteIndex returns the index of all routing gateways, and builds it first if a gateway has changed. It may fill a
// cache, so outside Apply it must be called on a copy from [State.Reader].
func (s *State) RouteIndex() *RouteIndex {
	if s.ix.routes != nil {
		return s.ix.routes
	}
	x, numbers := new(RouteIndex), map[string]uint16{}
	gateways := make([]route.Gateway, 0, s.routings.Len())
	s.routings.Each(func(id string, g *RoutingGateway) {
		if _, known := numbers[g.Account]; !known {
			numbers[g.Account], x.Vendors = uint16(len(x.Vendors)), append(x.Vendors, g.Account)
		}
		x.VendorOf, x.Outlets = append(x.VendorOf, numbers[g.Account]), append(x.Outlets, s.ix.out[id])
		gateways = append(gateways, route.Gateway{
			ID: id, Prefixes: g.Prefixes, Terminate: g.Mode == PrefixTerminate, Fixed: len(g.TimeRules) == 0, Priority: g.Priority,
		})
	})
	var err error
	if x.Index, err = route.NewIndex(gateways); err != nil {
		panic("fsm: stored gateways: " + err.Error())
	}
	s.ix.routes = x
	return x
}
