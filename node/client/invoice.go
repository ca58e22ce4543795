package client

import (
	"cmp"
	"context"
	"net/http"

	"tandem/billing"
)

// Invoice is an invoice or a credit note. The amounts of a credit note are negative.
type Invoice struct {
	Number   string `json:"number" doc:"Empty in a preview"`
	Kind     string `json:"kind" enum:"invoice,credit-note" doc:"Whether the document is an invoice or a credit note"`
	State    string `json:"state" enum:"draft,open,part-paid,overdue,paid,cancelled,issued" doc:"A credit note is always issued. An invoice is cancelled if credit notes have taken back all of it"`
	Account  string `json:"account" doc:"Account that receives the document"`
	Reseller string `json:"reseller,omitempty" doc:"The reseller that issued the document; absent for the provider's own documents"`
	Issued   Time   `json:"issued" doc:"When the document was issued"`
	Date     string `json:"date" format:"date" doc:"Date of issue, in the system time zone"`
	Due      string `json:"due,omitempty" format:"date" doc:"Date by which the invoice must be paid"`
	FirstDay string `json:"first_day" format:"date" doc:"First day of the billed period, in the customer's time zone"`
	LastDay  string `json:"last_day" format:"date" doc:"Last day of the billed period, inclusive"`
	Language string `json:"language,omitempty" doc:"Language of the document, such as en"`
	Currency string `json:"currency" doc:"Currency of the amounts, such as USD"`

	Net         billing.Amount `json:"net" doc:"Amount before tax"`
	Tax         billing.Amount `json:"tax" doc:"Sum of the taxes"`
	Total       billing.Amount `json:"total" doc:"Net amount plus tax"`
	Open        billing.Amount `json:"open" doc:"The amount that the customer still has to pay"`
	DaysOverdue int32          `json:"days_overdue,omitempty" doc:"Days since the due date, if the invoice is still open"`
	Rounding    billing.Amount `json:"rounding,omitzero" doc:"The total minus the exact charges. This difference was booked with the invoice"`

	Seller         InvoiceParty   `json:"seller" doc:"The party that issued the document"`
	Buyer          InvoiceParty   `json:"buyer" doc:"The party that receives the document"`
	Lines          []InvoiceLine  `json:"lines,omitempty" doc:"Absent in lists"`
	Taxes          []InvoiceTax   `json:"taxes" doc:"The net amount and the tax for each tax rate"`
	ReverseCharge  bool           `json:"reverse_charge,omitempty" doc:"True if the buyer accounts for the tax"`
	TaxNote        string         `json:"tax_note,omitempty" doc:"Remark on tax that is printed on the document"`
	TaxCurrency    string         `json:"tax_currency,omitempty" doc:"The currency in which the seller accounts for tax, if it differs"`
	ExchangeRate   billing.Price  `json:"exchange_rate,omitzero" doc:"The value of one unit of currency in tax_currency"`
	ConvertedTax   billing.Amount `json:"converted_tax,omitzero" doc:"The tax in tax_currency"`
	Footer         string         `json:"footer,omitempty" doc:"Text at the bottom of the document"`
	PaymentDetails string         `json:"payment_details,omitempty" doc:"How to pay, such as the seller's bank account"`
	Corrects       string         `json:"corrects,omitempty" doc:"For a credit note, the number of its invoice"`
	Credited       billing.Amount `json:"credited,omitzero" doc:"For an invoice, the amount that its credit notes have taken back, including tax"`
	Reason         string         `json:"reason,omitempty" doc:"For a credit note, why it was issued"`
	Prepaid        billing.Amount `json:"prepaid,omitzero" doc:"The part of the total that earlier payments settled when the invoice was issued"`
	Netted         billing.Amount `json:"netted,omitzero" doc:"The part of the total that was set off against what we owed the partner as a carrier"`
	CarrierBalance billing.Amount `json:"carrier_balance,omitzero" doc:"What we still owed the partner after netting"`

	Settlements []InvoiceSettlement `json:"settlements,omitempty" doc:"The amounts that have reduced the open amount"`
	Reminders   uint16              `json:"reminders,omitempty" doc:"Number of reminders that have fallen due"`
	MailWaits   bool                `json:"mail_waits,omitempty" doc:"True while the document or a reminder waits to be mailed"`
	Mailed      Time                `json:"mailed,omitzero" doc:"When a mail server last accepted the document or a reminder"`
	MailError   string              `json:"mail_error,omitempty" doc:"Why the latest attempt to mail the document failed"`

	Gaps []Gap `json:"gaps,omitempty" nullable:"false" doc:"Only in a preview: what the invoice lacks. It cannot be issued while a gap blocks"`
}

