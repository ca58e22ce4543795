package api

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node/client"
)

func TestPaymentsAreFoundAndUndone(t *testing.T) {
	w := newWorld(t)
	ctx, c := t.Context(), w.as(client.RoleBilling)
	w.must(&fsm.Put{Record: &ledger.Account{ID: "blue", Type: ledger.Customer, Currency: "USD"}})
	wired := client.Payment{Amount: 30 * billing.Unit, Method: "bank", Reference: "R-1"}
	for _, p := range []client.Payment{{Amount: 5 * billing.Unit, Opening: true}, wired, {Amount: -billing.Unit, Method: "cash"}} {
		if _, err := c.TopUp(ctx, "blue", p, ""); err != nil {
			t.Fatal(err)
		}
	}
	_, err := c.TopUp(ctx, "blue", wired, "")
	wants(t, err, http.StatusConflict, client.CodeConflict)
	for range 2 { // the second iteration is a retry
		if p, _, err := c.UndoPayment(ctx, 2, "bounced", "k"); err != nil || p.Number != 4 || p.Amount != -wired.Amount {
			t.Fatalf("undo: %+v, %v", p, err)
		}
	}
	_, _, err = c.UndoPayment(ctx, 2, "", "")
	wants(t, err, http.StatusConflict, client.CodeConflict)
	if _, _, err := c.UndoPayment(ctx, 1, "", ""); err == nil {
		t.Error("5.00 were taken back from 4.00")
	}
	if p, _, err := c.ZeroAccount(ctx, "blue", "", ""); err != nil || p.Amount != -4*billing.Unit {
		t.Errorf("zero: %+v, %v", p, err)
	}
	for q, want := range map[client.PaymentQuery][]string{
		{Actor: client.RoleBilling}:         {"zeroing", "reversal", "debit", "topup", "opening"},
		{Method: "bank"}:                    {"reversal", "topup"},
		{Account: "blue", Reference: "R-1"}: {"topup"},
		{Type: "debit"}:                     {"debit"},
		{Account: "red"}:                    nil,
	} {
		var got []string
		q.Limit = 2
		for p, err := range client.Each(ctx, q, c.Payments) {
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, p.Type)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%+v: %v, want %v", q, got, want)
		}
	}
}

func TestPaymentToCarrierReducesDebt(t *testing.T) {
	w := newWorld(t)
	w.business()
	w.must(&ledger.TopUp{Account: "telco", Amount: 700 * billing.Unit, Adjust: true})
	for _, step := range []struct{ amount, owed billing.Amount }{{500, 200}, {-100, 100}, {300, -200}} {
		posted, err := w.admin.TopUp(t.Context(), "telco", client.Payment{Amount: step.amount * billing.Unit}, "")
		if err != nil {
			t.Fatal(err)
		}
		a, _, err := w.admin.Account(t.Context(), "telco")
		if err != nil || a.Balance != step.owed*billing.Unit || posted.Amount >= 0 {
			t.Errorf("after %+v we owe %s, want %d (%v)", posted, a.Balance, step.owed, err)
		}
	}
}

func TestPrepaidCarrier(t *testing.T) {
	w := newWorld(t)
	w.business()
	for _, step := range []struct {
		change  client.Patch
		amount  billing.Amount
		skipped bool
	}{
		{client.Patch{"prepaid": true}, -5 * billing.Unit, false},
		{client.Patch{}, 5 * billing.Unit, true},
		{client.Patch{"prepaid": false, "max_owed": "10"}, 9 * billing.Unit, false},
		{client.Patch{}, billing.Unit, true},
	} {
		if _, _, err := w.admin.PatchAccount(t.Context(), "telco", step.change); err != nil {
			t.Fatal(err)
		}
		w.must(&ledger.TopUp{Account: "telco", Amount: step.amount, Adjust: true})
		s, _, err := w.admin.Simulate(t.Context(), client.SimulateRequest{Account: "acme", Callee: "442079460000"})
		skipped := len(s.Skipped) > 0 && s.Skipped[0].Reason == "carrier balance used up"
		low := false
		w.View(func(st *fsm.State) {
			st.Ledger.BalanceLevels("", func(_ *ledger.Account, level ledger.BalanceLevel) { low = low || level == ledger.BalanceLow })
		})
		if err != nil || low != skipped || skipped != step.skipped || (len(s.Candidates) == 0) != skipped {
			t.Errorf("%+v: %+v, %v", step, s, err)
		}
	}
}

func TestAvailableTimeOfAnAccountWithPhonesOnly(t *testing.T) {
	w := newWorld(t)
	w.resale()
	w.script(w.token(client.RoleAdmin), `200 PUT /phones/1002 {"account":"bakery"}`)
	if s, _, err := w.admin.Simulate(t.Context(), client.SimulateRequest{Account: "bakery", Callee: "4930"}); err != nil || s.MappingGateway != "phone:1002" {
		t.Errorf("%+v, %v", s, err)
	}
}

// Texts outside settings pass the same check as settings.
func TestControlCharactersAreRejected(t *testing.T) {
	w := newWorld(t)
	w.business()
	w.script(w.token(client.RoleAdmin), `
		422 POST /accounts/acme/topups {"amount":"1","memo":"\u001b[2K\rforged"}
		422 POST /accounts/acme/topups {"amount":"1","reference":"a\u202eb"}
		422 POST /accounts/acme/adjustments {"amount":"1","method":"\u009b"}
		422 PATCH /accounts/acme {"name":"a\u202eb"}
		422 POST /rate-tables/wholesale/imports?mode=update&memo=%1b code,rate 49,1
		422 POST /rate-tables/wholesale/imports?mode=update code,rate,area 49,1,`+"\x1b[2K"+`
		200 POST /rate-tables/wholesale/imports?mode=update code,rate,area 49,1,Köln
		200 POST /accounts/acme/topups {"amount":"1","memo":"Überweisung"}`)
}

func TestLiveCallsOfCarrier(t *testing.T) {
	w := newWorld(t)
	w.business()
	source, _ := core.ParseAddr("192.0.2.10:5060")
	w.owned(&calls.StartCall{Call: core.CallID{1}, Source: source, Caller: "44200", Callee: "8613800"})
	admin := w.token(client.RoleAdmin)
	for _, path := range []string{"/accounts/telco", "/accounts?where=type=carrier&sort=-live"} {
		if got := w.script(admin, "200 GET "+path); !strings.Contains(got, `"live":1`) {
			t.Errorf("%s: %s", path, got)
		}
	}
}
