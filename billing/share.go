package billing

import (
	"slices"
	"time"
)

// Share describes the part that one reseller above the customer has in a call. That reseller either
// pays for the call at its own rate, or earns a commission. The rate and the commission are
// fixed at the start of the call. In a slice of shares, the account directly above the customer comes first. Such
// slices are replaced, never modified in place.
type Share struct {
	Account      string
	Commission   Percent // 0: the reseller pays according to Rate
	Rate         Rate
	Prefix, Area string // the row of the reseller's rate table that Rate comes from
	TaxRate      Percent
	Reserved     Amount // before tax
	Fee          Amount // CDRs only: what the reseller paid, before tax
	Earned       Amount // CDRs only: the commission earned
}

// Pays reports whether this share belongs to a reseller, which pays for the call. Otherwise the share belongs to an
// account that earns a commission on the call.
func (h *Share) Pays() bool { return h.Commission == 0 }

// SellerAmong returns the first reseller in shares, or "" if there is none and the switch's operator sells the call
// directly.
func SellerAmong(shares []Share) string {
	for i := range shares {
		if shares[i].Pays() {
			return shares[i].Account
		}
	}
	return ""
}

// SharesSince prepares the rates for pricing the rest of a call that has already lasted for the given time. It returns
// a copy of the slice in which [Rate.Since] has been applied to each rate.
func SharesSince(shares []Share, passed time.Duration) []Share {
	shares = slices.Clone(shares)
	for i := range shares {
		shares[i].Rate = shares[i].Rate.Since(passed)
	}
	return shares
}

// Resell computes the resellers' fees and the commissions for a call. It returns a copy of shares in which Fee is set
// for each reseller that pays, and Earned for each reseller that earns a commission.
//
// The argument fee is the customer's fee. The last argument is a function that returns the fee of the reseller in
// shares[i]. A commission is a percentage of the previous reseller's fee, or of the customer's fee if no reseller comes
// earlier in shares.
//
// Settlement, the check for unprofitable routes and the route simulator all use this function, so that they compute the
// same amounts.
func Resell(fee Amount, shares []Share, pays func(i int) Amount) []Share {
	shares = slices.Clone(shares)
	for i := range shares {
		if h := &shares[i]; h.Pays() {
			h.Fee = pays(i)
			fee = h.Fee
		} else {
			h.Earned = h.Commission.Of(fee)
		}
	}
	return shares
}

// Margin returns a reseller's revenue and cost for one call, before tax. It also reports whether
// that account was involved in the call. An empty account ID selects the switch's operator. The other arguments are the
// customer's fee and the result of [Resell]. Commissions that the account paid are deducted from its revenue.
func Margin(fee Amount, shares []Share, reseller string) (revenue, cost Amount, involved bool) {
	revenue = fee
	for i := range shares {
		switch h := &shares[i]; {
		case h.Account == reseller && h.Pays():
			return revenue, h.Fee, true
		case h.Account == reseller:
			return h.Earned, 0, true
		case h.Pays():
			revenue = h.Fee
		default:
			revenue -= h.Earned
		}
	}
	return revenue, 0, false
}
