package main

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/objects"
	"tandem/node/client"
	"tandem/node/host/config"
)

var update = flag.Bool("update", false, "rewrite the transcripts in testdata")

// TestTranscripts runs the command lines in testdata/*.txt against a fake API, and compares the output with the
// transcript. A transcript is a series of
//
//	$ tandem status
//	what it prints, errors too
//	exit 3
//
// where "exit 0" is left out.
func TestTranscripts(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no transcripts", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			want, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			got := replay(t, string(want))
			if *update {
				if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
				return
			}
			if got != string(want) {
				t.Errorf("%s differs (-update rewrites it), now:\n%s", file, got)
			}
		})
	}
}

// measured matches the parts of the output that depend on the real clock.
var measured = regexp.MustCompile(`drained in [0-9.]+m?s`)

// replay runs the commands of a transcript, keeping its comments.
func replay(t *testing.T, transcript string) string {
	api := newFakeAPI()
	srv := httptest.NewServer(api)
	defer srv.Close()
	var out strings.Builder
	for line := range strings.SplitSeq(transcript, "\n") {
		if strings.HasPrefix(line, "# ") {
			out.WriteString(line + "\n")
		}
		command, ok := strings.CutPrefix(line, "$ tandem")
		if !ok {
			continue
		}
		printed, code := run(srv.URL, words(command)...)
		printed = measured.ReplaceAllString(printed, "drained in 0s")
		fmt.Fprintf(&out, "%s\n%s", line, strings.ReplaceAll(printed, srv.URL, "http://127.0.0.1:8443"))
		if code != 0 {
			fmt.Fprintf(&out, "exit %d\n", code)
		}
		out.WriteString("\n")
	}
	return out.String()
}

// run executes one command line as the program would, without a terminal.
func run(addr string, args ...string) (printed string, code int) {
	var out bytes.Buffer
	env := map[string]string{"TANDEM_ADDR": addr, "TANDEM_TOKEN": "tandem_aa_bb", "TANDEM_UTC": "true"}
	a := &app{&cli.Session{In: strings.NewReader(""), Out: &out, ErrOut: &out, Env: func(name string) string { return env[name] }}}
	code = a.run(context.Background(), args)
	return out.String(), code
}

// Every flag must have a help text, although most of the texts come from the API's types.
func TestFlagsAreExplained(t *testing.T) {
	var look func(*cobra.Command)
	look = func(c *cobra.Command) {
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if f.Usage == "" {
				t.Errorf("%s --%s: no text", c.CommandPath(), f.Name)
			}
		})
		for _, below := range c.Commands() {
			look(below)
		}
	}
	look((&app{&cli.Session{Env: func(string) string { return "" }}}).root())
}

// words splits a command line at spaces, except in single quotes.
func words(line string) []string {
	var out []string
	for i, part := range strings.Split(line, "'") {
		if i%2 == 1 {
			out = append(out, part)
			continue
		}
		out = append(out, strings.Fields(part)...)
	}
	return out
}

// fakeAPI stores the objects that it receives by PUT, and responds as a node would. Unknown paths are not found.
type fakeAPI struct {
	index   uint64
	objects map[string]json.RawMessage // by path
	fixed   map[string]string          // answers by method and path
	status  map[string]int
}

func newFakeAPI() *fakeAPI {
	f := &fakeAPI{index: 918_200, objects: map[string]json.RawMessage{}, fixed: map[string]string{}, status: map[string]int{}}
	text, err := os.ReadFile("testdata/api.json")
	if err == nil {
		var answers map[string]json.RawMessage
		if err = json.Unmarshal(text, &answers); err == nil {
			for request, body := range answers {
				f.fixed[request] = string(body)
				var p client.Problem
				if json.Unmarshal(body, &p) == nil && p.Code != "" && p.Status != 0 {
					f.status[request] = p.Status
				}
			}
		}
	}
	if err != nil {
		panic(err)
	}
	return f
}

