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
	"tandem/fsm/schema"
	"tandem/node/api/openapi"
	"tandem/node/api/problem"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/host/login"
	"tandem/sip"
)

// Checking a password costs 19 MiB and some tens of milliseconds, which calls need more.
// A node checks one at a time, and answers 429 beyond these rates.
const (
	signInEvery       = 250 * time.Millisecond // from all sources together
	sourceSignInEvery = 5 * time.Second
	ownChangeEvery    = 10 * time.Minute // of a user's own password or authenticator
	signInBurst       = 10

	maxSignInBytes = 2 << 10
	maxAgent       = 200
	touchEvery     = 30 * time.Second // a session's activity is committed no more often
)

func (s accessAPI) addSession(api huma.API) {
	op := func(method, path, id, summary string) huma.Operation {
		return openapi.Tagged("users", openapi.Operation(api, method, "/session"+path, id, summary))
	}
	signIn := op(http.MethodPost, "", "sign-in", "Sign in with a password")
	signIn.Security, signIn.MaxBodyBytes = nil, maxSignInBytes
	openapi.Register(api, signIn, s.signIn)
	whoAmI := op(http.MethodGet, "", "get-session", "Show who asks; with the session's cookie, get a ticket")
	whoAmI.Metadata[openapi.MetaLocal], whoAmI.Metadata[openapi.MetaCookie] = true, true
	openapi.Register(api, whoAmI, func(ctx context.Context, _ *Reading) (*object[client.Identity], error) {
		return &object[client.Identity]{Body: s.identity(asking(ctx))}, nil
	})
	openapi.Register(api, op(http.MethodDelete, "", "sign-out", "Sign out"), personal(s.signOut))
	huma.Register(api, op(http.MethodPost, "/activity", "touch-session", "Say that the user is still there"), personal(s.touchSession))
	openapi.Register(api, op(http.MethodPut, "/password", "change-password", "Change one's own password"), personal(s.changePassword))
	openapi.Register(api, op(http.MethodPost, "/totp", "offer-totp", "Make a key for an authenticator app"), personal(offerTOTP))
	openapi.Register(api, op(http.MethodPut, "/totp", "enrol-totp", "Confirm the key, and need its codes from now on"), personal(s.enrolTOTP))
}

// personal makes the handler of an operation that means nothing to a token.
func personal[I, O any](handle func(context.Context, *signedIn, *I) (*O, error)) func(context.Context, *I) (*O, error) {
	return func(ctx context.Context, in *I) (*O, error) {
		if me := asking(ctx).signedIn; me != nil {
			return handle(ctx, me, in)
		}
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "a token has no session").WithHint("sign in as a user")
	}
}

// withCookie is an answer that sets or removes the session's cookie.
type withCookie[T any] struct {
	Cookie http.Cookie `header:"Set-Cookie"`
	Body   T
}

// signIn does the same work and gives the same answer whatever is wrong, so that it tells
// neither which users exist nor whether a guess during a lock-out was right.
func (s accessAPI) signIn(ctx context.Context, in *struct{ Body client.SignIn }) (*withCookie[client.Identity], error) {
	who, made := asking(ctx), client.NewCredential()
	ip, _ := netip.ParseAddr(who.from) // all who have no address count as one source
	attempt := &access.SignIn{
		User: in.Body.User, Source: sip.Network(ip).String(),
		Session: access.Session{ID: made.ID, Hash: made.Hash(), From: who.from, Agent: agentOf(who.request)},
	}
	if !s.mayTry(attempt) {
		return nil, s.tooManyTries(sourceSignInEvery)
	}
	if p := s.catchUp(ctx, http.MethodPost); p != nil {
		return nil, p
	}
	var user access.User
	s.cfg.State.View(func(st *fsm.State) {
		user, _ = st.Access.User(attempt.User)
		attempt.Revision = st.Access.Revision(user.Subject())
	})
	attempt.Verified = s.verify(&user, in.Body.Password)
	if secret, err := s.cfg.Vault.Open("user "+user.ID, user.TOTP); err == nil {
		attempt.TOTPStep = login.Step(secret, strings.ReplaceAll(in.Body.Code, " ", ""), time.Now())
	}
	r, err := s.cfg.Proposer.Propose(ctx, cluster.PriorityStart, "", attempt)
	if err != nil {
		return nil, s.unavailable(err)
	}
	if r.Code != core.OK {
		s.cfg.RefusedSignIns.Add(1)
		s.log.Warn("sign-in refused", "user", user.ID, "from", who.from, "code", r.Code.String())
		return nil, problem.New(http.StatusUnauthorized, client.CodeUnauthorized, "user, password or code is wrong, or the user is locked out from this address").
			WithHint("after several failures wait, or ask an administrator: tandem user unlock NAME")
	}
	s.log.Info("signed in", "user", user.ID, "from", who.from)
	s.cfg.Operator.Spread(ctx) // the next request may go to another node
	proof := proofOf(user.ID, made)
	if p := s.bySession(&who, proof); p != nil {
		return nil, p
	}
	return &withCookie[client.Identity]{who.cookie(proof), s.identity(who)}, nil
}

