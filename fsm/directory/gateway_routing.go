package directory

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/route"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// PrefixMode says whether gateways with shorter prefixes are tried when the gateways with the longest matching prefix
// cannot complete a call.
type PrefixMode uint8

// Values of PrefixMode.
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
	Via         string        // SIP transport: "udp" (default), "tcp" or "tls"; see Transport
	Protocol    Protocol
	H323        H323Options
	Stream      Stream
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
	Reserve     uint32 // number of the group's concurrent calls to leave for its other gateways
	TimeRules   []string
	Weight      uint32
	MinMargin   int32 // lowest acceptable margin, in percent of the selling price
	AllowLoss   bool
	MinASR      uint32 // lowest acceptable answer-seizure ratio, in percent
	MinACD      time.Duration
	SuspendPoor bool
	Pool        CallerPool
	Spread      time.Duration // calls are cut at random up to this long before MaxDuration

	AllowUnknownCost bool
	Backup           bool   // ranks after all other gateways, whatever the route order says
	MaxBadAudio      uint32 // highest acceptable share of calls with bad audio on the gateway's side, in percent

	// The state machine maintains the following fields. An fsm.Put does not change them.
	Live         uint32
	CallsTotal   uint64
	OutUntil     core.Time // out of service until this time, as after a Retry-After
	OutReason    string
	SecondWindow core.Time
	SecondCalls  uint32
	Registration Registration   // our registration with the carrier
	Binding      GatewayBinding // the gateway's registration with us
	ASRBreaker   route.Breaker
	ACDBreaker   route.Breaker
	AudioBreaker route.Breaker
	Stall        route.Stall
	NextProbe    core.Time // when a demoted gateway next gets a test call at its normal rank
	Unpriced     Unpriced
}

// CallerPool is a set of numbers that a routing gateway sends instead of the caller's number.
type CallerPool struct {
	List     string // ID of the number list; empty: no pool
	Random   bool   // pick at random instead of round-robin
	MaxCalls uint32 // limit on concurrent calls per number; 0: no limit
}

var (
	prefixMode = schema.Enum[PrefixMode]("continue", "terminate").
			Captioned("Try shorter prefixes", "Stop at this prefix")
	shareWeight  = schema.Integer[uint32]("", 0, 1_000_000)
	profitMargin = schema.Integer[int32]("percent", -10_000, 100)
	sipTransport = schema.OneOf("udp", "tcp", "tls")
	hostAndPort  = core.LongText.Checked(validHostAndPort)
	sipAddresses = schema.List(core.SIPAddress, core.MaxAddrs)
)

// RoutingGatewayEntity describes the routing gateway as an entity.
var RoutingGatewayEntity = core.Entity{
	Kind: core.SubjectRouting, Path: "/gateways/routing", Key: "id",
	Help:  "A routing gateway is an outbound trunk, through which calls go to a carrier",
	New:   func(id string) core.Record { return &RoutingGateway{ID: id} },
	Roles: append(gatewayRoles("routing"), schema.Role{Name: core.RoleReceiver, Setting: "receives_copies", Prefix: "true"}),
}

// Subject implements [core.Record].
func (g *RoutingGateway) Subject() core.Subject {
	return core.Subject{Kind: core.SubjectRouting, ID: g.ID}
}

