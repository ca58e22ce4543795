package calls

import (
	"cmp"
	"slices"
	"time"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/number"
	"tandem/fsm/rates"
	"tandem/fsm/route"
)

// routing supplies package route with information about the gateways for one call, and collects the gateways that are
// chosen.
type routing struct {
	s           *admission
	d           *decision
	chosen      []choice
	standing    [route.MaxCandidates]bool
	unreachable []string      // gateways that the dialling node cannot reach, sorted
	revenue     billing.Price // the operator's selling price, as computed by route.PerMinute

	serial uint64 // serial number of the current route selection

	// The following fields cache pointers to records across calls. The pointers stay valid until a table relocates a
	// record in memory. The field moves counts these relocations.
	index    *directory.RouteIndex
	moves    uint64
	gateways []bookmark // indexed by route.Ref
	quotes   []quote    // indexed like index.Vendors

	memo     quoteMemo
	recalled *destination // the callee's entry in memo; nil: no cost was requested yet
	depth    int          // number of callee digits that the trie node recalled covers
	known    []memoScore  // scratch: a copy of the scores of recalled
	missing  []route.Ref  // scratch: gateways for which the cache has no data

	// The last evaluated list of time rules and the rule in it that applies. They are cached because many gateways
	// share the same list.
	timeRules []string
	timed     *directory.TimeRule
}

// bookmark is a cached pointer to a gateway's record. It is valid while moves equals routing.moves.
type bookmark struct {
	moves   uint64
	gateway *directory.RoutingGateway
}

// routingFor prepares the route selection for a decision.
func (s *admission) routingFor(d *decision) *routing {
	w := &s.routing
	if x := s.directory.RouteIndex(); x != w.index {
		*w = routing{index: x, gateways: make([]bookmark, len(x.VendorOf)), quotes: make([]quote, len(x.Vendors))}
	}
	w.s, w.d, w.serial, w.revenue = s, d, w.serial+1, route.PerMinute(d.houseRate(), s.env.Params.ExpectedDuration)
	w.chosen, w.standing = w.chosen[:0], [route.MaxCandidates]bool{}
	w.unreachable, w.recalled, w.timeRules, w.timed = nil, nil, nil, nil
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
	f.Skip, f.Demoted = w.unavailable(g, timed), false
	if timed != nil {
		f.Priority = cmp.Or(timed.Priority, g.Priority)
	}
	if f.Skip == route.Usable && w.s.env.Now < g.NextProbe {
		if g.SuspendPoor {
			f.Skip = g.TripReason()
		}
		f.Demoted = g.TripReason() != route.Usable
	}
}

