package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/node/client"
	"tandem/node/host/budget"
)

// planOf makes a plan from lines such as PATCH /accounts/acme {"locked":true}. A body that is not JSON is a file.
func planOf(lines string) (p client.Plan) {
	for line := range strings.Lines(strings.TrimSpace(lines)) {
		part := append(strings.Fields(line), "")
		r := client.PlannedRequest{Method: part[0], Path: part[1], Body: json.RawMessage(part[2])}
		if !json.Valid(r.Body) {
			r.Body, r.File = nil, strings.TrimSpace(strings.Join(part[2:], "\n"))
		}
		p.Requests = append(p.Requests, r)
	}
	return p
}

// chat makes calls of one minute.
func (w *world) chat(first byte, callees ...string) {
	for i, callee := range callees {
		id := w.place(first+byte(i), callee)
		w.wait(time.Minute)
		w.owned(&calls.EndCall{Call: id, Epoch: 1, How: calls.EndFact, Reason: core.EndNormal})
	}
}

func TestPreviewOfRoutes(t *testing.T) {
	w := newWorld(t)
	w.business()
	w.chat(1, "442079460000", "442079460001", "441130000000", "8613800138000")
	w.script(w.token(client.RoleAdmin), `200 PATCH /gateways/routing/telco-out {"max_calls":1}`)
	w.place(9, "442079460009") // the main carrier is busy at this moment, which must not look like a move
	const second = `PUT /accounts/second {"type":"carrier","currency":"USD"}
		PUT /rate-tables/second {"currency":"USD"}
		POST /rate-tables/second/imports?once=true Prefix,Rate,Increments 4,0.001,1/1
		PATCH /accounts/second {"rate_table":"second"}
		PUT /gateways/routing/second {"account":"second","addrs":["203.0.113.7"],`
	before := w.state.Hash()
	for plan, want := range map[string]string{
		second + `"prefixes":["4420"],"priority":10}`: "telco-out>second:2:2m0s",
		second + `"prefixes":["4420"],"backup":true}`: "",
		second + `"prefixes":[""],"priority":10}`:     "",
		second + `"prefixes":[""],"priority":10}
			PUT /params/ROUTE_ORDER {"value":"cost"}`: "telco-out>second:3:3m0s",
		second + `"prefixes":["44"],"backup":true}
			PATCH /gateways/routing/telco-out {"disabled":true}`: "telco-out>second:3:3m0s telco-out>:1:1m0s",
		`PATCH /accounts/acme {"block_callee":["86"]}`: "telco-out>:1:1m0s",
		`DELETE /gateways/mapping/acme-in`:             "telco-out>:4:4m0s",
	} {
		p, err := w.admin.PreviewRoutes(t.Context(), planOf(plan))
		var moves []string
		for _, m := range p.Moves {
			moves = append(moves, fmt.Sprintf("%s>%s:%d:%s", m.From, m.To, m.Calls, m.Talk.Duration().Round(time.Second)))
		}
		if got := strings.Join(moves, " "); err != nil || got != want || p.Calls != 4 || p.Replayed != 4 {
			t.Errorf("%s\nmoves %q of %+v, %v; want %q", plan, got, p, err, want)
		}
	}
	if w.state.Hash() != before {
		t.Error("a preview has changed the state")
	}
}

// The calls that a gateway would get if it answered go to another gateway today, and a change of either gateway moves them.
func TestPreviewWithGatewaysThatAreDown(t *testing.T) {
	w := newWorld(t)
	w.business()
	w.chat(1, "442079460000")
	w.script(w.token(client.RoleAdmin), `200 PUT /gateways/routing/dead {"account":"telco","addrs":["203.0.113.7"],"prefixes":["4420"]}`)
	w.owned(&calls.Beat{Unreachable: []string{"dead"}})
	for plan, want := range map[string][2]string{
		`PATCH /gateways/routing/telco-out {"disabled":true}`: {"telco-out", "dead"}, // as the last resort
		`PATCH /gateways/routing/dead {"prefixes":["33"]}`:    {"dead", "telco-out"}, // when it is back
	} {
		p, err := w.admin.PreviewRoutes(t.Context(), planOf(plan))
		if err != nil || p.Moved != 1 || len(p.Down) != 1 || [2]string{p.Moves[0].From, p.Moves[0].To} != want {
			t.Errorf("%s: %+v, %v", plan, p, err)
		}
	}
}

