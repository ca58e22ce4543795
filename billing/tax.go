package billing

import "strings"

// Tax is the tax rate for one type of an account's calls. Prices never include tax.
type Tax struct {
	Percent Percent
	Calls   string // callee prefix or OnNet; empty: all other calls and recurring fees
}

// OnNet is the value of [Tax.Calls] that selects calls to phones of this switch.
const OnNet = "net"

// TaxRate returns the tax rate for a call to the number callee. If callee is empty, it returns the tax rate for charges
// other than calls. The argument toPhone is true if callee belongs to a phone of this switch.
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

// BeforeTax returns the largest amount, excluding tax, that can be added to a call's reserved funds. The argument
// "free" is the available money, which must cover that amount and its tax. The argument "reserved" is the amount
// reserved so far. It affects the result because tax is rounded once, on the total.
func BeforeTax(tax Percent, reserved, free Amount) Amount {
	if tax == 0 {
		return free
	}
	return max(tax.Net(tax.Gross(reserved).Plus(free))-reserved, 0)
}
