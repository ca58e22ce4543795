package access

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// Limits on users.
const (
	maxUsers    = 100_000
	maxUserName = 59 // with its "user:" prefix, a name must fit in a token ID
)

// RolePortal is the role for the staff of a customer or carrier.
const RolePortal = "portal"

// staffRoles are the roles for tokens and for users who do not belong to an account.
var staffRoles = []string{"viewer", "auditor", "operator", "billing", "routing", "chaos", "admin"}

// User is a person who signs in to the console.
type User struct {
	ID           string
	Name         string
	Email        string
	Role         string
	CustomRole   string // for RoleCustom: the ID of the [Role]
	Account      string // the portal user's only account, or the reseller that the user acts for
	Password     string // argon2id hash, computed by the node that received the password
	Disabled     bool
	Networks     []core.Prefix // allowed source networks; empty means any
	IdleLimit    time.Duration
	SessionLimit time.Duration
	MayListen    bool
	MayCall      bool
	HideNumbers  bool

	IdentityProvider string // empty if the user signs in with a password

	// The state machine maintains the following fields. An fsm.Put does not change them.
	TOTP       string // encrypted authenticator key; empty means no second factor
	TOTPStep   uint64 // time step of the last accepted code
	LastSignIn core.Time
	LastSource string
	Sessions   []Session // oldest first
	Failures   []SignInFailures
	Reset      ResetLink

	ProviderSubject string // the claim "sub" of the first single sign-on
	SignOnIndex     uint64 // log index of the last single sign-on; logins that began earlier are no longer valid
}

// UserEntity describes the user as an entity.
var UserEntity = core.Entity{
	Kind: core.SubjectUser, Path: "/users", Key: "id",
	Help: "A user is a person who signs in to the console",
	New:  func(id string) core.Record { return &User{ID: id} },
	Roles: []schema.Role{
		{Name: "portal", Setting: "role", Prefix: "portal"},
		{Name: "reseller", Setting: "role", Prefix: "reseller"},
		{Name: "custom", Setting: "role", Prefix: RoleCustom},
	},
}

var (
	userRole      = schema.OneOf(slices.Concat(staffRoles, []string{RoleCustom, RolePortal, RoleReseller})...)
	customRoleRef = schema.Ref("role")
	passwordHash  = schema.Secret(core.WireMemo, func(hash *string) bool { return *hash != "" })
)

// Subject implements [core.Record].
func (u *User) Subject() core.Subject { return core.Subject{Kind: core.SubjectUser, ID: u.ID} }

// Describe implements [core.Record].
func (u *User) Describe(d *schema.Description) {
	const shortest, longest = 5 * 60, 30 * 24 * 3600
	d.Group("login and role")
	schema.Add(d, 1, "name", &u.Name, core.ShortText,
		"The name of the person who uses this login").
		Label("Full name").Basic()
	schema.Add(d, 2, "role", &u.Role, userRole,
		"The role decides what the user may do. A portal user sees only one account, and a reseller user manages the customers of one reseller").
		Label("Access role").Required()
	schema.Add(d, 3, "account", &u.Account, core.AccountRef,
		"The customer, carrier or reseller that the user works for. Only for portal users and reseller users").
		Label("Own account").For("portal reseller").Basic()
	schema.Add(d, 4, "password", &u.Password, passwordHash,
		"At least 12 characters. Changing the password ends the user's sessions").
		Label("Login password").Basic()
	schema.Add(d, 5, "disabled", &u.Disabled, schema.Bool,
		"The user cannot sign in").
		Label("Login is disabled").Basic()
	schema.Add(d, 6, "custom_role", &u.CustomRole, customRoleRef,
		"The custom role that defines what the user can view and edit. Required if the access role is set to \"custom\"").
		Label("Custom role").For("custom").Basic()
	schema.Add(d, 7, "email", &u.Email, core.MailAddress,
		"If the user forgets the password, a reset link is sent to this address").
		Label("Email address").Example("olga@example.com").Default("the user name, if it is an email address").Basic()
	schema.Add(d, 8, "identity_provider", &u.IdentityProvider, identityProviderRef,
		"The user signs in through this provider, which also decides the role. Setting it removes the user's password").
		Label("Identity provider").Default("the user signs in with a password")
	d.Group("session security")
	schema.Add(d, 20, "networks", &u.Networks, core.NetworkList,
		"The user can sign in only from these addresses or networks").
		Label("Allowed IP addresses").Example("203.0.113.0/24").Default("any address")
	schema.Add(d, 21, "idle_limit", &u.IdleLimit, schema.Duration,
		"Sign the user out after this long without a key press or click").
		Label("Idle timeout").Default("30m").Within(shortest, longest)
	schema.Add(d, 22, "session_limit", &u.SessionLimit, schema.Duration,
		"Sign the user out after this long, even if the user is active").
		Label("Maximum session length").Default("12h").Within(shortest, longest)
	d.Group("call recording")
	describeListening(d, &u.MayListen)
	d.Group("personal data")
	describeHiding(d, &u.HideNumbers)
	d.Group("browser phone")
	describeCalling(d, &u.MayCall)
}

