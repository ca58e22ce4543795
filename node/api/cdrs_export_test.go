package api

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"runtime/metrics"
	"strings"
	"syscall"
	"testing"
	"time"

	"tandem/chaos/contain"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/node/client"
	"tandem/node/data/cdr"
	"tandem/node/data/cdr/cdrtest"
)

func watched(c *client.Client) *client.Client {
	return c.Watched(client.Watcher{Timeout: time.Minute, Progress: func(_, _ uint64) {}})
}

func TestExportShowsWhatSearchShows(t *testing.T) {
	w := newWorld(t)
	call := w.resale() // this call ended before its account was created, so only the staff sees it
	w.wait(2 * time.Hour)
	call.Reference, call.Callee, call.Answered.Time = "b", "493012345678", w.at.Add(-time.Hour).Std()
	if _, _, err := w.admin.ChargeExternal(t.Context(), call); err != nil {
		t.Fatal(err)
	}
	w.owned(&calls.EndCall{Call: w.place(1, "8613800138000"), Epoch: 1, How: calls.EndFact, Reason: core.EndNormal, By: core.ByCaller})
	for name, settings := range map[string]client.Patch{
		"staff":    {"role": client.RoleBilling},
		"masked":   {"role": client.RoleBilling, "hide_numbers": true},
		"customer": {"role": access.RolePortal, "account": "bakery"},
		"carrier":  {"role": access.RolePortal, "account": "eurotel"},
		"reseller": {"role": access.RoleReseller, "account": "north"},
	} {
		user := w.user(name, settings)
		user.ip = fmt.Sprint("192.0.2.", name[1])
		user.signIn(200, name, userPassword, "")
		for _, filter := range []string{"limit=9", "limit=1", "account=acme", "account=bakery", "gateway=telco-out", "part=1380"} {
			search, export := user.send("GET /cdrs?"+filter, ""), user.send("GET /cdrs/export?format=ndjson&"+filter, "")
			var found client.List[json.RawMessage]
			if err := json.Unmarshal(search.Body.Bytes(), &found); err != nil || filter == "limit=9" && len(found.Items) == 0 {
				t.Fatal(name, err, search.Body)
			}
			var want []byte
			for _, item := range found.Items {
				want = fmt.Appendf(want, "%s\n", item)
			}
			if export.Code != search.Code || search.Code == http.StatusOK && export.Body.String() != string(want) {
				t.Errorf("%s, %s: the export has %s, but the search has %s", name, filter, export.Body, search.Body)
			}
		}
	}
}

func TestMissingAndLostCDRs(t *testing.T) {
	w := newWorld(t)
	call := w.resale()
	if err := w.cdrs.SyncAll(t.Context()); err != nil {
		t.Fatal(err)
	}
	w.cdrs.Discard(history.CDRs, cdr.Span{First: 1, Last: 1}, io.EOF)
	call.Reference = "b"
	if _, _, err := w.admin.ChargeExternal(t.Context(), call); err != nil {
		t.Fatal(err)
	}
	expect := func(request, want string) {
		t.Helper()
		if got := w.script(w.token(client.RoleAdmin), request); !strings.Contains(got, want) {
			t.Errorf("%s: want %s in %s", request, want, got)
		}
	}
	const bill = " POST /accounts/eurotel/reconciliations?from=2026-01-01&to=2027-01-01 call-id,duration,cost a,1,1"
	const partial = `"partial":true`
	advisory := func() {
		expect("200 GET /cdrs/traceback?callee=4930&at=2026-11-21T09:00:00Z", partial)
		expect("200 POST /rate-tables/eurotel/imports?dry_run=true code,rate 49,0.4", partial)
		expect("200 POST /blacklist/dry-run {}", partial)
		expect("200 GET /cdrs/feed?limit=1", partial)
	}

	var file strings.Builder
	if _, err := w.admin.ExportCDRs(t.Context(), client.CDRQuery{}, "csv", &file); !errors.Is(err, io.ErrUnexpectedEOF) || !strings.Contains(file.String(), "\nerror: ") {
		t.Errorf("without frames: %v\n%s", err, &file)
	}
	if _, err := watched(w.admin).ExportCDRs(t.Context(), client.CDRQuery{}, "csv", io.Discard); !strings.Contains(fmt.Sprint(err), "does not have all CDRs") {
		t.Errorf("with frames: %v", err)
	}
	expect("421"+bill, "wait until")
	expect("200 GET /cdrs/feed", `"items":[]`)
	advisory()

	cdrtest.Abandon(w.cdrs, history.CDRs, 1, 1)
	file.Reset()
	if lost, err := watched(w.admin).ExportCDRs(t.Context(), client.CDRQuery{}, "csv", &file); err != nil || !lost || strings.Count(file.String(), "\n") != 2 {
		t.Errorf("lost %v, %v\n%s", lost, err, &file)
	}
	expect("200"+bill, partial)
	expect("200 GET /cdrs/feed?limit=1", `"seq":2`)
	expect("200 GET /reports/illegal", "are lost")
	advisory()
}

