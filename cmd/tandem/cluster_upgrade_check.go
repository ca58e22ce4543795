package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"

	"github.com/spf13/cobra"

	"tandem/cluster/format"
	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/cmd/tandem/internal/upgrade"
	"tandem/fsm"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/data/recovery"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
)

func (a *app) upgradeCheck() *cobra.Command {
	cmd := &cobra.Command{
		Use: "check [DIRECTORY|URL]", Short: "Check that this binary replays the cluster's log to the same results", Args: cobra.MaximumNArgs(1),
		Long: "Run this command with the new binary. It replays the recent log of a continuous backup or, without an argument, of\n" +
			"the node on this machine. It compares the results with the stored CDRs, transfers and state hashes, and lists the\n" +
			"objects that will behave differently at the new feature level. It changes nothing, and the node may be running.\n" +
			"The exit code is 5 if the results differ, and 1 if nothing could be compared.\n" + bucketHelp,
		Example: "  ./tandem cluster upgrade check\n  ./tandem cluster upgrade check https://s3.example.com/backups",
	}
	flags := newSourceFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		state, checked, err := a.replayLog(cmd.Context(), flags, args)
		switch {
		case errors.As(err, new(*recovery.Difference)):
			return &cli.Failure{
				Code: cli.ExitBreached, What: "version " + buildVersion() + " does not reproduce this cluster's results", Why: err.Error(),
				Next: "do not upgrade to this binary; report the log entry and both versions as a bug",
			}
		case errors.Is(err, format.ErrUnreleased):
			return err
		case err != nil:
			return &cli.Failure{Code: cli.ExitFailed, What: "nothing checked", Why: err.Error(), Next: "check --config, which names a node's configuration file, and the backup's directory, which is named after its sink"}
		case !checked.Proven():
			return &cli.Failure{
				Code: cli.ExitFailed, What: "nothing checked",
				Why:  fmt.Sprintf("no CDR, transfer or state hash is stored for the log entries that could be replayed (%d)", checked.Entries),
				Next: "check a node's own log after some calls; a backup of version 0.1.0 can be checked once it is an hour old",
			}
		}
		return a.showChecked(checked, view.Level(state, fsm.Level))
	}
	return cmd
}

// replayLog checks the continuous backup that args names, or else the data directory of the configured node.
func (a *app) replayLog(ctx context.Context, flags *sourceFlags, args []string) (*fsm.State, recovery.Checked, error) {
	if len(args) == 0 {
		c, err := config.Load(flags.config)
		if err != nil {
			return nil, recovery.Checked{}, err
		}
		return recovery.CheckDirectory(c, a.logger(c.Log))
	}
	c, from, err := flags.open(a, args[0])
	if err == nil && from.Storage == nil {
		err = fmt.Errorf("%s is a backup file, which has no log: name a continuous backup", args[0])
	}
	if err != nil {
		return nil, recovery.Checked{}, err
	}
	return recovery.CheckBackup(ctx, c, from.Storage, a.logger(c.Log))
}

func (a *app) showChecked(checked recovery.Checked, level client.Level) error {
	type result struct {
		recovery.Checked
		Changes []client.LevelChange `json:"changes"`
	}
	p := a.Printer()
	if p.Format != render.Table {
		return render.Object(p, result{checked, level.Changes}, []render.Column[result]{
			cli.Col("ENTRIES", func(r result) any { return r.Entries }),
			cli.Col("ROWS", func(r result) any { return r.Rows }),
			cli.Col("HASHES", func(r result) any { return r.Hashes }),
			cli.Col("CALLS", func(r result) any { return r.Calls }),
			cli.Col("UNCOMPARED", func(r result) any { return r.Uncompared }),
			cli.Col("CHANGES", func(r result) any { return len(r.Changes) }),
		})
	}
	verdict := "reproduces this cluster's results"
	if checked.Calls == 0 {
		verdict += ", but BILLING WAS NOT CHECKED: the compared log has no answered call"
	}
	return a.Say("version %s %s\n"+
		"  log entries replayed      %d, from %s to %s\n"+
		"  equal CDRs and transfers  %d\n"+
		"  equal answered calls      %d\n"+
		"  equal state hashes        %d\n"+
		"  entries at the end that have no stored result to compare: %d\n%s",
		buildVersion(), verdict, checked.Entries, p.Time(client.Time{Time: checked.From}), p.Time(client.Time{Time: checked.To}),
		checked.Rows, checked.Calls, checked.Hashes, checked.Uncompared, levelChanges(level))
}

// proof returns the checks that an upgrade runs with the new binary. A check that the operator has asked for must succeed.
// The check of a node that happens to be on this machine stops the upgrade only if it finds a difference.
func (o *upgradeOptions) proof(program upgrade.Program, report func(node, text string)) (upgrade.Proof, error) {
	p := upgrade.Proof{Missing: "--check-backup or --check-cmd would check it first"}
	relay := func(node string, out []byte) {
		for line := range strings.Lines(string(out)) {
			report(node, strings.TrimRight(line, "\n"))
		}
	}
	if o.checkCmd != "" {
		p.OnNode = func(ctx context.Context, n client.Node) error {
			out, err := upgrade.Output(ctx, o.checkCmd, n)
			if err == nil {
				relay(n.Node, out)
			}
			return err
		}
	}
	asked := o.checkBackup != "" || o.config != defaultConfig
	switch {
	case asked && !program.Checks:
		return p, cli.BadUsage("--check-backup and --config need a --binary of version 0.2.0 or later")
	case !program.Checks:
		p.Missing = "that needs a --binary of version 0.2.0 or later"
		return p, nil
	}
	p.Before = func(ctx context.Context, clusterID string) (bool, error) {
		if err := belongsTo(o.config, clusterID); err != nil && asked {
			return false, err
		} else if err != nil {
			return false, nil
		}
		args := []string{"cluster", "upgrade", "check", "--output", "table", "--config", o.config}
		if o.checkBackup != "" {
			args = append(args, "--", o.checkBackup)
		}
		cmd := exec.CommandContext(ctx, o.binary, args...)
		out, err := cmd.CombinedOutput()
		if err != nil && (asked || cmd.ProcessState.ExitCode() == cli.ExitBreached) {
			return false, fmt.Errorf("%s: %w\n%s", o.binary, err, strings.TrimSpace(string(out)))
		}
		relay("all", out)
		return err == nil, nil
	}
	return p, nil
}

// belongsTo returns an error unless a configuration file belongs to a node of the given cluster.
func belongsTo(file, clusterID string) error {
	c, err := config.Read(file)
	if err != nil {
		return err
	}
	id, _, err := datadir.Of(&c).Identity()
	if err == nil && id.ClusterID != clusterID {
		err = fmt.Errorf("%s belongs to cluster %s, but this is cluster %s", file, id.ClusterID, clusterID)
	}
	return err
}
