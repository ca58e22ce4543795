package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"tandem/billing"
	"tandem/fsm/fraud"
	"tandem/fsm/number"
	"tandem/fsm/route"
)

// decision is the outcome of evaluating a StartCall, before the call is created. Apply carries it out, and Simulate
// reports it.
type decision struct {
	code      Code
	detail    string
	call      CallID
	node      NodeID          // the node that will dial
	dryRun    bool            // if true, the attempt is not counted
	dial      *Dial           // the order that places the call; nil for an incoming INVITE
	ingress   *MappingGateway // nil: unknown source
	phone     *Phone          // the calling phone, if any; ingress is then derived from it
	timed     *TimeRule       // the mapping gateway's time rule in effect; nil: none
	account   *Account
	rawCaller string // as received, in the header that the mapping gateway takes it from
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
	fraud     screening
	price     priced
	tax       billing.Percent
	agents    []Share
	free      bool // the call is not charged, e.g. an emergency call without a rate
	order     route.Order
	routes    []Candidate
	skipped   []Skip
	standing  [route.MaxCandidates]bool // for each route: whether its gateway has its own blacklist
	quota     quota
	maxLength time.Duration
}

func (d *decision) refuse(c Code, format string, args ...any) {
	d.code, d.detail = c, clip(fmt.Sprintf(format, args...))
}

// decide evaluates a new call and, unless dryRun is set, counts the attempt. It stops at the first reason to reject the
// call. The checks are ordered by their cost and by what a rejection may disclose to the caller. The result is valid
// only until the next decision.
func (s *State) decide(b *StartCall, node NodeID, dryRun bool) *decision {
	s.decision = decision{call: b.Call, node: node, dryRun: dryRun}
	return s.runDecision(b)
}

func (s *State) runDecision(b *StartCall) *decision {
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
		if d.code == OK {
			step(d, b)
		}
	}
}

// findIngress identifies the mapping gateway or phone that sent the INVITE and its account, and normalises the caller
// and callee numbers.
func (s *State) findIngress(d *decision, b *StartCall) {
	callee, err := number.Normalise(b.Callee)
	// A caller that is not a valid number is treated as anonymous. The raw text still goes into the CDR.
	caller, _ := number.Normalise(b.Caller)
	d.rawCaller, d.rawCallee, d.forwarder = b.Caller, b.Callee, b.Identity.Diversion
	d.caller, d.callee = caller.Digits, callee.Digits
	if d.dial != nil {
		if s.findPayer(d); d.code != OK {
			return
		}
	} else if b.Phone != "" {
		if d.phone = s.phones.get(b.Phone); d.phone == nil {
			d.refuse(UnknownSource, "phone %q is not there", b.Phone)
			return
		}
		d.ingress = d.phone.ingress()
	} else if b.Ingress != "" {
		if s.proven(d, b); d.ingress == nil {
			return
		}
	} else if d.ingress = s.mappings.get(s.ix.sources.find(b.Source, callee.Digits)); d.ingress == nil {
		d.refuse(UnknownSource, "no ingress has this address")
		return
	}
	d.account = s.accounts.get(d.ingress.Account)
	if b.Over != "" {
		if g := s.routings.get(b.Over); g == nil || !g.Login.Transit {
			d.flags |= FlagInbound
		}
	}
	if d.rawCaller, d.rawCallee = b.named(&d.ingress.Profile); d.rawCallee != b.Callee {
		callee, err = number.Normalise(d.rawCallee)
		d.callee = callee.Digits
	}
	if d.rawCaller != b.Caller {
		caller, _ = number.Normalise(d.rawCaller)
		d.caller = caller.Digits
	}
	d.callee = strings.TrimPrefix(d.callee, d.ingress.TechPrefix)
	err = cmp.Or(err, s.complete(d, caller, callee))
	d.givenCaller, d.givenCallee = d.caller, d.callee
	if !fraud.Countable(d.caller) {
		d.flags |= FlagUncounted
	}
	switch {
	case d.code != OK:
	case d.account == nil:
		d.refuse(UnknownAccount, "account %q is not there", d.ingress.Account)
	case err != nil:
		d.refuse(BadNumber, "callee %v", err)
	case d.callee == "":
		d.refuse(BadNumber, "callee %q: no digits", d.rawCallee)
	}
}

// checkEntry applies the checks that do not depend on the number: disabled gateway, locked or expired account, and
// source address. Emergency calls are recognized first and skip these checks.
func (s *State) checkEntry(d *decision, b *StartCall) {
	if s.Emergency(d.givenCallee) || d.callee != d.givenCallee && s.Emergency(d.callee) {
		d.flags |= FlagEmergency
		d.ported = Porting{} // a routing number could send the call anywhere, bypassing all checks
		return
	}
	s.checkWhite(d)
	a := d.account
	switch fence := s.fencedOut(a.ID, b.Source); {
	case d.ingress.Disabled:
		d.refuse(Locked, "gateway %q is disabled", d.ingress.ID)
	case d.timed != nil && d.timed.Closed:
		d.refuse(Locked, "gateway %q is closed by time rule %q", d.ingress.ID, d.timed.ID)
	case a.Locked:
		d.refuse(Locked, "account %q is locked", a.ID)
	case a.expired(s.now):
		d.refuse(Expired, "account %q expired", a.ID)
	case d.dial != nil: // an originated call has no source address to check
	case fence != "":
		d.refuse(WrongAddress, "account %q may not call from there: network list %q", a.ID, fence)
	case s.set.CheckAccessIP && len(a.AccessIPs) > 0 && !contains(a.AccessIPs, b.Source):
		d.refuse(WrongAddress, "account %q may not call from there", a.ID)
	}
}

