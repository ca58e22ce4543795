package fsm

import (
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/schema"
)

// Token is the record of an API token. The secret itself is never stored.
type Token struct {
	ID       string
	Name     string
	Hash     [32]byte // SHA-256 of the secret
	Role     string   // such as viewer, operator, billing, routing or admin
	Expires  Time
	Created  Time
	Agent    string   // for RoleAgent: the reseller whose branch it is limited to
	Scopes   []string // parts of the API that it may use within its role; empty means all
	Networks []Prefix // allowed source networks; empty means any
}

// maxScopes limits the number of scopes of a token, because each request checks all of them.
const maxScopes = 64

var (
	tokenRole   = schema.OneOf(slices.Concat(staffRoles, []string{RoleAgent})...)
	tokenScopes = schema.List(shortText, maxScopes)
	tokenHash   = schema.Secret(func(c *wire.Codec, v *[32]byte) { c.Fixed(v[:]) }, func(v *[32]byte) bool { return *v != [32]byte{} })
)

var tokenEntity = Entity{
	Kind: SubjectToken, Name: "token", Key: "id",
	Help:  "What a program shows to use the API",
	store: storeOf(maxTokens, validName, func(s *State) table[string, Token] { return s.tokens }),
}

// Subject implements [Record].
func (t *Token) Subject() Subject { return Subject{SubjectToken, t.ID} }

func (t *Token) key() *string { return &t.ID }

// Describe implements [Record].
func (t *Token) Describe(d *schema.Description) {
	schema.Add(d, 1, "name", &t.Name, shortText, "Name in the ledger and the audit trail")
	schema.Add(d, 2, "role", &t.Role, tokenRole, "What it may do").Required()
	schema.Add(d, 3, "expires", &t.Expires, pointInTime, "It is refused from then on").Default("never")
	schema.Add(d, 4, "secret", &t.Hash, tokenHash, "Shown once, when the token is made")
	schema.Add(d, 5, "agent", &t.Agent, accountRef, "With the role agent: whose branch it sees and changes")
	schema.Add(d, 6, "scopes", &t.Scopes, tokenScopes, "The only collections and operations that it may use")
	schema.Add(d, 7, "networks", &t.Networks, networkList, "The only addresses that it may be used from")
}

func (t *Token) fields(c *wire.Codec) {
	name(c, &t.ID)
	schema.Wire(c, t)
	wire.Int(c, &t.Created)
	c.Extra().End()
}

// UsableFrom reports whether the token may be used from an address.
func (t *Token) UsableFrom(a Addr) bool { return len(t.Networks) == 0 || contains(t.Networks, a) }

func (t *Token) admit(s *State, old *Token) Result {
	if a := s.accounts.get(t.Agent); (t.Role == RoleAgent) != (a != nil) || a != nil && !a.IsAgent {
		return invalid("agent", "the role agent needs an account that is one, and no other role is limited to one")
	}
	if old == nil {
		t.Created = s.now
	}
	return Result{}
}