// Describe implements [core.Record].
func (g *RoutingGateway) Describe(d *schema.Description) {
	d.Group("connection and health check")
	schema.Add(d, 1, "account", &g.Account, core.AccountRef,
		"The carrier that we pay for these calls. Its rate table gives our cost. A gateway without prefixes may belong to a "+
			"customer, and then receives the calls to that customer's DIDs").
		Label("Carrier or customer").Required().VOS("clearingAccount")
	schema.Add(d, 2, "addrs", &g.Addrs, sipAddresses,
		"The carrier's signalling addresses, tried in this order. The default port is 5060 for SIP and 1720 for H.323").
		Label("IP addresses").Example("203.0.113.20,203.0.113.21:5080").Basic().VOS("remoteIp")
	schema.Add(d, 3, "host", &g.Host, hostAndPort,
		"The carrier's host name or SIP domain. It is resolved by DNS if no IP addresses are set").
		Label("Host name").Example("sip.example.com").Basic()
	schema.Add(d, 4, "transport", &g.Via, sipTransport,
		"The protocol over which SIP messages are sent to the carrier").
		Label("SIP transport").Default("udp").Basic().NotFor(roleH323)
	schema.Add(d, 5, "health_check_addr", &g.Check, core.SIPAddress,
		"Send the health checks to this address").
		Label("Health check address").Example("203.0.113.22:5060").Default("the gateway's addresses")
	schema.Add(d, 6, "no_health_check", &g.NoCheck, schema.Bool,
		"Do not check the gateway with OPTIONS (SIP) or with a TCP connection (H.323). Use this if the carrier does not answer the checks").
		Label("Disable health checks")
	schema.Add(d, 7, "protocol", &g.Protocol, protocolName,
		"The protocol in which calls are sent to the carrier").
		Label("Signalling protocol").Default("sip").Basic()
	schema.Add(d, 9, "sources", &g.Sources, core.NetworkList,
		"Also accept the carrier's requests from these networks. No calls are sent to them. A gateway with a dynamic address may register only from these networks").
		Label("Additional source networks").Example("198.51.100.0/24")
	g.Stream.describe(d)
	schema.Add(d, 19, "note", &g.Note, core.LongText,
		"Free text for your own use. It has no effect on calls").
		Label("Internal note")
	g.describeLimits(d)
	g.describeSelection(d)
	g.describeLogin(d)
	g.H323.describe(d)
	describeLeg(d, &g.Media, &g.Source, &g.NAT, &g.Rules, &g.Profile)
}

// describeLimits describes the limits on the number and length of the gateway's calls.
func (g *RoutingGateway) describeLimits(d *schema.Description) {
	d.Group("call limits")
	schema.Add(d, 30, "disabled", &g.Disabled, schema.Bool,
		"Stop new calls on this gateway. Calls in progress continue").
		Label("Out of service").Basic().VOS("lockType")
	schema.Add(d, 31, "max_calls", &g.MaxCalls, core.CallCount,
		"The highest number of calls in progress at the same time").
		Label("Concurrent call limit").Default("no limit").Basic().VOS("capacity")
	schema.Add(d, 32, "max_cps", &g.MaxCPS, core.CallCount,
		"The highest number of new calls per second, or per CPS period if you set a different period. Calls above"+
			" the limit skip this gateway").
		Label("Calls per second").Default("no limit")
	schema.Add(d, 33, "cps_period", &g.CPSPeriod, schema.Duration,
		"The interval in which calls are counted for the calls-per-second limit").
		Label("CPS period").Default("1 s")
	schema.Add(d, 34, "max_duration", &g.MaxDuration, schema.Duration,
		"Hang up calls that last longer than this").
		Label("Maximum call duration").Default("14400 s").Inherit("CALL_MAX_DURATION")
	schema.Add(d, 35, "ring", &g.Ring, schema.Duration,
		"Cancel the attempt if the call rings for this long without an answer").
		Label("Ring timeout").Default("60 s").Inherit("CALL_RING_TIME")
	schema.Add(d, 36, "invite_timeout", &g.FirstTry, schema.Duration,
		"Give up the attempt if the gateway does not respond to the INVITE within this time").
		Label("First response timeout").Default("4 s").Inherit("SS_SIP_TIMEOUT_INVITE")
	schema.Add(d, 37, "group", &g.Group, gatewayGroupRef,
		"The gateway shares the call limits of this group with the other members").
		Label("Gateway group").VOS("gatewayGroups")
	schema.Add(d, 38, "reserve", &g.Reserve, core.CallCount,
		"Keep this many lines of the gateway group for the group's other gateways. This gateway is skipped when "+
			"the group has no more than this many free lines").
		Label("Lines kept for others")
	schema.Add(d, 39, "time_rules", &g.TimeRules, timeRuleRefs,
		"Rules that change limits and number rules during certain hours. The first rule whose hours match applies").
		Label("Time rules")
	schema.Add(d, 40, "duration_spread", &g.Spread, schema.Duration,
		"Shorten each call's maximum duration by a random time of up to this value, so that long calls do not all end after exactly the same time").
		Label("Random early hang-up")
}

