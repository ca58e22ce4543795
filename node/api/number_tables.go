package api

import (
	"bufio"
	"compress/gzip"
	"context"
	"io"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/lists"
	"tandem/fsm/numtable"
	"tandem/node/api/openapi"
	"tandem/node/api/problem"
	"tandem/node/api/view"
	"tandem/node/client"
)

// Bounds of a file of numbers, which is parsed as it arrives: its bytes when it is unpacked, and its time.
const (
	maxNumberFile  = 4 << 30
	numberFileTime = 10 * time.Minute
)

func (s routingAPI) numberTables() resource[*lists.NumberTable, client.NumberTableSettings, client.NumberTable] {
	show := func(v lists.NumberVersion) client.NumberVersion {
		return client.NumberVersion{Version: v.Version, At: view.Time(v.At), Rows: v.Rows, Bytes: v.Bytes}
	}
	return resource[*lists.NumberTable, client.NumberTableSettings, client.NumberTable]{
		server: s.server, tag: "numbers", roles: []string{client.RoleRouting},
		status: func(_ *fsm.State, t *lists.NumberTable, out *client.NumberTable) {
			out.Active, out.Previous, out.Staged = show(t.Active), show(t.Previous), show(t.Staged)
		},
	}
}

func (s routingAPI) addNumberTables(api huma.API) {
	s.numberTables().serve(api)
	op := func(method, path, id, summary string) huma.Operation {
		return openapi.Tagged("numbers", openapi.Operation(api, method, path, id, summary, client.RoleRouting))
	}
	imports := op(http.MethodPost, "/number-tables/{id}/imports", "import-numbers", "Make a file the new version of a number table")
	imports.Description = "Lines of NUMBER, FIRST-LAST or PREFIX*, each with an optional value behind a comma; plain or gzip. " +
		"Calls use the old version until the new one is complete. A retry with the same Idempotency-Key imports nothing twice."
	openapi.Register(api, imports, s.importNumbers)
	// Declared afterwards, or huma would read all of the body into memory.
	api.OpenAPI().Paths[imports.Path].Post.RequestBody = openapi.BodyOf("application/octet-stream", &huma.Schema{Type: huma.TypeString, Format: "binary"})
	openapi.Register(api, op(http.MethodPut, "/number-tables/{id}/active", "roll-back-numbers", "Bring the previous version of a number table back"), s.rollBackNumbers)
}

type importNumbers struct {
	Named
	Keyed
	Mode string `query:"mode" enum:"replace,update" default:"replace" doc:"update keeps the rows that the file does not name, and removes those whose value is -"`

	request huma.Context
}

// Resolve implements huma.Resolver.
func (in *importNumbers) Resolve(ctx huma.Context) []error {
	in.request = ctx
	return nil
}

func (in *importNumbers) read() (_ []numtable.Run, err error) {
	_ = in.request.SetReadDeadline(time.Now().Add(numberFileTime)) // a connection without deadlines needs no longer one
	body := bufio.NewReader(in.request.BodyReader())
	file := io.NopCloser(body)
	if magic, _ := body.Peek(2); string(magic) == "\x1f\x8b" {
		if file, err = gzip.NewReader(body); err != nil {
			return nil, err
		}
	}
	return numtable.Read(http.MaxBytesReader(nil, file, maxNumberFile))
}

// numberTable returns a table with the rows of its active version.
func (s routingAPI) numberTable(id string) (t *lists.NumberTable, rows numtable.Run, err error) {
	about := core.Subject{Kind: core.SubjectNumberTable, ID: id}
	s.cfg.State.View(func(st *fsm.State) {
		if t, _ = st.Record(about).(*lists.NumberTable); t == nil {
			err = missing(about)
		} else {
			rows = st.Lists.NumberRows(id, &t.Active)
		}
	})
	return t, rows, err
}

// importNumbers takes the log index of an empty command as the version. Under the request's key
// a retry gets the same one, also on another node, and so goes on with the import that broke off.
func (s routingAPI) importNumbers(ctx context.Context, in *importNumbers) (*object[client.NumberTable], error) {
	select {
	case s.numberImport <- struct{}{}:
		defer func() { <-s.numberImport }()
	case <-ctx.Done():
		return nil, s.unavailable(ctx.Err())
	}
	runs, err := in.read()
	if err != nil {
		return nil, problem.BadField("body", "", "%v", err)
	}
	begun, err := s.propose(ctx, in.Key, &fsm.Tick{})
	if err != nil {
		return nil, err
	}
	t, rows, err := s.numberTable(in.ID)
	if err != nil {
		return nil, err
	}
	if in.Mode == "update" {
		runs = append([]numtable.Run{rows}, runs...)
	}
	var sent numtable.Summary
	for chunk := range numtable.Merge(runs) {
		next := &lists.ImportNumbers{Table: in.ID, Version: begun.Index, Chunk: sent.Chunks, Data: chunk}
		if sent, err = sent.Add(chunk); err != nil {
			return nil, problem.BadField("body", "", "%v", err)
		}
		if err := s.insist(ctx, "", next); err != nil {
			return nil, err
		}
	}
	if sent.Rows == 0 {
		return nil, problem.BadField("body", "", "the table would have no rows: nothing was changed")
	}
	if t.Active.Version == begun.Index || t.Previous.Version == begun.Index { // the first try has activated it
		return s.numberTables().find(in.ID, 0)
	}
	return s.activateNumbers(ctx, t, begun.Index, sent.Rows)
}

type rollBackNumbers struct {
	Named
	Body client.NumberActivation
}

func (s routingAPI) rollBackNumbers(ctx context.Context, in *rollBackNumbers) (*object[client.NumberTable], error) {
	if _, err := s.cfg.Cluster.ReadIndex(ctx); err != nil {
		return nil, s.unavailable(err)
	}
	t, _, err := s.numberTable(in.ID)
	if err != nil {
		return nil, err
	}
	switch in.Body.Version {
	case t.Active.Version:
		return s.numberTables().find(in.ID, 0)
	case t.Previous.Version:
		return s.activateNumbers(ctx, t, t.Previous.Version, t.Previous.Rows)
	}
	return nil, problem.NotFound("version %d of %s", in.Body.Version, t.Subject()).WithHint("tandem number-table list")
}

func (s routingAPI) activateNumbers(ctx context.Context, t *lists.NumberTable, version uint64, rows uint32) (*object[client.NumberTable], error) {
	r, err := s.commit(ctx, "", &lists.ActivateNumbers{Table: t.ID, Version: version, Rows: rows, Replaces: t.Active.Version})
	if err != nil {
		return nil, err
	}
	return s.numberTables().find(t.ID, r.Index)
}
