package api

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/node/api/client"
)

func TestUndo(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	w.business()
	set := func(p client.Patch) (seq uint64) {
		if _, err := w.admin.PatchObject(ctx, fsm.SubjectAccount.Entity(), "acme", p); err != nil {
			t.Fatal(err)
		}
		w.View(func(st *fsm.State) { seq = st.Trail(0, 1, nil)[0].Seq })
		return seq
	}
	first, second, _ := set(client.Patch{"max_calls": 5}), set(client.Patch{"max_calls": 9}), set(client.Patch{"name": "Acme"})

	_, err := w.as(client.RoleRouting).Undo(ctx, second)
	wants(t, err, http.StatusForbidden, client.CodeForbidden)
	_, err = w.admin.Undo(ctx, first)
	wants(t, err, http.StatusPreconditionFailed, client.CodeOutdated)
	_, err = w.admin.Undo(ctx, first-1) // has created a gateway
	wants(t, err, http.StatusConflict, client.CodeConflict)
	for _, seq := range []uint64{second, second, first} {
		if _, err := w.admin.Undo(ctx, seq); err != nil {
			t.Fatal(err)
		}
	}
	if a, _, err := w.admin.Account(ctx, "acme"); err != nil || a.MaxCalls != 0 || a.Name != "Acme" {
		t.Errorf("%+v, %v", a, err)
	}
}

func TestAuditChain(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	w.must(&fsm.RaiseFeatureLevel{Level: fsm.Level})
	auditor := w.as(client.RoleAuditor)
	noted, err := auditor.VerifyAudit(ctx, "")
	if err != nil {
		t.Fatal(err)
	}
	w.business()
	if later, err := auditor.VerifyAudit(ctx, noted.Hash); err != nil || later.Changes <= noted.Changes {
		t.Errorf("%+v after %+v: %v", later, noted, err)
	}
	_, err = auditor.VerifyAudit(ctx, strings.Repeat("0", 64))
	wants(t, err, http.StatusConflict, client.CodeConflict)

	var altered []fsm.Audited
	w.View(func(st *fsm.State) { altered = st.Trail(0, 100, nil) })
	shortened := slices.Concat(altered[:3], altered[4:])
	altered[3].By.Name = "somebody else"
	for _, forged := range [][]fsm.Audited{altered, shortened} {
		if err := fsm.VerifyTrail(forged); !errors.Is(err, fsm.ErrChain) {
			t.Errorf("a forged trail passes: %v", err)
		}
	}
}
