package watchdog

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"reflect"
	"syscall"
	"time"

	"tandem/cluster/pace"
)

// KeepConfig says how a node runs its watchdog.
type KeepConfig struct {
	// Command returns the command that runs the watchdog. The program must print [Watching] and then call [Watch], with
	// its standard input as the source of [Status] updates.
	Command func() *exec.Cmd
	// Status returns the node's current status, which is sent to the watchdog.
	Status func() Status
	// Share runs once for each watchdog process, and must return when ctx ends. It gets one end of a Unix socket of
	// type SOCK_SEQPACKET, and the watchdog gets the other end from [Shared]. If Share fails, the watchdog is replaced.
	Share  func(ctx context.Context, to *net.UnixConn) error
	Logger *slog.Logger // nil disables logging
}

// Watching is the line that a watchdog prints once it has a handle to its node's process.
const Watching = "watching"

const (
	// statusEvery is how often the node checks whether its status has changed.
	statusEvery = 500 * time.Millisecond
	// writeTimeout is how long the node waits for its watchdog process to read a status update. After that, the node
	// considers the watchdog hung. The timeout can be short because the watchdog has little else to do.
	writeTimeout = time.Second
	// firstPause and maxPause bound the backoff for restarting a watchdog that keeps dying. A watchdog that ran for
	// steadyAfter did not fail at startup, so it resets the backoff.
	firstPause  = 50 * time.Millisecond
	maxPause    = 5 * time.Second
	steadyAfter = 30 * time.Second
)

// Keep runs a watchdog process until ctx ends, and restarts the watchdog whenever it dies. Keep does not stop the
// watchdog when it returns, because the watchdog must still report the exit of this process.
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
		cfg.Logger.Warn("watchdog exited, restarting it", "err", err, "in", pause)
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
	go func() { fed <- c.supply(feeding, cfg) }()
	select {
	case err := <-gone: // the watchdog has exited
		stop()
		<-fed
		return errors.Join(err, c.reap(false))
	case err := <-fed:
		if ctx.Err() == nil { // the watchdog has stopped reading its input or its socket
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
	status *os.File      // pipe to the watchdog's standard input
	said   *os.File      // pipe from the watchdog's standard output; EOF when it exits
	shared *net.UnixConn // socket to the watchdog's descriptor sharedFD
}

// start starts a watchdog in its own process group, so that a signal that a terminal or tool sends to the node's group
// does not also hit the watchdog.
func start(cmd *exec.Cmd) (*child, error) {
	shared, theirs, err := socketPair()
	if err != nil {
		return nil, err
	}
	defer theirs.Close() // the watchdog inherits a copy
	in, status, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, shared.Close())
	}
	said, out, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, in.Close(), status.Close(), shared.Close())
	}
	cmd.Stdin, cmd.Stdout, cmd.ExtraFiles = in, out, []*os.File{theirs}
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.Setpgid = true
	err = cmd.Start()
	err = errors.Join(err, in.Close(), out.Close())
	c := &child{cmd: cmd, status: status, said: said, shared: shared}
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
			log.Info("watchdog started", "pid", c.cmd.Process.Pid)
		}
	}
	if err := lines.Err(); !errors.Is(err, os.ErrClosed) {
		return err
	}
	return nil
}

// supply runs feed and cfg.Share until either fails or ctx ends. If ctx ends, supply tells the watchdog that the node
// is stopping on purpose.
func (c *child) supply(ctx context.Context, cfg KeepConfig) error {
	sharing, stop := context.WithCancel(ctx)
	defer stop()
	shared := make(chan error, 1)
	go func() {
		defer stop()
		shared <- cfg.Share(sharing, c.shared)
	}()
	err := c.feed(sharing, func() Status {
		n := cfg.Status()
		n.Stopping = ctx.Err() != nil
		return n
	})
	stop()
	return errors.Join(err, <-shared)
}

// feed sends status changes to the watchdog until ctx ends, and then sends the last status.
func (c *child) feed(ctx context.Context, status func() Status) error {
	var reported Status
	for {
		ended := ctx.Err() != nil
		n := status()
		if !reflect.DeepEqual(n, reported) {
			if err := c.tell(n); err != nil {
				return err
			}
			reported = n
		}
		if ended {
			return nil
		}
		select {
		case <-ctx.Done():
		case <-pace.After(statusEvery):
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

func (c *child) close() error { return errors.Join(c.status.Close(), c.said.Close(), c.shared.Close()) }

// reap collects the exit status of a watchdog that has exited. If the watchdog is still running (alive is true), reap
// instead releases its handle and leaves the watchdog running.
func (c *child) reap(alive bool) error {
	if alive {
		return c.cmd.Process.Release()
	}
	return errors.Join(c.cmd.Wait(), c.close())
}
