package api

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/client"
)

func seriesOf(method string, settings ...string) (all []client.ObjectRequest) {
	for i, s := range settings {
		all = append(all, client.ObjectRequest{Method: method, ID: string(rune('a' + i)), Settings: json.RawMessage(s)})
	}
	return all
}

// At every feature level, a batch does what its requests would do alone, also in a dry run,
// and nothing after the first rejection.
func TestBatchStopsLikeSingleRequests(t *testing.T) {
	for _, level := range []uint16{fsm.MinLevel, fsm.Level} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) { batchStops(t, level) })
	}
}

func batchStops(t *testing.T, level uint16) {
	var w *world
	chained, ctx := 0, t.Context()
	w = newWorldAt(t, level, func(c *Config) {
		c.Enqueue = func(ctx context.Context, key string, change *fsm.Change, queued func()) (fsm.Result, error) {
			defer queued()
			if change.After != (fsm.Predecessor{}) {
				chained++
			}
			return w.Propose(ctx, cluster.PriorityStart, key, change)
		}
		c.Proposer = unchained{c.Proposer, t}
	})
	run := func(c *client.Client) error {
		made, failed, err := c.EachObject(ctx, "/number-lists", seriesOf(http.MethodPut, `{}`, `{"numbers": ["4420"]}`, `{"groups": ["missing"]}`, `{}`))
		wants(t, err, http.StatusUnprocessableEntity, client.CodeInvalid)
		if failed != 2 || made[1].Index == 0 {
			t.Errorf("request %d has failed: %+v", failed, made)
		}
		read, _, err := c.EachObject(ctx, "/number-lists", seriesOf(http.MethodGet, "", "", "", ""))
		if err == nil && (read[1].JSON == nil || read[1].ETag != made[1].ETag || read[2].JSON != nil || read[3].JSON != nil) {
			t.Errorf("read %+v", read)
		}
		return err
	}
	index := w.index
	if err := w.admin.DryRun(ctx, run); err != nil || w.index != index {
		t.Fatalf("a dry run has committed %d commands: %v", w.index-index, err)
	}
	index = w.index
	_, _, err := w.as(client.RoleViewer).EachObject(ctx, "/number-lists", seriesOf(http.MethodPut, `{}`, `{}`))
	if wants(t, err, http.StatusForbidden, client.CodeForbidden); w.index > index+1 { // one command creates the token
		t.Errorf("a viewer has committed %d commands", w.index-index)
	}
	if err := run(w.admin); err != nil {
		t.Fatal(err)
	}
	outdated := seriesOf(http.MethodPatch, `{"numbers": ["1"]}`, `{"numbers": ["2"]}`)
	outdated[1].IfMatch = `"1"`
	_, _, err = w.admin.EachObject(ctx, "/number-lists", outdated)
	wants(t, err, http.StatusPreconditionFailed, client.CodeOutdated)
	if chained > 0 != w.state.Since(core.LevelBatches) {
		t.Errorf("%d changes have named a predecessor", chained)
	}
}

// unchained fails a test if a change names its predecessor, which the nodes of feature level 1 cannot decode.
type unchained struct {
	Proposer
	t *testing.T
}

func (p unchained) Propose(ctx context.Context, priority cluster.Priority, key string, body core.Body) (fsm.Result, error) {
	if change, ok := body.(*fsm.Change); ok && change.After != (fsm.Predecessor{}) {
		p.t.Errorf("a change that waits for its commit follows %v", change.After)
	}
	return p.Proposer.Propose(ctx, priority, key, body)
}

func TestInvalidBatches(t *testing.T) {
	w := newWorld(t)
	get := `{"method": "GET", "id": "a"}`
	for _, body := range []string{
		`{"collection": "/batches", "requests": [` + get + `]}`,
		`{"collection": "/accounts", "requests": [` + get + `,` + get + `]}`,
		`{"collection": "/accounts", "requests": [{"method": "DELETE", "id": "a"}]}`,
		`{"collection": "/accounts", "requests": []}`,
	} {
		_, _, err := w.admin.Raw(t.Context(), http.MethodPost, "/batches", "", []byte(body))
		wants(t, err, http.StatusUnprocessableEntity, client.CodeInvalid)
	}
}
