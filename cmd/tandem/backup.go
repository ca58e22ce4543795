package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/cli"
	"tandem/cmd/tandem/render"
	"tandem/node"
	"tandem/node/data/backup"
	"tandem/node/data/recovery"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
)

func (a clusterCommands) backupCommand() *cobra.Command {
	return cli.Group("backup", "Back the cluster up, and begin it anew from a backup", a.backupCreate(), a.backupVerify(), a.backupRestore())
}

func (a clusterCommands) backupCreate() *cobra.Command {
	cmd := &cobra.Command{
		Use: "create FILE", Short: "Write the cluster's state and records to a file", Args: cobra.ExactArgs(1),
		Long: "Writes the state as of everything that was acknowledged before, and all records and transfers up to there. The file\n" +
			"is encrypted with the cluster's key, and the command fails unless the node can restore it. Without that key it is\n" +
			"worth nothing: keep the directory \"cluster\" of tandem init, and what tandem cluster rotate has put there.",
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

func (a clusterCommands) createBackup(ctx context.Context, path string) (backup.Manifest, error) {
	c, err := a.Client()
	if err != nil {
		return backup.Manifest{}, err
	}
	if _, err := os.Lstat(path); err == nil {
		return backup.Manifest{}, &cli.Failure{Code: cli.ExitFailed, What: path + " is there already", Why: "a backup never replaces another one", Next: "another name"}
	}
	f, err := os.CreateTemp(filepath.Dir(path), ".backup-*")
	if err != nil {
		return backup.Manifest{}, err
	}
	defer os.Remove(f.Name()) // gone by then, unless something failed
	err = errors.Join(c.Backup(ctx, f), f.Sync())
	var m backup.Manifest
	if err == nil {
		if _, err = f.Seek(0, 0); err == nil {
			m, _, err = recovery.Inspect(f, nil)
		}
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return m, err
	}
	return m, os.Rename(f.Name(), path)
}

func (a clusterCommands) backupVerify() *cobra.Command {
	cmd := &cobra.Command{
		Use: "verify FILE", Short: "Check a backup, without a cluster", Args: cobra.ExactArgs(1),
		Long: "Reads the whole file and checks every checksum. With --key, the file pki/cluster.key of a node, it decrypts it, rebuilds\n" +
			"the state and adds up its ledger.",
	}
	key := cmd.Flags().String("key", "", "the cluster's key")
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
		if err != nil {
			return &cli.Failure{Code: cli.ExitFailed, What: args[0] + " cannot be restored", Why: err.Error(), Next: "tandem backup create, or an older file"}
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

func (a clusterCommands) showManifest(m backup.Manifest) error {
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
			return fmt.Sprintf("%s that %s did not have: make another backup, with --addr of another node", cli.Count(m.Missing, "record"), m.Node)
		}))
	}
	if m.Inconsistent != "" {
		columns = append(columns, cli.Col("INCONSISTENT", func(m M) any { return m.Inconsistent + " (see tandem help backup)" }))
	}
	return render.Object(a.Printer(), m, columns)
}

func (a clusterCommands) backupRestore() *cobra.Command {
	cmd := &cobra.Command{
		Use: "restore FILE", Short: "Begin the cluster anew from a backup, on this machine", Args: cobra.ExactArgs(1),
		Long: "Makes a new generation of the cluster in the empty data directory of one node, which tandem init has made. Start that\n" +
			"node, then the others with empty data directories too; nodes of the old generation are refused. Whatever was\n" +
			"acknowledged after the backup is lost. With --survivor, an old data directory that was moved away or copied from\n" +
			"another machine, it lists the payments among that, to be made again.",
		Example: "  mv /var/lib/tandem/{raft,cdr,outbox.db} /var/lib/tandem.old/\n" +
			"  tandem backup restore monday.backup --survivor /var/lib/tandem.old",
	}
	survivors := survivorFlag(cmd)
	file := cmd.Flags().String("config", "/etc/tandem/tandem.toml", "configuration file of the node")
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		c, err := config.Load(*file)
		if err != nil {
			return fmt.Errorf("nothing restored: %w", err)
		}
		f, err := os.Open(args[0])
		if err != nil {
			return err
		}
		defer f.Close()
		r, err := recovery.Restore(c, f, *survivors, a.logger(c.Log))
		if err != nil {
			return unrecovered("nothing restored", c, err)
		}
		return a.showRecovered(*file, r)
	}
	return cmd
}

