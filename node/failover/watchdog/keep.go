package watchdog

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"reflect"
	"syscall"
	"time"
)

// KeepConfig says how a node runs its watchdog.
type KeepConfig struct {
	// Command returns the command that runs the watchdog. The program must print [Watching] and then call [Watch], with
	// its standard input as the source of [Status] updates.
	Command func() *exec.Cmd
	// Status returns the node's current status, which is sent to the watchdog.
	Status func() Status
	Logger *slog.Logger // nil disables logging
}

// Watching is the line that a watchdog prints once it has a handle to its node's process.
const Watching = "watching"

const (
	// statusEvery is how often the node checks whether its status has changed.
	statusEvery = 500 * time.Millisecond
	// writeTimeout is how long a watchdog may leave a status update unread before it is considered hung. The timeout
	// can be short because a watchdog has little else to do.
	writeTimeout = time.Second
	// firstPause and maxPause bound the backoff for restarting a watchdog that keeps dying. A watchdog that ran for
	// steadyAfter did not fail at startup, so it resets the backoff.
	firstPause  = 50 * time.Millisecond
	maxPause    = 5 * time.Second
	steadyAfter = 30 * time.Second
)

// Keep runs a watchdog until ctx ends, and restarts it whenever it dies. The last watchdog is deliberately left
// running, so that it can report the imminent exit of this process.
func Keep(ctx context.Context, cfg KeepConfig) error {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	pause := firstPause
	for {
		started := time.Now()
		err := keepOne(ctx, cfg)
		if ctx.Err() != nil {
			return nil
		}
		if time.Since(started) > steadyAfter {
			pause = firstPause
		}
		cfg.Logger.Warn("watchdog ended, another one is started", "err", err, "in", pause)
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(pause):
		}
		pause = min(2*pause, maxPause)
	}
}

// keepOne runs one watchdog until it exits or ctx ends.
func keepOne(ctx context.Context, cfg KeepConfig) error {
	c, err := start(cfg.Command())
	if err != nil {
		return err
	}
	gone := make(chan error, 1)
	go func() { gone <- c.listen(cfg.Logger) }()
	feeding, stop := context.WithCancel(ctx)
	defer stop()
	fed := make(chan error, 1)
	go func() { fed <- c.feed(feeding, cfg.Status) }()
	select {
	case err := <-gone: // the watchdog has exited
		stop()
		<-fed
		return errors.Join(err, c.reap(false))
	case err := <-fed:
		if ctx.Err() == nil { // the watchdog has stopped reading its input
			kill := c.cmd.Process.Kill()
			return errors.Join(err, <-gone, kill, c.reap(false))
		}
		err = c.close()
		<-gone
		return errors.Join(err, c.reap(true))
	}
}

// child is the node's handle to a watchdog process.
type child struct {
	cmd    *exec.Cmd
	status *os.File // pipe to the watchdog's standard input
	said   *os.File // pipe from the watchdog's standard output; EOF when it exits
}

// start starts a watchdog in its own process group, so that a signal that a terminal or tool sends to the node's group
// does not also hit the watchdog.
func start(cmd *exec.Cmd) (*child, error) {
	in, status, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	said, out, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, in.Close(), status.Close())
	}
	cmd.Stdin, cmd.Stdout = in, out
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.Setpgid = true
	err = cmd.Start()
	err = errors.Join(err, in.Close(), out.Close())
	c := &child{cmd: cmd, status: status, said: said}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start watchdog: %w", err), c.close())
	}
	return c, nil
}

// listen reads the watchdog's output until the watchdog exits or the pipe is closed.
func (c *child) listen(log *slog.Logger) error {
	lines := bufio.NewScanner(c.said)
	for lines.Scan() {
		if lines.Text() == Watching {
			log.Info("watchdog watches", "pid", c.cmd.Process.Pid)
		}
	}
	if err := lines.Err(); !errors.Is(err, os.ErrClosed) {
		return err
	}
	return nil
}

// feed sends status changes to the watchdog until ctx ends, and then tells the watchdog that the node is stopping on
// purpose.
func (c *child) feed(ctx context.Context, status func() Status) error {
	var reported Status
	tick := time.NewTicker(statusEvery)
	defer tick.Stop()
	for {
		n := status()
		n.Stopping = ctx.Err() != nil
		if !reflect.DeepEqual(n, reported) {
			if err := c.tell(n); err != nil {
				return err
			}
			reported = n
		}
		if n.Stopping {
			return nil
		}
		select {
		case <-ctx.Done():
		case <-tick.C:
		}
	}
}

func (c *child) tell(n Status) error {
	line, err := json.Marshal(n)
	if err != nil {
		return err
	}
	if err := c.status.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
		return fmt.Errorf("status for the watchdog: %w", err)
	}
	if _, err := c.status.Write(append(line, '\n')); err != nil {
		return fmt.Errorf("status for the watchdog: %w", err)
	}
	return nil
}

func (c *child) close() error { return errors.Join(c.status.Close(), c.said.Close()) }

// reap waits for a watchdog that has exited. If alive is true, it instead releases the watchdog so that it outlives
// this process.
func (c *child) reap(alive bool) error {
	if alive {
		return c.cmd.Process.Release()
	}
	return errors.Join(c.cmd.Wait(), c.close())
}