// The kinds of an [Invoice].
const (
	KindInvoice    = "invoice"
	KindCreditNote = "credit-note"
)

// InvoiceParty is the seller or the buyer, as named on the day of issue.
type InvoiceParty struct {
	Name    string `json:"name,omitempty" doc:"Name of the company or person"`
	Address string `json:"address,omitempty" doc:"The lines are separated by semicolons"`
	TaxID   string `json:"tax_id,omitempty" doc:"Tax or VAT number"`
}

// InvoiceLine is one line of an invoice or a credit note.
type InvoiceLine struct {
	Item    string          `json:"item" enum:"calls,corrections,rent,number-setup,number-rent,package,minimum,bonus,expiry,commission,credit,other" doc:"What the line charges or credits"`
	Label   string          `json:"label,omitempty" doc:"The destination or the fee, on an itemised invoice"`
	Count   uint64          `json:"count" doc:"Number of charged calls or of fees"`
	Billed  Seconds         `json:"billed,omitzero" doc:"Billed talk time"`
	Price   billing.Price   `json:"price" doc:"Average price of a minute if the line has billed time, and otherwise of one fee"`
	Untaxed bool            `json:"untaxed,omitempty" doc:"True if the line is outside the scope of tax"`
	Rate    billing.Percent `json:"tax_rate" doc:"Tax rate, in percent"`
	Net     billing.Amount  `json:"net" doc:"Amount of the line before tax"`
}

// InvoiceTax is the sum of the lines that have the same tax rate.
type InvoiceTax struct {
	Untaxed bool            `json:"untaxed,omitempty" doc:"True if the lines are outside the scope of tax"`
	Rate    billing.Percent `json:"tax_rate" doc:"Tax rate, in percent"`
	Net     billing.Amount  `json:"net" doc:"Sum of the lines before tax"`
	Tax     billing.Amount  `json:"tax" doc:"Tax on that sum"`
}

// InvoiceSettlement is an amount that has reduced the open amount of an invoice.
type InvoiceSettlement struct {
	By         string         `json:"by" enum:"payment,balance,credit-note,netting" doc:"balance is money that the customer had paid or been credited earlier"`
	At         Time           `json:"at" doc:"When the amount was settled"`
	Amount     billing.Amount `json:"amount" doc:"Amount by which the open amount was reduced"`
	Payment    uint64         `json:"payment,omitempty" doc:"Number of the payment"`
	CreditNote string         `json:"credit_note,omitempty" doc:"Number of the credit note"`
}

// InvoiceRequest selects the charges for a new invoice.
type InvoiceRequest struct {
	Period string `json:"period,omitempty" query:"period" maxLength:"40" doc:"Invoice the charges up to the end of this period, such as today, last-week, last-month or 2026-11. It must include today, or end where the account's current billing period begins. Default: all charges up to now"`
}

// CreditRequest describes a new credit note.
type CreditRequest struct {
	Reason string           `json:"reason" minLength:"1" maxLength:"256" doc:"Printed on the credit note"`
	Amount *billing.Amount  `json:"amount,omitempty" doc:"The amount to credit, before tax. Default: all that has not been credited yet"`
	Rate   *billing.Percent `json:"tax_rate,omitempty" doc:"The tax rate of the amount. It is required if the invoice has several tax rates"`
	Rebill bool             `json:"rebill,omitempty" doc:"Cancel the invoice without giving money back, and put its charges on the next invoice"`
}

// InvoiceFilter selects invoices and credit notes. An empty field matches every document.
type InvoiceFilter struct {
	Account  string `query:"account" maxLength:"64" doc:"Only the documents that this customer has received"`
	Reseller string `query:"reseller" maxLength:"64" doc:"The documents that this reseller has issued. Default without account: the documents that you have issued"`
	State    string `query:"state" enum:"open,overdue,paid,cancelled,credit-note,undelivered" doc:"open includes invoices that are partly paid or overdue. undelivered selects documents whose latest mail has failed"`
	From     string `query:"from" format:"date" doc:"Only documents dated on or after this day"`
	To       string `query:"to" format:"date" doc:"Only documents dated on or before this day"`
	Search   string `query:"q" maxLength:"128" doc:"Only documents with this text in the number, the account or the customer's name"`
}

