package cdrs

import (
	"time"

	"tandem/billing"
	"tandem/fsm/ledger"
)

// Involves reports whether an account is a call's customer or carrier, or one of its resellers.
func (r *CDR) Involves(account string) bool {
	_, _, reseller := r.Margin(account)
	return reseller || r.Account == account || r.Carrier == account
}

// Margin returns the revenue and cost of a call for a reseller; see [billing.Margin].
func (r *CDR) Margin(reseller string) (revenue, cost billing.Amount, involved bool) {
	return billing.Margin(r.Fee, r.Resellers, reseller)
}

// Revenue returns the revenue of the switch's operator for a call, before tax. This is the fee of the topmost reseller,
// or of the customer if it has no reseller, minus the commissions paid on that fee.
func (r *CDR) Revenue() billing.Amount {
	revenue, _, _ := r.Margin("")
	return revenue
}

// Buyer returns the account that bought the call from the given reseller. If the argument is "", it returns the account
// that bought the call directly from the switch's operator.
func (r *CDR) Buyer(reseller string) string {
	buyer := r.Account
	for i := 0; i < len(r.Resellers) && r.Resellers[i].Account != reseller; i++ {
		if r.Resellers[i].Pays() {
			buyer = r.Resellers[i].Account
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
