//go:build e2e && upgrade

package e2e_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/lab/load"
	"tandem/node/client"
)

// TestUpgrade takes three nodes of the previous release through every step of an upgrade, under calls with voice. It uses
// the command line as an operator would. `make upgrade` builds the three programs.
func TestUpgrade(t *testing.T) {
	for _, transport := range []string{"udp", "tls"} {
		t.Run(transport, func(t *testing.T) {
			u := newUpgrading(t, transport)
			u.underLoad(u.rejectPlanted)
			u.killWhileMixed()
			u.underLoad(u.forwardAndBack)
			u.underLoad(u.raiseLevel)
			u.intact()
			u.finish(u.outcomes...)
			u.restoreAndRestartPlanted()
		})
	}
}

// upgrading is a cluster with live calls, recordings and a continuous backup.
type upgrading struct {
	*held
	old, fresh, planted string // the previous release, this program, and this program with a change of billing
	work, backup        string // directories for the operator's files and for the continuous backup
	intact              func()
	outcomes            []load.Outcome // of the short calls
}

func newUpgrading(t *testing.T, transport string) *upgrading {
	u := &upgrading{old: os.Getenv("TANDEM_OLD"), fresh: os.Getenv("TANDEM_E2E_BIN"), planted: os.Getenv("TANDEM_PLANTED"), work: t.TempDir()}
	u.held = newHeld(t, holding{exe: u.old, voice: 30, cps: 20, transport: transport})
	u.intact, u.backup = u.fill(), filepath.Join(u.dir, "n3", "export", "offsite")
	if err := os.MkdirAll(u.backup, 0o700); err != nil {
		t.Fatal(err)
	}
	u.must(u.old, "cdr", "sink", "create", "offsite", "--type", "backup", "--node", "n3")
	u.must(u.old, "account", "set", "customer-1", "--record", "100")
	u.must(u.old, "blacklist", "add", "449098790000", "--forever")
	return u
}

// tandem runs a command, and returns its output and its exit code. A program with planted bugs bills a tenth more.
func (u *upgrading) tandem(exe string, args ...string) (string, int) {
	u.t.Helper()
	ctx, cancel := context.WithTimeout(u.t.Context(), 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, exe, args...)
	cmd.Dir = u.work
	cmd.Env = append(os.Environ(), "TANDEM_PLANT=higher-fee", "TANDEM_TOKEN="+u.c.Token(), "TANDEM_ADDR="+u.c.API(0)+","+u.c.API(1)+","+u.c.API(2))
	out, err := cmd.CombinedOutput()
	if err != nil && !errors.As(err, new(*exec.ExitError)) {
		u.t.Fatal(err)
	}
	u.t.Logf("%s %s\n%s", exe, strings.Join(args, " "), out)
	return string(out), cmd.ProcessState.ExitCode()
}

// expect runs a command, and checks its exit code and that its output matches a regular expression.
func (u *upgrading) expect(code int, pattern, exe string, args ...string) string {
	u.t.Helper()
	out, got := u.tandem(exe, args...)
	if got != code || !regexp.MustCompile("(?s)"+pattern).MatchString(out) {
		u.t.Fatalf("got the exit code %d, want %d and the output %q", got, code, pattern)
	}
	return out
}

func (u *upgrading) must(exe string, args ...string) string {
	u.t.Helper()
	return u.expect(cli.ExitOK, "", exe, args...)
}

func (u *upgrading) config(node string) string { return filepath.Join(u.dir, node, "tandem.toml") }

// underLoad runs a step while short calls are placed. None of them may fail, and no long call may end.
func (u *upgrading) underLoad(step func()) {
	end := u.short(5, nil)
	time.Sleep(10 * time.Second) // until the CDRs of the first short calls are on the disks
	step()
	calls := end()
	if u.outcomes = append(u.outcomes, calls...); len(answered(u.t, calls)) < len(calls) || u.established() != u.calls() {
		u.t.Fatalf("short calls have failed, or only %d of %d long calls are up", u.established(), u.calls())
	}
}

