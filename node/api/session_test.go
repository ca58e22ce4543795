package api

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/host/login"
)

const userPassword = "seven lazy herons"

// testBrowser is a browser at an IP address.
type testBrowser struct {
	*world
	ip, ticket string
	cookie     *http.Cookie
	key        string // the Idempotency-Key of each request, or empty
}

// user creates a user, and returns a browser that has not signed in yet.
func (w *world) user(id string, settings client.Patch) *testBrowser {
	w.t.Helper()
	settings["password"] = userPassword
	if _, err := w.admin.CreateObject(w.t.Context(), fsm.EntityOf(core.SubjectUser).Path, id, settings); err != nil {
		w.t.Fatal(err)
	}
	return &testBrowser{world: w, ip: "192.0.2.1"}
}

func (v *testBrowser) send(request, body string) *httptest.ResponseRecorder {
	method, path, _ := strings.Cut(request, " ")
	answer, r := httptest.NewRecorder(), httptest.NewRequest(method, "https://n1"+client.Prefix+path, strings.NewReader(body))
	r.RemoteAddr = v.ip + ":40000"
	if v.ticket != "" {
		r.Header.Set("Authorization", "Bearer "+v.ticket)
	}
	if v.key != "" {
		r.Header.Set(client.HeaderKey, v.key)
	}
	if v.cookie != nil {
		r.AddCookie(v.cookie)
	}
	v.handler.ServeHTTP(answer, r)
	return answer
}

func (v *testBrowser) gets(status int, request, body string) *httptest.ResponseRecorder {
	v.t.Helper()
	answer := v.send(request, body)
	if answer.Code != status {
		v.t.Fatalf("%s from %s: %d %s, want %d", request, v.ip, answer.Code, answer.Body, status)
	}
	return answer
}

func (v *testBrowser) signIn(status int, user, password, code string) string {
	v.t.Helper()
	answer := v.gets(status, "POST /session", fmt.Sprintf(`{"user": %q, "password": %q, "code": %q}`, user, password, code))
	var me client.Identity
	if json.Unmarshal(answer.Body.Bytes(), &me) == nil && me.Ticket != "" {
		v.ticket, v.cookie = me.Ticket, answer.Result().Cookies()[0]
	}
	return answer.Body.String()
}

func TestCookieAndTicket(t *testing.T) {
	w := newWorld(t)
	v := w.user("olga", client.Patch{"role": "viewer"})
	body := v.signIn(200, "olga", userPassword, "")
	if c := v.cookie; !c.HttpOnly || !c.Secure || c.SameSite != http.SameSiteStrictMode || strings.Contains(body, c.Value[:32]) {
		t.Errorf("cookie %s with %s", c, body)
	}
	v.gets(200, "GET /accounts", "")
	v.gets(403, "GET /users", "")
	(&testBrowser{world: w, ip: "192.0.2.2", ticket: v.ticket}).gets(401, "GET /accounts", "")

	reloaded := &testBrowser{world: w, ip: v.ip, cookie: v.cookie}
	reloaded.gets(200, "GET /session", "")
	reloaded.gets(401, "DELETE /session", "")
	reloaded.cookie.Value = "0" + reloaded.cookie.Value
	reloaded.gets(401, "GET /session", "")
}

func TestSessionsEnd(t *testing.T) {
	change := func(request, body string) func(*testBrowser) {
		return func(v *testBrowser) {
			(&testBrowser{world: v.world, ip: v.ip, ticket: v.token(client.RoleAdmin)}).gets(200, request, body)
		}
	}
	for name, end := range map[string]func(*testBrowser){
		"signed out":    func(v *testBrowser) { v.gets(200, "DELETE /session", "") },
		"disabled":      change("PATCH /users/olga", `{"disabled": true}`),
		"other network": change("PATCH /users/olga", `{"networks": ["10.0.0.0/8"]}`),
		"removed":       change("DELETE /users/olga", ""),
		"ended": func(v *testBrowser) {
			list, err := v.admin.Sessions(v.t.Context(), client.Page{})
			if err != nil || len(list.Items) != 1 {
				v.t.Fatal(list, err)
			}
			change("DELETE /sessions/"+list.Items[0].ID, "")(v)
		},
		"new password": func(v *testBrowser) {
			v.gets(422, "PUT /session/password", `{"password": "a guess", "new": "eight busy cranes"}`)
			v.gets(422, "PUT /session/password", `{"password": "seven lazy herons", "new": "nine geese"}`)
			v.gets(200, "PUT /session/password", `{"password": "seven lazy herons", "new": "eight busy cranes"}`)
		},
		"idle, although the screen refreshes": func(v *testBrowser) {
			v.wait(29 * time.Minute)
			v.gets(200, "GET /accounts", "")
			v.wait(time.Minute)
		},
		"busy for twelve hours": func(v *testBrowser) {
			for range 36 {
				v.gets(204, "POST /session/activity", "")
				v.wait(20 * time.Minute)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			v := newWorld(t).user("olga", client.Patch{"role": "viewer", "networks": []string{"192.0.2.0/24"}})
			v.signIn(200, "olga", userPassword, "")
			end(v)
			v.gets(401, "GET /accounts", "")
		})
	}
}

