package faults

import (
	"fmt"
	"os"
	"os/exec"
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

// Strike injects a fault into the node's own process. chaos.Kill ends it like a crash, chaos.Restart shuts it down
// gracefully, and chaos.Pause stops it for d. Restarting the process is up to its supervisor.
func (f *Faults) Strike(by, reason string, kind chaos.Kind, d time.Duration) error {
	pid := os.Getpid()
	switch {
	case reason == "":
		return fmt.Errorf("%w: a reason is required", ErrGame)
	case kind == chaos.Pause && (d <= 0 || d > MaxFor):
		return fmt.Errorf("%w: a pause of %v is outside the allowed range of up to %v", ErrGame, d, MaxFor)
	}
	var hit func() error
	switch kind {
	case chaos.Kill:
		hit = func() error { return syscall.Kill(pid, syscall.SIGKILL) }
	case chaos.Restart:
		hit = func() error { return syscall.Kill(pid, syscall.SIGTERM) }
	case chaos.Pause:
		exe, err := os.Executable()
		if err != nil {
			return err
		}
		cmd := exec.Command(exe, FreezeCommand(pid, d)...)
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		hit = cmd.Run
	default:
		return fmt.Errorf("%w: %s is not a process fault", ErrGame, kind)
	}
	f.log.Warn("injecting a process fault", "by", by, "reason", reason, "fault", kind, "for", d)
	time.AfterFunc(answerFirst, func() {
		if err := hit(); err != nil {
			f.log.Error("process fault not injected", "fault", kind, "err", err)
		}
	})
	return nil
}
