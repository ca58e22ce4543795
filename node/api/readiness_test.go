package api

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/node/client"
)

// A setting that cannot work is rejected, even if the cause is a change to an object that the setting refers to.
func TestUnworkableSettings(t *testing.T) {
	w := newWorld(t)
	w.business()
	w.script(w.token(client.RoleAdmin), `
		422 PUT /gateways/routing/new {"account":"telco","host":"h.example"}
		422 PATCH /gateways/routing/telco-out {"prefixes":[]}
		422 PATCH /gateways/routing/telco-out {"host":"sip:h.example"}
		422 PATCH /gateways/routing/telco-out {"profile":{"codecs":"G711"}}
		422 PATCH /gateways/routing/telco-out {"profile":{"codecs":"PCMA,G.729"}}
		200 PATCH /gateways/routing/telco-out {"host":"h.example:5080","profile":{"codecs":"pcma,G729"}}
		200 PUT /number-groups/block {}
		200 PUT /number-lists/pool {"groups":["block"]}
		422 PATCH /gateways/routing/telco-out {"caller_pool":"pool"}
		200 PATCH /number-groups/block {"ranges":["0099-0101"]}
		200 PATCH /gateways/routing/telco-out {"caller_pool":"pool"}
		409 PATCH /number-groups/block {"ranges":[]}
		409 PATCH /number-groups/block {"prefixes":["44"]}
		409 PATCH /number-lists/pool {"groups":[]}
		200 PUT /gateway-groups/lines {"max_calls":5}
		422 PATCH /gateways/routing/telco-out {"group":"lines","reserve":5}
		200 PATCH /gateways/routing/telco-out {"group":"lines","reserve":4}
		409 PATCH /gateway-groups/lines {"max_calls":4}`)
	s, _, err := w.admin.Simulate(t.Context(), client.SimulateRequest{Account: "acme", Callee: "442079460000"})
	if err != nil || len(s.Candidates) == 0 || s.Candidates[0].Caller != "0099" {
		t.Errorf("want a caller from the group's range: %+v, %v", s, err)
	}
}

