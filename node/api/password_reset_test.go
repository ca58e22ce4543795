package api

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/alarms"
	"tandem/fsm/ledger"
	"tandem/node/client"
	"tandem/node/notify/mail/mailtest"
)

const newPassword = "eight busy otters"

// mailWorld is a world with a mail server, whose channel "default" sends reset links.
type mailWorld struct {
	*world
	smtp    *mailtest.Server
	channel alarms.Channel
	stop    func() // waits until the mailer has ended
	sources int
}

func newMailWorld(t *testing.T) *mailWorld {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &mailWorld{world: newWorld(t), smtp: mailtest.Serve(l, mailtest.Config{})}
	p.channel = alarms.Channel{ID: "default", URL: "smtp+plain://" + l.Addr().String(), From: "noc@example.com", ResetURL: "https://switch.example.com/"}
	p.must(&fsm.Put{Record: new(p.channel)})
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = p.resets.Run(ctx) // always nil
	}()
	p.stop = func() { cancel(); <-done }
	t.Cleanup(func() { p.stop(); p.smtp.Close() })
	return p
}

// newBrowser returns a browser at a new IP address.
func (p *mailWorld) newBrowser() *testBrowser {
	p.sources++
	return &testBrowser{world: p.world, ip: fmt.Sprint("198.51.100.", p.sources)}
}

func (p *mailWorld) ask(user string) string {
	p.t.Helper()
	return p.newBrowser().gets(200, "POST /password-reset", fmt.Sprintf(`{"user": %q}`, user)).Body.String()
}

// link requests a link, and returns its token. The next mail must go to the given address and name the given host.
func (p *mailWorld) link(user, to, host string) string {
	p.t.Helper()
	p.ask(user)
	m := <-p.smtp.Inbox
	found := regexp.MustCompile(`https://(.*)/#/reset-password\?token=(\w+)&user=(\S+)`).FindStringSubmatch(m.Text)
	if found == nil || m.To[0] != to || found[1] != host || found[3] != url.QueryEscape(user) {
		p.t.Fatalf("mail to %v: %s", m.To, m.Text)
	}
	return found[2]
}

func (p *mailWorld) olga() string { return p.link("olga", "olga@example.com", "switch.example.com") }

func (p *mailWorld) use(status int, user, token, password string) {
	p.t.Helper()
	p.newBrowser().gets(status, "PUT /password-reset", fmt.Sprintf(`{"user": %q, "token": %q, "password": %q}`, user, token, password))
}

func TestPasswordReset(t *testing.T) {
	p := newMailWorld(t)
	v := p.user("olga", client.Patch{"role": "viewer", "email": "olga@example.com"})
	p.user("otto", client.Patch{"role": "admin"})
	v.signIn(200, "olga", userPassword, "")
	replaced, token := p.olga(), p.olga()
	p.use(403, "olga", replaced, newPassword)
	p.use(403, "otto", token, newPassword)
	p.use(403, "otto", "", newPassword)
	p.use(422, "olga", token, "short")
	v.gets(200, "GET /accounts", "")

	p.use(200, "olga", token, newPassword)
	p.use(403, "olga", token, "nine tired foxes")
	v.gets(401, "GET /accounts", "")
	v.signIn(401, "olga", userPassword, "")
	v.signIn(200, "olga", newPassword, "")

	_, trail := p.request("GET", "/api/v1/audit?id=olga", p.token(client.RoleAdmin), "")
	if !strings.Contains(trail, "request reset") || !strings.Contains(trail, "password reset by mail") || strings.Contains(trail, "argon2") {
		t.Errorf("audit trail: %s", trail)
	}
	p.stop()
	if u, _ := p.state.Access.User("olga"); strings.Contains(trail+p.logs.String()+fmt.Sprintf("%s", u.Reset.Hash), token) {
		t.Error("the token was stored or logged")
	}
}

