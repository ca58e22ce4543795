package api

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"golang.org/x/time/rate"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/openid"
	"tandem/node/api/internal/problem"
	"tandem/node/api/limit"
	"tandem/node/client"
	"tandem/sip"
)

// Limits on single sign-on. Anyone can begin a login, and each of its two steps sends requests to the provider. The
// rate limit applies to the steps of one source address, which a whole office may share.
const (
	signOnEvery    = time.Second
	signOnBurst    = 60
	signOnLifetime = 10 * time.Minute
	maxSignOnBytes = 16 << 10
)

// signOn serves the operations of single sign-on, which need no authentication.
type signOn struct {
	*server
	sources *limit.Rates
}

// pendingLogin is a login while the user is at the identity provider. The browser keeps it, encrypted with the
// cluster's key, so that any node can finish it and nothing is stored for anonymous requests.
type pendingLogin struct {
	openid.Login
	Provider        string
	Revision, Began uint64 // as in access.SingleSignOn
	Expires         core.Time
}

const pendingLoginOwner = "single sign-on"

// notInUserName matches the characters that providers allow in names, as in o'brien@example.com, but Tandem does not.
var notInUserName = regexp.MustCompile(`[^A-Za-z0-9._+@-]`)

// userIDOf returns the ID for a new user. It writes other characters in hexadecimal, so that similar names stay distinct.
func userIDOf(name string) string {
	return notInUserName.ReplaceAllStringFunc(access.UserID(name), func(c string) string { return fmt.Sprintf("_%x", c) })
}

func (s *server) addSingleSignOn(api huma.API) {
	resource[*access.IdentityProvider, client.IdentityProviderSettings, client.IdentityProvider]{
		server: s, tag: "users", roles: []string{client.RoleAdmin}, readers: []string{client.RoleAuditor}, prepare: s.sealClientSecret,
	}.serve(api)
	op := func(method, id, summary string) huma.Operation {
		o := openapi.Tagged("users", openapi.Operation(api, method, "/single-sign-on", id, summary))
		o.Security, o.MaxBodyBytes = nil, maxSignOnBytes
		return o
	}
	x := signOn{s, limit.NewRates(rate.Every(signOnEvery), signOnBurst)}
	openapi.Register(api, op(http.MethodGet, "get-single-sign-on", "List the identity providers for the sign-in screen"), x.offer)
	openapi.Register(api, op(http.MethodPost, "begin-single-sign-on", "Begin a sign-in at an identity provider"), x.begin)
	openapi.Register(api, op(http.MethodPut, "finish-single-sign-on", "Sign in with the identity provider's response"), x.finish)
}

func (s *server) sealClientSecret(p *access.IdentityProvider, given map[string]any) error {
	secret, _ := given["client_secret"].(string)
	if len(secret) > maxSecret {
		return problem.BadField("body.client_secret", "", "must have at most %d characters", maxSecret)
	}
	if owner, sealed := p.Sealed(); secret != "" {
		*sealed = s.cfg.Vault.Seal(owner, secret)
	}
	return nil
}

func (s signOn) offer(context.Context, *struct{}) (*object[client.SignOnOffer], error) {
	offer := client.SignOnOffer{Providers: []client.SignOnProvider{}}
	s.cfg.State.View(func(st *fsm.State) {
		for _, p := range st.Access.IdentityProviders() {
			if !p.Disabled {
				offer.Providers = append(offer.Providers, client.SignOnProvider{ID: p.ID, Name: cmp.Or(p.Name, p.ID)})
			}
		}
	})
	return &object[client.SignOnOffer]{Body: offer}, nil
}

// prepare applies the rate limit, and returns the client for a provider and a login that begins now.
func (s signOn) prepare(ctx context.Context, provider string) (c openid.Client, fresh pendingLogin, err error) {
	ip, _ := netip.ParseAddr(requesterFrom(ctx).from) // all clients without an IP address count as one source
	if !s.sources.Allow(sip.Network(ip).String(), time.Now()) {
		return c, fresh, s.tooManyTries(signOnEvery)
	}
	if p := s.catchUp(ctx, http.MethodPost); p != nil {
		return c, fresh, p
	}
	var found bool
	s.cfg.State.View(func(st *fsm.State) {
		c.Provider, found = st.Access.IdentityProvider(provider)
		fresh = pendingLogin{
			Provider: provider, Revision: st.Access.Revision(c.Provider.Subject()), Began: st.Index(), Expires: st.At().Add(signOnLifetime),
		}
	})
	if !found || c.Provider.Disabled {
		return c, fresh, problem.NotFound("identity provider %q", provider)
	}
	if owner, sealed := c.Provider.Sealed(); *sealed != "" {
		c.Secret, err = s.cfg.Vault.Open(owner, *sealed)
	}
	c.Transport = s.cfg.IdentityTransport
	return c, fresh, err
}

