package api

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/ledger"
	"tandem/fsm/rates"
	"tandem/node/client"
	"tandem/node/office/report"
)

func TestStatement(t *testing.T) {
	w := newWorld(t)
	call := w.resale()
	w.wait(24 * time.Hour)
	w.must(&ledger.TopUp{Account: "bakery", Amount: 5 * billing.Unit, Memo: "cash"})
	call.Reference = "b"
	if _, _, err := w.admin.ChargeExternal(t.Context(), call); err != nil {
		t.Fatal(err)
	}
	w.wait(24 * time.Hour)
	w.must(&ledger.TopUp{Account: "bakery", Amount: 7 * billing.Unit})
	for account, want := range map[string]string{
		"bakery":  "[[Opening balance -0.66] [Payments 5.00] [Calls -0.60] [Tax on calls -0.06]] 3.68 [[2026-11-22 10:00 cash 5.00]] 5.00 [[Germany 1 1.00 0.60 0.06 0.66]] 0.66 ",
		"north":   "[[Opening balance -0.30] [Calls -0.30]] -0.60 [[Germany 1 1.00 0.30 0.00 0.30]] 0.30 ",
		"eurotel": "[[Opening balance 0.20] [Calls 0.20]] 0.40 [[Germany 1 1.00 0.20 0.00 0.20]] 0.20 ",
	} {
		r, err := w.admin.Report(t.Context(), "statement", client.ReportQuery{Account: account, Period: "yesterday"})
		got := ""
		for _, table := range r.Tables {
			got += fmt.Sprintf("%s %s ", table.Rows, table.Totals[0][len(table.Columns)-1])
		}
		if err != nil || got != want || r.Number != account+"-20261122" {
			t.Errorf("%s: %s: %v", r.Number, got, err)
		}
	}

	// A transfer that is missing on this node would make every earlier balance wrong.
	w.mu.Lock()
	w.index++
	w.state.Apply(w.index, fsm.Entry{At: w.at, Commands: []core.Command{{Body: &ledger.TopUp{Account: "bakery", Amount: 1}}}})
	w.mu.Unlock()
	if r, err := w.admin.Report(t.Context(), "statement", client.ReportQuery{Account: "bakery", Period: "yesterday"}); err == nil {
		t.Errorf("a statement without a transfer: %+v", r)
	}
	if r, err := w.admin.Report(t.Context(), "bill", client.ReportQuery{}); err != nil || !r.Partial {
		t.Errorf("not partial: %+v, %v", r, err)
	}
}

