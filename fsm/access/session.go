package access

import (
	"cmp"
	"slices"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
)

const (
	// maxSessions limits the number of sessions of one user. An additional sign-in ends the oldest session.
	maxSessions = 16
	// maxFailingSources limits the number of source addresses that may try wrong passwords for one user within the
	// lockout time. Once the limit is reached, new addresses are locked out, except the address of the user's last
	// successful sign-in.
	maxFailingSources = 16

	defaultIdleLimit    = 30 * time.Minute
	defaultSessionLimit = 12 * time.Hour
)

// Session is one sign-in of a user. It is replicated, so it survives the failure of the node that created it.
type Session struct {
	ID        string
	Hash      [32]byte // SHA-256 of the secret in its cookie
	From      string   // IP address
	UserAgent string   // the browser's User-Agent
	Started   core.Time
	Active    core.Time // time of the user's last keystroke or click
}

// Fields implements [core.Encodable].
func (s *Session) Fields(c *wire.Codec) {
	core.WireName(c, &s.ID)
	c.Fixed(s.Hash[:])
	core.WireName(c, &s.From)
	core.WireMemo(c, &s.UserAgent)
	wire.Int(c, &s.Started)
	wire.Int(c, &s.Active)
	c.Extra().End()
}

// SignInFailures counts a user's failed sign-ins from one source. Lockouts apply per user and source, so that an
// attacker elsewhere cannot prevent users from signing in from their usual address.
type SignInFailures struct {
	Source string
	Count  uint32
	Until  core.Time // when the failures expire
}

// Fields implements [core.Encodable].
func (f *SignInFailures) Fields(c *wire.Codec) {
	core.WireName(c, &f.Source)
	c.U32(&f.Count)
	wire.Int(c, &f.Until)
	c.Extra().End()
}

// Expiry returns the time at which a session expires if there is no further activity.
func (u *User) Expiry(s Session) core.Time {
	return min(s.Active.Add(cmp.Or(u.IdleLimit, defaultIdleLimit)), s.Started.Add(cmp.Or(u.SessionLimit, defaultSessionLimit)))
}

// LiveSessions returns a copy of the sessions that have not expired.
func (u *User) LiveSessions(now core.Time) []Session {
	return slices.DeleteFunc(slices.Clone(u.Sessions), func(s Session) bool { return u.Expiry(s) <= now })
}

// LockedOut returns the source addresses from which the user cannot sign in at the given time. An address is locked out
// after the given number of failed attempts. If too many addresses have sent wrong passwords, the result also contains
// the text "new addresses".
func (u *User) LockedOut(now core.Time, tries uint32) (sources []string) {
	failing := slices.DeleteFunc(slices.Clone(u.Failures), func(f SignInFailures) bool { return f.Until <= now })
	for _, f := range failing {
		if f.Count >= tries {
			sources = append(sources, f.Source)
		}
	}
	if len(failing) >= maxFailingSources {
		sources = append(sources, "new addresses")
	}
	return sources
}

// SignIn reports a sign-in attempt, successful or not. The node has already checked the password hash. The state
// machine decides whether the attempt is accepted, so that an attacker gets no extra guesses by trying several nodes at
// once. The result is [core.WrongAddress] for a disabled user or a forbidden address, [core.Locked] during a lockout,
// and [core.Invalid] for a wrong password or code.
type SignIn struct {
	User     string
	Source   string // IPv4 address or IPv6 network by which failures are counted
	Verified bool   // the password was correct
	Revision uint64 // revision of the user record that the password was checked against
	TOTPStep uint64 // time step of a valid code; 0 if there was none
	Session  Session
}

// Kind returns [core.KindSignIn].
func (*SignIn) Kind() core.Kind { return core.KindSignIn }

// About implements [UserCommand].
func (b *SignIn) About() core.Subject { return core.Subject{Kind: core.SubjectUser, ID: b.User} }

// Fields implements [core.Encodable].
func (b *SignIn) Fields(c *wire.Codec) {
	core.WireName(c, &b.User)
	core.WireName(c, &b.Source)
	c.Bool(&b.Verified)
	c.Uint(&b.Revision)
	c.Uint(&b.TOTPStep)
	b.Session.Fields(c)
	c.Extra().End()
}

