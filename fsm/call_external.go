package fsm

import (
	"cmp"
	"fmt"
	"time"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/number"
)

// ChargeExternal charges for a call that another switch carried, applying packages, agents and taxes as for our own
// calls. It succeeds only if the customer and every reseller can pay. Result.Count is 1 the first time. A repeated
// command returns the original Result.CDR and Result.Fee with Result.Count 0.
type ChargeExternal struct {
	Account   string
	Reference string // unique among the account's external calls
	Caller    string
	Callee    string
	Answered  Time
	Duration  time.Duration
	Vendor    string // the carrier that is owed the cost; empty: none
}

// Limits on external calls. A reference is remembered for as long as its call would be accepted, so no call is ever
// charged twice.
const (
	maxExternals    = 2_000_000
	externalWindow  = 7 * 24 * time.Hour // how long after its answer a call is accepted
	longestExternal = 24 * time.Hour
	externalSkew    = time.Minute // how far the other switch's clock may be ahead
)

// external remembers a call that was charged by [ChargeExternal].
type external struct {
	Until Time
	Body  Hash
	CDR   uint64
	Fee   billing.Amount
}

// Filed returns the time by which a CDR is stored and searched. This is normally the end of the call. For an external
// call it is the time of the charge, so that days that have already been reported do not change.
func (r *CDR) Filed() Time {
	if r.Mode == ModeExternal {
		return r.At
	}
	return r.Ended
}

// Kind returns [KindChargeExternal].
func (*ChargeExternal) Kind() Kind { return KindChargeExternal }

func (b *ChargeExternal) fields(c *wire.Codec) {
	name(c, &b.Account)
	raw(c, &b.Reference)
	raw(c, &b.Caller)
	raw(c, &b.Callee)
	wire.Int(c, &b.Answered)
	wire.Int(c, &b.Duration)
	name(c, &b.Vendor)
	c.Extra().End()
}

func (x *external) fields(c *wire.Codec) {
	wire.Int(c, &x.Until)
	c.Fixed(x.Body[:])
	c.Uint(&x.CDR)
	wire.Int(c, &x.Fee)
	c.Extra().End()
}

func (s *State) chargeExternal(cmd *Command, b *ChargeExternal) Result {
	id := CallID(s.hasher.body(&Command{Body: &ChargeExternal{Account: b.Account, Reference: b.Reference}}))
	body := s.hasher.body(cmd)
	switch first := s.externals.get(id); {
	case first != nil && first.Body == body:
		return Result{CDR: first.CDR, Fee: first.Fee}
	case first != nil:
		return refuse(Conflict, clip(fmt.Sprintf("reference %q was used for another call", b.Reference)))
	case b.Reference == "":
		return invalid("reference", "is required")
	case b.Duration <= 0 || b.Duration > longestExternal:
		return invalid("duration", "%s: want more than 0 and at most %s", b.Duration, longestExternal)
	case b.Answered <= s.now.Add(-externalWindow) || b.Answered > s.now.Add(externalSkew-b.Duration):
		return invalid("answered", "want a call that has ended, and was answered within the last %.0f days", externalWindow.Hours()/24)
	case s.externals.len() >= maxExternals:
		return refuse(Full, fmt.Sprintf("%d external calls are remembered", maxExternals))
	}
	c, refusal := s.priceExternal(b)
	if c == nil {
		return refusal
	}
	c.ID = id
	prepaid := s.coverExternal(c)
	for account, amount := range c.payers {
		if !s.accounts.get(account).covers(amount) {
			return refuse(Conflict, fmt.Sprintf("account %q cannot pay %s: nothing was charged", account, amount))
		}
	}
	r := c.cdr(ending{at: c.Answered.Add(b.Duration), reason: EndNormal, node: cmd.Origin.Node})
	r.Seq, r.Index, r.At, r.Mode = s.head.CDRs+1, s.index, s.now, ModeExternal
	s.reservePrepaid(c, prepaid, c.Answered)
	s.settlePrepaid(c, prepaid, &r)
	s.settle(c, &r)
	s.write(&r)
	s.ix.addExternal(id, s.externals.put(id, external{Until: b.Answered.Add(externalWindow), Body: body, CDR: r.Seq, Fee: r.Fee}))
	return Result{CDR: r.Seq, Fee: r.Fee, Count: 1}
}

// priceExternal builds a Call with the prices that applied to all parties at its answer time. On failure it returns nil
// and the rejection.
func (s *State) priceExternal(b *ChargeExternal) (*Call, Result) {
	a := s.accounts.get(b.Account)
	if a == nil || a.Type != Client {
		return nil, refuse(NotFound, fmt.Sprintf("there is no client %q", b.Account))
	}
	callee, err := number.Normalise(b.Callee)
	if err != nil {
		return nil, invalid("callee", "%v", err)
	}
	caller, _ := number.Normalise(b.Caller) // a caller that is not a valid number is anonymous
	d := decision{account: a, callee: callee.Digits}
	p, ok := s.sellingPrice(a, a.RateTable, d.callee, b.Answered)
	if s.priceAgents(&d, b.Answered); !ok || d.code != OK {
		return nil, invalid("callee", "%s", cmp.Or(d.detail, fmt.Sprintf("rate table %q has no rate for %q", a.RateTable, d.callee)))
	}
	way := Candidate{Egress: &Egress{Vendor: b.Vendor}, Caller: caller.Digits, Callee: d.callee}
	if b.Vendor != "" {
		v, _ := s.Account(b.Vendor)
		cost, ok := s.priceAt(v.RateTable, d.callee, b.Answered)
		if !ok || v.Type != Vendor {
			return nil, invalid("vendor", "%q is no vendor with a rate for %q", b.Vendor, d.callee)
		}
		way.Cost, way.CostVer, way.CostPrefix, way.CostPeriod = cost.rate, cost.version, cost.prefix, cost.period
	}
	return &Call{
		Account: a.ID, Currency: a.Currency, SIPCallID: b.Reference, Candidates: []Candidate{way},
		Caller: caller.Digits, Callee: d.callee, RawCaller: b.Caller, RawCallee: b.Callee,
		Rate: p.rate, RateTable: p.table, RateVer: p.version, RatePrefix: p.prefix, RatePeriod: p.period, Area: p.area,
		Started: b.Answered, Answered: b.Answered, Granted: b.Duration, TaxRate: s.taxRate(a, d.callee), Agents: d.agents,
	}, Result{}
}

// coverExternal sets the amounts that the customer and each reseller must pay, and returns the talk time that packages
// cover.
func (s *State) coverExternal(c *Call) time.Duration {
	cover := billing.Cover{Rate: c.Rate}
	if c.Rate.Cost(c.Granted) > 0 {
		cover.Prepaid = billing.SecondsOf(s.means(s.accounts.get(c.Account), c, c.Answered).seconds)
	}
	c.Reserved = cover.Cost(c.Granted)
	for i := range c.Agents {
		c.Agents[i].Reserved = c.Agents[i].Rate.Cost(c.Granted)
	}
	prepaid, _ := cover.Split(c.Granted)
	return prepaid
}

func (x *indexes) addExternal(id CallID, e *external) {
	x.externals.push(dueKey[CallID]{e.Until, id}, struct{}{})
}
