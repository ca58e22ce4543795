package access

import (
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// Limits on password reset links. Once a user has been sent MaxResetLinks links, no more are sent until the newest link
// has expired.
const (
	ResetLifetime = 30 * time.Minute
	MaxResetLinks = 3
)

// ResetLink is the newest password reset link that was mailed to a user.
type ResetLink struct {
	Hash     [32]byte // SHA-256 of the secret in the link
	Revision uint64   // revision of the user; any later change, including the reset itself, invalidates the link
	Expires  core.Time
	Count    uint32 // number of links issued since the user last had no unexpired link
}

// Fields implements [core.Encodable].
func (l *ResetLink) Fields(c *wire.Codec) {
	c.Fixed(l.Hash[:])
	c.Uint(&l.Revision)
	wire.Int(c, &l.Expires)
	c.U32(&l.Count)
	c.Extra().End()
}

// MayRequestReset reports whether a password reset link may be mailed to the user. The argument from is the IP address
// that requested the link.
func (u *User) MayRequestReset(now core.Time, from string) bool {
	return u.MailAddress() != "" && u.Password != "" && !u.Disabled && u.MayComeFrom(from) &&
		(u.Reset.Expires <= now || u.Reset.Count < MaxResetLinks)
}

// MailAddress returns the address that receives the user's password reset links, or "" if there is none.
func (u *User) MailAddress() string {
	if u.Email == "" && isAddress(u.ID) {
		return u.ID
	}
	return u.Email
}

// ValidReset reports whether a reset link can be used to reset the user's password. The argument hash is the hash of
// the link's secret, and the argument from is the IP address of the request.
func (s *State) ValidReset(u *User, hash [32]byte, from string) bool {
	return u.Reset.Hash == hash && s.env.Now < u.Reset.Expires && u.Reset.Revision == s.Revision(u.Subject()) && u.MayComeFrom(from)
}

// RequestReset stores a password reset link, which replaces the user's earlier link. The node mails the link only if
// the command succeeds. The result is [core.Forbidden] if [User.MayRequestReset] is false or the user's record has
// changed in the meantime.
type RequestReset struct {
	User     string
	Revision uint64   // revision of the user record from which the node took the mail address
	Hash     [32]byte // SHA-256 of the secret in the link
	From     string   // IP address
}

// Kind returns [core.KindRequestReset].
func (*RequestReset) Kind() core.Kind { return core.KindRequestReset }

// About implements [UserCommand].
func (b *RequestReset) About() core.Subject { return core.Subject{Kind: core.SubjectUser, ID: b.User} }

// Fields implements [core.Encodable].
func (b *RequestReset) Fields(c *wire.Codec) {
	core.WireName(c, &b.User)
	c.Uint(&b.Revision)
	c.Fixed(b.Hash[:])
	core.WireName(c, &b.From)
	c.Extra().End()
}

func (b *RequestReset) apply(s *State, u *User) core.Outcome {
	if !u.MayRequestReset(s.env.Now, b.From) || b.Revision != s.Revision(u.Subject()) {
		return core.Reject(core.Forbidden, "the user cannot get a password reset link now")
	}
	link := ResetLink{Hash: b.Hash, Revision: b.Revision, Expires: s.env.Now.Add(ResetLifetime), Count: 1}
	if s.env.Now < u.Reset.Expires {
		link.Count += u.Reset.Count
	}
	u.Reset = link
	if u.Account == "" { // as with sign-ins, outsiders must not be able to flood the trail through customers' names
		s.audit(Audited{
			At: s.env.Now, Index: s.env.Index, By: Author{Name: "anonymous", From: b.From}, About: u.Subject(), Action: b.Kind(),
			After: core.Encode(nil, &RequestReset{}),
		})
	}
	return core.Outcome{}
}

// ResetPassword uses a reset link to set a new password, and ends all sessions of the user. Two-factor authentication
// stays enabled. The result is [core.Forbidden] unless [State.ValidReset] accepts the link.
type ResetPassword struct {
	User     string
	Hash     [32]byte // SHA-256 of the secret in the link
	Password string   // argon2id hash
	From     string   // IP address
}

// Kind returns [core.KindResetPassword].
func (*ResetPassword) Kind() core.Kind { return core.KindResetPassword }

// About implements [UserCommand].
func (b *ResetPassword) About() core.Subject { return core.Subject{Kind: core.SubjectUser, ID: b.User} }

// Fields implements [core.Encodable].
func (b *ResetPassword) Fields(c *wire.Codec) {
	core.WireName(c, &b.User)
	c.Fixed(b.Hash[:])
	core.WireMemo(c, &b.Password)
	core.WireName(c, &b.From)
	c.Extra().End()
}

func (b *ResetPassword) apply(s *State, u *User) core.Outcome {
	if !s.ValidReset(u, b.Hash, b.From) {
		return core.Reject(core.Forbidden, "the password reset link is not valid")
	}
	if o := s.CheckBudget(u.Account); o.Code != core.OK {
		return o
	}
	before := *u
	u.Password, u.Sessions = b.Password, nil
	if u.TOTP == "" { // otherwise, access to the mailbox would allow more guesses of the one-time code
		u.Failures = nil
	}
	// Record the reset as a change of settings, which raises the user's revision. The new revision invalidates the
	// reset link, and any sign-in with the old password that is still in progress.
	a := Audited{
		At: s.env.Now, Index: s.env.Index, About: u.Subject(), Action: core.KindPut,
		By: Author{Token: u.TokenID(), Name: u.ID, From: b.From, Reason: "password reset by mail"},
	}
	a.compare(&before, new(*u), nil, false)
	s.audit(a)
	return core.Outcome{}
}
