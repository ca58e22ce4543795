package api

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/node/client"
	"tandem/node/data/archive"
)

// fixedHistory is a healthy history of 5 MB.
type fixedHistory struct{}

func (fixedHistory) Status() client.History {
	return client.History{Bytes: 5e6, Tables: []client.HistoryTable{}}
}

func (fixedHistory) Unrecoverable(context.Context) ([]archive.Loss, error) { return nil, nil }

func (fixedHistory) Erasures(context.Context) []client.ErasureStatus { return nil }

func (fixedHistory) Remains(context.Context) []client.Remainder { return nil }

func TestErasureKeepsTheAuditChain(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	for _, id := range []string{"former", "next"} {
		w.must(&fsm.Put{Record: &ledger.Account{ID: id, Type: ledger.Customer, Currency: "USD", Name: "person-of-" + id}})
		w.must(&fsm.Put{Record: &directory.Phone{Number: "4930123456", Account: id}})
		w.must(&fsm.Put{Record: &directory.Phone{Number: "4930123456", Account: id, User: "desk-of-" + id}})
		w.must(&fsm.Delete{Entity: core.SubjectPhone, ID: "4930123456"})
	}
	_, _, err := w.admin.EraseCustomer(ctx, client.Erasure{Account: "former"})
	wants(t, err, http.StatusConflict, client.CodeConflict)
	_, _, err = w.admin.EraseCustomer(ctx, client.Erasure{Account: "unknown"})
	wants(t, err, http.StatusNotFound, client.CodeNotFound)
	w.must(&fsm.Delete{Entity: core.SubjectAccount, ID: "former"})
	if found, _, err := w.admin.EraseCustomer(ctx, client.Erasure{Account: "former"}); err != nil || found.Changes != 5 {
		t.Fatalf("%+v, %v", found, err)
	}
	trail, err := w.admin.Audit(ctx, client.AuditQuery{})
	if text := fmt.Sprint(trail.Items); err != nil || strings.Contains(text, "of-former") || !strings.Contains(text, "desk-of-next") {
		t.Errorf("%s, %v", text, err)
	}
	w.View(func(s *fsm.State) {
		if err := access.VerifyTrail(s.Access.Trail(0, 100, nil)); err != nil {
			t.Error(err)
		}
	})
}

func TestRemovingHistoryNeedsConfirmation(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	w.must(&calls.Refused{Reason: core.EndBlocked, Count: 1})
	w.at = w.at.Add(5 * 24 * time.Hour)
	w.must(new(fsm.Tick))
	for _, name := range []string{"CDR_DAYS_KEPT", "CDR_UNANSWERED_DAYS_KEPT", "CDR_WHOLE_NUMBERS_DAYS_KEPT", "HISTORY_DISK_BUDGET"} {
		_, _, harmless := w.admin.SetParameter(ctx, name, "40")
		_, _, err := w.admin.SetParameter(ctx, name, "4")
		wants(t, err, http.StatusConflict, client.CodeConflict)
		if _, _, err := w.admin.ConfirmParameter(ctx, name, "4"); err != nil || harmless != nil {
			t.Error(name, harmless, err)
		}
	}
}
