//go:build e2e

package e2e_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"tandem/cmd/tandem/manual"
)

// The tutorial must lead from an empty directory to a billed call, with the amounts that it states.
func TestManualTutorial(t *testing.T) {
	program, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	page, _ := manual.Find("tutorial")
	bin, script := t.TempDir(), ""
	if err := os.Symlink(program, filepath.Join(bin, "tandem")); err != nil {
		t.Fatal(err)
	}
	for _, b := range page.Blocks() {
		if b.Kind == "sh" {
			script += b.Text
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-euxo", "pipefail", "-c", script+"wait\n")
	cmd.Dir, cmd.Env = t.TempDir(), []string{"PATH=" + bin + ":" + os.Getenv("PATH")}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	out, err := cmd.CombinedOutput()
	if cmd.Process != nil {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // the node is still running if a step has failed
	}
	for _, want := range []string{`the call would be tried`, `(?m)^acme .* 9\.97 `, `(?m)^telco .* 0\.01 `} {
		if err != nil || !regexp.MustCompile(want).Match(out) {
			t.Fatalf("want %s: %v\n%s", want, err, out)
		}
	}
}

// The manual's commands must work as described. Each code block is run unchanged, page by page, against the example
// cluster, which is started as the first page describes.
func TestManual(t *testing.T) {
	program, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	example := filepath.Join("deploy", "examples", "three-nodes")
	if err := os.CopyFS(filepath.Join(dir, example), os.DirFS(filepath.Join("..", "..", "..", example))); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(filepath.Join(dir, "bin"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(program, filepath.Join(dir, "bin", "tandem")); err != nil {
		t.Fatal(err)
	}
	cluster := start(t, dir, "cluster", "bash", filepath.Join(example, "run.sh"))
	t.Cleanup(func() { cluster.signal(syscall.SIGTERM, time.Minute) }) // it stops its nodes
	env := append(os.Environ(), "PATH="+filepath.Join(dir, "bin")+":"+os.Getenv("PATH"))
	within(t, time.Minute, "the example is up", func() (bool, string) {
		log, err := os.ReadFile(cluster.log)
		if err != nil {
			t.Fatal(err)
		}
		addr := regexp.MustCompile(`export (TANDEM_ADDR=.*)`).FindSubmatch(log)
		token, err := os.ReadFile(filepath.Join(dir, "data", "token"))
		if addr == nil || err != nil || !strings.Contains(string(log), "Ctrl-C stops the nodes") {
			return false, tail(cluster.log)
		}
		env = append(env, string(addr[1]), "TANDEM_TOKEN="+strings.TrimSpace(string(token)))
		return true, ""
	})
	for _, p := range manual.Pages() {
		for _, b := range p.Blocks() {
			if b.Kind != "sh" || p.Topic == "tutorial" {
				continue
			}
			cmd := exec.CommandContext(t.Context(), "bash", "-euxo", "pipefail", "-c", b.Text)
			cmd.Dir, cmd.Env = dir, env
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%s.md:%d: %v\n%s", p.Topic, b.Line, err, out)
			}
		}
	}
}
