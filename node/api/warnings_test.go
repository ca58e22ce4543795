package api

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"tandem/billing"
	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/cards"
	"tandem/fsm/checkout"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/menu"
	"tandem/node/client"
	"tandem/node/host/login"
)

func TestWarningsStopAChangeUntilItIsConfirmed(t *testing.T) {
	const second = `PATCH /users/boris {"disabled":false}`
	const supplied = `PUT /gateways/mapping/supply {"account":"telco","addrs":["198.51.100.7"],"delivers_dids":true}
		PUT /dids/4930100 {"account":"acme","supplier":"telco"}
		PUT /dids/4930101 {"supplier":"telco"}`
	hash := login.Hash(userPassword)
	for _, c := range []struct {
		before, request, warning string
		byToken, onlyIfAsked     bool
	}{
		{request: `DELETE /users/olga`, warning: "last administrator", byToken: true},
		{request: `PATCH /users/olga {"disabled":true}`, warning: "last administrator", byToken: true},
		{request: `PATCH /users/olga {"password":null}`, warning: "last administrator", byToken: true},
		{request: `PATCH /users/olga {"hide_numbers":true}`, warning: "last administrator", byToken: true},
		{request: `PUT /users/olga?replace=true {"role":"viewer"}`, warning: "last administrator", byToken: true},
		{before: `PUT /users/invited {"role":"admin"}`, request: `PATCH /users/olga {"role":"billing"}`, warning: "last administrator"},
		{before: second, request: `DELETE /users/olga`, byToken: true},
		{before: second, request: `DELETE /users/boris`},
		{before: second, request: `PATCH /users/olga {"name":"Olga","networks":["127.0.0.0/8"]}`},
		{before: second, request: `DELETE /users/olga`, warning: "deletes your own login"},
		{before: second, request: `PATCH /users/olga {"disabled":true}`, warning: "disables your own login"},
		{before: second, request: `PATCH /users/olga {"role":"billing"}`, warning: "your own role"},
		{before: second, request: `PATCH /users/olga {"password":null}`, warning: "your own password"},
		{before: second, request: `PATCH /users/olga {"networks":["203.0.113.0/24"]}`, warning: "your own address"},
		{before: second, request: `PATCH /users/olga {"hide_numbers":true}`, warning: "hidden numbers"},
		{request: `PUT /blacklist/192.0.0.0%2F16 {}`, warning: "accounts: acme", onlyIfAsked: true},
		{request: `PUT /blacklist/203.0.113.9 {}`, warning: "accounts: telco", onlyIfAsked: true},
		{request: `PUT /blacklist/198.51.100.0%2F24 {}`},
		{before: `PUT /network-lists/whitelist {"networks":["192.0.2.10"]}`, request: `PUT /blacklist/192.0.2.0%2F24 {}`},
		{before: `PUT /blacklist/4930123 {"memo":"fraud"}`, request: `PUT /blacklist/4930123 {"memo":"spam"}`, warning: "fraud", onlyIfAsked: true},
		{before: `PUT /dids/4930100 {"account":"acme"}`, request: `PUT /access-numbers/4930100 {"service":"echo"}`, warning: "no caller", onlyIfAsked: true},
		{before: `PUT /access-numbers/4930100 {"service":"echo"}`, request: `PUT /dids/4930100 {"account":"acme"}`, warning: "no caller", onlyIfAsked: true},
		{request: `PUT /dids/4930100 {"account":"acme","setup_fee":"900000"}`, warning: "cannot pay", onlyIfAsked: true},
		{request: `PUT /dids/4930100 {"account":"acme","setup_fee":"0.01"}`},
		{before: supplied, request: `DELETE /gateways/mapping/supply`, warning: "rented DIDs", onlyIfAsked: true},
		{before: supplied, request: `PATCH /gateways/mapping/supply {"disabled":true}`, warning: "rented DIDs", onlyIfAsked: true},
		{before: supplied, request: `PATCH /gateways/mapping/supply {"max_calls":9}`},
		{
			before:  supplied + "\n" + `PUT /gateways/mapping/second {"account":"telco","addrs":["198.51.100.8"],"delivers_dids":true}`,
			request: `DELETE /gateways/mapping/supply`,
		},
		{request: `DELETE /card-batches/b`, warning: "2 cards", onlyIfAsked: true},
		{before: `PUT /number-lists/emergency {"numbers":["112"]}`, request: `DELETE /number-lists/emergency`, warning: "all calls", onlyIfAsked: true},
	} {
		w := newWorld(t)
		w.business()
		w.must(&fsm.Put{Record: &access.User{ID: "olga", Role: client.RoleAdmin, Password: hash}})
		w.must(&fsm.Put{Record: &access.User{ID: "boris", Role: client.RoleAdmin, Password: hash, Disabled: true}})
		w.must(&fsm.Put{Record: &cards.Batch{ID: "b", Value: billing.Unit, Currency: "USD", RateTable: "retail"}})
		w.must(&cards.Generate{Batch: "b", PINs: []core.Hash{{1}, {2}}})
		olga := &testBrowser{world: w, ip: "127.0.0.1", ticket: w.token(client.RoleAdmin)}
		if olga.run(c.before); !c.byToken && strings.Contains(c.request, "/users/") {
			olga.signIn(http.StatusOK, "olga", userPassword, "")
		}
		words := append(strings.SplitN(c.request, " ", 3), "")
		for _, confirm := range []string{"false", "", "true"} {
			index := w.index
			res, body := w.request(words[0], client.Prefix+words[1], olga.ticket, words[2], client.HeaderConfirm, confirm)
			if c.warning != "" && (confirm == "false" || confirm == "" && !c.onlyIfAsked) {
				if !strings.Contains(body, client.CodeUnconfirmed) || !strings.Contains(body, c.warning) || w.index != index {
					t.Errorf("%s with %q is not stopped: %s", c.request, confirm, body)
				}
				continue
			}
			if got := strings.Join(res.Header.Values(client.HeaderWarning), " "); res.StatusCode != http.StatusOK ||
				!strings.Contains(got, c.warning) || c.warning == "" && got != "" {
				t.Errorf("%s with %q: %d %s, warning %q", c.request, confirm, res.StatusCode, body, got)
			}
			break
		}
	}
}

