package calls

import (
	"cmp"
	"slices"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/fraud"
	"tandem/fsm/ledger"
)

// An open leg is an INVITE to a carrier that the switch has given up, and that has had no final response yet. The carrier
// may still answer and bill the leg, so its first increment stays covered until the leg closes (RULES.md, rule 3).

// maxOpenLegs limits the open legs. It is enough for 3,000 calls per second to carriers that do not respond.
const maxOpenLegs = 100_000

// LegID identifies the leg of a call on one of its routes.
type LegID struct {
	Call      core.CallID
	Candidate uint8 // index into Plan.Candidates
}

// Fields implements [core.Encodable].
func (id *LegID) Fields(c *wire.Codec) {
	core.WireCallID(c, &id.Call)
	c.U8(&id.Candidate)
}

func (id LegID) compare(o LegID) int {
	return cmp.Or(id.Call.Compare(o.Call), cmp.Compare(id.Candidate, o.Candidate))
}

// openLeg holds the cover for a late answer.
type openLeg struct {
	Until    core.Time
	Budgeted bool             // the amounts are held in the waiver budgets; otherwise they are reserved in the ledger
	Payers   []string         // the customer, followed by its resellers
	Amounts  []billing.Amount // one amount for each payer
	Prepaid  []ledger.Prepaid // the customer's reserved package time

	// Reserved money also counts towards spending limits.
	FraudRules []string
	Outside    bool           // see [fraud.WatchKey]
	Exposed    billing.Amount // see Call.Exposed
	Phone      string         // the ID of the calling phone, if any
}

// Fields implements [core.Encodable].
func (l *openLeg) Fields(c *wire.Codec) {
	wire.Int(c, &l.Until)
	c.Bool(&l.Budgeted)
	wire.Slice(c, &l.Payers, ledger.MaxResellers+1, core.WireName)
	wire.Slice(c, &l.Amounts, ledger.MaxResellers+1, wire.Int)
	wire.Slice(c, &l.Prepaid, ledger.MaxPurchasesEach, core.WireEach[ledger.Prepaid])
	wire.Slice(c, &l.FraudRules, fraud.MaxRules, core.WireName)
	c.Bool(&l.Outside)
	wire.Int(c, &l.Exposed)
	cdrs.WireSide(c, &l.Phone)
	c.Extra().End()
}

// reserved returns the money that the leg keeps reserved for a payer, including tax.
func (l *openLeg) reserved(payer string) billing.Amount {
	if i := slices.Index(l.Payers, payer); i >= 0 && !l.Budgeted {
		return l.Amounts[i]
	}
	return 0
}

// openLegTotal sums up the open legs of one payer.
type openLegTotal struct {
	legs   int
	budget billing.Amount // the part of the waiver budget that the legs hold
}

// countOpenLeg adds a leg to the totals of its payers if sign is 1, and removes it if sign is -1.
func (x *indexes) countOpenLeg(l *openLeg, sign int) {
	for i, payer := range l.Payers {
		total := x.openLegsOf[payer]
		total.legs += sign
		if l.Budgeted {
			total.budget += billing.Amount(sign) * l.Amounts[i]
		}
		x.openLegsOf[payer] = total
		if total.legs == 0 {
			delete(x.openLegsOf, payer)
		}
		for _, rule := range l.FraudRules {
			x.addLoad(fraud.WatchKey{Rule: rule, Account: payer, Outside: l.Outside}, 0, billing.Amount(sign)*l.Exposed)
		}
	}
	x.reserved.addLeg(l, sign)
}

func (x *indexes) addOpenLeg(id LegID, l *openLeg) {
	x.openLegs.Add(l.Until, id)
	x.countOpenLeg(l, 1)
}

// HasOpenLegs implements [ledger.Calls].
func (s *State) HasOpenLegs(account string) bool { return s.ix.openLegsOf[account].legs > 0 }

// AbandonRoute asks whether a call may fail over from a route on which its INVITE is still pending, for example after the
// ringing timeout. A call is never charged twice, so only the waiver budgets can cover a late answer on that route.
// If they are too small, the result is NoFunds, and the call must first wait for the carrier's final response.
type AbandonRoute struct {
	Call      core.CallID
	Epoch     core.Epoch
	Candidate uint8
}

// Kind returns [core.KindAbandonRoute].
func (*AbandonRoute) Kind() core.Kind { return core.KindAbandonRoute }

// Fields implements [core.Encodable].
func (b *AbandonRoute) Fields(c *wire.Codec) {
	core.WireCallID(c, &b.Call)
	wire.Uint(c, &b.Epoch)
	c.U8(&b.Candidate)
	c.Extra().End()
}

// AbandonRoute holds the first increment of a route in the waiver budgets, or returns NoFunds.
func (s *State) AbandonRoute(_ *core.Tx, b *AbandonRoute) Result {
	c, r := s.hunting(b.Call, b.Epoch, b.Candidate)
	if c == nil {
		return r
	}
	id := LegID{c.ID, b.Candidate}
	if l, needed := s.coverFor(c, id); needed && !(l.Budgeted && s.addOpenLeg(id, l)) {
		return Result{Code: core.NoFunds}
	}
	return Result{}
}

