package billing

import "strings"

// Tax is the tax rate for one type of an account's calls. Prices never include tax.
type Tax struct {
	Percent Percent
	Calls   string // callee prefix or OnNet; empty means all other calls, and rents
}

// OnNet is the value of [Tax.Calls] that selects calls to phones of this switch.
const OnNet = "net"

// TaxRate returns the tax on a call to a number, or on a charge other than a call if the number is empty. The flag
// toPhone tells whether the number belongs to a phone of this switch.
func TaxRate(taxes []Tax, callee string, toPhone bool) (rate Percent) {
	longest := -1
	for _, t := range taxes {
		if t.Calls == OnNet && toPhone {
			return t.Percent
		}
		if len(t.Calls) > longest && strings.HasPrefix(callee, t.Calls) {
			rate, longest = t.Percent, len(t.Calls)
		}
	}
	return rate
}

// BeforeTax returns how much a reservation can grow, before tax, if the available amount free must also cover the tax.
// Tax is rounded once, on the whole fee, so the result depends on the amount already reserved.
func BeforeTax(tax Percent, reserved, free Amount) Amount {
	if tax == 0 {
		return free
	}
	return max(tax.Net(tax.Gross(reserved).Plus(free))-reserved, 0)
}
