package invoices

import (
	"cmp"
	"fmt"

	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/ledger"
)

// Gaps returns what the next invoice or credit note of a customer would lack. An issued document cannot be changed, so
// no document is issued while a gap blocks it.
func (s *State) Gaps(a *ledger.Account) []core.Gap {
	d := s.heading(a)
	gaps := s.blockers(&d)
	if d.Seller.Name != "" {
		gaps = append(gaps, sellerCautions(&d)...)
	}
	if a.Name == "" {
		gaps = append(gaps, core.Caution(a.Subject(), "name", "Invoices show the account's ID, because the customer has no name.", "Enter the customer's name."))
	}
	if a.Address == "" {
		gaps = append(gaps, core.Caution(a.Subject(), "address", "Invoices lack the customer's address.", "Enter the postal address."))
	}
	for _, g := range s.MailGaps(a) {
		g.Blocks = false
		gaps = append(gaps, g)
	}
	return gaps
}

// SellerGaps returns what every invoice with a letterhead would lack.
func (s *State) SellerGaps(l *exports.Letterhead) []core.Gap {
	d := &Document{Reseller: l.ID, Seller: Party{l.Name, l.Address, l.TaxID}, Footer: l.Footer, PaymentDetails: l.PaymentDetails}
	return append(s.blockers(d), sellerCautions(d)...)
}

// MailGaps returns the reasons why the documents of a customer cannot be mailed.
func (s *State) MailGaps(a *ledger.Account) (gaps []core.Gap) {
	if len(a.Email) == 0 {
		gaps = append(gaps, core.Blocker(a.Subject(), "email", "Invoices cannot be mailed, because the customer has no email address.", "Set an email address."))
	}
	if s.exports.LetterheadFor(a).Channel == "" {
		gaps = append(gaps, core.Blocker(letterheadOf(s.ledger.SellerOf(a)), "channel",
			"Invoices cannot be mailed, because the seller has no mail channel.", "Set up outgoing mail."))
	}
	return gaps
}

func letterheadOf(reseller string) core.Subject {
	return core.Subject{Kind: core.SubjectLetterhead, ID: cmp.Or(reseller, exports.DefaultLetterhead)}
}

// blockers returns the reasons why a document must not be issued.
func (s *State) blockers(d *Document) (gaps []core.Gap) {
	if d.Seller.Name == "" {
		gaps = append(gaps, core.Blocker(letterheadOf(d.Reseller), "name",
			"No invoice or credit note can be issued, because the seller has no company name.", "Enter the seller's company details."))
	}
	for _, t := range d.texts() {
		if missing := s.fonts.Unprintable(t.text); missing != "" {
			gaps = append(gaps, core.Blocker(core.Subject{Kind: core.SubjectFont}, "",
				fmt.Sprintf("No invoice or credit note can be issued, because no font has the character %q in %s.", missing, t.place),
				"Upload a font that has this character."))
		}
	}
	return gaps
}

func sellerCautions(d *Document) (gaps []core.Gap) {
	at := letterheadOf(d.Reseller)
	if d.Seller.Address == "" {
		gaps = append(gaps, core.Caution(at, "address", "Invoices lack the seller's address.", "Enter the postal address."))
	}
	if d.Seller.TaxID == "" {
		gaps = append(gaps, core.Caution(at, "tax_id", "Invoices lack the seller's tax number.", "Enter the tax number."))
	}
	if d.PaymentDetails+d.Footer == "" {
		gaps = append(gaps, core.Caution(at, "payment_details", "Invoices do not say how to pay.", "Enter the payment details."))
	}
	return gaps
}

type printedText struct{ place, text string }

// texts returns the texts of a document that must be printed exactly. The labels of its lines are not among them,
// because they come from past charges, which an operator cannot correct.
func (d *Document) texts() []printedText {
	return []printedText{
		{"the seller's details", d.Seller.Name + d.Seller.Address + d.Seller.TaxID + d.Footer + d.PaymentDetails},
		{"the customer's details", d.Buyer.Name + d.Buyer.Address + d.Buyer.TaxID + d.TaxNote},
		{"the reason", d.Reason},
	}
}
