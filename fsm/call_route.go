package fsm

import (
	"cmp"
	"slices"
	"time"

	"tandem/billing"
	"tandem/fsm/fraud"
	"tandem/fsm/number"
	"tandem/fsm/route"
)

// routing supplies package route with information about the gateways for one call, and collects the gateways that are
// chosen.
type routing struct {
	s           *State
	d           *decision
	chosen      []choice
	standing    [route.MaxCandidates]bool
	unreachable []string      // gateways that the dialling node cannot reach, sorted
	revenue     billing.Price // the house's selling price, as computed by route.PerMinute

	serial uint64 // serial number of the current route selection

	// Pointers to records are cached across calls. They stay valid until one of their tables moves a record, which
	// changes moves.
	index    *routeIndex
	moves    uint64
	gateways []bookmark // indexed by route.Ref
	quotes   []quote    // indexed like routeIndex.vendors

	memo     quoteMemo
	recalled *destination // the callee's entry in memo; nil: no cost was requested yet
	depth    int          // length of the prefix of recalled
	known    []memoScore  // scratch: a copy of the scores of recalled
	missing  []route.Ref  // scratch: gateways that recalled has no data for

	// The last evaluated list of time rules and the rule in it that applies. They are cached because many gateways
	// share the same list.
	timeRules []string
	timed     *TimeRule
}

// bookmark is a cached pointer to a gateway's record. It is valid while moves equals routing.moves.
type bookmark struct {
	moves   uint64
	gateway *RoutingGateway
}

// routingFor prepares the route selection for a decision.
func (s *State) routingFor(d *decision) *routing {
	w := &s.routing
	if x := s.routeIndex(); x != w.index {
		*w = routing{index: x, gateways: make([]bookmark, len(x.vendorOf)), quotes: make([]quote, len(x.vendors))}
	}
	w.s, w.d, w.serial, w.revenue = s, d, w.serial+1, route.PerMinute(d.houseRate(), s.set.ExpectedDuration)
	w.chosen, w.standing = w.chosen[:0], [route.MaxCandidates]bool{}
	w.unreachable, w.recalled, w.timeRules, w.timed = nil, nil, nil, nil
	w.moves = 1 + s.routings.moves() + s.accounts.moves() + s.prices.moves() + s.versions.moves() + s.chunks.moves()
	if m := s.members.get(d.node); m != nil {
		w.unreachable = m.Unreachable
	}
	return w
}

func (w *routing) gateway(g route.Ref) *RoutingGateway {
	b := &w.gateways[g]
	if b.moves != w.moves {
		*b = bookmark{w.moves, w.s.routings.get(w.index.ID(g))}
	}
	return b.gateway
}

func (w *routing) timeRule(g *RoutingGateway) *TimeRule {
	if len(g.TimeRules) == 0 {
		return nil
	}
	if !slices.Equal(g.TimeRules, w.timeRules) {
		w.timeRules, w.timed = g.TimeRules, w.s.timeRule(g.TimeRules)
	}
	return w.timed
}

// Facts fills in a gateway's priority, load and availability for package route.
func (w *routing) Facts(found route.Ref, f *route.Facts) {
	g := w.gateway(found)
	timed := w.timeRule(g)
	f.Priority, f.Live, f.Lines, f.Weight = g.Priority, g.Live, timed.lines(g.MaxCalls), g.Weight
	f.Skip, f.Demoted = w.unavailable(g, timed), false
	if timed != nil {
		f.Priority = cmp.Or(timed.Priority, g.Priority)
	}
	if f.Skip == route.Usable && w.s.now < g.NextProbe {
		if g.SuspendPoor {
			f.Skip = g.tripped()
		}
		f.Demoted = g.tripped() != route.Usable
	}
}

// unavailable returns the reason why a routing gateway currently takes no calls from this call's mapping gateway,
// regardless of the numbers. It returns Usable if there is none.
func (w *routing) unavailable(g *RoutingGateway, timed *TimeRule) route.Reason {
	switch {
	case g.Disabled:
		return route.Disabled
	case !w.d.ingress.mayUse(g):
		return route.NotAllowed
	}
	if limit := w.s.limitReached(g, timed, nil); limit != route.Usable && w.d.flags&FlagEmergency == 0 {
		return limit
	}
	if w.s.now < g.OutUntil {
		return route.Out
	}
	if _, down := slices.BinarySearch(w.unreachable, g.ID); down {
		return route.Unreachable
	}
	return route.Usable
}

// mayUse reports whether the mapping gateway's calls may go to a routing gateway.
func (g *MappingGateway) mayUse(to *RoutingGateway) bool {
	if len(g.Routes)+len(g.RouteGroups) == 0 {
		return true
	}
	named := slices.Contains(g.Routes, to.ID) || slices.Contains(g.RouteGroups, to.Group)
	return named != g.DenyRoutes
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
	counts := w.s.quality(w.index.ID(g), w.d.routed())
	// Calls that are still in progress have no duration yet, and they tend to be the long calls.
	talking := key == route.ByACD && counts.Ended == 0 && counts.ASR() > 0
	if counts.Attempts() < w.s.set.QualityCalls || talking {
		return route.Unmeasured
	}
	return counts.Score(key)
}