func TestResetLinkEnds(t *testing.T) {
	p := newMailWorld(t)
	p.user("olga", client.Patch{"role": "viewer", "email": "olga@example.com"})
	token := p.olga()
	p.wait(access.ResetLifetime)
	p.use(403, "olga", token, newPassword)

	token = p.olga()
	(&testBrowser{world: p.world, ip: "192.0.2.1", ticket: p.token(client.RoleAdmin)}).gets(200, "PATCH /users/olga", `{"email": "new@example.com"}`)
	p.use(403, "olga", token, newPassword)
}

func TestResetKeepsAuthenticator(t *testing.T) {
	p := newMailWorld(t)
	v := p.user("olga", client.Patch{"role": "viewer", "email": "olga@example.com"})
	p.must(&access.EnrolTOTP{User: "olga", Key: []byte("key"), Step: 1})
	p.use(200, "olga", p.olga(), newPassword)
	v.signIn(401, "olga", newPassword, "")
}

// All names get the same response, and only users who may reset their password get a mail.
func TestResetLimits(t *testing.T) {
	p := newMailWorld(t)
	p.user("olga", client.Patch{"role": "viewer", "email": "olga@example.com"})
	p.user("last", client.Patch{"role": "viewer", "email": "last@example.com"})
	p.user("silent", client.Patch{"role": "viewer"})
	p.user("disabled", client.Patch{"role": "viewer", "email": "x@example.com", "disabled": true})
	p.user("inside", client.Patch{"role": "viewer", "email": "x@example.com", "networks": []string{"10.0.0.0/8"}})
	for range access.MaxResetLinks {
		p.olga()
	}
	for _, user := range []string{"olga", "ghost", "silent", "disabled", "inside"} {
		if got := p.ask(user); strings.TrimSpace(got) != `{"available":true}` {
			t.Errorf("%s: %s", user, got)
		}
	}
	p.link("last", "last@example.com", "switch.example.com") // mail is sent in order, so the others got none
	p.wait(access.ResetLifetime + time.Second)
	p.olga()

	v := p.newBrowser()
	for range 10 {
		v.gets(403, "PUT /password-reset", `{"user": "olga", "token": "guess", "password": ""}`)
	}
	v.gets(429, "POST /password-reset", `{"user": "olga"}`)
}

// A reseller's mail server never gets the links of anyone but the reseller's customers.
func TestResetChannels(t *testing.T) {
	p := newMailWorld(t)
	p.must(&fsm.Put{Record: &ledger.Account{ID: "east", Type: ledger.Customer, Currency: "USD", IsReseller: true}})
	p.must(&fsm.Put{Record: &ledger.Account{ID: "east.shop", Type: ledger.Customer, Currency: "USD", Reseller: "east"}})
	p.channel.ID, p.channel.ResetURL = "east", "https://east.example.com"
	p.must(&fsm.Put{Record: new(p.channel)})
	p.user("olga", client.Patch{"role": "admin", "email": "olga@example.com"})
	p.user("shop", client.Patch{"role": "portal", "account": "east.shop", "email": "shop@example.com"})
	p.olga()
	p.link("shop", "shop@example.com", "east.example.com")

	p.channel.ID = "a-former-reseller"
	p.must(&fsm.Put{Record: new(p.channel)})
	p.must(&fsm.Put{Record: &ledger.Account{ID: "default", Type: ledger.Customer, Currency: "USD", IsReseller: true}})
	p.olga()

	if got := (&testBrowser{world: newWorld(t), ip: "192.0.2.1"}).gets(200, "GET /password-reset", "").Body.String(); !strings.Contains(got, "false") {
		t.Errorf("without a channel: %s", got)
	}
}

func TestResetByAddressWithAName(t *testing.T) {
	p := newMailWorld(t)
	p.user("mei", client.Patch{"role": "viewer", "email": "Mei Li <mei@example.com>"})
	p.ask("Mei@example.com")
	if m := <-p.smtp.Inbox; m.To[0] != "mei@example.com" || !strings.Contains(m.Text, "user=mei") {
		t.Errorf("mail to %v: %s", m.To, m.Text)
	}
}

