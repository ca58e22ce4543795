package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tandem/cluster/format"
	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/node/data/backup"
	"tandem/node/data/recovery"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
	"tandem/node/host/durable"
	"tandem/node/open"
)

func (a *app) backupCommand() *cobra.Command {
	cmd := cli.Group("backup", "Create, verify and restore backups", a.backupCreate(), a.backupVerify(), a.backupList(), a.backupRehearse(), a.backupRestore())
	cmd.Long = "Creates, verifies and restores backups. To turn on continuous backup, create a sink of the type backup, as\n" +
		"\"tandem help backup\" explains."
	return cmd
}

func (a *app) backupCreate() *cobra.Command {
	cmd := &cobra.Command{
		Use: "create FILE", Short: "Write the cluster's state and CDRs to a backup file", Args: cobra.ExactArgs(1),
		Long: "Writes the state, the CDRs and the ledger, including every change that was confirmed before the command started.\n" +
			"The node checks the backup with a trial restore, and the command fails if this check fails.\n" +
			"The file is encrypted with the cluster's key, so keep the\n" +
			"directory \"cluster\" that tandem init created, including the old keys that tandem cluster rotate stores there.",
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		m, err := a.createBackup(cmd.Context(), args[0])
		if err != nil {
			return fmt.Errorf("no backup written: %w", err)
		}
		return a.showManifest(m)
	}
	return cmd
}

func (a *app) createBackup(ctx context.Context, path string) (backup.Manifest, error) {
	c, err := a.Client()
	if err != nil {
		return backup.Manifest{}, err
	}
	if _, err := os.Lstat(path); err == nil {
		return backup.Manifest{}, &cli.Failure{Code: cli.ExitFailed, What: path + " already exists", Why: "a backup never overwrites a file", Next: "choose another file name"}
	}
	var m backup.Manifest
	err = durable.Write(path, 0o600, func(f *os.File) (err error) {
		if err = c.Backup(ctx, f); err != nil {
			return err
		}
		if _, err = f.Seek(0, io.SeekStart); err == nil {
			m, _, err = recovery.Inspect(f, nil)
		}
		return err
	})
	return m, err
}

func (a *app) backupVerify() *cobra.Command {
	cmd := &cobra.Command{
		Use: "verify FILE", Short: "Check a backup file without a cluster", Args: cobra.ExactArgs(1),
		Long: "Reads the whole file and verifies its checksums. With --key, it also decrypts the file, rebuilds the state and\n" +
			"checks that the ledger balances. Before an upgrade, run this command with the new binary.",
	}
	key := cmd.Flags().String("key", "", "the cluster's key: the file pki/cluster.key of any node")
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		var keys [][]byte
		if *key != "" {
			var err error
			if keys, err = datadir.ReadKeys(*key); err != nil {
				return err
			}
		}
		f, err := os.Open(args[0])
		if err != nil {
			return err
		}
		defer f.Close()
		m, _, err := recovery.Inspect(f, keys)
		if errors.Is(err, format.ErrMismatch) {
			return err
		}
		if err != nil {
			return &cli.Failure{Code: cli.ExitFailed, What: args[0] + " cannot be restored", Why: err.Error(), Next: "create a new backup with tandem cluster backup create, or use an older file"}
		}
		if m.Inconsistent != "" {
			return &cli.Failure{
				Code: cli.ExitFailed, What: args[0] + " can be restored, but its state is inconsistent", Why: m.Inconsistent,
				Next: "tandem help backup",
			}
		}
		return a.showManifest(m)
	}
	return cmd
}

func (a *app) showManifest(m backup.Manifest) error {
	type M = backup.Manifest
	if a.Flags.Quiet {
		return nil
	}
	columns := []render.Column[M]{
		cli.Col("CLUSTER", func(m M) any { return m.ClusterID }),
		cli.Col("GENERATION", func(m M) any { return m.Generation }),
		cli.Col("INDEX", func(m M) any { return m.Index }),
		cli.Col("LOG TIME", func(m M) any { return m.At.Format(time.RFC3339) }),
		cli.Col("TAKEN", func(m M) any { return m.Taken.Format(time.RFC3339) + " by " + m.Node }),
		cli.Col("STATE", func(m M) any { return fmt.Sprintf("%d bytes", m.State) }),
		cli.Col("CDRS", func(m M) any { return m.CDRs }),
		cli.Col("TRANSFERS", func(m M) any { return m.Transfers }),
		cli.Col("SHA-256", func(m M) any { return m.SHA256 }),
	}
	if m.Missing > 0 {
		columns = append(columns, cli.Col("MISSING", func(m M) any {
			return fmt.Sprintf("%s missing on node %s: create another backup with the --addr of another node", cli.Count(m.Missing, "record"), m.Node)
		}))
	}
	if m.Inconsistent != "" {
		columns = append(columns, cli.Col("INCONSISTENT", func(m M) any { return m.Inconsistent + " (see tandem help backup)" }))
	}
	return render.Object(a.Printer(), m, columns)
}