// checkWhite sets FlagWhite if the caller or callee is on the white list. For a white-listed callee it discards any
// routing number that the customer sent, because the listing does not cover that number.
func (s *State) checkWhite(d *decision) {
	callee := s.eitherListed(listWhite, d.givenCallee, d.callee)
	if callee {
		d.ported = Porting{}
	}
	if d.flags &^= FlagWhite; callee || s.eitherListed(listWhite, d.givenCaller, d.caller) {
		d.flags |= FlagWhite
	}
}

// The names of the system-wide number lists.
const (
	listEmergency = "emergency" // calls skip the lock, money, limit and list checks
	listWhite     = "whitelist" // overrides every blacklist
)

func (s *State) listed(list, n string) bool {
	l := s.lists.get(list)
	return l != nil && (number.Listed(l.Numbers, n) || slices.ContainsFunc(l.Groups, func(id string) bool { return s.inGroup(id, n) }))
}

// banned is like listed, but for deny lists. It also matches the number with * and # removed, because some carriers
// strip those characters.
func (s *State) banned(list, n string) bool {
	return s.listed(list, n) || s.listed(list, number.Bare(n))
}

// checkBlacklist rejects a call whose caller or callee has a cluster-wide entry in the dynamic blacklist.
func (s *State) checkBlacklist(d *decision, _ *StartCall) {
	if d.flags&(FlagEmergency|FlagWhite) != 0 || s.blacklist.len() == 0 {
		return
	}
	if k, ok := s.callerBlock(d, ""); ok {
		d.hits = append(d.hits, k)
		d.refuse(CallerBlocked, "caller %q is on the %s list", k.Number, BlacklistKind(k.List))
	} else if k, ok := s.calleeBlock(d, ""); ok {
		d.hits = append(d.hits, k)
		d.refuse(CalleeBlocked, "callee %q is on the %s list", k.Number, BlacklistKind(k.List))
	}
}

// checkDestination rejects a callee that the account's prefix lists or calling rights do not allow.
func (s *State) checkDestination(d *decision, _ *StartCall) {
	a := d.account
	for _, n := range [...]string{d.callee, d.routed()} {
		if d.flags&FlagEmergency == 0 && !number.Permitted(a.AllowCallee, a.BlockCallee, n) {
			d.refuse(CalleeForbidden, "callee %q%s by account %q", d.callee, d.ported, a.ID)
			return
		}
	}
	if why := s.beyond(&a.Rights, d); why != "" && d.flags&FlagEmergency == 0 {
		d.refuse(CalleeForbidden, "callee %q%s %s, by account %q", d.callee, d.ported, why, a.ID)
	}
}

// checkLimits applies the limits on calls per second and on concurrent calls. The limits are exact across the cluster,
// because all calls are counted here.
func (s *State) checkLimits(d *decision, b *StartCall) {
	a, g := d.account, d.ingress
	if s.calls.len() >= maxLiveCalls {
		d.refuse(Full, "%d live calls", s.calls.len())
		return
	}
	if d.flags&FlagEmergency != 0 {
		return
	}
	lines := d.timed.lines(g.MaxCalls)
	second := a.nextCall(s.now)
	switch {
	case a.MaxCPS > 0 && second.calls > a.MaxCPS:
		d.refuse(CPSLimit, "account %q: %d calls a second", a.ID, a.MaxCPS)
	case a.MaxCalls > 0 && a.Live >= a.MaxCalls:
		d.refuse(AccountLimit, "account %q: %d calls", a.ID, a.Live)
	case d.phone != nil && d.phone.full():
		d.refuse(GatewayLimit, "phone %s: %d calls", d.phone.Number, d.phone.LiveIn+d.phone.LiveOut)
	case g.MaxCPS > 0 && rateWindow{g.SecondWindow, g.SecondCalls}.after(s.now, time.Second).calls > g.MaxCPS:
		d.refuse(CPSLimit, "gateway %q: %d calls a second", g.ID, g.MaxCPS)
	case g.sourceFull(s.now, b.Source):
		d.refuse(CPSLimit, "gateway %q: %d calls a second from one address", g.ID, g.MaxCPSByIP)
	case lines > 0 && g.Live >= lines:
		d.refuse(GatewayLimit, "gateway %q: %d calls", g.ID, g.Live)
	case s.set.MaxCalls > 0 && s.calls.len() >= int(s.set.MaxCalls):
		d.refuse(AccountLimit, "system: %d calls", s.calls.len())
	}
}

