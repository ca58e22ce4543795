package access

import (
	"fmt"
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// SingleSignOn starts a session for a person whose ID token a node has verified. It creates the user at the first
// sign-in, and sets the user's role from the groups each time. The result is [core.Outdated] if the login has expired or
// was used, and [core.Forbidden] if the person may not sign in.
type SingleSignOn struct {
	Provider string
	Revision uint64    // revision of the provider when the login began
	Began    uint64    // log index at which the login began
	Expires  core.Time // when the login expires
	Subject  string    // the claim "sub", which stays the same if the person is renamed
	User     string    // the ID for a new user
	Name     string    // the person's full name, or ""
	Groups   []string  // the person's groups; the node omits those that have no role
	Session  Session
}

// Kind returns [core.KindSingleSignOn].
func (*SingleSignOn) Kind() core.Kind { return core.KindSingleSignOn }

// Fields implements [core.Encodable].
func (b *SingleSignOn) Fields(c *wire.Codec) {
	core.WireName(c, &b.Provider)
	c.Uint(&b.Revision)
	c.Uint(&b.Began)
	wire.Int(c, &b.Expires)
	core.WireMemo(c, &b.Subject)
	core.WireMemo(c, &b.User)
	core.WireName(c, &b.Name)
	wire.Slice(c, &b.Groups, maxGroupRoles, core.WireMemo)
	b.Session.Fields(c)
	c.Extra().End()
}

// UserOf returns the ID of the user who signs in: the user with the command's subject, or else the user that the
// command names. A new name at the provider therefore does not free a person from the restrictions of their user.
func (s *State) UserOf(b *SingleSignOn) string {
	for user := range s.env.ReferrersOf(core.Subject{Kind: core.SubjectIdentityProvider, ID: b.Provider}) {
		if b.Subject != "" && s.users.Get(user.ID).ProviderSubject == b.Subject { // at most one user matches
			return user.ID
		}
	}
	return b.User
}

// SingleSignOn applies a [SingleSignOn] command.
func (s *State) SingleSignOn(tx *core.Tx, b *SingleSignOn) core.Outcome {
	id := s.UserOf(b)
	u, exists := s.User(id)
	p := s.providers.Get(b.Provider)
	if p == nil || p.Disabled || b.Revision != s.Revision(p.Subject()) || b.Expires <= s.env.Now || b.Began < u.SignOnIndex {
		return core.Reject(core.Outdated, "this sign-in has expired or was already used")
	}
	group := slices.IndexFunc(p.Groups, func(g GroupRole) bool { return slices.Contains(b.Groups, g.Group) })
	switch {
	case group < 0:
		return core.Reject(core.Forbidden, fmt.Sprintf("%q is in no group that has a role", id))
	case exists && u.IdentityProvider != p.ID:
		return core.Reject(core.Forbidden, fmt.Sprintf("user %q exists, but is not set up for this identity provider", id))
	case u.ProviderSubject != "" && u.ProviderSubject != b.Subject:
		return core.Reject(core.Forbidden, fmt.Sprintf("user %q belongs to another person at the identity provider", id))
	case u.Disabled || !u.MayComeFrom(b.Session.From):
		return core.Reject(core.Forbidden, "the user is disabled or may not log in from this address")
	}

	u.ID, u.IdentityProvider, u.Role, u.CustomRole = id, p.ID, p.Groups[group].Role, p.Groups[group].CustomRole
	if b.Name != "" {
		u.Name = b.Name
	}
	before := s.env.Record(u.Subject())
	if o := s.env.Store(core.SubjectUser).Put(tx, &core.Update{Record: &u}); o.Code != core.OK {
		return o
	}
	change := Audited{
		At: s.env.Now, Index: s.env.Index, About: u.Subject(), Action: core.KindPut,
		By: Author{Token: u.TokenID(), Name: id, From: b.Session.From, Reason: "single sign-on through " + p.ID},
	}
	if change.compare(before, s.env.Record(u.Subject()), &User{ID: id}, false) {
		s.audit(change)
	}
	stored := s.users.Edit(id)
	stored.ProviderSubject, stored.SignOnIndex = b.Subject, s.env.Index
	s.startSession(stored, b.Session)
	return core.Outcome{}
}

// admitSignInMethod ensures that a user signs in either with a password or through an identity provider, never both.
// Otherwise a person whom the provider has locked out could still sign in.
func admitSignInMethod(u, old *User) core.Outcome {
	if old != nil && u.IdentityProvider != old.IdentityProvider {
		u.Sessions, u.ProviderSubject, u.TOTP = nil, "", ""
		if u.Password == old.Password {
			u.Password = ""
		}
	}
	if old != nil && u.IdentityProvider != "" && (u.Role != old.Role || u.CustomRole != old.CustomRole) {
		u.Sessions = nil // no session may have a role that the provider has not given
	}
	switch {
	case u.IdentityProvider != "" && u.Account != "":
		return core.Invalidf("identity_provider", "only staff users can use single sign-on")
	case u.IdentityProvider != "" && u.Password != "":
		return core.Invalidf("password", "a user who signs in through an identity provider cannot have a password")
	}
	return core.Outcome{}
}

// isLocalAdmin reports whether the user is an administrator who can sign in without an identity provider.
func (u *User) isLocalAdmin() bool { return u.Role == "admin" && u.Password != "" && !u.Disabled }

// LocalAdmins returns the number of administrators who can sign in without an identity provider.
func (s *State) LocalAdmins() (n int) {
	s.users.Each(func(_ string, u *User) {
		if u.isLocalAdmin() {
			n++
		}
	})
	return n
}

// keepLocalAdmin rejects the loss of a user who is the only way in during an outage of the identity provider.
func (s *State) keepLocalAdmin(_ *core.Tx, lost *User) core.Outcome {
	if lost.isLocalAdmin() && s.providers.Len() > 0 && s.LocalAdmins() == 1 {
		return core.Reject(core.Conflict, fmt.Sprintf("user %q is the only administrator who can sign in while the identity "+
			"provider is down: first create another administrator with a password", lost.ID))
	}
	return core.Outcome{}
}