func TestLockOut(t *testing.T) {
	w := newWorld(t)
	v := w.user("olga", client.Patch{"role": "viewer"})
	unknown := v.signIn(401, "nobody", "a guess", "")
	for range 5 {
		v.signIn(401, "olga", "a guess", "")
	}
	if locked := v.signIn(401, "olga", userPassword, ""); locked != unknown {
		t.Errorf("the answers differ:\n%s%s", locked, unknown)
	}
	(&testBrowser{world: w, ip: "192.0.2.2"}).signIn(200, "olga", userPassword, "")
	w.wait(30 * time.Minute)
	v.signIn(200, "olga", userPassword, "")
	for tries := 0; v.send("POST /session", `{"user": "x", "password": "y"}`).Code != http.StatusTooManyRequests; tries++ {
		if tries > 10*signInBurst {
			t.Fatal("one source may try without end")
		}
	}
}

// Password guessing from many addresses blocks sign-ins from new addresses, but not from the user's usual address.
func TestGuessingFromEverywhere(t *testing.T) {
	w := newWorld(t)
	office, hotel := w.user("olga", client.Patch{"role": "viewer"}), &testBrowser{world: w, ip: "192.0.2.2"}
	office.signIn(200, "olga", userPassword, "")
	for i := range 100 {
		w.apply("", &access.SignIn{User: "olga", Source: fmt.Sprint("203.0.113.", i)})
	}
	hotel.signIn(401, "olga", userPassword, "")
	office.signIn(200, "olga", userPassword, "")
	if _, err := w.admin.UnlockUser(t.Context(), "olga", client.Unlock{}); err != nil {
		t.Fatal(err)
	}
	hotel.signIn(200, "olga", userPassword, "")
}

func TestFloodOfSignIns(t *testing.T) {
	w := newWorld(t)
	office := w.user("olga", client.Patch{"role": "viewer"})
	office.signIn(200, "olga", userPassword, "")
	w.breakWith(errors.New("no leader")) // without a leader, the flood spends no time on hashing
	refused := false
	for i := 0; i < 250 && !refused; i++ {
		guesser := &testBrowser{world: w, ip: fmt.Sprint("203.0.113.", i)}
		refused = guesser.send("POST /session", `{"user": "olga", "password": "a guess"}`).Code == 429
	}
	w.breakWith(nil)
	if office.signIn(200, "olga", userPassword, ""); !refused {
		t.Error("the flood met no limit")
	}
}

func TestSecondFactor(t *testing.T) {
	w := newWorld(t)
	v := w.user("olga", client.Patch{"role": "admin"})
	v.signIn(200, "olga", userPassword, "")
	secret, now := login.NewSecret(), time.Now()
	used, next := login.Code(secret, now), login.Code(secret, now.Add(30*time.Second))
	v.gets(200, "PUT /session/totp", fmt.Sprintf(`{"password": %q, "secret": %q, "code": %q}`, userPassword, secret, used))
	v.signIn(401, "olga", userPassword, "")
	v.signIn(401, "olga", userPassword, used)
	v.signIn(401, "olga", "a guess", next)
	v.signIn(200, "olga", userPassword, next)
	v.signIn(401, "olga", userPassword, next)
	v.gets(200, "POST /users/olga/unlock", `{"remove_totp": true}`)
	v.signIn(200, "olga", userPassword, "")
	shown := v.gets(200, "GET /audit", "").Body.String() + v.gets(200, "GET /users/olga", "").Body.String()
	for _, hidden := range []string{secret, userPassword, "argon2"} {
		if strings.Contains(shown, hidden) {
			t.Errorf("%q is shown: %s", hidden, shown)
		}
	}
}