func TestFeedPassesPurgedCDRs(t *testing.T) {
	w := newWorld(t)
	w.View(func(st *fsm.State) {
		w.index++
		st.Apply(w.index, fsm.Entry{At: w.at, Commands: []core.Command{{Body: &calls.Refused{Reason: core.EndBlocked, Count: 1}}}})
	})
	if err := w.cdrs.Fill([]calls.CDR{{Seq: 1, Mode: cdrs.ModePurged}}, nil); err != nil {
		t.Fatal(err)
	}
	w.resale()
	if got := w.script(w.token(client.RoleAdmin), "200 GET /cdrs/feed?limit=1"); !strings.Contains(got, `"seq":2`) || strings.Contains(got, "partial") {
		t.Error(got)
	}
}

// withHistory returns a world whose store has the given number of thousands of CDRs.
func withHistory(t testing.TB, thousands int) *world {
	w, traffic := newWorld(t), cdrtest.NewTraffic(epoch, 10*time.Millisecond)
	for range thousands {
		if err := w.cdrs.Fill(traffic.Next(1000)); err != nil {
			t.Fatal(err)
		}
	}
	return w
}

// exportReader is a response that calls a function for each write.
type exportReader struct {
	*httptest.ResponseRecorder
	received func([]byte) error
}

func (r exportReader) Write(b []byte) (int, error) { return len(b), r.received(b) }

// exportTo runs an export, and reports whether it has succeeded.
func (w *world) exportTo(format string, received func([]byte) error) bool {
	r, out := httptest.NewRequest(http.MethodGet, "/api/v1/cdrs/export?format="+format, nil), httptest.NewRecorder()
	r.Header.Set("Authorization", "Bearer "+w.token(client.RoleBilling))
	return contain.Catch(func() { w.handler.ServeHTTP(exportReader{out, received}, r) }) == nil && out.Code == http.StatusOK
}

func TestExportLimits(t *testing.T) {
	w := withHistory(t, 1)
	depth, last := 0, ""
	var nest func([]byte) error
	nest = func(b []byte) error {
		if depth++; depth < 3 {
			w.exportTo("csv", nest)
		} else if depth == 3 {
			last = string(b)
			return nil
		}
		return io.ErrClosedPipe
	}
	if w.exportTo("csv", nest) || !strings.Contains(last, "too many exports") || depth > 7 {
		t.Errorf("%d writes; the third export got %.200s", depth, last)
	}
	lines := 0
	if w.exportTo("csv", func(b []byte) error {
		w.apply("", &fsm.Delete{Entity: core.SubjectToken, ID: w.tokens[client.RoleBilling].ID})
		lines += bytes.Count(b, []byte("\n"))
		return nil
	}) || lines < 10 || lines > 100 {
		t.Errorf("a revoked token has received %d lines", lines)
	}
}

// BenchmarkExport exports sealed CDRs. It reports the time per CDR, and the largest growth of the heap.
func BenchmarkExport(b *testing.B) {
	const thousands = 200
	w := withHistory(b, thousands)
	if err := cdrtest.Seal(b.Context(), w.cdrs); err != nil {
		b.Fatal(err)
	}
	heap := func() float64 {
		sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
		metrics.Read(sample)
		return float64(sample[0].Value.Uint64()) / 1e6
	}
	cpu := func() int64 {
		var u syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // cannot fail for this process
		return u.Utime.Nano() + u.Stime.Nano()
	}
	for _, format := range []string{"csv", "ndjson"} {
		b.Run(format, func(b *testing.B) {
			runtime.GC()
			before, peak, lines, began := heap(), 0.0, 0, cpu()
			for b.Loop() {
				if !w.exportTo(format, func(text []byte) error {
					lines, peak = lines+bytes.Count(text, []byte("\n")), max(peak, heap())
					return nil
				}) {
					b.Fatal("the export has failed")
				}
			}
			b.ReportMetric(float64(cpu()-began)/1e3/float64(lines), "CPU-µs/CDR")
			b.ReportMetric(peak-before, "heap-MB")
		})
	}
}
