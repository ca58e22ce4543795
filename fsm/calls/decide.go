package calls

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/fraud"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/number"
	"tandem/fsm/rates"
	"tandem/fsm/route"
)

const maxLiveCalls = 200_000 // about 0.5 GB with dialogs and SDP

// admission decides whether a new call is accepted, what it costs and where it is sent. It reuses its scratch space for
// every call.
type admission struct {
	*domains
	calls   *State
	cashier *cashier

	decision  decision // this field and the following fields are scratch space
	selection route.Selection
	routing   routing
}

// reader returns an admission for a query at the given time. It has its own scratch space and caches, so any number of
// readers can run at once.
func (s *admission) reader(at core.Time) *admission {
	env := s.env.At(at)
	d := &domains{env: env, members: s.members, lists: s.lists.Reader(env), rates: s.rates.Reader(env)}
	d.ledger = s.ledger.Reader(env, d.rates)
	d.directory = s.directory.Reader(env, d.lists, d.rates, d.ledger)
	d.fraud = s.fraud.Reader(env, d.lists, d.rates, d.ledger, d.directory)
	r := *s.calls
	r.link(d)
	return &r.admission
}

// decision is the outcome of evaluating a StartCall, before the call is created. Apply carries it out, and Simulate
// reports it.
type decision struct {
	code      core.Code
	detail    string
	call      core.CallID
	node      core.NodeID               // the node that will dial
	tx        *core.Tx                  // nil in a dry run, which counts nothing
	dial      *Dial                     // the request to originate the call; nil for an incoming INVITE
	ingress   *directory.MappingGateway // nil: unknown source
	phone     *directory.Phone          // the calling phone, if any; ingress is then derived from it
	timed     *directory.TimeRule       // the mapping gateway's time rule in effect; nil: none
	account   *ledger.Account
	rawCaller string // as received in the header that the mapping gateway selects
	rawCallee string
	caller    string
	callee    string
	ported    Porting
	forwarder string // forwarding number as received; empty: the call was not forwarded
	// The caller and callee before the mapping gateway's dial plan. Number lists are checked against both the original
	// and the rewritten numbers.
	givenCaller, givenCallee string

	flags     CallFlags
	hits      []fraud.Key // blacklist entries that rejected the call or excluded a gateway
	fraud     fraud.Screening
	price     rates.Priced
	tax       billing.Percent
	agents    []billing.Share
	free      bool // the call is not charged, e.g. an emergency call without a rate
	order     route.Order
	routes    []Candidate
	skipped   []Skip
	standing  [route.MaxCandidates]bool // for each route: whether its gateway has its own blacklist
	quota     billing.Quota
	maxLength time.Duration
}

func (d *decision) refuse(c core.Code, format string, args ...any) {
	d.code, d.detail = c, core.ClipDetail(fmt.Sprintf(format, args...))
}

// decide evaluates a new call and, unless tx is nil, counts the attempt. It stops at the first reason to reject the
// call. The checks are ordered by their cost and by what a rejection may disclose to the caller. The result is valid
// only until the next decision.
func (s *admission) decide(tx *core.Tx, b *StartCall, node core.NodeID) *decision {
	s.decision = decision{call: b.Call, node: node, tx: tx}
	return s.runDecision(b)
}

func (s *admission) runDecision(b *StartCall) *decision {
	d := &s.decision
	d.run(b,
		s.findIngress, s.applyDialPlan, s.checkEntry, s.applyLookups, s.checkIngressRules, s.checkBlacklist, s.checkDestination,
		s.checkLimits, s.checkPrice, s.checkAgents, s.checkFraud, s.findRoutes, s.findMoney,
	)
	s.countAttempt(d)
	return d
}

// run executes the steps in order until one of them rejects the call.
func (d *decision) run(b *StartCall, steps ...func(*decision, *StartCall)) {
	for _, step := range steps {
		if d.code == core.OK {
			step(d, b)
		}
	}
}