// leaveOpen covers the last leg of a call that ends unanswered, unless its carrier has sent a final response. If a waiver
// budget is too small, the returned leg takes over the call's package time and a part of its reserved money.
func (s *State) leaveOpen(c *Call, b *EndCall) openLeg {
	id, open := s.lastLeg(c, b)
	if !open {
		return openLeg{}
	}
	l, needed := s.coverFor(c, id)
	if needed && !l.Budgeted {
		first := billing.Cover{Prepaid: c.prepaid(), Rate: c.reservingRate(c.Rate)}.Cost(shortestConnection)
		l.Amounts, l.Prepaid = []billing.Amount{c.TaxRate.Gross(min(first, c.Reserved))}, c.Prepaid
		l.FraudRules = c.FraudRules
		l.Outside = c.outside()
		l.Exposed = s.charger.exposure(c, c.prepaid(), shortestConnection)
		if c.Phone != "" {
			l.Phone = c.MappingGateway
		}
		for i := range c.Resellers {
			if h := &c.Resellers[i]; h.Pays() {
				l.Amounts = append(l.Amounts, h.TaxRate.Gross(min(c.reservingRate(h.Rate).Cost(shortestConnection), h.Reserved)))
			}
		}
	}
	if !needed || !s.addOpenLeg(id, l) {
		return openLeg{}
	}
	return l
}

// lastLeg returns the leg that was dialled last, and whether its carrier may still answer.
func (s *State) lastLeg(c *Call, b *EndCall) (id LegID, open bool) {
	if len(b.Attempts) == 0 { // an operator, a fraud rule or a transfer ends a call without knowing its attempts
		return LegID{c.ID, c.Candidate}, b.How == EndDecision
	}
	for _, a := range slices.Backward(b.Attempts) {
		if a.Skipped == "" {
			timedOut := a.Status == 408 && a.Q850 == 0 // a 408 from the carrier has a cause
			booked := len(c.LateLegs) > 0 && slices.Contains(c.LateLegs, s.lateAnswerID(c.ID, a.CallID))
			return LegID{c.ID, b.Candidate}, (a.Status == 0 || timedOut) && !booked && int(b.Candidate) < len(c.Candidates)
		}
	}
	return LegID{}, false
}

// coverFor values the first increment of a leg, and sets Budgeted if it fits into the waiver budgets. No cover is needed
// if the leg has one already, or if a late answer would be free or outside the budgets.
func (s *State) coverFor(c *Call, id LegID) (l openLeg, needed bool) {
	k := &c.Candidates[id.Candidate]
	if k.Carrier == "" || c.carrierSide() != core.ByCallee || c.Emergency() || c.Takeover.recent(s.env.Now) || s.openLegs.Get(id) != nil {
		return l, false
	}
	l = openLeg{Until: s.env.Now.Add(OrphanLifetime), Payers: c.payerIDs()}
	l.Amounts = s.charger.waiverValues(c, k.Carrier, k.Cost, func(r billing.Rate) billing.Amount {
		return c.reservingRate(r).Cost(shortestConnection)
	})
	l.Budgeted = s.charger.withinWaiverBudget(l.Payers, l.Amounts)
	return l, slices.Max(l.Amounts) > 0
}

// addOpenLeg stores a leg. It returns false if the table is full, or if the leg's tenant has as many legs as are free.
func (s *State) addOpenLeg(id LegID, l openLeg) bool {
	if tenant := l.Payers[len(l.Payers)-1]; s.ix.openLegsOf[tenant].legs >= maxOpenLegs-s.openLegs.Len() {
		return false
	}
	s.ix.addOpenLeg(id, s.openLegs.Put(id, l))
	return true
}

// closeLeg releases the cover of a leg, and reports whether the leg was open. If use is not nil, it runs before any other
// call can reserve the released money, and must settle the leg's package time. For a leg that was not open, it receives
// the zero value.
func (s *State) closeLeg(tx *core.Tx, id LegID, use func(openLeg)) bool {
	var l openLeg
	if open := s.openLegs.Get(id); open != nil {
		l = *open
		s.ix.countOpenLeg(&l, -1)
		s.openLegs.Remove(id)
	}
	reserving := l.Payers
	if l.Budgeted {
		reserving = nil
	}
	for _, payer := range reserving {
		s.ledger.Release(tx, s.ledger.EditAccount(tx, payer), l.reserved(payer))
	}
	if use != nil {
		use(l)
	} else if len(l.Prepaid) > 0 {
		s.ledger.UseSeconds(tx, ledger.CallRef{Account: l.Payers[0], Call: id.Call}, l.Prepaid, 0)
	}
	for _, payer := range reserving {
		s.ledger.DistributeFunds(tx, payer)
	}
	return l.Payers != nil
}

// expireOpenLegs closes the legs whose carriers have not responded in time (RFC 3261 section 9.1).
func (s *State) expireOpenLegs(tx *core.Tx) {
	s.ix.openLegs.Expire(s.env, s.env.Now, func(due core.Due[LegID]) bool {
		l := s.openLegs.Get(due.Key)
		return l != nil && l.Until == due.At && s.closeLeg(tx, due.Key, nil)
	})
}
