package recovery

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tandem/cluster/store"
	"tandem/fsm/exports"
	"tandem/fsm/history"
	"tandem/node/data/cdr"
	"tandem/node/data/export"
	"tandem/node/data/releasetest"
	"tandem/node/host/datadir"
)

// A failed import writes nothing, an interrupted import keeps the node from starting, and no repetition books twice.
func TestImportCanBeRepeated(t *testing.T) {
	release, err := releasetest.Open("0.1.0", t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	dir, files := release.DataDir(0), t.TempDir()
	node, err := release.Config(0)
	err = errors.Join(err, os.RemoveAll(dir.Path(store.DirRaft)), os.RemoveAll(dir.Path(datadir.DirCDRs)), os.Remove(dir.Path(datadir.FileOutbox)),
		os.WriteFile(filepath.Join(files, "manifest.json"), []byte(`{"format": 1}`), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	call := `{"account": "bob", "ended": "` + time.Now().Add(-time.Hour).UTC().Format(time.RFC3339) + `"}`
	run := func(currency string, interrupt bool) (Recovered, error) {
		account := `{"id": "bob", "type": "customer", "currency": "` + currency + `", "state": {"balance": {"funds": "12.50"}}}`
		written := errors.Join(os.MkdirAll(filepath.Join(files, "history"), 0o700), os.WriteFile(filepath.Join(files, "accounts.jsonl"), []byte(account), 0o600),
			os.WriteFile(filepath.Join(files, "history/cdrs.jsonl"), []byte(call), 0o600))
		from, err := export.Open(files)
		if err = errors.Join(written, err); err != nil {
			t.Fatal(err)
		}
		defer from.Close()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		from.Progress = func(uint64, uint64) {
			if interrupt && dir.CheckImport() != nil {
				cancel()
			}
		}
		return Import(ctx, node, from, Importing{Now: time.Now(), Meet: noCards, Original: Kept}, slog.New(slog.DiscardHandler))
	}
	_, err = run("euro", false)
	if used, _ := dir.Used(); err == nil || used != "" || dir.CheckImport() != nil {
		t.Fatalf("an invalid import returns %v, and has written %q", err, used)
	}
	if _, err = run("USD", true); !errors.Is(err, context.Canceled) || dir.CheckImport() == nil {
		t.Fatalf("an interrupted import returns %v, and the node may start", err)
	}
	if r, err := run("EUR", false); err != nil || r.Generation != 2 || r.Branch == "" || r.Imported.Accounts != 1 || dir.CheckImport() != nil {
		t.Fatalf("the repetition returns %+v, %v", r, err)
	} else if !strings.Contains(strings.Join(r.Warnings, ""), "branch resume: addresses") {
		t.Errorf("the warnings do not say what a copy leaves off: %q", r.Warnings)
	}
	if _, err = run("EUR", false); !errors.Is(err, ErrDataThere) {
		t.Errorf("a second import returns %v", err)
	}
	rows, err := cdr.Open(dir.Path(datadir.DirCDRs), nil)
	if err != nil {
		t.Fatal(err)
	}
	cdrs, transfers, err := rows.Range(t.Context(), cdr.Span{First: 1, Last: 1}, cdr.Span{First: 1, Last: rows.Newest(history.Transfers)}, 10)
	if err != nil || len(cdrs) != 1 || len(transfers) != 1 || transfers[0].Currency != "EUR" {
		t.Errorf("the history has %d CDRs and the transfers %+v: %v", len(cdrs), transfers, err)
	}
	stopped, stop := context.WithCancel(t.Context())
	if stop(); rows.Run(stopped) != nil {
		t.Error("the store cannot be closed")
	}
}

func TestImportNamesSinksOfOtherNodes(t *testing.T) {
	got := sinkWarnings([]exports.Sink{{ID: "anywhere"}, {ID: "here", Node: "n1"}, {ID: "elsewhere", Node: "former"}}, "n1")
	if len(got) != 1 || !strings.Contains(got[0], `"elsewhere" runs only on node "former"`) {
		t.Errorf("the warnings are %q", got)
	}
}