// checkEntry applies the checks that do not depend on the number: disabled gateway, locked or expired account, and
// source address. Emergency calls are recognized first and skip these checks.
func (s *admission) checkEntry(d *decision, b *StartCall) {
	if s.lists.Emergency(d.givenCallee) || d.callee != d.givenCallee && s.lists.Emergency(d.callee) {
		d.flags |= FlagEmergency
		d.ported = Porting{} // a routing number could send the call anywhere, bypassing all checks
		return
	}
	s.checkWhite(d)
	a := d.account
	switch fence := s.lists.BlockingNetworkList(a.ID, b.Source); {
	case d.ingress.Disabled:
		d.refuse(core.Locked, "gateway %q is disabled", d.ingress.ID)
	case d.timed != nil && d.timed.Closed:
		d.refuse(core.Locked, "gateway %q is closed by time rule %q", d.ingress.ID, d.timed.ID)
	case a.Locked:
		d.refuse(core.Locked, "account %q is locked", a.ID)
	case a.Expired(s.env.Now):
		d.refuse(core.Expired, "account %q expired", a.ID)
	case d.dial != nil: // an originated call has no source address to check
	case fence != "":
		d.refuse(core.WrongAddress, "account %q may not call from there: network list %q", a.ID, fence)
	case s.env.Params.CheckAccessIP && len(a.AccessIPs) > 0 && !core.AnyContains(a.AccessIPs, b.Source):
		d.refuse(core.WrongAddress, "account %q may not call from there", a.ID)
	}
}

// checkWhite sets FlagWhite if the caller or callee is on the white list. For a white-listed callee it discards any
// number portability routing number that the customer sent, because the white list entry does not cover the routing
// number.
func (s *admission) checkWhite(d *decision) {
	callee := s.lists.EitherListed(lists.Whitelist, d.givenCallee, d.callee)
	if callee {
		d.ported = Porting{}
	}
	if d.flags &^= FlagWhite; callee || s.lists.EitherListed(lists.Whitelist, d.givenCaller, d.caller) {
		d.flags |= FlagWhite
	}
}

// checkBlacklist rejects a call whose caller or callee has a cluster-wide entry in the dynamic blacklist.
func (s *admission) checkBlacklist(d *decision, _ *StartCall) {
	if d.flags&(FlagEmergency|FlagWhite) != 0 || !s.fraud.AnyBlocked() {
		return
	}
	if k, ok := s.fraud.CallerBlock("", d.account.ID, d.givenCaller, d.caller); ok {
		d.hits = append(d.hits, k)
		d.refuse(core.CallerBlocked, "caller %q is on the %s list", k.Number, fraud.BlacklistKind(k.List))
	} else if k, ok := s.fraud.CalleeBlock("", d.account.ID, d.givenCallee, d.callee); ok {
		d.hits = append(d.hits, k)
		d.refuse(core.CalleeBlocked, "callee %q is on the %s list", k.Number, fraud.BlacklistKind(k.List))
	}
}

// checkDestination rejects a callee that the account's prefix lists or calling rights do not allow.
func (s *admission) checkDestination(d *decision, _ *StartCall) {
	a := d.account
	for _, n := range [...]string{d.callee, d.routed()} {
		if d.flags&FlagEmergency == 0 && !number.Permitted(a.AllowCallee, a.BlockCallee, n) {
			d.refuse(core.CalleeForbidden, "callee %q%s by account %q", d.callee, d.ported, a.ID)
			return
		}
	}
	if why := s.beyond(&a.Rights, d); why != "" && d.flags&FlagEmergency == 0 {
		d.refuse(core.CalleeForbidden, "callee %q%s %s, by account %q", d.callee, d.ported, why, a.ID)
	}
}

