package billing

import (
	"slices"
	"time"
)

// Share is one agent's part in a call, on the terms in effect when the call started. A slice of shares starts with the
// customer's own agent. Such slices are replaced, never modified in place.
type Share struct {
	Account    string
	Commission Percent // 0: the agent is a reseller and pays according to Rate
	Rate       Rate
	TaxRate    Percent
	Reserved   Amount // before tax
	Fee        Amount // CDRs only: what the reseller paid, before tax
	Earned     Amount // CDRs only: the commission earned
}

// Pays reports whether the agent is a reseller, which pays for the call instead of earning a commission.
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

// SharesSince returns a copy of shares with [Rate.Since] applied to each rate.
func SharesSince(shares []Share, passed time.Duration) []Share {
	shares = slices.Clone(shares)
	for i := range shares {
		shares[i].Rate = shares[i].Rate.Since(passed)
	}
	return shares
}
