package cdrs

import (
	"tandem/billing"
	"tandem/fsm/ledger"
	"time"
)

// Involves reports whether an account is a call's customer or carrier, or one of its resellers or commission agents.
func (r *CDR) Involves(account string) bool {
	_, _, agent := r.Margin(account)
	return agent || r.Account == account || r.Vendor == account
}

// Margin returns the revenue and cost of a call for a reseller or commission agent; see [billing.Margin].
func (r *CDR) Margin(agent string) (revenue, cost billing.Amount, involved bool) {
	return billing.Margin(r.Fee, r.Agents, agent)
}

// Revenue returns the revenue of the switch's operator for a call, before tax. This is the fee of the topmost reseller,
// or of the customer if it has no reseller, minus the commissions paid on that fee.
func (r *CDR) Revenue() billing.Amount {
	revenue, _, _ := r.Margin("")
	return revenue
}

// Buyer returns the account that bought the call from the given reseller. If the argument is "", it returns the account
// that bought the call directly from the switch's operator.
func (r *CDR) Buyer(agent string) string {
	buyer := r.Account
	for i := 0; i < len(r.Agents) && r.Agents[i].Account != agent; i++ {
		if r.Agents[i].Pays() {
			buyer = r.Agents[i].Account
		}
	}
	return buyer
}

// Cover returns the package seconds and the rate that paid for the call. Do not use it beyond the call's duration.
func (r *CDR) Cover() billing.Cover { return billing.Cover{Prepaid: Total(r.Prepaid), Rate: r.Rate} }

// Total returns the sum of the package time in parts.
func Total(parts []ledger.Prepaid) (sum time.Duration) {
	for _, p := range parts {
		sum += p.Time
	}
	return sum
}

// Tax returns the tax that the customer paid in addition to Fee.
func (r *CDR) Tax() billing.Amount { return r.TaxRate.Of(r.Fee) }

// CostTax returns the tax on the call's cost. We owe this tax to the carrier in addition to the cost.
func (r *CDR) CostTax() billing.Amount { return r.CostTaxRate.Of(r.Cost) }

// Ref identifies the call in the ledger.
func (r *CDR) Ref() ledger.CallRef {
	return ledger.CallRef{Account: r.Account, Call: r.Call, CDR: r.Seq}
}

// Transfer returns a Transfer for the call, with the debit and credit accounts still unset.
func (r *CDR) Transfer(kind ledger.TransferKind, amount billing.Amount, currency string) ledger.Transfer {
	return ledger.Transfer{Kind: kind, Amount: amount, Currency: currency, Call: r.Call, CDR: r.Seq}
}