// run runs "cluster upgrade run" with the command line of the program tool. At most restarts nodes are restarted with the
// program to; a further restart fails.
func (u *upgrading) run(code int, pattern, tool, to string, restarts int, flags ...string) {
	u.t.Helper()
	pipes := u.t.TempDir()
	var ends [2]*os.File
	for i, name := range []string{"ask", "answer"} {
		err := syscall.Mkfifo(filepath.Join(pipes, name), 0o600)
		if err == nil {
			ends[i], err = os.OpenFile(filepath.Join(pipes, name), os.O_RDWR, 0)
		}
		if err != nil {
			u.t.Fatal(err)
		}
		defer ends[i].Close()
	}
	go func() {
		for lines := bufio.NewScanner(ends[0]); lines.Scan(); restarts-- {
			err := errors.New("no further restart")
			if restarts > 0 {
				i, _ := strconv.Atoi(lines.Text()[1:])
				u.c.SetExe(to)
				err = errors.Join(u.c.Terminate(u.t.Context(), i-1), u.c.Run(i-1))
			}
			fmt.Fprintln(ends[1], err)
		}
	}()
	restart := fmt.Sprintf(`cd %s; echo $TANDEM_NODE >ask; read -r err <answer; echo "$err"; test "$err" = '<nil>'`, pipes)
	u.expect(code, pattern, tool, append([]string{"cluster", "upgrade", "run", "--binary", to, "--replace-cmd", "true", "--restart-cmd", restart}, flags...)...)
}

// differs matches the report of a replay that charges a call differently.
const differs = `replay of log entry \d+ differs from its first run`

// rejectPlanted shows that a build that bills differently reaches no node.
func (u *upgrading) rejectPlanted() {
	u.run(cli.ExitFailed, "stopped before the first node.*"+differs, u.fresh, u.planted, 0, "--config", u.config("n2"))
	check := u.planted + " cluster upgrade check --config " + u.config("$TANDEM_NODE")
	u.run(cli.ExitFailed, "replay: .*"+differs, u.fresh, u.planted, 0, "--check-cmd", check, "--state", "planted.json")
	u.undrain()
}

func (u *upgrading) undrain() {
	for i := range u.c.Nodes() {
		u.must(u.fresh, "node", "undrain", u.c.Name(i))
	}
	u.quiet()
}

// killWhileMixed upgrades one node, and then kills each node in turn.
func (u *upgrading) killWhileMixed() {
	u.run(cli.ExitFailed, "reproduces this cluster's results.*blacklist: .*has the same state.*no further restart", u.fresh, u.fresh, 1, "--config", u.config("n2"))
	u.undrain()
	u.expect(cli.ExitFailed, "do not support level 2 yet", u.fresh, "cluster", "upgrade", "finish", "--yes")
	for i := range u.c.Nodes() {
		n, err := u.node(u.c.Name(i))
		u.c.SetExe(map[uint16]string{1: u.old, 2: u.fresh}[n.Level])
		u.kill(i, false)
		time.Sleep(3 * time.Second)
		if err := errors.Join(err, u.c.Run(i), u.c.Ready(u.t.Context())); err != nil {
			u.t.Fatal(err)
		}
		u.quiet()
	}
}

// forwardAndBack upgrades all nodes without raising the level, lets them write every kind of file, and goes back.
func (u *upgrading) forwardAndBack() {
	u.run(cli.ExitOK, "NOT CHECKED.*feature level 1 stays active", u.fresh, u.fresh, 3, "--keep-level")
	u.expect(cli.ExitOK, "upgrade .*tandem cluster upgrade finish", u.fresh, "status")
	u.secondBlockShortens(true)
	within(u.t, time.Minute, "an alarm names the unfinished upgrade", func() (bool, string) {
		s, _, err := u.api.Status(u.t.Context())
		return strings.Contains(fmt.Sprint(s.Alarms), "tandem cluster upgrade finish"), fmt.Sprint(s.Alarms, err)
	})
	recorded := u.newestRecording()
	u.must(u.fresh, "cdr", "history", "seal")
	u.must(u.fresh, "cluster", "backup", "create", "level-1.backup")
	u.expect(cli.ExitOK, "reproduces", u.fresh, "cluster", "upgrade", "check", u.backup, "--config", u.config("n1"))

	u.run(cli.ExitOK, "all nodes are upgraded", u.fresh, u.old, 3)
	u.intact()
	u.must(u.old, "cluster", "backup", "verify", "level-1.backup", "--key", filepath.Join(u.dir, "n1", "pki", "cluster.key"))
	u.must(u.old, "cluster", "backup", "rehearse", u.backup, "--config", u.config("n1"))
	ears := strings.TrimSpace(u.must(u.old, "user", "token", "create", "ears", "--may-listen", "--quiet"))
	u.must(u.old, "cdr", "recording", "export", fmt.Sprint(recorded), "call.wav", "--token", ears)
	u.expect(cli.ExitOK, "customer-1", u.old, "cdr", "show", "1")
}

