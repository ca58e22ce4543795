package api

import (
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"testing"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/directory"
	"tandem/fsm/exports"
	"tandem/fsm/invoices"
	"tandem/node/client"
)

func TestSearchAnything(t *testing.T) {
	w := newWorld(t)
	w.resale()
	w.must(&fsm.Put{Record: &directory.Phone{Number: "442079460000", Account: "acme"}})
	w.must(&fsm.Put{Record: &exports.Letterhead{ID: exports.DefaultLetterhead, Name: "Seller"}})
	w.talked("north")
	w.must(&invoices.Issue{Account: "north"})
	issued, err := w.admin.Invoices().List(t.Context(), client.InvoiceQuery{})
	if err != nil {
		t.Fatal(err)
	}
	tokens := map[string]string{"admin": w.token(client.RoleAdmin), "reseller": w.resellerToken("north")}
	for name, settings := range map[string]client.TokenSettings{"masked": {HideNumbers: true}, "scoped": {Scopes: []string{"search", "phones"}}} {
		settings.Name, settings.Role = name, client.RoleAdmin
		made, _, err := w.admin.CreateToken(t.Context(), settings)
		if err != nil {
			t.Fatal(err)
		}
		tokens[name] = made.Secret
	}
	for name, user := range map[string]*testBrowser{
		"clerk":  w.withRights("clerk", access.Rights{access.Accounts: access.View}),
		"portal": w.user("portal", client.Patch{"role": "portal", "account": "acme"}),
	} {
		user.ip = "127.0.0.1" // where w.request comes from
		user.signIn(http.StatusOK, name, userPassword, "")
		tokens[name] = user.ticket
	}
	invoice := issued.Items[0].Number
	for _, c := range []struct {
		text, screen, id string
		finders          []string // besides the administrator
	}{
		{"ACME", "/accounts", "acme", []string{"masked", "clerk"}},
		{"bake", "/accounts", "bakery", []string{"masked", "clerk", "reseller"}},
		{"haggles", "/accounts", "north", []string{"clerk"}}, // a note
		{"+44 20 7946-0000", "/phones", "442079460000", []string{"scoped", "portal"}},
		{invoice, "/invoices", invoice, []string{"masked", "reseller"}},
		{"ivr", "/menus", "", nil},
		{"smtp", "/mail", "", nil},
		{"trunk", "/gateways/mapping", "", []string{"masked", "reseller"}},
		{"calling card", "/card-batches", "", []string{"masked"}},
		{"clearing account", "/carriers", "", []string{"masked"}},
		{"retention", "/params", "CDR_DAYS_KEPT", []string{"masked"}},
		{"high risk", "/fraud-rules", "high_risk", nil},
	} {
		for name, token := range tokens {
			res, body := w.request(http.MethodGet, client.Prefix+"/search?q="+url.QueryEscape(c.text), token, "")
			var list client.List[client.SearchHit]
			if err := json.Unmarshal([]byte(body), &list); err != nil || res.StatusCode != http.StatusOK {
				t.Fatalf("%s searches for %q: %s", name, c.text, body)
			}
			found := slices.ContainsFunc(list.Items, func(h client.SearchHit) bool { return h.Screen == c.screen && h.ID == c.id })
			if want := name == "admin" || slices.Contains(c.finders, name); found != want {
				t.Errorf("%s finds %q: %t, want %t: %s", name, c.text, found, want, body)
			}
		}
	}
}
