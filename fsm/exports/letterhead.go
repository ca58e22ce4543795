package exports

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm/alarms"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// Letterhead holds the seller's details that are printed on statements and invoices.
type Letterhead struct {
	ID      string // DefaultLetterhead or a reseller's account ID
	Name    string
	Address string
	Footer  string
	Logo    string // base64-encoded image

	TaxID          string
	TaxCurrency    string
	PaymentDetails string
	InvoicePrefix  string
	CreditPrefix   string
	Channel        string
	ReminderDays   []uint16
}

// The prefixes of the numbers of invoices and credit notes. YearMark in a prefix stands for the year of issue.
const (
	DefaultInvoicePrefix = "INV-" + YearMark + "-"
	DefaultCreditPrefix  = "CN-" + YearMark + "-"
	YearMark             = "{year}"
)

// DefaultLetterhead is the ID of the operator's own letterhead.
const DefaultLetterhead = "default"

const (
	maxLetterheads = 500
	// MaxLogo is the maximum size of a logo in bytes.
	MaxLogo = 96 << 10
)

// LetterheadEntity describes the letterhead as an entity.
var LetterheadEntity = core.Entity{
	Kind: core.SubjectLetterhead, Path: "/letterheads", Key: "id",
	Help: "A letterhead holds the address and logo for statements. Give your own letterhead the ID default. A " +
		"reseller's letterhead has the ID of the reseller's account",
	New: func(id string) core.Record { return &Letterhead{ID: id} },
}

var (
	logoText     = schema.Text(MaxLogo / 3 * 4).Formatted("image")
	numberPrefix = schema.Text(24).Checked(validPrefix)
	reminderDays = schema.List(ledger.InvoiceDays, 8).Normalised(func(days []uint16) ([]uint16, error) {
		if slices.Contains(days, 0) {
			return nil, errors.New("a reminder can be sent one day after the due date at the earliest")
		}
		return slices.Compact(slices.Sorted(slices.Values(days))), nil
	})
)

// validPrefix checks the prefix of document numbers. Its rules keep two series from producing the same number.
func validPrefix(prefix string) error {
	p := strings.ReplaceAll(prefix, YearMark, "2000")
	if !core.IsName(p) || strings.Contains(p, ".") || strings.TrimRight(p, "0123456789") != p {
		return fmt.Errorf("%q may contain only letters, digits, - and _ and the text %s, and must not end in a digit or in %[2]s", prefix, YearMark)
	}
	return nil
}

// Subject implements [core.Record].
func (l *Letterhead) Subject() core.Subject {
	return core.Subject{Kind: core.SubjectLetterhead, ID: l.ID}
}

// Describe implements [core.Record].
func (l *Letterhead) Describe(d *schema.Description) {
	d.Group("company details")
	schema.Add(d, 1, "name", &l.Name, core.ShortText,
		"Printed as the sender of statements").
		Label("Company name").Required()
	schema.Add(d, 2, "address", &l.Address, core.LongText,
		"Printed on statements. Separate the lines with semicolons").
		Label("Postal address").Example("1 High Street; London").Basic()
	schema.Add(d, 3, "footer", &l.Footer, core.LongText,
		"Printed at the bottom of each page, for example your tax number and bank account").
		Label("Page footer").Basic()
	schema.Add(d, 4, "logo", &l.Logo, logoText,
		"A PNG or JPEG image that is printed on statements. The API takes it in base64").
		Label("Company logo").Bulky()
	d.Group("invoice settings")
	schema.Add(d, 240, "tax_id", &l.TaxID, core.ShortText,
		"The VAT identification number or other tax number, as printed on invoices").
		Label("VAT or tax number").Example("DE123456789").Basic()
	schema.Add(d, 241, "payment_details", &l.PaymentDetails, core.LongText,
		"Printed on invoices that have an amount to pay. Separate the lines with semicolons").
		Label("How to pay").Example("IBAN DE02 1203 0000 0000 2020 51").Basic()
	schema.Add(d, 242, "invoice_prefix", &l.InvoicePrefix, numberPrefix,
		"Invoice numbers consist of this prefix and a counter. Each prefix has its own counter, and {year} stands for the year of issue").
		Label("Prefix of invoice numbers").Example("RE-{year}-").Default(DefaultInvoicePrefix)
	schema.Add(d, 243, "credit_prefix", &l.CreditPrefix, numberPrefix,
		"The prefix of the numbers of credit notes. If it equals the prefix of invoice numbers, both share one counter").
		Label("Prefix of credit notes").Example("GS-{year}-").Default(DefaultCreditPrefix)
	schema.Add(d, 244, "channel", &l.Channel, alarms.ChannelRef,
		"Mail invoices, credit notes and reminders through this channel, to the email addresses of each account").
		Label("Mail channel").Naming("mail").Default("send no mail").Basic()
	schema.Add(d, 245, "reminder_days", &l.ReminderDays, reminderDays,
		"Mail a reminder when an invoice has been overdue for each of these numbers of days").
		Label("Reminder days").Example("3,10,20").Default("no reminders")
	schema.Add(d, 246, "tax_currency", &l.TaxCurrency, core.CurrencyCode,
		"The currency in which you account for tax. An invoice in another currency also shows its tax in this currency, at the exchange rate of its date").
		Label("Currency for tax").Example("EUR").Default("the currency of each invoice")
}

// Fields implements [core.Encodable].
func (l *Letterhead) Fields(c *wire.Codec) {
	core.WireName(c, &l.ID)
	schema.Wire(c, l)
	c.Extra().End()
}

func (s *State) admitLetterhead(_ *core.Tx, l, _ *Letterhead) core.Outcome {
	if a := s.ledger.FindAccount(l.ID); l.ID != DefaultLetterhead && (a == nil || !a.IsReseller) {
		return core.Invalidf("id", "%q must be %s or the name of a reseller account", l.ID, DefaultLetterhead)
	}
	if c, _ := s.alarms.Channel(l.Channel); l.Channel != "" && !c.IsMail() {
		return core.Invalidf("channel", "%q is not a mail channel", l.Channel)
	}
	return core.Outcome{}
}

// LetterheadFor returns the letterhead of the given account's seller, which is a reseller or the switch's operator. If
// a reseller has no letterhead, the result holds the reseller's name and address. The operator's letterhead is not used
// in that case, because the reseller's customers do not know the operator.
func (s *State) LetterheadFor(a *ledger.Account) Letterhead {
	seller := s.ledger.FindAccount(s.ledger.SellerOf(a))
	if seller == nil {
		l, _ := table.Copy(s.letterheads, DefaultLetterhead)
		return l
	}
	if l, ok := table.Copy(s.letterheads, seller.ID); ok {
		return l
	}
	return Letterhead{Name: seller.Name, Address: seller.Address, TaxID: seller.Invoicing.TaxID}
}
