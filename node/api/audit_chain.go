package api

import (
	"context"
	"net/http"

	"tandem/fsm/access"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/data/cdr"
)

type verifyAudit struct {
	Reading
	Contains string `query:"contains" pattern:"^[0-9a-f]{64}$" doc:"A hash that you saved earlier. Verification fails if the audit trail up to that hash has been altered"`
}

func (s *server) verifyAudit(ctx context.Context, in *verifyAudit) (*object[client.AuditChain], error) {
	out := &object[client.AuditChain]{}
	var newer access.Audited
	var broken error
	var newest uint64
	contained, report := in.Contains == "", cdr.Progress(ctx)
	err := s.eachChange(ctx, 0, func(a *access.Audited) bool {
		if out.Body.Changes++; out.Body.Changes == 1 {
			newest, out.Index, out.Body.Hash = a.Seq, a.Index, view.AuditHash(a)
		} else {
			broken = access.VerifyTrail([]access.Audited{newer, *a})
		}
		newer, contained = *a, contained || view.AuditHash(a) == in.Contains
		_ = report(newest-a.Seq, newest) // eachChange returns the same error
		return broken == nil
	})
	switch {
	case err != nil:
		return nil, err
	case broken != nil:
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "%v", broken).WithHint("to find the altered " +
			"change, compare this node's audit trail with the audit trail on another node or with an exported copy")
	case !contained:
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "none of the %d stored changes has this hash", out.Body.Changes).
			WithHint("either the hash is older than all stored changes, or the audit trail was altered: compare the audit trail with a copy that you exported earlier")
	}
	out.Body.First = newer.Seq
	return out, nil
}
