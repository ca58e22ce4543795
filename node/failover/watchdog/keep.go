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
	// Command makes the watchdog's command: a program that calls [Watch] with its standard input
	// as the source of [Status], after it has printed [Watching].
	Command func() *exec.Cmd
	// Status returns what the watchdog has to know at the moment.
	Status func() Status
	Logger *slog.Logger // nil discards
}

// Watching is the line that a watchdog prints when it holds its node's process.
const Watching = "watching"

const (
	// statusEvery is how often the node looks whether its status has changed.
	statusEvery = 500 * time.Millisecond
	// writeTimeout is how long a watchdog may leave a status unread: it does nothing but read
	// them, so it hangs.
	writeTimeout = time.Second
	// firstPause and maxPause bound the rate at which guards are started that die;
	// one that lived for steadyAfter died of something else than its start.
	firstPause  = 50 * time.Millisecond
	maxPause    = 5 * time.Second
	steadyAfter = 30 * time.Second
)

// Keep runs a watchdog until ctx ends, and starts another one whenever it dies. The
// last watchdog is left behind on purpose: it reports the end of this process,
// which is about to come.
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

// keepOne runs one watchdog to its end, or until ctx ends.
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
	case err := <-gone: // the watchdog has ended
		stop()
		<-fed
		return errors.Join(err, c.reap(false))
	case err := <-fed:
		if ctx.Err() == nil { // it does not read
			kill := c.cmd.Process.Kill()
			return errors.Join(err, <-gone, kill, c.reap(false))
		}
		err = c.close()
		<-gone
		return errors.Join(err, c.reap(true))
	}
}

// child is a watchdog, seen from its node.
type child struct {
	cmd    *exec.Cmd
	status *os.File // its standard input
	said   *os.File // its standard output; ends when it does
}

// start begins a watchdog. It is in a process group of its own: what a terminal or
// a tool does to the node's group is not to hit both.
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

// listen returns when the watchdog has ended or the pipe from it is closed.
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

// feed tells the watchdog what is new until ctx ends, and then that the end is a
// planned one.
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

// reap collects a watchdog that has ended, or lets go of one that is to outlive us.
func (c *child) reap(alive bool) error {
	if alive {
		return c.cmd.Process.Release()
	}
	return errors.Join(c.cmd.Wait(), c.close())
}