// Fields implements [core.Encodable].
func (u *User) Fields(c *wire.Codec) {
	core.WireName(c, &u.ID)
	schema.Wire(c, u)
	c.String(&u.TOTP, core.MaxSealed)
	c.Uint(&u.TOTPStep)
	wire.Int(c, &u.LastSignIn)
	core.WireName(c, &u.LastSource)
	wire.Slice(c, &u.Sessions, maxSessions, core.WireEach[Session])
	wire.Slice(c, &u.Failures, maxFailingSources+1, core.WireEach[SignInFailures])
	x := c.Extra()
	wire.Add(&x, 1, &u.Reset, core.WireEach[ResetLink])
	wire.Add(&x, 2, &u.ProviderSubject, core.WireMemo)
	wire.Add(&x, 3, &u.SignOnIndex, (*wire.Codec).Uint)
	x.End()
}

func validUserName(id string) error {
	if len(id) > maxUserName {
		return fmt.Errorf("the user name is too long: it has %d bytes, but the limit is %d", len(id), maxUserName)
	}
	if !isAddress(id) {
		return core.ValidName(id)
	}
	local, domain, _ := strings.Cut(id, "@")
	if !core.IsName(strings.ReplaceAll(local, "+", "-")) || !core.IsName(domain) || id != strings.ToLower(id) {
		return fmt.Errorf("%q is not an email address in lower case, such as olga@example.com", id)
	}
	return nil
}

// UserID converts a user name, as typed at sign-in, to the user's ID. Email addresses are not case-sensitive.
func UserID(typed string) string {
	if isAddress(typed) {
		return strings.ToLower(typed)
	}
	return typed
}

// isAddress reports whether a user's name is an email address.
func isAddress(name string) bool { return strings.Contains(name, "@") }

func (s *State) admitUser(tx *core.Tx, u, old *User) core.Outcome {
	if o := core.CheckLevel(u, s.env.Head.Level); o.Code != core.OK {
		return o
	}
	if u.Role == RoleReseller {
		if a := s.ledger.FindAccount(u.Account); a == nil || !a.IsReseller {
			return core.Invalidf("account", "a user with the role reseller needs a reseller account")
		}
	} else if (u.Role == RolePortal) != (u.Account != "") {
		return core.Invalidf("account", "a user with the role portal needs an account, and staff users cannot have one")
	}
	if (u.Role == RoleCustom) != (u.CustomRole != "") {
		return core.Invalidf("custom_role", "is required for the role custom, and must be empty for other roles")
	}
	if o := admitSignInMethod(u, old); o.Code != core.OK || old == nil {
		return o
	}
	if u.Disabled || u.Password != old.Password {
		u.Sessions, u.Failures = nil, nil
	}
	if !u.isLocalAdmin() {
		return s.keepLocalAdmin(tx, old)
	}
	return core.Outcome{}
}

// DisableLoginsAfterMove disables the portal users of an account that has just left a reseller, because that reseller
// could set their passwords and email addresses. The argument is the account before the change.
func (s *State) DisableLoginsAfterMove(_ *core.Tx, before *ledger.Account) {
	if seller := s.ledger.SellerOf(before); seller == "" || s.ledger.InBranch(seller, before.ID) {
		return
	}
	for by := range s.env.ReferrersOf(before.Subject()) {
		if by.Kind == core.SubjectUser && s.users.Get(by.ID).Role == RolePortal {
			u := s.users.Edit(by.ID)
			u.Disabled, u.Sessions, u.Reset = true, nil, ResetLink{}
		}
	}
}