func TestFindings(t *testing.T) {
	w := newWorld(t)
	w.business()
	findings := func() (out []string) {
		found, err := w.admin.Findings(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range found.Items {
			out = append(out, f.ID+": "+f.Problem)
		}
		return out
	}
	for _, step := range []struct {
		problem string
		fix     func() core.Body
	}{
		{"no continuous backup", func() core.Body { return &fsm.Put{Record: &exports.Sink{ID: "offsite", Type: exports.SinkBackup}} }},
		{"no restorable moment", func() core.Body {
			var k exports.Sink
			w.View(func(s *fsm.State) { k, _ = s.Exports.Sink("offsite") })
			return &exports.AdvanceSink{Sink: k.ID, Epoch: k.Progress.Epoch, From: k.Progress.Cursor, To: k.Progress.Cursor, Restorable: 1}
		}},
	} {
		if got := findings(); len(got) != 1 || !strings.Contains(got[0], step.problem) {
			t.Errorf("findings %q, want %q", got, step.problem)
		}
		w.must(step.fix())
	}
	if got := findings(); len(got) > 0 {
		t.Errorf("findings in sound settings: %q", got)
	}
	w.script(w.token(client.RoleAdmin), `
		200 PUT /accounts/idle {"type":"carrier","currency":"USD"}
		200 PUT /accounts/unpriced {"type":"customer","currency":"USD"}
		200 PUT /rate-tables/empty {"currency":"USD"}
		200 PUT /number-lists/nobody {}
		200 PUT /phones/1001 {"account":"unpriced"}
		200 PATCH /gateways/routing/telco-out {"profile":{"codecs":"G729"}}
		200 PUT /gateways/mapping/open {"account":"acme","rate_table":"empty","addrs":["0.0.0.0/0"],"profile":{"codecs":"PCMA"},"rules":{"caller_whitelist":"nobody"}}`)
	want := []string{
		"idle: This carrier has no routing gateway", "idle: This carrier has no rate table", "unpriced: This customer has no rate table",
		`open: Its list of allowed callers, "nobody", is empty`, "open: Its calls have no price", "open: It accepts calls from every address",
		"open: It can call only phones, because it has no codec in common",
		"1001: It has no password", "1001: Its calls have no price", "empty: It has no rates",
	}
	if got := findings(); !slices.EqualFunc(got, want, strings.HasPrefix) {
		t.Errorf("got %q\nwant %q", got, want)
	}
}

func TestOneResellerDoesNotFillTheFindings(t *testing.T) {
	w := newWorld(t)
	w.business()
	admin := &testBrowser{world: w, ticket: w.token(client.RoleAdmin)}
	admin.run(`PUT /accounts/north {"type":"customer","currency":"USD","is_reseller":true,"rate_table":"retail"}
		PUT /accounts/shop1 {"type":"customer","currency":"USD","reseller":"north","rate_table":"retail"}
		PUT /accounts/shop2 {"type":"customer","currency":"USD","reseller":"north","rate_table":"retail"}`)
	for _, request := range []string{"GET /findings", "GET /readiness?entity=account&id=shop2"} {
		if body := admin.gets(200, request, "").Body.String(); strings.Count(body, "because its reseller") != 1 {
			t.Errorf("%s: %s", request, body)
		}
	}
}

func TestReadiness(t *testing.T) {
	w := newWorld(t)
	w.business()
	w.script(w.token(client.RoleAdmin), `
		200 PUT /accounts/new {"type":"customer","currency":"USD","invoice_period":"month"}
		200 PUT /phones/1001 {"account":"new"}
		200 PUT /header-rules/strip {"direction":"outgoing","action":"remove","header":"X-Secret"}
		200 PUT /access-numbers/800 {"service":"echo"}
		200 PUT /dids/4930800 {"account":"acme","supplier":"telco"}
		200 PUT /channels/post {"url":"smtp://mail.example.com","from":"we@example.com"}
		200 PUT /report-schedules/monthly {"report":"statement","every":"month","account":"new","channel":"post"}
		200 PUT /rate-tables/empty {"currency":"USD"}
		422 PUT /fonts/junk {}
		422 GET /readiness?entity=node&id=n1
		404 GET /readiness?entity=account&id=nobody`)
	for _, c := range []struct {
		entity, id    string
		ready         bool
		link, command string
	}{
		{"phone", "1001", false, "/accounts?open=new&tab=settings&setting=rate_table", "account set new --rate-table RATE_TABLE"},
		{"account", "new", false, "/company", "report letterhead create default --name NAME"},
		{"header rule", "strip", true, "/gateways/routing?tab=settings&setting=profile.header_rules", "gateway set ID --role routing --header-rules HEADER_RULES"},
		{"access number", "800", true, "/dids?tab=settings&setting=access_number", "did set NUMBER --access-number ACCESS_NUMBER"},
		{"DID", "4930800", false, "/accounts?tab=gateways&open=telco", "gateway create ID --role mapping --delivers-dids=true --account telco --addrs ADDRESS"},
		{"report schedule", "monthly", false, "/accounts?open=new&tab=settings&setting=email", "account set new --email EMAIL"},
		{"rate table", "empty", false, "/rate-tables?open=empty&tab=import", "rate import empty FILE"},
	} {
		r, err := w.admin.Readiness(t.Context(), c.entity, c.id)
		if r.Ready != c.ready || !slices.ContainsFunc(r.Gaps, func(g client.Gap) bool { return g.Link == c.link && g.Command == "tandem "+c.command }) {
			t.Errorf("want %+v, got %+v, %v", c, r, err)
		}
	}
	if r, err := w.admin.Readiness(t.Context(), "channel", "post"); !r.Ready || len(r.UsedBy) != 1 || r.UsedBy[0].ID != "monthly" {
		t.Errorf("want a channel that the schedule uses: %+v, %v", r, err)
	}
	w.script(w.token(client.RoleViewer), `404 GET /readiness?entity=channel&id=post`)
}

func TestMissingExchangeRateIsFound(t *testing.T) {
	w := newWorld(t)
	w.business()
	w.script(w.token(client.RoleAdmin), `
		200 PATCH /gateways/routing/telco-out {"allow_unknown_cost":false}
		200 PUT /accounts/yen {"type":"customer","currency":"JPY"}`)
	found, err := w.admin.Findings(t.Context())
	if err != nil || !strings.Contains(fmt.Sprint(found), "skipped for customers in JPY") {
		t.Errorf("%+v, %v", found, err)
	}
}