func (f *fakeAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	path := strings.TrimPrefix(r.URL.Path, client.Prefix)
	request := r.Method + " " + path
	body, err := io.ReadAll(r.Body)
	if err != nil {
		panic(err)
	}
	if r.Method != http.MethodGet {
		f.index++
	}
	w.Header().Set(client.HeaderIndex, fmt.Sprint(f.index))
	if answer, ok := f.fixed[request]; ok {
		if code := f.status[request]; code != 0 {
			w.WriteHeader(code)
		}
		io.WriteString(w, strings.ReplaceAll(answer, "INDEX", fmt.Sprint(f.index)))
		return
	}
	switch r.Method {
	case http.MethodPut:
		f.objects[path] = named(path, body)
		w.Write(f.objects[path])
	case http.MethodPatch: // supports only simple settings
		object, changes := map[string]any{}, map[string]any{}
		if json.Unmarshal(f.objects[path], &object) != nil || json.Unmarshal(body, &changes) != nil {
			f.missing(w, path)
			return
		}
		maps.Copy(object, changes)
		merged, err := json.Marshal(object)
		if err != nil {
			panic(err)
		}
		f.objects[path] = merged
		w.Write(merged)
	case http.MethodGet:
		if object, ok := f.objects[path]; ok {
			w.Write(object)
			return
		}
		f.missing(w, path)
	case http.MethodDelete:
		if _, ok := f.objects[path]; !ok {
			f.missing(w, path)
			return
		}
		delete(f.objects, path)
		fmt.Fprintf(w, `{"index": %d, "at": "2026-11-21T10:42:07.000Z"}`, f.index)
	default:
		f.missing(w, path)
	}
}

func (f *fakeAPI) missing(w http.ResponseWriter, path string) {
	w.WriteHeader(http.StatusNotFound)
	fmt.Fprintf(w, `{"code": %q, "detail": "%s is not there"}`, client.CodeNotFound, strings.TrimPrefix(path, "/"))
}

// named adds the ID from the URL path to an object.
func named(path string, body []byte) json.RawMessage {
	id := path[strings.LastIndex(path, "/")+1:]
	return append([]byte(fmt.Sprintf(`{"id": %q, `, id)), body[1:]...)
}

// A payment that got no response may have been made. Retrying with the key from the error message pays only once.
func TestPaymentWithoutAnswer(t *testing.T) {
	keys := make(chan string, 16)
	srv := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		keys <- r.Header.Get(client.HeaderKey)
		panic(http.ErrAbortHandler)
	}))
	defer srv.Close()
	for _, command := range [][]string{{"account", "topup", "acme", "100"}, {"account", "package", "buy", "acme", "p100"}} {
		out, code := run(srv.URL, command...)
		if code == 0 || len(keys) == 0 || !strings.Contains(out, "may or may not have been booked") {
			t.Errorf("%d payments, exit %d:\n%s", len(keys), code, out)
		}
		for len(keys) > 0 {
			if key := <-keys; !strings.Contains(out, "--key "+key) {
				t.Errorf("paid with key %q:\n%s", key, out)
			}
		}
	}
	if out, code := run("127.0.0.1:1", "account", "topup", "acme", "100"); code != cli.ExitUnreachable || strings.Contains(out, "--key") {
		t.Errorf("nobody there: exit %d:\n%s", code, out)
	}
}

// The example configuration files must be valid.
func TestExample(t *testing.T) {
	dir := filepath.Join("..", "..", "deploy", "examples", "three-nodes")
	for i := 1; i <= 3; i++ {
		c, err := config.Load(filepath.Join(dir, fmt.Sprintf("n%d.toml", i)))
		if err != nil {
			t.Fatal(err)
		}
		if want := fmt.Sprintf("127.0.0.1%d", i); c.Cluster.Bind != want || c.Address[0].IP != want || len(c.Cluster.Join) != 2 {
			t.Errorf("n%d: %+v", i, c)
		}
	}
	doc, err := objects.Load(filepath.Join(dir, "objects.toml"))
	if err != nil {
		t.Fatal(err)
	}
	if len(doc.Objects) != 8 || !slices.ContainsFunc(doc.Objects, func(o objects.Object) bool { return len(o.Rates) > 0 }) {
		t.Errorf("objects %+v", doc)
	}
}

func TestResellerNeedsNoRoutingGateways(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/gateways/routing") {
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprintf(w, `{"code": %q, "detail": "only for staff"}`, client.CodeForbidden)
			return
		}
		fmt.Fprint(w, `{"id": "north.gw", "account": "north.shop"}`)
	}))
	defer srv.Close()
	for _, command := range []string{"gateway set north.gw --max-calls 5", "gateway list"} {
		if out, code := run(srv.URL, words(command)...); code != 0 {
			t.Errorf("%s: exit %d:\n%s", command, code, out)
		}
	}
}
