package api

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/node/client"
	"tandem/node/host/budget"
)

// script sends one request per line, in the form STATUS METHOD PATH BODY. It returns all responses.
func (w *world) script(token, lines string) (answers string) {
	w.t.Helper()
	for line := range strings.Lines(strings.TrimSpace(lines)) {
		part := strings.Fields(line)
		res, body := w.request(part[1], client.Prefix+part[2], token, strings.Join(part[3:], "\n"), client.HeaderKey, client.NewKey())
		if strconv.Itoa(res.StatusCode) != part[0] {
			w.t.Errorf("%.200s: %d %s", strings.TrimSpace(line), res.StatusCode, body)
		}
		answers += body
	}
	return answers
}

func TestResellerProvisions(t *testing.T) {
	w := newWorld(t)
	w.resale()
	north, admin := w.resellerToken("north"), w.token(client.RoleAdmin)
	w.script(admin, `
		200 PATCH /accounts/north {"reseller_numbers":["4930"],"reseller_networks":["198.51.100.0/24"]}
		200 PUT /phones/49309 {"account":"acme"}
		200 PUT /gateways/mapping/inside {"account":"acme","addrs":["198.51.100.192/28"]}
		200 PUT /phones/77 {"account":"bakery"}
		200 PUT /gateways/mapping/shared {"account":"bakery","addrs":["203.0.113.1"],"tech_prefix":"1"}`)
	w.script(north, `
		200 PUT /accounts/north.sub {"type":"customer","currency":"USD","reseller":"north","is_reseller":true}
		200 PUT /accounts/north.shop {"type":"customer","currency":"USD","reseller":"north.sub"}
		403 PUT /accounts/shop {"type":"customer","currency":"USD","reseller":"north"}
		403 PATCH /accounts/north.sub {"reseller_numbers":["1"]}
		409 PATCH /accounts/north.sub {"reseller":"north.shop"}
		200 PUT /rate-tables/north.a {"currency":"USD","reseller":"north"}
		403 PUT /rate-tables/north.b {"currency":"USD"}
		403 PUT /rate-tables/north?replace=true {"currency":"USD","reseller":"north"}
		403 PATCH /rate-tables/north {"reseller":"north"}
		403 PATCH /rate-tables/north.a {"reseller":null}
		200 POST /rate-tables/north.a/imports code,rate 49,1
		200 GET /rate-tables/north.a/versions
		200 POST /rate-tables/north.a/imports code,rate 49,2
		200 GET /rate-tables/north.a/diff
		403 POST /rate-tables/north/imports code,rate 49,0
		403 POST /rate-tables/north/imports?dry_run=true code,rate 49,0
		200 POST /rate-tables/bakery/imports?dry_run=true code,rate 49,1
		404 POST /rate-tables/eurotel/imports?dry_run=true code,rate 49,0
		200 POST /rate-tables/north/rate-decks?percent=10
		404 POST /rate-tables/north/rate-decks?from=2090-01-01
		404 POST /rate-tables/eurotel/rate-decks
		404 GET /rate-tables/north/diff
		403 POST /accounts/eurotel/reconciliations
		200 PUT /phones/49301 {"account":"north.shop","password":"long-enough"}
		403 PUT /phones/4940 {"account":"bakery"}
		403 PUT /phones/49302 {"account":"acme"}
		403 PUT /phones/49302 {"account":"north"}
		403 PUT /phones/49302 {"account":"bakery","user":"1001"}
		403 PUT /phones/49309?replace=true {"account":"bakery"}
		200 DELETE /phones/49301
		403 DELETE /phones/77
		200 PUT /gateways/mapping/north.g {"account":"bakery","addrs":["198.51.100.0/25"]}
		403 PUT /gateways/mapping/north.h {"account":"bakery","addrs":["198.51.100.0/23"]}
		403 PUT /gateways/mapping/north.h {"account":"bakery","addrs":["198.51.100.192/28"],"tech_prefix":"44"}
		403 PUT /gateways/mapping/north.h {"account":"bakery","addrs":["198.51.100.200"]}
		403 PUT /gateways/mapping/north.h {"account":"bakery","username":"north.h"}
		403 PATCH /gateways/mapping/north.g {"addrs":["203.0.113.2"]}
		403 PATCH /gateways/mapping/north.g {"account":"acme"}
		403 PATCH /gateways/mapping/north.g {"username":"1001"}
		403 PATCH /gateways/mapping/north.g {"routes":["telco-out"]}
		403 PATCH /gateways/mapping/shared {"tech_prefix":"22"}
		200 PATCH /gateways/mapping/shared {"disabled":true}
		200 POST /accounts/bakery/zero {}
		403 POST /accounts/north/zero {}
		200 GET /payments?account=bakery
		404 GET /payments?account=acme`)
	if versions := w.script(admin, "200 GET /rate-tables/north/versions"); strings.Contains(versions, "unfinished") {
		t.Errorf("it has left rows in the table that it buys by: %s", versions)
	}
	w.script(admin, `200 PATCH /accounts/north {"locked":true}`)
	w.script(north, `403 POST /accounts/bakery/topups {"amount":"5"}`)
}

