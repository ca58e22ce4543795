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

	"tandem/cmd/tandem/internal/objects"
)

// TestGameDay follows "tandem help chaos" on a cluster that the chaos tool has not started. The tool must not touch
// the cluster until its configuration allows faults. During the faults, the cluster must show what is broken, by whom
// and why, and must keep its guarantees.
func TestGameDay(t *testing.T) {
	l := newLab(t, "100", "")
	l.file("day.toml", "about = %q\nnodes = 3\nduration = %q\nfaults = %q\n[traffic]\ncps = 2\ntalk = %q\n[limits]\nlost = 0\n",
		"a node is cut off, another one dies", "14s", "2s partition n1|n2,n3 for 3s\n9s kill n3 for 1s\n", "2s")
	l.must("gateway", "set", "acme", "--callee-plan", "0049:49") // the carrier sees other numbers than the callers dial
	admin := l.token
	l.token = strings.TrimSpace(l.must("user", "token", "create", "game-day", "--role", "chaos", "--expires", "1h", "--quiet"))
	run := []string{
		"lab", "chaos", "run", "./day.toml", "--staging", "--reason", "exercise 12", "--yes", "--callee", "004930",
		"--from", net.JoinHostPort(customerIP, strconv.Itoa(customerPort)), "--carrier", net.JoinHostPort(carrierIP, strconv.Itoa(carrierPort)),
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

// TestChaosOnHosts runs the faults of whole hosts on an Ethernet. Like systemd, the test restarts each node at once.
func TestChaosOnHosts(t *testing.T) {
	e := newEthernet(t)
	e.edit = func(text string) string { return text + "\n[chaos]\nenabled = true\n" }
	s := e.install("--service", "n1=10.0.0.21,n2=10.0.0.22,n3=10.0.0.23")
	s.desk.has(carrierHostIP + "/24")
	succeeds(t, business(s.desk.ip.String(), carrierHostIP).Apply(t.Context(), s.api, objects.Options{}))
	run := []string{"lab", "chaos", "run", "--staging", "--reason", "test", "--yes", "--callee", "1", "--from", s.desk.ip.String() + ":5060", "--carrier", carrierHostIP + ":5060"}
	for scenario, want := range map[string]string{
		"two-of-five": "needs 5 nodes", "corrupt-byte": "starts itself", "leader-kill --duration 6s": "ends after the duration",
		"maintenance --callee 999": "no faults injected: the trial calls",
	} {
		if out, err := s.run(append(run, strings.Fields(scenario)...)...); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(out, "placing") {
			t.Errorf("%s: %v, want %q before the first call", scenario, err, want)
		}
	}
	file := filepath.Join(s.dir, "hosts.toml")
	succeeds(t, os.WriteFile(file, fmt.Appendf(nil, "duration = '48s'\nfaults = %q\n[traffic]\ncps = 2\ntalk = '6s'\n[limits]\nlost = 0\nrecovery = '5s'\n",
		"1s cut n1>n2,n3 for 11s\n20s power n2 for 3s\n33s unplug n3 for 3s\n44s kill n1 for 4s"), 0o600))
	cmd := s.desk.command(s.exe, append(run, file)...)
	cmd.Env = append(os.Environ(), s.env...)
	game := launch(t, s.dir, "game", cmd)
	within(t, 4*time.Minute, "the run has ended", func() (bool, string) {
		for i, p := range s.procs {
			if !p.running() {
				s.start(i)
			}
		}
		return !game.running(), ""
	})
	out, _ := os.ReadFile(game.log)
	if t.Logf("%s", out); game.wait(time.Second) != 0 || strings.Count(string(out), "took effect") != 4 {
		t.Error("the run has failed, or has not measured each fault")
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
