package calls

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"tandem/billing"
	"tandem/chaos/plant"
	"tandem/fsm/core"
	"tandem/fsm/dids"
	"tandem/fsm/directory"
	"tandem/fsm/fraud"
	"tandem/fsm/ledger"
	"tandem/fsm/number"
	"tandem/fsm/rates"
	"tandem/fsm/route"
	"tandem/fsm/stir"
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

// reader returns a read-only copy of the call admission logic, which answers queries as of the given time. Each copy
// has its own buffers and caches, so queries can run concurrently.
func (s *admission) reader(at core.Time) *admission {
	env := s.env.At(at)
	d := &domains{env: env, members: s.members, stir: s.stir, dids: s.dids, lists: s.lists.Reader(env), rates: s.rates.Reader(env)}
	d.ledger = s.ledger.Reader(env, d.rates)
	d.directory = s.directory.Reader(env, d.lists, d.rates, d.ledger)
	d.fraud = s.fraud.Reader(env, d.lists, d.rates, d.ledger, d.directory)
	r := *s.calls
	r.link(d)
	return &r.admission
}

// decision is the outcome of evaluating a StartCall, before the call is created. Apply acts on the decision, whereas
// Simulate only reports it.
type decision struct {
	code       core.Code
	detail     string
	call       core.CallID
	node       core.NodeID               // the node that will send the outgoing INVITE
	tx         *core.Tx                  // nil in a simulation, which changes no counters
	dial       *Dial                     // the request to originate the call; nil for an incoming INVITE
	ingress    *directory.MappingGateway // nil: unknown source
	phone      *directory.Phone          // the calling phone, if any; ingress is then derived from it
	timed      *directory.TimeRule       // the mapping gateway's time rule in effect; nil: none
	account    *ledger.Account
	rawCaller  string // as received in the header that the mapping gateway selects
	rawCallee  string
	caller     string
	callee     string
	access     Access // says whether the callee is an access number
	ported     Porting
	claimed    bool      // the routing number comes from the customer, and not from a lookup
	forwarder  string    // forwarding number as received; empty: the call was not forwarded
	forwarders []string  // see Call.Forwarders
	voicemail  bool      // the call has been forwarded to voicemail
	did        *dids.DID // the called DID, if its customer pays for the call
	toDID      bool      // a customer has dialled a DID, and pays for this call
	dialledDID bool      // this is the second call that such a call starts
	delivered  bool      // this is a free second call that takes a DID's call to a phone or menu
	redirected bool      // a gateway has sent the call to another number with a 302
	attended   bool      // the call has been forwarded, and the switch has not dialled the original call itself
	// numbers holds every form of the caller and callee numbers before route selection, such as before and after a dial
	// plan. Number rules check all these forms. Routing and rating use only the separate fields caller and callee.
	numbers number.Parties
	sent    []number.Form // callee numbers as the chosen gateways would send them, for the fraud rules

	transfersWithheld bool // the call is dialled to transfer a call that has Call.Withheld set

	identity  stir.Record
	origin    directory.Origin
	shown     directory.Presentation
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
// call. The order of the checks depends on how expensive they are and on how much a rejection would reveal to the
// caller. The result is valid only until the next decision.
func (s *admission) decide(tx *core.Tx, b *StartCall, node core.NodeID) *decision {
	s.decision = decision{call: b.Call, node: node, tx: tx}
	return s.runDecision(b)
}

func (s *admission) runDecision(b *StartCall) *decision {
	d := &s.decision
	if s.findIngress(d, b); d.voicemail || d.delivered {
		return d
	}
	if b.Replaces != (CallLeg{}) {
		d.run(b, s.checkEntry, s.findReplaced, s.findMoney)
		return d
	}
	d.run(b,
		s.applyDialPlan, s.checkEntry, s.checkLoop, s.checkForwarding, s.checkIdentity, s.checkOriginator, s.applyLookups,
		s.checkIngressRules, s.findDID, s.checkBlacklist, s.checkDestination, s.checkLimits, s.checkPrice, s.checkAgents, s.checkFraud,
		s.findRoutes, s.checkSentFraud, s.findMoney, s.checkSpending,
	)
	s.countAttempt(d)
	d.hideAccount()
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
	if f := &d.numbers.Callee; slices.ContainsFunc([]string{f.Received, f.Number, f.Current}, s.lists.Emergency) {
		d.flags |= FlagEmergency
		d.port(Porting{}) // ignore any routing number, which could send an unchecked emergency call anywhere
		return
	}
	s.checkWhite(d)
	a := d.account
	switch fence := s.lists.BlockingNetworkList(a.ID, b.Source); {
	case d.ingress.Disabled:
		d.refuse(core.Locked, "gateway %q is disabled", d.ingress.ID)
	case d.timed != nil && d.timed.Closed:
		d.refuse(core.Locked, "gateway %q is closed by time rule %q", d.ingress.ID, d.timed.ID)
	case d.dialledDID: // findDID checks the account
	case a.Locked:
		d.refuse(core.Locked, "account %q is locked", a.ID)
	case a.Overdue:
		d.refuse(core.Locked, "account %q is locked because an invoice is overdue", a.ID)
	case a.Expired(s.env.Now):
		d.refuse(core.Expired, "account %q has expired", a.ID)
	case d.dial != nil: // an originated call has no source address to check
	case d.phone != nil && s.directory.RegisteredElsewhere(d.phone.Number, b.Source):
		d.refuse(core.WrongAddress, "phone %s is registered from another address", d.phone.Number)
	case fence != "":
		d.refuse(core.WrongAddress, "account %q may not call from this IP address (network list %q)", a.ID, fence)
	case s.env.Params.CheckAccessIP && len(a.AccessIPs) > 0 && !core.AnyContains(a.AccessIPs, b.Source):
		d.refuse(core.WrongAddress, "account %q may not call from this IP address", a.ID)
	}
}

// checkWhite records whether the caller or the callee is on the white list, and so exempt from the dynamic blacklist.
// For a white-listed callee, it also discards any routing number (RFC 4694) that the customer sent, because the
// exemption applies only to the dialled number.
func (s *admission) checkWhite(d *decision) {
	if f := &d.numbers.Callee; s.lists.Lifted(f, f.Number) {
		d.flags |= FlagWhite
		d.port(Porting{})
	}
	if f := &d.numbers.Caller; !fraud.Countable(f.Received) || s.lists.Lifted(f, f.Received) {
		d.flags |= FlagUncounted
	}
}

// checkBlacklist rejects a call whose caller or callee has a cluster-wide entry in the dynamic blacklist.
func (s *admission) checkBlacklist(d *decision, _ *StartCall) {
	if d.flags&FlagEmergency == 0 {
		s.checkBlacklistOf(d, "")
	}
}

// checkBlacklistOf rejects a call whose caller or callee has an entry in the blacklist of a routing gateway, or in the
// cluster-wide blacklist if gateway is empty.
func (s *admission) checkBlacklistOf(d *decision, gateway string) {
	if !s.fraud.AnyBlocked() {
		return
	}
	if k, ok := s.fraud.CallerBlock(gateway, d.account.ID, &d.numbers.Caller); ok {
		d.hits = append(d.hits, k)
		d.refuse(core.CallerBlocked, "caller %q is on the %s", k.Number, listName(k))
	} else if k, ok := s.fraud.CalleeBlock(gateway, d.account.ID, &d.numbers.Callee); ok {
		d.hits = append(d.hits, k)
		d.refuse(core.CalleeBlocked, "callee %q is on the %s", k.Number, listName(k))
	}
}

func listName(k fraud.Key) string {
	if k.Scope == "" {
		return fmt.Sprintf("%s list", fraud.BlacklistKind(k.List))
	}
	return fmt.Sprintf("%s list of gateway %q", fraud.BlacklistKind(k.List), k.Scope)
}

// checkDestination rejects a call if the customer's account or one of its resellers forbids the callee, either through
// a prefix list or through its calling rights.
func (s *admission) checkDestination(d *decision, _ *StartCall) {
	if d.flags&FlagEmergency != 0 || d.did != nil {
		return
	}
	check := func(a *ledger.Account, kind string) {
		if !d.numbers.CalleePermitted(a.AllowCallee, a.BlockCallee, false) {
			d.refuse(core.CalleeForbidden, "callee %q%s is blocked by %s %q", d.numbers.Callee.Number, d.ported, kind, a.ID)
		} else if why := s.beyond(&a.Rights, d); why != "" {
			d.refuse(core.CalleeForbidden, "callee %q%s %s, so it is blocked by %s %q", d.numbers.Callee.Number, d.ported, why, kind, a.ID)
		}
	}
	check(d.account, "account")
	for a := range s.ledger.AgentsOf(d.account) {
		if d.code == core.OK && a.Resells() && !s.inside(d) {
			check(a, "reseller")
		}
	}
}

// checkLimits applies the limits on calls per second and on concurrent calls. The limits are exact across the cluster,
// because the state machine counts the calls of all nodes.
func (s *admission) checkLimits(d *decision, b *StartCall) {
	a, g := d.account, d.ingress
	if s.calls.live.Len() >= maxLiveCalls {
		d.refuse(core.Full, "the cluster is at its maximum of %d live calls", s.calls.live.Len())
		return
	}
	if d.flags&FlagEmergency != 0 {
		return
	}
	lines := d.timed.Lines(g.MaxCalls)
	second := a.NextCall(s.env.Now)
	switch {
	case s.holdsItsShare(a):
		d.refuse(core.AccountLimit, "account %q is at its limit of %d concurrent calls", a.ID, a.Live)
	case a.MaxCPS > 0 && second.Calls > a.MaxCPS:
		d.refuse(core.CPSLimit, "account %q is at its limit of %d calls per second", a.ID, a.MaxCPS)
	case a.MaxCalls > 0 && a.Live >= a.MaxCalls:
		d.refuse(core.AccountLimit, "account %q is at its limit of %d concurrent calls", a.ID, a.Live)
	case d.phone != nil && d.phone.Full() && (d.forwarders == nil || d.phone.LiveOut >= d.phone.MaxCalls): // a busy phone may forward
		d.refuse(core.GatewayLimit, "phone %s has reached its call limit (%d concurrent calls)", d.phone.Number, d.phone.LiveIn+d.phone.LiveOut)
	case g.MaxCPS > 0 && core.RateWindow{Start: g.SecondWindow, Calls: g.SecondCalls}.After(s.env.Now, time.Second).Calls > g.MaxCPS:
		d.refuse(core.CPSLimit, "gateway %q is at its limit of %d calls per second", g.ID, g.MaxCPS)
	case g.SourceFull(s.env.Now, b.Source):
		d.refuse(core.CPSLimit, "gateway %q is at its limit of %d calls per second from one IP address", g.ID, g.MaxCPSByIP)
	case lines > 0 && g.Live >= lines:
		d.refuse(core.GatewayLimit, "gateway %q is at its limit of %d concurrent calls", g.ID, g.Live)
	case s.env.Params.MaxCalls > 0 && s.calls.live.Len() >= int(s.env.Params.MaxCalls):
		d.refuse(core.AccountLimit, "the system is at its limit of %d concurrent calls", s.calls.live.Len())
	}
}

// checkPrice looks up the call's selling price and checks the account's daily spending limit.
func (s *admission) checkPrice(d *decision, _ *StartCall) {
	if d.free = s.inside(d) || d.access.Free; d.free {
		return
	}
	table, q := cmp.Or(s.ingressTable(d), d.account.RateTable), d.query(s.ratedTechPrefix(d))
	if d.did != nil {
		table, q = d.did.RateTable, d.query("")
	}
	p, ok := s.sellingPrice(d.did != nil, d.account, table, q, s.env.Now)
	d.price, d.tax = p, s.cashier.taxRate(d.account, d.numbers.Callee.Number)
	if d.flags&FlagEmergency != 0 || d.access.Found && !ok {
		d.free = !ok
		return
	}
	if p.Locked {
		d.refuse(core.NoRate, "the rate for %q is locked", q.Number)
		return
	}
	if !ok {
		d.refuse(core.NoRate, "rate table %q has no rate for %q", table, q.Number)
		return
	}
	if !s.rates.PlainPrice(p.Table, q, &p) {
		d.refuse(core.BadNumber, "callee %q is rejected because it contains * or #: it matches the rate for prefix %q, but "+
			"without these characters it would have a different price", q.Number, p.Prefix)
		return
	}
	if a := d.account; a.MaxSpend > 0 && s.ledger.SpentToday(a) >= a.MaxSpend {
		d.refuse(core.DailySpend, "account %q has reached its daily limit: %s spent today", a.ID, s.ledger.SpentToday(a))
	}
}

// findRoutes selects and orders the call's candidates, or rejects the call if there are none.
func (s *admission) findRoutes(d *decision, _ *StartCall) {
	d.maxLength = s.longestCall(d.account)
	if d.throughGateway() {
		s.routeThrough(d, s.directory.FindRoutingGateway(d.dial.Gateway))
		return
	}
	if d.did != nil {
		s.routeDID(d)
		return
	}
	if d.toDID {
		d.routes = []Candidate{d.hop(d.numbers.Callee.Number, true)}
		return
	}
	if d.access.Found && d.flags&FlagEmergency == 0 {
		s.findService(d)
		return
	}
	if p := s.directory.CalledPhone(d.callee); p != nil {
		s.findPhone(d, p)
		return
	}
	if d.flags&FlagInbound != 0 {
		d.refuse(core.NoRoute, "%q is not a phone, and calls that arrive through our registration with a carrier can only reach phones", d.callee)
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
		w.refuseCall("no route for %q%s%s", d.callee, d.ported, reasons(d.skipped))
	}
}

func reasons(skipped []Skip) string {
	var b strings.Builder
	for i, k := range skipped {
		sep := ", "
		if i == 0 {
			sep = ": "
		}
		b.WriteString(sep + k.Gateway + " (" + k.Reason + ")")
	}
	return b.String()
}

// longestSetUp is an upper bound on the setup time of a call plus its first reserved talk time. If a price increase is
// scheduled within this time after the call starts, money is reserved at the higher price.
const longestSetUp = time.Hour

// findMoney computes the call's first quota of talk time, or rejects the call if the customer or a reseller cannot pay
// for it.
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
		d.refuse(core.NoMoney, "account %q has only %s available, but the minimum talk time of %s costs %s", a.ID, free, paid, rate.Cost(paid))
		return
	}
	next, ok := billing.Quota{}.Follow(rate, m, d.maxLength)
	if left, limited := s.cashier.leftOfMonth(&c); !ok && limited && left == free {
		d.refuse(core.DailySpend, "phone %s has only %s left of its monthly limit", d.phone.Number, left)
		return
	}
	if !ok && a.MaxSpend > 0 && free < d.tax.Net(a.Balance.Available()) {
		d.refuse(core.DailySpend, "account %q has only %s left of its daily limit", a.ID, free)
		return
	}
	if !ok {
		d.refuse(core.NoMoney, "account %q has only %s available", a.ID, free)
		return
	}
	if _, err := a.Balance.Reserve(d.tax.Gross(next.Reserved)); err != nil && !plant.On(plant.Overdraft) {
		d.refuse(core.NoMoney, "account %q: %v", a.ID, err)
		return
	}
	var short string
	if d.quota, short = s.cashier.limitByAgents(&c, next); short != "" {
		d.refuse(core.NoMoney, "reseller %q has insufficient funds", short)
	}
}

// prospect returns a partial Call with the fields that are needed to compute its reservation.
func (d *decision) prospect() Call {
	return Call{
		ID: d.call, Account: d.account.ID, Ingress: d.ingress.ID, Callee: d.callee, Ported: d.ported,
		Rate: d.price.Rate, TaxRate: d.tax, Agents: d.agents, MaxLength: d.maxLength,
		Currency: d.account.Currency, Candidates: d.routes, FraudRules: d.fraud.Rules, DID: d.didID(),
	}
}

// emergencyQuota grants an emergency call its full maximum duration, even if the account cannot pay for it. It reserves
// only as much money as the account has available.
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
