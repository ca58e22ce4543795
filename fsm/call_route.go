package fsm

import (
	"math"
	"slices"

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
	revenue     billing.Price // a minute

	vendor *Account // looked up last
	asked  bool     // table was looked up, with this outcome
	table  string
	cost   priced
	paid   billing.Price // a minute of cost
	rated  bool
}

// Facts returns the state of a gateway.
func (w *routing) Facts(id string) route.Facts {
	g := w.s.routings.get(id)
	return route.Facts{Priority: g.Priority, Live: g.Live, Lines: g.MaxCalls, Skip: w.unavailable(g)}
}

// unavailable says why a gateway takes no call of this ingress now, whatever its numbers.
func (w *routing) unavailable(g *RoutingGateway) route.Reason {
	switch in := w.d.ingress; {
	case g.Disabled:
		return route.Disabled
	case !route.Allowed(in.Routes, in.DenyRoutes, g.ID):
		return route.NotAllowed
	}
	if limit := w.s.limitReached(g, nil); limit != route.Usable && w.d.flags&FlagEmergency == 0 {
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

// Score ranks a gateway by its cost or quality. An unknown cost ranks last.
func (w *routing) Score(id string, key route.Key) int64 {
	if key != route.ByCost {
		counts := w.s.quality(id, w.d.routed())
		if counts.Attempts() < w.s.set.QualityCalls {
			return route.Unmeasured
		}
		return counts.Score(key)
	}
	if cost, known := w.costOf(w.s.routings.get(id)); known {
		return int64(cost)
	}
	return math.MaxInt64
}

// costOf returns what a minute at a gateway costs in the caller's currency, if that is known.
func (w *routing) costOf(g *RoutingGateway) (billing.Price, bool) {
	vendor := w.account(g.Account)
	if vendor == nil || vendor.Currency != w.d.account.Currency {
		return 0, false
	}
	_, rated := w.clearing(vendor.RateTable)
	return w.paid, rated
}

// Refuse says why a gateway must not be chosen; one that is usable is taken.
func (w *routing) Refuse(id string) route.Reason {
	s, d, g := w.s, w.d, w.s.routings.get(id)
	above := d.flags&(FlagEmergency|FlagWhite) != 0
	if d.flags&FlagEmergency == 0 {
		if r := s.checkNumbers(&g.Rules, d, d.caller, d.callee); r != route.Usable {
			return r
		}
	}
	if (g.Standalone || s.head.Level >= levelBlocks) && !above && s.blacklist.count > 0 {
		if k, ok := s.callerBlock(d, id); ok {
			d.hits = append(d.hits, k)
			return route.CallerBlocked
		}
		if k, ok := s.calleeBlock(d, id); ok {
			d.hits = append(d.hits, k)
			return route.CalleeBlocked
		}
	}
	vendor := w.account(g.Account)
	if vendor == nil || s.set.VerifyClearing && !s.creditworthy(vendor) {
		return route.NoClearingAccount
	}
	if left, capped := vendor.Headroom(); capped && left <= 0 && d.flags&FlagEmergency == 0 {
		return route.VendorExhausted
	}
	cost, rated := w.clearing(vendor.RateTable)
	demand := route.Price{Check: g.CheckRate, MinProfit: g.MinProfit, Max: g.MaxRate}
	revenue, paid := w.revenue, w.paid
	if vendor.Currency != d.account.Currency {
		// Prices in two currencies do not compare.
		revenue, demand.MinProfit = paid, min(demand.MinProfit, 0)
	}
	if d.flags&FlagEmergency == 0 {
		if r := demand.Refuse(revenue, paid, rated); r != route.Usable {
			return r
		}
	}
	w.take(g, cost)
	return route.Usable
}

// clearing returns what a table says about the callee. Gateways of one vendor,
// which mostly stand together, share the answer.
func (w *routing) clearing(table string) (priced, bool) {
	if !w.asked || w.table != table {
		w.cost, w.rated = w.s.price(table, w.d.routed())
		w.paid = route.PerMinute(w.cost.rate, w.s.set.ExpectedDuration)
		w.asked, w.table = true, table
	}
	return w.cost, w.rated
}

// account returns a clearing account; gateways of one vendor share it, too.
func (w *routing) account(id string) *Account {
	if w.vendor == nil || w.vendor.ID != id {
		w.vendor = w.s.accounts.get(id)
	}
	return w.vendor
}

// creditworthy reports whether a clearing account may be used.
func (s *State) creditworthy(a *Account) bool {
	return !a.Locked && (a.Expiry == 0 || s.now < a.Expiry) && (a.Balance.Overdraft || a.Balance.Available() >= 0)
}

// choice is a gateway that a candidate is made of when all are known: they are
// large, and written once.
type choice struct {
	gateway *RoutingGateway
	cost    priced
}

// take appends a gateway to those chosen.
func (w *routing) take(g *RoutingGateway, cost priced) {
	w.standing[len(w.chosen)] = g.Standalone
	w.chosen = append(w.chosen, choice{g, cost})
}

// candidates returns what was chosen, with the numbers as they are sent.
func (w *routing) candidates(found []route.Candidate) []Candidate {
	if len(found) == 0 {
		return nil
	}
	all := make([]Candidate, len(found))
	for i := range all {
		g, cost, c := w.chosen[i].gateway, &w.chosen[i].cost, &all[i]
		out := w.s.ix.out[g.ID]
		*c = Candidate{
			Egress: out.egress, Caller: w.d.caller, Callee: w.d.callee, Prefix: found[i].Prefix, Priority: found[i].Priority,
			Cost: cost.rate, CostVer: cost.version, CostPrefix: cost.prefix, CostPeriod: cost.period,
		}
		if len(g.Rules.CallerPlan)+len(g.Rules.CalleePlan) > 0 {
			p, call := &out.plans, w.d.call[:]
			c.Caller, _ = p.caller.Apply(c.Caller, number.Seed(call, g.ID+" caller"))
			c.Callee, _ = p.callee.Apply(c.Callee, number.Seed(call, g.ID+" callee"))
		}
	}
	return all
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
