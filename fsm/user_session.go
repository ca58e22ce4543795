package fsm

import (
	"cmp"
	"slices"
	"time"

	"tandem/cluster/wire"
)

const (
	// maxSessions bounds the sessions of one user. A further one ends the oldest.
	maxSessions = 16
	// maxFailingSources bounds the sources that may guess one user's password within the
	// lock time. Beyond it the only new one heard is where the user last signed in from.
	maxFailingSources = 16

	defaultIdleLimit    = 30 * time.Minute
	defaultSessionLimit = 12 * time.Hour
)

// Session is one sign-in of a user. It is replicated, so it outlives the node that made it.
type Session struct {
	ID      string
	Hash    [32]byte // SHA-256 of the secret in its cookie
	From    string   // IP address
	Agent   string   // the browser's User-Agent
	Started Time
	Active  Time // the user's last key or click
}

// SignInFailures counts a user's failed sign-ins from one source. Locking out by user and
// source keeps an attacker from locking anybody out of their own office.
type SignInFailures struct {
	Source string
	Count  uint32
	Until  Time // when they are forgotten
}

// Expiry returns when a session ends unless the user does something.
func (u *User) Expiry(s Session) Time {
	return min(s.Active.Add(cmp.Or(u.IdleLimit, defaultIdleLimit)), s.Started.Add(cmp.Or(u.SessionLimit, defaultSessionLimit)))
}

// LiveSessions returns a copy of the sessions that have not expired.
func (u *User) LiveSessions(now Time) []Session {
	return slices.DeleteFunc(slices.Clone(u.Sessions), func(s Session) bool { return u.Expiry(s) <= now })
}

// SignIn reports an attempt to sign in, right or wrong. A node has done the hashing; whether
// the attempt counts is decided here, so that guessing at all nodes at once gains nothing.
type SignIn struct {
	User     string
	Source   string // what failures are counted by: an IPv4 address or an IPv6 network
	Verified bool   // the password was right
	Revision uint64 // of the user whose password that was
	TOTPStep uint64 // of a right code; 0: there was none
	Session  Session
}

func (b *SignIn) apply(s *State, u *User) Result {
	if u.Disabled || !u.MayComeFrom(b.Session.From) {
		return refuse(WrongAddress, "the user is disabled, or may not come from there")
	}
	var failed uint32
	var others []SignInFailures
	for _, f := range u.Failures {
		switch {
		case f.Until <= s.now:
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
	if failed >= s.Params().LoginTries || len(others) >= room {
		return refuse(Locked, "locked out after too many failures")
	}
	if !b.Verified || b.Revision != s.Revision(u.Subject()) || u.TOTP != "" && b.TOTPStep <= u.TOTPStep {
		u.Failures = append(others, SignInFailures{b.Source, failed + 1, s.now.Add(s.Params().LoginLock)})
		isLockedOut := func(f SignInFailures) bool { return f.Count >= s.Params().LoginTries }
		if failed+1 == s.Params().LoginTries && !slices.ContainsFunc(others, isLockedOut) {
			b.audit(s, u, false)
		}
		return refuse(Invalid, "wrong password or code")
	}

	session := b.Session
	session.Started, session.Active = s.now, s.now
	sessions := append(u.LiveSessions(s.now), session)
	u.Sessions = sessions[max(len(sessions)-maxSessions, 0):]
	u.Failures, u.TOTPStep, u.LastSignIn, u.LastSource = others, b.TOTPStep, s.now, b.Source
	b.audit(s, u, true)
	return Result{}
}

// audit notes a sign-in or a lock-out of the staff. The trail is bounded, and outsiders must
// not be able to push changes out of it. That is why it has no customers' sign-ins, no single
// failures, and only the first of a user's overlapping lock-outs.
func (b *SignIn) audit(s *State, u *User, admitted bool) {
	if u.Account != "" {
		return
	}
	s.audit(Audited{
		At: s.now, Index: s.index, By: Author{Token: u.TokenID(), Name: u.ID, From: b.Session.From}, About: u.Subject(), Action: KindSignIn,
		After: encode(nil, &SignIn{Verified: admitted, Session: Session{Agent: b.Session.Agent}}),
	})
}

// TokenID is what stands for a user where a program has the id of its token.
func (u *User) TokenID() string { return "user:" + u.ID }

// TouchSession notes that the user of a session is still there.
type TouchSession struct{ User, Session string }

func (b *TouchSession) apply(s *State, u *User) Result {
	u.Sessions = u.LiveSessions(s.now)
	for i := range u.Sessions {
		if u.Sessions[i].ID == b.Session {
			u.Sessions[i].Active = s.now
		}
	}
	return Result{}
}

// EndSession signs a user out.
type EndSession struct{ User, Session string }

func (b *EndSession) apply(_ *State, u *User) Result {
	i := slices.IndexFunc(u.Sessions, func(s Session) bool { return s.ID == b.Session })
	if i < 0 {
		return refuse(NotFound, "the session is not there")
	}
	u.Sessions = slices.Concat(u.Sessions[:i], u.Sessions[i+1:])
	return Result{}
}

// Kind returns [KindSignIn].
func (*SignIn) Kind() Kind { return KindSignIn }

// Kind returns [KindTouchSession].
func (*TouchSession) Kind() Kind { return KindTouchSession }

// Kind returns [KindEndSession].
func (*EndSession) Kind() Kind { return KindEndSession }

func (b *SignIn) user() Subject       { return Subject{SubjectUser, b.User} }
func (b *TouchSession) user() Subject { return Subject{SubjectUser, b.User} }
func (b *EndSession) user() Subject   { return Subject{SubjectUser, b.User} }

func (s *Session) fields(c *wire.Codec) {
	name(c, &s.ID)
	c.Fixed(s.Hash[:])
	name(c, &s.From)
	memo(c, &s.Agent)
	wire.Int(c, &s.Started)
	wire.Int(c, &s.Active)
	c.Extra().End()
}

func (f *SignInFailures) fields(c *wire.Codec) {
	name(c, &f.Source)
	c.U32(&f.Count)
	wire.Int(c, &f.Until)
	c.Extra().End()
}

func (b *SignIn) fields(c *wire.Codec) {
	name(c, &b.User)
	name(c, &b.Source)
	c.Bool(&b.Verified)
	c.Uint(&b.Revision)
	c.Uint(&b.TOTPStep)
	b.Session.fields(c)
	c.Extra().End()
}

func (b *TouchSession) fields(c *wire.Codec) { (*EndSession)(b).fields(c) }

func (b *EndSession) fields(c *wire.Codec) {
	name(c, &b.User)
	name(c, &b.Session)
	c.Extra().End()
}
