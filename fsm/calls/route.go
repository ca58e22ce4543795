package calls

import (
	"cmp"
	"slices"
	"time"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/number"
	"tandem/fsm/route"
)

// routing supplies package route with information about the gateways for one call, and collects the gateways that are
// chosen.
type routing struct {
	s            *admission
	d            *decision
	chosen       []choice
	hasBlacklist [route.MaxCandidates]bool
	unreachable  []string             // gateways that the dialling node cannot reach, sorted
	filters      []*lists.RouteFilter // the route filters of the device and of the call policies
	revenue      billing.Price        // see decision.revenue

	// barred is the result with which the call is rejected if no gateway is chosen. It is set only when a gateway
	// blocks the caller or callee, and not when a gateway simply has no route for the number.
	barred core.Outcome
	trial  decision // scratch: the decision with the numbers as one gateway would send them

	serial uint64 // serial number of the current route selection

	// The following fields cache pointers to records between calls. A pointer becomes invalid if a table moves its
	// record in memory. To detect this, the field moves holds the last seen value of the tables' move counter.
	index    *directory.RouteIndex
	moves    uint64
	gateways []bookmark // indexed by route.Ref
	quotes   []quote    // indexed like index.Carriers

	memo     quoteMemo
	recalled *destination // the callee's entry in memo; nil: no cost was requested yet
	depth    int          // number of the callee's digits that the cache entry in recalled covers
	known    []memoScore  // scratch space for a copy of the cached scores
	missing  []route.Ref  // scratch: gateways for which the cache has no data

	// These fields cache the most recently evaluated list of time rules, and the rule in that list that applies now.
	// The cache saves work because many gateways have the same list.
	timeRules []string
	timed     *directory.TimeRule
}

// bookmark caches a pointer to a gateway's record. The pointer is valid only until records move in memory. To detect
// that, the bookmark also stores the current value of the counter routing.moves.
type bookmark struct {
	moves   uint64
	gateway *directory.RoutingGateway
}

// routingFor resets and returns the working state that is used to select gateways for a new call.
func (s *admission) routingFor(d *decision) *routing {
	w := &s.routing
	if x := s.directory.RouteIndex(); x != w.index {
		*w = routing{index: x, gateways: make([]bookmark, len(x.CarrierOf)), quotes: make([]quote, len(x.Carriers))}
	}
	w.s, w.d, w.serial, w.revenue = s, d, w.serial+1, d.revenue(s.env.Params.ExpectedDuration)
	w.chosen, w.hasBlacklist = w.chosen[:0], [route.MaxCandidates]bool{}
	w.unreachable, w.recalled, w.timeRules, w.timed = nil, nil, nil, nil
	w.barred, w.filters = core.Outcome{}, s.routeFilters(w.filters[:0], d)
	w.moves = 1 + s.directory.Moves() + s.ledger.Moves() + s.rates.Moves()
	if m := s.members.FindMember(d.node); m != nil {
		w.unreachable = m.Unreachable
	}
	return w
}

func (w *routing) gateway(g route.Ref) *directory.RoutingGateway {
	b := &w.gateways[g]
	if b.moves != w.moves {
		*b = bookmark{w.moves, w.s.directory.FindRoutingGateway(w.index.ID(g))}
	}
	return b.gateway
}

func (w *routing) timeRule(g *directory.RoutingGateway) *directory.TimeRule {
	if len(g.TimeRules) == 0 {
		return nil
	}
	if !slices.Equal(g.TimeRules, w.timeRules) {
		w.timeRules, w.timed = g.TimeRules, w.s.directory.TimeRule(g.TimeRules)
	}
	return w.timed
}

// Facts fills in a gateway's priority, load and availability for package route.
func (w *routing) Facts(found route.Ref, f *route.Facts) {
	g := w.gateway(found)
	timed := w.timeRule(g)
	f.Priority, f.Live, f.Lines, f.Weight = g.Priority, g.Live, timed.Lines(g.MaxCalls), g.Weight
	f.Skip, f.Demoted, f.Last = w.unavailable(g, timed), false, false
	if timed != nil {
		f.Priority = cmp.Or(timed.Priority, g.Priority)
	}
	if f.Skip == route.Usable && w.s.env.Now < g.NextProbe {
		if g.SuspendPoor {
			f.Skip = g.TripReason()
		}
		f.Demoted = g.TripReason() != route.Usable
	}
	f.Demoted = f.Demoted || g.Backup
	if w.d.is(KindEmergency) && w.s.env.Since(core.LevelNoSecondSwitch) { // a locked carrier is the call's last resort
		carrier := w.s.ledger.FindAccount(g.Account)
		f.Last = carrier != nil && w.s.ledger.ClosedCarrier(carrier)
	}
}

