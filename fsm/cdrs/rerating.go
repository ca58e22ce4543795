package cdrs

import (
	"cmp"
	"slices"
	"time"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// MaxReratings limits how often a call can be rated again, including the reversals.
const MaxReratings = 32

// Rerating records that a rating run has changed the prices of a call.
type Rerating struct {
	Run      uint64
	Reverses uint64    // the run whose change this run has taken back, or 0
	CDR      uint64    // the amending CDR that the run has written
	Replaces uint64    // the CDR that was valid before
	Settled  core.Time // when the call was first charged
	Was      Prices
	// Charged and Carrier are the times that Was has priced.
	Charged, Carrier time.Duration
}

// Fields implements [core.Encodable].
func (g *Rerating) Fields(c *wire.Codec) {
	c.Uint(&g.Run)
	c.Uint(&g.Reverses)
	c.Uint(&g.CDR)
	c.Uint(&g.Replaces)
	wire.Int(c, &g.Settled)
	g.Was.Fields(c)
	wire.Int(c, &g.Charged)
	wire.Int(c, &g.Carrier)
	c.Extra().End()
}

// Source is the row of a rate table that has priced one side of a call.
type Source struct {
	Version              uint64
	Prefix, Area, Period string
	Rate                 billing.Rate
}

// Fields implements [core.Encodable].
func (s *Source) Fields(c *wire.Codec) {
	c.Uint(&s.Version)
	core.WireDigits(c, &s.Prefix)
	core.WireName(c, &s.Area)
	core.WireName(c, &s.Period)
	core.WireRate(c, &s.Rate)
	wire.Slice(c, &s.Rate.Changes, billing.MaxChanges, core.WirePriceChange)
}

// Prices holds all fields of a CDR that a rating run can change.
type Prices struct {
	Sold, Bought Source
	Resellers    []billing.Share
	Billed       time.Duration
	Fee, Cost    billing.Amount
	CostTaxRate  billing.Percent
	CostUnknown  bool
}

// Fields implements [core.Encodable].
func (p *Prices) Fields(c *wire.Codec) {
	p.Sold.Fields(c)
	p.Bought.Fields(c)
	wire.Slice(c, &p.Resellers, ledger.MaxResellers, core.WireShare)
	wire.Int(c, &p.Billed)
	wire.Int(c, &p.Fee)
	wire.Int(c, &p.Cost)
	core.WirePercent(c, &p.CostTaxRate)
	c.Bool(&p.CostUnknown)
	c.Extra().End()
}

// Prices returns the prices of the call. They share their slices with r.
func (r *CDR) Prices() Prices {
	return Prices{
		Sold:      Source{r.RateVersion, r.RatePrefix, r.Area, r.RatePeriod, r.Rate},
		Bought:    Source{r.CostVersion, r.CostPrefix, r.CostArea, r.CostPeriod, r.CostRate},
		Resellers: r.Resellers, Billed: r.Billed, Fee: r.Fee, Cost: r.Cost, CostTaxRate: r.CostTaxRate, CostUnknown: r.CostUnknown,
	}
}

// SetPrices replaces the prices of the call.
func (r *CDR) SetPrices(p *Prices) {
	r.RateVersion, r.RatePrefix, r.Area, r.RatePeriod, r.Rate = p.Sold.Version, p.Sold.Prefix, p.Sold.Area, p.Sold.Period, p.Sold.Rate
	r.CostVersion, r.CostPrefix, r.CostArea, r.CostPeriod, r.CostRate = p.Bought.Version, p.Bought.Prefix, p.Bought.Area, p.Bought.Period, p.Bought.Rate
	r.Resellers, r.Billed, r.Fee, r.Cost, r.CostTaxRate, r.CostUnknown = p.Resellers, p.Billed, p.Fee, p.Cost, p.CostTaxRate, p.CostUnknown
}

// Rerated returns the change of prices for which this CDR was written, or nil if a rating run has not written it.
func (r *CDR) Rerated() *Rerating {
	if n := len(r.Reratings); n > 0 && r.Reratings[n-1].CDR == r.Seq {
		return &r.Reratings[n-1]
	}
	return nil
}

// Replaced returns the parties, times and prices of the CDR that a rating run has replaced with r, and reports whether a rating
// run has written r. Readers therefore need not look up an old CDR for each of a run's corrections.
func (r *CDR) Replaced() (was CDR, ok bool) {
	g := r.Rerated()
	if g == nil {
		return was, false
	}
	was = *r
	was.SetPrices(&g.Was)
	if was.Seq, was.Reratings = g.Replaces, r.Reratings[:len(r.Reratings)-1]; was.Seq == r.Amends {
		was.Amends = 0
	}
	return was, true
}

// Reported reports whether a late report has amended the call's times, as opposed to a rating run amending its prices.
func (r *CDR) Reported() bool {
	latest := cmp.Or(r.Amends, r.Seq)
	for _, g := range r.Reratings {
		if g.Replaces != latest {
			return true
		}
		latest = g.CDR
	}
	return latest != r.Seq
}

// Standing returns the changes of prices that have not been reversed, oldest first.
func (r *CDR) Standing() (standing []Rerating) {
	for _, g := range r.Reratings {
		if g.Reverses == 0 {
			standing = append(standing, g)
		} else {
			standing = slices.DeleteFunc(standing, func(o Rerating) bool { return o.Run == g.Reverses })
		}
	}
	return standing
}

// Consistent reports whether a CDR that a command carries can be booked again without a panic.
func (r *CDR) Consistent() bool {
	return r.Mode != ModePurged && r.Unsold >= 0 && r.OverGrant >= 0 && r.Charged() >= 0 && len(r.Reratings) < MaxReratings &&
		!slices.ContainsFunc(r.Reratings, func(g Rerating) bool { return len(g.Was.Resellers) != len(r.Resellers) })
}

// Settled returns when the call was first charged. After an amendment of the call's times, the result can be a little later.
func (r *CDR) Settled() core.Time {
	if len(r.Reratings) > 0 {
		return r.Reratings[0].Settled
	}
	return r.At
}

// Lookup says with which numbers the prices of a call were looked up.
type Lookup struct {
	Recorded bool     // false for a call of feature level 1, and for one that was not priced at its answer
	Other    *Numbers // nil if all lookups used the destination and the caller of the CDR; never modified
}

// Numbers holds the numbers of a call's price lookups where they can differ from the call's own numbers.
type Numbers struct {
	TechPrefix string // precedes the destination in the customer's rate table
	// Bought is the number for which the carrier charges, and Dialled is that number before the portability lookup.
	Bought, Dialled string
	// Caller and Asserted are the caller's numbers as the carrier has received them.
	Caller, Asserted string
}

// EmergencyBought returns the number for which the carrier has charged an emergency call that was translated or redirected.
// It returns "" for any other call.
func (r *CDR) EmergencyBought() string {
	if !r.Emergency || r.Lookup.Other == nil {
		return ""
	}
	return r.Lookup.Other.Bought
}

// WireLookup encodes or decodes a Lookup.
func WireLookup(c *wire.Codec, l *Lookup) {
	c.Bool(&l.Recorded)
	wire.Optional(c, &l.Other, func(c *wire.Codec, n *Numbers) {
		for _, text := range [...]*string{&n.TechPrefix, &n.Bought, &n.Dialled, &n.Caller, &n.Asserted} {
			core.WireRaw(c, text)
		}
	})
}