// mayTry takes an attempt from the rates of sign-ins. A few sources can use up the shared
// one, so it does not bind a user at the address from which they last signed in.
func (s accessAPI) mayTry(attempt *access.SignIn) bool {
	var user access.User
	s.cfg.State.View(func(st *fsm.State) { user, _ = st.Access.User(attempt.User) })
	return s.sourceSignIns.Allow(attempt.Source, time.Now()) && (user.LastSource == attempt.Source || s.signIns.Allow())
}

// agentOf returns as much of a User-Agent as is safe to keep and to print.
func agentOf(r *http.Request) string {
	agent := strings.Join(strings.FieldsFunc(r.UserAgent(), func(c rune) bool { return c > unicode.MaxASCII || unicode.IsControl(c) }), " ")
	return agent[:min(len(agent), maxAgent)]
}

func (s accessAPI) verify(u *access.User, password string) bool {
	s.hashing.Lock()
	defer s.hashing.Unlock()
	return login.Verify(u.Password, password)
}

func (s accessAPI) tooManyTries(wait time.Duration) error {
	s.cfg.RefusedSignIns.Add(1)
	p := problem.New(http.StatusTooManyRequests, client.CodeRateLimited, "too many passwords were tried").WithHint("try again in %v", wait)
	p.RetryAfter = wait
	return p
}

func (s accessAPI) identity(who asker) client.Identity {
	out := client.Identity{Name: actorOf(who.token), Role: who.token.Role, Account: who.token.Agent, Origins: s.origins(who.request)}
	for _, op := range s.operations {
		if permitted(who.token.Role, op) {
			out.Operations = append(out.Operations, op.Method+" "+op.Path)
		}
	}
	if me := who.signedIn; me != nil {
		out.Account, out.HasTOTP = me.user.Account, me.user.TOTP != ""
		out.Session, out.Ticket = sessionName(me.user.ID, me.session.ID), s.ticket(me.proof, who.from)
	}
	return out
}

func (s accessAPI) signOut(ctx context.Context, me *signedIn, _ *struct{}) (*withCookie[client.Done], error) {
	r, err := s.propose(ctx, "", &access.EndSession{User: me.user.ID, Session: me.session.ID})
	if err == nil {
		s.cfg.Operator.Spread(ctx)
	}
	return &withCookie[client.Done]{asking(ctx).cookie(""), client.Done{Index: r.Index, At: view.Time(r.At)}}, err
}

func (s accessAPI) touchSession(ctx context.Context, me *signedIn, _ *struct{}) (_ *struct{}, err error) {
	var at core.Time
	s.cfg.State.View(func(st *fsm.State) { at = st.At() })
	if at.Sub(me.session.Active) >= touchEvery {
		_, err = s.propose(ctx, "", &access.TouchSession{User: me.user.ID, Session: me.session.ID})
	}
	return nil, err
}

// confirm asks for the password again, so that an unattended screen cannot be made one's own.
func (s accessAPI) confirm(me *signedIn, password string) error {
	if !s.ownChanges.Allow(me.user.ID, time.Now()) {
		return s.tooManyTries(ownChangeEvery)
	}
	if !s.verify(&me.user, password) {
		return problem.BadField("body.password", "", "is not your current password")
	}
	return nil
}

// changeOwn commits a change of the user's own login. It is refused if an administrator has
// changed the user meanwhile: a thief's request must not undo the reset of a stolen password.
func (s accessAPI) changeOwn(ctx context.Context, me *signedIn, body core.Body) (*object[client.Done], error) {
	by := authorOf(ctx)
	by.Agent = "" // a login is no part of an agent's branch
	return s.commitAt(ctx, "", by, me.revision, body)
}

func (s accessAPI) changePassword(ctx context.Context, me *signedIn, in *struct{ Body client.PasswordChange }) (*object[client.Done], error) {
	if err := s.confirm(me, in.Body.Password); err != nil {
		return nil, err
	}
	if err := setPassword(&me.user, in.Body.New); err != nil {
		return nil, err
	}
	return s.changeOwn(ctx, me, fsm.Patch(me.user.Subject(), schema.Fields{schema.Of(&me.user).Named("password")}))
}

func offerTOTP(_ context.Context, me *signedIn, _ *struct{}) (*object[client.Authenticator], error) {
	secret := login.NewSecret()
	uri := fmt.Sprintf("otpauth://totp/Tandem:%s?secret=%s&issuer=Tandem", me.user.ID, secret)
	rows, err := login.QRCode(uri)
	return &object[client.Authenticator]{Body: client.Authenticator{Secret: secret, URI: uri, QRCode: rows}}, err
}

func (s accessAPI) enrolTOTP(ctx context.Context, me *signedIn, in *struct{ Body client.Enrolment }) (*object[client.Done], error) {
	step := login.Step(in.Body.Secret, in.Body.Code, time.Now())
	if step == 0 {
		return nil, problem.BadField("body.code", "", "is not the code of this key now").WithHint("check the key in the app, and the clock of its device")
	}
	if err := s.confirm(me, in.Body.Password); err != nil {
		return nil, err
	}
	return s.changeOwn(ctx, me, &access.EnrolTOTP{User: me.user.ID, Key: []byte(s.cfg.Vault.Seal("user "+me.user.ID, in.Body.Secret)), Step: step})
}
