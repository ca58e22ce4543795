package directory

import (
	"iter"
	"maps"
	"math"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/route"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// MappingGateway is an inbound trunk: a gateway from which a customer sends calls.
type MappingGateway struct {
	ID         string
	Account    string
	Protocol   Protocol
	H323       H323Options
	Addrs      []core.Prefix // networks that its signalling may come from
	Port       uint16        // source port; 0 means any
	TechPrefix string        // stripped from the callee; distinguishes gateways on one address
	Disabled   bool
	MaxCalls   uint32 // concurrent calls; 0 means no limit
	MaxCPS     uint32 // calls per second; 0 means 200 on each node
	lists.RouteFilter
	Rules     NumberRules
	Media     MediaMode
	Source    SourcePolicy
	NAT       bool
	RateTable string // if set, overrides the account's rate table
	Profile   Profile
	Access    Access
	Note      string
	Order     route.Order // zero means the ROUTE_ORDER parameter
	TimeRules []string

	MaxCPSByIP       uint32
	SameAreaRates    string // rate table for calls within one area, such as intrastate calls
	UnknownAreaRates string
	AllowTransfer    bool
	TLSNames         []string
	DeliversDIDs     bool
	OwnCallers       bool

	// The state machine maintains the following fields. An fsm.Put does not change them.
	Live          uint32
	CallsTotal    uint64
	SecondWindow  core.Time
	SecondCalls   uint32
	SecondSources []core.Addr // source addresses of the calls in the current second, if MaxCPSByIP is set
	Binding       GatewayBinding
	Layers        ledger.Layers
}

var (
	portNumber = schema.Integer[uint16]("", 0, math.MaxUint16)
	tlsNames   = schema.List(hostName, 8)
)

// MappingGatewayEntity defines the API path, help text and constructor of mapping gateway records.
var MappingGatewayEntity = core.Entity{
	Kind: core.SubjectMapping, Path: "/gateways/mapping", Key: "id",
	Help:  "A mapping gateway is an inbound trunk, from which a customer sends calls",
	New:   func(id string) core.Record { return &MappingGateway{ID: id} },
	Roles: gatewayRoles("mapping"),
}

// Subject implements [core.Record].
func (g *MappingGateway) Subject() core.Subject {
	return core.Subject{Kind: core.SubjectMapping, ID: g.ID}
}

// Describe implements [core.Record].
func (g *MappingGateway) Describe(d *schema.Description) {
	d.Group("connection and billing")
	schema.Add(d, 1, "account", &g.Account, core.AccountRef,
		"The customer that pays for these calls. A gateway that only delivers calls to DIDs may belong to a carrier").
		Label("Customer or carrier").Required()
	schema.Add(d, 2, "rate_table", &g.RateTable, core.RateTableRef,
		"Price these calls with this rate table instead of the account's rate table").
		Label("Own rate table").Default("the account's rate table").Inherit("account")
	schema.Add(d, 3, "addrs", &g.Addrs, core.NetworkList,
		"The addresses or networks from which the customer sends calls. Leave empty to identify the customer by user name and password only").
		Label("IP addresses").Example("203.0.113.10,198.51.100.0/24").Basic().VOS("remoteIps")
	schema.Add(d, 4, "port", &g.Port, portNumber,
		"Accept calls only from this SIP port").
		Label("Source port").Example("5060").Default("any port").NotFor(roleH323)
	schema.Add(d, 5, "username", &g.Access.User, core.NameText,
		"With SIP, require digest authentication with this user name, and let the gateway register. With H.323, require the gateway to register with this H.323 ID. "+
			"If empty, the IP address alone identifies the customer").
		Label("User name").Example("trunk1").Basic()
	schema.Add(d, 6, "password", &g.Access.Digests, sealedDigests,
		"The password that belongs to the user name. It cannot be displayed after it is saved").
		Label("Gateway password").Basic()
	schema.Add(d, 7, "tech_prefix", &g.TechPrefix, core.DigitText,
		"Digits that the customer dials before each number, so that several gateways can share one IP address. The "+
			"switch removes these digits from the called number").
		Label("Tech prefix").Example("7001").Basic()
	schema.Add(d, 8, "protocol", &g.Protocol, protocolName,
		"The protocol in which the customer sends calls. A customer that uses both protocols needs one gateway for each").
		Label("Signalling protocol").Default("sip").Basic()
	schema.Add(d, 18, "tls_names", &g.TLSNames, tlsNames,
		"Accept TLS connections from the gateway's IP addresses only if the peer's certificate is valid for one of these names").
		Label("Certificate names").Example("sbc.example.com").Default("no name is required").NotFor(roleH323)
	schema.Add(d, 19, "note", &g.Note, core.LongText,
		"Free text for your own use. It has no effect on calls").
		Label("Internal note")
	d.Group("call limits")
	schema.Add(d, 30, "disabled", &g.Disabled, schema.Bool,
		"Stop new calls on this gateway. Calls in progress continue").
		Label("Out of service").Basic().VOS("lockType")
	schema.Add(d, 31, "max_calls", &g.MaxCalls, core.CallCount,
		"The highest number of calls in progress at the same time").
		Label("Concurrent call limit").Default("no limit").Basic().VOS("capacity")
	schema.Add(d, 32, "max_cps", &g.MaxCPS, core.CallCount,
		"Reject new calls above this rate (CPS)").
		Label("Calls per second").Default("200 on each node")
	schema.Add(d, 33, "max_cps_by_ip", &g.MaxCPSByIP, core.CallCount,
		"Reject new calls from one IP address above this number per second").
		Label("CPS per IP address").Default("no limit")
	schema.Add(d, 39, "time_rules", &g.TimeRules, timeRuleRefs,
		"Rules that change limits and number rules during certain hours. The first rule whose hours match applies").
		Label("Time rules")
	g.describeRoutes(d)
	g.H323.describe(d)
	describeLeg(d, &g.Media, &g.Source, &g.NAT, &g.Rules, &g.Profile)
}

// describeRoutes describes the settings that decide where the gateway's calls may go, and at which prices.
func (g *MappingGateway) describeRoutes(d *schema.Description) {
	d.Group("route selection")
	g.RouteFilter.Describe(d, 60)
	schema.Add(d, 63, "route_order", &g.Order, routeOrder,
		"The criteria by which routing gateways are sorted, most important first. Choose from \"cost\", \"asr\", "+
			"\"acd\", \"pdd\", \"load\", \"prefix\", \"priority\" and \"share\". Put \"cost\" first for least-cost routing").
		Label("Route order").Example("cost,asr").Default("prefix,priority,share").Inherit("ROUTE_ORDER")
	schema.Add(d, 64, "same_area_rates", &g.SameAreaRates, core.RateTableRef,
		"Price calls within one area, such as intrastate calls, with this rate table").
		Label("Same-area rate table")
	schema.Add(d, 65, "unknown_area_rates", &g.UnknownAreaRates, core.RateTableRef,
		"Price a call with this rate table if its caller or callee belongs to no area").
		Label("Unknown-area rate table")
	schema.Add(d, 100, "allow_transfer", &g.AllowTransfer, schema.Bool,
		"Accept this gateway's requests to transfer a call (SIP REFER). The gateway's account pays for the new call").
		Label("Allow call transfers").NotFor(roleH323)
	g.describeDIDs(d)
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
	wire.Add(&x, 4, &g.Binding, core.WireEach)
	g.Layers.AddTo(&x, 14)
	x.End()
}

func (s *State) admitMappingGateway(tx *core.Tx, g, old *MappingGateway) core.Outcome {
	if r := s.checkGatewayPayer(g, s.ledger.FindAccount(g.Account)); r.Code != core.OK {
		return r
	}
	if r := checkProtocol(g, g.Protocol, &g.Profile); r.Code != core.OK {
		return r
	}
	if len(g.TLSNames) > 0 && len(g.Addrs) == 0 {
		return core.Invalidf("tls_names", "enter the gateway's IP addresses too, because the names apply only to connections from these addresses")
	}
	if old != nil {
		g.discardStale(old)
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
		s.ix.unknown(old)
		s.countDelivering(old.deliverer(), -1)
		s.revokeMapping(tx, old.credentials(), g.credentials())
	}
	s.ix.plansIn[g.ID] = plans
	s.ix.known(g)
	s.countDelivering(g.deliverer(), +1)
	return core.Outcome{}
}

// Rejects returns the reason why the gateway may not send calls over a transport, or "" if it may.
func (g *MappingGateway) Rejects(via string) string {
	switch p := ProtocolOf(via); {
	case p != g.Protocol:
		return "does not accept calls with the protocol " + p.String()
	case len(g.TLSNames) > 0 && via != "tls": // no other transport checks the certificate
		return "has tls_names, so it accepts calls only over TLS"
	}
	return ""
}

// Via returns a transport over which the gateway may send calls.
func (g *MappingGateway) Via() string {
	if len(g.TLSNames) > 0 {
		return "tls"
	}
	return g.Protocol.Via()
}

// discardStale discards the password of a previous user name, and a registration that the new settings do not allow.
func (g *MappingGateway) discardStale(old *MappingGateway) {
	renamed := g.Access.User != old.Access.User
	if renamed && g.Access.Digests == old.Access.Digests {
		g.Access.Digests = Digests{}
	}
	if view := g.AsDynamic(); renamed || !g.Dynamic() {
		g.Binding = GatewayBinding{}
	} else if !view.Allows(g.Binding.Source) || g.Access.Digests != old.Access.Digests {
		g.Binding.Expires = 0
	}
}

func (s *State) releaseMappingGateway(tx *core.Tx, g *MappingGateway) core.Outcome {
	s.revokeMapping(tx, g.credentials(), credentials{})
	s.ix.unknown(g)
	s.countDelivering(g.deliverer(), -1)
	delete(s.ix.plansIn, g.ID)
	return core.Outcome{}
}

func (s *State) checkGatewayPayer(g *MappingGateway, a *ledger.Account) (r core.Outcome) {
	if g.DeliversDIDs && a.Type == ledger.Carrier && g.RateTable+g.SameAreaRates+g.UnknownAreaRates == "" {
		return r // the gateway reaches only DIDs, so its account never pays
	}
	if a.Type == ledger.Carrier && !g.DeliversDIDs {
		return core.Invalidf("delivers_dids", "must be set, because %q is not a customer account, and a carrier can call only DIDs", a.ID)
	}
	for _, table := range [...]string{g.RateTable, g.SameAreaRates, g.UnknownAreaRates} {
		if r = s.ledger.CheckPayer(a, table); r.Code != core.OK {
			break
		}
	}
	return r
}

// maxSecondSources is the number of calls per second that a mapping gateway with MaxCPSByIP can accept. To enforce
// MaxCPSByIP, the source address of every call in the current second is stored, and this constant limits that list.
const maxSecondSources = 4096

// countCall counts a new call towards the gateway's calls-per-second limits.
func (g *MappingGateway) countCall(now core.Time, from core.Addr) {
	w := core.RateWindow{Start: g.SecondWindow, Calls: g.SecondCalls}.After(now, time.Second)
	g.SecondWindow, g.SecondCalls = w.Start, w.Calls
	if w.Calls == 1 {
		g.SecondSources = nil
	}
	if g.MaxCPSByIP > 0 && len(g.SecondSources) < maxSecondSources {
		// A snapshot may share this slice. Appending is still safe, because the snapshot reads only up to the old
		// length.
		g.SecondSources = append(g.SecondSources, from)
	}
}

// SourceFull reports whether an IP address has reached the gateway's limit on calls per second per address
// (MaxCPSByIP). It also returns true if the gateway has already had maxSecondSources calls in this second, because it
// cannot track more.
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

// MappingGatewayAt returns the mapping gateway that matches a call's protocol, source address and callee number, or nil if no
// gateway matches.
func (s *State) MappingGatewayAt(p Protocol, from core.Addr, callee string) *MappingGateway {
	return s.mappings.Get(s.ix.sources.find(p, from, callee))
}

// Blacklists names the caller and callee black lists of a mapping gateway. Either name may be empty.
type Blacklists struct{ Caller, Callee string }

// GatewayBlacklists yields the black lists of an account's mapping gateways, in no particular order.
func (s *State) GatewayBlacklists(account string) iter.Seq[Blacklists] {
	return maps.Keys(s.ix.blacklists[account])
}

// countBlacklists adds a gateway's black lists to the index, or removes them if sign is -1.
func (x *indexes) countBlacklists(g *MappingGateway, sign int) {
	list, counts := Blacklists{g.Rules.CallerBlack, g.Rules.CalleeBlack}, x.blacklists[g.Account]
	if list == (Blacklists{}) {
		return
	}
	if counts == nil {
		counts = map[Blacklists]int{}
		x.blacklists[g.Account] = counts
	}
	if counts[list] += sign; counts[list] == 0 {
		delete(counts, list)
	}
	if len(counts) == 0 {
		delete(x.blacklists, g.Account)
	}
}

// MappingGateway returns the mapping gateway with the given ID and reports whether it exists.
func (s *State) MappingGateway(id string) (MappingGateway, bool) { return table.Copy(s.mappings, id) }

// MappingGateways returns up to limit mapping gateways whose IDs sort after the given ID, in ID order.
func (s *State) MappingGateways(after string, limit int) []MappingGateway {
	return table.Page(s.mappings, after, limit)
}

// EnabledMappingGateways returns up to limit enabled mapping gateways of an account, in ID order.
func (s *State) EnabledMappingGateways(account string, limit int) []MappingGateway {
	return s.mappings.Page(nil, limit, func(g *MappingGateway) bool { return g.Account == account && !g.Disabled })
}

// Ingress returns a copy of the mapping gateway that matches a call's protocol, source address and callee number, and
// reports whether there is a match. The result may be out of date, so it may be used to reject a call early but never
// to authorise a call.
func (s *State) Ingress(p Protocol, from core.Addr, callee string) (MappingGateway, bool) {
	return table.Copy(s.mappings, s.ix.sources.find(p, from, callee))
}

// FindMappingGateway returns the stored mapping gateway, or nil. The caller must not change the gateway or keep the
// pointer after the current log entry has been applied.
func (s *State) FindMappingGateway(id string) *MappingGateway { return s.mappings.Get(id) }

// EditMappingGateway returns the stored mapping gateway for modification in place, or nil.
func (s *State) EditMappingGateway(_ *core.Tx, id string) *MappingGateway { return s.mappings.Edit(id) }
