package workload

import (
	"fmt"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/invoices"
)

// invoice issues an invoice, or pays, credits or mails the newest document.
func (g *Generator) invoice(s *fsm.State) []core.Body {
	var d invoices.Document
	s.Invoices.Each("", 0, func(newest *invoices.Document) bool {
		d = *newest
		return newest.IsCreditNote()
	})
	if s.Invoices.Paused() || g.oneIn(6) { // as after a restore that has lost some documents
		lost := []string{fmt.Sprintf("LOST-%06d", 1+g.rng.IntN(100))}
		return []core.Body{&invoices.SetNumbers{Next: lost}, &invoices.Issue{Account: "acme"}, &invoices.SetNumbers{Confirm: true}}
	}
	if d.ID == 0 || g.oneIn(3) {
		account := pick(g, "acme", "acme", "north", g.customer())
		return g.authored(s, account, &invoices.Issue{Account: account})
	}
	switch g.rng.IntN(4) {
	case 0:
		b := g.payment(d.Account, max(d.Open(), 1))
		b.Invoice = d.Number
		return []core.Body{b}
	case 1:
		b := &invoices.Credit{Account: d.Account, Invoice: d.Number, Reason: "goodwill", Net: pick(g, 0, billing.Unit/100), Rebill: g.oneIn(3)}
		return g.authored(s, d.Account, b)
	}
	mail := invoices.AdvanceMail{Document: d.ID, Serial: d.Mails + 1}
	outcome := mail
	outcome.Step, outcome.Claim = pick(g, exports.MailingSent, exports.MailingFailed, exports.MailingSkipped), 1
	return []core.Body{&invoices.Send{Account: d.Account, Invoice: d.Number}, &mail, &outcome}
}
