package api

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/lists"
	"tandem/node/client"
)

// A table that is too large for one log entry is reviewed in steps, up to its last prefix.
func TestNoticePeriodOfALargeTable(t *testing.T) {
	w := newWorld(t)
	if _, _, err := w.admin.PutRateTable(t.Context(), "us", client.RateTableSettings{Currency: "USD", NoticeDays: 7}); err != nil {
		t.Fatal(err)
	}
	load := func(price, last string, from string) error {
		var deck strings.Builder
		deck.WriteString("prefix,price\n")
		for i := range 12_000 {
			fmt.Fprintf(&deck, "%d,%s\n", 1_200_000+i, price)
		}
		_, err := w.admin.ImportRates(t.Context(), "us", []byte(deck.String()+"1999,"+last+"\n"), client.ImportQuery{From: from})
		return err
	}
	if err := load("0.02", "0.02", ""); err != nil {
		t.Fatal(err)
	}
	if p := wants(t, load("0.01", "0.03", ""), http.StatusConflict, client.CodeConflict); !strings.Contains(p.Detail, "prefix 1999") {
		t.Error(p.Detail)
	}
	if err := load("0.01", "0.02", ""); err != nil {
		t.Error("a decrease:", err)
	}
	if res, text := w.request(http.MethodPost, "/api/v1/rate-tables/us/rollback", w.token(client.RoleAdmin), "{}"); res.StatusCode != http.StatusConflict {
		t.Error("a rollback to higher prices:", text)
	}
	if err := load("0.05", "0.05", time.Now().AddDate(0, 0, 9).Format(time.DateOnly)); err != nil {
		t.Error("an increase with notice:", err)
	}
}

func TestPreviewAndComparison(t *testing.T) {
	w := newWorld(t)
	w.business()
	london, china := w.place(1, "442071234000"), w.place(2, "8613800138000")
	w.wait(30 * time.Second)
	for _, id := range []core.CallID{london, china} {
		w.owned(&calls.EndCall{Call: id, Epoch: 1, How: calls.EndFact, Reason: core.EndNormal, By: core.ByCaller})
	}
	// Each side has been charged 0.01 for London and 0.00725 for China.
	for _, c := range []struct{ table, deck, want string }{
		{"retail", "4420,0.04,1,1\n86,0.1,60,60", "2 0 [{USD 0.01725 0.01725 0.00 0.12 0.01725 0.10275}]"},
		{"wholesale", "44,0.004,1,1", "1 1 [{USD 0.01 0.01 0.00 0.01 0.002 0.008}]"},
	} {
		done, err := w.admin.ImportRates(t.Context(), c.table, []byte("prefix,price,first,next\n"+c.deck), client.ImportQuery{DryRun: true, Accept: true})
		if x := done.Impact; err != nil || x == nil || fmt.Sprint(x.Calls, x.Unpriced, x.Totals) != c.want {
			t.Errorf("%s: %+v, %v; want %s", c.table, x, err, c.want)
		}
	}

	// The rival is more expensive per minute to London, but cheaper for this call because it bills by the second.
	w.admin.PutRateTable(t.Context(), "rival", client.RateTableSettings{Currency: "USD"})
	w.admin.ImportRates(t.Context(), "rival", []byte("prefix,price,first,next\n44,0.012,1,1\n"), client.ImportQuery{})
	w.admin.PutAccount(t.Context(), "rival", client.AccountSettings{Type: client.AccountCarrier, Currency: "USD", RateTable: "rival"})
	w.apply("", &fsm.Tick{})
	_, text := w.request(http.MethodGet, "/api/v1/reports/carrier-prices/file?format=csv", w.token(client.RoleAdmin), "")
	for _, row := range []string{
		"London,rival,telco,1,0.50,0.02000,0.01200,0.02000,0.004", "China Mobile,telco,,1,0.50,0.01450,0.01450,,0.000",
		"rival,1,50.0,0.01200,0.00600,0.01000,0.004",
	} {
		if !strings.Contains(text, row) {
			t.Errorf("the report lacks %q:\n%s", row, text)
		}
	}
}

// The preview of an unchanged deck shows an unchanged cost, even if the carrier did not receive the caller.
func TestPreviewOfAnonymousCall(t *testing.T) {
	w := newWorld(t)
	w.business()
	deck := []byte("Code,Rate,Origin Prefixes\n44,0.006,\n44,0.002,44\n")
	if _, err := w.admin.ImportRates(t.Context(), "wholesale", deck, client.ImportQuery{Accept: true}); err != nil {
		t.Fatal(err)
	}
	for i, privacy := range []string{"id", "none"} {
		res, text := w.request(http.MethodPatch, "/api/v1/gateways/routing/telco-out", w.token(client.RoleAdmin), `{"profile":{"privacy":"`+privacy+`"}}`)
		if res.StatusCode != http.StatusOK {
			t.Fatal(text)
		}
		id := w.place(byte(i+1), "442071234000")
		w.wait(30 * time.Second)
		w.owned(&calls.EndCall{Call: id, Epoch: 1, How: calls.EndFact, Reason: core.EndNormal, By: core.ByCaller})
		done, err := w.admin.ImportRates(t.Context(), "wholesale", deck, client.ImportQuery{DryRun: true})
		if x := done.Impact; err != nil || x == nil || x.Totals[0].Cost < 3_000 || x.Totals[0].NewCost != x.Totals[0].Cost {
			t.Errorf("privacy %s: %+v, %v", privacy, x, err)
		}
	}
}

// A preview prices an emergency call by the number that the carrier has charged for.
func TestPreviewOfTranslatedEmergencyCall(t *testing.T) {
	for sent, prefix := range map[string]string{"000": "000", "12125550100": "1"} {
		w, ctx := newWorld(t), t.Context()
		w.business()
		w.must(&fsm.Put{Record: &lists.NumberList{Name: lists.EmergencyList, Numbers: []string{"112"}}})
		_, _, err := w.admin.SetRate(ctx, "wholesale", prefix, client.RateChange{Price: 60_000})
		_, _, errPlan := w.admin.Raw(ctx, http.MethodPatch, "/gateways/routing/telco-out", "", []byte(`{"rules": {"callee_plan": [{"from": "112", "to": "`+sent+`"}]}}`))
		if err != nil || errPlan != nil {
			t.Fatal(err, errPlan)
		}
		id := w.place(1, "112")
		w.wait(30 * time.Second)
		w.owned(&calls.EndCall{Call: id, Epoch: 1, How: calls.EndFact, Reason: core.EndNormal, By: core.ByCaller})
		done, err := w.admin.ImportRates(ctx, "wholesale", []byte("prefix,price\n49,0.01\n"), client.ImportQuery{DryRun: true, Mode: "update"})
		if x := done.Impact; err != nil || x == nil || x.Calls != 1 || x.Totals[0].Cost == 0 || x.Totals[0].NewCost != x.Totals[0].Cost {
			t.Errorf("sent as %s: %+v, %v", sent, x, err)
		}
	}
}
