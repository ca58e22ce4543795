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

// Tax is the rate of tax on one type of an account's calls. Prices are always without it.
type Tax struct {
	Percent billing.Percent
	Calls   string // a prefix of callees, or onNet; empty: all other calls, and rents
}

const (
	maxTaxes = 64    // of one account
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

// taxRate returns the tax on a call of an account: that for our own phones, or else that
// of the longest prefix. Without a callee it is the tax on rents.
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

// Tax returns what the client has paid on top of Fee.
func (r *CDR) Tax() billing.Amount { return r.TaxRate.Of(r.Fee) }

// CostTax returns what the vendor is owed on top of Cost.
func (r *CDR) CostTax() billing.Amount { return r.CostTaxRate.Of(r.Cost) }

// beforeTax returns by how much a reservation may grow when free has to pay its tax, too.
// Tax is rounded once, on the whole fee, so this depends on what is reserved already.
func beforeTax(tax billing.Percent, reserved, free billing.Amount) billing.Amount {
	if tax == 0 {
		return free
	}
	return max(tax.Net(tax.Gross(reserved).Plus(free))-reserved, 0)
}
