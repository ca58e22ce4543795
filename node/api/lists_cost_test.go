package api

import (
	"fmt"
	"net/http"
	"runtime"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/node/client"
)

// shops adds customers with a phone each to the reseller "north".
func (w *world) shops(from, to int) {
	for i := from; i < to; i++ {
		id := fmt.Sprint("shop", i)
		w.must(&fsm.Put{Record: &ledger.Account{ID: id, Type: ledger.Customer, Currency: "USD", Reseller: "north", RateTable: "retail"}})
		w.must(&fsm.Put{Record: &directory.Phone{Number: fmt.Sprint(4420_0000 + i), Account: id, Secrets: []directory.Secret{{Algorithm: "MD5", Realm: "tandem", HA1: []byte(id)}}}})
		w.must(&ledger.TopUp{Account: id, Amount: 1e6})
	}
}

func newResellerWorld(t *testing.T, configure func(*Config)) (w *world, staff, reseller *testBrowser) {
	w = newWorldAt(t, fsm.Level, configure)
	w.business()
	w.must(&fsm.Put{Record: &ledger.Account{ID: "north", Type: ledger.Customer, Currency: "USD", RateTable: "retail", IsReseller: true, AllowDebt: true}})
	return w, &testBrowser{world: w, ip: "192.0.2.1", ticket: w.token(client.RoleAdmin)}, &testBrowser{world: w, ip: "192.0.2.1", ticket: w.resellerToken("north")}
}

// A request that examines all objects neither copies each of them nor lists its settings.
func TestPassesCopyNoRecords(t *testing.T) {
	const n = 1000
	w, staff, reseller := newResellerWorld(t, func(*Config) {})
	allocated := func(sender *testBrowser, request string) int {
		var before, after runtime.MemStats
		sender.gets(http.StatusOK, request, "") // the first request fills caches
		runtime.ReadMemStats(&before)
		sender.gets(http.StatusOK, request, "")
		runtime.ReadMemStats(&after)
		return int(after.TotalAlloc - before.TotalAlloc)
	}
	cases := []struct {
		sender      *testBrowser
		request     string
		most, first int // bytes for each further customer, and bytes for the first n
	}{
		{sender: staff, request: "GET /accounts?sort=-balance&totals=true&limit=5", most: 500},
		{sender: staff, request: "GET /phones?q=nothing", most: 500},
		{sender: reseller, request: "GET /phones?sort=-number&limit=5", most: 700},
		{sender: staff, request: "GET /findings", most: 1500},
		{sender: staff, request: "GET /phones/file/export", most: 15_000},
	}
	w.shops(0, n)
	for i, c := range cases {
		cases[i].first = allocated(c.sender, c.request)
	}
	w.shops(n, 2*n)
	for _, c := range cases {
		if each := (allocated(c.sender, c.request) - c.first) / n; each > c.most {
			t.Errorf("%s allocates %d bytes for each customer, want at most %d", c.request, each, c.most)
		} else {
			t.Log(c.request, each)
		}
	}
}

// countedViews counts how often the state is locked.
type countedViews struct {
	State
	views int
}

func (c *countedViews) View(fn func(*fsm.State)) {
	c.views++
	c.State.View(fn)
}

// A reseller's sorted list continues without another pass, but omits a customer that has left meanwhile.
func TestResellerOrderIsRemembered(t *testing.T) {
	state := &countedViews{}
	w, staff, reseller := newResellerWorld(t, func(c *Config) { state.State, c.State = c.State, state })
	w.shops(0, 2500)
	views := func(sender *testBrowser, request string) (n int, body, next string) {
		state.views = 0
		answer := sender.gets(http.StatusOK, request, "")
		next, _, _ = strings.Cut(strings.TrimPrefix(answer.Header().Get("Link"), "<"+client.Prefix), ">")
		return state.views, answer.Body.String(), "GET " + next
	}
	first, _, next := views(reseller, "GET /phones?sort=-number&limit=2")
	_, _, next = views(reseller, next)
	w.must(&fsm.Delete{Entity: core.SubjectPhone, ID: "44202495"})
	w.must(&fsm.Put{Record: &directory.Phone{Number: "44202495", Account: "acme"}})
	if third, body, _ := views(reseller, next); third > first-3 || strings.Contains(body, "acme") || !strings.Contains(body, "44202494") {
		t.Errorf("the first page has locked the state %d times, and the third %d times: %s", first, third, body)
	}
	found, _, _ := views(staff, "GET /payments?limit=1")
	if missing, _, _ := views(staff, "GET /payments?q=nothing"); missing < found+2 {
		t.Errorf("a search of 2500 payments has locked the state only %d times", missing)
	}
}
