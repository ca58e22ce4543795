package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/alarms"
	"tandem/fsm/core"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/rights"
	"tandem/node/client"
)

// withRights returns a signed-in user whose custom role has the same name as the user.
func (w *world) withRights(name string, have access.Rights) *testBrowser {
	w.t.Helper()
	w.must(&fsm.Put{Record: &access.Role{ID: name, Rights: have}})
	v := w.user(name, client.Patch{"role": "custom", "custom_role": name})
	v.signIn(200, name, userPassword, "")
	return v
}

// Every operation is classified. A custom role passes with exactly the rights that the operation needs, and is rejected
// if any of them is lower. All changes of the role apply to the same open session.
func TestCustomRoleMatrix(t *testing.T) {
	w := newWorld(t)
	v := w.withRights("sam", access.Rights{})
	sam, _ := w.state.Access.User("sam")
	sam.MayListen, sam.MayCall = true, true // no role includes these permissions
	w.must(&fsm.Put{Record: &sam})
	s := &server{cfg: Config{State: w, Cluster: w}, editors: map[core.SubjectKind]editor{}}
	s.addOperations(http.NewServeMux())
	var all access.Rights
	for i := range all {
		all[i] = access.Edit
	}
	all[access.CDRs], all[access.Audit] = access.View, access.View
	fill := strings.NewReplacer("{id}", "ghost", "{number}", "1", "{seq}", "1")
	passes := func(op *huma.Operation, have access.Rights) bool {
		w.must(&fsm.Put{Record: &access.Role{ID: "sam", Rights: have}})
		res, _ := w.request(op.Method, client.Prefix+fill.Replace(op.Path), v.ticket, "")
		if res.StatusCode == http.StatusUnauthorized || res.StatusCode == http.StatusTooManyRequests {
			t.Fatalf("%s: %s", op.OperationID, res.Status)
		}
		return res.StatusCode != http.StatusForbidden
	}
	v.ip = "127.0.0.1" // where w.request comes from
	v.signIn(200, "sam", userPassword, "")
	for _, op := range s.operations {
		if op.Security == nil || op.OperationID == "sign-out" {
			continue
		}
		needed, grantable := rights.Needed(op)
		if !grantable {
			if !rights.Reserved(op) || passes(op, all) {
				t.Errorf("%s is not classified in package rights, or is open although it is reserved", op.OperationID)
			}
			continue
		}
		roles := op.Metadata[openapi.MetaRoles].([]string)
		if slices.Equal(roles, []string{client.RoleAdmin}) && needed[access.Users] == 0 && needed[access.Parameters] == 0 {
			t.Errorf("%s is for administrators, but is not reserved", op.OperationID)
		}
		if !all.Include(needed) || !passes(op, needed) {
			t.Errorf("%s cannot be used with the rights %v", op.OperationID, needed)
		}
		for resource, right := range needed {
			less := all
			if less[resource] = right - 1; right != access.NoAccess && passes(op, less) {
				t.Errorf("%s can be used with the rights %v", op.OperationID, less)
			}
		}
	}
}

// Responses that combine several resources leave out the resources that a role cannot view.
func TestCustomRoleSeesNothingElse(t *testing.T) {
	w := newWorld(t)
	w.business()
	w.must(&alarms.RaiseAlarm{Subject: "cooling", Severity: core.Major, Text: "fails"})
	have := access.Rights{access.Accounts: access.View, access.Reports: access.View, access.Audit: access.View}
	v := w.withRights("sam", have)
	shows := func(request, text string) bool { return strings.Contains(v.gets(200, request, "").Body.String(), text) }
	if !shows("GET /audit", `"kind":"account"`) || shows("GET /audit", `"undoable":true`) {
		t.Error("the audit trail must show the changes of accounts, without offering an undo")
	}
	v.gets(404, "GET /reports/balance/file", "")
	for _, c := range []struct {
		resource      access.Resource
		request, text string
	}{
		{access.Payments, "GET /audit", "top up"},
		{access.Gateways, "GET /audit", "telco-out"},
		{access.Users, "GET /audit", `"kind":"user"`},
		{access.Alarms, "GET /status", "cooling"},
		{access.Payments, "GET /reports", `"statement"`},
		{access.CDRs, "GET /session", `"GET /cdrs"`},
	} {
		for _, right := range []access.Right{access.View, access.NoAccess} {
			have[c.resource] = right
			w.must(&fsm.Put{Record: &access.Role{ID: "sam", Rights: have}})
			if got := shows(c.request, c.text); got != (right == access.View) {
				t.Errorf("%s with the rights %v: shows %s = %v", c.request, have, c.text, got)
			}
		}
	}
}

