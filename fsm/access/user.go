package access

import (
	"fmt"
	"slices"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// Limits on users.
const (
	maxUsers    = 100_000
	maxUserName = 48 // with its "user:" prefix, a name must fit in a token ID
)

// RolePortal is the role for the staff of a customer or carrier.
const RolePortal = "portal"

// staffRoles are the roles for tokens and for users who do not belong to an account.
var staffRoles = []string{"viewer", "auditor", "operator", "billing", "routing", "chaos", "admin"}

// User is a person who signs in to the console.
type User struct {
	ID           string
	Name         string
	Role         string
	Account      string // the portal user's only account, or the agent that the user acts for
	Password     string // argon2id hash, computed by the node that received the password
	Disabled     bool
	Networks     []core.Prefix // allowed source networks; empty means any
	IdleLimit    time.Duration
	SessionLimit time.Duration

	// The state machine maintains the following fields. An fsm.Put does not change them.
	TOTP       string // encrypted authenticator key; empty means no second factor
	TOTPStep   uint64 // time step of the last accepted code
	LastSignIn core.Time
	LastSource string
	Sessions   []Session // oldest first
	Failures   []SignInFailures
}

// UserEntity describes the user as an entity.
var UserEntity = core.Entity{
	Kind: core.SubjectUser, Path: "/users", Key: "id",
	Help: "People who sign in to the console",
	New:  func(id string) core.Record { return &User{ID: id} },
}

var (
	userRole     = schema.OneOf(slices.Concat(staffRoles, []string{RolePortal, RoleAgent})...)
	passwordHash = schema.Secret(core.WireMemo, func(hash *string) bool { return *hash != "" })
)

// Subject implements [core.Record].
func (u *User) Subject() core.Subject { return core.Subject{Kind: core.SubjectUser, ID: u.ID} }

// Describe implements [core.Record].
func (u *User) Describe(d *schema.Description) {
	const shortest, longest = 5 * 60, 30 * 24 * 3600
	d.Group("who")
	schema.Add(d, 1, "name", &u.Name, core.ShortText, "Full name").Common()
	schema.Add(d, 2, "role", &u.Role, userRole, "What the user may do; portal: see one account and nothing else; agent: manage the customers of one").Required()
	schema.Add(d, 3, "account", &u.Account, core.AccountRef, "With the role portal or agent: the customer, carrier or agent that the user belongs to").Common()
	schema.Add(d, 4, "password", &u.Password, passwordHash, "At least 12 characters; a new one ends the user's sessions").Common()
	schema.Add(d, 5, "disabled", &u.Disabled, schema.Bool, "The user cannot sign in").Common()
	d.Group("limits")
	schema.Add(d, 20, "networks", &u.Networks, core.NetworkList, "Addresses or networks that the user may come from").Default("anywhere")
	schema.Add(d, 21, "idle_limit", &u.IdleLimit, schema.Duration, "A session ends after so long without a key or a click").Default("30m").Within(shortest, longest)
	schema.Add(d, 22, "session_limit", &u.SessionLimit, schema.Duration, "A session ends after so long in any case").Default("12h").Within(shortest, longest)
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
	c.Extra().End()
}

func validUserName(id string) error {
	if len(id) > maxUserName {
		return fmt.Errorf("%d bytes, at most %d", len(id), maxUserName)
	}
	return core.ValidName(id)
}

func (s *State) admitUser(_ *core.Tx, u, old *User) core.Outcome {
	if u.Role == RoleAgent {
		if a := s.ledger.FindAccount(u.Account); a == nil || !a.IsAgent {
			return core.Invalidf("account", "the role agent needs an account that is one")
		}
	} else if (u.Role == RolePortal) != (u.Account != "") {
		return core.Invalidf("account", "the role portal needs one, and no other role is limited to one")
	}
	if old != nil && (u.Disabled || u.Password != old.Password) {
		u.Sessions, u.Failures = nil, nil
	}
	return core.Outcome{}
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

// UserCommand is a command that changes the fields that the state machine maintains for one user. Snapshots share the
// record's slices, so apply must replace them instead of writing to their elements.
type UserCommand interface {
	// About returns the user that the command changes.
	About() core.Subject
	apply(*State, *User) core.Outcome
}

// ApplyUserCommand applies a command to the user that it names. It returns [core.NotFound] for an unknown user.
func (s *State) ApplyUserCommand(_ *core.Tx, b UserCommand) core.Outcome {
	u := s.users.Edit(b.About().ID)
	if u == nil {
		return core.Missing(b.About())
	}
	return b.apply(s, u)
}

// EnrolTOTP sets up a TOTP second factor for a user. It is rejected with [core.Conflict] if the user already has one.
type EnrolTOTP struct {
	User string
	Key  []byte // encrypted
	Step uint64 // time step of the code that confirmed the key
}

// Kind returns [core.KindEnrolTOTP].
func (*EnrolTOTP) Kind() core.Kind { return core.KindEnrolTOTP }

// About implements [UserCommand].
func (b *EnrolTOTP) About() core.Subject { return core.Subject{Kind: core.SubjectUser, ID: b.User} }

func (b *EnrolTOTP) apply(_ *State, u *User) core.Outcome {
	if u.TOTP != "" {
		return core.Reject(core.Conflict, "there is an authenticator already, which only an administrator can remove")
	}
	u.TOTP, u.TOTPStep = string(b.Key), b.Step
	return core.Outcome{}
}

// Fields implements [core.Encodable].
func (b *EnrolTOTP) Fields(c *wire.Codec) {
	core.WireName(c, &b.User)
	c.Bytes(&b.Key, core.MaxSealed)
	c.Uint(&b.Step)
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
