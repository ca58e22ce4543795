package api

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/cards"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/members"
	"tandem/node/client"
)

// simulationText gives the payer and the targets of each call, or the reason for its rejection.
func simulationText(s client.Simulation) string {
	describe := func(c client.SimulatedCall) string {
		text := c.Account
		for _, k := range c.Candidates {
			text += strings.TrimSuffix(" "+k.Target+":"+k.Name, ":")
		}
		if c.Code != "ok" {
			return c.Code
		} else if c.DeadEnd {
			text += " (dead end)"
		}
		return text
	}
	text := describe(s.SimulatedCall)
	for _, next := range s.Following {
		text += fmt.Sprintf("; %s of %d: %s", next.Cause, next.From, describe(next.SimulatedCall))
	}
	return text
}

// simulatedWorld has a number for each kind of call.
const simulatedWorld = `
	200 PUT /accounts/shop {"type":"customer","currency":"USD","rate_table":"retail","credit":"10"}
	200 PUT /accounts/strict {"type":"customer","currency":"USD","rate_table":"retail","credit":"10","block_callee":["44113"]}
	200 PATCH /gateways/mapping/acme-in {"allow_transfer":true,"max_calls":5}
	200 PUT /gateways/mapping/telco-in {"account":"telco","addrs":["203.0.113.9"],"delivers_dids":true}
	200 PUT /gateways/routing/pbx {"account":"shop","addrs":["192.0.2.30"]}
	200 PUT /gateways/routing/bot {"account":"telco","prefixes":["4479"],"url":"wss://agent.example/media"}
	200 PUT /number-lists/emergency {"numbers":["112"]}
	200 PUT /phones/441 {"account":"shop","forward_no_answer":["441130000000"]}
	200 PUT /phones/442 {"account":"shop","forward_always":["441130000000"]}
	200 PUT /phones/443 {"account":"strict","forward_always":["441130000000"]}
	200 PUT /phones/444 {"account":"shop","forward_always":["voicemail"],"voicemail_to":["a@example.com"]}
	200 PUT /phones/445 {"account":"shop"}
	200 PUT /phones/446 {"account":"shop","forward_always":["447"]}
	200 PUT /phones/447 {"account":"shop","forward_always":["446"]}
	200 PUT /menus/desk {"account":"shop","steps":[{"name":"dial","action":"dial","value":"441130000000"}]}
	200 PUT /access-numbers/800 {"service":"cards","free":true}
	200 PUT /access-numbers/801 {"service":"echo"}
	200 PUT /access-numbers/802 {"service":"menu","menu":"desk"}
	200 PUT /access-numbers/803 {"service":"callback"}
	200 PUT /bound-numbers/441139999999 {"account":"acme"}
	200 PUT /card-batches/b {"value":"5","currency":"USD","rate_table":"retail"}
	200 POST /card-batches/b/cards {"count":2}
	200 PUT /rate-tables/retail/rates/8613 {"price":"0.1","class":"invalid","kind":"surcharge"}
	200 PUT /dids/442070000001 {"account":"shop","currency":"USD","supplier":"telco","gateway":"pbx"}
	200 PUT /dids/442070000002 {"account":"shop","currency":"USD","phone":"441","fallback_forward":"441130000000"}
	200 PUT /dids/442070000003 {"account":"shop","currency":"USD","access_number":"802"}`