func TestResellerLimits(t *testing.T) {
	w := newWorld(t)
	w.resale()
	north := w.resellerToken("north")
	w.script(north, "413 POST /rate-tables/bakery/imports "+strings.Repeat("x", maxResellerUpload+1))
	w.script(north, "413 POST /rate-tables/bakery/imports code,rate"+strings.Repeat(" 10000-19999,1", maxResellerRows/10_000+1))
	for i := range 49 {
		w.script(north, fmt.Sprintf(`200 PUT /rate-tables/north.%d {"currency":"USD","reseller":"north"}`, i))
	}
	w.script(north, `507 PUT /rate-tables/north.more {"currency":"USD","reseller":"north"}`)
	w.script(w.token(client.RoleAdmin), `200 PATCH /accounts/north {"reseller_changes":50}`)
	const pay = ` POST /accounts/bakery/topups {"amount":"5"}`
	w.script(north, "200"+pay+"\n507"+pay)
	w.at = w.at.Add(24 * time.Hour)
	w.script(north, "200"+pay)
}

// A direct customer of the operator moves to a reseller. The reseller must not see the customer's earlier history.
func TestResellerSeesNoEarlierHistory(t *testing.T) {
	w := newWorld(t)
	w.resale()
	w.owned(&calls.EndCall{Call: w.place(1, "8613800138000"), Epoch: 1, How: calls.EndDecision, Reason: core.EndCommitTimeout})
	north, admin := w.resellerToken("north"), w.token(client.RoleAdmin)
	w.script(admin, `200 POST /accounts/acme/zero {}`)
	w.at = w.at.Add(time.Second)
	w.script(admin, `200 PATCH /accounts/acme {"reseller":"north"}`)
	for _, read := range []string{"200 GET /accounts/acme/ledger", "200 GET /payments?account=acme", "200 GET /cdrs?account=acme"} {
		if ours, its := w.script(admin, read), w.script(north, read); !strings.Contains(ours, "acme") || strings.Contains(its, "acme") {
			t.Errorf("%s: we see %s, the reseller %s", read, ours, its)
		}
	}
}

// A reseller's commands that the state machine would reject never enter the log. All other commands count against the
// reseller's budget of bytes.
func TestResellerCannotFillTheLog(t *testing.T) {
	w := newWorld(t)
	w.resale()
	north := w.resellerToken("north")
	index := func() (i uint64) {
		w.View(func(st *fsm.State) { i = st.Index() })
		return i
	}
	before, long := index(), `"1`
	for i := range 400 {
		long += fmt.Sprintf(`","49%05d`, i)
	}
	w.script(north, `403 PATCH /accounts/bakery {"block_callee":[`+long+`"]}`)
	w.script(north, `403 PUT /accounts/foreign {"type":"customer","currency":"USD"}`)
	if index() != before {
		t.Errorf("%d rejected commands went through the log", index()-before)
	}
	junk := " POST /rate-tables/bakery/imports " + strings.Repeat("x", maxResellerUpload-1000)
	_, burst := budget.Bytes.Limit()
	for range int(burst) / maxResellerUpload {
		w.script(north, "413"+junk)
	}
	w.script(north, "429"+junk)
}

func TestResellerCannotLiftTheProvidersRestrictions(t *testing.T) {
	w := newWorld(t)
	w.resale()
	north, admin := w.resellerToken("north"), w.token(client.RoleAdmin)
	w.script(north, `200 PUT /accounts/north.shop {"type":"customer","currency":"USD","reseller":"north","block_callee":["33"]}`)
	w.script(admin, `200 PUT /gateways/mapping/north.gw {"account":"north.shop","addrs":["198.51.100.7"]}
		200 PATCH /accounts/north.shop {"locked":true,"block_callee":["33","882"]}`)
	w.script(north, `403 PATCH /accounts/north.shop {"locked":false}
		403 POST /accounts/north.shop/unlock
		403 PATCH /accounts/north.shop {"block_callee":["33","8821"]}
		403 DELETE /accounts/north.shop
		403 PATCH /gateways/mapping/north.gw {"account":"bakery"}
		200 PATCH /accounts/north.shop {"block_callee":["882"]}`)
	w.script(admin, `200 PATCH /accounts/north.shop {"locked":false,"block_callee":[]}`)
	w.script(north, `200 PATCH /accounts/north.shop {"locked":true}
		200 PATCH /accounts/north.shop {"locked":false}
		200 PATCH /gateways/mapping/north.gw {"account":"bakery"}
		200 DELETE /accounts/north.shop`)
}