func (b *SignIn) apply(s *State, u *User) core.Outcome {
	if u.Disabled || !u.MayComeFrom(b.Session.From) {
		return core.Reject(core.WrongAddress, "the user is disabled or may not log in from this address")
	}
	var failed uint32
	var others []SignInFailures
	for _, f := range u.Failures {
		switch {
		case f.Until <= s.env.Now:
		case f.Source == b.Source:
			failed = f.Count
		default:
			others = append(others, f)
		}
	}
	room := maxFailingSources
	if b.Source == u.LastSource {
		room++
	}
	if failed >= s.env.Params.LoginTries || len(others) >= room {
		return core.Reject(core.Locked, "locked out after too many failed logins")
	}
	if !b.Verified || b.Revision != s.Revision(u.Subject()) || u.TOTP != "" && b.TOTPStep <= u.TOTPStep {
		u.Failures = append(others, SignInFailures{b.Source, failed + 1, s.env.Now.Add(s.env.Params.LoginLock)})
		isLockedOut := func(f SignInFailures) bool { return f.Count >= s.env.Params.LoginTries }
		if failed+1 == s.env.Params.LoginTries && !slices.ContainsFunc(others, isLockedOut) || failed == 0 && len(u.Failures) == maxFailingSources {
			s.auditSignIn(u, b.Session, false)
		}
		return core.Reject(core.Invalid, "wrong password or code")
	}

	u.Failures, u.TOTPStep, u.LastSource = others, b.TOTPStep, b.Source
	s.startSession(u, b.Session)
	return core.Outcome{}
}

// startSession signs in a user whose identity has been proven.
func (s *State) startSession(u *User, session Session) {
	session.Started, session.Active = s.env.Now, s.env.Now
	sessions := append(u.LiveSessions(s.env.Now), session)
	u.Sessions, u.LastSignIn = sessions[max(len(sessions)-maxSessions, 0):], s.env.Now
	s.auditSignIn(u, session, true)
}

// auditSignIn records a staff member's sign-in or lockout in the audit trail. To keep outsiders from flooding the trail,
// it does not record customers' sign-ins or single failed attempts. It records a lockout only if the user is not already
// locked out.
func (s *State) auditSignIn(u *User, session Session, admitted bool) {
	if u.Account != "" {
		return
	}
	s.audit(Audited{
		At: s.env.Now, Index: s.env.Index, By: Author{Token: u.TokenID(), Name: u.ID, From: session.From}, About: u.Subject(), Action: core.KindSignIn,
		After: core.Encode(nil, &SignIn{Verified: admitted, Session: Session{UserAgent: session.UserAgent}}),
	})
}

// TokenID returns the identifier that is used for this user wherever an API token ID is expected.
func (u *User) TokenID() string { return "user:" + u.ID }

// TouchSession records activity in a session, which restarts its idle timeout.
type TouchSession struct{ User, Session string }

// Kind returns [core.KindTouchSession].
func (*TouchSession) Kind() core.Kind { return core.KindTouchSession }

// About implements [UserCommand].
func (b *TouchSession) About() core.Subject { return core.Subject{Kind: core.SubjectUser, ID: b.User} }

// Fields implements [core.Encodable].
func (b *TouchSession) Fields(c *wire.Codec) { (*EndSession)(b).Fields(c) }

func (b *TouchSession) apply(s *State, u *User) core.Outcome {
	u.Sessions = u.LiveSessions(s.env.Now)
	for i := range u.Sessions {
		if u.Sessions[i].ID == b.Session {
			u.Sessions[i].Active = s.env.Now
		}
	}
	return core.Outcome{}
}

// EndSession signs a user out.
type EndSession struct{ User, Session string }

// Kind returns [core.KindEndSession].
func (*EndSession) Kind() core.Kind { return core.KindEndSession }

// About implements [UserCommand].
func (b *EndSession) About() core.Subject { return core.Subject{Kind: core.SubjectUser, ID: b.User} }

// Fields implements [core.Encodable].
func (b *EndSession) Fields(c *wire.Codec) {
	core.WireName(c, &b.User)
	core.WireName(c, &b.Session)
	c.Extra().End()
}

func (b *EndSession) apply(_ *State, u *User) core.Outcome {
	i := slices.IndexFunc(u.Sessions, func(s Session) bool { return s.ID == b.Session })
	if i < 0 {
		return core.Reject(core.NotFound, "session not found")
	}
	u.Sessions = slices.Concat(u.Sessions[:i], u.Sessions[i+1:])
	return core.Outcome{}
}