// A planned request needs its own rights, and must have no effect outside the copy.
func TestPreviewFailsLikeItsRequests(t *testing.T) {
	w := newWorld(t)
	w.resale()
	ask := func(status int, token, path, plan, text string) {
		t.Helper()
		body, _ := json.Marshal(planOf(plan))
		if got := w.script(token, fmt.Sprint(status, " POST ", path, " ", string(body))); !strings.Contains(got, text) {
			t.Errorf("%s: %s; want %q", plan, got, text)
		}
	}
	admin, north := w.token(client.RoleAdmin), w.resellerToken("north")
	ask(422, admin, "/routes/preview", `PATCH /gateways/routing/telco-out {"priority":"high"}`, "body.priority")
	ask(422, admin, "/routes/preview", `PATCH /gateways/routing/ghost {}`, "not found")
	ask(422, admin, "/routes/preview", `POST /nowhere {}`, "body.requests[0].path")
	ask(403, admin, "/routes/preview", `POST /raft/transfer`, "not possible in a dry run")
	ask(403, admin, "/routes/preview", `POST /routes/preview {}`, "not possible in a dry run")
	ask(403, w.token(client.RoleRouting), "/routes/preview", `POST /accounts/acme/topups {"amount":"5"}`, "role")
	ask(403, north, "/routes/preview", `DELETE /phones/1`, "staff")
	bought, _ := w.state.Ledger.Account("north")
	ask(404, north, "/rate-tables/"+bought.RateTable+"/preview", `DELETE /phones/1`, "not found")
	w.script(north, `200 PUT /rate-tables/north.a {"currency":"USD","reseller":"north"}`)
	ask(200, north, "/rate-tables/north.a/preview", `PUT /rate-tables/north.a/rates/44 {"price":"1"}`, `"changed":1`)
}

// A preview holds one of its tenant's slots, so its requests must not wait for another.
func TestPreviewNeedsOneSlot(t *testing.T) {
	w := newWorld(t)
	w.resale()
	north := w.resellerToken("north")
	w.script(north, `200 PUT /rate-tables/north.a {"currency":"USD","reseller":"north"}`)
	for range budget.MaxRunning - 1 {
		ctx, other := w.budgets.Track(t.Context())
		if err := other.Begin(ctx, w.state.Ledger.TenantOf("north")); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(other.End)
	}
	body, _ := json.Marshal(planOf(`PUT /rate-tables/north.a/rates/44 {"price":"1"}`))
	w.script(north, "200 POST /rate-tables/north.a/preview "+string(body))
}

// The preview tests the edited rule, and counts the call of a reseller's customer once.
func TestPreviewOfAFraudRule(t *testing.T) {
	w := newWorld(t)
	w.resale()
	w.script(w.token(client.RoleAdmin), `
		200 PUT /rate-tables/wholesale/rates/49 {"price":"0.01"}
		200 PUT /gateways/mapping/bakery {"account":"bakery","addrs":["192.0.2.77"]}
		200 PUT /fraud-rules/few {"prefixes":["86"],"max_attempts":1,"disabled":true}`)
	for i := range byte(3) {
		id := core.CallID{7, i}
		w.owned(&calls.StartCall{Call: id, MappingGateway: "bakery", Source: core.AddrFrom16(w.state.Directory.FindMappingGateway("bakery").Addrs[0].IP, 5060), Callee: "4930123456"})
		w.owned(&calls.EndCall{Call: id, Epoch: 1, How: calls.EndFact, Reason: core.EndCanceled})
	}
	saved, err := w.admin.DryRunFraudRule(t.Context(), "few")
	if err != nil || saved.Watched != 0 {
		t.Errorf("the saved rule: %+v, %v", saved, err)
	}
	edited, err := w.admin.PreviewFraudRule(t.Context(), "few", planOf(`PATCH /fraud-rules/few {"prefixes":["49"]}`))
	if err != nil || edited.Watched != 3 || len(edited.Findings) == 0 {
		t.Errorf("the edited rule: %+v, %v; want 3 calls, and findings", edited, err)
	}
}

func scheduleText(rates []client.Rate) string {
	var rows []string
	for _, r := range rates {
		text := fmt.Sprintf("%s=%s/%d", r.Prefix, r.Price, r.First)
		if r.From.Year() >= 2090 {
			text += fmt.Sprint(" from ", r.From.Year())
		}
		if !r.Until.IsZero() {
			text += fmt.Sprint(" until ", r.Until.Year())
		}
		rows = append(rows, text)
	}
	return strings.Join(rows, ", ")
}