// Only the operator can name a login after an email address. The reseller can then manage its customer's login.
func TestAddressAsUserName(t *testing.T) {
	p := newMailWorld(t)
	p.must(&fsm.Put{Record: &ledger.Account{ID: "east", Type: ledger.Customer, Currency: "USD", IsReseller: true}})
	p.must(&fsm.Put{Record: &ledger.Account{ID: "east.shop", Type: ledger.Customer, Currency: "USD", Reseller: "east"}})
	p.user("boss@example.com", client.Patch{"role": "admin"})
	reseller := p.user("erin@example.com", client.Patch{"role": "reseller", "account": "east"})
	reseller.signIn(200, "Erin@Example.com", userPassword, "")

	name := "shop+" + strings.Repeat("x", 42) + "@example.com" // as long as a name can be
	login := fmt.Sprintf(`{"role": "portal", "account": "east.shop", "password": %q}`, userPassword)
	reseller.gets(403, "PUT /users/"+name, login)
	reseller.gets(403, "PUT /users/east.coast@example.com", login)
	p.user(name, client.Patch{"role": "portal", "account": "east.shop"})
	reseller.gets(200, "PUT /users/"+name+"?replace=true", login)
	reseller.gets(403, "PUT /users/boss@example.com?replace=true", login)
	reseller.gets(403, "PUT /users/shop", login)
	reseller.gets(403, "PUT /users/eve@example.com", `{"role": "admin"}`)
	reseller.gets(403, "PUT /accounts/shop@example.com", `{"type": "customer", "currency": "USD", "reseller": "east"}`)

	p.use(200, name, p.link(name, name, "switch.example.com"), newPassword)
	v := p.newBrowser()
	v.signIn(200, name, newPassword, "")
	v.gets(200, "GET /accounts/east.shop", "")
	v.gets(200, "DELETE /session", "")
}

func TestResetMailWaitsForItsChannel(t *testing.T) {
	p := newMailWorld(t)
	p.must(&fsm.Put{Record: &ledger.Account{ID: "east", Type: ledger.Customer, Currency: "USD", IsReseller: true}})
	p.must(&fsm.Put{Record: &ledger.Account{ID: "east.shop", Type: ledger.Customer, Currency: "USD", Reseller: "east"}})
	p.user("olga", client.Patch{"role": "admin", "email": "olga@example.com"})
	p.user("shop", client.Patch{"role": "portal", "account": "east.shop", "email": "shop@example.com"})
	p.channel.ID, p.channel.From = "east", mailtest.Unowned
	p.must(&fsm.Put{Record: new(p.channel)})
	p.ask("shop")
	p.olga() // her mail follows the first attempt, and does not wait for the broken channel
	p.channel.From = "noc@example.com"
	p.must(&fsm.Put{Record: new(p.channel)})
	select {
	case m := <-p.smtp.Inbox:
		if m.To[0] != "shop@example.com" {
			t.Errorf("the mail went to %s", m.To)
		}
	case <-time.After(30 * time.Second):
		t.Error("the mail was not repeated")
	}
}

// A reseller's users with the same email address cannot use up the links that one request sends.
func TestResetsReachTheStaffFirst(t *testing.T) {
	p := newMailWorld(t)
	p.resale()
	p.user("zoe", client.Patch{"role": "admin", "email": "zoe@example.com"})
	stored, _ := p.state.Access.User("zoe")
	for i := range 5 {
		p.must(&fsm.Put{Record: &access.User{ID: fmt.Sprint("north.", i), Role: access.RolePortal, Account: "bakery", Email: stored.Email, Password: stored.Password}})
	}
	p.ask(stored.Email)
	if m := <-p.smtp.Inbox; !strings.Contains(m.Text, "user=zoe") {
		t.Errorf("the first mail is %s", m.Text)
	}
}