// The area has a longer prefix than the rate, so its name cannot be derived from the rate's prefix.
func TestAreaNameInReports(t *testing.T) {
	w := newWorld(t)
	call := w.resale()
	w.must(&fsm.Put{Record: &rates.RateTable{ID: "plain", Currency: "USD"}})
	w.must(&rates.ImportRates{Table: "plain", Version: 1, Rows: rates.PackRates([]rates.RateRow{{Prefix: "1", Price: 100e6, First: 1, Next: 1}})})
	w.must(&rates.ActivateRates{Table: "plain", Version: 1, Rows: 1})
	w.must(&fsm.Put{Record: &ledger.Account{ID: "diner", Type: ledger.Customer, Currency: "USD", RateTable: "plain", AllowDebt: true}})
	for id, area := range map[string]client.AreaSettings{
		"ny": {Name: "New York", Prefixes: []string{"1212"}}, "berlin": {Name: "Berlin", Prefixes: []string{"4930"}},
	} {
		if _, _, err := w.admin.PutArea(t.Context(), id, area); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range [][2]string{{"diner", "12125550100"}, {"diner", "13125550100"}, {"bakery", "4930123"}} {
		call.Account, call.Callee, call.Reference, call.Carrier = c[0], c[1], c[1], ""
		if _, _, err := w.admin.ChargeExternal(t.Context(), call); err != nil {
			t.Fatal(err)
		}
	}
	for _, kind := range []string{"profit", "bill", "traffic"} {
		r, err := w.admin.Report(t.Context(), kind, client.ReportQuery{By: "destination", Period: "today"})
		if err != nil {
			t.Fatal(err)
		}
		var names []string
		for _, row := range r.Tables[0].Rows {
			names = append(names, row[0])
		}
		slices.Sort(names)
		if got := strings.Join(slices.Compact(names), ", "); got != "1, Germany, New York" { // Germany may have a row per currency
			t.Errorf("%s: destinations %s", kind, got)
		}
	}
}

func TestResellerSeesNoEarlierBills(t *testing.T) {
	w := newWorld(t)
	w.resale()
	w.must(&fsm.Put{Record: &ledger.Account{ID: "broker", Type: ledger.Customer, Currency: "USD", IsReseller: true, Commission: 1}})
	w.must(&ledger.TopUp{Account: "acme", Amount: 1, Memo: "before"})
	if _, err := w.admin.PatchObject(t.Context(), fsm.EntityOf(core.SubjectAccount).Path, "acme", client.Patch{"reseller": "broker"}); err != nil {
		t.Fatal(err)
	}
	w.must(&ledger.TopUp{Account: "acme", Amount: 1, Memo: "since"})
	_, body := w.request(http.MethodGet, client.Prefix+"/reports/statement?account=acme&period=today", w.resellerToken("broker"), "")
	if strings.Contains(body, "before") || !strings.Contains(body, "since") {
		t.Error(body)
	}
}

func TestWrongReportQueries(t *testing.T) {
	w := newWorld(t)
	w.resale()
	w.must(&ledger.ForgetDays{Before: core.DayOf(w.at)})
	for query, field := range map[string]string{
		"bill?by=colour": "by", "profit?by=reseller": "by", "bill?account=eurotel": "account", "statement": "account", "statement?account=nobody": "account",
		"profit?account=north&gateway=x": "gateway", "traffic?reseller=north": "reseller", "top?sort=beauty": "sort", "top?zone=../etc": "zone",
		"traffic?by=5m&period=2000h": "by", "balance?period=yesterday": "from",
	} {
		if _, body := w.request(http.MethodGet, client.Prefix+"/reports/"+query, w.token(client.RoleAdmin), ""); !strings.Contains(body, `"query.`+field) {
			t.Errorf("%s: %s", query, body)
		}
	}
}

// Resellers, customers and carriers try every report with every filter.
func TestReportsAreConfined(t *testing.T) {
	w := newWorld(t)
	w.resale()
	w.must(&fsm.Put{Record: &exports.Letterhead{ID: exports.DefaultLetterhead, Name: "Wholesale Ltd"}})
	reseller := w.resellerToken("north")
	portal := func(account string) func(string) (int, string) {
		v := w.user("of-"+account, client.Patch{"role": access.RolePortal, "account": account})
		v.signIn(200, "of-"+account, userPassword, "")
		return func(path string) (int, string) {
			res := v.send("GET "+path, "")
			return res.Code, res.Body.String()
		}
	}
	for _, c := range []struct {
		get           func(string) (int, string)
		shown, hidden string
	}{
		{portal("bakery"), "0.66", `eurotel|acme|Wholesale|[",]0\.[23]0`},
		{portal("eurotel"), "0.20", `north|bakery|acme|[",]0\.[36]0`},
		{func(path string) (int, string) {
			res, body := w.request(http.MethodGet, client.Prefix+path, reseller, "")
			return res.StatusCode, body
		}, `"0.60","0.30","0.30"`, `eurotel|acme|EUR|[",]0\.20`},
	} {
		seen := ""
		for _, k := range report.Kinds() {
			for _, query := range []string{
				"?", "?by=carrier&", "?by=carrier&", "?by=customer&", "?reseller=north&", "?destination=Germany&",
				"?account=acme&", "?account=north&", "?account=eurotel&", "/file?format=csv&", "/file?format=csv&account=eurotel&",
			} {
				path := "/reports/" + k.Name + query + "period=today"
				status, body := c.get(path)
				if seen += body; status >= http.StatusTooManyRequests || regexp.MustCompile(c.hidden).MatchString(body) {
					t.Errorf("%s: %d %s", path, status, body)
				}
			}
		}
		if !strings.Contains(seen, c.shown) {
			t.Errorf("%s is not shown", c.shown)
		}
	}
}

func TestLongListsHaveALimit(t *testing.T) {
	w := newWorld(t)
	call := w.resale()
	w.must(&fsm.Put{Record: &ledger.Account{ID: "acme", Type: ledger.Customer, Currency: "USD", RateTable: w.state.Ledger.FindAccount("north").RateTable}})
	for i, account := range []string{"bakery", "acme"} {
		call.Account, call.Reference = account, fmt.Sprint("more", i)
		if _, _, err := w.admin.ChargeExternal(t.Context(), call); err != nil {
			t.Fatal(err)
		}
	}
	all, err := w.admin.Report(t.Context(), "balance", client.ReportQuery{})
	first, errFirst := w.admin.Report(t.Context(), "balance", client.ReportQuery{Limit: 1})
	if err != nil || errFirst != nil {
		t.Fatal(err, errFirst)
	}
	if whole, cut := all.Tables[0], first.Tables[0]; len(whole.Rows) != 2 || fmt.Sprint(cut.Rows, cut.Totals) != fmt.Sprint(whole.Rows[:1], whole.Totals) {
		t.Errorf("the first row of %v is %v", whole, cut)
	}
	for top, want := range []string{"[acme bakery]", "[bakery]", "[acme bakery]"} {
		list, err := w.admin.Traffic(t.Context(), client.TrafficQuery{Minutes: 60, By: "account", Top: top})
		var names []string
		for _, item := range list.Items {
			names = append(names, item.Name)
		}
		if err != nil || fmt.Sprint(names) != want {
			t.Errorf("top %d: %v, %v", top, names, err)
		}
	}
}