func (s signOn) begin(ctx context.Context, in *struct{ Body client.SignOnRequest }) (*object[client.SignOnRedirect], error) {
	c, pending, err := s.prepare(ctx, in.Body.Provider)
	if err != nil {
		return nil, err
	}
	urls := c.Provider.ConsoleURLs
	i := slices.IndexFunc(urls, func(url string) bool {
		return strings.EqualFold(strings.TrimSuffix(strings.TrimSuffix(url, "/"), ":443"), in.Body.Origin)
	})
	if i < 0 {
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "single sign-on is not set up for this address of the console").
			WithHint("open the console at %s", strings.Join(urls, " or "))
	}
	var out client.SignOnRedirect
	if pending.Login, out.URL, err = c.Begin(ctx, urls[i]); err != nil {
		return nil, s.failed(ctx, err)
	}
	text, err := json.Marshal(pending)
	out.Login = s.sealText(pendingLoginOwner, string(text))
	return &object[client.SignOnRedirect]{Body: out}, err
}

func (s signOn) finish(ctx context.Context, in *struct{ Body client.SignOnResponse }) (*withCookie[client.Identity], error) {
	var pending pendingLogin
	if json.Unmarshal([]byte(s.openText(pendingLoginOwner, in.Body.Login)), &pending) != nil || pending.State != in.Body.State {
		s.cfg.RefusedSignIns.Add(1) // not logged, because the rate limit has not been applied yet
		return nil, problem.New(http.StatusUnauthorized, client.CodeUnauthorized, "this sign-in did not begin in this browser tab").WithHint("sign in again")
	}
	c, fresh, err := s.prepare(ctx, pending.Provider)
	if err != nil {
		return nil, err
	}
	if pending.Revision != fresh.Revision || fresh.Expires.Sub(pending.Expires) >= signOnLifetime { // spares the provider a request
		return nil, s.failed(ctx, errors.New("this sign-in has expired"))
	}
	if in.Body.Issuer != "" && in.Body.Issuer != c.Provider.Issuer { // RFC 9207: never show one provider's code to another
		return nil, s.failed(ctx, errors.New("the response comes from another identity provider"))
	}
	person, err := c.Finish(ctx, pending.Login, in.Body.Code)
	if err != nil {
		return nil, s.failed(ctx, err)
	}
	session, credential := newSession(ctx)
	attempt := &access.SingleSignOn{
		Provider: pending.Provider, Revision: pending.Revision, Began: pending.Began, Expires: pending.Expires,
		Subject: person.Subject, User: userIDOf(person.User), Name: person.Name, Session: session,
	}
	if person.Unproven && !s.knows(attempt) {
		return nil, s.failed(ctx, fmt.Errorf("the identity provider has not verified the email address %q", person.User))
	}
	for _, g := range c.Provider.Groups {
		if slices.Contains(person.Groups, g.Group) {
			attempt.Groups = append(attempt.Groups, g.Group)
		}
	}
	r, err := s.cfg.Proposer.Propose(ctx, cluster.PriorityStart, "", attempt)
	if err != nil { // the code is spent, so a retry would be useless
		return nil, s.failed(ctx, errors.New("a failover has interrupted the sign-in"), "cause", err)
	}
	if r.Code != core.OK {
		return nil, s.failed(ctx, errors.New(r.Detail), "groups", person.Groups)
	}
	var user string
	s.cfg.State.View(func(st *fsm.State) { user = st.Access.UserOf(attempt) })
	return s.enterSession(ctx, user, credential)
}

// knows reports whether a user is already tied to the provider's permanent ID for the person who signs in.
func (s signOn) knows(attempt *access.SingleSignOn) (tied bool) {
	s.cfg.State.View(func(st *fsm.State) {
		u, _ := st.Access.User(st.Access.UserOf(attempt))
		tied = u.ProviderSubject == attempt.Subject
	})
	return tied
}

// failed counts and logs a failed single sign-on, and returns the problem for the user.
func (s signOn) failed(ctx context.Context, err error, attrs ...any) error {
	s.cfg.RefusedSignIns.Add(1)
	s.log.With(attrs...).Warn("single sign-on failed", "from", requesterFrom(ctx).from, "err", err)
	if errors.Is(err, openid.ErrUnavailable) {
		return problem.New(http.StatusBadGateway, client.CodeInternal, "%v", err).WithHint("try again later; an administrator can sign in with a password")
	}
	return problem.New(http.StatusUnauthorized, client.CodeUnauthorized, "%.300s", err.Error()).WithHint("sign in again, or ask your administrator")
}
