package report

import (
	"cmp"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/invoices"
	"tandem/node/client"
	"tandem/node/office/tabular"
)

// InvoiceOf converts a stored invoice or credit note to the form that the API returns, without its lines.
func InvoiceOf(st *fsm.State, d *invoices.Document) client.Invoice {
	net, tax := invoices.Sum(d.Totals)
	mail, waits := st.Invoices.Mail(d.ID)
	out := client.Invoice{
		Number: d.Number, Kind: client.KindInvoice, State: InvoiceState(st, d), Account: d.Account, Reseller: d.Reseller,
		Issued: clientTime(d.At), Date: core.FormatDate(d.Date), Due: core.FormatDate(d.Due),
		FirstDay: core.FormatDate(d.First), LastDay: core.FormatDate(d.Last), Language: d.Language, Currency: d.Currency,
		Net: net, Tax: tax, Total: net + tax, Open: d.Open(), DaysOverdue: st.Invoices.DaysOverdue(d), Rounding: d.Rounding,
		Seller: client.InvoiceParty(d.Seller), Buyer: client.InvoiceParty(d.Buyer), Taxes: []client.InvoiceTax{},
		ReverseCharge: d.ReverseCharge, TaxNote: d.TaxNote, TaxCurrency: d.TaxCurrency, ExchangeRate: d.ExchangeRate,
		Footer: d.Footer, PaymentDetails: d.PaymentDetails, Corrects: d.Corrects, Reason: d.Reason,
		Prepaid: d.Prepaid, Netted: d.Netted, CarrierBalance: d.CarrierBalance,
		Reminders: d.Reminders, MailWaits: waits, Mailed: clientTime(d.Mailed), MailError: cmp.Or(mail.Error, d.MailError),
	}
	if d.IsCreditNote() {
		out.Kind = client.KindCreditNote
	}
	creditedNet, creditedTax := invoices.Sum(d.Credited)
	out.Credited = creditedNet + creditedTax
	converted, _ := billing.Scale(tax, d.ExchangeRate, billing.Par)
	out.ConvertedTax = converted.Round(billing.MinorUnit(d.TaxCurrency))
	for _, t := range d.Totals {
		out.Taxes = append(out.Taxes, client.InvoiceTax(t))
	}
	for _, by := range d.Settlements {
		s := client.InvoiceSettlement{By: by.By.String(), At: clientTime(by.At), Amount: by.Amount, Payment: by.Reference}
		if by.By == invoices.ByCreditNote {
			note, _ := st.Invoices.Document(by.Reference)
			s.Payment, s.CreditNote = 0, note.Number
		}
		out.Settlements = append(out.Settlements, s)
	}
	return out
}

// Artwork holds the files that are needed to print a document.
type Artwork struct {
	Logo  string     // the seller's current logo in base64
	Fonts [][]string // the parts of each uploaded font
}

// WholeInvoiceOf is like [InvoiceOf], but includes the lines. It also returns the document's artwork.
func WholeInvoiceOf(st *fsm.State, d *invoices.Document) (_ client.Invoice, art Artwork) {
	out := InvoiceOf(st, d)
	for _, l := range d.Lines {
		out.Lines = append(out.Lines, client.InvoiceLine{
			Item: l.Item.String(), Label: l.Label, Count: l.Count, Billed: client.Seconds(l.Billed), Price: l.Price,
			Untaxed: l.Item.Untaxed(), Rate: l.Rate, Net: l.Net,
		})
	}
	if l, ok := st.Record(core.Subject{Kind: core.SubjectLetterhead, ID: cmp.Or(d.Reseller, exports.DefaultLetterhead)}).(*exports.Letterhead); ok {
		art.Logo = l.Logo
	}
	art.Fonts = st.Fonts.Files()
	return out, art
}

func clientTime(t core.Time) client.Time {
	if t == 0 {
		return client.Time{}
	}
	return client.Time{Time: t.Std()}
}

// InvoiceState returns the value of [client.Invoice.State] for a document.
func InvoiceState(st *fsm.State, d *invoices.Document) string {
	switch open := d.Open(); {
	case d.Number == "":
		return "draft"
	case d.IsCreditNote():
		return "issued"
	case d.Cancelled():
		return "cancelled"
	case open == 0:
		return "paid"
	case st.Invoices.DaysOverdue(d) > 0:
		return "overdue"
	case paid(d) > 0:
		return "part-paid"
	}
	return "open"
}

// paid returns the part of an invoice that was settled with money. A credit note lowers the open amount, but pays nothing.
func paid(d *invoices.Document) billing.Amount {
	sum := d.Total() - d.Open()
	for _, s := range d.Settlements {
		if s.By == invoices.ByCreditNote {
			sum -= s.Amount
		}
	}
	return sum
}

// DayAfter returns the day after a named period such as "last-month" or "2026-11", in days since 1970. The time zone
// of now applies. It reports false if the name is invalid or the period does not end at midnight.
func DayAfter(name string, now time.Time) (int32, bool) {
	p, ok := namedPeriod(name, now)
	_, _, whole := p.days()
	return core.DayOf(logTime(Date(p.to))), ok && whole && p.to.Unix() > core.SecondsPerDay
}

// AccountingColumns returns the header of the CSV export of invoices.
func AccountingColumns() []any {
	return []any{
		"number", "kind", "date", "due", "first_day", "last_day", "account", "name", "tax_id", "currency",
		"tax_treatment", "tax_rate", "net", "tax", "gross", "state", "open", "corrects", "tax_currency", "exchange_rate",
	}
}

// AccountingRows returns the rows of a document in the CSV export, one for each tax rate. Only the first row has the
// open amount, so that each column of amounts can be summed.
func AccountingRows(d *client.Invoice) (rows [][]any) {
	money := func(a billing.Amount) any { return tabular.Number(a.Format(d.Currency)) }
	open, rate := d.Open, ""
	if d.TaxCurrency != "" {
		rate = d.ExchangeRate.String()
	}
	for _, t := range d.Taxes {
		treatment := "taxed"
		switch {
		case t.Untaxed:
			treatment = "out-of-scope"
		case t.Rate == 0 && d.ReverseCharge:
			treatment = "reverse-charge"
		case t.Rate == 0:
			treatment = "zero"
		}
		rows = append(rows, []any{
			d.Number, d.Kind, d.Date, d.Due, d.FirstDay, d.LastDay, d.Account, d.Buyer.Name, d.Buyer.TaxID, d.Currency,
			treatment, tabular.Number(taxRate(t.Rate)), money(t.Net), money(t.Tax), money(t.Net + t.Tax), d.State, money(open),
			d.Corrects, d.TaxCurrency, tabular.Number(rate),
		})
		open = 0
	}
	return rows
}
