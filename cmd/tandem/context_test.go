package main

import (
	"bytes"
	"context"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tandem/cmd/tandem/internal/cli"
)

// at runs a command line as a user who has a home directory and passes neither an address nor a token.
func at(t *testing.T, home string, args ...string) (printed string, code int) {
	t.Helper()
	var out bytes.Buffer
	env := map[string]string{"HOME": home, "TANDEM_UTC": "true"}
	a := &app{&cli.Session{In: strings.NewReader(""), Out: &out, ErrOut: &out, Env: func(name string) string { return env[name] }}}
	code = a.run(t.Context(), args)
	return out.String(), code
}

func TestContexts(t *testing.T) {
	srv := httptest.NewServer(newFakeAPI())
	defer srv.Close()
	home := t.TempDir()
	steps := []struct {
		args, want string
		code       int
	}{
		{"config context save prod", "needs a token", cli.ExitUsage},
		{"config context save prod --token tandem_aa_bb --addr " + srv.URL, "current context: prod", 0},
		{"status", "cluster", 0},
		{"config context save gone --token tandem_aa_bb --addr 127.0.0.1:1", "current context: gone", 0},
		{"status", "127.0.0.1:1", cli.ExitUnreachable},
		{"status --context prod", "cluster", 0},
		{"status --addr 127.0.0.1:1", "127.0.0.1:1", cli.ExitUnreachable},
		{"config context list -o csv", "prod,false", 0},
		{"config context use nothing", `context "nothing" not found`, cli.ExitUsage},
		{"config context use prod", "current context: prod", 0},
		{"config context rm prod", "current context: none", 0},
		{"status --context prod", "saved are: [gone]", cli.ExitUsage},
		{"version", "tandem", 0},
	}
	for _, s := range steps {
		if out, code := at(t, home, words(s.args)...); code != s.code || !strings.Contains(out, s.want) {
			t.Fatalf("tandem %s: exit %d, want %d and %q:\n%s", s.args, code, s.code, s.want, out)
		}
	}
	info, err := os.Stat(filepath.Join(home, ".config", "tandem", "contexts.toml"))
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file with the tokens: %v %v", info, err)
	}
}

func TestCompletion(t *testing.T) {
	srv := httptest.NewServer(newFakeAPI())
	defer srv.Close()
	for line, want := range map[string]string{
		"account show ":               "acme",
		"account set a":               "acme",
		"gateway set ":                "telco-a",
		"node drain ":                 "n2",
		"gateway create x --account ": "acme",
		"help ph":                     "phones",
		"account create ":             ":0", // the name of a new account cannot be completed
	} {
		args := strings.Split("__complete "+line, " ")
		if out, code := run(srv.URL, args...); code != 0 || !strings.Contains(out, want) {
			t.Errorf("%q<Tab>: exit %d, %q is missing:\n%s", line, code, want, out)
		}
	}
	if out, code := run("127.0.0.1:1", "__complete", "account", "show", ""); code != 0 || strings.Contains(out, "error") {
		t.Errorf("without a cluster: exit %d\n%s", code, out)
	}
}

// With --watch, a command repeats its output, including errors, until it is interrupted.
func TestWatch(t *testing.T) {
	srv := httptest.NewServer(newFakeAPI())
	defer srv.Close()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	out := &counter{enough: 3, done: cancel}
	env := map[string]string{"TANDEM_ADDR": srv.URL, "TANDEM_TOKEN": "tandem_aa_bb"}
	a := &app{&cli.Session{In: strings.NewReader(""), Out: out, ErrOut: out, Env: func(name string) string { return env[name] }}}
	begun := time.Now()
	if code := a.run(ctx, []string{"status", "--watch=1ms"}); code != 0 || out.pictures < 3 {
		t.Errorf("exit %d, %d pictures", code, out.pictures)
	}
	if took := time.Since(begun); took < 2*minWatch {
		t.Errorf("three pictures within %v", took)
	}
}

// counter calls done after the cluster's status has been written a given number of times.
type counter struct {
	pictures, enough int
	done             func()
}

func (c *counter) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte("cluster ")) {
		if c.pictures++; c.pictures == c.enough {
			c.done()
		}
	}
	return len(b), nil
}
