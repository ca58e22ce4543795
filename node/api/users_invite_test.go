package api

import (
	"net/url"
	"regexp"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/alarms"
	"tandem/fsm/ledger"
	"tandem/node/api/reset"
	"tandem/node/client"
)

// invited invites a user, and returns the token in the mail.
func (p *mailWorld) invited(user string) string {
	p.t.Helper()
	sent, err := client.Invite(p.t.Context(), p.admin, user, client.InvitationRequest{})
	if err != nil {
		p.t.Fatal(err)
	}
	m := <-p.smtp.Inbox
	found := regexp.MustCompile(`https://switch.example.com/#/reset-password\?token=([\w-]+)&user=(\S+)`).FindStringSubmatch(m.Text)
	if found == nil || m.To[0] != sent.To || found[2] != url.QueryEscape(user) {
		p.t.Fatalf("mail to %v: %s", m.To, m.Text)
	}
	return found[1]
}

func TestInvitation(t *testing.T) {
	p := newMailWorld(t)
	admin := p.token(client.RoleAdmin)
	p.script(admin, `200 PUT /users/petra {"role": "billing", "email": "petra@example.com"}
		200 PUT /users/otto@example.com {"role": "admin"}
		200 PUT /users/nomail {"role": "viewer"}
		200 PUT /users/off {"role": "viewer", "email": "off@example.com", "disabled": true}
		409 POST /users/nomail/invitations {}
		409 POST /users/off/invitations {}
		404 POST /users/nobody/invitations {}`)
	p.script(p.token(client.RoleOperator), "403 POST /users/petra/invitations {}")

	outdated := p.invited("petra")
	p.script(admin, `200 PATCH /users/petra {"email": "petra@example.org"}`)
	p.use(403, "petra", outdated, newPassword)
	token := p.invited("petra")
	p.use(403, "otto@example.com", token, newPassword)
	p.use(403, "petra", reset.InvitationPrefix, newPassword)
	p.use(422, "petra", token, "short")
	p.use(200, "petra", token, newPassword)
	p.use(403, "petra", token, "nine tired foxes")
	p.newBrowser().signIn(200, "petra", newPassword, "")
	p.script(admin, "409 POST /users/petra/invitations {}")
	if _, trail := p.request("GET", "/api/v1/audit?id=petra", admin, ""); !strings.Contains(trail, "invited by ") || strings.Contains(trail+p.logs.String(), token) {
		t.Errorf("audit trail: %s", trail)
	}

	late := p.invited("otto@example.com")
	p.wait(reset.InvitationLifetime)
	p.use(403, "otto@example.com", late, newPassword)
}

// An invitation that no mail server has accepted is an error.
func TestInvitationNotSent(t *testing.T) {
	p := newMailWorld(t)
	p.must(&fsm.Put{Record: &access.User{ID: "petra@example.com", Role: "viewer"}})
	fails := func(want string) {
		t.Helper()
		if _, err := client.Invite(t.Context(), p.admin, "petra@example.com", client.InvitationRequest{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	p.smtp.Close()
	fails("the invitation was not sent")
	p.must(&fsm.Put{Record: &alarms.Channel{ID: "default", URL: p.channel.URL, From: p.channel.From}})
	fails(`the mail channel "default"`)
}

// Resellers and custom roles invite only the users whose passwords they may set.
func TestWhoMayInvite(t *testing.T) {
	p := newMailWorld(t)
	p.must(&fsm.Put{Record: &ledger.Account{ID: "north", Type: ledger.Customer, Currency: "USD", IsReseller: true}})
	p.must(&fsm.Put{Record: &ledger.Account{ID: "north.shop", Type: ledger.Customer, Currency: "USD", Reseller: "north"}})
	for id, u := range map[string]access.User{
		"boss": {Role: client.RoleAdmin}, "north.office": {Role: access.RoleReseller, Account: "north"},
		"north.pat": {Role: access.RolePortal, Account: "north.shop"},
	} {
		u.ID, u.Email = id, "someone@example.com"
		p.must(&fsm.Put{Record: &u})
	}
	p.withRights("sam", access.Rights{access.Users: access.Edit}).gets(403, "POST /users/boss/invitations", "{}")
	nora := p.user("nora", client.Patch{"role": "reseller", "account": "north"})
	nora.signIn(200, "nora", userPassword, "")
	nora.gets(404, "POST /users/boss/invitations", "{}")
	nora.gets(404, "POST /users/north.office/invitations", "{}")
	for range invitationBurst {
		nora.gets(200, "POST /users/north.pat/invitations", "{}")
		<-p.smtp.Inbox
	}
	nora.gets(429, "POST /users/north.pat/invitations", "{}")
}
