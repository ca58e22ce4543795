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

// routing answers package route for the gateways of one call, and collects
// those that are chosen.
type routing struct {
	s           *State
	d           *decision
	chosen      []choice
	standing    [route.MaxCandidates]bool
	unreachable []string      // from the node that will dial, sorted
	revenue     billing.Price // by route.PerMinute

	serial uint64 // of the selection

	// Records are looked up once, not for each call: the pointers to them hold until one of their
	// tables moves a record.
	index    *routeIndex
	moves    uint64
	gateways []bookmark // by route.Ref
	quotes   []quote    // as routeIndex.vendors

	memo     quoteMemo
	recalled *destination // of the callee; nil: no cost has been asked for
	depth    int          // digits that lead to it
	known    []memoScore  // scratch: its scores
	missing  []route.Ref  // scratch: what it lacks

	// The time rules that were evaluated last, which many gateways share, and the one that applies.
	timeRules []string
	timed     *TimeRule
}

// bookmark is where the record of a gateway was at some count of moves.
type bookmark struct {
	moves   uint64
	gateway *RoutingGateway
}

// routingFor prepares the choice of gateways for a decision.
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

// Facts fills in the state of a gateway.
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

// unavailable says why a gateway takes no call of this ingress now, whatever its numbers.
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

// mayUse reports whether the calls of an ingress may go to a gateway.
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
	// Calls that are still up have no duration yet, and they are the long ones.
	talking := key == route.ByACD && counts.Ended == 0 && counts.ASR() > 0
	if counts.Attempts() < w.s.set.QualityCalls || talking {
		return route.Unmeasured
	}
	return counts.Score(key)
}

// Refuse says why a gateway must not be chosen; one that is usable is taken.
func (w *routing) Refuse(g route.Ref) route.Reason {
	return w.take(w.gateway(g), &w.index.outlets[g], w.quoteFor(g))
}

func (w *routing) take(g *RoutingGateway, out *outlet, q *quote) route.Reason {
	s, pooled := w.s, ""
	if q.vendor == nil || s.set.VerifyClearing && !s.creditworthy(q.vendor) {
		return route.NoClearingAccount
	}
	if w.d.flags&FlagEmergency == 0 { // which also keeps its caller, to be called back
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

// creditworthy reports whether a clearing account may be used.
func (s *State) creditworthy(a *Account) bool {
	return !a.Locked && (a.Expiry == 0 || s.now < a.Expiry) && (a.Balance.Overdraft || a.Balance.Available() >= 0)
}

// choice is a gateway that a candidate is made of when all are known: they are
// large, and written once.
type choice struct {
	gateway *RoutingGateway
	outlet  *outlet
	cost    *priced
	pooled  string
}

// candidates returns what was chosen, with the numbers as they are sent.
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

// sentTo returns two numbers as the dial plans of a routing gateway rewrite them.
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

// callerBlock returns the entry that blocks a caller in a scope.
func (s *State) callerBlock(d *decision, scope string) (fraud.Key, bool) {
	for _, list := range [...]BlacklistKind{Malicious, Concurrent} {
		if k, ok := s.block(list, scope, d.account.ID, d.givenCaller); ok {
			return k, true
		}
		// A dial plan may give a whole trunk one number. Only an operator blocks them all.
		if k, ok := s.block(list, scope, d.account.ID, d.caller); ok && s.blacklist.get(k).Manual {
			return k, true
		}
	}
	return fraud.Key{}, false
}

// calleeBlock returns the entry that blocks a callee in a scope.
func (s *State) calleeBlock(d *decision, scope string) (fraud.Key, bool) {
	if k, ok := s.block(NoAnswer, scope, d.account.ID, d.callee); ok {
		return k, true
	}
	return s.block(NoAnswer, scope, d.account.ID, d.givenCallee)
}

// block returns an entry that is in force for a number, also where only * or # tell the
// two apart.
func (s *State) block(list BlacklistKind, scope, account, n string) (fraud.Key, bool) {
	k, ok := s.blocked(list, scope, account, n)
	if bare := number.Bare(n); !ok && bare != n {
		return s.blocked(list, scope, account, bare)
	}
	return k, ok
}

// blocked returns an entry that is in force, for the account or for all.
func (s *State) blocked(list BlacklistKind, scope, account, n string) (fraud.Key, bool) {
	if n == "" { // nobody's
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