// newestRecording returns the CDR of a recorded call that has ended at least three seconds ago.
func (u *upgrading) newestRecording() uint64 {
	all, err := u.c.CDRs(u.t.Context(), 0)
	var newest client.CDR
	for _, r := range all {
		if r.Recorded && r.Seq > newest.Seq && time.Since(r.Ended.Time) > 3*time.Second {
			newest = r
		}
	}
	if err != nil || newest.Seq == 0 {
		u.t.Fatalf("no call was recorded: %v", err)
	}
	return newest.Seq
}

// secondBlockShortens checks the outcome that level 2 changes.
func (u *upgrading) secondBlockShortens(shortens bool) {
	u.t.Helper()
	u.must(u.fresh, "blacklist", "add", "449098790001", "--forever")
	out := u.must(u.fresh, "blacklist", "add", "449098790001", "--memo", "ticket")
	if strings.Contains(out, "undo") {
		u.t.Error("the undo of the second block would lift the first")
	}
	if strings.Contains(out, "until removed") == shortens {
		u.t.Errorf("a second block shortens the first: %t, want %t", !shortens, shortens)
	}
}

// raiseLevel upgrades again, this time with the command line of the previous release, and activates the new level.
func (u *upgrading) raiseLevel() {
	u.run(cli.ExitFailed, "has not been confirmed", u.old, u.fresh, 3, "--state", "old.json")
	u.run(cli.ExitRefused, "blacklist: .*finish --yes", u.fresh, u.fresh, 0, "--state", "old.json")
	u.secondBlockShortens(true)
	u.expect(cli.ExitOK, "feature level 2 is active", u.fresh, "cluster", "upgrade", "finish", "--yes")
	u.secondBlockShortens(false)
	u.run(cli.ExitFailed, "upgrade not started.*run Tandem 0.2 or later", u.fresh, u.old, 0)
	within(u.t, time.Minute, "the data directories have the new level", func() (bool, string) {
		var all string
		for i := range u.c.Nodes() {
			name, _ := os.ReadFile(filepath.Join(u.dir, u.c.Name(i), "format"))
			all += string(name)
		}
		return strings.Count(all, "level-2") == u.c.Nodes(), all
	})
	u.expect(cli.ExitFailed, "incompatible", u.old, "serve", "--config", u.config("n1"))
	time.Sleep(15 * time.Second) // the backup gets its new base, and charges after it
}

// restoreAndRestartPlanted shows that a build that bills differently can neither restore the backup nor replay a log.
func (u *upgrading) restoreAndRestartPlanted() {
	time.Sleep(12 * time.Second) // the last charges reach the backup and the CDR files
	rehearse := []string{"cluster", "backup", "rehearse", u.backup, "--config", u.config("n1")}
	u.must(u.fresh, rehearse...)
	out := u.expect(cli.ExitFailed, differs+".*--at .*--accept-differences", u.planted, rehearse...)
	u.must(u.planted, append(rehearse, "--at", regexp.MustCompile(`--at (\S+),`).FindStringSubmatch(out)[1])...)
	u.expect(cli.ExitOK, "warning: Balances", u.planted, append(rehearse, "--accept-differences")...)

	before := u.must(u.fresh, "account", "show", "customer-0", "-o", "json")
	u.kill(1, false)
	u.expect(cli.ExitFailed, "nothing recovered.*"+differs, u.planted, "cluster", "recover", "--yes", "--config", u.config("n2"))
	u.t.Setenv("TANDEM_PLANT", "higher-fee")
	u.c.SetExe(u.planted)
	if err := errors.Join(u.c.Run(1), u.c.Ready(u.t.Context())); err != nil {
		u.t.Fatal(err)
	}
	within(u.t, time.Minute, "the cluster reports the difference", func() (bool, string) {
		s, _, err := u.api.Status(u.t.Context())
		return regexp.MustCompile(differs).MatchString(fmt.Sprint(s.Alarms)), fmt.Sprint(s.Health, s.Alarms, err)
	})
	if after := u.must(u.fresh, "account", "show", "customer-0", "-o", "json", "--stale", "--addr", u.c.API(1)); after != before {
		u.t.Error("the node has another balance after its replay")
	}
}
