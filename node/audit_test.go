package node_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"tandem/fsm"
	"tandem/fsm/exports"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/node/client"
	"tandem/node/host/datadir"
)

// TestAuditTrailCannotBePushedOut makes more changes than the replicated state keeps. It checks that the first change
// can still be found, even on a node that has lost its copy, and that a sink receives every change in order.
func TestAuditTrailCannotBePushedOut(t *testing.T) {
	var delivered atomic.Uint64
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var body struct{ Changes []client.AuditedChange }
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
			t.Error(err)
		}
		for _, c := range body.Changes {
			if !delivered.CompareAndSwap(c.Seq-1, c.Seq) && c.Seq > delivered.Load() {
				t.Errorf("the sink got change %d after change %d", c.Seq, delivered.Load())
			}
		}
	}))
	t.Cleanup(hook.Close)
	l := newLab(t)
	l.announced()
	l.do(0, &fsm.Put{Record: &ledger.Account{ID: "evidence", Type: ledger.Customer, Currency: "USD"}})
	l.do(0, &fsm.Put{Record: &exports.Sink{ID: "auditor", Type: exports.SinkAudit, URL: hook.URL, Backfill: true}})
	var last uint64
	for i, oldest := 0, uint64(1); oldest < 20; i++ {
		var prefixes []string
		for n := range 250 {
			prefixes = append(prefixes, fmt.Sprintf("%d%03d%s", i%2, n, strings.Repeat("7", 58)))
		}
		l.do(0, &fsm.Put{Record: &ledger.Account{ID: "noise", Type: ledger.Customer, Currency: "USD", Policy: lists.Policy{AllowCallee: prefixes, BlockCallee: prefixes}}})
		l.nodes[0].View(func(s *fsm.State) { oldest, last = s.Access.OldestChange(), s.Counts().Changes })
	}
	l.eventually("the sink has all changes", func() bool { return delivered.Load() >= last })

	api, err := client.New(client.Config{Addrs: []string{l.files[2].HTTP.Listen}, Token: l.token})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := l.nodes[2].Backup(t.Context(), io.Discard); err != nil { // takes a snapshot, so the log is not replayed
		t.Fatal(err)
	}
	l.stops[2]()
	if err := os.RemoveAll(filepath.Join(l.files[2].Node.DataDir, datadir.DirCDRs, "tail")); err != nil {
		t.Fatal(err)
	}
	l.start(2)
	l.eventually("n3 has verified the whole trail", func() bool {
		chain, err := api.VerifyAudit(t.Context(), "")
		return err == nil && chain.First == 1
	})
	found, err := api.Audit(t.Context(), client.AuditQuery{ID: "evidence"})
	if err != nil || len(found.Items) != 1 || !found.Items[0].Undoable {
		t.Fatalf("the first account's changes are %+v, error %v", found.Items, err)
	}
	if _, err := api.Undo(t.Context(), found.Items[0].Seq); err != nil {
		t.Errorf("undoing the first change: %v", err)
	}
}
