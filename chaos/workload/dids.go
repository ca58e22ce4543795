package workload

import (
	"fmt"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/dids"
)

// rentDIDs imports a number and a range. A customer then picks the number, routes it to a phone, and tries to release
// a DID.
func (g *Generator) rentDIDs(s *fsm.State) (out []core.Body) {
	single := dids.DID{
		Number: fmt.Sprint("4411", g.unique()), Offered: true, Currency: "USD", Supplier: "telco",
		Prices: dids.Prices{Setup: 1000, Monthly: 3100, RateTable: "retail"}, Cost: dids.Prices{Monthly: 1500, RateTable: "cost"},
	}
	block := dids.DID{Number: single.Number + "0", Last: single.Number + "9"}
	account := pick(g, "acme", "acme", "north.shop")
	for _, b := range []core.Body{
		&dids.Import{Rows: []dids.DID{single, block}},
		&dids.Order{Number: single.Number, Account: account, Action: dids.Pick},
		&dids.Order{Number: single.Number, Account: account, Action: dids.Route, Target: dids.Target{Phone: pick(g, "4410001", "4410003")}},
		&dids.Order{Number: g.item(core.SubjectDID).id, Account: "acme", Action: dids.Release},
	} {
		out = append(out, g.authored(s, account, b)...)
	}
	return out
}
