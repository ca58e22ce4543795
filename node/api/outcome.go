package api

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/api/view"
	"tandem/node/client"
)

// outcome collects what the commits of one request have done, for the headers of its response.
type outcome struct {
	mu       sync.Mutex // guards the fields below, because imports and batches commit concurrently
	value    string     // as in [client.HeaderOutcome]; empty if the request has not tried to change anything
	about    core.Subject
	put      uint64 // the log index of the first change, if it has set the settings of about
	warnings []string
}

type outcomeKey struct{}

// withOutcome gives a request its outcome. The requests of a batch share the outcome of the batch.
func withOutcome(ctx huma.Context) huma.Context {
	if batchOf(ctx.Context()) != nil {
		return ctx
	}
	return huma.WithValue(ctx, outcomeKey{}, new(outcome))
}

// noteOutcome records a successful commit.
func (s *server) noteOutcome(ctx context.Context, body core.Body, r fsm.Result, warnings []warning) {
	o, ok := ctx.Value(outcomeKey{}).(*outcome)
	if !ok || s.within != nil { // a dry run changes nothing
		return
	}
	value, about, put := client.OutcomeApplied, core.Subject{}, uint64(0)
	switch b := body.(type) {
	case *fsm.Put:
		about, put = b.Record.Subject(), r.Index
	case *fsm.Delete:
		value = client.OutcomeDeleted
	case *core.SetParameter:
		value = client.OutcomeChanged
	}
	if r.Unchanged {
		value, about, put = client.OutcomeUnchanged, core.Subject{}, 0
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case o.value == "" || o.value == client.OutcomeUnchanged:
		o.value, o.about, o.put = value, about, put
	case !r.Unchanged && (put == 0 || about != o.about): // the further parts of an upload have the same subject
		o.value, o.put = client.OutcomeApplied, 0
	}
	for _, w := range warnings {
		if len(o.warnings) < maxWarnings && !slices.Contains(o.warnings, w.text) {
			o.warnings = append(o.warnings, w.text)
		}
	}
}

// maxWarnings limits the warnings of a batch, so that the headers of its response stay small.
const maxWarnings = 10

// noteUnchanged records that a request has found everything as it asks, and so has committed nothing.
func (s *server) noteUnchanged(ctx context.Context) {
	s.noteOutcome(ctx, nil, fsm.Result{Unchanged: true}, nil)
}

// reportOutcome adds the outcome of a successful request to the headers of its response.
func (s *server) reportOutcome(ctx huma.Context, status string, body any) (any, error) {
	o, ok := ctx.Context().Value(outcomeKey{}).(*outcome)
	if !ok || !strings.HasPrefix(status, "2") || batchOf(ctx.Context()) != nil {
		return body, nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.put != 0 {
		s.cfg.State.View(func(st *fsm.State) { o.describePut(ctx, st) })
	}
	if o.value != "" {
		ctx.SetHeader(client.HeaderOutcome, o.value)
	}
	for _, text := range o.warnings {
		ctx.AppendHeader(client.HeaderWarning, text)
	}
	return body, nil
}

// describePut takes the outcome of a change of settings from its entry in the audit trail.
func (o *outcome) describePut(ctx huma.Context, st *fsm.State) {
	switch a := st.Access.ChangeAt(o.put, o.about, requesterFrom(ctx.Context()).token.ID); {
	case a == nil: // a late retry, or an earlier feature level
	case isCreation(a):
		o.value = client.OutcomeCreated
	default:
		var names []string
		for _, c := range view.AuditedChange(a).Changes {
			names = append(names, c.Field)
		}
		o.value = client.OutcomeChanged
		ctx.SetHeader(client.HeaderChanged, strings.Join(names, ","))
	}
}
