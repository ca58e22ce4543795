//go:build e2e

package e2e_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// TestGameDay follows deploy/chaos/README.md on a cluster that the chaos tool has not started. The tool must not touch
// the cluster until its configuration allows faults. During the faults, the cluster must show what is broken, by whom
// and why, and must keep its guarantees.
func TestGameDay(t *testing.T) {
	l := newLab(t, "100", "")
	l.file("day.toml", "about = %q\nnodes = 3\nduration = %q\nfaults = %q\n[traffic]\ncps = 2\ntalk = %q\n[limits]\nlost = 0\n",
		"a node is cut off, another one dies", "14s", "2s partition n1|n2,n3 for 3s\n9s kill n3 for 1s\n", "2s")
	admin := l.token
	l.token = strings.TrimSpace(l.must("user", "token", "create", "game-day", "--role", "chaos", "--expires", "1h", "--quiet"))
	run := []string{
		"lab", "chaos", "run", "./day.toml", "--staging", "--reason", "exercise 12", "--yes", "--callee", "4930",
		"--from", net.JoinHostPort(customerIP, strconv.Itoa(customerPort)), "--carrier", net.JoinHostPort(vendorIP, strconv.Itoa(vendorPort)),
	}
	if out, errs, code := l.command(run...); code == 0 || !strings.Contains(errs, "no faults injected") {
		t.Fatalf("a cluster that does not allow it was struck: exit code %d\n%s%s", code, out, errs)
	}
	l.allowFaults()

	cmd := exec.Command(l.binary, run...)
	cmd.Env = append(os.Environ(), "TANDEM_TOKEN="+l.token, "TANDEM_ADDR="+strings.Join(l.addrs(), ","))
	game := launch(t, l.dir, "game", cmd)
	l.token = admin
	within(t, 20*time.Second, "the status says what is broken", func() (bool, string) {
		out, errs, _ := l.command("status", "--stale")
		return strings.Contains(out, "faults injected by game-day: exercise 12") && strings.Contains(out, "partition n1|n2,n3"), out + errs
	})
	third := l.nodes[2]
	within(t, 20*time.Second, "n3 is killed", func() (bool, string) { return !third.proc.running(), "it runs" })
	l.start(third) // as a service manager does
	if code := game.wait(2 * time.Minute); code != 0 {
		t.Errorf("exit code %d", code)
	}
	if out := l.status(); strings.Contains(out, "faults injected") {
		t.Errorf("something is still broken:\n%s", out)
	}
}

// allowFaults restarts all nodes with a configuration that allows injected faults.
func (l *lab) allowFaults() {
	l.t.Helper()
	for _, m := range l.nodes {
		text, err := os.ReadFile(filepath.Join(l.dir, m.file()))
		if err != nil {
			l.t.Fatal(err)
		}
		l.file(m.file(), "%s", fmt.Sprintf("%s\n[chaos]\nenabled = true\n", text))
		m.proc.kill()
	}
	for _, m := range l.nodes {
		l.start(m)
	}
	l.ready()
}
