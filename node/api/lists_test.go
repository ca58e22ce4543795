package api

import (
	"net/http"
	"path"
	"regexp"
	"strings"
	"testing"

	"tandem/node/client"
)

// rejects checks that a request gets a 422 response that contains all the given texts. The path may be a template.
func (w *world) rejects(method, template string, texts ...string) {
	w.t.Helper()
	target := strings.NewReplacer("/accounts/{id}", "/accounts/acme", "/rate-tables/{id}", "/rate-tables/retail").Replace(template)
	target = regexp.MustCompile(`\{\w+\}`).ReplaceAllString(target, "1")
	res, body := w.request(strings.ToUpper(method), client.Prefix+target, w.token(client.RoleAdmin), "")
	for _, text := range texts {
		if res.StatusCode != http.StatusUnprocessableEntity || !strings.Contains(body, text) {
			w.t.Errorf("%s %s: %d %.300s, want 422 with %q", method, target, res.StatusCode, body, text)
			return
		}
	}
}

func TestInvalidCursors(t *testing.T) {
	w := newWorld(t)
	w.business()
	first, err := w.admin.Accounts(t.Context(), client.ObjectQuery{Page: client.Page{Limit: 1}})
	if err != nil {
		t.Fatal(err)
	}
	for template, operations := range readDocument(t).Paths {
		for _, p := range operations["get"].Parameters {
			if p.Name != "cursor" {
				continue
			}
			for _, cursor := range []string{"zzz", "!", "MQ", first.Next[:len(first.Next)-2], first.Next} {
				if template != "/accounts" || cursor != first.Next {
					w.rejects("GET", template+"?cursor="+cursor, "query.cursor")
				}
			}
		}
	}
	sorted, err := w.admin.Accounts(t.Context(), client.ObjectQuery{Page: client.Page{Limit: 1}, Sort: "balance"})
	if err != nil {
		t.Fatal(err)
	}
	for _, order := range []string{"", "-balance", "name"} {
		w.rejects("GET", "/accounts?sort="+order+"&cursor="+sorted.Next, "query.cursor")
	}
	_, body := w.request("GET", client.Prefix+"/accounts?totals=true&cursor="+first.Next, w.token(client.RoleAdmin), "")
	if strings.Contains(body, "acme") || !strings.Contains(body, "telco") {
		t.Errorf("the second page with totals: %s", body)
	}
}

// values returns the enumeration of a schema or of its items.
func (s documentedSchema) values() []string {
	if s.Items != nil {
		return s.Items.Enum
	}
	return s.Enum
}

// enumerations returns the valid values of the properties of an object and its nested objects.
func (d document) enumerations(object documentedSchema) map[string][]string {
	found := map[string][]string{}
	for name, p := range d.Components.Schemas[path.Base(object.Ref)].Properties {
		if p.values() != nil {
			found[name] = p.values()
		}
		for nested, values := range d.enumerations(p) {
			found[name+"."+nested] = values
		}
	}
	return found
}

func TestInvalidFilters(t *testing.T) {
	w, doc := newWorld(t), readDocument(t)
	w.business()
	w.allowListening()
	get := func(target string) string {
		_, body := w.request("GET", client.Prefix+target, w.token(client.RoleAdmin), "")
		return body
	}
	for template, operations := range doc.Paths {
		for method, op := range operations {
			for _, p := range op.Parameters {
				if p.In == "query" && p.Schema.values() != nil {
					w.rejects(method, template+"?"+p.Name+"=zzz", p.Schema.values()...)
				}
				if p.Name != "where" {
					continue
				}
				object := doc.Paths[template+"/{id}"]["get"].Responses["200"].Content["application/json"].Schema
				for field, values := range doc.enumerations(object) {
					all := get(template + "?where=" + field + "=" + strings.Join(values[:min(len(values), 8)], ","+field+"="))
					if strings.Contains(all, "unknown field") { // not every property can be used in a filter
						continue
					} else if !strings.Contains(all, `"items"`) {
						t.Errorf("%s rejects a valid value of %s: %s", template, field, all)
					}
					w.rejects(method, template+"?where="+field+"=zzz", values...)
				}
			}
		}
	}
	for target, valid := range map[string]string{
		"/accounts?where=type!=client": "customer", "/audit?kind=zzz": "routing gateway", "/cdrs?reason=zzz": "no-answer",
		"/cdrs/export?reason=zzz": "no-answer", "/reports/profit?by=zzz": "customer", "/reports/profit/file?by=zzz": "customer",
	} {
		w.rejects("GET", target, valid)
	}
	if body := get("/gateways/routing?where=protocol=sip"); !strings.Contains(body, "telco-out") {
		t.Errorf("a filter does not find the default value: %s", body)
	}
}

// A list whose keys are sequence numbers continues where the previous page ended.
func TestSequenceCursor(t *testing.T) {
	w := newWorld(t)
	for _, subject := range []string{"ups", "door"} {
		w.request("POST", client.Prefix+"/alarms", w.token(client.RoleAdmin), `{"subject":"`+subject+`","text":"fails"}`)
	}
	next := client.Prefix + "/alarm-events?limit=1"
	for _, subject := range []string{"door", "ups"} {
		res, body := w.request("GET", next, w.token(client.RoleAdmin), "")
		if !strings.Contains(body, `"subject":"`+subject) {
			t.Fatalf("%s: %s, want %s", next, body, subject)
		}
		next, _, _ = strings.Cut(strings.TrimPrefix(res.Header.Get("Link"), "<"), ">")
	}
}
