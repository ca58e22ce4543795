package calls

import (
	"fmt"
	"time"

	"tandem/billing"
	"tandem/billing/talk"
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/number"
	"tandem/fsm/rates"
)

// ChargeExternal charges for a call that another switch carried. Packages, reseller prices, commissions and taxes apply
// as for our own calls. The command succeeds only if the customer and every reseller can pay. Result.Count is the
// number of calls charged: 1, or 0 for a duplicate, which returns the original Result.CDR and Result.Fee.
type ChargeExternal struct {
	Account   string
	Reference string // unique among the account's external calls
	Caller    string
	Callee    string
	Answered  core.Time
	Duration  time.Duration
	Carrier   string // the carrier that is owed the cost; empty: none
}

// Kind returns [core.KindChargeExternal].
func (*ChargeExternal) Kind() core.Kind { return core.KindChargeExternal }

// Fields implements [core.Encodable].
func (b *ChargeExternal) Fields(c *wire.Codec) {
	core.WireName(c, &b.Account)
	core.WireRaw(c, &b.Reference)
	core.WireRaw(c, &b.Caller)
	core.WireRaw(c, &b.Callee)
	wire.Int(c, &b.Answered)
	wire.Int(c, &b.Duration)
	core.WireName(c, &b.Carrier)
	c.Extra().End()
}

// Limits on charging for calls that other switches carried. Each call's reference is remembered for as long as the call
// could still be submitted, so no call is ever charged twice.
const (
	maxExternals    = 2_000_000
	longestExternal = 24 * time.Hour
	externalSkew    = time.Minute // how far the other switch's clock may be ahead
)

// external records that a call made outside this switch was already charged by [ChargeExternal].
type external struct {
	Until core.Time
	Body  core.Hash
	CDR   uint64
	Fee   billing.Amount
}

// Fields implements [core.Encodable].
func (x *external) Fields(c *wire.Codec) {
	wire.Int(c, &x.Until)
	c.Fixed(x.Body[:])
	c.Uint(&x.CDR)
	wire.Int(c, &x.Fee)
	c.Extra().End()
}

// ChargeExternal prices and charges a call that another switch carried, and writes its CDR. It returns [core.Conflict]
// if a payer cannot pay or the reference belongs to another call.
func (s *State) ChargeExternal(tx *core.Tx, cmd *core.Command, b *ChargeExternal) Result {
	id := core.CallID(s.env.HashBody(&ChargeExternal{Account: b.Account, Reference: b.Reference}))
	body := s.env.HashBody(b)
	switch first := s.externals.Get(id); {
	case first != nil && first.Body == body:
		return Result{CDR: first.CDR, Fee: first.Fee}
	case first != nil:
		return refuse(core.Conflict, fmt.Sprintf("reference %q was already used to charge a different call: give each call its own reference", b.Reference))
	case b.Reference == "":
		return invalid("reference", "is required")
	case b.Duration <= 0 || b.Duration > longestExternal:
		return invalid("duration", "%s is out of range: must be more than 0 and at most %s", b.Duration, longestExternal)
	case b.Answered <= s.env.Now.Add(-rates.ExternalWindow) || b.Answered > s.env.Now.Add(externalSkew-b.Duration):
		return invalid("answered", "the call must have ended, and must have been answered within the last %.0f days", rates.ExternalWindow.Hours()/24)
	case s.externals.Len() >= maxExternals:
		return refuse(core.Full, fmt.Sprintf("too many calls from other switches were charged recently (the limit is %d): try again later", maxExternals))
	}
	c, refusal := s.priceExternal(b)
	if c == nil {
		return refusal
	}
	c.ID = id
	prepaid := s.charger.coverExternal(c)
	for account, amount := range c.payers {
		if !s.ledger.FindAccount(account).Covers(amount) {
			return refuse(core.Conflict, fmt.Sprintf("account %q cannot pay %s: nothing was charged", account, amount))
		}
	}
	r := c.cdr(ending{at: c.Answered.Add(b.Duration), reason: core.EndNormal, node: cmd.Origin.Node})
	v := talk.Judge(&talk.Evidence{Answered: talk.Time(r.Answered), Release: talk.Release{Stop: talk.Time(r.Ended)}},
		&talk.Terms{Carrier: talk.Callee}, talk.Prices{Cost: &r.CostRate})
	r.Duration, r.Unsold = v.Talk, v.Carrier-v.Talk
	r.Seq, r.Index, r.At = s.env.Head.CDRs+1, s.env.Index, s.env.Now
	s.charger.reservePrepaid(tx, c, prepaid, c.Answered)
	r.Prepaid = s.ledger.UseSeconds(tx, r.Ref(), c.Prepaid, prepaid)
	s.charger.roundPackageTime(tx, &r)
	s.charger.settle(tx, c, &r)
	s.write(tx, &r)
	s.ix.addExternal(id, s.externals.Put(id, external{Until: b.Answered.Add(rates.ExternalWindow), Body: body, CDR: r.Seq, Fee: r.Fee}))
	return Result{CDR: r.Seq, Fee: r.Fee, Count: 1}
}