func (f *InvoiceFilter) add(v query) query {
	v.set("account", f.Account)
	v.set("reseller", f.Reseller)
	v.set("state", f.State)
	v.set("from", f.From)
	v.set("to", f.To)
	v.set("q", f.Search)
	return v
}

// InvoiceQuery selects a page of invoices and credit notes.
type InvoiceQuery struct {
	Page
	InvoiceFilter
}

// At returns a copy of the query that requests the page at the given cursor.
func (q InvoiceQuery) At(cursor string) InvoiceQuery {
	q.Cursor = cursor
	return q
}

// Invoices holds the operations on invoices and credit notes. The key of a change is an idempotency key, as in
// [Client.TopUp].
type Invoices struct{ *conn }

// Invoices returns the operations on invoices and credit notes.
func (c *Client) Invoices() Invoices { return Invoices{&c.conn} }

// List returns a page of invoices and credit notes, newest first.
func (c Invoices) List(ctx context.Context, q InvoiceQuery) (List[Invoice], error) {
	return fetch[Invoice](ctx, c, "/invoices", q.add(q.values()))
}

// Get returns an invoice or a credit note.
func (c Invoices) Get(ctx context.Context, number string) (out Invoice, err error) {
	_, err = c.get(ctx, path("invoices", number), nil, &out)
	return out, err
}

// PDF returns an invoice or a credit note as a PDF file.
func (c Invoices) PDF(ctx context.Context, number string) ([]byte, error) {
	file, _, err := c.send(ctx, request{method: http.MethodGet, path: path("invoices", number, "pdf")})
	return file, err
}

// Export returns the selected documents as a CSV file for accounting.
func (c Invoices) Export(ctx context.Context, f InvoiceFilter) ([]byte, error) {
	file, _, err := c.send(ctx, request{method: http.MethodGet, path: "/invoices/export", query: f.add(Page{}.values()).Values})
	return file, err
}

// Preview returns the invoice that [Invoices.Issue] would issue now.
func (c Invoices) Preview(ctx context.Context, account string, r InvoiceRequest) (out Invoice, err error) {
	v := Page{}.values()
	v.set("period", r.Period)
	_, err = c.get(ctx, path("accounts", account, "next-invoice"), v.Values, &out)
	return out, err
}

// Issue issues an invoice for the charges of an account that are on no invoice yet.
func (c Invoices) Issue(ctx context.Context, account string, in InvoiceRequest, key string) (out Invoice, r Receipt, err error) {
	r, err = c.post(ctx, path("accounts", account, "invoices"), cmp.Or(key, NewKey()), in, &out)
	return out, r, err
}

// Credit issues a credit note for an invoice.
func (c Invoices) Credit(ctx context.Context, number string, in CreditRequest, key string) (out Invoice, r Receipt, err error) {
	r, err = c.post(ctx, path("invoices", number, "credit-notes"), cmp.Or(key, NewKey()), in, &out)
	return out, r, err
}

// Send queues an invoice or a credit note for mailing to its account.
func (c Invoices) Send(ctx context.Context, number string) (out Invoice, r Receipt, err error) {
	r, err = c.post(ctx, path("invoices", number, "mails"), NewKey(), nil, &out)
	return out, r, err
}

// InvoiceNumbers holds the next number of each series of invoices and credit notes.
type InvoiceNumbers struct {
	Paused bool     `json:"paused" doc:"True if no document is issued until the numbers are confirmed, because the cluster was restored"`
	Next   []string `json:"next" nullable:"false" doc:"The next document number of each series"`
}

// NumberConfirmation resumes invoicing after a restore.
type NumberConfirmation struct {
	Next []string `json:"next,omitempty" maxItems:"1000" doc:"The next number of each series that must skip lost documents, such as INV-2027-000018"`
}

// Numbers returns the next number of each series.
func (c Invoices) Numbers(ctx context.Context) (out InvoiceNumbers, err error) {
	_, err = c.get(ctx, "/invoice-numbers", nil, &out)
	return out, err
}

// ConfirmNumbers resumes invoicing after a restore. A series that is not named continues without a gap.
func (c Invoices) ConfirmNumbers(ctx context.Context, next []string) (d Done, err error) {
	_, err = c.post(ctx, "/invoice-numbers", NewKey(), NumberConfirmation{next}, &d)
	return d, err
}
