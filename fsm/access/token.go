package access

import (
	"cmp"
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// Token is the record of an API token. The secret itself is never stored.
type Token struct {
	ID          string
	Name        string
	Hash        [32]byte // SHA-256 of the secret
	Role        string   // such as viewer, operator, billing, routing or admin
	Expires     core.Time
	Created     core.Time
	Reseller    string        // for RoleReseller: the reseller to whose accounts the token is limited
	Scopes      []string      // parts of the API that the token may use within its role; empty means all
	Networks    []core.Prefix // allowed source networks; empty means any
	MayListen   bool
	MayCall     bool
	HideNumbers bool
	Account     string // for RolePortal: the account to which the token is limited
}

// maxScopes limits the number of scopes of a token, because each request checks all of them.
const maxScopes = 64

var (
	tokenRole   = schema.Extended(slices.Concat(staffRoles, []string{RoleReseller}), RolePortal)
	tokenScopes = schema.List(core.ShortText, maxScopes)
	tokenHash   = schema.Secret(func(c *wire.Codec, v *[32]byte) { c.Fixed(v[:]) }, func(v *[32]byte) bool { return *v != [32]byte{} })
)

// TokenEntity describes the token as an entity.
var TokenEntity = core.Entity{
	Kind: core.SubjectToken, Key: "id",
	Help: "An API token lets a program use the API",
	New:  func(id string) core.Record { return &Token{ID: id} },
}

// Subject implements [core.Record].
func (t *Token) Subject() core.Subject { return core.Subject{Kind: core.SubjectToken, ID: t.ID} }

// Describe implements [core.Record].
func (t *Token) Describe(d *schema.Description) {
	schema.Add(d, 1, "name", &t.Name, core.ShortText,
		"The name under which the ledger and the audit trail record this token's changes").
		Label("Display name")
	schema.Add(d, 2, "role", &t.Role, tokenRole,
		"The role decides which operations the token may use").
		Label("Access role").Required()
	schema.Add(d, 3, "expires", &t.Expires, core.PointInTime,
		"The token is rejected after this time").
		Label("Expiry time").Example("2030-01-01").Default("never")
	schema.Add(d, 4, "secret", &t.Hash, tokenHash,
		"Displayed only once, when the token is created").
		Label("Token secret")
	schema.Add(d, 5, "reseller", &t.Reseller, core.AccountRef,
		"The reseller whose customers the token may see and change. Only for tokens with the reseller role").
		Label("Reseller account").Naming("reseller")
	schema.Add(d, 6, "scopes", &t.Scopes, tokenScopes,
		"Limit the token to parts of the API. Each entry is the first part of an API path, such as \"calls\", or "+
			"the ID of one operation, such as \"get-account\". For read-only access to a path, add \":read\", as in "+
			"\"cdrs:read\"").
		Label("Allowed scopes").Example("accounts,cdrs").Default("all that the role allows")
	schema.Add(d, 7, "networks", &t.Networks, core.NetworkList,
		"Accept the token only from these addresses or networks").
		Label("Allowed IP addresses").Example("203.0.113.0/24").Default("any address")
	describeListening(d, &t.MayListen)
	describeHiding(d, &t.HideNumbers)
	describeCalling(d, &t.MayCall)
	schema.Add(d, 210, "account", &t.Account, core.AccountRef,
		"The customer or carrier whose own data the token may use. Only for tokens with the portal role").
		Label("Own account")
}

// Tenant returns the account to which the token is limited, or "" for a token of the staff.
func (t *Token) Tenant() string { return cmp.Or(t.Account, t.Reseller) }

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
	if a := s.ledger.FindAccount(t.Reseller); (t.Role == RoleReseller) != (a != nil) || a != nil && !a.IsReseller {
		return core.Invalidf("reseller", "a token with the role reseller needs a reseller account, and tokens with other roles cannot have one")
	}
	if (t.Role == RolePortal) != (t.Account != "") {
		return core.Invalidf("account", "a token with the role portal needs an account, and tokens with other roles cannot have one")
	}
	if old == nil {
		t.Created = s.env.Now
	}
	return core.CheckLevel(t, s.env.Head.Level)
}

// Token returns a token's record.
func (s *State) Token(id string) (Token, bool) { return table.Copy(s.tokens, id) }

// Tokens returns up to limit tokens whose IDs sort after the given ID, in ID order.
func (s *State) Tokens(after string, limit int) []Token { return table.Page(s.tokens, after, limit) }