// The simulator explains every kind of call of the call rules.
func TestSimulatorExplainsEveryKind(t *testing.T) {
	w := newWorld(t)
	w.business()
	w.script(w.token(client.RoleAdmin), simulatedWorld)
	w.must(&cards.SetStatus{Batch: "b", Status: cards.Active})
	w.must(&members.NodeUp{Node: "n2", Incarnation: 1, Level: fsm.Level, Addresses: []members.ServiceAddress{{IP: "203.0.113.1"}}})
	desk, _ := core.ParseAddr("198.51.100.7:5060")
	w.must(&directory.PutBinding{
		Number: "441", CallID: "r", CSeq: 1, Flow: directory.Flow{ServiceAddr: "203.0.113.1", Via: "udp", Peer: desk},
		Contacts: []directory.Contact{{URI: "sip:441@198.51.100.7", For: time.Hour}},
	})
	const acme, supplier, outside, out = `"account":"acme",`, `"mapping_gateway":"telco-in",`, `"441130000000"`, "carrier:telco-out"
	const bound, next = acme + `"caller":"441139999999",`, `,"then_callee":"441130000001"`
	before, seen := w.state.Hash(), map[string]bool{}
	for _, c := range [][2]string{
		{acme + `"callee":` + outside, "acme " + out},
		{acme + `"callee":"112"`, "acme " + out},
		{acme + `"callee":"447900000000"`, "acme websocket:bot " + out},
		{acme + `"callee":"441"`, "acme phone:441; no-answer of 0: shop " + out},
		{acme + `"callee":"442"`, "acme forward:441130000000; unconditional of 0: shop " + out},
		{acme + `"callee":"443"`, "acme forward:441130000000 (dead end); unconditional of 0: callee-forbidden"},
		{acme + `"callee":"444"`, "acme forward:voicemail; unconditional of 0: shop voicemail:444"},
		{acme + `"callee":"445"`, "callee-offline"},
		{acme + `"callee":"446"`, "acme forward:447 (dead end); unconditional of 0: shop forward:446 (dead end); " +
			"unconditional of 1: shop forward:447 (dead end); unconditional of 2: looping"},
		{`"mapping_gateway":"phone:445","callee":"441"`, "shop phone:441; no-answer of 0: shop " + out},
		{`"mapping_gateway":"phone:445","credential":"gone","callee":` + outside, "callee-forbidden"},
		{supplier + `"callee":"442070000001"`, "shop trunk:pbx"},
		{`"source":"203.0.113.9","callee":"442070000003"`, "shop menu:desk"},
		{supplier + `"callee":"442070000002"`, "shop delivery:441 forward:441130000000; unconditional of 0: shop phone:441; " +
			"no-answer of 1: shop " + out + "; unconditional of 0: shop " + out},
		{acme + `"callee":"442070000001"`, "acme did:442070000001; unconditional of 0: shop trunk:pbx"},
		{acme + `"callee":"801"`, "acme echo:801"},
		{acme + `"callee":"801"` + next, "acme echo:801; dial of 0: conflict"},
		{acme + `"callee":"802"` + next, "acme menu:desk; dial of 0: shop " + out},
		{acme + `"callee":"800"` + next, "acme cards:800; dial of 0: unknown-account"},
		{acme + `"callee":"800","card":"b-00001"` + next, "acme cards:800; dial of 0: " + cards.AccountID("b-00001") + " " + out},
		{bound + `"callee":"800"` + next, "acme cards:800; dial of 0: acme " + out},
		{bound + `"callee":"803"` + next, "callee-busy; callback of 0: acme " + out + "; dial of 1: acme " + out},
		{acme + `"callee":"803"`, "callee-busy; callback of 0: caller-forbidden"},
		{acme + `"start":"api","callee":` + outside, "acme " + out},
		{acme + `"routing_gateway":"bot","callee":` + outside, "acme websocket:bot"},
		{acme + `"start":"external","callee":` + outside, "acme external"},
		{acme + `"then":"transfer","callee":` + outside + next, "acme " + out + "; transfer of 0: acme " + out},
		{acme + `"then":"caller-transfer","callee":` + outside + next, "acme " + out + "; caller-transfer of 0: acme " + out},
		{acme + `"then":"callee-transfer","callee":"441"` + next, "acme phone:441; no-answer of 0: shop " + out + "; callee-transfer of 0: shop " + out},
		{acme + `"then":"redirect","callee":` + outside + next, "acme " + out + "; redirect of 0: acme " + out},
		{acme + `"then":"replace","callee":` + outside, "acme " + out + "; replace of 0: acme replace"},
		{acme + `"callee":"8613800138000"`, "acme " + out},
	} {
		var in client.SimulateRequest
		if err := json.Unmarshal([]byte("{"+c[0]+"}"), &in); err != nil {
			t.Fatal(err)
		}
		s, _, err := w.admin.Simulate(t.Context(), in)
		if got := simulationText(s); err != nil || got != c[1] {
			t.Errorf("%s\n got %s, %v (%s)\nwant %s", c[0], got, err, s.Detail, c[1])
		}
		for _, call := range append(s.Following, client.FollowingCall{SimulatedCall: s.SimulatedCall}) {
			for _, kind := range call.Kinds {
				seen[kind] = true
			}
		}
	}
	for kind := range strings.SplitSeq(calls.AllKinds.String(), ", ") {
		if !seen[kind] {
			t.Errorf("no simulated call has the kind %s", kind)
		}
	}
	if w.state.Hash() != before {
		t.Error("a simulation has changed the state")
	}
}