// Refuse returns the reason why a gateway must not be chosen. If the gateway is usable, Refuse adds it to the chosen
// gateways and returns Usable.
func (w *routing) Refuse(g route.Ref) route.Reason {
	return w.take(w.gateway(g), &w.index.outlets[g], w.quoteFor(g))
}

func (w *routing) take(g *RoutingGateway, out *outlet, q *quote) route.Reason {
	s, pooled := w.s, ""
	if q.vendor == nil || s.set.VerifyClearing && !s.creditworthy(q.vendor) {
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
func (w *routing) refuseNumbers(g *RoutingGateway, out *outlet) route.Reason {
	s, d := w.s, w.d
	if out.ruled {
		if r := s.checkGatewayNumbers(&g.Rules, w.timeRule(g), d, d.caller, d.callee); r != route.Usable {
			return r
		}
	}
	if d.flags&FlagWhite == 0 && s.blacklist.len() > 0 {
		if k, ok := s.callerBlock(d, g.ID); ok {
			d.hits = append(d.hits, k)
			return route.CallerBlocked
		}
		if k, ok := s.calleeBlock(d, g.ID); ok {
			d.hits = append(d.hits, k)
			return route.CalleeBlocked
		}
	}
	return route.Usable
}

// creditworthy reports whether a carrier's account may be used: it is not locked, expired or over its credit limit.
func (s *State) creditworthy(a *Account) bool {
	return !a.Locked && (a.Expiry == 0 || s.now < a.Expiry) && (a.Balance.Overdraft || a.Balance.Available() >= 0)
}

// choice is a chosen gateway. Candidates are large, so they are built only once, after all choices are known.
type choice struct {
	gateway *RoutingGateway
	outlet  *outlet
	cost    *priced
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
		c.Egress, c.Prefix, c.Priority, c.Pooled = out.egress, found[i].Prefix, found[i].Priority, w.chosen[i].pooled
		c.Cost, c.CostVer, c.CostPrefix, c.CostPeriod = cost.rate, cost.version, cost.prefix, cost.period
		c.Caller, c.Callee = cmp.Or(c.Pooled, w.d.caller), w.d.callee
		if out.ruled {
			c.Caller, c.Callee = w.s.sentTo(g, w.d.call, c.Caller, c.Callee)
		}
		if g.Spread > 0 {
			c.Egress = new(*c.Egress)
			c.Limit -= time.Duration(number.Seed(w.d.call[:], "duration spread") % uint64(g.Spread)).Truncate(time.Second)
		}
	}
	return all
}

// sentTo returns the caller and callee as rewritten by a routing gateway's translation tables and dial plans.
func (s *State) sentTo(g *RoutingGateway, call CallID, caller, callee string) (string, string) {
	if timed := s.timeRule(g.TimeRules); timed != nil {
		caller, callee = s.translated(&timed.Rules, caller, callee)
		caller, callee = s.ix.plansTimed[timed.ID].apply(call, timed.ID, caller, callee)
	}
	caller, callee = s.translated(&g.Rules, caller, callee)
	if len(g.Rules.CallerPlan)+len(g.Rules.CalleePlan) > 0 {
		caller, callee = s.ix.out[g.ID].plans.apply(call, g.ID, caller, callee)
	}
	return caller, callee
}

// callerBlock returns the key of the blacklist entry that blocks the call's caller in a scope.
func (s *State) callerBlock(d *decision, scope string) (fraud.Key, bool) {
	for _, list := range [...]BlacklistKind{Malicious, Concurrent} {
		if k, ok := s.block(list, scope, d.account.ID, d.givenCaller); ok {
			return k, true
		}
		// A dial plan may give all callers on a trunk the same number, so only a manual entry blocks the rewritten
		// number.
		if k, ok := s.block(list, scope, d.account.ID, d.caller); ok && s.blacklist.get(k).Manual {
			return k, true
		}
	}
	return fraud.Key{}, false
}

// calleeBlock returns the key of the blacklist entry that blocks the call's callee in a scope.
func (s *State) calleeBlock(d *decision, scope string) (fraud.Key, bool) {
	if k, ok := s.block(NoAnswer, scope, d.account.ID, d.callee); ok {
		return k, true
	}
	return s.block(NoAnswer, scope, d.account.ID, d.givenCallee)
}

// block is like blocked, but also tries the number with * and # removed.
func (s *State) block(list BlacklistKind, scope, account, n string) (fraud.Key, bool) {
	k, ok := s.blocked(list, scope, account, n)
	if bare := number.Bare(n); !ok && bare != n {
		return s.blocked(list, scope, account, bare)
	}
	return k, ok
}

// blocked returns the key of an unexpired blacklist entry for a number, either for the given account or for all
// accounts.
func (s *State) blocked(list BlacklistKind, scope, account, n string) (fraud.Key, bool) {
	if n == "" { // anonymous
		return fraud.Key{}, false
	}
	k := fraud.Key{List: uint8(list), Scope: scope, Account: account, Number: n}
	if b := s.blacklist.get(k); b != nil && (b.Until == 0 || s.now < b.Until) {
		return k, true
	}
	k.Account = ""
	if b := s.blacklist.get(k); b != nil && (b.Until == 0 || s.now < b.Until) {
		return k, true
	}
	return k, false
}
