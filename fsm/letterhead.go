package fsm

import (
	"tandem/cluster/wire"
	"tandem/fsm/schema"
)

// Letterhead holds the seller's details that are printed on statements.
type Letterhead struct {
	ID      string // DefaultLetterhead or a reseller's account ID
	Name    string
	Address string
	Footer  string
	Logo    string // base64
}

// DefaultLetterhead is the ID of the operator's own letterhead.
const DefaultLetterhead = "default"

const (
	maxLetterheads = 500
	// MaxLogo is the maximum size of a logo in bytes.
	MaxLogo = 96 << 10
)

var letterheadEntity = Entity{
	Kind: SubjectLetterhead, Name: "letterhead", Path: "/letterheads", Key: "id",
	Help:  "Address and logo on statements: ours is named default, a reseller's like its account",
	store: storeOf(maxLetterheads, validName, func(s *State) table[string, Letterhead] { return s.letterheads }),
}

var (
	logoText          = schema.Text(MaxLogo / 3 * 4)
	statementLanguage = schema.OneOf("en", "de", "es", "fr", "ru", "zh")
)

// Subject implements [Record].
func (l *Letterhead) Subject() Subject { return Subject{SubjectLetterhead, l.ID} }

func (l *Letterhead) key() *string { return &l.ID }

// Describe implements [Record].
func (l *Letterhead) Describe(d *schema.Description) {
	d.Group("who")
	schema.Add(d, 1, "name", &l.Name, shortText, "Name of the company").Required()
	schema.Add(d, 2, "address", &l.Address, longText, "Postal address, with semicolons between its lines").Common()
	schema.Add(d, 3, "footer", &l.Footer, longText, "Text at the foot of each page, such as tax number and bank account").Common()
	schema.Add(d, 4, "logo", &l.Logo, logoText, "A PNG or JPEG file in base64").Bulky()
}

func (l *Letterhead) fields(c *wire.Codec) {
	name(c, &l.ID)
	schema.Wire(c, l)
	c.Extra().End()
}

func (l *Letterhead) admit(s *State, _ *Letterhead) Result {
	if a := s.accounts.get(l.ID); l.ID != DefaultLetterhead && (a == nil || !a.IsAgent) {
		return invalid("id", "%q is neither %s nor the account of an agent", l.ID, DefaultLetterhead)
	}
	return Result{}
}

// LetterheadFor returns the letterhead of the operator or reseller that sells to account a. For a reseller without a
// letterhead, it returns the name and address of the reseller's account, because the reseller's customers do not know
// the operator.
func (s *State) LetterheadFor(a *Account) Letterhead {
	seller := s.accounts.get(s.sellerOf(a))
	if seller == nil {
		l, _ := one(s.letterheads, DefaultLetterhead)
		return l
	}
	if l, ok := one(s.letterheads, seller.ID); ok {
		return l
	}
	return Letterhead{Name: seller.Name, Address: seller.Address}
}
