// Package openid performs the authorization code flow of OpenID Connect Core 1.0 (section 3.1) with PKCE (RFC 7636).
//
// It talks to the identity provider and verifies its tokens, but never decides who may sign in. Call [Client.Begin], send
// the browser to the returned URL, and pass the code with which the browser returns to [Client.Finish]. The package keeps
// no state, so the two steps can run on different nodes.
package openid

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/node/host/outbound"
	"tandem/node/host/retry"
)

const (
	timeout          = 10 * time.Second // for all requests of one step together
	maxResponseBytes = 1 << 20
)

// ErrUnavailable is wrapped in the errors that occur when the provider's configuration cannot be fetched, or when another
// request keeps failing temporarily.
var ErrUnavailable = errors.New("the identity provider is not available")

// Client is Tandem's registration at one identity provider.
type Client struct {
	Provider  access.IdentityProvider
	Secret    string            // the decrypted client secret
	Transport http.RoundTripper // nil: the host's network
}

// Login holds the values that tie the provider's response to one request. It must be kept secret.
type Login struct{ RedirectURI, State, Nonce, Verifier string }

// Begin returns a new login, and the provider's URL to which the browser must go.
func (c *Client) Begin(ctx context.Context, redirectURI string) (l Login, url string, err error) {
	ctx, _, cancel := c.context(ctx)
	defer cancel()
	_, config, err := c.discover(ctx, redirectURI)
	if err != nil {
		return Login{}, "", err
	}
	l = Login{RedirectURI: redirectURI, State: rand.Text(), Nonce: rand.Text(), Verifier: oauth2.GenerateVerifier()}
	return l, config.AuthCodeURL(l.State, oidc.Nonce(l.Nonce), oauth2.S256ChallengeOption(l.Verifier)), nil
}

// Finish exchanges an authorization code for an ID token, verifies the token, and returns the person that it names.
// The caller must have compared the response's state with l.State. Errors contain no secret.
func (c *Client) Finish(ctx context.Context, l Login, code string) (Person, error) {
	ctx, requests, cancel := c.context(ctx)
	defer cancel()
	p, err := c.identify(ctx, l, code)
	if failure := requests.failure.Load(); err != nil && failure != nil { // the libraries report an outage as a rejection
		return Person{}, fmt.Errorf("%w: %.300s", ErrUnavailable, *failure)
	}
	return p, err
}

func (c *Client) identify(ctx context.Context, l Login, code string) (Person, error) {
	provider, config, err := c.discover(ctx, l.RedirectURI)
	if err != nil {
		return Person{}, err
	}
	tokens, err := config.Exchange(ctx, code, oauth2.VerifierOption(l.Verifier))
	if rejected := new(oauth2.RetrieveError); errors.As(err, &rejected) { // its text could repeat the request
		return Person{}, fmt.Errorf("the identity provider rejected the sign-in with %.64q", cmp.Or(rejected.ErrorCode, rejected.Response.Status))
	} else if err != nil {
		return Person{}, err
	}
	raw, _ := tokens.Extra("id_token").(string)
	all, err := c.verify(ctx, provider, raw, l.Nonce)
	if err != nil {
		return Person{}, fmt.Errorf("the ID token is not valid: %w", err)
	}
	userClaim, groupsClaim := cmp.Or(c.Provider.UserClaim, "email"), cmp.Or(c.Provider.GroupsClaim, "groups")
	// A provider may leave the requested claims out of the ID token (section 5.4).
	if (all.find(userClaim) == nil || all.find(groupsClaim) == nil) && provider.UserInfoEndpoint() != "" {
		info, err := provider.UserInfo(ctx, oauth2.StaticTokenSource(tokens))
		if err != nil || info.Subject != all.text("sub") || info.Claims(&all) != nil {
			return Person{}, fmt.Errorf("the ID token lacks the claim %q or %q, and the provider gave no valid user information", userClaim, groupsClaim)
		}
	}
	return all.person(userClaim, groupsClaim)
}

// verify validates an ID token as in section 3.1.3.7, and returns its claims.
func (c *Client) verify(ctx context.Context, provider *oidc.Provider, raw, nonce string) (all claims, err error) {
	token, err := provider.VerifierContext(ctx, &oidc.Config{ClientID: c.Provider.ClientID}).Verify(ctx, raw)
	if err != nil {
		return nil, err
	}
	if token.Nonce != nonce {
		return nil, errors.New("it belongs to another sign-in")
	}
	if err := token.Claims(&all); err != nil {
		return nil, err
	}
	if party := all.text("azp"); party != "" && party != c.Provider.ClientID {
		return nil, errors.New("it was issued to another application")
	}
	return all, nil
}

// discover fetches the provider's configuration. Sign-ins are rare, so nothing is cached, and a key that the provider
// has withdrawn is never accepted.
func (c *Client) discover(ctx context.Context, redirectURI string) (*oidc.Provider, *oauth2.Config, error) {
	var offered struct {
		Scopes []string `json:"scopes_supported"`
	}
	provider, err := oidc.NewProvider(ctx, c.Provider.Issuer)
	if err == nil {
		err = errors.Join(provider.Claims(&offered), core.CheckSecureURL(provider.Endpoint().AuthURL))
	}
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %.300s", ErrUnavailable, err.Error())
	}
	scopes := append([]string{oidc.ScopeOpenID, "email", "profile"}, c.Provider.Scopes...)
	if slices.Contains(offered.Scopes, "groups") && !slices.Contains(scopes, "groups") {
		scopes = append(scopes, "groups")
	}
	return provider, &oauth2.Config{
		ClientID: c.Provider.ClientID, ClientSecret: c.Secret, Endpoint: provider.Endpoint(), RedirectURL: redirectURI, Scopes: scopes,
	}, nil
}

// context returns the context of one step, and the transport that the libraries find in that context.
func (c *Client) context(ctx context.Context) (context.Context, *transport, context.CancelFunc) {
	t := &transport{next: c.Transport}
	if t.next == nil {
		t.next = outbound.Transport(outbound.Config{Proxy: true})
	}
	ctx, cancel := context.WithTimeout(oidc.ClientContext(ctx, &http.Client{Transport: t, Timeout: timeout}), timeout)
	return ctx, t, cancel
}

// transport rejects unencrypted requests and oversized responses, and repeats a request after a temporary failure.
type transport struct {
	next    http.RoundTripper
	failure atomic.Pointer[string] // the temporary failure of the latest request, or nil
}

func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := core.CheckSecureURL(r.URL.String()); err != nil {
		return nil, err
	}
	res, err := outbound.Patient{Next: t.next, Plan: retry.ForPerson(), MaxBody: maxResponseBytes}.RoundTrip(r)
	switch {
	case outbound.Broken(err):
		t.failure.Store(new(err.Error()))
	case err == nil && outbound.Busy(res.StatusCode):
		t.failure.Store(new(fmt.Sprintf("%s responds with status %d", r.URL.Host, res.StatusCode)))
	default:
		t.failure.Store(nil)
	}
	return res, err
}
