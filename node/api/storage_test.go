package api

import (
	"net/http"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/node/client"
)

func TestPurgeCDRs(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	for _, last := range []byte{1, 2, 200} {
		w.must(&calls.Refused{Source: core.AddrFrom4([4]byte{203, 0, 113, last}, 5060), Reason: core.EndBlocked, Count: 9, Callee: "972595"})
	}
	found, err := w.admin.CDRs(ctx, client.CDRQuery{Mode: "illegal", Number: "972595", Source: "203.0.113.200"})
	if err != nil || len(found.Items) != 1 || found.Items[0].Callee != "972595" {
		t.Fatalf("%+v, %v", found.Items, err)
	}
	if days, err := w.admin.StoredDays(ctx); err != nil || len(days.Items) != 1 || days.Items[0].CDRs != 3 {
		t.Errorf("%+v, %v", days.Items, err)
	}
	now := w.at.Std()
	p := client.Purge{From: client.Time{Time: now.Add(-time.Hour)}, To: client.Time{Time: now.Add(time.Hour)}, Source: "203.0.113.0/25", DryRun: true}
	if done, err := w.admin.PurgeCDRs(ctx, p); err != nil || done.Count != 2 {
		t.Errorf("dry run: %+v, %v", done, err)
	}
	p.DryRun = false
	_, err = w.as(client.RoleOperator).PurgeCDRs(ctx, p)
	wants(t, err, http.StatusForbidden, client.CodeForbidden)
	if _, err := w.admin.PurgeCDRs(ctx, client.Purge{From: p.To, To: p.From}); err == nil {
		t.Error("a period that ends before it begins is accepted")
	}
	if _, err := w.admin.PurgeCDRs(ctx, p); err != nil {
		t.Fatal(err)
	}
	w.View(func(s *fsm.State) {
		if purges := s.History.Orders(); len(purges) != 1 || purges[0].Last[history.CDRs] != 3 {
			t.Errorf("purges: %+v", purges)
		}
	})
	trail, err := w.admin.Audit(ctx, client.AuditQuery{ID: "cluster"})
	if err != nil || len(trail.Items) != 1 || trail.Items[0].Action != "purge cdrs" {
		t.Errorf("audit trail: %+v, %v", trail.Items, err)
	}
}
