package directory

import (
	"math"
	"slices"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/route"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// MappingGateway is an inbound trunk: a gateway from which a customer sends calls.
type MappingGateway struct {
	ID          string
	Account     string
	Addrs       []core.Prefix // networks that its signalling may come from
	Port        uint16        // source port; 0 means any
	TechPrefix  string        // stripped from the callee; distinguishes gateways on one address
	Disabled    bool
	MaxCalls    uint32 // concurrent calls; 0 means no limit
	MaxCPS      uint32 // calls per second; 0 means 200 on each node
	Routes      []string
	DenyRoutes  bool // treat Routes as a deny list instead of an allow list
	Rules       NumberRules
	Media       MediaMode
	Source      SourcePolicy
	NAT         bool
	RateTable   string // if set, overrides the account's rate table
	Profile     Profile
	Access      Access
	Note        string
	RouteGroups []string    // like Routes, but names gateway groups
	Order       route.Order // zero means the ROUTE_ORDER parameter
	TimeRules   []string

	MaxCPSByIP       uint32
	SameAreaRates    string // rate table for calls within one area, such as intrastate calls
	UnknownAreaRates string

	// The state machine maintains the following fields. An fsm.Put does not change them.
	Live          uint32
	CallsTotal    uint64
	SecondWindow  core.Time
	SecondCalls   uint32
	SecondSources []core.Addr // sources of this second's calls; kept only if MaxCPSByIP is set
}

var portNumber = schema.Integer[uint16]("", 0, math.MaxUint16)

// MappingGatewayEntity describes the mapping gateway as an entity.
var MappingGatewayEntity = core.Entity{
	Kind: core.SubjectMapping, Path: "/gateways/mapping", Key: "id",
	Help: "An ingress: where a customer's calls come from",
	New:  func(id string) core.Record { return &MappingGateway{ID: id} },
}

// Subject implements [core.Record].
func (g *MappingGateway) Subject() core.Subject {
	return core.Subject{Kind: core.SubjectMapping, ID: g.ID}
}

// Describe implements [core.Record].
func (g *MappingGateway) Describe(d *schema.Description) {
	d.Group("who")
	schema.Add(d, 1, "account", &g.Account, core.AccountRef, "The client that pays for its calls").Required().Billing()
	schema.Add(d, 2, "rate_table", &g.RateTable, core.RateTableRef, "What its calls cost").Billing().Default("the account's")
	schema.Add(d, 3, "addrs", &g.Addrs, core.NetworkList, "Networks that its signalling comes from").Common().Default("any, with a password").VOS("remoteIps").Billing()
	schema.Add(d, 4, "port", &g.Port, portNumber, "Port that its signalling comes from").Default("any")
	schema.Add(d, 5, "username", &g.Access.User, core.NameText, "It has to authenticate as this user").Default("its address says who calls").Billing()
	schema.Add(d, 6, "password", &g.Access.Digests, sealedDigests, "Password of that user; never shown again").Billing()
	schema.Add(d, 7, "tech_prefix", &g.TechPrefix, core.DigitText, "Stripped from the callee; tells gateways on one address apart")
	schema.Add(d, 19, "note", &g.Note, core.LongText, "Free text for people")
	d.Group("limits")
	schema.Add(d, 30, "disabled", &g.Disabled, schema.Bool, "It gets no new calls; live ones go on").Common().VOS("lockType")
	schema.Add(d, 31, "max_calls", &g.MaxCalls, core.CallCount, "Most calls at once").Common().Default("no limit").VOS("capacity")
	schema.Add(d, 32, "max_cps", &g.MaxCPS, core.CallCount, "Most new calls in a second").Default("200 on each node")
	schema.Add(d, 33, "max_cps_by_ip", &g.MaxCPSByIP, core.CallCount, "Most new calls in a second from one of its addresses").Default("no limit")
	schema.Add(d, 39, "time_rules", &g.TimeRules, timeRuleRefs, "What is different at some hours; the first that applies counts")
	d.Group("routing")
	schema.Add(d, 60, "routes", &g.Routes, core.RoutingRefs, "Routing gateways that it may use").Default("all")
	schema.Add(d, 61, "deny_routes", &g.DenyRoutes, schema.Bool, "Routes names those that it may not use")
	schema.Add(d, 62, "route_groups", &g.RouteGroups, gatewayGroupRefs, "Gateway groups whose members count as named in routes")
	schema.Add(d, 63, "route_order", &g.Order, routeOrder, "Keys by which its gateways are ranked: cost, asr, acd, pdd, load, prefix, priority, share").Default("ROUTE_ORDER")
	schema.Add(d, 64, "same_area_rates", &g.SameAreaRates, core.RateTableRef, "Rate table for calls within one area, such as intrastate ones").Billing()
	schema.Add(d, 65, "unknown_area_rates", &g.UnknownAreaRates, core.RateTableRef, "Rate table for calls whose caller or callee is in no area").Billing()
	describeLeg(d, &g.Media, &g.Source, &g.NAT, &g.Rules, &g.Profile)
}

// Fields implements [core.Encodable].
func (g *MappingGateway) Fields(c *wire.Codec) {
	core.WireName(c, &g.ID)
	schema.Wire(c, g)
	c.U32(&g.Live)
	c.Uint(&g.CallsTotal)
	x := c.Extra()
	wire.Add(&x, 1, &g.SecondWindow, wire.Int)
	wire.Add(&x, 2, &g.SecondCalls, (*wire.Codec).U32)
	wire.AddSlice(&x, 3, &g.SecondSources, maxSecondSources, core.WireEach[core.Addr])
	x.End()
}

func (s *State) admitMappingGateway(_ *core.Tx, g, old *MappingGateway) core.Outcome {
	if r := s.checkGatewayPayer(g, s.ledger.FindAccount(g.Account)); r.Code != core.OK {
		return r
	}
	if r := s.checkAccess(g); r.Code != core.OK {
		return r
	}
	plans, err := compilePlans(&g.Rules, false)
	if err != nil {
		return core.Reject(core.Invalid, err.Error())
	}
	if old == nil { // count live calls left by a deleted gateway with the same ID
		g.Live = s.calls.CountFrom(g.ID)
	} else {
		if g.Access.User != old.Access.User && g.Access.Digests == old.Access.Digests {
			g.Access.Digests = Digests{} // the digests belong to the previous user name
		}
		s.ix.unknown(old)
	}
	s.ix.plansIn[g.ID] = plans
	s.ix.known(g)
	return core.Outcome{}
}

func (s *State) releaseMappingGateway(_ *core.Tx, g *MappingGateway) core.Outcome {
	s.ix.unknown(g)
	delete(s.ix.plansIn, g.ID)
	return core.Outcome{}
}

func (s *State) checkGatewayPayer(g *MappingGateway, a *ledger.Account) (r core.Outcome) {
	for _, table := range [...]string{g.RateTable, g.SameAreaRates, g.UnknownAreaRates} {
		if r = s.ledger.CheckPayer(a, table); r.Code != core.OK {
			break
		}
	}
	return r
}

// maxSecondSources is the maximum number of calls per second on a gateway that sets MaxCPSByIP.
const maxSecondSources = 4096

// countCall counts a new call towards the gateway's calls-per-second limits.
func (g *MappingGateway) countCall(now core.Time, from core.Addr) {
	w := core.RateWindow{Start: g.SecondWindow, Calls: g.SecondCalls}.After(now, time.Second)
	if g.SecondWindow, g.SecondCalls = w.Start, w.Calls; w.Calls == 1 {
		g.SecondSources = nil
	}
	if g.MaxCPSByIP > 0 && len(g.SecondSources) < maxSecondSources {
		g.SecondSources = append(g.SecondSources, from) // needs no copy: snapshots never read the appended element
	}
}

// SourceFull reports whether the source address has reached MaxCPSByIP in the current second, or the gateway has
// reached maxSecondSources.
func (g *MappingGateway) SourceFull(now core.Time, from core.Addr) bool {
	if g.MaxCPSByIP == 0 || now.Sub(g.SecondWindow) >= time.Second {
		return false
	}
	var calls uint32
	for _, a := range g.SecondSources {
		if a.IP == from.IP {
			calls++
		}
	}
	return calls >= g.MaxCPSByIP || len(g.SecondSources) == maxSecondSources
}

// IngressAt returns the mapping gateway that matches a call's source address and callee number, or nil if no gateway
// matches.
func (s *State) IngressAt(from core.Addr, callee string) *MappingGateway {
	return s.mappings.Get(s.ix.sources.find(from, callee))
}

// MayUse reports whether the mapping gateway's calls may go to a routing gateway.
func (g *MappingGateway) MayUse(to *RoutingGateway) bool {
	if len(g.Routes)+len(g.RouteGroups) == 0 {
		return true
	}
	named := slices.Contains(g.Routes, to.ID) || slices.Contains(g.RouteGroups, to.Group)
	return named != g.DenyRoutes
}

// MappingGateway returns the mapping gateway with the given ID and reports whether it exists.
func (s *State) MappingGateway(id string) (MappingGateway, bool) { return table.Copy(s.mappings, id) }

// MappingGateways returns up to limit mapping gateways whose IDs sort after the given ID, in ID order.
func (s *State) MappingGateways(after string, limit int) []MappingGateway {
	return table.Page(s.mappings, after, limit)
}

// Ingress returns a copy of the mapping gateway that matches a call's source address and callee number, and reports
// whether there is a match. The result may be used to reject a call early, but never to authorise a call.
func (s *State) Ingress(from core.Addr, callee string) (MappingGateway, bool) {
	return table.Copy(s.mappings, s.ix.sources.find(from, callee))
}

// FindMappingGateway returns the stored mapping gateway, or nil. The caller must not change the gateway or keep the
// pointer after the current log entry has been applied.
func (s *State) FindMappingGateway(id string) *MappingGateway { return s.mappings.Get(id) }

// EditMappingGateway returns the stored mapping gateway for modification in place, or nil.
func (s *State) EditMappingGateway(_ *core.Tx, id string) *MappingGateway { return s.mappings.Edit(id) }
