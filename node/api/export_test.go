package api

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/invoices"
	"tandem/fsm/members"
	"tandem/fsm/table"
	"tandem/node/client"
	"tandem/node/data/cdr"
	"tandem/node/data/export"
	"tandem/node/data/stats"
	"tandem/node/host/budget"
	"tandem/node/host/vault"
)

const exportPassphrase = "seven lazy herons fish"

// Export implements Operator.
func (w *world) Export(ctx context.Context, out io.Writer, passphrase string) (export.Manifest, error) {
	from := export.Source{Vault: w.vault, Passphrase: passphrase, CDRs: w.cdrs}
	w.View(func(s *fsm.State) { from.Moment = export.Freeze(s) })
	return export.Write(ctx, out, from)
}

func TestExportIsAuditedAndOnlyForAdministrators(t *testing.T) {
	var counts Downloads
	w := newWorldAt(t, fsm.Level, func(c *Config) { c.Downloads = &counts })
	wants(t, w.as(client.RoleOperator).Export(t.Context(), io.Discard, exportPassphrase), http.StatusForbidden, client.CodeForbidden)
	cron, _, err := w.admin.CreateToken(t.Context(), client.TokenSettings{Name: "cron", Role: client.RoleAdmin, Scopes: []string{"backup"}})
	if err != nil {
		t.Fatal(err)
	}
	(&testBrowser{world: w, ticket: cron.Secret}).gets(http.StatusForbidden, "POST /cluster-export", `{"passphrase":"`+exportPassphrase+`"}`)
	wants(t, w.admin.Export(t.Context(), io.Discard, "short"), http.StatusUnprocessableEntity, client.CodeInvalid)
	watched := w.admin.Watched(client.Watcher{Timeout: time.Minute, Progress: func(uint64, uint64) {}})
	if err := watched.Export(t.Context(), io.Discard, exportPassphrase); err != nil {
		t.Fatal(err)
	}
	newest := w.state.Access.Trail(0, 1, nil)[0]
	if newest.Action != core.KindBackupTaken || newest.By.Name != client.RoleAdmin {
		t.Errorf("the newest audit entry is %+v", newest)
	}
	if got := counts.Exports(); got[exportWritten] != 1 || got[exportFailed] != 0 {
		t.Errorf("counted %v", got)
	}
	if strings.Contains(w.logs.String(), exportPassphrase) {
		t.Error("the log has the passphrase")
	}
	old := newWorldAt(t, 1, func(*Config) {})
	wants(t, old.admin.Export(t.Context(), io.Discard, exportPassphrase), http.StatusConflict, client.CodeUnsupported)
}

// notImported matches the operations that describe the nodes and their clocks, the devices and sessions that are connected to
// them, or the recent traffic. Package export leaves out these records.
var notImported = regexp.MustCompile(`^/(events|pprof|backup$|nodes|members|hosts|clock|addresses|raft|status|level|branches$|routes/quality|sessions?$)`)

// Workload generates random operations. Only an external test package may import the generator.
type Workload interface {
	Setup() []core.Body
	Next(*fsm.State) []core.Body
}

// CheckImportedListings applies random operations, exports the result, imports it under another cluster key, and
// compares every listing of the API.
func CheckImportedListings(t *testing.T, g Workload) {
	source := newWorld(t)
	source.work(g)
	var file bytes.Buffer
	if err := source.admin.Export(t.Context(), &file, exportPassphrase); err != nil {
		t.Fatal(err)
	}
	imported, compared := importedWorld(t, source, file.Bytes()), 0
	for _, path := range source.listings() {
		status, want := source.listing(path)
		time.Sleep(2 * time.Millisecond) // a listing that shows the host's clock must not be equal by chance
		if _, got := imported.listing(path); !cmp.Equal(want, got) {
			t.Errorf("GET %s (-source +imported):\n%s", path, cmp.Diff(want, got))
		} else if status == http.StatusOK {
			compared++
		}
	}
	if t.Logf("%d listings are equal", compared); compared < 300 {
		t.Errorf("only %d listings were compared", compared)
	}
}

