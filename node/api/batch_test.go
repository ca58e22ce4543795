package api

import (
	"encoding/json"
	"net/http"
	"testing"

	"tandem/node/client"
)

func seriesOf(method string, settings ...string) (all []client.ObjectRequest) {
	for i, s := range settings {
		all = append(all, client.ObjectRequest{Method: method, ID: string(rune('a' + i)), Settings: json.RawMessage(s)})
	}
	return all
}

// A batch does what its requests would do alone, also in a dry run, and nothing after the first rejection.
func TestBatchStopsLikeSingleRequests(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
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
