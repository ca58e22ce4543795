package api

import (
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
		`open: Its list of allowed callers, "nobody", is empty`, "open: It accepts calls from every address",
		"open: It can call only phones, because it has no codec in common",
		"1001: It has no password", "idle: This carrier has no rate table", "idle: This carrier has no routing gateway",
		"unpriced: This customer has no rate table", "empty: It is in use but has no rates",
	}
	if got := findings(); !slices.EqualFunc(got, want, strings.HasPrefix) {
		t.Errorf("got %q\nwant %q", got, want)
	}
}
