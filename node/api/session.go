package api

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"time"
	"unicode"

	"github.com/danielgtaylor/huma/v2"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/internal/rights"
	"tandem/node/api/privacy"
	"tandem/node/api/reset"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/host/budget"
	"tandem/node/host/login"
	"tandem/sip"
)

// Rate limits for password checks. One check uses 19 MiB and tens of milliseconds of CPU time, which calls may need. A
// node therefore checks one password at a time, and responds with 429 above these rates.
const (
	signInEvery       = 250 * time.Millisecond // minimum interval between sign-ins, across all sources
	sourceSignInEvery = 5 * time.Second
	ownChangeEvery    = 10 * time.Minute // interval between changes of a user's own password or authenticator
	signInBurst       = 10

	maxSignInBytes = 2 << 10
	maxUserAgent   = 200
	touchEvery     = 30 * time.Second // minimum interval between commits of a session's activity
)

func (s *server) addSession(api huma.API) {
	op := func(method, path, id, summary string) huma.Operation {
		return openapi.Tagged("users", openapi.Operation(api, method, "/session"+path, id, summary))
	}
	signIn := op(http.MethodPost, "", "sign-in", "Sign in with a password")
	signIn.Security, signIn.MaxBodyBytes = nil, maxSignInBytes
	openapi.Register(api, signIn, s.signIn)
	whoAmI := op(http.MethodGet, "", "get-session", "Show the current user or token; with a session cookie, also issue a ticket")
	whoAmI.Metadata[openapi.MetaLocal], whoAmI.Metadata[openapi.MetaCookie] = true, true
	openapi.Register(api, whoAmI, func(ctx context.Context, _ *Reading) (*object[client.Identity], error) {
		return &object[client.Identity]{Body: s.identity(requesterFrom(ctx))}, nil
	})
	openapi.Register(api, op(http.MethodDelete, "", "sign-out", "Sign out"), personal(s.signOut))
	huma.Register(api, op(http.MethodPost, "/activity", "touch-session", "Keep the session alive"), personal(s.touchSession))
	openapi.Register(api, op(http.MethodPut, "/password", "change-password", "Change your own password"), personal(s.changePassword))
	openapi.Register(api, op(http.MethodPost, "/totp", "offer-totp", "Create a key for an authenticator app"), personal(offerTOTP))
	openapi.Register(api, op(http.MethodPut, "/totp", "enrol-totp", "Confirm the key and turn on two-factor authentication"), personal(s.enrolTOTP))
}

// personal wraps the handler of an operation that is only for signed-in users, not for API tokens.
func personal[I, O any](handle func(context.Context, *signedIn, *I) (*O, error)) func(context.Context, *I) (*O, error) {
	return func(ctx context.Context, in *I) (*O, error) {
		if me := requesterFrom(ctx).signedIn; me != nil {
			return handle(ctx, me, in)
		}
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "an API token has no session").WithHint("sign in as a user")
	}
}

// withCookie is a response that sets or removes the session's cookie.
type withCookie[T any] struct {
	Cookie http.Cookie `header:"Set-Cookie"`
	Body   T
}

// signIn signs a user in. Every failure takes the same work and gets the same response, so that an attacker learns
// neither which users exist nor whether a password tried during a lockout was correct.
func (s *server) signIn(ctx context.Context, in *struct{ Body client.SignIn }) (*withCookie[client.Identity], error) {
	who := requesterFrom(ctx)
	session, credential := newSession(ctx)
	ip, _ := netip.ParseAddr(who.from) // all clients without an IP address count as one source
	attempt := &access.SignIn{Source: sip.Network(ip).String(), Session: session}
	if !s.mayTry(in.Body.User, attempt.Source) {
		return nil, s.tooManyTries(sourceSignInEvery)
	}
	if p := s.catchUp(ctx, http.MethodPost); p != nil {
		return nil, p
	}
	var user access.User
	s.cfg.State.View(func(st *fsm.State) {
		attempt.User = reset.UserNamed(st, in.Body.User)
		user, _ = st.Access.User(attempt.User)
		attempt.Revision = st.Access.Revision(user.Subject())
	})
	attempt.Verified = s.verify(&user, in.Body.Password)
	if secret, err := s.cfg.Vault.Open("user "+user.ID, user.TOTP); err == nil {
		attempt.TOTPStep = login.Step(secret, typedCode(in.Body.Code), time.Now())
	}
	r, err := s.cfg.Proposer.Propose(ctx, cluster.PriorityStart, "", attempt)
	if err != nil {
		return nil, s.unavailable(err)
	}
	if r.Code != core.OK {
		s.cfg.RefusedSignIns.Add(1)
		s.log.Warn("sign-in refused", "user", user.ID, "from", who.from, "code", r.Code.String())
		return nil, problem.New(http.StatusUnauthorized, client.CodeUnauthorized, "wrong user name, password or code, or the user is locked out from this address").
			WithHint("after several failures, wait or ask an administrator to unlock the user: tandem user unlock NAME")
	}
	return s.enterSession(ctx, user.ID, credential)
}

