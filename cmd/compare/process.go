package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// clockTick is the unit of CPU times in /proc (proc_pid_stat(5)).
const clockTick = 10 * time.Millisecond

// startTime is how long a server gets to open its sockets.
const startTime = time.Second

// process is a running program with its child processes, which form one process group.
type process struct {
	cmd    *exec.Cmd
	errors bytes.Buffer
	done   chan struct{} // closed when the program has exited
}

// start starts a program in the directory of the scenarios.
func (c *comparison) start(name string, args ...string) (*process, error) {
	p := &process{cmd: exec.Command(name, args...), done: make(chan struct{})}
	p.cmd.Dir, p.cmd.Stderr = filepath.Join(c.dir, "peers"), &p.errors
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	go func() {
		defer close(p.done)
		_ = p.cmd.Wait() // the callers check the program's output instead
	}()
	return p, nil
}

// serve starts a server and waits until it is ready.
func (c *comparison) serve(ctx context.Context, name string, args ...string) (*process, error) {
	p, err := c.start(name, args...)
	if err != nil {
		return nil, err
	}
	sleep(ctx, startTime)
	select {
	case <-p.done:
		return nil, fmt.Errorf("%s did not start: %s", name, p.errors.Bytes())
	default:
		return p, nil
	}
}

// stop kills the processes and waits for them.
func (p *process) stop() {
	select {
	case <-p.done:
	default:
		_ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL) // the group may have just ended
		<-p.done
	}
}

// cpu returns the CPU time that the processes have used.
func (p *process) cpu() (sum time.Duration) {
	files, _ := filepath.Glob("/proc/[0-9]*/stat") // the pattern is valid
	for _, file := range files {
		line, _ := os.ReadFile(file) // a process may end at any time
		// In /proc/PID/stat, counting from 0 after the process name, field 2 is the process group. Fields 11 and 12 are
		// the user and system CPU times.
		_, rest, _ := strings.Cut(string(line), ") ")
		if f := strings.Fields(rest); len(f) > 12 && f[2] == strconv.Itoa(p.cmd.Process.Pid) {
			sum += ticks(f[11]) + ticks(f[12])
		}
	}
	return sum
}

func ticks(field string) time.Duration {
	n, _ := strconv.ParseInt(field, 10, 64) // the kernel writes only numbers here
	return time.Duration(n) * clockTick
}
