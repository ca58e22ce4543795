package fsm

import (
	"fmt"
	"slices"
	"strings"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/number"
	"tandem/fsm/schema"
)

// Tax is the tax rate for one type of an account's calls. Prices never include tax.
type Tax struct {
	Percent billing.Percent
	Calls   string // callee prefix or onNet; empty means all other calls, and rents
}

const (
	maxTaxes = 64    // per account
	onNet    = "net" // calls to phones of this switch
)

var (
	exactPercent = schema.Scalar(schema.Shape{Kind: schema.KindAmount, Title: "billing.Percent"}, percent, billing.Percent.String, billing.ParsePercent)
	taxedCalls   = schema.Text(maxNumber).Checked(func(calls string) error {
		if calls == onNet {
			return nil
		}
		return number.Valid(calls)
	})
	taxList = schema.List(schema.Object("Tax", ":", 1, (*Tax).describe), maxTaxes).Checked(distinctTaxes)
)

func (t *Tax) describe(d *schema.Description) {
	schema.Add(d, 1, "percent", &t.Percent, exactPercent, "Rate of the tax")
	schema.Add(d, 2, "calls", &t.Calls, taxedCalls, "A prefix of callees, or net for calls to our phones").Default("all others, and rents")
}

func distinctTaxes(taxes []Tax) error {
	for i, t := range taxes {
		if slices.ContainsFunc(taxes[:i], func(o Tax) bool { return o.Calls == t.Calls }) {
			return fmt.Errorf("two rates for the calls %q", t.Calls)
		}
	}
	return nil
}

func percent(c *wire.Codec, p *billing.Percent) {
	if wire.U32(c, p); *p > billing.Whole {
		c.Fail("%s percent: %w", *p, wire.ErrMalformed)
	}
}

// taxRate returns the account's tax rate for a call. It uses the onNet rate if there is one and the callee is one of
// our phones, and otherwise the rate with the longest matching prefix. For an empty callee, it returns the tax rate for
// rents.
func (s *State) taxRate(a *Account, callee string) (rate billing.Percent) {
	longest := -1
	for _, t := range a.Taxes {
		if t.Calls == onNet && s.phones.get(callee) != nil {
			return t.Percent
		}
		if len(t.Calls) > longest && strings.HasPrefix(callee, t.Calls) {
			rate, longest = t.Percent, len(t.Calls)
		}
	}
	return rate
}

// Tax returns the tax that the customer paid in addition to Fee.
func (r *CDR) Tax() billing.Amount { return r.TaxRate.Of(r.Fee) }

// CostTax returns the tax owed to the carrier in addition to Cost.
func (r *CDR) CostTax() billing.Amount { return r.CostTaxRate.Of(r.Cost) }

// beforeTax returns how much a reservation can grow, before tax, if the available amount free must also cover the tax.
// Tax is rounded once, on the whole fee, so the result depends on the amount already reserved.
func beforeTax(tax billing.Percent, reserved, free billing.Amount) billing.Amount {
	if tax == 0 {
		return free
	}
	return max(tax.Net(tax.Gross(reserved).Plus(free))-reserved, 0)
}