// unavailable returns the reason why a routing gateway cannot take calls from this call's mapping gateway right now, or
// Usable if it can. It does not check the caller and callee numbers.
func (w *routing) unavailable(g *directory.RoutingGateway, timed *directory.TimeRule) route.Reason {
	if g.Disabled {
		return route.Disabled
	}
	for _, f := range w.filters {
		if !f.MayUse(g.ID, g.Group) {
			return route.NotAllowed
		}
	}
	limit := w.s.directory.LimitReached(g, timed, nil)
	if w.d.replayed && limit != route.Closed { // the load of this moment says nothing about a whole day
		limit = route.Usable
	}
	if limit != route.Usable && (w.d.applies(RuleCarrierPolicy) || w.d.flags&FlagBeyondAllowance != 0) {
		return limit
	}
	if g.Login.Dynamic && w.s.directory.Unregistered(g) {
		return route.Unregistered
	}
	if w.s.env.Now < g.OutUntil {
		return route.Out
	}
	if _, down := slices.BinarySearch(w.unreachable, g.ID); down {
		return route.Unreachable
	}
	return route.Usable
}

// Score ranks gateways by their cost or quality.
func (w *routing) Score(tied []route.RankEntry, key route.Key) {
	if key == route.ByCost {
		w.scoreCosts(tied)
		for i := range tied {
			if q := w.ownQuote(tied[i].Ref()); q != nil {
				tied[i].Score = q.score()
			}
		}
		return
	}
	for i := range tied {
		tied[i].Score = w.scoreQuality(tied[i].Ref(), key)
	}
}

// ownQuote returns a separate price for one gateway if that gateway rewrites the callee or the caller, and its carrier
// would charge for the rewritten number. It returns nil if the gateway has the same price as the carrier's other gateways.
func (w *routing) ownQuote(g route.Ref) *quote {
	if !w.index.RouteData[g].Ruled && !w.d.claimed && !w.changesCaller(g) {
		return nil
	}
	return w.translatedQuote(w.gateway(g))
}

func (w *routing) scoreQuality(g route.Ref, key route.Key) int64 {
	counts := w.s.directory.RankingCounts(w.index.ID(g), w.d.routed())
	// A gateway whose answered calls are all still in progress has no ACD yet. Treat it as unmeasured, so that it is
	// not ranked last for having long calls.
	talking := key == route.ByACD && counts.Ended == 0 && counts.ASR() > 0
	if counts.Attempts() < w.s.env.Params.QualityCalls || talking {
		return route.Unmeasured
	}
	return counts.Score(key)
}

// Refuse returns the reason why a gateway cannot be used for the call. If there is no such reason, it adds the gateway
// to the call's route plan and returns Usable.
func (w *routing) Refuse(g route.Ref) route.Reason {
	return w.take(w.gateway(g), &w.index.RouteData[g], cmp.Or(w.ownQuote(g), w.quoteFor(g)))
}

func (w *routing) take(g *directory.RoutingGateway, out *directory.RouteData, q *quote) route.Reason {
	s, pooled := w.s, ""
	var sent []number.Form
	if q.carrier == nil || q.carrier.Type != ledger.Carrier {
		return route.NoCarrierAccount
	}
	if s.ledger.ClosedCarrier(q.carrier) && (w.d.applies(RuleCarrierPolicy) || !s.env.Since(core.LevelNoSecondSwitch)) {
		return route.NoCarrierAccount
	}
	if w.d.applies(RuleCarrierPolicy) { // an emergency call also keeps its caller ID, so it can be called back
		if left, capped := q.carrier.Headroom(); capped && left <= 0 {
			return route.CarrierExhausted
		}
		demand := route.Price{Check: g.CheckRate, AllowLoss: g.AllowLoss, MinProfit: g.MinProfit, MinMargin: g.MinMargin, Max: g.MaxRate}
		var barred route.Reason
		sent, barred = w.refuseNumbers(g, out)
		if r := cmp.Or(barred, demand.Refuse(w.revenue, q.cost)); r != route.Usable {
			if r == q.cost.Unknown && (r != route.NoCarrierRate || !g.CheckRate && !w.locked(g, q)) {
				w.lacksPrice(g, q) // a minimum profit must not hide the missing price from the alarm
			}
			return r
		}
		if w.locked(g, q) || q.cost.Unknown == route.Usable && !w.plainPrice(g, q) {
			return route.NoCarrierRate
		}
		if w.lacksPrice(g, q) {
			return q.cost.Unknown
		}
		if g.Pool.List != "" {
			if pooled = s.poolNumber(g, w.d.call); pooled == "" {
				return route.PoolBusy
			}
		}
	} else if w.rewritesToBlocked(g) {
		return route.CalleeBlocked
	}
	w.hasBlacklist[len(w.chosen)], w.d.sent = g.Standalone, append(w.d.sent, sent...)
	w.chosen = append(w.chosen, choice{g, out, q, pooled})
	return route.Usable
}

// choice is a compact record of a chosen gateway. The larger Candidate is built only after route selection ends.
type choice struct {
	gateway   *directory.RoutingGateway
	routeData *directory.RouteData
	quote     *quote
	pooled    string
}

