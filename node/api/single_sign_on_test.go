package api

import (
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"tandem/node/client"
)

const testIssuer = "https://login.example.com"

type idClaims = map[string]any

// fakeIssuer is an identity provider that accepts any code, any number of times. The browser tests use a real provider.
type fakeIssuer struct {
	request    url.Values // the last authorization request
	claims     idClaims   // differences from a valid token
	metadata   idClaims   // differences from a valid configuration
	userInfo   idClaims
	forged     bool
	down       bool
	busy       map[string]int // by path, the number of requests that get status 503
	retryAfter string
}

func (f *fakeIssuer) RoundTrip(r *http.Request) (*http.Response, error) {
	if f.down {
		return nil, errors.New("connection refused")
	}
	if f.busy[r.URL.Path] > 0 {
		f.busy[r.URL.Path]--
		return &http.Response{StatusCode: http.StatusServiceUnavailable, Header: http.Header{"Retry-After": {f.retryAfter}}, Body: http.NoBody}, nil
	}
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	body := f.userInfo
	switch r.URL.Path {
	case "/.well-known/openid-configuration":
		body = idClaims{
			"issuer": testIssuer, "authorization_endpoint": testIssuer + "/auth", "token_endpoint": testIssuer + "/token",
			"jwks_uri": testIssuer + "/keys", "userinfo_endpoint": testIssuer + "/me", "id_token_signing_alg_values_supported": []string{"EdDSA"},
		}
		maps.Copy(body, f.metadata)
	case "/keys":
		body = idClaims{"keys": []jose.JSONWebKey{{Key: key.Public()}}}
	case "/token":
		if f.forged {
			_, key, _ = ed25519.GenerateKey(nil)
		}
		signer, _ := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: key}, nil) // the key fits the algorithm
		claims := idClaims{
			"iss": testIssuer, "aud": "tandem", "exp": time.Now().Add(time.Hour).Unix(), "nonce": f.request.Get("nonce"),
			"sub": "1", "email": "Eve@example.com", "name": "Eve Lund", "groups": []string{"sales", "noc"},
		}
		maps.Copy(claims, f.claims)
		token, err := jwt.Signed(signer).Claims(claims).Serialize()
		if err != nil {
			return nil, err
		}
		body = idClaims{"access_token": "a", "id_token": token}
	}
	res := httptest.NewRecorder()
	res.Header().Set("Content-Type", "application/json")
	err := json.NewEncoder(res).Encode(body)
	return res.Result(), err
}

// visit follows the response that begins a sign-in, and returns the request that finishes the sign-in.
func (f *fakeIssuer) visit(t testing.TB, res *httptest.ResponseRecorder) client.SignOnResponse {
	var redirect client.SignOnRedirect
	if err := json.Unmarshal(res.Body.Bytes(), &redirect); err != nil {
		t.Fatal(err)
	}
	_, query, _ := strings.Cut(redirect.URL, "?")
	f.request, _ = url.ParseQuery(query) // a damaged query fails the sign-in
	return client.SignOnResponse{Login: redirect.Login, Code: "code", State: f.request.Get("state")}
}

const beginRequest = `{"provider": "staff", "origin": "https://n1"}`

func newSignOnBrowser(t *testing.T) *testBrowser {
	v := newWorld(t).user("root", client.Patch{"role": "admin"})
	v.administer(`200 PUT /identity-providers/staff {"issuer":"` + testIssuer + `","client_id":"tandem","client_secret":"s",` +
		`"console_urls":["https://n1/"],"groups":[{"group":"admins","role":"admin"},{"group":"noc","role":"operator"}]}`)
	return v
}

func (v *testBrowser) administer(script string) {
	v.t.Helper()
	v.script(v.token(client.RoleAdmin), script)
}

func (v *testBrowser) beginSignOn() client.SignOnResponse {
	v.t.Helper()
	return v.issuer.visit(v.t, v.gets(200, "POST /single-sign-on", beginRequest))
}