// describeSelection describes the settings that decide which calls are routed to the gateway.
func (g *RoutingGateway) describeSelection(d *schema.Description) {
	d.Group("route selection")
	schema.Add(d, 60, "prefixes", &g.Prefixes, core.PrefixList,
		"The gateway carries calls to numbers that start with these prefixes. Enter \"any\" for all numbers. Leave "+
			"empty only if the gateway registers with the carrier just to receive incoming calls").
		Label("Destination prefixes").Example("44,49").Basic().VOS("prefix")
	schema.Add(d, 61, "mode", &g.Mode, prefixMode,
		"Whether a call that fails on this gateway may fail over to gateways with a shorter matching prefix, for "+
			"example from a gateway for 4420 to a gateway for 44").
		Label("Fallback to shorter prefixes").Default("continue").VOS("prefixStyle")
	schema.Add(d, 62, "priority", &g.Priority, core.PriorityRank,
		"A lower number is tried first, but only among gateways that are equal in the earlier keys of the route order. "+
			"By default, a longer matching prefix wins over any priority. For a backup carrier, use the backup setting").
		Label("Route priority").Default("0").Basic()
	schema.Add(d, 63, "own_blacklist", &g.Standalone, schema.Bool,
		"Keep a separate dynamic blacklist for this gateway. A number on that blacklist is blocked only on this "+
			"gateway").
		Label("Separate dynamic blacklist")
	schema.Add(d, 64, "check_rate", &g.CheckRate, schema.Bool,
		"Skip this gateway without an alarm if the carrier has no rate for the called number, or no rate table at all").
		Label("Require a carrier rate")
	schema.Add(d, 65, "min_profit", &g.MinProfit, core.SignedPrice,
		"Skip this gateway if the selling price minus the cost is below this amount. A negative amount permits a loss").
		Label("Minimum profit per minute").Example("0.002")
	schema.Add(d, 66, "max_rate", &g.MaxRate, core.MinutePrice,
		"Skip this gateway if the carrier's rate is above this amount").
		Label("Maximum cost per minute").Example("0.25").Default("no limit")
	schema.Add(d, 67, "min_margin", &g.MinMargin, profitMargin,
		"Skip this gateway if the profit is below this percentage of the selling price. A negative value permits a loss").
		Label("Minimum margin")
	schema.Add(d, 68, "allow_loss", &g.AllowLoss, schema.Bool,
		"Use this gateway even if a call costs more than the customer pays").
		Label("Allow calls at a loss")
	schema.Add(d, 69, "weight", &g.Weight, shareWeight,
		"Gateways that rank equally in the route order share calls in proportion to their weights").
		Label("Load-sharing weight").Default("1")
	schema.Add(d, 70, "min_asr", &g.MinASR, core.Percentage,
		"Try this gateway last while its answer-seizure ratio is below this value").
		Label("Minimum ASR")
	schema.Add(d, 71, "min_acd", &g.MinACD, schema.Duration,
		"Try this gateway last while its average call duration is below this value").
		Label("Minimum ACD")
	schema.Add(d, 72, "suspend_poor", &g.SuspendPoor, schema.Bool,
		"If this gateway is below its minimum ASR or ACD, or above its limit for bad audio, skip it completely instead of trying it last").
		Label("Skip when quality drops")
	schema.Add(d, 73, "allow_unknown_cost", &g.AllowUnknownCost, schema.Bool,
		"Use this gateway even if the carrier's rate table has no rate for the called number, or if an exchange rate is missing").
		Label("Allow an unknown cost")
	schema.Add(d, 74, "max_bad_audio", &g.MaxBadAudio, core.Percentage,
		"Try this gateway last while more than this percentage of its calls have bad audio on the gateway's side").
		Label("Limit for bad audio").Default("no limit")
	schema.Add(d, 79, "backup", &g.Backup, schema.Bool,
		"Try this gateway only after the other gateways for the number, even if it has a longer prefix or a lower price").
		Label("Use only as backup").Basic()
	schema.Add(d, 80, "caller_pool", &g.Pool.List, core.ListRef,
		"Replace the caller ID with a number from this number list (the caller ID pool). Number groups in the "+
			"list also supply numbers").
		Label("Caller ID pool")
	schema.Add(d, 81, "pool_random", &g.Pool.Random, schema.Bool,
		"Pick numbers from the caller ID pool at random instead of in turn").
		Label("Pick caller IDs randomly")
	schema.Add(d, 82, "pool_max_calls", &g.Pool.MaxCalls, core.CallCount,
		"The highest number of concurrent calls that may use the same number from the caller ID pool").
		Label("Calls per caller ID").Default("no limit")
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
	wire.Add(&x, 6, &g.Binding, core.WireEach)
	wire.Add(&x, 7, &g.Unpriced, core.WireEach)
	wire.Add(&x, 8, &g.AudioBreaker, route.WireBreaker)
	x.End()
}

