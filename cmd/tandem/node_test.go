package main

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"tandem/cmd/tandem/internal/cli"
	"tandem/node/client"
)

// Ctrl-C on "node drain" stops the progress display, but not the drain.
func TestDetachedDrain(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	n := client.Node{Node: "n2", Up: true, Calls: 7}
	var asked []string
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			asked = append(asked, r.Method+" "+strings.TrimPrefix(r.URL.Path, client.Prefix))
			n.Draining = true
		} else if n.Draining {
			interrupt() // while the progress is being displayed
		}
		if err := json.NewEncoder(w).Encode(n); err != nil {
			t.Error(err)
		}
	}))
	defer srv.Close()
	var out bytes.Buffer
	a := &app{&cli.Session{In: strings.NewReader(""), Out: &out, ErrOut: &out, Env: func(string) string { return "" }}}
	code := a.run(ctx, []string{"node", "drain", "n2", "--addr", srv.URL, "--token", "tandem_aa_bb"})
	if code != 0 || !strings.Contains(out.String(), "7 calls left") || !strings.Contains(out.String(), "the drain continues") {
		t.Errorf("exit %d\n%s", code, out.String())
	}
	if got := strings.Join(asked, ", "); got != "POST /nodes/n2/drain" {
		t.Errorf("asked for %s", got)
	}
}
