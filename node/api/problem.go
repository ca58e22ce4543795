package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"tandem/cluster"
	"tandem/cluster/wire"
	"tandem/node/api/problem"
	"tandem/node/client"
)

// fail writes a refusal outside of huma's operations.
func (s *server) fail(w http.ResponseWriter, r *problem.Error) {
	r.Node = s.cfg.Node
	for name, values := range r.GetHeaders() {
		w.Header()[name] = values
	}
	w.Header().Set("Content-Type", problem.MediaType)
	w.WriteHeader(r.Status)
	if err := json.NewEncoder(w).Encode(&r.Problem); err != nil {
		s.log.Debug("answer not sent", "err", err)
	}
}

// finish is huma's last step before a body is written: its own errors become
// problems of ours, and every problem says which node speaks.
func (s *server) finish(ctx huma.Context, _ string, body any) (any, error) {
	switch b := body.(type) {
	case *problem.Error:
		b.Node = s.cfg.Node
		s.cfg.Limited.Count(ctx.Operation(), b)
		return &b.Problem, nil
	case *huma.ErrorModel:
		p := s.foreign(ctx, b)
		p.Node = s.cfg.Node
		s.cfg.Limited.Count(ctx.Operation(), p)
		return &p.Problem, nil
	}
	return body, nil
}

// foreign translates an error that huma found: mostly a request that does not
// fit its schema.
func (s *server) foreign(ctx huma.Context, e *huma.ErrorModel) *problem.Error {
	code := client.CodeInvalid
	switch {
	case e.Status == http.StatusRequestEntityTooLarge:
		code = client.CodeTooLarge
	case e.Status >= http.StatusInternalServerError:
		code = client.CodeInternal
		s.log.Error("request failed", "method", ctx.Method(), "path", ctx.Operation().Path, "err", e.Errors)
		return problem.New(e.Status, code, "%s", e.Detail).WithHint("the node's log says more")
	}
	p := problem.New(e.Status, code, "%s", e.Detail)
	for _, d := range e.Errors {
		p.Errors = append(p.Errors, client.FieldError{Location: d.Location, Message: d.Message, Value: shown(d.Value)})
	}
	if len(p.Errors) > 0 {
		first := p.Errors[0]
		p.Detail = strings.TrimPrefix(first.Location+": ", ": ") + first.Message
		p.WithHint("see /api/v1/openapi.json for what %s %s takes", ctx.Method(), ctx.Operation().Path)
	}
	return p
}

// maxShown bounds a wrong value that is sent back.
const maxShown = 200

// shown prints a wrong value, unless it is a whole object.
func shown(v any) string {
	switch v.(type) {
	case nil, map[string]any, []any:
		return ""
	}
	text := fmt.Sprint(v)
	return text[:min(len(text), maxShown)]
}

// unavailable turns an error of the cluster into a problem: what, why, next.
func (s *server) unavailable(err error) *problem.Error {
	st := s.cfg.Cluster.Status()
	var p *problem.Error
	switch {
	case errors.Is(err, wire.ErrTooLong):
		return problem.New(http.StatusUnprocessableEntity, client.CodeInvalid, "%v", err)
	case errors.Is(err, cluster.ErrBusy):
		p = problem.New(http.StatusServiceUnavailable, client.CodeBusy, "nothing was changed: the cluster has more to do than it can").
			WithHint("try again in a moment")
	case st.Leader == "" || errors.Is(err, cluster.ErrNoLeader):
		p = problem.New(http.StatusServiceUnavailable, client.CodeNoLeader, "no leader%s", away(st)).
			WithHint("reads still work with ?consistency=stale (--stale); writes resume when %d nodes see each other", majority(st))
	case errors.Is(err, cluster.ErrTimeout), errors.Is(err, context.DeadlineExceeded):
		return s.inDoubt()
	case errors.Is(err, cluster.ErrClosed):
		p = problem.New(http.StatusServiceUnavailable, client.CodeNoLeader, "this node is stopping").WithHint("ask another node")
	default:
		s.log.Error("request failed", "err", err)
		return problem.New(http.StatusInternalServerError, client.CodeInternal, "%v", err).WithHint("the node's log says more")
	}
	p.RetryAfter = retryAfter
	return p
}

// inDoubt is the answer to a change that was sent to a leader who has not answered: it
// may be in the log, and commit with the next one.
func (s *server) inDoubt() *problem.Error {
	p := problem.New(http.StatusServiceUnavailable, client.CodeTimeout, "not committed in time%s: it may still happen", away(s.cfg.Cluster.Status())).
		WithHint("ask again with the same %s: the first answer counts", client.HeaderKey)
	p.RetryAfter = retryAfter
	return p
}

// away says which voters this node does not hear.
func away(st cluster.Status) string {
	var silent []string
	voters := 0
	for i := range st.Peers {
		p := &st.Peers[i]
		if !p.Voter {
			continue
		}
		voters++
		if isSilent(&st, p) {
			silent = append(silent, p.ID)
		}
	}
	if len(silent) == 0 {
		return ""
	}
	return fmt.Sprintf(" (%d of %d nodes unreachable: %s)", len(silent), voters, strings.Join(silent, ", "))
}

func majority(st cluster.Status) int {
	voters := 0
	for _, p := range st.Peers {
		if p.Voter {
			voters++
		}
	}
	return voters/2 + 1
}
