package api

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"strings"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/validation"

	"tandem/cluster"
	"tandem/cluster/wire"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/client"
	"tandem/node/data/cdr"
)

// fail writes an error response from a handler that is not a huma operation.
func (s *server) fail(w http.ResponseWriter, r *problem.Error) {
	r.Node = s.cfg.Node
	maps.Copy(w.Header(), r.GetHeaders())
	w.Header().Set("Content-Type", problem.MediaType)
	w.WriteHeader(r.Status)
	if err := json.NewEncoder(w).Encode(&r.Problem); err != nil {
		s.log.Debug("sending the response failed", "err", err)
	}
}

// finish runs just before huma writes a response body. It converts huma's errors to our problem format, and adds this
// node's name to every problem.
func (s *server) finish(ctx huma.Context, _ string, body any) (any, error) {
	switch b := body.(type) {
	case *problem.Error:
		s.noteProblem(ctx.Operation(), b)
		return &b.Problem, nil
	case *huma.ErrorModel:
		p := s.foreign(ctx, b)
		s.noteProblem(ctx.Operation(), p)
		return &p.Problem, nil
	}
	return body, nil
}

// unlistedProblem is the log message for an error response that its operation does not list. It fails any test.
const unlistedProblem = "error response is missing from the OpenAPI document"

// noteProblem adds this node's name to a problem that is about to be sent, and counts the problem.
func (s *server) noteProblem(op *huma.Operation, p *problem.Error) {
	p.Node = s.cfg.Node
	s.cfg.Limited.Count(op, p)
	if s.log.Enabled(context.Background(), slog.LevelDebug) && !openapi.Lists(op, &p.Problem) {
		s.log.Debug(unlistedProblem, "operation", op.OperationID, "status", p.Status, "code", p.Code)
	}
}

// foreign converts an error from huma, the HTTP framework, to the API's error format. Most of these errors report a
// request that does not match its schema.
func (s *server) foreign(ctx huma.Context, e *huma.ErrorModel) *problem.Error {
	code := client.CodeInvalid
	switch {
	case e.Status == http.StatusRequestEntityTooLarge:
		code = client.CodeTooLarge
	case e.Status >= http.StatusInternalServerError:
		code = client.CodeInternal
		s.log.Error("request failed", "method", ctx.Method(), "path", ctx.Operation().Path, "err", e.Errors)
		return problem.New(e.Status, code, "%s", e.Detail).WithHint("see the node's log for details")
	}
	p := problem.New(e.Status, code, "%s", e.Detail)
	for _, d := range e.Errors {
		if d.Message == validation.MsgUnexpectedProperty { // it may be a password under a misspelt name
			d.Value = nil
		}
		p.Errors = append(p.Errors, client.FieldError{
			Location: problem.Located(d.Location, d.Message), Message: problem.Plain(d.Message), Value: problem.Shown(d.Value),
		})
	}
	if len(p.Errors) > 0 {
		first := p.Errors[0]
		p.Detail = strings.TrimPrefix(first.Location+": ", ": ") + first.Message
		p.WithHint("see /api/v1/openapi.json for the parameters of %s %s", ctx.Method(), ctx.Operation().Path)
	}
	return p
}

// unavailable converts a cluster error to a problem that says what failed, why, and what to do next.
func (s *server) unavailable(err error) *problem.Error {
	st := s.cfg.Cluster.Status()
	var p *problem.Error
	switch {
	case errors.Is(err, wire.ErrTooLong):
		return problem.New(http.StatusUnprocessableEntity, client.CodeInvalid, "%v", err)
	case errors.Is(err, cdr.ErrMissing):
		return problem.New(http.StatusMisdirectedRequest, client.CodeElsewhere, "%s does not have all CDRs yet", s.cfg.Node).
			WithHint("wait until this node has fetched the missing CDRs, or use another node (--addr)")
	case errors.Is(err, context.Canceled):
		p = problem.New(http.StatusServiceUnavailable, client.CodeTimeout, "the request was cancelled").WithHint("try again in a moment")
	case errors.Is(err, cluster.ErrBusy):
		p = problem.New(http.StatusServiceUnavailable, client.CodeBusy, "the cluster is overloaded (nothing was changed)").
			WithHint("try again in a moment")
	case st.Leader == "" || errors.Is(err, cluster.ErrNoLeader):
		p = problem.New(http.StatusServiceUnavailable, client.CodeNoLeader, "the cluster has no leader%s", nodesAway(st)).
			WithHint("changes are possible again when %d nodes can reach each other (--stale, or ?consistency=stale in the API, lets you read this node's data until then)", majorityOf(st))
	case errors.Is(err, cluster.ErrTimeout), errors.Is(err, context.DeadlineExceeded):
		return s.inDoubt()
	case errors.Is(err, cluster.ErrClosed):
		p = problem.New(http.StatusServiceUnavailable, client.CodeNoLeader, "this node is stopping").WithHint("use another node")
	default:
		s.log.Error("request failed", "err", err)
		return problem.New(http.StatusInternalServerError, client.CodeInternal, "%v", err).WithHint("see the node's log for details")
	}
	p.RetryAfter = retryAfter
	return p
}

// unread is like [server.unavailable], for a request that has not proposed any change.
func (s *server) unread(err error) *problem.Error {
	p := s.unavailable(err)
	if p.Code == client.CodeTimeout && !errors.Is(err, context.Canceled) {
		p = problem.New(p.Status, p.Code, "the cluster did not answer in time%s", nodesAway(s.cfg.Cluster.Status())).WithHint("try again in a moment")
		p.RetryAfter = retryAfter
	}
	return p
}

// inDoubt returns the error for a change that was sent to the leader but got no response. The change may already be in
// the Raft log and may still be committed later.
func (s *server) inDoubt() *problem.Error {
	p := problem.New(http.StatusServiceUnavailable, client.CodeTimeout, "the change was not confirmed in time%s and may still be applied", nodesAway(s.cfg.Cluster.Status())).
		WithHint("retry with the same %s, so that the change is applied only once", client.HeaderKey)
	p.RetryAfter = retryAfter
	return p
}