// candidates builds the candidates for the chosen gateways, with the numbers rewritten as they will be sent.
func (w *routing) candidates(found []route.Candidate) []Candidate {
	if len(found) == 0 {
		return nil
	}
	all := make([]Candidate, len(found))
	for i := range all {
		g, out, cost, c := w.chosen[i].gateway, w.chosen[i].routeData, &w.chosen[i].quote.price, &all[i]
		c.Egress = w.s.directory.AtContact(g, w.s.directory.PinnedEgress(out.Egress))
		c.Prefix = found[i].Prefix
		c.Priority = found[i].Priority
		c.Pooled = w.chosen[i].pooled
		c.setCost(cost)
		c.CostUnknown = w.chosen[i].quote.cost.Unknown == route.NoCarrierRate && w.s.env.Since(core.LevelUnknownCost)
		if q := w.chosen[i].quote; q.carrier != nil && len(q.carrier.Taxes) > 0 {
			c.CostTax = taxRate(q.carrier, w.d.bought(q), false)
		}
		c.Caller, c.Callee, c.Translated = cmp.Or(c.Pooled, w.d.caller), w.d.callee, w.chosen[i].quote.translated
		if out.Ruled {
			c.Caller, c.Callee = w.s.directory.SentTo(g, w.d.call, c.Caller, c.Callee)
		}
		c.Signing = w.s.signing(w.d, c)
		if g.Spread > 0 {
			c.Egress = new(*c.Egress)
			c.Limit -= time.Duration(number.Seed(w.d.call[:], "duration spread") % uint64(g.Spread)).Truncate(time.Second)
		}
	}
	return all
}

// poolNumber picks the caller ID for a gateway's next call from the gateway's pool, or returns "" if none is free. It
// skips blacklisted numbers and numbers at their concurrent call limit, which is counted across all gateways and nodes.
func (s *admission) poolNumber(g *directory.RoutingGateway, call core.CallID) string {
	pool, _ := lists.PoolOf(g.Pool.List, s.env.Record) // an invalid pool is rejected when it is saved
	first, size := g.CallsTotal, pool.Size
	if g.Pool.Random {
		first = number.Seed(call[:], "caller pool") >> 16 // the low bits of FNV are weak
	}
	for i := range size {
		if n := pool.At((first + i) % size); (g.Pool.MaxCalls == 0 || s.calls.ix.pooled[n] < int(g.Pool.MaxCalls)) && !s.fraud.BarsCaller(g.ID, n) {
			return n
		}
	}
	return ""
}

// routeThrough plans a test call through a specific gateway. The gateway may be disabled, be considered down, or have
// no prefix for the number. Its limits, number rules and prices still apply.
func (s *admission) routeThrough(d *decision, g *directory.RoutingGateway) {
	w := s.routingFor(d)
	limit := s.directory.LimitReached(g, s.directory.TimeRule(g.TimeRules), nil)
	if s.directory.Unregistered(g) {
		limit = route.Unregistered
	}
	if why := cmp.Or(limit, w.take(g, new(s.directory.RouteDataOf(g.ID)), w.quoteOne(g))); why != route.Usable {
		w.refuseCall("gateway %q cannot route %q: %s", g.ID, d.callee, why)
		return
	}
	d.routes, d.hasBlacklist = w.candidates([]route.Candidate{{Priority: g.Priority}}), w.hasBlacklist
}

// findPhone makes the registered contacts of phone p the candidates for a call, ordered by highest q value and then
// newest first. It rejects the call if the phone cannot receive it.
func (s *admission) findPhone(d *decision, p *directory.Phone) {
	payer := s.ledger.FindAccount(p.Account)
	caller, callee := s.directory.InboundPlans(p.Number).Apply(d.call, "inbound", d.caller, d.numbers.Callee.Number)
	if s.env.Params.VerifyCallee && !d.free && (payer == nil || payer.Locked || !payer.Balance.Overdraft && payer.Balance.Available() <= 0) {
		d.refuse(core.CalleeOffline, "phone %s cannot be called: its account %q is locked or has no funds", p.Number, p.Account)
		return
	}
	if why := s.directory.NotRinging(p); why != "" {
		d.forward(p, why)
		return
	}
	if s.directory.ForgesExtension(p, caller, d.origin.Account, d.is(hops)) {
		caller = ""
	}
	if s.directory.ShareDomain(p, d.phone) {
		caller, callee = s.directory.Extension(p.Domain, d.caller, caller), cmp.Or(p.Extension, callee)
	}
	targets, ring := p.ForwardsLater()
	for _, b := range s.directory.Reachable(p.Number) {
		to := directory.Egress{
			Gateway: core.PhoneID(p.Number), Phone: p.Number, Via: b.Flow.Via, Source: p.Source, NAT: p.NAT, Media: p.Media,
			Profile: s.directory.PinnedProfile(p.Profile), Contact: b.Contact, Path: b.Path, Flow: b.Flow, Forwards: targets > 0, Ring: ring,
		}
		if !b.Flow.Peer.IsZero() {
			to.Addrs = []core.Addr{b.Flow.Peer}
		}
		d.routes = append(d.routes, Candidate{Egress: &to, Caller: caller, Callee: callee})
		if len(d.routes) == maxCandidates-targets {
			break
		}
	}
}