// validHostAndPort rejects a text that cannot be the host part of a SIP URI, such as a whole URI.
func validHostAndPort(text string) error {
	host, port := text, "5060"
	if i := strings.LastIndexByte(text, ':'); i > strings.LastIndexByte(text, ']') {
		host, port = text[:i], text[i+1:]
	}
	_, err := strconv.ParseUint(port, 10, 16)
	if err != nil || strings.ContainsAny(host, " /@;,<>") || strings.Contains(host, ":") && !strings.HasPrefix(host, "[") {
		return fmt.Errorf("%q is not a host name: write it like sip.example.com or sip.example.com:5080", text)
	}
	return nil
}

// workable returns an error if the gateway could never carry a call. A gateway that registers needs no prefixes,
// because the registration may serve only to receive calls. Nor does a customer's gateway, which receives calls to DIDs,
// or a gateway that receives copies.
func (g *RoutingGateway) workable(find core.Finder) error {
	a, _ := find(core.Subject{Kind: core.SubjectAccount, ID: g.Account}).(*ledger.Account)
	if len(g.Prefixes) == 0 && !g.Login.Register && !g.Stream.Copies && (a == nil || a.Type != ledger.Customer) {
		return errors.New(`prefixes: list the destination prefixes that the gateway carries, or write "any" for all destinations`)
	}
	if g.Pool.List != "" {
		if _, err := lists.PoolOf(g.Pool.List, find); err != nil {
			return fmt.Errorf("caller_pool: %w", err)
		}
	}
	if g.Group != "" {
		group := find(core.Subject{Kind: core.SubjectGatewayGroup, ID: g.Group}).(*GatewayGroup)
		if group.MaxCalls > 0 && g.Reserve >= group.MaxCalls {
			return fmt.Errorf("reserve: this gateway could never carry a call, because it keeps %d lines free for other "+
				"gateways and there are only %d lines in gateway group %q",
				g.Reserve, group.MaxCalls, g.Group)
		}
	}
	return nil
}

