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
	Help: "Address and logo on statements: ours is named default, a reseller's like its account",
	New:  func(id string) core.Record { return &Letterhead{ID: id} },
}

var logoText = schema.Text(MaxLogo / 3 * 4)

// Subject implements [core.Record].
func (l *Letterhead) Subject() core.Subject {
	return core.Subject{Kind: core.SubjectLetterhead, ID: l.ID}
}

// Describe implements [core.Record].
func (l *Letterhead) Describe(d *schema.Description) {
	d.Group("who")
	schema.Add(d, 1, "name", &l.Name, core.ShortText, "Name of the company").Required()
	schema.Add(d, 2, "address", &l.Address, core.LongText, "Postal address, with semicolons between its lines").Common()
	schema.Add(d, 3, "footer", &l.Footer, core.LongText, "Text at the foot of each page, such as tax number and bank account").Common()
	schema.Add(d, 4, "logo", &l.Logo, logoText, "A PNG or JPEG file in base64").Bulky()
}

// Fields implements [core.Encodable].
func (l *Letterhead) Fields(c *wire.Codec) {
	core.WireName(c, &l.ID)
	schema.Wire(c, l)
	c.Extra().End()
}

func (s *State) admitLetterhead(_ *core.Tx, l, _ *Letterhead) core.Outcome {
	if a := s.ledger.FindAccount(l.ID); l.ID != DefaultLetterhead && (a == nil || !a.IsAgent) {
		return core.Invalidf("id", "%q is neither %s nor the account of an agent", l.ID, DefaultLetterhead)
	}
	return core.Outcome{}
}

// LetterheadFor returns the letterhead of the operator or reseller that sells to account a. For a reseller without a
// letterhead, it returns the name and address of the reseller's account, because the reseller's customers do not know
// the operator.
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