// unavailable returns the reason why a routing gateway currently takes no calls from this call's mapping gateway,
// regardless of the numbers. It returns Usable if there is none.
func (w *routing) unavailable(g *directory.RoutingGateway, timed *directory.TimeRule) route.Reason {
	switch {
	case g.Disabled:
		return route.Disabled
	case !w.d.ingress.MayUse(g):
		return route.NotAllowed
	}
	if limit := w.s.directory.LimitReached(g, timed, nil); limit != route.Usable && w.d.flags&FlagEmergency == 0 {
		return limit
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
func (w *routing) Score(tied []route.Rival, key route.Key) {
	if key == route.ByCost {
		w.scoreCosts(tied)
		return
	}
	for i := range tied {
		tied[i].Score = w.scoreQuality(tied[i].Ref(), key)
	}
}

func (w *routing) scoreQuality(g route.Ref, key route.Key) int64 {
	counts := w.s.directory.RankingCounts(w.index.ID(g), w.d.routed())
	// Calls that are still in progress have no duration yet, and they tend to be the long calls.
	talking := key == route.ByACD && counts.Ended == 0 && counts.ASR() > 0
	if counts.Attempts() < w.s.env.Params.QualityCalls || talking {
		return route.Unmeasured
	}
	return counts.Score(key)
}

// Refuse returns the reason why a gateway must not be chosen. If the gateway is usable, Refuse adds it to the chosen
// gateways and returns Usable.
func (w *routing) Refuse(g route.Ref) route.Reason {
	return w.take(w.gateway(g), &w.index.Outlets[g], w.quoteFor(g))
}

func (w *routing) take(g *directory.RoutingGateway, out *directory.Outlet, q *quote) route.Reason {
	s, pooled := w.s, ""
	if q.vendor == nil || s.env.Params.VerifyClearing && !s.ledger.Creditworthy(q.vendor) {
		return route.NoClearingAccount
	}
	if w.d.flags&FlagEmergency == 0 { // an emergency call also keeps its caller ID, so it can be called back
		if left, capped := q.vendor.Headroom(); capped && left <= 0 {
			return route.VendorExhausted
		}
		demand := route.Price{Check: g.CheckRate, AllowLoss: g.AllowLoss, MinProfit: g.MinProfit, MinMargin: g.MinMargin, Max: g.MaxRate}
		if r := cmp.Or(w.refuseNumbers(g, out), demand.Refuse(w.revenue, q.cost)); r != route.Usable {
			return r
		}
		if g.Pool.List != "" {
			if pooled = s.poolNumber(g, w.d.call); pooled == "" {
				return route.PoolBusy
			}
		}
	}
	w.standing[len(w.chosen)] = g.Standalone
	w.chosen = append(w.chosen, choice{g, out, &q.price, pooled})
	return route.Usable
}

// refuseNumbers applies a gateway's number rules and its own blacklist.
func (w *routing) refuseNumbers(g *directory.RoutingGateway, out *directory.Outlet) route.Reason {
	s, d := w.s, w.d
	if out.Ruled {
		if r := s.checkGatewayNumbers(&g.Rules, w.timeRule(g), d, d.caller, d.callee); r != route.Usable {
			return r
		}
	}
	if d.flags&FlagWhite == 0 && s.fraud.AnyBlocked() {
		if k, ok := s.fraud.CallerBlock(g.ID, d.account.ID, d.givenCaller, d.caller); ok {
			d.hits = append(d.hits, k)
			return route.CallerBlocked
		}
		if k, ok := s.fraud.CalleeBlock(g.ID, d.account.ID, d.givenCallee, d.callee); ok {
			d.hits = append(d.hits, k)
			return route.CalleeBlocked
		}
	}
	return route.Usable
}

// choice is a chosen gateway. Candidates are large, so they are built only once, after all choices are known.
type choice struct {
	gateway *directory.RoutingGateway
	outlet  *directory.Outlet
	cost    *rates.Priced
	pooled  string
}

// candidates builds the candidates for the chosen gateways, with the numbers rewritten as they will be sent.
func (w *routing) candidates(found []route.Candidate) []Candidate {
	if len(found) == 0 {
		return nil
	}
	all := make([]Candidate, len(found))
	for i := range all {
		g, out, cost, c := w.chosen[i].gateway, w.chosen[i].outlet, w.chosen[i].cost, &all[i]
		c.Egress, c.Prefix, c.Priority, c.Pooled = out.Egress, found[i].Prefix, found[i].Priority, w.chosen[i].pooled
		c.Cost, c.CostVer, c.CostPrefix, c.CostPeriod = cost.Rate, cost.Version, cost.Prefix, cost.Period
		c.Caller, c.Callee = cmp.Or(c.Pooled, w.d.caller), w.d.callee
		if out.Ruled {
			c.Caller, c.Callee = w.s.directory.SentTo(g, w.d.call, c.Caller, c.Callee)
		}
		if g.Spread > 0 {
			c.Egress = new(*c.Egress)
			c.Limit -= time.Duration(number.Seed(w.d.call[:], "duration spread") % uint64(g.Spread)).Truncate(time.Second)
		}
	}
	return all
}

// poolNumber returns the pool number that the next call at a gateway would get, or "" if none is free. A number's calls
// are counted across all gateways and nodes.
func (s *admission) poolNumber(g *directory.RoutingGateway, call core.CallID) string {
	list, _ := s.lists.NumberList(g.Pool.List)
	first, size := g.CallsTotal, uint64(len(list.Numbers))
	if g.Pool.Random {
		first = number.Seed(call[:], "caller pool") >> 16 // the low bits of FNV are weak
	}
	for i := range size {
		if n := list.Numbers[(first+i)%size]; g.Pool.MaxCalls == 0 || s.calls.ix.pooled[n] < int(g.Pool.MaxCalls) {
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
	if why := cmp.Or(limit, w.take(g, new(s.directory.OutletOf(g.ID)), w.quoteOne(g.Account))); why != route.Usable {
		d.refuse(core.NoRoute, "gateway %q does not take %q: %s", g.ID, d.callee, why)
		return
	}
	d.routes, d.standing = w.candidates([]route.Candidate{{Priority: g.Priority}}), w.standing
}

// findPhone makes the registered contacts of phone p the candidates for a call, ordered by highest q value and then
// newest first. It rejects the call if the phone cannot receive it.
func (s *admission) findPhone(d *decision, p *directory.Phone) {
	payer := s.ledger.FindAccount(p.Account)
	switch {
	case p.LockIn && d.flags&FlagEmergency == 0:
		d.refuse(core.CalleeForbidden, "phone %s is locked", p.Number)
		return
	case s.env.Params.VerifyCallee && !d.free && (payer == nil || payer.Locked || !payer.Balance.Overdraft && payer.Balance.Available() <= 0):
		d.refuse(core.CalleeOffline, "phone %s: its account %q has no money", p.Number, p.Account)
		return
	case p.MaxIn > 0 && p.LiveIn >= p.MaxIn, p.Full():
		d.refuse(core.CalleeBusy, "phone %s: %d calls", p.Number, p.LiveIn+p.LiveOut)
		return
	}
	caller, callee := s.directory.InboundPlans(p.Number).Apply(d.call, "inbound", d.caller, d.callee)
	for _, b := range s.directory.Reachable(p.Number) {
		to := directory.Egress{
			Gateway: core.PhonePrefix + p.Number, Via: b.Flow.Via, Source: p.Source, NAT: p.NAT, Media: p.Media,
			Profile: p.Profile, Contact: b.Contact, Path: b.Path, Flow: b.Flow,
		}
		if !b.Flow.Peer.IsZero() {
			to.Addrs = []core.Addr{b.Flow.Peer}
		}
		d.routes = append(d.routes, Candidate{Egress: &to, Caller: caller, Callee: callee})
		if len(d.routes) == maxCandidates {
			break
		}
	}
	if len(d.routes) == 0 {
		d.refuse(core.CalleeOffline, "phone %s is not registered", p.Number)
	}
}