func (a *app) backupRestore() *cobra.Command {
	cmd := &cobra.Command{
		Use: "restore FILE|DIRECTORY|URL", Short: "Restore a cluster from a backup, starting with this machine", Args: cobra.ExactArgs(1),
		Long: "Restores the backup into the empty data directory of one node that tandem init has created. The other nodes join\n" +
			"it with empty data directories. While the original cluster answers or writes the backup, add --replace or --copy.\n" +
			"Changes made after the backup are lost. If you still have an old data directory, pass it as --survivor. The\n" +
			"command then lists the lost payments and changes, so that you can repeat them.\n" + bucketHelp,
		Example: "  mv /var/lib/tandem/{raft,cdr,outbox.db} /var/lib/tandem.old/\n" +
			"  tandem cluster backup restore monday.backup --survivor /var/lib/tandem.old\n" +
			"  tandem cluster backup restore https://s3.example.com/backups --at 2027-01-15T09:30:00Z",
	}
	survivors := survivorFlag(cmd)
	flags, original := newSourceFlags(cmd).withMoment(cmd), originalFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c, from, err := flags.open(a, args[0])
		if err != nil {
			return fmt.Errorf("nothing restored: %w", err)
		}
		from.Original = original()
		r, err := recovery.Restore(cmd.Context(), c, from, *survivors, a.logger(c.Log))
		if err != nil {
			return unrecovered("nothing restored", c, err)
		}
		return a.showRecovered(flags.config, r)
	}
	return cmd
}

func (a *app) recoverCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "recover", Short: "Rebuild the cluster from this node after a majority of the nodes is permanently lost", Args: cobra.NoArgs,
		Long: "Rebuilds the cluster from the data of one surviving node. Choose the node with the longest log.\n" +
			"Old nodes that return stand down when they meet it. Changes that only those nodes had stored are lost. If you still\n" +
			"have the data directory of a lost node, pass it as --survivor to list the lost payments, so that you can book them again.",
	}
	survivors := survivorFlag(cmd)
	original := originalFlags(cmd)
	var unchecked bool
	uncheckedFlag(cmd, &unchecked)
	skip := cmd.Flags().StringArray("skip", nil, "leave out the command at this `position` of the log, such as 5120:2; see tandem help internal-errors")
	file := cmd.Flags().String("config", defaultConfig, "the node's configuration file")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		c, err := config.Load(*file)
		if err != nil {
			return fmt.Errorf("nothing recovered: %w", err)
		}
		if !a.Flags.Yes {
			return cli.Refused("recover from "+c.Node.Name, "recovery loses every change that this node has not stored.\n"+
				"If you can start a majority of the voters again, do that instead and nothing is lost.\n"+
				"If the other nodes are only cut off, both sides can spend the same money until they reach each other.")
		}
		r, err := recovery.Recover(cmd.Context(), c, recovery.Plan{Survivors: *survivors, Skip: *skip, Unchecked: unchecked, Original: original()}, a.logger(c.Log))
		if err != nil {
			return unrecovered("nothing recovered", c, err)
		}
		return a.showRecovered(*file, r)
	}
	return cmd
}

func survivorFlag(cmd *cobra.Command) *[]string {
	return cmd.Flags().StringSlice("survivor", nil, "data directory of a stopped node of the old cluster; can be repeated")
}

// originalFlags adds the flags that say whether the original cluster is replaced or copied. The result reads them.
func originalFlags(cmd *cobra.Command) func() recovery.Original {
	replace := cmd.Flags().Bool("replace", false, "go on although the original cluster is running; its nodes stand down when they meet the new cluster")
	keep := cmd.Flags().Bool("copy", false, "make a copy that never disturbs the original: its addresses, backup, sinks, mail, alarms and registrations are off")
	cmd.MarkFlagsMutuallyExclusive("replace", "copy")
	return func() recovery.Original {
		switch {
		case *replace:
			return recovery.Replaced
		case *keep:
			return recovery.Kept
		}
		return recovery.Gone
	}
}

// unrecovered returns the error to show when restoring or recovering a cluster has failed, with advice on what to do.
func unrecovered(what string, c config.Config, err error) error {
	f := &cli.Failure{Code: cli.ExitFailed, What: what + " into " + c.Node.DataDir, Why: err.Error()}
	switch {
	case errors.Is(err, open.ErrInUse):
		f.Next = "stop the node first"
	case errors.Is(err, recovery.ErrOriginalRuns):
		f.Next = "stop all its nodes, or add --replace to succeed it, or --copy to leave it in service; after a restore on one node, the others only need to start"
	case errors.Is(err, recovery.ErrSkip), recovery.Panicked(err):
		f.Next = "find the command with tandem cluster log, and pass its position as --skip: tandem help internal-errors"
	case errors.Is(err, recovery.ErrDataThere):
		f.Next = "move everything except pki/, cluster.json and the configuration file out of the data directory; existing data is never overwritten"
	case errors.Is(err, recovery.ErrOutbox):
		f.Next = "move that file away to continue without it; its calls are then charged up to the time when they were last reported alive"
	case errors.Is(err, recovery.ErrNoSurvivor):
		f.Next = "give the data directory of a stopped node (it contains raft/), or restore without --survivor"
	default:
		f.Next = backupAdvice(err)
	}
	return f
}