// priceExternal builds a Call for a call that another switch carried, using the rates in effect at its answer time. On
// failure it returns nil and a Result that gives the reason.
func (s *State) priceExternal(b *ChargeExternal) (*Call, Result) {
	a := s.ledger.FindAccount(b.Account)
	if a == nil || a.Type != ledger.Customer {
		return nil, refuse(core.NotFound, fmt.Sprintf("customer account %q not found", b.Account))
	}
	callee, err := number.Normalise(b.Callee)
	if err != nil {
		return nil, invalid("callee", "%v", err)
	}
	caller, _ := number.Normalise(b.Caller) // a caller that is not a valid number is anonymous
	d := s.admission.begin(nil, KindExternal, &StartCall{Caller: b.Caller, Callee: b.Callee}, "")
	d.account, d.at, d.caller, d.calledPhone = a, b.Answered, caller.Digits, s.directory.CalledPhone(callee.Digits)
	if d.setCallee(callee.Digits); s.env.Since(core.LevelEmergencyPrices) {
		s.admission.findEmergency(d)
	}
	d.routes = []Candidate{{Egress: &directory.Egress{Carrier: b.Carrier}, Caller: d.caller, Callee: d.callee}}
	if s.admission.decide(d); d.code != core.OK {
		return nil, invalid("callee", "%s", d.detail)
	}
	if b.Carrier != "" {
		v, _ := s.ledger.Account(b.Carrier)
		cost, ok := s.rates.PriceAt(v.RateTable, d.query(), b.Answered)
		if !ok && !d.marked || v.Type != ledger.Carrier {
			return nil, invalid("carrier", "%q is not a carrier, or has no rate for %q", b.Carrier, d.callee)
		}
		d.routes[0].setCost(&cost)
		d.routes[0].CostTax, d.routes[0].CostUnknown = taxRate(&v, d.destination(), false), !ok
	}
	c := d.provisionalCall()
	c.setPrice(&d.price)
	c.SIPCallID, c.RawCaller, c.RawCallee = b.Reference, b.Caller, b.Callee
	c.Started, c.Answered, c.Granted = b.Answered, b.Answered, b.Duration
	c.Lookup.Recorded = s.env.Since(core.LevelRatingRuns)
	return &c, Result{}
}

// coverExternal prices a call made on another switch. It sets the amounts that the customer and each reseller must pay,
// and returns how much talk time is paid for by the customer's minute packages.
func (s *charger) coverExternal(c *Call) time.Duration {
	cover := billing.Cover{Rate: c.Rate}
	if c.Rate.Cost(c.Granted) > 0 {
		cover.Prepaid = billing.SecondsOf(s.means(s.ledger.FindAccount(c.Account), c, c.Answered).Seconds)
	}
	c.Reserved = cover.Cost(c.Granted)
	for i := range c.Resellers {
		c.Resellers[i].Reserved = c.Resellers[i].Rate.Cost(c.Granted)
	}
	prepaid, _ := cover.Split(c.Granted)
	return prepaid
}

func (x *indexes) addExternal(id core.CallID, e *external) {
	x.externals.Add(e.Until, id)
}
