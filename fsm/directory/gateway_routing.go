package directory

import (
	"fmt"
	"time"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/route"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// PrefixMode says whether gateways with shorter prefixes are tried when the gateways with the longest matching prefix
// cannot complete a call.
type PrefixMode uint8

// The prefix modes.
const (
	PrefixContinue PrefixMode = iota
	PrefixTerminate
)

// RoutingGateway is an outbound trunk: a gateway through which calls are sent to a carrier.
type RoutingGateway struct {
	ID          string
	Account     string // carrier account; its rate table determines our cost
	Prefixes    []string
	Mode        PrefixMode
	Priority    int32 // lower values are tried first
	Addrs       []core.Addr
	Sources     []core.Prefix // additional networks that its requests may come from
	Host        string        // host name that nodes resolve if Addrs is empty
	Via         string        // "udp" (default), "tcp" or "tls"
	Disabled    bool
	MaxCalls    uint32 // concurrent calls; 0 means no limit
	MaxCPS      uint32 // new calls per CPSPeriod; 0 means no limit
	CPSPeriod   time.Duration
	MaxDuration time.Duration // maximum call duration; 0 means no gateway limit
	Ring        time.Duration
	FirstTry    time.Duration
	Rules       NumberRules
	Standalone  bool // the gateway has its own dynamic blacklist
	CheckRate   bool // skip the gateway if the carrier has no rate for the callee
	MinProfit   billing.Price
	MaxRate     billing.Price // highest acceptable carrier rate; 0 means no limit
	Source      SourcePolicy
	NAT         bool
	Media       MediaMode // media mode of the leg to this gateway
	Check       core.Addr // target of OPTIONS health checks; zero means Addrs
	NoCheck     bool      // disables health checks
	Profile     Profile
	Login       Login
	Note        string
	Group       string
	Reserve     uint32 // concurrent calls of the group's limit to leave for other gateways
	TimeRules   []string
	Weight      uint32
	MinMargin   int32 // lowest acceptable margin, in percent of the selling price
	AllowLoss   bool
	MinASR      uint32 // lowest acceptable answer-seizure ratio, in percent
	MinACD      time.Duration
	SuspendPoor bool
	Pool        CallerPool
	Spread      time.Duration // calls are cut at random up to this long before MaxDuration

	// The state machine maintains the following fields. An fsm.Put does not change them.
	Live         uint32
	CallsTotal   uint64
	OutUntil     core.Time // out of service until this time, as after a Retry-After
	OutReason    string
	SecondWindow core.Time
	SecondCalls  uint32
	Registration Registration
	ASRBreaker   route.Breaker
	ACDBreaker   route.Breaker
	Stall        route.Stall
	NextProbe    core.Time // when a demoted gateway next gets one test call at its normal rank
}

// CallerPool is a set of numbers that a routing gateway sends instead of the caller's number.
type CallerPool struct {
	List     string // ID of the number list; empty: no pool
	Random   bool   // pick at random instead of round-robin
	MaxCalls uint32 // limit on concurrent calls per number; 0: no limit
}

var (
	prefixMode   = schema.Enum[PrefixMode]("continue", "terminate")
	shareWeight  = schema.Integer[uint32]("", 0, 1_000_000)
	profitMargin = schema.Integer[int32]("percent", -10_000, 100)
	sipTransport = schema.OneOf("udp", "tcp", "tls")
	sipAddresses = schema.List(core.SIPAddress, core.MaxAddrs)
)

// RoutingGatewayEntity describes the routing gateway as an entity.
var RoutingGatewayEntity = core.Entity{
	Kind: core.SubjectRouting, Path: "/gateways/routing", Key: "id",
	Help: "An egress: where calls go to a vendor",
	New:  func(id string) core.Record { return &RoutingGateway{ID: id} },
}

// Subject implements [core.Record].
func (g *RoutingGateway) Subject() core.Subject {
	return core.Subject{Kind: core.SubjectRouting, ID: g.ID}
}

// Describe implements [core.Record].
func (g *RoutingGateway) Describe(d *schema.Description) {
	d.Group("who")
	schema.Add(d, 1, "account", &g.Account, core.AccountRef, "The vendor that is paid for its calls").Required().VOS("clearingAccount")
	schema.Add(d, 2, "addrs", &g.Addrs, sipAddresses, "IP addresses with port, tried in order").Common().VOS("remoteIp")
	schema.Add(d, 3, "host", &g.Host, core.LongText, "Name that calls are sent to; nodes resolve it when there are no addresses")
	schema.Add(d, 4, "via", &g.Via, sipTransport, "Transport of its signalling").Default("udp")
	schema.Add(d, 5, "check", &g.Check, core.SIPAddress, "Where OPTIONS go").Default("to its addresses")
	schema.Add(d, 6, "no_check", &g.NoCheck, schema.Bool, "It is never checked by OPTIONS")
	schema.Add(d, 9, "sources", &g.Sources, core.NetworkList, "Further networks that its requests come from; no calls are sent there")
	schema.Add(d, 19, "note", &g.Note, core.LongText, "Free text for people")
	d.Group("limits")
	schema.Add(d, 30, "disabled", &g.Disabled, schema.Bool, "It gets no new calls; live ones go on").Common().VOS("lockType")
	schema.Add(d, 31, "max_calls", &g.MaxCalls, core.CallCount, "Most calls at once").Common().Default("no limit").VOS("capacity")
	schema.Add(d, 32, "max_cps", &g.MaxCPS, core.CallCount, "Most new calls in cps_period").Default("no limit")
	schema.Add(d, 33, "cps_period", &g.CPSPeriod, schema.Duration, "Period of max_cps").Default("a second")
	schema.Add(d, 34, "max_duration", &g.MaxDuration, schema.Duration, "Longest call").Default("that of the system")
	schema.Add(d, 35, "ring", &g.Ring, schema.Duration, "Longest ringing").Default("that of the system")
	schema.Add(d, 36, "first_try", &g.FirstTry, schema.Duration, "Longest wait for a first provisional response").Default("that of the system")
	schema.Add(d, 37, "group", &g.Group, gatewayGroupRef, "Gateway group whose limits it shares").VOS("gatewayGroups")
	schema.Add(d, 38, "reserve", &g.Reserve, core.CallCount, "Lines of its group that it leaves free for the other gateways")
	schema.Add(d, 39, "time_rules", &g.TimeRules, timeRuleRefs, "What is different at some hours; the first that applies counts")
	schema.Add(d, 40, "duration_spread", &g.Spread, schema.Duration, "Calls are cut at a random time up to so long before max_duration")
	d.Group("routing")
	schema.Add(d, 60, "prefixes", &g.Prefixes, core.PrefixList, "Callees that it takes; the empty prefix (any) is every callee").Common().VOS("prefix")
	schema.Add(d, 61, "mode", &g.Mode, prefixMode, "Whether shorter prefixes are tried when this one cannot deliver").VOS("prefixStyle")
	schema.Add(d, 62, "priority", &g.Priority, core.PriorityRank, "Smaller is tried first").Common()
	schema.Add(d, 63, "standalone", &g.Standalone, schema.Bool, "It has a dynamic blacklist of its own")
	schema.Add(d, 64, "check_rate", &g.CheckRate, schema.Bool, "Skipped for numbers without a clearing rate")
	schema.Add(d, 65, "min_profit", &g.MinProfit, core.SignedPrice, "Skipped below this margin per minute, which may be negative")
	schema.Add(d, 66, "max_rate", &g.MaxRate, core.MinutePrice, "Skipped above this clearing rate").Default("no limit")
	schema.Add(d, 67, "min_margin", &g.MinMargin, profitMargin, "Skipped below this margin in percent of the selling price, which may be negative")
	schema.Add(d, 68, "allow_loss", &g.AllowLoss, schema.Bool, "It also takes calls that cost more than the customer pays")
	schema.Add(d, 69, "weight", &g.Weight, shareWeight, "Its share of the calls among gateways of equal rank").Default("1")
	schema.Add(d, 70, "min_asr", &g.MinASR, core.Percentage, "Demoted while fewer of its calls are answered")
	schema.Add(d, 71, "min_acd", &g.MinACD, schema.Duration, "Demoted while its calls are shorter on average")
	schema.Add(d, 72, "suspend_poor", &g.SuspendPoor, schema.Bool, "Below min_asr or min_acd it is skipped, and not tried last")
	schema.Add(d, 80, "caller_pool", &g.Pool.List, core.ListRef, "Number list whose numbers are sent in place of the caller's")
	schema.Add(d, 81, "pool_random", &g.Pool.Random, schema.Bool, "Numbers of the pool are drawn at random, not in turn")
	schema.Add(d, 82, "pool_max_calls", &g.Pool.MaxCalls, core.CallCount, "Most calls at once with one number of the pool").Default("no limit")
	d.Group("registration")
	schema.Add(d, 100, "username", &g.Login.User, core.LongText, "Whom we authenticate and register as").Default("we do not")
	schema.Add(d, 101, "password", &g.Login.Password, core.SealedText, "Password of that user; never shown again")
	schema.Add(d, 102, "realm", &g.Login.Realm, core.LongText, "The only realm that gets an answer").Default("the first that asks")
	schema.Add(d, 103, "register", &g.Login.Register, schema.Bool, "We register there")
	schema.Add(d, 104, "expires", &g.Login.Expires, schema.Duration, "Length of a registration").Within(20, 7200).Default("an hour")
	schema.Add(d, 105, "service_address", &g.Login.ServiceAddr, core.ShortText, "Service address that registers, and that calls it").Default("any")
	schema.Add(d, 106, "ingress", &g.Login.Ingress, core.MappingRef, "Mapping gateway of the calls that come over the registration").Default("by their source").Billing()
	schema.Add(d, 107, "anywhere", &g.Login.Anywhere, schema.Bool, "Calls over the registration may come from anyone who has seen our Contact").Billing()
	schema.Add(d, 108, "transit", &g.Login.Transit, schema.Bool, "Calls over the registration may go on to gateways, not only to phones").Billing()
	describeLeg(d, &g.Media, &g.Source, &g.NAT, &g.Rules, &g.Profile)
}

// Fields implements [core.Encodable].
func (g *RoutingGateway) Fields(c *wire.Codec) {
	core.WireName(c, &g.ID)
	schema.Wire(c, g)
	c.U32(&g.Live)
	c.Uint(&g.CallsTotal)
	wire.Int(c, &g.OutUntil)
	core.WireMemo(c, &g.OutReason)
	wire.Int(c, &g.SecondWindow)
	c.U32(&g.SecondCalls)
	x := c.Extra()
	wire.Add(&x, 1, &g.Registration, core.WireEach)
	wire.Add(&x, 2, &g.ASRBreaker, route.WireBreaker)
	wire.Add(&x, 3, &g.ACDBreaker, route.WireBreaker)
	wire.Add(&x, 4, &g.NextProbe, wire.Int)
	wire.Add(&x, 5, &g.Stall, route.WireStall)
	x.End()
}

func (s *State) admitRoutingGateway(_ *core.Tx, g, old *RoutingGateway) core.Outcome {
	plans, err := compilePlans(&g.Rules, true)
	switch {
	case s.ledger.FindAccount(g.Account).Type != ledger.Vendor:
		return core.Invalidf("account", "%q is no vendor", g.Account)
	case len(g.Addrs) == 0 && g.Host == "":
		return core.Invalidf("addrs", "an address or a host name")
	case g.Spread > 0 && g.Spread >= g.MaxDuration:
		return core.Invalidf("duration_spread", "%s: it has to be shorter than max_duration", g.Spread)
	case err != nil:
		return core.Reject(core.Invalid, err.Error())
	}
	if old == nil { // count live calls left by a deleted gateway with the same ID
		g.Live, old = s.calls.CountTo(g.ID), &RoutingGateway{}
	}
	if r := s.admitLogin(g, &old.Login); r.Code != core.OK {
		return r
	}
	if g.MinASR != old.MinASR || g.MinACD != old.MinACD {
		g.resetBreakers()
	}
	s.regroup(old, g)
	s.ix.out[g.ID] = g.outlet(plans)
	s.ix.routes = nil
	return core.Outcome{}
}

func (s *State) releaseRoutingGateway(_ *core.Tx, g *RoutingGateway) core.Outcome {
	s.regroup(g, &RoutingGateway{})
	delete(s.ix.out, g.ID)
	s.ix.routes = nil
	return core.Outcome{}
}

// longestOut is the longest time for which a carrier's Retry-After can keep its gateway out of service.
const longestOut = 24 * time.Hour

// GatewayHealth excludes a routing gateway from routing for the duration Out, for example after a carrier's
// Retry-After. An Out of zero returns the gateway to service.
type GatewayHealth struct {
	Gateway string
	Out     time.Duration
	Reason  string
}

// Kind returns [core.KindGatewayHealth].
func (*GatewayHealth) Kind() core.Kind { return core.KindGatewayHealth }

// Fields implements [core.Encodable].
func (b *GatewayHealth) Fields(c *wire.Codec) {
	core.WireName(c, &b.Gateway)
	wire.Int(c, &b.Out)
	core.WireMemo(c, &b.Reason)
	c.Extra().End()
}

// GatewayHealth excludes a routing gateway from routing for the duration b.Out. If b.Out is not positive, it returns
// the gateway to service and resets the circuit breakers that demote the gateway for poor call quality. It returns
// NotFound for an unknown gateway.
func (s *State) GatewayHealth(tx *core.Tx, b *GatewayHealth) core.Outcome {
	g := s.routings.Edit(b.Gateway)
	if g == nil {
		return core.Reject(core.NotFound, fmt.Sprintf("routing gateway %q is not there", b.Gateway))
	}
	g.OutUntil, g.OutReason = 0, ""
	if b.Out > 0 {
		g.OutUntil, g.OutReason = s.env.Now.Add(min(b.Out, longestOut)), b.Reason
	} else {
		g.resetBreakers()
	}
	tx.Emit(core.Event{Kind: core.EventConfig, ID: b.Gateway})
	return core.Outcome{}
}

func (g *RoutingGateway) resetBreakers() {
	g.ASRBreaker, g.ACDBreaker, g.Stall = route.Breaker{}, route.Breaker{}, route.Stall{}
}

// RoutingGateway returns the routing gateway with the given ID and reports whether it exists.
func (s *State) RoutingGateway(id string) (RoutingGateway, bool) { return table.Copy(s.routings, id) }

// RoutingGateways returns up to limit routing gateways whose IDs sort after the given ID, in ID order.
func (s *State) RoutingGateways(after string, limit int) []RoutingGateway {
	return table.Page(s.routings, after, limit)
}

// FindRoutingGateway returns the stored routing gateway, or nil. The caller must not change the gateway or keep the
// pointer after the current log entry has been applied.
func (s *State) FindRoutingGateway(id string) *RoutingGateway { return s.routings.Get(id) }

// EditRoutingGateway returns the stored routing gateway for modification in place, or nil.
func (s *State) EditRoutingGateway(_ *core.Tx, id string) *RoutingGateway { return s.routings.Edit(id) }

// Moves returns a counter that changes whenever a pointer from [State.FindRoutingGateway] may have become invalid.
func (s *State) Moves() uint64 { return s.routings.Moves() }