func (v *testBrowser) finishSignOn(r client.SignOnResponse, status int, want string) {
	v.t.Helper()
	res := v.gets(status, "PUT /single-sign-on", fmt.Sprintf(`{"login":%q,"code":%q,"state":%q,"iss":%q}`, r.Login, r.Code, r.State, r.Issuer))
	var me client.Identity
	if err := json.Unmarshal(res.Body.Bytes(), &me); err != nil || !strings.Contains(res.Body.String(), want) {
		v.t.Errorf("got %.400s, want %s", res.Body, want)
	}
	if status == 200 {
		v.ticket = me.Ticket
	}
}

func TestSingleSignOnRejectsTokens(t *testing.T) {
	v := newSignOnBrowser(t)
	for want, issuer := range map[string]fakeIssuer{
		"signature":                 {forged: true},
		"expired":                   {claims: idClaims{"exp": 1}},
		"another sign-in":           {claims: idClaims{"nonce": "old"}},
		"audience":                  {claims: idClaims{"aud": "other"}},
		"another application":       {claims: idClaims{"azp": "other"}},
		"different provider":        {claims: idClaims{"iss": "https://other.example.com"}},
		"not verified":              {claims: idClaims{"email_verified": false}},
		"missing or too long":       {claims: idClaims{"sub": ""}},
		"no group that has a role":  {claims: idClaims{"groups": "sales"}},
		"is not set up":             {claims: idClaims{"email": "root"}},
		"not an email address":      {claims: idClaims{"email": "a@b@example.com"}},
		"no valid user information": {claims: idClaims{"groups": nil}, userInfo: idClaims{"sub": "2", "groups": "admins"}},
		"sent no groups":            {claims: idClaims{"groups": nil}, userInfo: idClaims{"sub": "1"}},
		"starts with https":         {metadata: idClaims{"token_endpoint": "http://127.0.0.1:1@example.com/token"}},
	} {
		v.issuer = issuer
		v.finishSignOn(v.beginSignOn(), 401, want)
	}
	v.administer("404 GET /users/eve@example.com")
	for _, v.issuer = range []fakeIssuer{
		{down: true},
		{metadata: idClaims{"authorization_endpoint": "javascript:alert(1)"}},
		{metadata: idClaims{"padding": strings.Repeat("x", 1<<20)}},
	} {
		v.gets(502, "POST /single-sign-on", beginRequest)
	}
	v.signIn(200, "root", userPassword, "")
}

func TestSingleSignOnRejectsLogins(t *testing.T) {
	v := newSignOnBrowser(t)
	for _, c := range []struct {
		want  string
		spoil func(*client.SignOnResponse)
	}{
		{"this browser", func(r *client.SignOnResponse) { r.State = v.beginSignOn().State }},
		{"this browser", func(r *client.SignOnResponse) { r.Login, r.State = "", "" }},
		{"another identity provider", func(r *client.SignOnResponse) { r.Issuer = "https://other.example.com" }},
		{"already used", func(r *client.SignOnResponse) { v.finishSignOn(*r, 200, "") }},
		{"expired", func(*client.SignOnResponse) { v.wait(signOnLifetime) }},
		{"expired", func(*client.SignOnResponse) { v.administer(`200 PATCH /identity-providers/staff {"name":"New"}`) }},
	} {
		r := v.beginSignOn()
		c.spoil(&r)
		v.finishSignOn(r, 401, c.want)
	}
	v.gets(409, "POST /single-sign-on", `{"provider": "staff", "origin": "https://n1.example.net"}`)
	for range 10 * signOnBurst {
		if v.send("POST /single-sign-on", beginRequest).Code == 429 {
			return
		}
	}
	t.Error("a flood is not limited")
}

