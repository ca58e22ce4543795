package invoices

import (
	"slices"
	"time"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/table"
)

// MaxNumber is the maximum length of a document's number in bytes.
const MaxNumber = 128

// maxLines is the maximum number of lines of a document. Only an account that has used more than a hundred different
// tax rates since its last invoice can reach it.
const maxLines = 1500

// Document is an invoice or a credit note. Its content never changes after it is issued, and its amounts are multiples
// of the currency's minor unit. The amounts of a credit note are negative.
type Document struct {
	ID       uint64 // consecutive over all series, starting at 1
	Number   string // such as "INV-2027-000001"
	At       core.Time
	Account  string
	Reseller string // the reseller that issued the document; empty: the switch's operator
	Currency string
	Language string
	// Date and Due are days since 1970 in the system time zone. First and Last are the first and the last day of the
	// billed period in the customer's time zone. A credit note has no due date.
	Date, Due, First, Last int32
	Seller, Buyer          Party
	Footer                 string
	PaymentDetails         string
	TaxNote                string
	ReverseCharge          bool
	Lines                  []Row
	Totals                 []Total // one for each tax rate
	// TaxCurrency is set if the seller accounts for tax in another currency. ExchangeRate is the value of one unit of
	// Currency in TaxCurrency.
	TaxCurrency  string
	ExchangeRate billing.Price
	Rounding     billing.Amount // the total minus the exact charges; booked with the invoice
	Corrects     string         // for a credit note: the number of the invoice
	Reason       string         // for a credit note: why it was issued
	// Prepaid and Netted are the parts of the total that earlier payments and the partner's carrier balance settled when
	// the invoice was issued. CarrierBalance is what we still owed the partner after that.
	Prepaid, Netted, CarrierBalance billing.Amount
	Transfers                       ledger.Span // the range that contains the transfers behind an invoice
	Commissions                     []Commission
	// Until is when the billed period of an invoice ends. It is 0 before [core.LevelCustomerCDRs].
	Until core.Time
	// Refunds marks a credit note whose charges are not invoiced again. It is false before [core.LevelCustomerCDRs].
	Refunds bool

	// The following fields record what has happened since the document was issued.
	Settlements []Settlement
	Credited    []Total // what credit notes have taken back from each of Totals; empty: nothing
	Reminders   uint16  // number of reminders that have fallen due
	Mails       uint32  // number of mails that have been queued
	Mailed      core.Time
	MailError   string // why sending the latest mail was abandoned

	Branch string // the tenant when the record was created; see [core.Shares]
}

// Party is the seller or the buyer, as named on a document.
type Party struct{ Name, Address, TaxID string }

// Row is one line of a document.
type Row struct {
	Item   Item
	Label  string // a destination or a fee; empty: all other charges of this kind
	Rate   billing.Percent
	Count  uint64        // number of calls or fees
	Billed time.Duration // billed talk time
	Price  billing.Price // exact average price of a minute, or of one fee if Billed is zero
	Net    billing.Amount
}

// Total is the sum of the lines that are taxed in the same way.
type Total struct {
	Untaxed  bool // the lines are outside the scope of tax, such as bonus credit
	Rate     billing.Percent
	Net, Tax billing.Amount
}

// Settlement is an amount that has reduced the open amount of an invoice.
type Settlement struct {
	By        Means
	Reference uint64 // the number of the payment or the ID of the credit note; 0: none, or several
	At        core.Time
	Amount    billing.Amount
}

// Means says how a part of an invoice was settled.
type Means uint8

// The means of settling an invoice.
const (
	ByPayment    Means = iota
	ByBalance          // money that the customer had paid or been credited earlier
	ByCreditNote       // a credit note for this invoice
	ByNetting          // what we owed the partner as a carrier
)

// String returns the name of the means, such as "payment".
func (m Means) String() string {
	return core.EnumName([]string{"payment", "balance", "credit-note", "netting"}, int(m))
}

// IsCreditNote reports whether the document is a credit note.
func (d *Document) IsCreditNote() bool { return d.Corrects != "" }

// Sum returns the net amount and the tax of all totals.
func Sum(totals []Total) (net, tax billing.Amount) {
	for _, t := range totals {
		net, tax = net+t.Net, tax+t.Tax
	}
	return net, tax
}

func gross(totals []Total) billing.Amount {
	net, tax := Sum(totals)
	return net + tax
}

// Total returns the total of the document, including tax.
func (d *Document) Total() billing.Amount { return gross(d.Totals) }

// Open returns the amount that the customer still has to pay. It is never negative. The total of a credit note, and a
// negative total of an invoice, go to the customer's unallocated money instead.
func (d *Document) Open() billing.Amount {
	if d.IsCreditNote() {
		return 0
	}
	open := max(d.Total(), 0)
	for _, by := range d.Settlements {
		open -= by.Amount
	}
	return open
}

// Cancelled reports whether credit notes have taken back the whole invoice.
func (d *Document) Cancelled() bool { return len(d.Credited) > 0 && slices.Equal(d.Credited, d.Totals) }

func (d *Document) itemised() (n int) {
	for i := range d.Lines {
		if d.Lines[i].Label != "" {
			n++
		}
	}
	return n
}

// Numbered returns the invoice or credit note with the given number, such as "INV-2027-000001".
func (s *State) Numbered(number string) (Document, bool) { return s.Document(s.ix.numbers[number]) }

// Document returns the invoice or credit note with the given ID.
func (s *State) Document(id uint64) (Document, bool) { return table.Copy(s.documents, id) }

// Each calls f for the documents of an account, newest first, until f returns false. An empty account selects all
// documents. If before is not 0, only documents with a lower ID are visited. f must not keep or change the document.
func (s *State) Each(account string, before uint64, f func(*Document) bool) {
	if before == 0 {
		before = s.ix.newest + 1
	}
	if account == "" {
		table.Ranked(s.documents).Above(&before, func(id uint64) bool { return f(s.documents.Get(id)) })
		return
	}
	for _, id := range slices.Backward(s.ix.byAccount[account]) {
		if id < before && !f(s.documents.Get(id)) {
			return
		}
	}
}

// OpenAmount returns the sum of the open amounts of an account's invoices.
func (s *State) OpenAmount(account string) (sum billing.Amount) {
	if c := s.customers.Get(account); c != nil {
		for _, id := range c.Open {
			sum = sum.Plus(s.documents.Get(id).Open())
		}
	}
	return sum
}

// Counts returns three counts: the documents that were ever issued, the mails that wait to be sent, and the customers
// whose scheduled invoice could not be issued.
func (s *State) Counts() (issued uint64, mails, failing int) {
	return s.ix.newest, s.mails.Len(), len(s.ix.failing)
}

// Current reports whether a document belongs to the account as it is now. This is false if the account has since been
// deleted, or has changed its seller, type or currency. Such a document can only be read.
func (s *State) Current(d *Document) bool {
	c := s.customers.Get(d.Account)
	return c != nil && d.ID >= c.Since
}

// find returns a document of an account, if it is [State.Current].
func (s *State) find(account, number string) (*Document, core.Outcome) {
	d := s.documents.Get(s.ix.numbers[number])
	switch {
	case d == nil || d.Account != account:
		return nil, core.Reject(core.NotFound, "invoice "+number+" not found")
	case !s.Current(d):
		return nil, core.Reject(core.Conflict, "invoice "+number+" can only be read, because its account has since been deleted or has changed its seller or currency")
	}
	return d, core.Outcome{}
}
