package api

import (
	"cmp"
	"context"
	"net/http"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/number"
	"tandem/fsm/table"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/internal/rights"
	"tandem/node/api/reset"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/data/cdr"
)

func (s *server) addAudit(api huma.API) {
	op := openapi.Tagged("cluster", openapi.Operation(api, http.MethodGet, "/audit", "list-changes", "List the audit trail: who changed what, newest first",
		client.RoleBilling, client.RoleRouting, client.RoleOperator, client.RoleAuditor))
	op.Description = "Every node stores the complete audit trail on its disk. Entries never expire."
	openapi.Register(api, op, s.audit)
	openapi.Register(api, openapi.Tagged("cluster", openapi.Operation(api, http.MethodGet, "/audit/chain", "verify-changes",
		"Verify the hash chain of the audit trail", client.RoleAuditor)), s.verifyAudit)
	openapi.Register(api, openapi.Tagged("cluster", openapi.Operation(api, http.MethodPost, "/audit/{seq}/undo", "undo-change",
		"Undo a change to settings or parameters, including a creation or deletion", client.RoleBilling, client.RoleRouting, client.RoleOperator)), s.undo)
}

type auditQuery struct {
	Paging
	By    string      `query:"by" maxLength:"64" doc:"Only changes by this token or user, by name or ID"`
	Kind  string      `query:"kind" maxLength:"32" doc:"Only changes to this kind of object, such as account or routing gateway"`
	ID    string      `query:"id" maxLength:"64" doc:"Only changes to the object with this ID"`
	Since client.Time `query:"since" doc:"Only changes at or after this time"`
	Until client.Time `query:"until" doc:"Only changes before this time"`
}

func (s *server) audit(ctx context.Context, in *auditQuery) (*page[client.AuditedChange], error) {
	if err := in.readKind(); err != nil {
		return nil, err
	}
	before := pageSequence(ctx)
	who := requesterFrom(ctx)
	if !who.token.HideNumbers { // such a user could confirm a guessed number by writing it in short groups
		in.ID = strings.Join(number.SearchWords(in.ID), " ") // the ID of a phone or a DID may be written as +44 20 7946 0001
	}
	q := cdr.ChangeQuery{Kind: in.Kind, ID: s.changedObject(in.Kind, in.ID), By: strings.TrimSpace(in.By), From: logTime(in.Since), To: logTime(in.Until)}
	found, next, err := s.searchChanges(ctx, q, before, in.Limit, func(a *access.Audited) bool { return s.maySeeChange(who, a) })
	partial := cdr.Incomplete(err)
	if err != nil && !partial {
		return nil, s.unavailable(err)
	}
	undoings, err := s.undoingsOf(ctx, found, undoOfferDepth)
	if err != nil {
		return nil, err
	}
	var index uint64
	items := make([]client.AuditedChange, 0, len(found))
	for i := range found {
		items = append(items, view.AuditedChange(&found[i]))
		items[i].Undoable, items[i].NoUndo = s.offersUndo(ctx, &undoings[i])
	}
	s.cfg.State.View(func(st *fsm.State) { index = st.Index() })
	out := listed(ctx, items, sequenceKey(next), index)
	out.Body.Partial = partial
	return out, nil
}

// searchChanges is like [cdr.Store.SearchChanges], but begins with the recent changes in the replicated state.
func (s *server) searchChanges(ctx context.Context, q cdr.ChangeQuery, before uint64, limit int, visible func(*access.Audited) bool) (
	found []access.Audited, next uint64, err error) {
	before = s.eachRecentChange(before, func(a *access.Audited) bool {
		if q.Matches(a) && visible(a) {
			if found = append(found, *a); len(found) == limit {
				next = a.Seq
			}
		}
		return next == 0 && a.At >= q.From
	})
	if before <= 1 {
		return found, next, nil
	}
	older, next, err := s.cfg.CDRs.SearchChanges(ctx, q, before, limit-len(found), visible)
	return append(found, older...), next, err
}

// eachChange calls visit for each change in the audit trail, newest first, until visit returns false. If the argument
// before is not 0, only changes with a lower sequence number are visited. It reads recent changes from the replicated
// state, and older changes from this node's disk.
func (s *server) eachChange(ctx context.Context, before uint64, visit func(*access.Audited) bool) error {
	if before = s.eachRecentChange(before, visit); before <= 1 {
		return nil
	}
	if err := s.cfg.CDRs.Changes(ctx, before-1, visit); err != nil {
		return s.unavailable(err)
	}
	return nil
}

// eachRecentChange is the part of [server.eachChange] that reads the replicated state. It returns the value of before for
// the remaining changes, or 0 if visit has returned false.
func (s *server) eachRecentChange(before uint64, visit func(*access.Audited) bool) uint64 {
	for {
		var page []access.Audited
		s.cfg.State.View(func(st *fsm.State) { page = st.Access.Trail(before, table.MaxPage, nil) })
		if len(page) == 0 {
			return before
		}
		for i := range page {
			if before = page[i].Seq; !visit(&page[i]) {
				return 0
			}
		}
	}
}

// maySeeChange reports whether a user or token may see an entry of the audit trail. The audit trail must not reveal
// data that the role cannot read elsewhere, such as who signs in from where.
func (s *server) maySeeChange(who requester, a *access.Audited) bool {
	if who.token.Role == access.RoleCustom {
		return rights.SeesChange(who.rights, a)
	}
	kind := a.About.Kind
	if kind == core.SubjectToken {
		kind = core.SubjectUser
	}
	read := s.editors[kind].read
	return who.token.Role == client.RoleAuditor || read == nil || who.permitted(read)
}

// changedObject returns the spelling of a typed ID under which the state knows an object. The kind may be empty. If there is no
// such object, for example because it was deleted, the ID keeps its case.
func (s *server) changedObject(kind, typed string) (id string) {
	typed = strings.TrimSpace(typed)
	s.cfg.State.View(func(st *fsm.State) {
		if _, is := st.ParameterValue(strings.ToUpper(typed)); is && (kind == "" || kind == core.SubjectParameter.String()) {
			id = strings.ToUpper(typed)
		}
		for _, e := range fsm.Entities() {
			if kind != "" && kind != e.Kind.String() {
				continue
			}
			if meant, found := reset.IDNamed(st, e.Kind, typed); found && (id == "" || meant == typed) {
				id = meant
			}
		}
	})
	return cmp.Or(id, typed)
}

// readKind reads the kind of object as the console shows it, such as "Routing gateway". It rejects a kind that does not exist.
func (q *auditQuery) readKind() error {
	if q.Kind == "" {
		return nil
	}
	var kinds []string
	for kind := core.SubjectKind(1); kind < core.SubjectKinds; kind++ {
		if strings.EqualFold(kind.String(), strings.TrimSpace(q.Kind)) {
			q.Kind = kind.String()
			return nil
		}
		kinds = append(kinds, kind.String())
	}
	return problem.BadField("query.kind", q.Kind, "must be one of %s", strings.Join(kinds, ", "))
}
