package api

import (
	"context"
	"net/http"
	"slices"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/table"
	"tandem/node/api/problem"
	"tandem/node/api/view"
	"tandem/node/client"
)

type verifyAudit struct {
	Reading
	Contains string `query:"contains" pattern:"^[0-9a-f]{64}$" doc:"A hash that was noted down earlier: the trail up to it has to be what it was"`
}

func (s accessAPI) verifyAudit(_ context.Context, in *verifyAudit) (*object[client.AuditChain], error) {
	var trail, page []access.Audited
	for before := uint64(0); ; before = trail[len(trail)-1].Seq {
		s.cfg.State.View(func(st *fsm.State) { page = st.Access.Trail(before, table.MaxPage, nil) })
		if len(page) == 0 {
			break
		}
		trail = append(trail, page...)
	}
	if err := access.VerifyTrail(trail); err != nil {
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "%v", err).WithHint("compare with the other nodes and with your exports")
	}
	if in.Contains != "" && !slices.ContainsFunc(trail, func(a access.Audited) bool { return view.AuditHash(&a) == in.Contains }) {
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "none of the %d changes that are kept has this hash", len(trail)).
			WithHint("unless it is older than all of them, the trail was rewritten: compare with your exports")
	}
	out := &object[client.AuditChain]{Body: client.AuditChain{Changes: len(trail)}}
	if len(trail) > 0 {
		out.Index, out.Body.Hash = trail[0].Index, view.AuditHash(&trail[0])
	}
	return out, nil
}
