package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/cmd/tandem/internal/upgrade"
	"tandem/node/client"
)

func (a *app) upgradeCommand() *cobra.Command {
	var file string
	c := cli.Group("upgrade", "Upgrade the nodes one at a time without dropping calls",
		a.upgradeCheck(), a.upgradePlan(&file), a.upgradeRun(&file), a.upgradeFinish(), a.upgradeStatus(&file), a.upgradePause(&file))
	c.PersistentFlags().StringVar(&file, "state", "tandem-upgrade.json", "file that stores the progress of the upgrade")
	return c
}

// fleet opens a separate connection to each node. Every node must be listed in --addr.
func (a *app) fleet(ctx context.Context) (*upgrade.Fleet, error) {
	any, err := a.Client()
	if err != nil {
		return nil, err
	}
	var each []*client.Client
	for _, addr := range a.Flags.Addrs {
		c, err := a.ClientOf([]string{addr}, a.Flags.Token)
		if err != nil {
			return nil, err
		}
		each = append(each, c)
	}
	ctx, cancel := context.WithTimeout(ctx, a.Flags.Timeout)
	defer cancel()
	return upgrade.NewFleet(ctx, any, each)
}

func (a *app) upgradePlan(file *string) *cobra.Command {
	return &cobra.Command{Use: "plan", Short: "Show the steps of an upgrade without running them", Args: cobra.NoArgs, RunE: func(cmd *cobra.Command, _ []string) error {
		f, err := a.fleet(cmd.Context())
		if err != nil {
			return err
		}
		plan, err := upgrade.Look(cmd.Context(), f)
		if err != nil {
			return err
		}
		p := a.Printer()
		if p.Format != render.Table {
			return render.Object(p, plan, []render.Column[upgrade.Plan]{cli.Col("CLUSTER", func(p upgrade.Plan) any { return p.Cluster })})
		}
		if err := render.List(p, plan.Nodes, nodeColumns()); err != nil {
			return err
		}
		if plan.Single() {
			return a.Say("%v\nnext: %s\n", upgrade.ErrSingleNode, singleNodeSteps)
		}
		return a.Say("the steps run in this order; the cluster is %s, feature level %d is active, and all nodes support level %d\n"+
			"next: tandem cluster upgrade run --binary FILE --state %s\n",
			plan.Health, plan.Level, plan.Possible, *file)
	}}
}

const singleNodeSteps = "run tandem cluster upgrade check with the new binary, install it, restart the node, which ends its " +
	"calls, and run tandem cluster upgrade finish"

type upgradeOptions struct {
	binary, install, replace, restart, want, reason string
	config, checkBackup, checkCmd                   string
	keepLevel                                       bool
}

func (a *app) upgradeRun(file *string) *cobra.Command {
	cmd := &cobra.Command{
		Use: "run", Short: "Upgrade all nodes, or continue an upgrade that has stopped", Args: cobra.NoArgs,
		Long: "Upgrades one node at a time, the leader last. It drains the node, installs the new binary and restarts the node. Then\n" +
			"the node stays drained until it has caught up and has the same state as the others. If a check\n" +
			"fails, the upgrade stops and says why. At the end it activates the newest feature level that all nodes support.\n" +
			"If objects will behave differently at that level, the command lists them and needs --yes.\n\n" +
			"First, the new binary replays the cluster's recent log; see tandem cluster upgrade check. It reads --check-backup,\n" +
			"or else the log of the node on this machine. --check-cmd runs that check on the first drained node.\n\n" +
			"--replace-cmd, --check-cmd and --restart-cmd run in a shell on this machine, with the node's name in TANDEM_NODE.\n" +
			"For nodes on this machine, leave out --replace-cmd: the --binary file is then copied to the --install path.",
		Example: "  tandem cluster upgrade run --binary /usr/bin/tandem \\\n" +
			"    --replace-cmd 'scp tandem.deb root@$TANDEM_NODE:/tmp/ && ssh root@$TANDEM_NODE apt-get install -y /tmp/tandem.deb' \\\n" +
			"    --check-cmd 'ssh root@$TANDEM_NODE tandem cluster upgrade check' \\\n" +
			"    --restart-cmd 'ssh root@$TANDEM_NODE systemctl restart tandem'",
	}
	var o upgradeOptions
	f := cmd.Flags()
	f.StringVar(&o.binary, "binary", "", "path of the new binary")
	f.StringVar(&o.install, "install", "/usr/bin/tandem", "path from which the nodes on this machine are started")
	f.StringVar(&o.replace, "replace-cmd", "", "shell command that installs the new binary on a node's machine")
	f.StringVar(&o.restart, "restart-cmd", "systemctl restart tandem", "command that restarts a node")
	f.StringVar(&o.checkCmd, "check-cmd", "", "shell command that runs tandem cluster upgrade check with the new binary on a node's machine")
	f.StringVar(&o.checkBackup, "check-backup", "", "directory or URL of the continuous backup whose log the new binary replays first")
	f.StringVar(&o.config, "config", defaultConfig, "configuration file of a node on this machine; the check reads its keys and its log")
	f.StringVar(&o.want, "to", "", "version that the nodes must report afterwards (default: the version of --binary)")
	f.StringVar(&o.reason, "reason", "upgrade", "reason to show while a node drains")
	f.BoolVar(&o.keepLevel, "keep-level", false, "keep the current feature level, so that you can still downgrade; features of the new level stay off")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return a.runUpgrade(cmd.Context(), *file, o) }
	return cmd
}

