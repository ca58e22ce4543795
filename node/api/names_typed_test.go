package api

import (
	"fmt"
	"strings"
	"testing"

	"tandem/node/client"
)

// Names are accepted as people type them, and as the console prints them.
func TestTypedNames(t *testing.T) {
	p := newMailWorld(t)
	v := p.user("olga", client.Patch{"role": "admin", "email": "Olga.K@example.com"})
	for _, name := range []string{"olga ", " Olga", "OLGA"} {
		v.signIn(200, name, userPassword, "")
	}
	v.gets(200, "PUT /number-groups/premium", "{}")
	for _, query := range []string{"by=Olga", "by=olga+", "kind=Number+group", "id=Premium+", "kind=NUMBER+GROUP&id=PREMIUM&by=OLGA"} {
		if got := v.gets(200, "GET /audit?"+query, "").Body.String(); !strings.Contains(got, `"id":"premium"`) {
			t.Errorf("%s finds %s", query, got)
		}
	}
	for _, name := range []string{"Olga ", "olga.k@example.com"} {
		p.ask(name)
		if m := <-p.smtp.Inbox; !strings.Contains(m.Text, "user=olga") {
			t.Errorf("%q gets the mail %s", name, m.Text)
		}
	}
	for _, name := range []string{"McDonald", "MCDonalds", "mcdonal"} {
		p.user(name, client.Patch{"role": "viewer"})
	}
	if got := p.newBrowser().gets(200, "POST /session", fmt.Sprintf(`{"user": "mcdonald", "password": %q}`, userPassword)).Body.String(); !strings.Contains(got, `"McDonald"`) {
		t.Errorf("mcdonald signs in as %s", got)
	}
	if got := v.gets(200, "GET /audit?id=MCDONALD", "").Body.String(); !strings.Contains(got, `"id":"McDonald"`) {
		t.Errorf("MCDONALD finds %s", got)
	}
	if got := typedCode(" 123 456"); got != "123456" {
		t.Errorf("the code is read as %q", got)
	}
}

// An error names its field, and says in plain words what the field needs.
func TestErrorsInPlainWords(t *testing.T) {
	v := newWorld(t).user("olga", client.Patch{"role": "admin"})
	v.signIn(200, "olga", userPassword, "")
	for _, c := range [][4]string{
		{"GET /cdrs?part=12", "", "query.part", "must have at least 3 characters"},
		{"GET /cdrs?min_duration=1.5", "", "query.min_duration", "must be a whole number"},
		{"GET /cdrs?max_duration=99999999", "", "query.max_duration", "must be at most 10000000"},
		{"GET /cdrs?from=noon", "", "query.from", "must be a time such as"},
		{"GET /cdrs?mode=free", "", "query.mode", "must be one of none, phone"},
		{"GET /cdrs/traceback?callee=4930123", "", "query.at", "is required"},
		{"PUT /session/password", `{"password": "x"}`, "body.new", "is required"},
		{"PUT /session/password", fmt.Sprintf(`{"password": %q, "new": "short"}`, userPassword), "body.new", "must have at least 12"},
	} {
		if got := v.gets(422, c[0], c[1]).Body.String(); !strings.Contains(got, fmt.Sprintf(`"location":%q,"message":"%s`, c[2], c[3])) {
			t.Errorf("%s: %s", c[0], got)
		}
	}
}

func TestSearchInChinese(t *testing.T) {
	w := newWorld(t)
	for query, screen := range map[string]string{"充值": "/payments", "客户余额": "/customers", "落地网关": "/gateways/routing"} {
		if _, got := w.request("GET", "/api/v1/search?q="+query, w.token(client.RoleAdmin), ""); !strings.Contains(got, `"screen":"`+screen) {
			t.Errorf("%s finds %s", query, got)
		}
	}
}