// showRecovered prints the initial state of the recovered cluster and the next steps.
func (a *app) showRecovered(file string, r recovery.Recovered) error {
	p := a.Printer()
	type R = recovery.Recovered
	if a.showDoubts(r); a.Flags.Quiet {
		return nil
	}
	err := render.Object(p, r, []render.Column[R]{
		cli.Col("GENERATION", func(r R) any { return r.Generation }),
		cli.Col("BRANCH", func(r R) any { return r.Branch }),
		cli.Col("INDEX", func(r R) any { return r.Index }),
		cli.Col("LOG TIME", func(r R) any { return r.At.Format(time.RFC3339) }),
		cli.Col("REPORTS APPLIED", func(r R) any { return fmt.Sprintf("%d from outboxes, such as hang-ups", r.Reports) }),
		cli.Col("CALLS ENDED", func(r R) any {
			return fmt.Sprintf("%d without a stored hang-up, charged up to the time when they were last reported alive", r.Ended)
		}),
		cli.Col("CDRS MISSING", func(r R) any { return spans(r) }),
		cli.Col("NEXT INVOICES", func(r R) any { return r.Numbers }),
	})
	if err != nil {
		return err
	}
	for _, cdr := range r.Charged {
		if err := a.Say("  call %x  account %s  %v  charged %s %s\n", cdr.Call, cdr.Account, cdr.Duration, cdr.Fee, cdr.Currency); err != nil {
			return err
		}
	}
	for _, l := range r.Lost {
		if err := a.Say("  lost %s  %s  %s -> %s  %s %s  %s\n", l.At.Format(time.RFC3339), l.Kind, l.Debit, l.Credit, l.Amount, l.Currency, l.Memo); err != nil {
			return err
		}
	}
	for _, c := range r.Changes {
		if err := a.Say("  undone %s  %s %s  by %s\n", c.At.Format(time.RFC3339), c.Action, c.About, c.By); err != nil {
			return err
		}
	}
	if err := a.Say("What may have been lost:\n* %s\n", strings.Join(r.Warnings, "\n* ")); err != nil {
		return err
	}
	return a.Say("next: tandem serve --config %s\n"+
		"start each other node with a data_dir that contains only pki/ and %s\n", file, datadir.FileCluster)
}

// showDoubts warns that the restored balances may be wrong. It does so even with --quiet.
func (a *app) showDoubts(r recovery.Recovered) {
	for _, doubt := range r.Doubts {
		fmt.Fprintln(a.ErrOut, "warning:", doubt)
	}
}

func spans(r recovery.Recovered) any {
	var parts []string
	for _, s := range r.Missing {
		parts = append(parts, fmt.Sprintf("%d-%d", s.First, s.Last))
	}
	return strings.Join(parts, ", ")
}

func (a *app) logCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "log", Short: "List the commands in the log of a stopped node", Args: cobra.NoArgs,
		Example: "  tandem cluster log --from 5120 --entries 1",
	}
	file := cmd.Flags().String("config", defaultConfig, "the node's configuration file")
	from := cmd.Flags().Uint64("from", 0, "`index` of the first log entry to list (default: list the newest entries)")
	count := cmd.Flags().Uint64("entries", 100, "`number` of log entries to list")
	cmd.RunE = func(*cobra.Command, []string) error {
		c, err := config.Load(*file)
		if err != nil {
			return err
		}
		commands, err := recovery.ReadLog(c.Node.DataDir, *from, *count)
		if errors.Is(err, format.ErrMismatch) {
			return err
		}
		if err != nil {
			return &cli.Failure{Code: cli.ExitFailed, What: "cannot read the log in " + c.Node.DataDir, Why: err.Error(), Next: "stop the node first, and check data_dir in " + *file}
		}
		type C = recovery.LoggedCommand
		return render.List(a.Printer(), commands, []render.Column[C]{
			cli.Col("POSITION", func(c C) any { return c.Position }),
			cli.Col("LOG TIME", func(c C) any { return c.At.Format(time.RFC3339) }),
			cli.Col("NODE", func(c C) any { return c.Node }),
			cli.Col("COMMAND", func(c C) any { return c.Command }),
			cli.Col("SKIPPED", func(c C) any { return c.Skipped }),
		})
	}
	return cmd
}