// Each change is previewed and then made. The list of scheduled rates must then be as the preview has said.
func TestEditsWhileDecksAreScheduled(t *testing.T) {
	w := newWorld(t)
	w.business()
	admin := w.token(client.RoleAdmin)
	w.script(admin, `
		200 POST /rate-tables/retail/imports?from=2090-06-01 prefix,price,increments 44,0.02,1/1 4420,0.03,60/60
		200 POST /rate-tables/retail/imports?from=2092-06-01 prefix,price,increments 44,0.02,1/1 4420,0.04,60/60`)
	listed := func(prefix string) string {
		list, err := w.admin.Rates(t.Context(), client.RateQuery{Table: "retail", Prefix: prefix, Scheduled: true})
		if err != nil {
			t.Fatal(err)
		}
		return scheduleText(list.Items)
	}
	const rates = "/rate-tables/retail/rates/"
	for _, c := range []struct{ request, answer, prefix, want string }{
		{`PUT ` + rates + `33 {"price":"0.5","first":6}`, `"until":"2090`, "33", "33=0.50/6 until 2090"},
		{`PUT ` + rates + `33 {"price":"0.6","keep":true}`, `"0.60"`, "33", "33=0.60/6"},
		{`PUT ` + rates + `4420 {"price":"0.07","from":"2091-06-01"}`, `"until":"2092`, "4420",
			"4420=0.01/60 until 2090, 4420=0.03/60 from 2090 until 2091, 4420=0.07/60 from 2091 until 2092, 4420=0.04/60 from 2092"},
		{`DELETE ` + rates + `33`, `"until":"2090`, "33", "33=0.60/6 from 2090"},
		{`DELETE ` + rates + `8613?keep=true`, `"index"`, "8613", ""},
		{`DELETE ` + rates + `4420?keep=true`, `"index"`, "4420", ""},
	} {
		p, err := w.admin.PreviewRates(t.Context(), "retail", planOf(c.request))
		if err != nil || p.Changed != 1 || scheduleText(p.Differences[0].Old) != listed(c.prefix) || scheduleText(p.Differences[0].New) != c.want {
			t.Fatalf("%s: preview %+v, %v; want %s", c.request, p, err, c.want)
		}
		if falls := len(p.Fallbacks) == 1 && p.Fallbacks[0].To == "44"; falls != (c.prefix == "4420" && c.want == "") {
			t.Errorf("%s: fallbacks %+v", c.request, p.Fallbacks)
		}
		answer := w.script(admin, "200 "+c.request)
		if !strings.Contains(answer, c.answer) || strings.Contains(c.request, "keep") && strings.Contains(answer, "until") {
			t.Errorf("%s: %s; want %s", c.request, answer, c.answer)
		}
		if got := listed(c.prefix); got != c.want {
			t.Errorf("%s: %s; want %s", c.request, got, c.want)
		}
	}
	w.script(admin, `
		200 PUT `+rates+`44 {"price":"0","kind":"locked","keep":true}
		422 DELETE `+rates+`44?keep=true
		200 DELETE `+rates+`44`)
	customer := w.user("anna", client.Patch{"role": "portal", "account": "acme"})
	customer.signIn(http.StatusOK, "anna", userPassword, "")
	w.script(admin, `200 PUT `+rates+`39 {"price":"0.5","from":"2091-06-01"}`)
	if seen := customer.gets(http.StatusOK, "GET /rate-tables/retail/rates?scheduled=true", "").Body.String(); strings.Contains(seen, "2091") {
		t.Errorf("a customer sees the scheduled versions: %s", seen)
	}
}

func TestPreviewOfARollbackShowsManualEdits(t *testing.T) {
	w := newWorld(t)
	w.business()
	w.script(w.token(client.RoleAdmin), `
		200 POST /rate-tables/retail/imports?mode=update prefix,price 44,0.05
		200 PUT /rate-tables/retail/rates/33 {"price":"0.5"}`)
	p, err := w.admin.PreviewRates(t.Context(), "retail", planOf(`POST /rate-tables/retail/rollback {}`))
	if err != nil || p.Changed != 2 || p.Differences[0].Prefix != "33" || p.Differences[0].New != nil || scheduleText(p.Differences[1].New) != "44=0.02/1" {
		t.Errorf("%+v, %v", p, err)
	}
}

// A deck and its undo can both move calls.
func TestPreviewOfTheRoutesOfADeck(t *testing.T) {
	w := newWorld(t)
	w.business()
	w.chat(1, "442079460000", "8613800138000")
	admin, before := w.token(client.RoleAdmin), w.state.Hash()
	const deck = "prefix,price,increments 44,0.001,1/1"
	if got := w.script(admin, "200 POST /rate-tables/wholesale/imports/routes?accept=true "+deck); !strings.Contains(got, `"moved":1,`) || !strings.Contains(got, "8613800138000") {
		t.Errorf("a deck without China: %s", got)
	}
	if w.state.Hash() != before {
		t.Error("a preview has changed the state")
	}
	w.script(w.token(client.RoleViewer), "403 POST /rate-tables/wholesale/imports/routes "+deck)
	w.script(admin, "200 POST /rate-tables/wholesale/imports?accept=true "+deck)
	p, err := w.admin.PreviewRoutes(t.Context(), planOf(`POST /rate-tables/wholesale/rollback {}`))
	if err != nil || p.Moved != 1 || p.Moves[0].To != "telco-out" {
		t.Errorf("its undo: %+v, %v", p, err)
	}
}

func TestPreviewOfANumberList(t *testing.T) {
	w := newWorld(t)
	admin := w.token(client.RoleAdmin)
	w.script(admin, `200 PUT /number-lists/barred {"numbers":["4411"]}`)
	plan, _ := json.Marshal(planOf(`PATCH /number-lists/barred {"numbers":["4422"]}`))
	for request, want := range map[string]bool{
		"POST /number-lists/barred/test/4422 " + string(plan): true, "POST /number-lists/barred/test/4411 " + string(plan): false,
		"GET /number-lists/barred/test/4411": true,
	} {
		if got := w.script(admin, "200 "+request); strings.Contains(got, `"matches":true`) != want {
			t.Errorf("%s: %s", request, got)
		}
	}
}