func TestCustomRoleCannotEscalate(t *testing.T) {
	w := newWorld(t)
	w.business()
	have := access.Rights{access.Users: access.Edit, access.Calls: access.View, access.Audit: access.View}
	v := w.withRights("sam", have)
	w.must(&fsm.Put{Record: &access.Role{ID: "less", Rights: access.Rights{access.Calls: access.View}}})
	w.must(&fsm.Put{Record: &access.Role{ID: "more", Rights: access.Rights{access.Calls: access.Edit}}})
	w.must(&fsm.Put{Record: &access.User{ID: "boss", Role: client.RoleAdmin}})

	var me client.Identity
	if err := json.Unmarshal(v.gets(200, "GET /session", "").Body.Bytes(), &me); err != nil || !slices.Equal(me.Assignable, []string{"less", "sam"}) {
		t.Errorf("assignable roles %v, error %v", me.Assignable, err)
	}
	offered := v.gets(200, "GET /schemas", "").Body.String()
	if !strings.Contains(offered, `"values":["custom"]`) || !strings.Contains(offered, `"values":["less","sam"]`) {
		t.Error("the user form does not offer exactly the assignable roles")
	}
	v.gets(200, "PUT /users/tom", `{"role": "custom", "custom_role": "less"}`)
	v.gets(200, "PUT /session/password", fmt.Sprintf(`{"password": %q, "new": %[1]q}`, userPassword))
	v.signIn(200, "sam", userPassword, "")
	for _, c := range [][2]string{
		{"PUT /users/eve", `{"role": "admin"}`},
		{"PUT /users/eve", `{"role": "viewer"}`},
		{"PUT /users/eve", `{"role": "custom", "custom_role": "more"}`},
		{"PUT /users/eve", `{"role": "portal", "account": "acme"}`},
		{"PATCH /users/sam", `{"custom_role": "more"}`},
		{"PATCH /users/tom", `{"role": "admin", "custom_role": null}`},
		{"PATCH /users/boss", `{"password": "eight busy otters"}`},
		{"PUT /users/boss?replace=true", `{"role": "custom", "custom_role": "less"}`},
		{"POST /users/boss/unlock", `{"remove_totp": true}`},
		{"DELETE /users/boss", ""},
		{"PATCH /roles/sam", `{"payments": "edit"}`},
		{"POST /tokens", `{"name": "x", "role": "viewer"}`},
	} {
		v.gets(403, c[0], c[1])
	}

	// An undo does not restore a role that the user could not assign.
	admin := &testBrowser{world: w, ip: v.ip, ticket: w.token(client.RoleAdmin)}
	admin.gets(200, "PATCH /users/boss", `{"role": "custom", "custom_role": "less"}`)
	v.gets(403, fmt.Sprintf("POST /audit/%d/undo", w.state.Access.Trail(0, 1, nil)[0].Seq), "")

	// The check uses the user's role at the time of the commit.
	w.overtaking = &fsm.Put{Record: &access.User{ID: "tom", Role: client.RoleAdmin}}
	v.gets(403, "PATCH /users/tom", `{"name": "Tom"}`)
}
