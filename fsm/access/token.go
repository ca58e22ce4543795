package access

import (
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// Token is the record of an API token. The secret itself is never stored.
type Token struct {
	ID       string
	Name     string
	Hash     [32]byte // SHA-256 of the secret
	Role     string   // such as viewer, operator, billing, routing or admin
	Expires  core.Time
	Created  core.Time
	Agent    string        // for RoleAgent: the reseller whose branch it is limited to
	Scopes   []string      // parts of the API that it may use within its role; empty means all
	Networks []core.Prefix // allowed source networks; empty means any
}

// maxScopes limits the number of scopes of a token, because each request checks all of them.
const maxScopes = 64

var (
	tokenRole   = schema.OneOf(slices.Concat(staffRoles, []string{RoleAgent})...)
	tokenScopes = schema.List(core.ShortText, maxScopes)
	tokenHash   = schema.Secret(func(c *wire.Codec, v *[32]byte) { c.Fixed(v[:]) }, func(v *[32]byte) bool { return *v != [32]byte{} })
)

// TokenEntity describes the token as an entity.
var TokenEntity = core.Entity{
	Kind: core.SubjectToken, Key: "id",
	Help: "What a program shows to use the API",
	New:  func(id string) core.Record { return &Token{ID: id} },
}

// Subject implements [core.Record].
func (t *Token) Subject() core.Subject { return core.Subject{Kind: core.SubjectToken, ID: t.ID} }

// Describe implements [core.Record].
func (t *Token) Describe(d *schema.Description) {
	schema.Add(d, 1, "name", &t.Name, core.ShortText, "Name in the ledger and the audit trail")
	schema.Add(d, 2, "role", &t.Role, tokenRole, "What it may do").Required()
	schema.Add(d, 3, "expires", &t.Expires, core.PointInTime, "It is refused from then on").Default("never")
	schema.Add(d, 4, "secret", &t.Hash, tokenHash, "Shown once, when the token is made")
	schema.Add(d, 5, "agent", &t.Agent, core.AccountRef, "With the role agent: whose branch it sees and changes")
	schema.Add(d, 6, "scopes", &t.Scopes, tokenScopes, "The only collections and operations that it may use")
	schema.Add(d, 7, "networks", &t.Networks, core.NetworkList, "The only addresses that it may be used from")
}

// Fields implements [core.Encodable].
func (t *Token) Fields(c *wire.Codec) {
	core.WireName(c, &t.ID)
	schema.Wire(c, t)
	wire.Int(c, &t.Created)
	c.Extra().End()
}

// UsableFrom reports whether the token may be used from an address.
func (t *Token) UsableFrom(a core.Addr) bool {
	return len(t.Networks) == 0 || core.AnyContains(t.Networks, a)
}

func (s *State) admitToken(_ *core.Tx, t, old *Token) core.Outcome {
	if a := s.ledger.FindAccount(t.Agent); (t.Role == RoleAgent) != (a != nil) || a != nil && !a.IsAgent {
		return core.Invalidf("agent", "the role agent needs an account that is one, and no other role is limited to one")
	}
	if old == nil {
		t.Created = s.env.Now
	}
	return core.Outcome{}
}

// Token returns a token's record.
func (s *State) Token(id string) (Token, bool) { return table.Copy(s.tokens, id) }

// Tokens returns up to limit tokens whose IDs sort after the given ID, in ID order.
func (s *State) Tokens(after string, limit int) []Token { return table.Page(s.tokens, after, limit) }
