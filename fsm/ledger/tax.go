package ledger

import (
	"fmt"
	"slices"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/number"
	"tandem/fsm/schema"
)

const maxTaxes = 64 // maximum number of tax rates per account

var (
	taxedCalls = core.NumberOrWord(func(calls string) error {
		if calls == billing.OnNet {
			return nil
		}
		return number.Valid(calls)
	})
	taxList = schema.List(schema.Object("Tax", ":", 1, describeTax), maxTaxes).Checked(distinctTaxes)
)

func describeTax(t *billing.Tax, d *schema.Description) {
	schema.Add(d, 1, "percent", &t.Percent, core.ExactPercent,
		"The tax rate").
		Label("Tax in percent").Example("19")
	schema.Add(d, 2, "calls", &t.Calls, taxedCalls,
		"The tax applies to calls to numbers with this prefix. Enter \"net\" to tax on-net calls, which go to "+
			"phones on this switch").
		Label("Applies to prefix").Example("49").Default("all other calls, and fees")
}

func distinctTaxes(taxes []billing.Tax) error {
	for i, t := range taxes {
		if slices.ContainsFunc(taxes[:i], func(o billing.Tax) bool { return o.Calls == t.Calls }) {
			return fmt.Errorf("two tax rates apply to the same calls (%q): remove one of the rates", t.Calls)
		}
	}
	return nil
}

// chargeTax returns the tax on the account's charges other than calls, such as rents.
func (a *Account) chargeTax() billing.Percent { return billing.TaxRate(a.Taxes, "", false) }
