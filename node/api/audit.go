package api

import (
	"context"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strconv"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/node/api/openapi"
	"tandem/node/api/view"
	"tandem/node/client"
)

func (s accessAPI) addAudit(api huma.API) {
	op := openapi.Tagged("cluster", openapi.Operation(api, http.MethodGet, "/audit", "list-changes", "List who changed what, newest first",
		client.RoleBilling, client.RoleRouting, client.RoleOperator, client.RoleAuditor))
	op.Description = "The last 20,000 changes are kept; whoever needs them for longer exports them."
	openapi.Register(api, op, s.audit)
	openapi.Register(api, openapi.Tagged("cluster", openapi.Operation(api, http.MethodGet, "/audit/chain", "verify-changes",
		"Check the chain of hashes over all changes", client.RoleAuditor)), s.verifyAudit)
	openapi.Register(api, openapi.Tagged("cluster", openapi.Operation(api, http.MethodPost, "/audit/{seq}/undo", "undo-change",
		"Undo a change of settings or of a parameter, a creation or a removal", client.RoleBilling, client.RoleRouting, client.RoleOperator)), s.undo)
}

type auditQuery struct {
	Paging
	By    string      `query:"by" maxLength:"64" doc:"Name or id of the token"`
	Kind  string      `query:"kind" maxLength:"32" doc:"Of what was changed, such as account or routing gateway"`
	ID    string      `query:"id" maxLength:"64" doc:"Of what was changed"`
	Since client.Time `query:"since" doc:"Changes from then on"`
	Until client.Time `query:"until" doc:"Changes before"`
}

func (q *auditQuery) match(a *access.Audited) bool {
	return (q.By == "" || a.By.Name == q.By || a.By.Token == q.By) && (q.Kind == "" || a.About.Kind.String() == q.Kind) &&
		(q.ID == "" || a.About.ID == q.ID) && (q.Since.IsZero() || a.At >= logTime(q.Since)) && (q.Until.IsZero() || a.At < logTime(q.Until))
}

func (s accessAPI) audit(ctx context.Context, in *auditQuery) (*page[client.AuditedChange], error) {
	before, err := in.number()
	if err != nil {
		return nil, err
	}
	role := asking(ctx).token.Role
	match := func(a *access.Audited) bool { return in.match(a) && s.maySeeChanges(role, a.About.Kind) }
	var found []access.Audited
	var index uint64
	revisions := map[core.Subject]uint64{}
	s.cfg.State.View(func(st *fsm.State) {
		found, index = st.Access.Trail(before, in.Limit, match), st.Index()
		for i := range found {
			revisions[found[i].About] = st.Access.Revision(found[i].About)
		}
	})
	items := make([]client.AuditedChange, 0, len(found))
	for i := range found {
		items = append(items, s.showAudited(&found[i], revisions[found[i].About]))
	}
	next := ""
	if len(found) == in.Limit {
		next = strconv.FormatUint(found[len(found)-1].Seq, 10)
	}
	return listed(ctx, items, next, index), nil
}

// maySeeChanges keeps the trail from showing a role what it may not read otherwise, such as
// who signs in from where.
func (s accessAPI) maySeeChanges(role string, kind core.SubjectKind) bool {
	if kind == core.SubjectToken {
		kind = core.SubjectUser
	}
	read := s.editors[kind].read
	return role == client.RoleAuditor || read == nil || permitted(role, read)
}

// showAudited shows a change of a record that now has the given revision.
func (s accessAPI) showAudited(a *access.Audited, revision uint64) client.AuditedChange {
	out := client.AuditedChange{
		Seq: a.Seq, At: view.Time(a.At), Index: a.Index, By: a.By.Name, Token: a.By.Token, From: a.By.From, Reason: a.By.Reason,
		Kind: a.About.Kind.String(), ID: a.About.ID, Action: view.AuditAction(a), Changes: []client.FieldChange{},
		Hash: view.AuditHash(a), Undoable: s.undoOf(a) != nil,
	}
	if out.Action == "create" && revision != a.Seq {
		out.Undoable = false
	}
	if before, after := fsm.AuditedRecords(a); before != nil && after != nil {
		out.Changes = append(out.Changes, view.SettingChanges(schema.Of(before), schema.Of(after), a.Withheld)...)
	} else if attempt, ok := fsm.AuditedCommand(a).(*access.SignIn); ok {
		out.Changes = append(out.Changes, client.FieldChange{Field: "device", After: attempt.Session.Agent})
		if !attempt.Verified {
			out.Action = "locked out"
		}
	} else if command := fsm.AuditedCommand(a); command != nil {
		said := map[string]string{}
		view.CommandFields(said, reflect.ValueOf(command).Elem())
		for _, name := range slices.Sorted(maps.Keys(said)) {
			out.Changes = append(out.Changes, client.FieldChange{Field: name, After: said[name]})
		}
	}
	return out
}
