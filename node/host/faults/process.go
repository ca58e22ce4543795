package faults

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"tandem/chaos"
)

// answerFirst is how long Strike waits before it injects a fault. The delay lets the node reply to the request that
// asked for the fault.
const answerFirst = 100 * time.Millisecond

// FreezeCommand returns the arguments that make this program pause the process pid for d. A separate process is needed
// because a stopped process cannot resume itself.
func FreezeCommand(pid int, d time.Duration) []string {
	return []string{"lab", "chaos", "freeze", strconv.Itoa(pid), d.String()}
}

// Freeze stops a process with SIGSTOP and resumes it after d.
func Freeze(pid int, d time.Duration) error {
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		return fmt.Errorf("stop process %d: %w", pid, err)
	}
	time.Sleep(d)
	return syscall.Kill(pid, syscall.SIGCONT)
}

// Host describes the surroundings of a node.
type Host struct {
	DataDir string
	// Dedicated is false on a loopback network, where the host's interfaces have nothing to do with the cluster.
	Dedicated bool
	// Drain starts or ends a drain of the node.
	Drain func(on bool) error
}

// Strike is a fault of the node's process or host.
type Strike struct {
	By, Reason string
	Kind       chaos.Kind    // Kill, Restart, Power, Pause, Unplug or Drain
	For        time.Duration // at most MaxFor; 0 is allowed only for Kill and Restart
	DryRun     bool          // only test whether the fault is possible
}

// Strike injects a fault shortly after it returns. The fault ends by itself, but restarting the process is up to its
// supervisor; see [StayDown]. The error wraps ErrGame.
func (f *Faults) Strike(s Strike) error {
	hit, err := f.Host.prepare(s)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrGame, err)
	}
	if s.DryRun {
		return nil
	}
	f.log.Warn("injecting a process fault", "by", s.By, "reason", s.Reason, "fault", s.Kind, "for", s.For)
	time.AfterFunc(answerFirst, func() {
		if err := hit(); err != nil {
			f.log.Error("process fault not injected", "fault", s.Kind, "err", err)
		}
	})
	return nil
}

// prepare checks a fault, and returns the function that injects it.
func (h *Host) prepare(s Strike) (hit func() error, err error) {
	switch {
	case s.Reason == "":
		return nil, errors.New("a reason is required")
	case s.For < 0 || s.For > MaxFor || s.For == 0 && s.Kind != chaos.Kill && s.Kind != chaos.Restart:
		return nil, fmt.Errorf("a %s of %v is outside the allowed range of up to %v", s.Kind, s.For, MaxFor)
	}
	switch s.Kind {
	case chaos.Kill:
		return func() error { return h.exit(syscall.SIGKILL, s.For) }, nil
	case chaos.Restart:
		return func() error { return h.exit(syscall.SIGTERM, s.For) }, nil
	case chaos.Power:
		return func() error {
			if err := errors.Join(h.unplug(s.For, false), KillChildren(os.Getpid())); err != nil {
				return err
			}
			return h.exit(syscall.SIGKILL, s.For)
		}, h.unplug(s.For, true)
	case chaos.Unplug:
		return func() error { return h.unplug(s.For, false) }, h.unplug(s.For, true)
	case chaos.Drain:
		return func() error {
			err := h.Drain(true) // a command that has timed out may still take effect
			time.Sleep(s.For)
			return errors.Join(err, h.Drain(false))
		}, nil
	case chaos.Pause:
		exe, err := os.Executable()
		cmd := exec.Command(exe, FreezeCommand(os.Getpid(), s.For)...)
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		return cmd.Run, err
	}
	return nil, fmt.Errorf("%s is not a process fault", s.Kind)
}

// downFile is the file in the data directory that says how long the next process must wait before it starts.
const downFile = "chaos-down"

func (h *Host) exit(by syscall.Signal, down time.Duration) error {
	if err := os.WriteFile(filepath.Join(h.DataDir, downFile), []byte(down.String()), 0o600); err != nil {
		return err
	}
	return syscall.Kill(os.Getpid(), by)
}

// StayDown delays the start of a node for the length of the fault that has ended its previous process, or until ctx ends.
// A service manager would otherwise end the fault at once.
func StayDown(ctx context.Context, dataDir string, log *slog.Logger) {
	file := filepath.Join(dataDir, downFile)
	text, err := os.ReadFile(file)
	if err != nil || os.Remove(file) != nil {
		return
	}
	down, _ := time.ParseDuration(string(text)) // a damaged file delays nothing
	log.Warn("an injected fault delays the start", "for", down)
	select {
	case <-ctx.Done():
	case <-time.After(min(down, MaxFor)):
	}
}

// KillChildren kills the child processes of a node, so that no watchdog reports the node's death.
func KillChildren(parent int) error {
	files, err := filepath.Glob("/proc/[0-9]*/status")
	for _, file := range files {
		status, _ := os.ReadFile(file) // empty if the process has ended
		if pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file))); pid > 0 && bytes.Contains(status, fmt.Appendf(nil, "\nPPid:\t%d\n", parent)) {
			err = errors.Join(err, syscall.Kill(pid, syscall.SIGKILL))
		}
	}
	return err
}