// checkLimits applies the limits on calls per second and on concurrent calls. The limits are exact across the cluster,
// because the state machine counts the calls of all nodes.
func (s *admission) checkLimits(d *decision, b *StartCall) {
	a, g := d.account, d.ingress
	if s.calls.live.Len() >= maxLiveCalls {
		d.refuse(core.Full, "%d live calls", s.calls.live.Len())
		return
	}
	if d.flags&FlagEmergency != 0 {
		return
	}
	lines := d.timed.Lines(g.MaxCalls)
	second := a.NextCall(s.env.Now)
	switch {
	case a.MaxCPS > 0 && second.Calls > a.MaxCPS:
		d.refuse(core.CPSLimit, "account %q: %d calls a second", a.ID, a.MaxCPS)
	case a.MaxCalls > 0 && a.Live >= a.MaxCalls:
		d.refuse(core.AccountLimit, "account %q: %d calls", a.ID, a.Live)
	case d.phone != nil && d.phone.Full():
		d.refuse(core.GatewayLimit, "phone %s: %d calls", d.phone.Number, d.phone.LiveIn+d.phone.LiveOut)
	case g.MaxCPS > 0 && core.RateWindow{Start: g.SecondWindow, Calls: g.SecondCalls}.After(s.env.Now, time.Second).Calls > g.MaxCPS:
		d.refuse(core.CPSLimit, "gateway %q: %d calls a second", g.ID, g.MaxCPS)
	case g.SourceFull(s.env.Now, b.Source):
		d.refuse(core.CPSLimit, "gateway %q: %d calls a second from one address", g.ID, g.MaxCPSByIP)
	case lines > 0 && g.Live >= lines:
		d.refuse(core.GatewayLimit, "gateway %q: %d calls", g.ID, g.Live)
	case s.env.Params.MaxCalls > 0 && s.calls.live.Len() >= int(s.env.Params.MaxCalls):
		d.refuse(core.AccountLimit, "system: %d calls", s.calls.live.Len())
	}
}

// checkPrice looks up the call's selling price and checks the account's daily spending limit.
func (s *admission) checkPrice(d *decision, _ *StartCall) {
	if d.free = s.inside(d); d.free {
		return
	}
	table, dialled := cmp.Or(s.ingressTable(d), d.account.RateTable), d.routed()
	if !s.env.Params.StripTechPrefix {
		dialled = d.ingress.TechPrefix + dialled
	}
	p, ok := s.ledger.SellingPrice(d.account, table, dialled, s.env.Now)
	d.price, d.tax = p, s.cashier.taxRate(d.account, d.callee)
	if d.flags&FlagEmergency != 0 {
		d.free = !ok
		return
	}
	if !ok {
		d.refuse(core.NoRate, "rate table %q has no rate for %q", table, dialled)
		return
	}
	if !s.plainPrice(p.Table, dialled, p.Prefix) {
		d.refuse(core.BadNumber, "callee %q: without its * and # it has another price than that of %q", dialled, p.Prefix)
		return
	}
	if a := d.account; a.MaxSpend > 0 && s.ledger.SpentToday(a) >= a.MaxSpend {
		d.refuse(core.DailySpend, "account %q spent %s today", a.ID, s.ledger.SpentToday(a))
	}
}

// findRoutes selects and orders the call's candidates, or rejects the call if there are none.
func (s *admission) findRoutes(d *decision, _ *StartCall) {
	d.maxLength = s.longestCall(d.account)
	if d.throughGateway() {
		s.routeThrough(d, s.directory.FindRoutingGateway(d.dial.Gateway))
		return
	}
	if p := s.directory.CalledPhone(d.callee); p != nil {
		s.findPhone(d, p)
		return
	}
	if d.flags&FlagInbound != 0 {
		d.refuse(core.NoRoute, "%q is no phone, and calls over a registration of ours go nowhere else", d.callee)
		return
	}
	w := s.routingFor(d)
	d.order = cmp.Or(d.ingress.Order, s.env.Params.RouteOrder)
	w.index.Select(&s.selection, route.Query{
		Callee: d.routed(), Order: d.order, Serial: s.env.Head.Calls, Explain: d.tx == nil,
	}, w)
	d.routes, d.standing = w.candidates(s.selection.Candidates), w.standing
	for _, k := range s.selection.Skipped {
		d.skipped = append(d.skipped, Skip{Gateway: k.ID, Reason: k.Reason.String()})
	}
	if len(d.routes) == 0 {
		d.refuse(core.NoRoute, "no gateway for %q%s%s", d.callee, d.ported, reasons(d.skipped))
	}
}

