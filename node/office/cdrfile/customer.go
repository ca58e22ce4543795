package cdrfile

import (
	"reflect"
	"slices"
	"strings"

	"tandem/billing"
	"tandem/fsm/cdrs"
	"tandem/node/client"
	"tandem/node/client/cdrfield"
)

// ForCustomer returns a CDR as an account sees it that is the call's customer, or one of the resellers above that
// customer. [cdrfield.Field.ForCustomer] selects the fields. A reseller also sees the shares up to its own.
func ForCustomer(r client.CDR, account string) (out client.CDR) {
	from, to := reflect.ValueOf(&r).Elem(), reflect.ValueOf(&out).Elem()
	for i, c := range cdrfield.Columns(cdrfield.API) { // the struct is generated from these columns
		switch c.Field.ForCustomer(r.Withheld, r.DID != "") {
		case cdrfield.Shown:
			to.Field(i).Set(from.Field(i))
		case cdrfield.Anonymised:
			to.Field(i).SetString(cdrfield.Anonymous)
		}
	}
	if r.DID != "" { // the caller's side is the supplier's
		out.MediaA = out.MediaA.Counts()
	}
	out.Callee = strings.TrimPrefix(r.Callee, r.Steering)
	out.Resellers = r.Resellers[:slices.IndexFunc(r.Resellers, func(h client.Share) bool { return h.Account == account })+1]
	return out
}

// Charge is what one account pays for a call.
type Charge struct {
	Fee, Tax billing.Amount
	Rate     billing.Rate
}

// ChargeOf returns what a customer or reseller pays for a call. It reports false if the account does not buy the call.
func ChargeOf(r *cdrs.CDR, account string) (_ Charge, buys bool) {
	if r.Account == account {
		return Charge{r.Fee, r.Tax(), r.Rate}, true
	}
	for i := range r.Resellers {
		if h := &r.Resellers[i]; h.Account == account && h.Pays() {
			return Charge{h.Fee, h.TaxRate.Of(h.Fee), h.Rate}, true
		}
	}
	return Charge{}, false
}
