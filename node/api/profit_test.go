package api

import (
	"fmt"
	"testing"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/ledger"
	"tandem/fsm/rates"
	"tandem/node/api/view"
	"tandem/node/client"
)

// resale adds the reseller north with its customer bakery, and a vendor in euros. A minute
// costs bakery 0.60 and north 0.30 USD, and us 0.20 EUR. CDR 1 is such a minute.
func (w *world) resale() client.ExternalCall {
	w.t.Helper()
	w.business()
	for _, a := range []ledger.Account{
		{ID: "north", Type: ledger.Client, Currency: "USD", IsAgent: true, Note: "haggles"},
		{ID: "bakery", Type: ledger.Client, Currency: "USD", Agent: "north", Taxes: []billing.Tax{{Percent: billing.Whole / 10}}},
		{ID: "eurotel", Type: ledger.Vendor, Currency: "EUR"},
	} {
		price := map[string]billing.Price{"north": 300e6, "bakery": 600e6, "eurotel": 200e6}[a.ID]
		a.RateTable, a.AllowDebt = a.ID, true
		w.must(&fsm.Put{Record: &rates.RateTable{ID: a.ID, Currency: a.Currency, Agent: a.Agent}})
		w.must(&rates.ImportRates{Table: a.ID, Version: 1, Rows: rates.PackRates([]rates.RateRow{{Prefix: "49", Area: "Germany", Price: price, First: 1, Next: 1}})})
		w.must(&rates.ActivateRates{Table: a.ID, Version: 1, Rows: 1})
		w.must(&fsm.Put{Record: &a})
	}
	call := client.ExternalCall{
		Account: "bakery", Reference: "a", Callee: "4930", Vendor: "eurotel", Answered: view.Time(w.at.Add(-time.Hour)), Duration: client.Seconds(time.Minute),
	}
	if _, _, err := w.admin.ChargeExternal(w.t.Context(), call); err != nil {
		w.t.Fatal(err)
	}
	return call
}

func TestProfit(t *testing.T) {
	w := newWorld(t)
	if again, _, err := w.as(client.RoleBilling).ChargeExternal(t.Context(), w.resale()); err != nil || !again.Duplicate || again.CDR != 1 {
		t.Fatalf("repeated: %+v, %v", again, err)
	}
	expect := func(q client.ReportQuery, want string) {
		t.Helper()
		r, err := w.admin.Report(t.Context(), "profit", q)
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, row := range r.Tables[0].Rows {
			got += fmt.Sprintf("%s %s %s %s;", row[0], row[1], row[5], row[7])
		}
		if got != want {
			t.Errorf("%+v: %s, want %s", q, got, want)
		}
	}
	expect(client.ReportQuery{}, "north 0 -0.20 EUR;north 1 0.30 USD;")
	w.must(&fsm.Put{Record: &rates.ExchangeRate{ID: "EUR", Value: 1_100_000_000}})
	expect(client.ReportQuery{By: "vendor"}, "eurotel 1 0.08 USD;")
	expect(client.ReportQuery{By: "destination", Account: "north"}, "Germany 1 0.08 USD;")
	expect(client.ReportQuery{By: "day"}, w.at.Std().Format(time.DateOnly)+" 1 0.08 USD;")
	expect(client.ReportQuery{Agent: "north"}, "bakery 1 0.30 USD;")
	if r, _, err := w.admin.CDR(t.Context(), 1); err != nil || r.Profit != 80_000 || r.Tax != 60_000 || r.Agents[0].Profit != 300_000 {
		t.Errorf("%+v, %v", r, err)
	}

	// Two late facts: the call counts once, as the second one has it.
	first, _, _ := w.cdrs.Get(t.Context(), 1)
	second, third := first, first
	second.Seq, second.Amends, second.Cost = 2, 1, 150_000
	third.Seq, third.Amends, third.Cost = 3, 1, 100_000
	if err := w.cdrs.Append(&fsm.Applied{Index: w.index + 1, CDRs: []calls.CDR{second, third}}); err != nil {
		t.Fatal(err)
	}
	expect(client.ReportQuery{}, "north 1 0.19 USD;")
}
