package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/help"
	"tandem/cmd/tandem/internal/service"
	"tandem/node"
	"tandem/node/api"
	"tandem/node/failover"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
	"tandem/node/host/faults"
)

// defaultConfig is where the packages expect a node's configuration file.
const defaultConfig = "/etc/tandem/tandem.toml"

func (a *app) serveCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "serve", Short: "Run a node", Args: cobra.NoArgs}
	file := cmd.Flags().String("config", defaultConfig, "configuration file (TANDEM_CONFIG)")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if v := a.Env("TANDEM_CONFIG"); v != "" && !cmd.Flags().Changed("config") {
			*file = v
		}
		c, err := config.Load(*file)
		if err != nil {
			return fmt.Errorf("node not started: %w", err)
		}
		manual := help.Manual(cmd.Root())
		cmd.Root().ResetCommands() // every garbage collection of the node would otherwise scan all commands and flags
		for {
			if err := a.serve(cmd.Context(), *file, c, manual); !errors.Is(err, node.ErrJoin) {
				return errors.Join(err, datadir.KeepOwner(c.Node.DataDir))
			}
		}
	}
	return cmd
}

// serve runs a node until ctx ends.
func (a *app) serve(ctx context.Context, file string, c config.Config, manual api.Manual) error {
	var level slog.LevelVar
	log := a.loggerAt(c.Log, &level)
	fatal := func(err error) {
		log.Error("the node is exiting after a fatal error", "err", err)
		os.Exit(cli.ExitFailed)
	}
	if c.Chaos.Enabled {
		faults.StayDown(ctx, c.Node.DataDir, log)
	}
	n, err := node.Open(c, buildVersion(), manual, log, fatal)
	if errors.Is(err, fs.ErrPermission) {
		err = cmp.Or(datadir.Of(&c).CheckOwner(), err)
	}
	if err != nil {
		return fmt.Errorf("node %s not started: %w", c.Node.Name, config.In(file, err))
	}
	if err := a.Say("%s", greeting(c)); err != nil {
		return err
	}
	stopWatchdog := a.keepWatchdog(file, n, log)
	defer onReload(func() { reload(file, n, &level, log) })()
	err = runNode(ctx, n, time.Duration(*c.Node.Drain), log)
	stopWatchdog()
	if err != nil {
		return fmt.Errorf("node %s stopped: %w", c.Node.Name, err)
	}
	return a.Say("node %s stopped\n", c.Node.Name)
}

// runNode runs a node until ctx ends. It then drains the node within a deadline and stops it. A second signal ends the
// process at once (see main).
func runNode(ctx context.Context, n *node.Node, drain time.Duration, log *slog.Logger) error {
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	manager := service.New(log)
	ended := make(chan error, 1)
	go func() { ended <- n.Run(running) }()
	managed := make(chan error, 1)
	go func() { managed <- manager.Run(running, n) }()
	var err error
	select {
	case err = <-ended:
		stop()
		return errors.Join(err, <-managed)
	case <-ctx.Done():
	}
	manager.Stopping(drain)
	if drain > 0 {
		leave(running, n, drain, manager, log)
	}
	stop()
	return errors.Join(<-ended, <-managed)
}

// leave hands the node's calls and addresses over to other nodes, as far as possible.
func leave(ctx context.Context, n *node.Node, within time.Duration, manager *service.Manager, log *slog.Logger) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	err := n.Failover().Leave(ctx, func(s failover.DrainStep) {
		log.Info("draining", "state", s.String())
		manager.Status("draining: " + s.String())
	})
	switch {
	case errors.Is(err, failover.ErrNoTarget):
		log.Warn("stopping without a drain", "reason", err)
	case err != nil:
		log.Warn("the drain timed out; other nodes take over the remaining calls when this process ends", "err", err)
	}
}

// greeting returns the message that a node prints when it starts.
func greeting(c config.Config) string {
	scheme := "https"
	if c.HTTP.Loopback() {
		scheme = "http"
	}
	var b strings.Builder
	fmt.Fprintf(&b, "tandem %s, node %s (%s)\n", buildVersion(), c.Node.Name, c.Node.Role)
	fmt.Fprintf(&b, "  data     %s\n", c.Node.DataDir)
	fmt.Fprintf(&b, "  cluster  %s, with %s\n", c.Advertise(), cmp.Or(strings.Join(c.Cluster.Join, ", "), "nobody else"))
	for _, s := range c.Address {
		fmt.Fprintf(&b, "  sip      %s:%d %s, media %s\n", s.IP, c.SIP.Port, strings.Join(c.SIP.Transports, "+"), c.Media.Ports)
	}
	fmt.Fprintf(&b, "  api      %s://%s, and the console\n", scheme, c.HTTP.Listen)
	if c.Panel.Listen != "" {
		fmt.Fprintf(&b, "  panels   http://%s, for %s\n", c.Panel.Listen, strings.Join(c.Panel.Allow, ", "))
	}
	fmt.Fprintf(&b, "next: tandem status --addr %s\n", c.HTTP.Listen)
	return b.String()
}

// logger returns a logger that writes to standard error. Unless the configuration sets the format, it writes text to a
// terminal and JSON otherwise.
func (a *app) logger(c config.Log) *slog.Logger { return a.loggerAt(c, new(slog.LevelVar)) }

// loggerAt returns a logger for the given configuration. Its log level can be changed later through the LevelVar.
func (a *app) loggerAt(c config.Log, level *slog.LevelVar) *slog.Logger {
	setLevel(c, level)
	opts := &slog.HandlerOptions{Level: level}
	if c.Format == "text" || c.Format == "" && a.Terminal {
		return slog.New(slog.NewTextHandler(a.ErrOut, opts))
	}
	return slog.New(slog.NewJSONHandler(a.ErrOut, opts))
}

func setLevel(c config.Log, to *slog.LevelVar) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(c.Level)); err != nil {
		level = slog.LevelInfo // package config has already rejected invalid levels
	}
	to.Set(level)
}

// onReload calls a function on each SIGHUP, instead of ending the process, until stop is called.
func onReload(do func()) (stop func()) {
	asked, done := make(chan os.Signal, 1), make(chan struct{})
	signal.Notify(asked, syscall.SIGHUP)
	var all sync.WaitGroup
	all.Go(func() {
		for {
			select {
			case <-asked:
				do()
			case <-done:
				return
			}
		}
	})
	return func() {
		signal.Stop(asked)
		close(done)
		all.Wait()
	}
}

// reload applies the configuration that can change while the node runs: the log level, keys and certificates.
func reload(file string, n *node.Node, level *slog.LevelVar, log *slog.Logger) {
	c, err := config.Load(file)
	if err != nil {
		log.Error("reloading the configuration failed", "err", err)
		return
	}
	setLevel(c.Log, level)
	if err := n.Reload(c); err != nil {
		log.Error("some keys or certificates could not be reloaded", "err", err)
		return
	}
	log.Info("reloaded the log level, keys and certificates; other settings need a restart")
}