// typedCode returns a one-time code without the separators that authenticator apps show, as in "123 456".
func typedCode(text string) string {
	return strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r == '-' || unicode.IsSpace(r) }), "")
}

// newSession returns a session for the requester's browser, and the credential that proves its ownership.
func newSession(ctx context.Context) (access.Session, client.Credential) {
	who, c := requesterFrom(ctx), client.NewCredential()
	return access.Session{ID: c.ID, Hash: c.Hash(), From: who.from, UserAgent: userAgentOf(who.request)}, c
}

// enterSession returns the cookie and the ticket of a session that has just been committed.
func (s *server) enterSession(ctx context.Context, user string, credential client.Credential) (*withCookie[client.Identity], error) {
	who := requesterFrom(ctx)
	s.log.Info("signed in", "user", user, "from", who.from)
	s.cfg.Operator.Spread(ctx) // the next request may go to another node
	proof := proofOf(user, credential)
	if p := s.bySession(&who, proof); p != nil {
		return nil, p
	}
	return &withCookie[client.Identity]{who.cookie(proof), s.identity(who)}, nil
}

// mayTry reports whether the rate limits allow a sign-in attempt, and counts the attempt. There is a limit per source
// address and a global limit. A few attackers could exhaust the global limit, so it does not apply to users who connect
// from the address of their last sign-in.
func (s *server) mayTry(name, source string) bool {
	var user access.User
	s.cfg.State.View(func(st *fsm.State) { user, _ = st.Access.User(reset.UserNamed(st, name)) })
	if !s.sourceSignIns.Allow(source, time.Now()) {
		return false
	}
	// A reseller can create many users, so the exemption is paid from the budget of the user's tenant.
	return user.LastSource == source && s.cfg.Budgets.Take(s.tenantOf(user.Account), budget.Work, int64(signInEvery)) == nil || s.signIns.Allow()
}

// userAgentOf returns the request's User-Agent, reduced to the part that is safe to store and print.
func userAgentOf(r *http.Request) string {
	userAgent := strings.Join(strings.FieldsFunc(r.UserAgent(), func(c rune) bool { return c > unicode.MaxASCII || unicode.IsControl(c) }), " ")
	return userAgent[:min(len(userAgent), maxUserAgent)]
}

func (s *server) verify(u *access.User, password string) bool {
	s.hashing.Lock()
	defer s.hashing.Unlock()
	return login.Verify(u.Password, password)
}

func (s *server) tooManyTries(wait time.Duration) error {
	s.cfg.RefusedSignIns.Add(1)
	p := problem.New(http.StatusTooManyRequests, client.CodeRateLimited, "too many sign-in attempts").WithHint("try again in %v", wait)
	p.RetryAfter = wait
	return p
}