// checkPrice looks up the call's selling price and checks the account's daily spending limit.
func (s *State) checkPrice(d *decision, _ *StartCall) {
	if d.free = s.inside(d); d.free {
		return
	}
	table, dialled := cmp.Or(s.ingressTable(d), d.account.RateTable), d.routed()
	if !s.set.StripTechPrefix {
		dialled = d.ingress.TechPrefix + dialled
	}
	p, ok := s.sellingPrice(d.account, table, dialled, s.now)
	d.price, d.tax = p, s.taxRate(d.account, d.callee)
	if d.flags&FlagEmergency != 0 {
		d.free = !ok
		return
	}
	if !ok {
		d.refuse(NoRate, "rate table %q has no rate for %q", table, dialled)
		return
	}
	if !s.plainPrice(p.table, dialled, p.prefix) {
		d.refuse(BadNumber, "callee %q: without its * and # it has another price than that of %q", dialled, p.prefix)
		return
	}
	if a := d.account; a.MaxSpend > 0 && s.SpentToday(a) >= a.MaxSpend {
		d.refuse(DailySpend, "account %q spent %s today", a.ID, s.SpentToday(a))
	}
}

// findRoutes selects and orders the call's candidates, or rejects the call if there are none.
func (s *State) findRoutes(d *decision, _ *StartCall) {
	d.maxLength = s.longestCall(d.account)
	if d.throughGateway() {
		s.routeThrough(d, s.routings.get(d.dial.Gateway))
		return
	}
	if p := s.calledPhone(d.callee); p != nil {
		s.findPhone(d, p)
		return
	}
	if d.flags&FlagInbound != 0 {
		d.refuse(NoRoute, "%q is no phone, and calls over a registration of ours go nowhere else", d.callee)
		return
	}
	w := s.routingFor(d)
	d.order = cmp.Or(d.ingress.Order, s.set.RouteOrder)
	w.index.Select(&s.selection, route.Query{
		Callee: d.routed(), Order: d.order, Serial: s.head.Calls, Explain: d.dryRun,
	}, w)
	d.routes, d.standing = w.candidates(s.selection.Candidates), w.standing
	for _, k := range s.selection.Skipped {
		d.skipped = append(d.skipped, Skip{Gateway: k.ID, Reason: k.Reason.String()})
	}
	if len(d.routes) == 0 {
		d.refuse(NoRoute, "no gateway for %q%s%s", d.callee, d.ported, reasons(d.skipped))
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
func (s *State) findMoney(d *decision, _ *StartCall) {
	a := d.account
	if d.flags&FlagEmergency != 0 {
		d.quota = s.emergencyQuota(d)
		return
	}
	if d.free {
		d.quota = quota{granted: d.maxLength, last: true}
		return
	}
	c := d.prospect()
	m := s.means(a, &c, s.now)
	free, rate := m.money, d.price.rate.Ceiling(longestSetUp)
	advance := max(a.Advance, s.set.Advance)
	if paid := max(advance-billing.SecondsOf(m.seconds), 0); m.limited && rate.Cost(paid) > free {
		d.refuse(NoMoney, "account %q: %s available, %s of talk cost %s", a.ID, free, paid, rate.Cost(paid))
		return
	}
	next, ok := quota{}.follow(rate, m, d.maxLength)
	if left, limited := s.leftOfMonth(&c); !ok && limited && left == free {
		d.refuse(DailySpend, "phone %s: %s left to spend this month", d.phone.Number, left)
		return
	}
	if !ok && a.MaxSpend > 0 && free < d.tax.Net(a.Balance.Available()) {
		d.refuse(DailySpend, "account %q: %s left to spend today", a.ID, free)
		return
	}
	if !ok {
		d.refuse(NoMoney, "account %q: %s available", a.ID, free)
		return
	}
	if _, err := a.Balance.Reserve(d.tax.Gross(next.reserved)); err != nil {
		d.refuse(NoMoney, "account %q: %v", a.ID, err)
		return
	}
	var short string
	if d.quota, short = s.limitByAgents(&c, next); short != "" {
		d.refuse(NoMoney, "agent %q cannot pay for it", short)
	}
}

// prospect returns a partial Call with the fields that are needed to compute its reservation.
func (d *decision) prospect() Call {
	return Call{
		ID: d.call, Account: d.account.ID, Ingress: d.ingress.ID, Callee: d.callee, Ported: d.ported,
		Rate: d.price.rate, TaxRate: d.tax, Agents: d.agents, MaxLength: d.maxLength,
	}
}

// emergencyQuota returns a quota that covers the whole of an emergency call. It reserves only as much money as is
// available.
func (s *State) emergencyQuota(d *decision) quota {
	q := quota{granted: d.maxLength, last: true}
	if d.free {
		return q
	}
	free, limited := s.spendable(d.account)
	q.reserved = d.price.rate.Ceiling(longestSetUp).Cost(longestQuota)
	if limited {
		q.reserved = min(q.reserved, d.tax.Net(free))
	}
	if _, err := d.account.Balance.Reserve(d.tax.Gross(q.reserved)); err != nil {
		q.reserved = 0
	}
	return q
}
