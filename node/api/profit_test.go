package api

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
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

// resale adds the reseller north, its customer bakery, and a carrier that bills in euros. A minute costs bakery 0.60
// USD, north 0.30 USD and the operator 0.20 EUR. CDR 1 is a one-minute call at these rates.
func (w *world) resale() client.ExternalCall {
	w.t.Helper()
	w.business()
	for _, a := range []ledger.Account{
		{ID: "north", Type: ledger.Customer, Currency: "USD", IsReseller: true, Note: "haggles"},
		{ID: "bakery", Type: ledger.Customer, Currency: "USD", Reseller: "north", Taxes: []billing.Tax{{Percent: billing.Whole / 10}}},
		{ID: "eurotel", Type: ledger.Carrier, Currency: "EUR"},
	} {
		price := map[string]billing.Price{"north": 300e6, "bakery": 600e6, "eurotel": 200e6}[a.ID]
		a.RateTable, a.AllowDebt = a.ID, true
		w.must(&fsm.Put{Record: &rates.RateTable{ID: a.ID, Currency: a.Currency, Reseller: a.Reseller}})
		w.must(&rates.ImportRates{Table: a.ID, Version: 1, Rows: rates.PackRates([]rates.RateRow{{Prefix: "49", Area: "Germany", Price: price, First: 1, Next: 1}})})
		w.must(&rates.ActivateRates{Table: a.ID, Version: 1, Rows: 1})
		w.must(&fsm.Put{Record: &a})
	}
	call := client.ExternalCall{
		Account: "bakery", Reference: "a", Callee: "4930", Carrier: "eurotel", Answered: view.Time(w.at.Add(-time.Hour)), Duration: client.Seconds(time.Minute),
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
	expect(client.ReportQuery{By: "carrier"}, "eurotel 1 0.08 USD;")
	expect(client.ReportQuery{By: "destination", Account: "north"}, "Germany 1 0.08 USD;")
	expect(client.ReportQuery{By: "day"}, w.at.Std().Format(time.DateOnly)+" 1 0.08 USD;")
	expect(client.ReportQuery{Reseller: "north"}, "bakery 1 0.30 USD;")
	if r, _, err := w.admin.CDR(t.Context(), 1); err != nil || r.Profit != 80_000 || r.Tax != 60_000 || r.Resellers[0].Profit != 300_000 {
		t.Errorf("%+v, %v", r, err)
	}

	// The CDR is amended twice. The call counts once, with the values of the second amendment.
	first, _, _ := w.cdrs.Get(t.Context(), 1)
	second, third := first, first
	second.Seq, second.Amends, second.Cost = 2, 1, 150_000
	third.Seq, third.Amends, third.Cost = 3, 1, 100_000
	if err := w.cdrs.Append(&fsm.Applied{Index: w.index + 1, CDRs: []calls.CDR{second, third}}); err != nil {
		t.Fatal(err)
	}
	expect(client.ReportQuery{}, "north 1 0.19 USD;")
}

func TestIncomeByCardAndPhone(t *testing.T) {
	w := newWorld(t)
	w.resale()
	first, _, _ := w.cdrs.Get(t.Context(), 1)
	var rows []calls.CDR
	for i, account := range []string{"card.spring-00001", "card.spring-00001", "card.spring-00002", "card.new-year-00001", "card.shop"} {
		r := first
		r.Seq, r.Account, r.Resellers, r.Fee, r.CostCurrency = uint64(i+2), account, nil, billing.Unit, r.Currency
		if i == 4 {
			r.MappingGateway = "phone:1001"
		} else {
			r.Card = strings.TrimPrefix(account, "card.")
			r.CardBatch = r.Card[:strings.LastIndex(r.Card, "-")]
		}
		rows = append(rows, r)
	}
	if err := w.cdrs.Append(&fsm.Applied{Index: w.index + 1, CDRs: rows}); err != nil {
		t.Fatal(err)
	}
	for q, want := range map[client.ReportQuery]string{
		{By: "batch"}:                       "new-year 1 1.00;spring 3 3.00;",
		{By: "card"}:                        "new-year-00001 1 1.00;spring-00002 1 1.00;spring-00001 2 2.00;",
		{By: "phone"}:                       "1001 1 1.00;",
		{By: "card", Period: "yesterday"}:   "",
		{Batch: "spring"}:                   "spring-00002 1 1.00;spring-00001 2 2.00;",
		{Batch: "spring", By: "carrier"}:    "eurotel 3 3.00;",
		{Card: "spring-00001"}:              "Germany 2 2.00;",
		{Card: "spring-00001", By: "batch"}: "spring 2 2.00;",
	} {
		r, err := w.admin.Report(t.Context(), "profit", q)
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, row := range r.Tables[0].Rows {
			got += fmt.Sprintf("%s %s %s;", row[0], row[1], row[3])
		}
		if got != want {
			t.Errorf("%+v: %s, want %s", q, got, want)
		}
	}
}

// Nothing that a reseller sets for its customers appears in the totals of the operator or in a carrier's statement.
func TestResellerCannotWriteTheOperatorsBooks(t *testing.T) {
	w := newWorld(t)
	call := w.resale()
	w.script(w.resellerToken("north"), `200 POST /accounts/bakery/topups {"amount":"9223372036000"}
		200 PUT /rate-tables/bakery/rates/49 {"price":"0","connect_fee":"1000000","area":"Advert"}`)
	w.at = w.at.Add(2 * time.Minute)
	call.Reference, call.Answered = "b", view.Time(w.at.Add(-90*time.Second))
	if _, _, err := w.admin.ChargeExternal(t.Context(), call); err != nil {
		t.Fatal(err)
	}
	shown := func(kind string, q client.ReportQuery) string {
		t.Helper()
		q.Period = "24h"
		r, err := w.admin.Report(t.Context(), kind, q)
		if err != nil {
			t.Fatal(err)
		}
		return fmt.Sprint(slices.DeleteFunc(r.Tables, func(t client.ReportTable) bool { return t.Key == "resold" }))
	}
	sums, err := w.admin.Cluster().LedgerSums(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	shown("bill", client.ReportQuery{}) // a report waits until the CDRs have been counted
	traffic, err := w.admin.Traffic(t.Context(), client.TrafficQuery{Minutes: 60})
	if err != nil {
		t.Fatal(err)
	}
	foreign := regexp.MustCompile(`Advert|bakery|\d{7}\.`)
	for _, text := range []string{
		shown("bill", client.ReportQuery{}), shown("bill", client.ReportQuery{By: "destination"}), shown("morning", client.ReportQuery{}),
		shown("balance", client.ReportQuery{}), shown("top", client.ReportQuery{}), shown("statement", client.ReportQuery{Account: "eurotel"}),
		shown("statement", client.ReportQuery{Account: "north"}), fmt.Sprint(sums.Items), fmt.Sprint(traffic.Items[0].Revenue),
	} {
		if foreign.MatchString(text) {
			t.Errorf("%q appears in %s", foreign.FindString(text), text)
		}
	}
	if own := shown("bill", client.ReportQuery{Account: "bakery"}); !strings.Contains(own, "Advert 1 1.00 1000000.") {
		t.Errorf("the customer's own bill is %s", own)
	}

	for _, id := range []string{"rich", "richer"} {
		w.must(&fsm.Put{Record: &ledger.Account{ID: id, Type: ledger.Customer, Currency: "USD"}})
	}
	w.must(&ledger.TopUp{Account: "rich", Amount: billing.MaxAmount / 4 * 3})
	w.must(&fsm.Put{Record: &ledger.Account{ID: "poor", Type: ledger.Customer, Currency: "USD", AllowDebt: true}})
	w.must(&ledger.TopUp{Account: "poor", Amount: -billing.MaxAmount / 4 * 3})
	w.must(&ledger.TopUp{Account: "richer", Amount: billing.MaxAmount / 4 * 3})
	if sums, err := w.admin.Cluster().LedgerSums(t.Context()); err == nil {
		t.Errorf("balances that overflow add up to %+v", sums.Items)
	}
}