func (s *server) identity(who requester) client.Identity {
	out := client.Identity{Name: actorOf(who.token), Role: who.token.Role, Account: who.tenant(), Origins: s.origins(who.request)}
	out.HideNumbers = who.token.HideNumbers
	readOnly := false // a reseller on commission may change only its own login
	s.cfg.State.View(func(st *fsm.State) {
		a := st.Ledger.FindAccount(who.token.Reseller)
		out.SIPServers, out.H323Servers = view.Servers(st, s.cfg.SIPPort), view.Servers(st, s.cfg.H323Port)
		readOnly = a != nil && !a.Resells()
		if who.token.Role == access.RoleCustom {
			out.CustomRole = who.signedIn.user.CustomRole
			out.Assignable = st.Access.Assignable(access.Author{Role: out.CustomRole, Portal: s.portalRights()})
		}
	})
	for _, op := range s.operations {
		allowed := who.permitted(op) && rights.CheckListening(&who.token, op) == nil && rights.CheckCalling(&who.token, op) == nil &&
			privacy.CheckOperation(&who.token, op) == nil
		if allowed && (!readOnly || op.Method == http.MethodGet || portalOperations[op.OperationID] == scopeNone) {
			out.Operations = append(out.Operations, op.Method+" "+op.Path)
		}
	}
	if me := who.signedIn; me != nil {
		out.HasTOTP, out.Provider = me.user.TOTP != "", me.user.IdentityProvider
		out.Session, out.Ticket = sessionName(me.user.ID, me.session.ID), s.ticket(me.proof, who.from)
	}
	return out
}

func (s *server) signOut(ctx context.Context, me *signedIn, _ *struct{}) (*withCookie[client.Done], error) {
	r, err := s.propose(ctx, "", &access.EndSession{User: me.user.ID, Session: me.session.ID})
	if err == nil {
		s.cfg.Operator.Spread(ctx)
	}
	return &withCookie[client.Done]{requesterFrom(ctx).cookie(""), client.Done{Index: r.Index, At: view.Time(r.At)}}, err
}

func (s *server) touchSession(ctx context.Context, me *signedIn, _ *struct{}) (_ *struct{}, err error) {
	var at core.Time
	s.cfg.State.View(func(st *fsm.State) { at = st.At() })
	if at.Sub(me.session.Active) >= touchEvery {
		_, err = s.propose(ctx, "", &access.TouchSession{User: me.user.ID, Session: me.session.ID})
	}
	return nil, err
}

// confirm asks a signed-in user to prove their identity again, by checking their current password. This stops someone
// at an unattended screen from hijacking the user's login.
func (s *server) confirm(me *signedIn, password string) error {
	if !s.ownChanges.Allow(me.user.ID, time.Now()) {
		return s.tooManyTries(ownChangeEvery)
	}
	if !s.verify(&me.user, password) {
		return problem.BadField("body.password", "", "is not your current password")
	}
	return nil
}

// changeOwn commits a change that a signed-in user makes to their own credentials. It fails if the user's record has
// changed since the request was authenticated. Otherwise a request made with a stolen password could undo an
// administrator's reset of that password.
func (s *server) changeOwn(ctx context.Context, me *signedIn, body core.Body) (*object[client.Done], error) {
	by := authorOf(ctx)
	by.Reseller = "" // a user's own login is not subject to reseller restrictions
	return s.commitAt(ctx, "", by, me.revision, body)
}

func (s *server) changePassword(ctx context.Context, me *signedIn, in *struct{ Body client.PasswordChange }) (*object[client.Done], error) {
	if err := s.confirm(me, in.Body.Password); err != nil {
		return nil, err
	}
	if err := s.setPassword(&me.user, "body.new", in.Body.New); err != nil {
		return nil, err
	}
	return s.changeOwn(ctx, me, passwordCommand(&me.user))
}

func offerTOTP(_ context.Context, me *signedIn, _ *struct{}) (*object[client.Authenticator], error) {
	secret := login.NewSecret()
	uri := fmt.Sprintf("otpauth://totp/Tandem:%s?secret=%s&issuer=Tandem", me.user.ID, secret)
	rows, err := login.QRCode(uri)
	return &object[client.Authenticator]{Body: client.Authenticator{Secret: secret, URI: uri, QRCode: rows}}, err
}

func (s *server) enrolTOTP(ctx context.Context, me *signedIn, in *struct{ Body client.Enrolment }) (*object[client.Done], error) {
	step := login.Step(in.Body.Secret, typedCode(in.Body.Code), time.Now())
	if step == 0 {
		return nil, problem.BadField("body.code", "", "does not match this key").WithHint("check that you entered the key " +
			"correctly in the authenticator app, and that the clock of the app's device is correct")
	}
	if err := s.confirm(me, in.Body.Password); err != nil {
		return nil, err
	}
	return s.changeOwn(ctx, me, &access.EnrolTOTP{
		User: me.user.ID, Key: []byte(s.cfg.Vault.Seal("user "+me.user.ID, in.Body.Secret)), Step: step, Session: me.session.ID,
	})
}