func TestRescue(t *testing.T) {
	w := newWorld(t)
	token, err := Rescue(w.dataDir)
	if err != nil {
		t.Fatal(err)
	}
	(&testBrowser{world: w, ticket: token + "0"}).gets(401, "GET /users", "")
	root := &testBrowser{world: w, ticket: token}
	root.gets(200, "GET /users", "")
	if err := os.Chtimes(filepath.Join(w.dataDir, rescueFile), time.Time{}, time.Now().Add(-RescueLifetime-time.Second)); err != nil {
		t.Fatal(err)
	}
	root.gets(401, "GET /users", "")
}

func TestCrossOrigin(t *testing.T) {
	w := newWorld(t)
	member := strings.Replace(w.url, "127.0.0.1", "10.0.0.12", 1)
	for origin, want := range map[string]int{member: 200, "http://10.0.0.12:1": 403, "https://evil.example": 403, "null": 403} {
		res, _ := w.request(http.MethodPost, "/api/v1/raft/compare", w.token(client.RoleAdmin), "", "Origin", origin)
		if readable := res.Header.Get("Access-Control-Allow-Origin") != ""; res.StatusCode != want || readable != (want == 200) {
			t.Errorf("%s: %s, %v", origin, res.Status, res.Header)
		}
	}
}

func TestOwnChangeLosesAgainstAReset(t *testing.T) {
	w := newWorld(t)
	thief := w.user("olga", client.Patch{"role": "viewer"})
	thief.signIn(200, "olga", userPassword, "")
	w.overtaking = &fsm.Put{Record: &access.User{ID: "olga", Role: "viewer", Password: "reset"}}
	thief.gets(412, "PUT /session/password", fmt.Sprintf(`{"password": %q, "new": "nine busy otters"}`, userPassword))
}

func TestPeopleOfAReseller(t *testing.T) {
	w := newWorld(t)
	w.resale()
	foreign := w.place(1, "8613800138000")
	_, err := w.admin.CreateObject(t.Context(), fsm.EntityOf(core.SubjectUser).Path, "x", client.Patch{"role": "reseller", "account": "acme"})
	wants(t, err, http.StatusUnprocessableEntity, client.CodeInvalid)
	v := w.user("nora", client.Patch{"role": "reseller", "account": "north"})
	v.signIn(200, "nora", userPassword, "")
	v.gets(200, "PATCH /accounts/bakery", `{"credit": "5"}`)
	v.gets(403, "PATCH /accounts/north", `{"credit": "5"}`)
	v.gets(404, "PATCH /users/nora", `{"role": "admin"}`)
	v.gets(403, "PUT /users/nora?replace=true", `{"role": "admin"}`)
	v.gets(404, "GET /accounts/acme", "")
	v.gets(404, "GET /calls/"+view.CallID(foreign), "")
	for request, hidden := range map[string]string{"GET /calls/search?account=acme": "8613", "GET /schemas": `"max_owed"`} {
		if strings.Contains(v.gets(200, request, "").Body.String(), hidden) {
			t.Errorf("%s shows %s", request, hidden)
		}
	}
	v.gets(200, "PUT /session/password", fmt.Sprintf(`{"password": %q, "new": "nine busy otters"}`, userPassword))
	v.gets(401, "GET /accounts", "")
}

func TestUsersGetCompressedAnswers(t *testing.T) {
	w := newWorld(t)
	v := w.user("olga", client.Patch{"role": "admin"})
	v.ip = "127.0.0.1" // the source address of w.request
	v.signIn(200, "olga", userPassword, "")
	for path, want := range map[string]bool{"/schemas": true, "/params": true, "/session": false, "/accounts/ghost": false} {
		if res, body := w.request(http.MethodGet, client.Prefix+path, v.ticket, ""); res.Uncompressed != want || !json.Valid([]byte(body)) {
			t.Errorf("%s: compressed %v: %.80q", path, res.Uncompressed, body)
		}
	}
}
