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
	"tandem/fsm/number"
	"tandem/fsm/rates"
	"tandem/fsm/route"
)

// admission decides whether a new call is accepted, what it costs and where it is sent. It reuses its scratch space for
// every call.
type admission struct {
	*domains
	calls   *State
	charger *charger

	noProfile directory.Profile // the profile of a call that has no caller's leg; always zero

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

// decision is a request with the outcome of evaluating it, before the call is created. Apply acts on the decision,
// whereas Simulate only reports it.
type decision struct {
	request
	code   core.Code
	detail string
	tx     *core.Tx // nil in a simulation, which changes no counters

	replayed bool // the request repeats a past call; see [State.Reroute]

	// These fields say what the callee is, if it is one of our own numbers.
	calledPhone *directory.Phone // for a DID: the phone that is its target
	access      Access
	did         *dids.DID
	dialsDID    bool // the payer is the caller, so a second call is needed for the DID's customer

	claimed      bool          // the routing number comes from the customer, and not from a lookup
	diverted     bool          // a lookup has replaced the callee
	steering     string        // a steering prefix that the customer has dialled; see findSteering
	sent         []number.Form // callee numbers as the chosen gateways would send them, for the fraud rules
	shown        directory.Presentation
	hits         []fraud.Key // blacklist entries that rejected the call or excluded a gateway
	fraud        fraud.Screening
	price        rates.Priced
	tax          billing.Percent
	resellers    []billing.Share
	free         bool // the call is not charged, e.g. an emergency call without a rate
	order        route.Order
	routes       []Candidate
	skipped      []Skip
	unpriced     []unpricedRoute
	hasBlacklist [route.MaxCandidates]bool // for each route: whether its gateway has its own blacklist
	quota        billing.Quota
	maxLength    time.Duration
	allowed      time.Duration // the longest talk time of the credential that has admitted the call; 0 if none has
}

func (d *decision) refuse(c core.Code, format string, args ...any) {
	d.code, d.detail = c, core.ClipDetail(fmt.Sprintf(format, args...))
}

// step is one step of the pipeline. A call skips the step if [Differences] exempts it from the step's rule.
type step struct {
	rule Rules // 0: every call takes the step
	run  func(*admission, *decision)
}

// The stages of the pipeline. Their order depends on how expensive the checks are, and on how much a rejection would
// reveal to the caller.
var (
	// planSteps resolve the numbers.
	planSteps = []step{
		{RuleDialPlan, (*admission).applyDialPlan},
		{0, (*admission).addSteering},
		{0, (*admission).applyNumberingPlans},
		{RuleEmergency, (*admission).findEmergency},
		{0, (*admission).checkStanding},
		{0, (*admission).findOnNet},
	}
	// callerSteps resolve the numbers and check the caller. They need no answers from lookup servers.
	callerSteps = slices.Concat(planSteps, []step{
		{RuleBlacklist, (*admission).checkWhite},
		{RuleLocks, (*admission).checkLocks},
		{RuleSource, (*admission).checkSource},
	})
	identitySteps = []step{
		{0, (*admission).checkLoop},
		{0, (*admission).checkForwarding},
		{0, (*admission).readIdentity},
		{RuleIdentity, (*admission).checkIdentity},
		{RuleDevicePolicy, (*admission).checkTransferredCaller},
		{RuleDevicePolicy, (*admission).checkCredential},
	}
	destinationSteps = []step{
		{RuleLookups, (*admission).applyLookups},
		{0, (*admission).findPayerOfDID},
	}
	// numberSteps also run for every other number that an outgoing INVITE would carry.
	numberSteps = []step{
		{RuleBlacklist, (*admission).checkOriginator},
		{RuleDevicePolicy, (*admission).checkDeviceRules},
		{RuleDevicePolicy, (*admission).checkEntry},
		{RuleDevicePolicy, (*admission).checkGatewayBlacklists},
		{RuleBlacklist, (*admission).checkBlacklist},
		{0, (*admission).checkPolicies},
		{RuleLockedRates, (*admission).checkLockedRates},
	}
	limitSteps = []step{
		{0, (*admission).checkCapacity},
		{RuleLimits, (*admission).checkLimits},
		{0, (*admission).checkEmergencyLimit},
	}
	priceSteps = []step{
		{0, (*admission).findPrice},
		{0, (*admission).priceResellers},
		{RuleFraud, (*admission).checkFraud},
	}
	routeSteps = []step{
		{0, (*admission).keepDialledPrice},
		{RuleCalleePolicy, (*admission).checkCalledPhone},
		{0, (*admission).findRoutes},
		{RuleFraud, (*admission).checkSentFraud},
	}
	routedSteps = []step{
		{0, (*admission).findSteering},
		{0, (*admission).checkSignedTo},
		{RulePrice, (*admission).findTaxes},
	}
	// reserveSteps find the first quota of a call that is about to be created.
	reserveSteps = []step{
		{0, (*admission).findMoney},
		{RuleFraud, (*admission).checkSpending},
	}
)

// decide runs a request through the pipeline, and counts the attempt. It stops at the first reason to reject the call.
func (s *admission) decide(d *decision) *decision {
	s.run(d, callerSteps, identitySteps, destinationSteps, numberSteps, limitSteps, priceSteps, routeSteps, routedSteps)
	if !d.is(KindRedirect | KindExternal) {
		s.run(d, reserveSteps)
	}
	s.countAttempt(d)
	d.hideAccount()
	return d
}

// run executes the steps in order until one of them rejects the call.
func (s *admission) run(d *decision, stages ...[]step) *decision {
	for _, stage := range stages {
		for _, step := range stage {
			if d.code == core.OK && d.applies(step.rule) {
				step.run(s, d)
			}
		}
	}
	return d
}

// findEmergency recognises an emergency number, before or after the dial plan.
func (s *admission) findEmergency(d *decision) {
	if f := &d.numbers.Callee; slices.ContainsFunc([]string{f.Received, f.Number, f.Current}, s.lists.Emergency) {
		d.setKinds(d.kinds | KindEmergency)
		d.marked = s.env.Since(core.LevelEmergencyPrices)
		d.port(Porting{}) // ignore any routing number, which could send an unchecked emergency call anywhere
	}
}

// checkStanding rejects a call to a cluster that has been replaced, because its successor holds the same money.
func (s *admission) checkStanding(d *decision) {
	if standing := &s.env.Head.Standing; standing.Off&core.DutyCalls != 0 && !d.is(KindEmergency) {
		d.refuse(core.Replaced, "this cluster has been replaced by branch %s", standing.Successor)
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
func (s *admission) checkBlacklist(d *decision) { s.checkBlacklistOf(d, "") }

// checkBlacklistOf rejects a call whose caller or callee has an entry in the blacklist of a routing gateway, or in the
// cluster-wide blacklist if gateway is empty.
func (s *admission) checkBlacklistOf(d *decision, gateway string) {
	if !s.fraud.AnyBlocked() {
		return
	}
	k, ok := s.fraud.CallerBlock(gateway, d.account.ID, &d.numbers.Caller)
	if !ok && d.supplier() != "" {
		k, ok = s.fraud.CallerBlock(gateway, d.supplier(), &d.numbers.Caller)
	}
	if !ok && d.is(KindInbound) {
		a := d.callerAttempt()
		if k, ok = s.fraud.CallerBlock(a.Scope, a.Account, &d.numbers.Caller); ok {
			d.hits = append(d.hits, k)
			d.refuse(core.CallerBlocked, "caller %q is on the %s list for calls to %s", k.Number, fraud.BlacklistKind(k.List), d.callee)
			return
		}
	}
	if ok {
		d.hits = append(d.hits, k)
		d.refuse(core.CallerBlocked, "caller %q is on the %s", k.Number, s.listName(k))
	} else if k, ok := s.fraud.CalleeBlock(gateway, d.account.ID, &d.numbers.Callee); ok {
		d.hits = append(d.hits, k)
		d.refuse(core.CalleeBlocked, "callee %q is on the %s", k.Number, s.listName(k))
	}
}

func (s *admission) listName(k fraud.Key) string {
	switch manual := s.env.Since(core.LevelBlockedByHand) && s.fraud.IsManual(k); {
	case manual && k.Scope == "":
		return "list of manual blocks"
	case manual:
		return fmt.Sprintf("list of manual blocks of gateway %q", k.Scope)
	case k.Scope == "":
		return fmt.Sprintf("%s list", fraud.BlacklistKind(k.List))
	}
	return fmt.Sprintf("%s list of gateway %q", fraud.BlacklistKind(k.List), k.Scope)
}

// findPrice looks up the call's selling price.
func (s *admission) findPrice(d *decision) {
	if d.free = !d.applies(RulePrice); d.free {
		return
	}
	table, sale := cmp.Or(s.gatewayTable(d), d.account.RateTable), s.saleOf(d)
	if d.is(incoming) {
		table = d.did.RateTable
	}
	var ok bool
	if d.price, ok = s.sellingPrice(d.is(incoming), d.account, table, sale, d.at); d.price.Surcharged {
		d.setKinds(d.kinds | KindSurcharged)
	}
	switch {
	case !d.applies(RuleFunds) || d.access.Found && !ok:
		d.free = !ok
	case !ok:
		d.refuse(core.NoRate, "rate table %q has no rate for %q", table, sale.TechPrefix+sale.To.Routed())
	case d.price.Ambiguous:
		d.refuse(core.BadNumber, "callee %q is rejected because it contains * or #: it matches the rate for prefix %q, but "+
			"without these characters it would have a different price", sale.To.Routed(), d.price.Prefix)
	}
}

// findSteering recognises a steering prefix that the customer has dialled itself. Such a prefix shows only when the first
// route removes it. The call is then priced and routed again, by its real destination.
func (s *admission) findSteering(d *decision) {
	const longestLocal = 9 // a rest up to this length may be a local number, whose area code the route has removed
	n := d.routes[0].Translated
	if n == "" || d.steeringPrefix() != "" || len(n) <= longestLocal && !number.Possible(n) {
		return
	}
	if prefix, removed := strings.CutSuffix(d.routed(), n); removed && prefix != "" && strings.HasPrefix(d.callee, prefix) {
		d.steering, d.resellers, d.sent, d.skipped, d.hits = prefix, nil, nil, nil, nil
		d.setKinds(d.kinds &^ KindSurcharged)
		s.run(d, numberSteps, priceSteps, routeSteps)
	}
}

// findTaxes determines the tax rates of the payer and its resellers.
func (s *admission) findTaxes(d *decision) {
	toPhone := d.calledPhone != nil && !d.is(incoming)
	d.tax = taxRate(d.account, d.destination(), toPhone)
	for i := range d.resellers {
		if h := &d.resellers[i]; h.Pays() {
			h.TaxRate = taxRate(s.ledger.FindAccount(h.Account), d.destination(), toPhone)
		}
	}
}

// findRoutes selects and orders the call's candidates, or rejects the call if there are none.
func (s *admission) findRoutes(d *decision) {
	if d.maxLength = s.longestCall(d.account); d.allowed > 0 {
		d.maxLength = min(d.maxLength, d.allowed)
	}
	switch {
	case d.is(KindExternal): // the request names the carrier
	case d.is(KindTest):
		s.routeThrough(d, d.gateway)
	case d.is(KindReplace):
		s.findReplaced(d)
	case d.is(KindVoicemail):
		d.maxLength = longestVoicemailCall
		d.routes = []Candidate{{Egress: &directory.Egress{Media: directory.MediaMustOn}, Service: ServiceVoicemail, Greeting: d.phone.Greeting}}
		d.routes[0].Profile.Language = d.phone.Profile.Language
	case d.is(KindDelivery):
		d.maxLength = d.waiting.MaxLength
		s.routeLocally(d)
	case d.is(incoming):
		s.routeDID(d)
	case d.dialsDID:
		d.routes = []Candidate{d.hop(KindOnNetDID, d.numbers.Callee.Number)}
	case d.access.Found:
		s.findService(d, d.numbers.Callee.Number)
	case d.calledPhone != nil:
		s.findPhone(d, d.calledPhone)
	case d.flags&FlagInbound != 0:
		d.refuse(core.NoRoute, "%q is not a phone, and calls that arrive through our registration with a carrier can only reach phones", d.callee)
	default:
		s.findCarriers(d)
	}
}

// findCarriers selects and orders the routing gateways for a call that leaves the switch.
func (s *admission) findCarriers(d *decision) {
	w := s.routingFor(d)
	d.order = s.env.Params.RouteOrder
	if d.device != nil {
		d.order = cmp.Or(d.device.Order, d.order)
	}
	w.index.Select(&s.selection, route.Query{
		Callee: d.routed(), Order: d.order, Serial: s.env.Head.Calls, Explain: d.tx == nil && !d.replayed,
	}, w)
	d.routes, d.hasBlacklist = w.candidates(s.selection.Candidates), w.hasBlacklist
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
func (s *admission) findMoney(d *decision) {
	a := d.account
	if d.free || !d.applies(RuleFunds) {
		d.quota = s.wholeQuota(d)
		return
	}
	if a.MaxSpend > 0 && s.ledger.SpentToday(a) >= a.MaxSpend {
		d.refuse(core.DailySpend, "account %q has reached its daily limit: %s spent today", a.ID, s.ledger.SpentToday(a))
		return
	}
	c := d.provisionalCall()
	m := s.charger.means(a, &c, s.env.Now)
	free, rate := m.Money, d.price.Rate.Ceiling(longestSetUp)
	if !a.Covers(a.AdvanceAmount) {
		d.refuse(core.NoMoney, "account %q has less than its advance amount of %s available", a.ID, a.AdvanceAmount)
		return
	}
	for i := range d.resellers {
		h := &d.resellers[i]
		if r := s.ledger.FindAccount(h.Account); h.Pays() && !r.Covers(max(r.AdvanceAmount, h.TaxRate.Gross(h.Rate.Cost(r.Advance)))) {
			d.refuse(core.NoMoney, "reseller %q has insufficient funds", r.ID)
			return
		}
	}
	advance := max(a.Advance, s.env.Params.Advance)
	if paid := max(advance-billing.SecondsOf(m.Seconds), 0); m.Limited && rate.Cost(paid) > free {
		d.refuse(core.NoMoney, "account %q has only %s available, but the minimum talk time of %s costs %s", a.ID, free, paid, rate.Cost(paid))
		return
	}
	next, ok := billing.Quota{}.Follow(rate, m, d.maxLength)
	if left, limited := s.charger.leftOfMonth(&c); !ok && limited && left == free {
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
	if d.quota, short = s.charger.limitByResellers(&c, next); short != "" {
		d.refuse(core.NoMoney, "reseller %q has insufficient funds", short)
	}
}

// provisionalCall returns a partial Call with the fields that are needed to compute its reservation.
func (d *decision) provisionalCall() Call {
	return Call{
		ID: d.call, Kinds: d.kinds, Account: d.account.ID, MappingGateway: d.mappingGateway, Phone: d.phoneNumber(),
		Caller: d.caller, Callee: d.callee, Ported: d.ported, Steering: d.steeringPrefix(), Marked: d.marked,
		Rate: d.price.Rate, TaxRate: d.tax, Resellers: d.resellers, MaxLength: d.maxLength,
		Currency: d.account.Currency, Candidates: d.routes, FraudRules: d.fraud.Rules, DID: d.didID(),
	}
}

// wholeQuota grants a free or emergency call its maximum duration, even if the account cannot pay for it. It reserves
// only as much money as the account has available.
func (s *admission) wholeQuota(d *decision) billing.Quota {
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
