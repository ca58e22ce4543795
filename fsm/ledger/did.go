package ledger

import (
	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/schema"
)

// The memo of each fee for a DID starts with DIDMemo, and the memo of a set-up fee ends with DIDSetup. Invoices show
// these fees in lines of their own.
const DIDMemo, DIDSetup = "DID ", " set-up"

var didCount = schema.Count("DIDs")

// describeDIDs describes what a customer may do with DIDs in the portal.
func (a *Account) describeDIDs(d *schema.Description) {
	d.Group("DIDs in the portal")
	schema.Add(d, 220, "max_dids", &a.MaxDIDs, didCount,
		"The customer may pick offered DIDs in the portal until it has this many, and may release its DIDs. A range counts as one").
		Label("DID limit for picking").Default("the customer cannot pick or release DIDs").For("customer")
	schema.Add(d, 221, "route_dids", &a.RouteDIDs, schema.Bool,
		"In the portal, the customer may send its DIDs to its own gateways, phones and voice menus").
		Label("May route its DIDs").For("customer")
}

// CoversFees reports whether an account can pay fees that are not for calls, with their tax and without gift money.
func (s *State) CoversFees(a *Account, fees ...billing.Amount) bool {
	var sum billing.Amount
	for _, fee := range fees {
		sum = sum.Plus(a.chargeTax().Gross(fee))
	}
	return a.coversFee(sum)
}

// OweFee credits a carrier with a fee that is not for a call, plus tax. It books nothing if a balance would be out of
// range.
func (s *State) OweFee(tx *core.Tx, carrier *Account, amount billing.Amount, memo string) {
	t := Transfer{Kind: TransferRent, Amount: amount, Currency: carrier.Currency, Memo: memo}
	if _, err := s.Post(tx, t, s.HouseBook(tx, "", HouseCost, t.Currency), carrier.Book()); err != nil {
		return
	}
	if t.Kind, t.Amount = TransferTax, -carrier.chargeTax().Of(amount); t.Amount != 0 {
		s.Collect(tx, carrier, t, s.HouseBook(tx, "", HouseTax, t.Currency))
	}
}