func (s *State) admitRoutingGateway(tx *core.Tx, g, old *RoutingGateway) core.Outcome {
	plans, err := compilePlans(&g.Rules, true)
	switch {
	case s.ledger.FindAccount(g.Account).Type != ledger.Carrier && len(g.Prefixes) > 0:
		return core.Invalidf("account", "%q is not a carrier account", g.Account)
	case len(g.Addrs) == 0 && g.Host == "" && !g.Login.Dynamic && g.Stream.URL == "":
		return core.Invalidf("addrs", "enter at least one IP address, or a host name")
	case g.Spread > 0 && g.Spread >= g.MaxDuration:
		return core.Invalidf("duration_spread", "%s must be shorter than max_duration", g.Spread)
	case err != nil:
		return core.Reject(core.Invalid, err.Error())
	}
	if r := cmp.Or(s.checkLevel(g), s.checkStream(g, old)); r.Code != core.OK {
		return r
	}
	if old == nil { // count live calls left by a deleted gateway with the same ID
		g.Live, old = s.calls.CountTo(g.ID), &RoutingGateway{}
	}
	if r := checkProtocol(g, g.Protocol, &g.Profile); r.Code != core.OK {
		return r
	}
	if g.Protocol == H323 {
		g.movePorts(SIP)
	} else if old.Protocol == H323 {
		g.movePorts(H323)
	}
	if r := s.admitLogin(g, &old.Login); r.Code != core.OK {
		return r
	}
	if r := s.checkDynamic(g, old); r.Code != core.OK {
		return r
	}
	if g.MinASR != old.MinASR || g.MinACD != old.MinACD || g.MaxBadAudio != old.MaxBadAudio {
		g.resetBreakers()
	}
	s.regroup(old, g)
	s.ix.replaceDynamic(old, g)
	s.countDelivering(old.deliverer(), -1)
	s.countDelivering(g.deliverer(), +1)
	s.revokeRouting(tx, old.credentials(), g.credentials())
	if old.ID != "" && !g.indexedLike(old) {
		s.unroute(g.ID)
	}
	s.setRouteData(g, plans)
	s.ix.noteListing(g.Subject(), &g.Profile)
	s.ix.disown(old)
	s.ix.own(g)
	s.noteTrouble(g)
	return core.Outcome{}
}

func (s *State) releaseRoutingGateway(tx *core.Tx, g *RoutingGateway) core.Outcome {
	s.revokeRouting(tx, g.credentials(), credentials{})
	s.regroup(g, &RoutingGateway{})
	s.ix.replaceDynamic(g, &RoutingGateway{})
	s.countDelivering(g.deliverer(), -1)
	delete(s.ix.out, g.ID)
	delete(s.ix.troubled, g.ID)
	s.ix.disown(g)
	s.ix.noteListing(g.Subject(), nil)
	s.unroute(g.ID)
	return core.Outcome{}
}

// longestOut is the longest time for which a carrier's Retry-After can keep its gateway out of service.
const longestOut = 24 * time.Hour

// GatewayHealth takes a routing gateway out of service temporarily, for example after a carrier's Retry-After. The
// field Out says for how long. A duration of zero returns the gateway to service.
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
		return core.Reject(core.NotFound, fmt.Sprintf("routing gateway %q not found", b.Gateway))
	}
	g.OutUntil, g.OutReason = 0, ""
	if b.Out > 0 {
		g.OutUntil, g.OutReason = s.env.Now.Add(min(b.Out, longestOut)), b.Reason
	} else {
		g.resetBreakers()
	}
	s.noteTrouble(g)
	tx.Changed(g.Subject())
	return core.Outcome{}
}

// checkLevel rejects a WebSocket URL, copies, a backup route and a limit for bad audio below their feature level.
func (s *State) checkLevel(g *RoutingGateway) core.Outcome {
	if g.Stream == (Stream{}) && g.MaxBadAudio == 0 && !g.Backup {
		return core.Outcome{}
	}
	return core.CheckLevel(g, s.env.Head.Level)
}

func (g *RoutingGateway) resetBreakers() {
	g.ASRBreaker, g.ACDBreaker, g.AudioBreaker, g.Stall = route.Breaker{}, route.Breaker{}, route.Breaker{}, route.Stall{}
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
