package exports

import (
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// Letterhead holds the seller's details that are printed on statements.
type Letterhead struct {
	ID      string // DefaultLetterhead or a reseller's account ID
	Name    string
	Address string
	Footer  string
	Logo    string // base64-encoded image
}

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

var logoText = schema.Text(MaxLogo / 3 * 4).Formatted("image")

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
}

// Fields implements [core.Encodable].
func (l *Letterhead) Fields(c *wire.Codec) {
	core.WireName(c, &l.ID)
	schema.Wire(c, l)
	c.Extra().End()
}

func (s *State) admitLetterhead(_ *core.Tx, l, _ *Letterhead) core.Outcome {
	if a := s.ledger.FindAccount(l.ID); l.ID != DefaultLetterhead && (a == nil || !a.IsAgent) {
		return core.Invalidf("id", "%q must be %s or the name of a reseller account", l.ID, DefaultLetterhead)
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
	return Letterhead{Name: seller.Name, Address: seller.Address}
}
