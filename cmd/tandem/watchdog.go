package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"sync"
	"syscall"

	"github.com/spf13/cobra"

	"tandem/node"
	"tandem/node/failover/address"
	"tandem/node/failover/watchdog"
	"tandem/node/host/config"
)

// watchdogCommand is the watchdog of a node: "tandem serve" starts it, nobody
// else does.
func (a clusterCommands) watchdogCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "watchdog", Short: "Watch the node that has started this process", Args: cobra.NoArgs, Hidden: true}
	file := cmd.Flags().String("config", "", "the node's configuration file")
	pid := cmd.Flags().Int("pid", 0, "the node's process")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		// The watchdog ends after its node, whatever is sent to both.
		signal.Ignore(os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
		c, err := config.Load(*file)
		if err != nil {
			return fmt.Errorf("watchdog not started: %w", err)
		}
		return a.watchNode(context.WithoutCancel(cmd.Context()), c, *pid)
	}
	return cmd
}

// watchNode watches a node's process until it has ended and the peers know.
func (a clusterCommands) watchNode(ctx context.Context, c config.Config, pid int) error {
	log := a.logger(c.Log).With("watchdog", os.Getpid())
	if err := watchdog.Urgent(); err != nil {
		log.Debug("watchdog runs at the node's priority", "err", err)
	}
	notifier, err := node.OpenExitNotifier(c, log)
	if err != nil {
		return fmt.Errorf("watchdog of %s: %w", c.Node.Name, err)
	}
	defer notifier.Close()
	release, err := node.TakeOff(c, address.Netlink, log)
	if err != nil {
		return fmt.Errorf("watchdog of %s: %w", c.Node.Name, err)
	}
	withdraw, err := node.TakeOff(c, address.Hook, log)
	if err != nil {
		return fmt.Errorf("watchdog of %s: %w", c.Node.Name, err)
	}
	if _, err := fmt.Fprintln(a.Out, watchdog.Watching); err != nil {
		return err
	}
	return watchdog.Watch(ctx, watchdog.Config{PID: pid, Status: a.In, Voice: notifier, Release: release, Withdraw: withdraw, Logger: log})
}

// keepWatchdog runs a node's watchdog beside it until stop is called, which returns when
// the watchdog knows that the end is near.
func (a clusterCommands) keepWatchdog(file string, n *node.Node, log *slog.Logger) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var keeper sync.WaitGroup
	keeper.Go(func() {
		err := watchdog.Keep(ctx, watchdog.KeepConfig{
			Command: func() *exec.Cmd {
				// The very same program, also when its file was replaced meanwhile.
				cmd := exec.Command("/proc/self/exe", "watchdog", "--config", file, "--pid", fmt.Sprint(os.Getpid()))
				cmd.Args[0], cmd.Stderr = "tandem", os.Stderr
				return cmd
			},
			Status: n.WatchdogStatus, Logger: log,
		})
		if err != nil {
			log.Error("no watchdog", "err", err)
		}
	})
	return func() {
		cancel()
		keeper.Wait()
	}
}