func (a clusterCommands) recoverCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "recover", Short: "Begin the cluster anew from this node, when the majority is lost for good", Args: cobra.NoArgs,
		Long: "Makes a new generation of the cluster from the data directory of the one node that has survived: the others must never\n" +
			"come back with theirs. Take the node whose log is the longest. What only the lost nodes knew is lost; with --survivor, a\n" +
			"data directory that is left of one of them, the payments among that are listed, to be made again.",
	}
	survivors := survivorFlag(cmd)
	file := cmd.Flags().String("config", "/etc/tandem/tandem.toml", "configuration file of the node")
	cmd.RunE = func(*cobra.Command, []string) error {
		c, err := config.Load(*file)
		if err != nil {
			return fmt.Errorf("nothing recovered: %w", err)
		}
		if !a.Flags.Yes {
			return cli.Refused("recover from "+c.Node.Name, "as long as a majority can be started again, nothing has to be lost:\n"+
				"start it instead; recovering takes this node's word for everything")
		}
		r, err := recovery.Recover(c, *survivors, a.logger(c.Log))
		if err != nil {
			return unrecovered("nothing recovered", c, err)
		}
		return a.showRecovered(*file, r)
	}
	return cmd
}

func survivorFlag(cmd *cobra.Command) *[]string {
	return cmd.Flags().StringSlice("survivor", nil, "data directory of the lost cluster, of a node that has stopped; may be repeated")
}

// unrecovered explains why a new generation was not begun.
func unrecovered(what string, c config.Config, err error) error {
	f := &cli.Failure{Code: cli.ExitFailed, What: what + " into " + c.Node.DataDir, Why: err.Error()}
	switch {
	case errors.Is(err, node.ErrInUse):
		f.Next = "stop the node first"
	case errors.Is(err, recovery.ErrDataThere):
		f.Next = "move the data away, all but pki/ and cluster.json: it is not overwritten"
	case errors.Is(err, recovery.ErrNoSurvivor):
		f.Next = "name the data directory of a node that has stopped, with raft/ in it, or restore without --survivor"
	case errors.Is(err, backup.ErrForeign):
		f.Next = "tandem backup verify FILE --key pki/cluster.key; restore it with the pki/ and cluster.json of its own cluster"
	default:
		f.Next = "tandem backup verify FILE"
	}
	return f
}

// showRecovered says what the new generation begins with and what to do next.
func (a clusterCommands) showRecovered(file string, r recovery.Recovered) error {
	p := a.Printer()
	type R = recovery.Recovered
	if a.Flags.Quiet {
		return nil
	}
	err := render.Object(p, r, []render.Column[R]{
		cli.Col("GENERATION", func(r R) any { return r.Generation }),
		cli.Col("INDEX", func(r R) any { return r.Index }),
		cli.Col("LOG TIME", func(r R) any { return r.At.Format(time.RFC3339) }),
		cli.Col("CALLS ENDED", func(r R) any { return fmt.Sprintf("%d, charged to their last proof of life", r.Ended) }),
		cli.Col("RECORDS MISSING", func(r R) any { return spans(r) }),
		cli.Col("LOST", func(R) any { return "whatever was acknowledged behind that index: payments, changes, calls" }),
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
	return a.Say("next: tandem serve --config %s\n"+
		"when it runs, start each other node with a data_dir that is empty but for pki/ and %s\n", file, datadir.FileCluster)
}

func spans(r recovery.Recovered) any {
	var parts []string
	for _, s := range r.Missing {
		parts = append(parts, fmt.Sprintf("%d-%d", s.First, s.Last))
	}
	return strings.Join(parts, ", ")
}
