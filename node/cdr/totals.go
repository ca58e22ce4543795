package cdr

import (
	"time"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm"
)

// Totals sums up calls that have ended.
type Totals struct {
	Attempts uint64
	Answered uint64
	Talk     time.Duration
	Rung     uint64            // attempts that rang, and so have a post-dial delay
	PDD      time.Duration     // the sum of these delays
	Failures map[uint16]uint64 // unanswered attempts by final SIP status; 0: none came

	Revenue, Cost map[string]billing.Amount // by currency
	// Margin is what the house has gained, by currency. Calls that packages paid for are left out.
	Margin map[string]billing.Amount
}

// Add adds other totals.
func (t *Totals) Add(o *Totals) {
	t.Attempts += o.Attempts
	t.Answered += o.Answered
	t.Talk += o.Talk
	t.Rung += o.Rung
	t.PDD += o.PDD
	for status, n := range o.Failures {
		increase(&t.Failures, status, n)
	}
	for currency, amount := range o.Revenue {
		increase(&t.Revenue, currency, amount)
	}
	for currency, amount := range o.Margin {
		increase(&t.Margin, currency, amount)
	}
	for currency, amount := range o.Cost {
		increase(&t.Cost, currency, amount)
	}
}

// addCall counts a call as its caller saw it.
func (t *Totals) addCall(r *fsm.CDR) {
	t.addDelay(r.PDD)
	if r.Answered == 0 {
		t.addFailures(r.SIPStatus, uint64(max(r.Aggregate, 1)))
		return
	}
	t.Attempts++
	t.Answered++
	t.Talk += r.Duration
	increase(&t.Revenue, r.Currency, r.Fee)
	increase(&t.Cost, r.CostCurrency, r.Cost)
	if len(r.Prepaid) == 0 || r.Buyer("") != r.Account {
		increase(&t.Margin, r.Currency, r.Revenue())
		increase(&t.Margin, r.CostCurrency, -r.Cost)
	}
}

func (t *Totals) addFailures(status uint16, n uint64) {
	t.Attempts += n
	increase(&t.Failures, status, n)
}

func (t *Totals) addDelay(pdd time.Duration) {
	if pdd > 0 {
		t.Rung++
		t.PDD += pdd
	}
}

func increase[K comparable, V uint64 | billing.Amount](m *map[K]V, key K, by V) {
	if by == 0 {
		return
	}
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] += by
}

// maxKeys bounds the maps of stored totals. There are no more statuses or currencies.
const maxKeys = 1 << 16

func (t *Totals) fields(c *wire.Codec) {
	currency := func(c *wire.Codec, s *string) { c.String(s, maxKeys) }
	c.Uint(&t.Attempts)
	c.Uint(&t.Answered)
	wire.Int(c, &t.Talk)
	c.Uint(&t.Rung)
	wire.Int(c, &t.PDD)
	wire.Map(c, &t.Failures, maxKeys, (*wire.Codec).U16, (*wire.Codec).Uint)
	wire.Map(c, &t.Revenue, maxKeys, currency, wire.Int)
	wire.Map(c, &t.Cost, maxKeys, currency, wire.Int)
	wire.Map(c, &t.Margin, maxKeys, currency, wire.Int)
	c.Extra().End()
}

// addStored adds totals as a day file has them.
func (t *Totals) addStored(value []byte) error {
	var stored Totals
	c := wire.Decoder(value)
	stored.fields(c)
	t.Add(&stored)
	return c.Finish()
}