func reasons(skipped []Skip) string {
	var b strings.Builder
	for i, k := range skipped {
		sep := ", "
		if i == 0 {
			sep = ": "
		}
		b.WriteString(sep + k.Gateway + " " + k.Reason)
	}
	return b.String()
}

// longestSetUp is an upper bound on the time from the start of a call to the end of its first quota. If the price rises
// within this time, money is reserved as if it had already risen.
const longestSetUp = time.Hour

// findMoney computes the call's first quota, or rejects the call if the customer or a reseller cannot pay for it.
func (s *admission) findMoney(d *decision, _ *StartCall) {
	a := d.account
	if d.flags&FlagEmergency != 0 {
		d.quota = s.emergencyQuota(d)
		return
	}
	if d.free {
		d.quota = billing.Quota{Granted: d.maxLength, Last: true}
		return
	}
	c := d.prospect()
	m := s.cashier.means(a, &c, s.env.Now)
	free, rate := m.Money, d.price.Rate.Ceiling(longestSetUp)
	advance := max(a.Advance, s.env.Params.Advance)
	if paid := max(advance-billing.SecondsOf(m.Seconds), 0); m.Limited && rate.Cost(paid) > free {
		d.refuse(core.NoMoney, "account %q: %s available, %s of talk cost %s", a.ID, free, paid, rate.Cost(paid))
		return
	}
	next, ok := billing.Quota{}.Follow(rate, m, d.maxLength)
	if left, limited := s.cashier.leftOfMonth(&c); !ok && limited && left == free {
		d.refuse(core.DailySpend, "phone %s: %s left to spend this month", d.phone.Number, left)
		return
	}
	if !ok && a.MaxSpend > 0 && free < d.tax.Net(a.Balance.Available()) {
		d.refuse(core.DailySpend, "account %q: %s left to spend today", a.ID, free)
		return
	}
	if !ok {
		d.refuse(core.NoMoney, "account %q: %s available", a.ID, free)
		return
	}
	if _, err := a.Balance.Reserve(d.tax.Gross(next.Reserved)); err != nil {
		d.refuse(core.NoMoney, "account %q: %v", a.ID, err)
		return
	}
	var short string
	if d.quota, short = s.cashier.limitByAgents(&c, next); short != "" {
		d.refuse(core.NoMoney, "agent %q cannot pay for it", short)
	}
}

// prospect returns a partial Call with the fields that are needed to compute its reservation.
func (d *decision) prospect() Call {
	return Call{
		ID: d.call, Account: d.account.ID, Ingress: d.ingress.ID, Callee: d.callee, Ported: d.ported,
		Rate: d.price.Rate, TaxRate: d.tax, Agents: d.agents, MaxLength: d.maxLength,
	}
}

// emergencyQuota returns a quota that covers the whole of an emergency call. It reserves only as much money as is
// available.
func (s *admission) emergencyQuota(d *decision) billing.Quota {
	q := billing.Quota{Granted: d.maxLength, Last: true}
	if d.free {
		return q
	}
	free, limited := s.ledger.Spendable(d.account)
	q.Reserved = d.price.Rate.Ceiling(longestSetUp).Cost(billing.LongestQuota)
	if limited {
		q.Reserved = min(q.Reserved, d.tax.Net(free))
	}
	if _, err := d.account.Balance.Reserve(d.tax.Gross(q.Reserved)); err != nil {
		q.Reserved = 0
	}
	return q
}
