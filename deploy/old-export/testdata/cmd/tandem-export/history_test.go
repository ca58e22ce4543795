package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/node/data/cdr"
)

// Placeholders fill only the gaps of an audit trail, and only if the operator has accepted the loss.
func TestAuditWithGaps(t *testing.T) {
	rows, err := cdr.Open(t.TempDir(), nil)
	out, failed := newWriter(t.TempDir(), "horse-battery-staple")
	if err = errors.Join(err, failed); err != nil {
		t.Fatal(err)
	}
	writing, stop := context.WithCancel(t.Context())
	written := make(chan error, 1)
	go func() { written <- rows.Run(writing) }()
	defer func() { stop(); <-written }()
	for _, seq := range []uint64{2, 3, 6, 8} {
		a := access.Audited{Seq: seq, At: core.Time(seq * 1e6), Action: core.KindPut, About: core.Subject{Kind: core.SubjectAccount, ID: fmt.Sprint("a", seq)}}
		if err := rows.FillChanges([]access.Audited{a}); err != nil {
			t.Fatal(err)
		}
	}
	state := fsm.New(fsm.Config{})
	x := &exporter{source: &source{state: state, env: private(state, "env").Interface().(*core.Env), rows: rows}, out: out}
	x.env.Head.Changes = 8
	if err := x.audit(t.Context()); err == nil || !strings.Contains(err.Error(), "4 entries of the audit trail are missing, the first is 1 and the last is 7") {
		t.Errorf("without --allow-incomplete: %v", err)
	}
	x.incomplete = true
	err = x.audit(t.Context())
	text, failed := os.ReadFile(filepath.Join(out.dir, "history/audit.jsonl"))
	var got []string
	for line := range strings.Lines(string(text)) {
		var a struct {
			Seq   int
			At    string
			About struct{ ID string }
		}
		err = errors.Join(err, json.Unmarshal([]byte(line), &a))
		got = append(got, fmt.Sprint(a.Seq, " ", a.About.ID, " ", strings.TrimPrefix(a.At, "1970-01-01T00:00:0")))
	}
	want := []string{"1 cluster 2Z", "2 a2 2Z", "3 a3 3Z", "4 cluster 6Z", "5 cluster 6Z", "6 a6 6Z", "7 cluster 8Z", "8 a8 8Z"}
	if err = errors.Join(err, failed); err != nil || !slices.Equal(got, want) {
		t.Errorf("the audit trail is %q, want %q: %v", got, want, err)
	}
}