// If the batch does not wait for its first change, that change is still queued when the second is checked.
func TestBatchKeepsTheLastAdministrator(t *testing.T) {
	var w *world
	followed, applied := make(chan struct{}), make(chan struct{})
	w = newWorldAt(t, fsm.Level, func(c *Config) {
		c.Enqueue = func(ctx context.Context, key string, change *fsm.Change, queued func()) (fsm.Result, error) {
			queued()
			if change.After == (fsm.Predecessor{}) {
				defer close(applied)
				<-followed
			} else {
				close(followed)
				<-applied
			}
			return w.Propose(ctx, cluster.PriorityStart, key, change)
		}
	})
	for _, id := range []string{"a", "b"} {
		w.must(&fsm.Put{Record: &access.User{ID: id, Role: client.RoleAdmin, Password: login.Hash(userPassword)}})
	}
	_, failed, err := w.admin.EachObject(t.Context(), "/users", seriesOf(http.MethodPatch, `{"disabled":true}`, `{"disabled":true}`))
	wants(t, err, http.StatusConflict, client.CodeUnconfirmed)
	if last, _ := w.state.Access.User("b"); failed != 1 || last.Disabled {
		t.Errorf("request %d has failed, and the last administrator is %+v", failed, last)
	}
}

func TestWarningNamesOnlyVisibleAccounts(t *testing.T) {
	w := newWorld(t)
	w.business()
	var rights access.Rights
	rights[access.Fraud] = access.Edit
	clerk := w.withRights("clerk", rights)
	got := clerk.run(`PUT /blacklist/192.0.0.0%2F16 {}`).Get(client.HeaderWarning)
	if !strings.Contains(got, "cuts off") || strings.Contains(got, "acme") {
		t.Errorf("the warning is %q", got)
	}
}

func TestMenuDialsOnlyNumbers(t *testing.T) {
	w := newWorld(t)
	w.business()
	admin := &testBrowser{world: w, ticket: w.token(client.RoleAdmin)}
	for value, status := range map[string]int{"sales desk": 422, "+": 422, "+4930123": 200, "100": 200, "49{caller}": 200} {
		admin.gets(status, "PUT /menus/m?replace=true", `{"account":"acme","steps":[{"name":"a","action":"dial","value":"`+value+`"}]}`)
	}
	w.must(&fsm.Put{Record: &menu.Menu{ID: "stored", Account: "acme", Steps: []menu.Step{{Name: "a", Action: menu.Dial, Value: "sales"}}}})
	admin.run(`PATCH /menus/stored {"memo":"its steps do not stop other changes"}`)
}

