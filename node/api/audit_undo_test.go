package api

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node/client"
)

func TestUndo(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	w.business()
	set := func(p client.Patch) (seq uint64) {
		if _, err := w.admin.PatchObject(ctx, fsm.EntityOf(core.SubjectAccount).Path, "acme", p); err != nil {
			t.Fatal(err)
		}
		w.View(func(st *fsm.State) { seq = st.Access.Trail(0, 1, nil)[0].Seq })
		return seq
	}
	first, second, _ := set(client.Patch{"max_calls": 5}), set(client.Patch{"max_calls": 9}), set(client.Patch{"name": "Acme"})

	_, err := w.as(client.RoleRouting).Undo(ctx, second)
	wants(t, err, http.StatusForbidden, client.CodeForbidden)
	_, err = w.admin.Undo(ctx, first)
	wants(t, err, http.StatusPreconditionFailed, client.CodeOutdated)
	_, err = w.admin.Undo(ctx, first+100)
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

func TestUndoOfCreationsRemovalsAndParameters(t *testing.T) {
	w := newWorld(t)
	w.business()
	admin := &testBrowser{world: w, ticket: w.token(client.RoleAdmin)}
	operator := &testBrowser{world: w, ticket: w.token(client.RoleOperator)}
	change := func(request, body string) (undo string) {
		admin.gets(200, request, body)
		w.View(func(st *fsm.State) { undo = fmt.Sprintf("POST /audit/%d/undo", st.Access.Trail(0, 1, nil)[0].Seq) })
		return undo
	}
	const gateway, parameter = " /gateways/routing/telco-out", " /params/SS_MAX_LOGIN_FAILED"
	change("PATCH"+gateway, `{"rules": {"callee_plan": [{"from": "0", "to": "49"}]}}`)
	for _, c := range []struct{ method, path, body string }{
		{"DELETE", gateway, ""},
		{"PUT", " /accounts/new", `{"type": "customer", "currency": "USD"}`},
		{"PUT", parameter, `{"value": "9"}`},
	} {
		before := admin.send("GET"+c.path, "").Body.String()
		undo := change(c.method+c.path, c.body)
		operator.gets(403, undo, "")
		admin.gets(200, undo, "")
		admin.gets(200, undo, "")
		if after := admin.send("GET"+c.path, "").Body.String(); after != before {
			t.Errorf("%s%s undone:\n%s, was\n%s", c.method, c.path, after, before)
		}
	}

	first, _ := change("PUT"+parameter, `{"value": "7"}`), change("PUT"+parameter, `{"value": "8"}`)
	admin.gets(412, first, "")
	admin.gets(409, change("PUT /params/RTP_TIMEOUT", `{"value": "30"}`), "") // None is not the same as unset
	admin.gets(200, change("PUT /params/RTP_TIMEOUT", `{"value": "40"}`), "")
	created, _ := change("PUT /rate-tables/new", `{"currency": "USD"}`), change("PATCH /rate-tables/new", `{"currency": "EUR"}`)
	admin.gets(412, created, "")
	admin.gets(409, change("DELETE /rate-tables/new", ""), "")
}

// The list offers an undo exactly if the undo succeeds.
func TestOfferedUndosSucceed(t *testing.T) {
	const table, customer = `PUT /rate-tables/new {"currency":"USD"}`, `PUT /accounts/new {"type":"customer","currency":"USD","rate_table":"new"}`
	for _, c := range []struct {
		requests []string // the change to undo begins with "undo "
		role     string
		want     bool
	}{
		{requests: []string{`undo PUT /params/RTP_TIMEOUT {"value":"30"}`}},
		{requests: []string{`PUT /params/RTP_TIMEOUT {"value":"30"}`, `undo PUT /params/RTP_TIMEOUT {"value":"40"}`}, want: true},
		{requests: []string{`undo PUT /params/SS_MAX_LOGIN_FAILED {"value":"7"}`, `PUT /params/SS_MAX_LOGIN_FAILED {"value":"8"}`}},
		{requests: []string{`undo PATCH /accounts/acme {"max_calls":5}`, `PATCH /accounts/acme {"max_calls":9}`}},
		{requests: []string{`undo PATCH /accounts/acme {"max_calls":5}`, `PATCH /accounts/acme {"name":"Acme"}`}, want: true},
		{requests: []string{"undo " + table}, want: true},
		{requests: []string{"undo " + table, customer}},
		{requests: []string{"undo " + table, `PUT /rate-tables/new/rates/44 {"price":"0.1"}`}},
		{requests: []string{table, customer, `undo PATCH /accounts/new {"rate_table":"retail"}`, "DELETE /rate-tables/new"}},
		{requests: []string{`PUT /areas/a {"prefixes":["4420"]}`, "undo DELETE /areas/a"}, want: true},
		{requests: []string{`PUT /areas/a {"prefixes":["4420"]}`, "undo DELETE /areas/a", `PUT /areas/a {"prefixes":["4421"]}`}},
		{requests: []string{`PUT /phones/100 {"account":"acme"}`, `undo PATCH /phones/100 {"monthly_fee":"5"}`}, role: client.RoleRouting},
	} {
		w := newWorld(t)
		w.business()
		admin, seq := &testBrowser{world: w, ticket: w.token(client.RoleAdmin)}, uint64(0)
		for _, request := range c.requests {
			request, undone := strings.CutPrefix(request, "undo ")
			words := append(strings.SplitN(request, " ", 3), "")
			if admin.gets(200, words[0]+" "+words[1], words[2]); undone {
				w.View(func(st *fsm.State) { seq = st.Access.Trail(0, 1, nil)[0].Seq })
			}
		}
		user := &testBrowser{world: w, ticket: w.token(cmp.Or(c.role, client.RoleAdmin))}
		var list client.List[client.AuditedChange]
		if err := json.Unmarshal(user.send("GET /audit", "").Body.Bytes(), &list); err != nil {
			t.Fatal(err)
		}
		offered := slices.ContainsFunc(list.Items, func(a client.AuditedChange) bool { return a.Seq == seq && a.Undoable })
		if res := user.send(fmt.Sprintf("POST /audit/%d/undo", seq), ""); offered != c.want || (res.Code == http.StatusOK) != c.want {
			t.Errorf("%q: the undo is offered: %t, and gets %d %s", c.requests, offered, res.Code, res.Body)
		}
	}
}

func TestSignInsAreAudited(t *testing.T) {
	w := newWorld(t)
	w.business()
	olga := w.user("olga", client.Patch{"role": "viewer"})
	w.must(&core.SetParameter{Name: "SS_MAX_LOGIN_FAILED", Value: "3"})
	olga.signIn(200, "olga", userPassword, "")
	w.user("guest", client.Patch{"role": "portal", "account": "acme"}).signIn(200, "guest", userPassword, "")
	for _, from := range slices.Repeat([]string{"192.0.2.66", "192.0.2.67"}, 5) {
		w.apply("", &access.SignIn{User: "olga", Source: from, Session: access.Session{From: from}})
	}
	for role, want := range map[string]string{
		client.RoleAuditor:  "locked out olga 192.0.2.66; create guest 127.0.0.1; sign in olga 192.0.2.1; create olga 127.0.0.1; ",
		client.RoleOperator: "",
	} {
		list, err := w.as(role).Audit(t.Context(), client.AuditQuery{Kind: "user"})
		got := ""
		for _, c := range list.Items {
			got += fmt.Sprintf("%s %s %s; ", c.Action, c.ID, c.From)
		}
		if got != want || err != nil {
			t.Errorf("%s sees %q, %v", role, got, err)
		}
	}
}

// A long audit trail takes longer to verify than an ordinary request may last.
func TestAuditChainReportsProgress(t *testing.T) {
	w := newWorld(t)
	res, _ := w.request(http.MethodGet, client.Prefix+"/audit/chain", w.token(client.RoleAuditor), "", client.HeaderProgress, "1")
	if got := res.Header.Get("Content-Type"); got != client.FramesType {
		t.Errorf("the response has the type %s", got)
	}
}

func TestAuditChain(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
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

	var altered []access.Audited
	w.View(func(st *fsm.State) { altered = st.Access.Trail(0, 100, nil) })
	shortened := slices.Concat(altered[:3], altered[4:])
	altered[3].By.Name = "somebody else"
	for _, forged := range [][]access.Audited{altered, shortened} {
		if err := access.VerifyTrail(forged); !errors.Is(err, core.ErrChain) {
			t.Errorf("a forged trail passes: %v", err)
		}
	}
}

func TestAuditSearchContinuesOnTheDisk(t *testing.T) {
	w := newWorld(t)
	change := func(id string, n int) {
		do, err := fsm.AppendBody(nil, "", &fsm.Put{Record: &ledger.Account{ID: id, Type: ledger.Customer, Currency: "USD", Name: fmt.Sprint(id, n)}})
		if err != nil {
			t.Fatal(err)
		}
		w.must(&fsm.Change{By: access.Author{Name: "anna"}, Do: do})
	}
	for n := range 3 {
		change("acme", n)
	}
	for n := 0; w.state.Access.OldestChange() <= 3; n++ {
		change("other", n)
	}
	since := client.Time{Time: w.at.Std()}
	change("acme", 3)
	for q, want := range map[*client.AuditQuery]int{{ID: "acme", Kind: "account", By: "anna"}: 4, {ID: "acme", Since: since}: 1, {ID: "acme", Until: since}: 3} {
		var seqs []uint64
		q.Limit = 2
		for c, err := range client.Each(t.Context(), *q, w.admin.Audit) {
			if err != nil {
				t.Fatal(err)
			}
			seqs = append(seqs, c.Seq)
		}
		if slices.Reverse(seqs); len(seqs) != want || len(slices.Compact(seqs)) != want || !slices.IsSorted(seqs) {
			t.Errorf("%+v: changes %v", q, seqs)
		}
	}
}
