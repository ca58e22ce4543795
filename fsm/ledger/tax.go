package ledger

import (
	"fmt"
	"slices"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/number"
	"tandem/fsm/schema"
)

const maxTaxes = 64 // per account

var (
	taxedCalls = schema.Text(core.MaxNumber).Checked(func(calls string) error {
		if calls == billing.OnNet {
			return nil
		}
		return number.Valid(calls)
	})
	taxList = schema.List(schema.Object("Tax", ":", 1, describeTax), maxTaxes).Checked(distinctTaxes)
)

func describeTax(t *billing.Tax, d *schema.Description) {
	schema.Add(d, 1, "percent", &t.Percent, core.ExactPercent, "Rate of the tax")
	schema.Add(d, 2, "calls", &t.Calls, taxedCalls, "A prefix of callees, or net for calls to our phones").Default("all others, and rents")
}

func distinctTaxes(taxes []billing.Tax) error {
	for i, t := range taxes {
		if slices.ContainsFunc(taxes[:i], func(o billing.Tax) bool { return o.Calls == t.Calls }) {
			return fmt.Errorf("two rates for the calls %q", t.Calls)
		}
	}
	return nil
}

// chargeTax returns the tax on the account's charges other than calls, such as rents.
func (a *Account) chargeTax() billing.Percent { return billing.TaxRate(a.Taxes, "", false) }
