package access

import (
	"fmt"
	"slices"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// Limits on identity providers.
const (
	maxIdentityProviders = 8
	maxGroupRoles        = 64
	maxConsoleURLs       = 16
	maxExtraScopes       = 16
)

// IdentityProvider is an OpenID Connect provider through which staff members sign in.
type IdentityProvider struct {
	ID           string
	Name         string
	Issuer       string // must equal the claim "iss" (OpenID Connect Core 1.0, section 2)
	ClientID     string
	ClientSecret string   // encrypted; empty for a public client
	ConsoleURLs  []string // the redirect URIs
	Groups       []GroupRole
	Disabled     bool
	UserClaim    string // empty: "email"
	GroupsClaim  string // empty: "groups"
	Scopes       []string
}

// GroupRole gives a role to the members of one of the identity provider's groups.
type GroupRole struct {
	Group      string
	Role       string
	CustomRole string // for RoleCustom: the ID of the [Role]
}

// IdentityProviderEntity describes the identity provider as an entity.
var IdentityProviderEntity = core.Entity{
	Kind: core.SubjectIdentityProvider, Path: "/identity-providers", Key: "id",
	Help: "An identity provider lets your staff sign in to the console with single sign-on (OpenID Connect)",
	New:  func(id string) core.Record { return &IdentityProvider{ID: id} },
}

var (
	identityProviderRef = schema.Ref("identity provider")
	groupRoleName       = schema.OneOf(slices.Concat(staffRoles, []string{RoleCustom})...)
	groupRoleList       = schema.List(schema.Object("GroupRole", ":", 2, describeGroupRole), maxGroupRoles).Checked(checkGroupRoles)
	consoleURLList      = schema.List(core.LongText.Checked(checkConsoleURL), maxConsoleURLs)
	extraScopeList      = schema.List(core.LongText, maxExtraScopes)
)

// Subject implements [core.Record].
func (p *IdentityProvider) Subject() core.Subject {
	return core.Subject{Kind: core.SubjectIdentityProvider, ID: p.ID}
}

// Describe implements [core.Record].
func (p *IdentityProvider) Describe(d *schema.Description) {
	d.Group("connection to the provider")
	schema.Add(d, 1, "name", &p.Name, core.ShortText,
		"The sign-in screen shows this name on the provider's button").
		Label("Display name").Example("Company login").Default("the provider's ID").Basic()
	schema.Add(d, 2, "issuer", &p.Issuer, core.SecureURL,
		"The provider's issuer URL, without /.well-known/openid-configuration").
		Label("Issuer URL").Example("https://login.example.com/realms/staff").Required()
	schema.Add(d, 3, "client_id", &p.ClientID, core.LongText,
		"The ID under which Tandem is registered at the provider").
		Label("OpenID client ID").Example("tandem").Required()
	schema.Add(d, 4, "client_secret", &p.ClientSecret, core.SealedText,
		"The secret that the provider has issued for Tandem, if any. It cannot be displayed after it is saved").
		Label("OpenID client secret").Basic()
	schema.Add(d, 5, "console_urls", &p.ConsoleURLs, consoleURLList,
		"The addresses at which your staff open the console. Register exactly these addresses as redirect URIs at the provider").
		Label("Addresses of the console").Example("https://switch.example.com:8443/").Required()
	schema.Add(d, 6, "groups", &p.Groups, groupRoleList,
		"At each sign-in, the user gets the role of the first listed group to which the user belongs. Other people cannot sign in").
		Label("Groups and their roles").Example("voice-admins:admin,noc:operator").Required()
	schema.Add(d, 7, "disabled", &p.Disabled, schema.Bool,
		"Sign out the provider's users, and stop offering the provider on the sign-in screen").
		Label("Provider is disabled").Basic()
	d.Group("claims and scopes")
	schema.Add(d, 10, "user_claim", &p.UserClaim, core.LongText,
		"The claim that gives a new user's name").
		Label("Claim with user name").Example("preferred_username").Default("the claim \"email\"")
	schema.Add(d, 11, "groups_claim", &p.GroupsClaim, core.LongText,
		"The claim that lists the user's groups. A dot selects a nested claim").
		Label("Claim with groups").Example("realm_access.roles").Default("the claim \"groups\"")
	schema.Add(d, 12, "scopes", &p.Scopes, extraScopeList,
		"Request these scopes in addition to openid, email and profile. The scope groups is requested if the provider offers it").
		Label("Additional scopes").Example("roles").Default("none")
}

func describeGroupRole(g *GroupRole, d *schema.Description) {
	schema.Add(d, 1, "group", &g.Group, core.LongText, "The group's name or ID, as the provider sends it").
		Label("Group at the provider").Example("noc").Required()
	schema.Add(d, 2, "role", &g.Role, groupRoleName, "The role of the group's members").
		Label("Access role").Required()
	schema.Add(d, 3, "custom_role", &g.CustomRole, customRoleRef, "Required if the access role is set to \"custom\"").
		Label("Custom role")
}

// Fields implements [core.Encodable].
func (p *IdentityProvider) Fields(c *wire.Codec) {
	core.WireName(c, &p.ID)
	schema.Wire(c, p)
	c.Extra().End()
}

// Sealed implements [core.SecretRecord]. The secret is bound to the issuer, so nobody can obtain it by entering another issuer.
func (p *IdentityProvider) Sealed() (owner string, secret *string) {
	return "identity provider " + p.ID + " " + p.Issuer, &p.ClientSecret
}

func checkGroupRoles(groups []GroupRole) error {
	for i, g := range groups {
		switch {
		case g.Group == "" || g.Role == "":
			return fmt.Errorf("entry %d needs a group and a role", i+1)
		case (g.Role == RoleCustom) != (g.CustomRole != ""):
			return fmt.Errorf("group %q: a custom role is required for the role custom, and must be empty for other roles", g.Group)
		case slices.ContainsFunc(groups[:i], func(earlier GroupRole) bool { return earlier.Group == g.Group }):
			return fmt.Errorf("group %q is listed twice", g.Group)
		}
	}
	return nil
}

func checkConsoleURL(url string) error {
	if _, rest, _ := strings.Cut(url, "://"); strings.ContainsAny(strings.TrimSuffix(rest, "/"), "/?#") {
		return fmt.Errorf("%q must end after the host and port, as in https://switch.example.com:8443/", url)
	}
	return core.CheckSecureURL(url)
}

// admitIdentityProvider signs out the provider's users if the change could take rights away from them. Their groups
// are not stored, so only a new sign-in can tell.
func (s *State) admitIdentityProvider(_ *core.Tx, p, old *IdentityProvider) core.Outcome {
	if old == nil {
		return core.Outcome{}
	}
	if p.Issuer != old.Issuer && p.ClientSecret != "" && p.ClientSecret == old.ClientSecret {
		return core.Invalidf("client_secret", "enter the secret again, because you changed the issuer")
	}
	signedIn := func(user core.Subject) bool { return s.users.Get(user.ID).ProviderSubject != "" }
	if p.Issuer != old.Issuer && s.env.FirstReferrer(p.Subject(), signedIn) != "" { // a subject is unique only within its issuer
		return core.Invalidf("issuer", "cannot be changed after a user has signed in: add another provider, and convert the users")
	}
	sameSource := p.ClientID == old.ClientID && p.GroupsClaim == old.GroupsClaim
	onlyAppended := len(p.Groups) >= len(old.Groups) && slices.Equal(p.Groups[:len(old.Groups)], old.Groups)
	if sameSource && onlyAppended && !p.Disabled {
		return core.Outcome{}
	}
	for user := range s.env.ReferrersOf(p.Subject()) {
		s.users.Edit(user.ID).Sessions = nil
	}
	return core.Outcome{}
}

// IdentityProvider returns an identity provider by its ID.
func (s *State) IdentityProvider(id string) (IdentityProvider, bool) {
	return table.Copy(s.providers, id)
}

// IdentityProviders returns all identity providers, sorted by ID.
func (s *State) IdentityProviders() []IdentityProvider { return table.All(s.providers) }