func (a *app) runUpgrade(ctx context.Context, file string, o upgradeOptions) error {
	cfg := upgrade.Config{
		Store: upgrade.NewStore(file), Want: o.want, Reason: o.reason, Restart: upgrade.Command(o.restart), KeepLevel: o.keepLevel,
		Confirm: a.confirmLevel,
		Report:  func(node, text string) { fmt.Fprintf(a.ErrOut, "%s  %s\n", node, text) },
	}
	switch {
	case o.replace != "":
		cfg.Replace = upgrade.Command(o.replace)
	case o.binary != "":
		cfg.Replace = func(context.Context, client.Node) error { return upgrade.Install(o.binary, o.install) }
	}
	var program upgrade.Program
	var err error
	if _, err := os.Stat(o.binary); err == nil && !strings.Contains(o.binary, "/") {
		o.binary = "./" + o.binary // and not a program in PATH
	}
	if o.binary != "" {
		if program, err = upgrade.Inspect(ctx, o.binary); err != nil {
			return err
		}
	}
	cfg.Want, cfg.Levels = cmp.Or(o.want, program.Version), program.Levels
	if cfg.Proof, err = o.proof(program, cfg.Report); err != nil {
		return err
	}
	if cfg.Fleet, err = a.fleet(ctx); err != nil {
		return fmt.Errorf("upgrade not started: %w", err)
	}
	err = upgrade.Run(ctx, cfg)
	var doubt *upgrade.StepError
	switch {
	case errors.As(err, &doubt):
		return &cli.Failure{Code: cli.ExitFailed, What: doubt.Error(), Why: "the other nodes are still serving calls", Next: doubt.Next + "; then continue with tandem cluster upgrade run"}
	case errors.Is(err, upgrade.ErrSingleNode):
		return &cli.Failure{Code: cli.ExitFailed, What: "upgrade not started", Why: err.Error(), Next: singleNodeSteps}
	case errors.Is(err, upgrade.ErrUnconfirmed):
		return unconfirmedLevel()
	case errors.Is(err, upgrade.ErrPaused):
		return a.Say("paused; to continue: tandem cluster upgrade run\n")
	case err != nil:
		return err
	}
	return a.Say("all nodes are upgraded\n  next: to go back, run tandem cluster upgrade run with the old binary, if it supports the active feature level\n")
}

func (a *app) upgradeStatus(file *string) *cobra.Command {
	return &cobra.Command{Use: "status", Short: "Show the progress of the upgrade", Args: cobra.NoArgs, RunE: func(*cobra.Command, []string) error {
		st, ok, err := upgrade.NewStore(*file).Read()
		if err != nil {
			return err
		}
		if !ok {
			return &cli.Failure{Code: cli.ExitFailed, What: "no upgrade is under way: " + *file + " not found", Next: "tandem cluster upgrade plan"}
		}
		type S = upgrade.State
		return render.Object(a.Printer(), st, []render.Column[S]{
			cli.Col("CLUSTER", func(s S) any { return s.Cluster }),
			cli.Col("TO", func(s S) any { return s.Want }),
			cli.Col("STATE", func(s S) any { return upgradeState(s) }),
			cli.Col("DONE", func(s S) any { return strings.Join(s.Done, ", ") }),
			cli.Col("BEGUN", func(s S) any { return client.Time{Time: s.Begun} }),
			cli.Col("UPDATED", func(s S) any { return client.Time{Time: s.Updated} }),
		})
	}}
}

func upgradeState(s upgrade.State) string {
	at := ""
	if s.Node != "" {
		at = fmt.Sprintf(" at %s, %s", s.Node, s.Step)
	}
	switch {
	case s.Ended:
		return "ended"
	case s.Stopped != "":
		return "stopped" + at + ": " + s.Stopped
	case s.Pause:
		return "pauses behind" + at
	}
	return "running" + at
}

func (a *app) upgradePause(file *string) *cobra.Command {
	return &cobra.Command{Use: "pause", Short: "Pause the upgrade before its next step", Args: cobra.NoArgs, RunE: func(*cobra.Command, []string) error {
		switch err := upgrade.NewStore(*file).Pause(); {
		case errors.Is(err, upgrade.ErrNone):
			return &cli.Failure{Code: cli.ExitFailed, What: err.Error() + ", as " + *file + " says", Next: "tandem cluster upgrade status"}
		case err != nil:
			return err
		}
		return a.Say("the upgrade pauses before its next step; to continue: tandem cluster upgrade run\n")
	}}
}