func TestResellerSeesRejectedCallsAndStopsItsCustomers(t *testing.T) {
	for _, level := range []uint16{1, 2} {
		w := newWorldAt(t, level, func(*Config) {})
		w.business()
		admin := &testBrowser{world: w, ticket: w.token(client.RoleAdmin)}
		admin.run(`PUT /accounts/north {"type":"customer","currency":"USD","is_reseller":true,"rate_table":"retail","credit":"10"}
			PUT /accounts/shop {"type":"customer","currency":"USD","reseller":"north","rate_table":"retail","credit":"10"}
			PUT /gateways/mapping/shop-in {"account":"shop","addrs":["192.0.2.20"]}`)
		for _, c := range [][2]string{{`{}`, "active"}, {`{"credit":null}`, "locked"}, {`{"credit":"10","locked":true}`, "locked"}} {
			admin.run("PATCH /accounts/north " + c[0])
			if a, _, err := w.admin.Account(t.Context(), "shop"); err != nil || a.State != c[1] || a.ResellerLock != (c[1] == "locked") {
				t.Errorf("after %s: %s, %v", c[0], a.State, err)
			}
		}
		source, _ := core.ParseAddr("192.0.2.20:5060")
		w.tryOwned(&calls.StartCall{Call: core.CallID{1}, Source: source, SourceVia: "udp", Caller: "4930123", Callee: "442079460000", SIPCallID: "x"})
		w.owned(&calls.Refused{Source: source, Reason: core.EndCPS, Count: 3, Callee: "442079460000", Status: 503})
		north := &testBrowser{world: w, ticket: w.resellerToken("north")}
		north.run("GET /cdrs/1\nGET /cdrs/2")
		for _, v := range []*testBrowser{north, admin} {
			var list client.List[client.CDR]
			if err := json.Unmarshal(v.gets(200, "GET /cdrs?account=north", "").Body.Bytes(), &list); err != nil || len(list.Items) != 2*int(level-1) {
				t.Errorf("level %d: the reseller has %d CDRs, %v", level, len(list.Items), err)
			}
		}
		admin.run(`PUT /accounts/south {"type":"customer","currency":"USD","is_reseller":true}`)
		(&testBrowser{world: w, ticket: w.resellerToken("south")}).gets(http.StatusNotFound, "GET /cdrs/1", "")
	}
}

// The list of payments announces exactly what an undo books.
func TestUndoOfAPaymentIsAnnounced(t *testing.T) {
	w := newWorld(t)
	w.business()
	admin := &testBrowser{world: w, ticket: w.token(client.RoleAdmin)}
	admin.run(`PUT /payment-providers/bank {"type":"webhook","webhook_secret":"a-secret-of-sufficient-length"}`)
	w.must(&ledger.TopUp{Account: "acme", Amount: billing.Unit, Method: ledger.CardMethod})
	notice := checkout.Notice{Provider: "bank", Event: checkout.Paid, ID: "p1", Account: "acme", Amount: 50 * billing.Unit, Currency: "USD"}
	w.must(&notice)
	notice.Event, notice.Amount = checkout.Refunded, 15*billing.Unit
	w.must(&notice)
	list, err := w.admin.Payments(t.Context(), client.PaymentQuery{})
	if err != nil || len(list.Items) != 4 || list.Items[1].UndoAmount != -35*billing.Unit {
		t.Fatalf("%+v, %v", list, err)
	}
	for _, p := range list.Items {
		booked, _, err := w.admin.UndoPayment(t.Context(), p.Number, "", fmt.Sprint("k", p.Number))
		if booked.Amount != p.UndoAmount || (err == nil) != (p.NoUndo == "") {
			t.Errorf("%+v: the undo books %s, %v", p, booked.Amount, err)
		}
	}
	if online, err := w.admin.Online().Payments(t.Context(), client.OnlinePaymentQuery{}); err != nil || !online.Items[0].Undone {
		t.Errorf("%+v, %v", online, err)
	}
}