func TestSingleSignOnFollowsThePerson(t *testing.T) {
	v := newSignOnBrowser(t)
	signOn := func(claims idClaims, status int, want string) {
		t.Helper()
		v.issuer.claims = claims
		v.finishSignOn(v.beginSignOn(), status, want)
	}
	signOn(idClaims{"groups": []string{"noc", "admins"}}, 200, `"role":"admin"`)
	earlier := *v
	signOn(idClaims{"email": "eve.lund@example.com"}, 200, `"name":"eve@example.com"`)
	earlier.gets(401, "GET /users", "")
	signOn(idClaims{"sub": "4", "email": "O'Brien@example.com"}, 200, `"name":"o_27brien@example.com"`)
	v.administer(`422 PATCH /identity-providers/staff {"issuer":"https://other.example.com","client_secret":"new"}`)
	signOn(idClaims{"sub": "2"}, 401, "another person")

	v.administer(`200 PATCH /identity-providers/staff {"groups_claim":"realm.roles"}`)
	v.gets(401, "GET /accounts", "")
	v.issuer.userInfo = idClaims{"sub": "1", "realm": idClaims{"roles": []string{"noc"}}}
	signOn(nil, 200, `"role":"operator"`)
	v.administer(`200 PATCH /users/eve@example.com {"disabled":true}`)
	signOn(idClaims{"email": "someone.else@example.com"}, 401, "disabled")

	v.user("olga", client.Patch{"role": "viewer"})
	v.administer(`200 PATCH /users/olga {"identity_provider":"staff"}
		422 PATCH /users/olga {"password":"eleven quiet rivers"}`)
	v.signIn(401, "olga", userPassword, "")
	v.issuer.userInfo["sub"] = "3"
	signOn(idClaims{"sub": "3", "email": "olga"}, 200, `"name":"olga"`)
	v.administer(`200 PATCH /identity-providers/staff {"disabled":true}`)
	v.gets(401, "GET /accounts", "")
	v.gets(404, "POST /single-sign-on", beginRequest)
}

func TestSingleSignOnKeepsALocalAdministrator(t *testing.T) {
	v := newSignOnBrowser(t)
	v.administer(`409 DELETE /users/root
		409 PATCH /users/root {"role":"viewer"}
		409 PATCH /users/root {"disabled":true}
		409 PATCH /users/root {"identity_provider":"staff"}`)
	v.user("second", client.Patch{"role": "admin"})
	v.administer("200 DELETE /users/root")
}

func TestCustomRoleCannotLeaveSingleSignOn(t *testing.T) {
	v := newSignOnBrowser(t)
	v.administer(`200 PUT /roles/helpdesk {"users":"edit"}
		200 PATCH /identity-providers/staff {"groups":[{"group":"noc","role":"custom","custom_role":"helpdesk"}]}`)
	v.finishSignOn(v.beginSignOn(), 200, "helpdesk")
	v.gets(200, "PATCH /users/eve@example.com", `{"name":"Eve"}`)
	v.gets(403, "PATCH /users/eve@example.com", `{"identity_provider":null,"password":"eleven quiet rivers"}`)
	v.gets(403, "PATCH /identity-providers/staff", `{"groups":[{"group":"noc","role":"admin"}]}`)
}

func TestBusyIdentityProvider(t *testing.T) {
	v := newSignOnBrowser(t)
	v.issuer.claims, v.issuer.userInfo = idClaims{"groups": nil}, idClaims{"sub": "1", "groups": []string{"noc"}}
	v.issuer.busy = map[string]int{"/.well-known/openid-configuration": 1, "/token": 1, "/keys": 1, "/me": 1}
	v.finishSignOn(v.beginSignOn(), 200, `"role":"operator"`)
	for _, path := range []string{"/token", "/keys", "/me"} {
		v.issuer.busy, v.issuer.retryAfter = map[string]int{path: 100}, "3600"
		v.finishSignOn(v.beginSignOn(), 502, "not available")
	}
}

// Entra ID sends no claim email_verified, and its claim email can hold anybody's address.
func TestUnprovenEmailOfEntra(t *testing.T) {
	v := newSignOnBrowser(t)
	for _, c := range []struct {
		claims idClaims
		status int
		want   string
	}{
		{idClaims{"preferred_username": "mallory@example.com", "sub": "2"}, 401, "not verified"},
		{idClaims{"preferred_username": "eve@example.com"}, 200, `"name":"eve@example.com"`},
		{idClaims{"email": "other@example.net"}, 200, `"name":"eve@example.com"`},
		{idClaims{"email": "ann@example.com", "sub": "3", "xms_edov": true}, 200, `"name":"ann@example.com"`},
	} {
		c.claims["tid"], v.issuer.claims = "tenant", c.claims
		v.finishSignOn(v.beginSignOn(), c.status, c.want)
	}
}
