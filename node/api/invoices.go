package api

import (
	"context"

	"tandem/fsm"
	"tandem/node/api/invoicing"
	"tandem/node/api/problem"
)

func (s *server) invoiceOperations() invoicing.API {
	return invoicing.API{
		Server: s.rest(), NeedKey: needKey, NextLink: nextLink,
		Viewer: func(ctx context.Context) invoicing.Viewer {
			return invoicing.Viewer{Account: asking(ctx).tenant(), Reseller: confinedTo(ctx) != ""}
		},
	}
}

// checkInvoice rejects a payment that names an invoice which the account does not have. The state machine would ignore
// the name, so a typing error would settle another invoice.
func (s moneyAPI) checkInvoice(account, number string) (err error) {
	s.cfg.State.View(func(st *fsm.State) {
		if d, _ := st.Invoices.Numbered(number); number != "" && (d.Account != account || d.IsCreditNote() || !st.Invoices.Current(&d)) {
			err = problem.BadField("body.invoice", problem.Shown(number), "is not an invoice of account %q", account)
		}
	})
	return err
}
