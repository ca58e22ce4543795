package main

import (
	"archive/zip"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"
)

// The same sensitive text arrives on every path into a bundle. One node is down, and the other node has no leader.
func TestSupportBundle(t *testing.T) {
	const text = `call to +442071234567: Post "https://bot:SECRET@chat.example/hooks/SECRET?key=SECRET": ` +
		`password=SECRET password: SECRET "token":"SECRET" secret: Bearer SECRET ` +
		`response="SECRET" Bearer SECRET tandem_0a1b_SECRET tandem_rescue_SECRET vos--020_207123_204567`
	document := fmt.Sprintf(`{"node":"n1","secret":"SECRET","commit":98765432101,"at":"2026-01-02T03:04:05.111111111Z","items":[{%q:1,"change":%[1]q}]}`, text)
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/metrics":
			fmt.Fprintf(w, "tandem_calls_total{gateway=%q} 98765432101\n", text)
		case strings.Contains(r.URL.Path, "/pprof/"):
			fmt.Fprint(w, "profile of ", path.Base(r.URL.Path))
		case r.FormValue("consistency") != "stale", strings.HasSuffix(r.URL.Path, "/clock"):
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusServiceUnavailable)
			fmt.Fprintf(w, `{"status":503,"code":"no_quorum","detail":%q}`, text)
		default:
			fmt.Fprint(w, document)
		}
	}))
	defer node.Close()
	file, log := filepath.Join(t.TempDir(), "support.zip"), filepath.Join(t.TempDir(), "n1.log")
	if err := os.WriteFile(log, []byte(document+"\n442071234567\n"+text), 0o600); err != nil {
		t.Fatal(err)
	}
	const down = "127.0.0.1:1"
	if out, code := run(down, "cluster", "support-bundle", file); code == 0 {
		t.Fatalf("an empty bundle was accepted: %s", out)
	}
	if out, code := run(node.URL+","+down, "cluster", "support-bundle", file, "--log", log); code != 0 || strings.Count(out, "missing:") != 2 {
		t.Fatalf("exit %d, want 0 and two missing parts: %s", code, out)
	}
	if out, code := run(node.URL, "cluster", "support-bundle", log); code == 0 {
		t.Errorf("a file was overwritten: %s", out)
	}
	bundle, err := zip.OpenReader(file)
	if err != nil {
		t.Fatal(err)
	}
	defer bundle.Close()
	read := func(name string) string {
		content, err := fs.ReadFile(bundle, name)
		if err != nil {
			t.Fatal(err)
		}
		return string(content)
	}
	for _, f := range bundle.File {
		if got := read(f.Name); strings.Contains(got, "SECRET") || strings.Contains(got, "4567") ||
			!strings.Contains(got, "442071xxxxxx") && path.Ext(f.Name) != ".pprof" {
			t.Errorf("%s is not redacted correctly:\n%s", f.Name, got)
		}
	}
	for name, kept := range map[string]string{
		"n1/status.json": "98765432101", "n1/alarms.json": "https://chat.example", "n1/metrics.txt": "98765432101",
		"logs/1-n1.log": "05.111111111Z", "missing.txt": down,
		"n1/cpu.pprof": "profile of cpu", "n1/heap.pprof": "profile of heap", "n1/goroutine.pprof": "profile of goroutine",
	} {
		if got := read(name); !strings.Contains(got, kept) {
			t.Errorf("%s lacks %q:\n%s", name, kept, got)
		}
	}
}

// The profile comes from the named node, and not from the first node that responds.
func TestProfileOfTheNamedNode(t *testing.T) {
	addrs := []string{"127.0.0.1:1"}
	for _, name := range []string{"n1", "n2"} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprintf(w, `{"node":%q,"leader":%q}`, name, path.Base(r.URL.Path)+r.FormValue("seconds"))
		}))
		defer node.Close()
		addrs = append(addrs, node.URL)
	}
	all, file := strings.Join(addrs, ","), filepath.Join(t.TempDir(), "cpu.pprof")
	for _, wrong := range [][]string{{"n3"}, {"n2", "--kind", "disk"}, {"n2", "--for", "2m"}} {
		if out, code := run(all, append([]string{"node", "profile", wrong[0], file}, wrong[1:]...)...); code == 0 {
			t.Fatalf("%q was accepted: %s", wrong, out)
		}
	}
	out, code := run(all, "node", "profile", "n2", file, "--for", "3s")
	if got, _ := os.ReadFile(file); code != 0 || string(got) != `{"node":"n2","leader":"cpu3"}` {
		t.Errorf("exit %d: %s wrote %s", code, out, got)
	}
	if out, code := run(all, "node", "profile", "n1", file); code == 0 {
		t.Errorf("a file was overwritten: %s", out)
	}
}
