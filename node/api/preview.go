package api

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/api/internal/problem"
	"tandem/node/api/internal/progress"
	"tandem/node/api/internal/ratebook"
	"tandem/node/client"
	"tandem/node/host/budget"
	"tandem/node/office/replay"
)

// A preview is a dry run within one request. It runs the requests of a [client.Plan] on a private copy of the state, and
// compares the copy before and after them. The same handlers and the same Apply decide as for the real requests.

// previewing completes the description of an operation that takes a plan.
func previewing(op huma.Operation) huma.Operation {
	op.Description = "The node runs the given requests on a private copy of the cluster's state, and changes nothing. " +
		"Each request needs the same rights as if it were sent alone, and must be possible in a dry run (POST /dry-runs). " +
		"If a request would fail, the preview fails with the status 422 or 403, and with the details of that request. "
	return op
}

// inPreview is like [server.onCopy], but first waits for the request's turn among the previews.
func (s *server) inPreview(ctx context.Context, do func(*server) error) (index uint64, _ error) {
	progress.Begin(ctx)
	turn, arrived := s.staffPreview, time.Now()
	if requesterFrom(ctx).tenant() != "" {
		turn = s.tenantPreview
	}
	select {
	case turn <- struct{}{}:
		defer func() { <-turn }()
	case <-ctx.Done():
		return 0, s.unread(ctx.Err())
	}
	budget.From(ctx).Waited(arrived)
	return s.onCopy(ctx, do)
}

type plannedKey struct{}

// isPlanned reports whether a request belongs to the plan of a preview.
func isPlanned(ctx context.Context) bool { return ctx.Value(plannedKey{}) != nil }

// carryOut runs the requests of a plan on the server of a preview, up to the first that fails.
func (s *server) carryOut(ctx context.Context, plan *client.Plan) error {
	s.addOperations(http.NewServeMux())
	ctx = context.WithValue(ctx, plannedKey{}, true)
	for i, r := range plan.Requests {
		target, err := url.ParseRequestURI(client.Prefix + r.Path)
		if err != nil {
			return problem.BadField(fmt.Sprintf("body.requests[%d].path", i), "", "is not the path of an operation")
		}
		header, body := http.Header{"Content-Type": {"application/json"}, client.HeaderKey: {client.NewKey()}}, []byte(r.Body)
		if r.File != "" {
			header["Content-Type"], body = []string{"application/octet-stream"}, []byte(r.File)
		}
		if r.IfMatch != "" {
			header.Set("If-Match", r.IfMatch)
		} else if r.Method == http.MethodPut && !target.Query().Has("replace") {
			header.Set("If-None-Match", "*")
		}
		if w := s.serveInside(ctx, r.Method, target, header, body); w.status != http.StatusOK {
			return plannedFailure(i, w)
		}
	}
	return nil
}

// plannedFailure returns the error of a preview whose request with the given index has failed.
func plannedFailure(i int, w *batchWriter) error {
	var p client.Problem
	if json.Unmarshal(w.body.Bytes(), &p) != nil || p.Code == "" {
		return problem.BadField(fmt.Sprintf("body.requests[%d].path", i), "", "is not the path of an operation")
	}
	out := problem.New(http.StatusUnprocessableEntity, client.CodeInvalid, "%s", p.Detail)
	if p.Status == http.StatusForbidden || p.Status == http.StatusTooManyRequests || p.Status >= http.StatusInternalServerError && p.Code != client.CodeFull {
		out = problem.New(p.Status, p.Code, "%s", p.Detail)
	}
	out.Hint, out.Errors, out.Gaps = p.Hint, p.Errors, p.Gaps
	return out
}

type previewPlan struct{ Body client.Plan }

type previewNamed struct {
	Named
	Body client.Plan
}

func (s *server) previewRoutes(ctx context.Context, in *previewPlan) (*object[client.RoutePreview], error) {
	return s.movedCalls(ctx, s.inPreview, func(inner *server) error { return inner.carryOut(ctx, &in.Body) })
}

type previewImport struct {
	Named
	ratebook.ImportQuery
}

// previewImportRoutes has its turn among the imports. It must not also wait among the previews, whose plans can wait for that turn.
func (s *server) previewImportRoutes(ctx context.Context, in *previewImport) (*object[client.RoutePreview], error) {
	if err := s.mayImport(ctx, in.ID); err != nil {
		return nil, err
	}
	file, err := uploaded(ctx, client.MaxDeckFile)
	if err != nil {
		return nil, err
	}
	in.DryRun = false
	return s.movedCalls(ctx, s.onCopy, func(inner *server) error {
		_, _, err := inner.rateBook().Import(ctx, &ratebook.Import{
			ImportQuery: in.ImportQuery, ID: in.ID, Key: client.NewKey(), MaxRows: maxRowsFor(ctx), File: func() ([]byte, error) { return file, nil },
		})
		return err
	})
}

// movedCalls routes the calls of the last day before and after a change, which it makes on a copy of the state.
func (s *server) movedCalls(
	ctx context.Context, onCopy func(context.Context, func(*server) error) (uint64, error), change func(*server) error,
) (*object[client.RoutePreview], error) {
	out := new(object[client.RoutePreview])
	var day replay.Sample
	_, since, partial, err := s.eachOfLastDay(ctx, day.Add)
	if err != nil {
		return nil, s.unread(err)
	}
	past, node, yield := day.Calls(), core.NodeID(s.cfg.Node), s.cfg.Background.Task()
	out.Index, err = onCopy(ctx, func(inner *server) error {
		var before, after replay.Routes
		inner.cfg.State.View(func(st *fsm.State) { before = replay.Route(st, past, node, yield) })
		if err := change(inner); err != nil {
			return err
		}
		inner.cfg.State.View(func(st *fsm.State) { after = replay.Route(st, past, node, yield) })
		out.Body = replay.Moves(past, before, after)
		return nil
	})
	out.Body.Since, out.Body.Calls, out.Body.Partial = since, day.Total, partial
	return out, err
}

func (s *server) previewFraudRule(ctx context.Context, in *previewNamed) (out *object[client.DryRun], _ error) {
	index, err := s.inPreview(ctx, func(inner *server) (err error) {
		if err = inner.carryOut(ctx, &in.Body); err == nil {
			out, err = inner.dryRun(ctx, &getNamed{Named: in.Named})
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	out.Index = index
	return out, nil
}

func (s *server) previewRates(ctx context.Context, in *previewNamed) (out *object[client.RatePreview], err error) {
	out = new(object[client.RatePreview])
	out.Index, err = s.inPreview(ctx, func(inner *server) (err error) {
		var before ratebook.Schedule
		if before, err = inner.rateBook().Schedule(in.ID); err != nil {
			return err
		}
		if err = inner.carryOut(ctx, &in.Body); err == nil {
			out.Body, err = inner.rateBook().ChangesSince(&before)
		}
		return err
	})
	return out, err
}
