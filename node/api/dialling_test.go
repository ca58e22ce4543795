package api

import (
	"testing"
	"time"

	"tandem/billing"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/rates"
	"tandem/node/client"
)

func TestAvailableTimeOfCarrier(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	w.business()
	ask := func(account string, settings client.Patch) client.Simulation {
		t.Helper()
		if _, _, err := w.admin.PatchAccount(ctx, "telco", settings); err != nil {
			t.Fatal(err)
		}
		s, _, err := w.admin.Simulate(ctx, client.SimulateRequest{Account: account, Callee: "8613800138000"})
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	if s := ask("telco", client.Patch{"prepaid": true}); s.Code != core.NoMoney.String() || s.Affords != 0 {
		t.Errorf("without money: %+v", s)
	}
	limit := client.Patch{"prepaid": false, "max_owed": "0.1"}
	s := ask("telco", limit)
	if talk := s.Affords.Duration(); talk <= 0 || s.Rate == nil || talk >= time.Hour {
		t.Errorf("with 0.10 left: %+v", s)
	}
	if got := ask("acme", limit).Candidates[0].Affords; got == nil || *got != s.Affords {
		t.Errorf("the candidate affords %v, want %v", got, s.Affords)
	}
}

func TestPhoneBook(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	w.business()
	entry := map[string]string{"short": "11", "number": "8613800138000", "name": "北京"}
	if _, _, err := w.admin.PatchAccount(ctx, "acme", client.Patch{"phone_book": []any{entry, entry}}); err == nil {
		t.Error("a short number is accepted twice")
	}
	for blocked, accepted := range map[string]bool{"44": true, "86138": false} {
		if _, _, err := w.admin.PatchAccount(ctx, "acme", client.Patch{"phone_book": []any{entry}, "block_callee": []string{blocked}}); err != nil {
			t.Fatal(err)
		}
		s, _, err := w.admin.Simulate(ctx, client.SimulateRequest{Account: "acme", Callee: "11"})
		if err != nil || s.Callee != entry["number"] || (s.Code == "ok") != accepted {
			t.Errorf("with %s blocked: %+v, %v", blocked, s, err)
		}
	}
}

func TestAreaNameInCDRs(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	if _, _, err := w.admin.PutArea(ctx, "ny", client.AreaSettings{Name: "New York, USA 纽约", Prefixes: []string{"1212"}}); err != nil {
		t.Fatal(err)
	}
	w.must(&calls.Refused{Reason: core.EndBlocked, Count: 1, Callee: "12125550100"})
	if found, err := w.admin.CDRs(ctx, client.CDRQuery{}); err != nil || len(found.Items) != 1 || found.Items[0].AreaName != "New York, USA 纽约" {
		t.Errorf("%+v, %v", found.Items, err)
	}
}

func TestLookupsOfAnEmergencyNumber(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	w.business()
	w.must(&rates.SetRate{Table: "retail", Row: rates.RateRow{Prefix: "1", Price: billing.Par}})
	if _, _, err := w.admin.PutArea(ctx, "sos", client.AreaSettings{Type: "emergency", Prefixes: []string{"112"}}); err != nil {
		t.Fatal(err)
	}
	for callee, emergency := range map[string]bool{"112": true, "113": false} {
		if s, _, err := w.admin.Simulate(ctx, client.SimulateRequest{Account: "acme", Callee: callee}); err != nil || s.Emergency != emergency || (s.Rate == nil) != emergency {
			t.Errorf("the simulation of %s: %+v, %v", callee, s, err)
		}
		if rate, _, err := w.admin.RateOf(ctx, "retail", callee, ""); (err != nil) != emergency {
			t.Errorf("the rate of %s: %+v, %v", callee, rate, err)
		}
	}
}