// MayComeFrom reports whether the user may sign in from an IP address. A user without networks may sign in from
// anywhere.
func (u *User) MayComeFrom(ip string) bool {
	addr, err := core.ParseAddr(ip)
	return len(u.Networks) == 0 || err == nil && core.AnyContains(u.Networks, addr)
}

// User returns the user with the given ID and reports whether it exists.
func (s *State) User(id string) (User, bool) { return table.Copy(s.users, id) }

// Users returns up to limit users whose IDs sort after the given ID, in ID order.
func (s *State) Users(after string, limit int) []User { return table.Page(s.users, after, limit) }

// EditUser returns the stored user for modification in place, or nil.
func (s *State) EditUser(_ *core.Tx, id string) *User { return s.users.Edit(id) }

// UserCommand is a command that changes a user's system-maintained fields, as opposed to the user's settings. Its apply
// method must not modify the user's slices in place, because snapshots share them.
type UserCommand interface {
	// About returns the user that the command changes.
	About() core.Subject
	apply(*State, *User) core.Outcome
}

// ApplyUserCommand applies a command to the user that it names. It returns [core.NotFound] for an unknown user.
func (s *State) ApplyUserCommand(tx *core.Tx, b UserCommand) core.Outcome {
	u := s.users.Edit(b.About().ID)
	if u == nil {
		return core.Missing(b.About())
	}
	o := b.apply(s, u)
	if _, reset := b.(*ResetPassword); reset && o.Code == core.OK { // audited, although it has no author
		s.CountChange(tx, u.Account, 0)
	}
	return o
}

// EnrolTOTP sets up a TOTP second factor for a user. It is rejected with [core.Conflict] if the user already has one.
type EnrolTOTP struct {
	User    string
	Key     []byte // encrypted
	Step    uint64 // time step of the code that confirmed the key
	Session string // the session that stays open; all other sessions of the user end
}

// Kind returns [core.KindEnrolTOTP].
func (*EnrolTOTP) Kind() core.Kind { return core.KindEnrolTOTP }

// About implements [UserCommand].
func (b *EnrolTOTP) About() core.Subject { return core.Subject{Kind: core.SubjectUser, ID: b.User} }

func (b *EnrolTOTP) apply(_ *State, u *User) core.Outcome {
	if u.TOTP != "" {
		return core.Reject(core.Conflict, "two-factor authentication is already set up: ask an administrator to reset it")
	}
	u.TOTP, u.TOTPStep = string(b.Key), b.Step
	u.Sessions = slices.DeleteFunc(slices.Clone(u.Sessions), func(s Session) bool { return s.ID != b.Session })
	return core.Outcome{}
}

// Fields implements [core.Encodable].
func (b *EnrolTOTP) Fields(c *wire.Codec) {
	core.WireName(c, &b.User)
	c.Bytes(&b.Key, core.MaxSealed)
	c.Uint(&b.Step)
	core.WireName(c, &b.Session)
	c.Extra().End()
}

// UnlockUser clears a user's failed sign-ins. If RemoveTOTP is set, it also removes the user's authenticator, for
// example after it was lost.
type UnlockUser struct {
	User       string
	RemoveTOTP bool
}

// Kind returns [core.KindUnlockUser].
func (*UnlockUser) Kind() core.Kind { return core.KindUnlockUser }

// About implements [UserCommand].
func (b *UnlockUser) About() core.Subject { return core.Subject{Kind: core.SubjectUser, ID: b.User} }

func (b *UnlockUser) apply(_ *State, u *User) core.Outcome {
	u.Failures = nil
	if b.RemoveTOTP {
		u.TOTP, u.TOTPStep = "", 0
	}
	return core.Outcome{}
}

// Fields implements [core.Encodable].
func (b *UnlockUser) Fields(c *wire.Codec) {
	core.WireName(c, &b.User)
	c.Bool(&b.RemoveTOTP)
	c.Extra().End()
}