// work applies random operations, and then ends all calls.
func (w *world) work(g Workload) {
	w.must(&members.NodeUp{Node: "n2", Incarnation: 1, Level: fsm.Level, Addresses: []members.ServiceAddress{{IP: "10.0.1.2"}}})
	for _, body := range g.Setup() {
		w.apply("", body)
	}
	for range 600 {
		for _, body := range g.Next(w.state) {
			w.apply("", body)
		}
		w.wait(time.Second / 2)
	}
	for _, c := range w.state.Calls.List(calls.CallFilter{}, core.CallID{}, table.MaxPage) {
		w.apply("", &calls.EndCall{Call: c.ID, Epoch: c.Epoch, How: calls.EndDecision, Reason: core.EndOperator, By: core.ByServer})
	}
	w.wait(2 * time.Hour) // registrations expire
	w.wait(time.Second)
}

// importedWorld returns a world with another cluster key, which holds an export of the source.
func importedWorld(t *testing.T, source *world, file []byte) *world {
	t.Helper()
	name := filepath.Join(t.TempDir(), "export.zip")
	key, errKey := vault.New([]byte("another 16 bytes"))
	store, errStore := cdr.Open(t.TempDir(), nil)
	if err := errors.Join(errKey, errStore, os.WriteFile(name, file, 0o600)); err != nil {
		t.Fatal(err)
	}
	files, err := export.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer files.Close()
	in, err := export.Read(t.Context(), files, export.Target{Passphrase: exportPassphrase, Vault: key})
	if err == nil {
		err = in.StoreHistory(t.Context(), store)
	}
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	sums, stopped := stats.New(store, nil), make(chan error)
	go func() { stopped <- errors.Join(sums.Run(ctx), store.Run(ctx)) }()
	t.Cleanup(func() {
		if stop(); <-stopped != nil {
			t.Error("the imported history has failed")
		}
	})
	w := newOfflineWorld(t, func(c *Config) { c.Vault, c.CDRs, c.Stats = key, store, sums })
	if w.state, err = fsm.Restore(&in.Snapshot); err != nil {
		t.Fatal(err)
	}
	w.index, w.at, w.tokens = source.index, source.at, source.tokens
	return w
}

// listings returns the paths of all GET operations, with each stored object or some numbers as their parameters.
func (w *world) listings() (paths []string) {
	parameter := regexp.MustCompile(`\{\w+\}`)
	for template, operations := range readDocument(w.t).Paths {
		if _, readable := operations["get"]; !readable || notImported.MatchString(template) {
			continue
		}
		ids := slices.Concat([]string{"1", "2", "3"}, w.state.IDs(core.SubjectSound, "", table.MaxPage), w.state.Invoices.NextNumbers())
		w.state.Invoices.Each("", 0, func(d *invoices.Document) bool {
			ids = append(ids, d.Number)
			return true
		})
		for _, e := range fsm.Entities() {
			if strings.HasPrefix(template, e.Path+"/{") {
				ids = w.state.IDs(e.Kind, "", table.MaxPage)
			}
		}
		query := ""
		for _, p := range operations["get"].Parameters {
			if p.Name == "cursor" {
				query = "?limit=1000"
			}
		}
		for _, id := range ids {
			paths = append(paths, parameter.ReplaceAllLiteralString(template, id)+query)
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// listing returns the status and the body of a response. It leaves out the cursors, which depend on the cluster key,
// and what a sink says about the nodes and the backup of the source.
func (w *world) listing(path string) (status int, body any) {
	w.budgets = budget.Meter{}
	request, response := httptest.NewRequest(http.MethodGet, client.Prefix+path, nil), httptest.NewRecorder()
	request.Header.Set("Authorization", "Bearer "+w.token(client.RoleAdmin))
	if w.handler.ServeHTTP(response, request); response.Code == http.StatusTooManyRequests {
		w.t.Fatalf("GET %s was throttled", path)
	}
	if json.Unmarshal(response.Body.Bytes(), &body) != nil {
		return response.Code, response.Body.String()
	}
	var strip func(any)
	strip = func(v any) {
		switch v := v.(type) {
		case []any:
			for _, item := range v {
				strip(item)
			}
		case map[string]any:
			delete(v, "next")
			delete(v, "runner")
			delete(v, "restorable")
			for _, item := range v {
				strip(item)
			}
		}
	}
	strip(body)
	return response.Code, body
}
