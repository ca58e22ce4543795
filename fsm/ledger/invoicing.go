package ledger

import (
	"time"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/schema"
)

// Invoicing holds a customer's settings for invoices. Package invoices applies them.
type Invoicing struct {
	Period        InvoicePeriod
	Itemised      bool
	ReverseCharge bool
	PaymentDays   uint16 // 0: DefaultPaymentDays
	LockDays      uint16 // 0: never lock
	TaxID         string
	TaxNote       string
	NetWith       string // the carrier account of the same partner
}

// DefaultPaymentDays is the number of days from the date of an invoice to its due date, unless the account sets another.
const DefaultPaymentDays = 14

// InvoicePeriod says how often a customer's invoices are issued.
type InvoicePeriod uint8

// The billing periods of invoices.
const (
	InvoiceManually    InvoicePeriod = iota
	InvoiceWeekly                    // Monday to Sunday
	InvoiceHalfMonthly               // the 1st to the 15th, and the 16th to the end of the month
	InvoiceMonthly
)

var (
	invoicePeriod = schema.Enum[InvoicePeriod]("manual", "week", "half-month", "month").
			Captioned("Only on request", "Every week", "Twice a month", "Every month")
	// InvoiceDays is the setting type for a number of days after the date or the due date of an invoice.
	InvoiceDays = schema.Integer[uint16]("days", 0, 365)
)

func (v *Invoicing) describe(d *schema.Description) {
	d.Group("invoice settings")
	schema.Add(d, 240, "invoice_period", &v.Period, invoicePeriod,
		"Issue an invoice at the end of each period, at midnight in the account's time zone. Weeks end on Sunday, and "+
			"the first half of a month ends on the 15th").
		Label("Billing period").For("customer").Basic()
	schema.Add(d, 241, "payment_days", &v.PaymentDays, InvoiceDays,
		"An invoice is due this many days after its date").
		Label("Days to pay").Default("14").For("customer")
	schema.Add(d, 242, "lock_overdue", &v.LockDays, InvoiceDays,
		"Reject the account's calls while an invoice is overdue by this many days or more. Emergency calls and the portal still work").
		Label("Lock when overdue").Default("never").For("customer")
	schema.Add(d, 243, "itemised", &v.Itemised, schema.Bool,
		"Give each destination and each recurring fee its own line on invoices. This applies to charges that are booked from now on").
		Label("Itemise invoices").For("customer")
	schema.Add(d, 244, "tax_id", &v.TaxID, core.ShortText,
		"The VAT identification number or other tax number, as printed on invoices").
		Label("VAT or tax number").Example("DE123456789").For("customer")
	schema.Add(d, 245, "reverse_charge", &v.ReverseCharge, schema.Bool,
		"Print \"Reverse charge\" on invoices, because the customer accounts for the VAT. The account needs a tax number and must have no tax rates").
		Label("Reverse charge").For("customer")
	schema.Add(d, 246, "tax_note", &v.TaxNote, core.LongText,
		"Printed on invoices, for example to name the law that exempts the customer from tax").
		Label("Tax note on invoices").For("customer")
	schema.Add(d, 247, "net_with", &v.NetWith, core.AccountRef,
		"The carrier account of the same partner. What we owe that carrier is deducted from each invoice").
		Label("Net with carrier").For("customer").Naming("carrier")
}

// admitInvoicing validates the invoice settings of an account.
func (s *State) admitInvoicing(a *Account) core.Outcome {
	switch v := &a.Invoicing; {
	case a.Type != Customer && v.Period != InvoiceManually:
		return core.Invalidf("invoice_period", "applies only to customers, because a carrier sends its own invoices")
	case v.ReverseCharge && v.TaxID == "":
		return core.Invalidf("tax_id", "is required for reverse charge, because the invoice must show the customer's VAT number")
	case v.ReverseCharge && len(a.Taxes) > 0:
		return core.Invalidf("taxes", "must be empty for reverse charge, because the customer accounts for the VAT")
	case v.NetWith == "":
	case a.Type != Customer || s.SellerOf(a) != "":
		return core.Invalidf("net_with", "applies only to customers that buy directly from the provider")
	case v.NetWith == a.ID || !a.netsWith(s.accounts.Get(v.NetWith)):
		return core.Invalidf("net_with", "%q must be a carrier account in %s", v.NetWith, a.Currency)
	}
	return core.Outcome{}
}

// netsWith reports whether the invoices of customer a can be set off against the balance of the other account.
func (a *Account) netsWith(carrier *Account) bool {
	return carrier != nil && carrier.Type == Carrier && carrier.Currency == a.Currency
}

// CallSale holds the details of a call that an invoice shows.
type CallSale struct {
	Tax         billing.Percent
	Destination string
	Billed      time.Duration
}

// ForCall returns the Book with the details that the buyer's invoice needs about a call.
func (b Book) ForCall(sale CallSale) Book {
	b.sale = sale
	return b
}

// Booking is one side of a transfer, as the customer's invoice sees it.
type Booking struct {
	Transfer uint64 // the sequence number
	Kind     TransferKind
	Charge   billing.Amount // taken from the customer's balance; negative for a credit
	Memo     string
	Call     CallSale // zero unless the transfer is for a call
}

// reportBooking passes one side of a transfer to the invoices if that side is a customer.
func (s *State) reportBooking(tx *core.Tx, t *Transfer, side *Book, charge billing.Amount) {
	if a := side.account; a != nil && a.Type == Customer {
		s.invoices.Booked(tx, a, Booking{t.Seq, t.Kind, charge, t.Memo, side.sale})
	}
}

// PayCommission pays t.Amount to a reseller on commission, from the revenue of the given seller. The commission is a
// share of a call's fee, which the account payer was charged at the given tax rate. A credit note for that fee reverses
// the commission. A negative amount is collected as in [State.Collect], which also describes the result.
func (s *State) PayCommission(tx *core.Tx, reseller *Account, t Transfer, seller, payer string, tax billing.Percent) bool {
	t.Amount = -t.Amount
	if !s.Collect(tx, reseller, t, s.HouseBook(tx, seller, HouseRevenue, t.Currency)) {
		return false
	}
	if a := s.accounts.Get(payer); t.Amount != 0 && a != nil && a.Type == Customer && a.Currency == t.Currency {
		s.invoices.Earned(tx, a, reseller.ID, Booking{Transfer: s.env.Head.Transfers, Charge: -t.Amount, Call: CallSale{Tax: tax}})
	}
	return true
}
