package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/node/api"
	"tandem/node/client"
	"tandem/node/data/export"
	"tandem/node/data/recovery"
	"tandem/node/data/secrets"
	"tandem/node/host/charset"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
	"tandem/node/host/durable"
)

func (a *app) clusterExport() *cobra.Command {
	cmd := &cobra.Command{
		Use: "export FILE", Short: "Write all data to a ZIP file in open formats", Args: cobra.ExactArgs(1),
		Long: "Writes all objects, rates, balances, payments, invoices, cards, users, sounds, CDRs and the audit trail, as of one moment.\n" +
			"The file holds JSON Lines and Parquet files, which \"tandem help export-files\" describes. Passwords and keys are\n" +
			"encrypted with your passphrase. Everything else is readable, so protect the file.",
		Example: "  tandem cluster export tandem.zip --passphrase-file passphrase.txt",
	}
	file := cmd.Flags().String("passphrase-file", "", "`file` with the passphrase that encrypts the secrets, of at least 12 characters (required)")
	cmd.RunE = a.LongAPI(func(ctx context.Context, c *client.Client, args []string) error {
		passphrase, err := readPassphrase(*file)
		if err != nil {
			return err
		}
		if utf8.RuneCountInString(passphrase) < export.MinPassphrase {
			return &cli.Failure{
				Code: cli.ExitUsage, What: "nothing exported", Why: fmt.Sprintf("--passphrase-file must name a file with at least %d characters", export.MinPassphrase),
				Next: "create one: (umask 077; head -c 24 /dev/urandom | base64 > passphrase.txt)",
			}
		}
		if _, err := os.Lstat(args[0]); err == nil {
			return &cli.Failure{Code: cli.ExitFailed, What: args[0] + " already exists", Why: "an export never overwrites a file", Next: "choose another file name"}
		}
		c = c.Watched(client.Watcher{Timeout: a.Flags.Timeout, Progress: func(done, total uint64) { a.ProgressBar("exporting", done, total) }})
		var m export.Manifest
		err = durable.Write(args[0], 0o600, func(f *os.File) (err error) {
			if err = c.Export(ctx, f, passphrase); err == nil {
				m, err = a.verifyExport(ctx, f.Name())
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("nothing exported: %w", err)
		}
		if err := a.tryImport(ctx, args[0], passphrase); err != nil {
			return &cli.Failure{
				Code: cli.ExitFailed, What: args[0] + " was written, but could not be verified for an import", Why: err.Error(),
				Next: "keep the source cluster, check its open alarms, and export again",
			}
		}
		return a.showExport(m)
	})
	return cmd
}

// readPassphrase returns the content of a file without its last line break. Without a file, it returns "".
func readPassphrase(file string) (string, error) {
	if file == "" {
		return "", nil
	}
	text, err := os.ReadFile(file)
	if err == nil {
		text, err = charset.Text(text)
	}
	if err != nil {
		return "", fmt.Errorf("read the passphrase: %w", err)
	}
	return strings.TrimRight(string(text), "\r\n"), nil
}

// openExport opens an export whose reading is shown as a progress bar.
func (a *app) openExport(name, task string) (*export.Files, error) {
	files, err := export.Open(name)
	if err != nil {
		return nil, err
	}
	var shown time.Time
	files.Progress = func(done, total uint64) {
		if time.Since(shown) > time.Second/4 {
			shown = time.Now()
			a.ProgressBar(task, done, total)
		}
	}
	return files, nil
}

func (a *app) verifyExport(ctx context.Context, name string) (export.Manifest, error) {
	files, err := a.openExport(name, "verifying")
	if err != nil {
		return export.Manifest{}, err
	}
	defer files.Close()
	return files.Manifest, files.Verify(ctx)
}

// tryImport makes the checks of an import, and discards the result.
func (a *app) tryImport(ctx context.Context, name, passphrase string) error {
	files, err := a.openExport(name, "checking")
	if err != nil {
		return err
	}
	defer files.Close()
	to := export.Target{Passphrase: passphrase}
	if to.Vault, err = secrets.NewVault([][]byte{[]byte(rand.Text())}); err == nil {
		_, err = export.Read(ctx, files, to)
	}
	return err
}

func (a *app) showExport(m export.Manifest) error {
	for _, warning := range m.Warnings {
		fmt.Fprintln(a.ErrOut, "warning:", warning)
	}
	if a.Flags.Quiet {
		return nil
	}
	type M = export.Manifest
	return render.Object(a.Printer(), m, []render.Column[M]{
		cli.Col("CLUSTER", func(m M) any { return m.Source.Cluster }),
		cli.Col("LOG TIME", func(m M) any { return m.At.Format(time.RFC3339) }),
		cli.Col("ACCOUNTS", func(m M) any { return m.Rows("accounts.") }),
		cli.Col("RATES", func(m M) any { return m.Rows("rates.") }),
		cli.Col("CDRS", func(m M) any { return m.Rows("history/cdrs") }),
		cli.Col("TRANSFERS", func(m M) any { return m.Rows("history/transfers") }),
		cli.Col("CALLS IN PROGRESS", func(m M) any { return fmt.Sprintf("%d, whose charges are not included", m.Calls) }),
	})
}

func (a *app) clusterImport() *cobra.Command {
	cmd := &cobra.Command{
		Use: "import FILE|DIRECTORY", Short: "Start a new cluster from an export, or from another system's data", Args: cobra.ExactArgs(1),
		Long: "Imports an export into the empty data directory of one node that tandem init has created. The other nodes join it\n" +
			"with empty data directories. The command checks all files first, and writes nothing if one is invalid. It also reads\n" +
			"accounts, sold cards and open invoices that you have written yourself; see \"tandem help export\".",
		Example: "  tandem cluster import tandem.zip --passphrase-file passphrase.txt --successor",
	}
	file := cmd.Flags().String("config", defaultConfig, "the node's configuration file")
	secret := cmd.Flags().String("passphrase-file", "", "`file` with the passphrase of the export")
	successor := cmd.Flags().Bool("successor", false, "the new cluster takes over from the source, which you have stopped")
	keep := cmd.Flags().Bool("copy", false, "make a copy that never disturbs the source: its addresses, backup, sinks, mail, alarms and registrations are off")
	cmd.MarkFlagsMutuallyExclusive("successor", "copy")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		how := recovery.Importing{Now: time.Now(), Zone: api.ZoneOffsets}
		if *keep {
			how.Original = recovery.Kept
		} else if !*successor {
			return &cli.Failure{
				Code: cli.ExitUsage, What: "nothing imported", Why: "two clusters with the same data would both send invoices, and both spend the same balances",
				Next: "add --successor if the new cluster replaces the source, or --copy if the source stays in service",
			}
		}
		c, err := config.Load(*file)
		if err == nil {
			how.Passphrase, err = readPassphrase(*secret)
		}
		if err != nil {
			return fmt.Errorf("nothing imported: %w", err)
		}
		defer a.BeginProgress()()
		files, err := a.openExport(args[0], "importing")
		if err != nil {
			return unimported(c, err)
		}
		defer files.Close()
		r, err := recovery.Import(cmd.Context(), c, files, how, a.logger(c.Log))
		if err != nil {
			return unimported(c, err)
		}
		return a.showImported(*file, r)
	}
	return cmd
}

// unimported returns the error to show when an import has failed, with advice on what to do.
func unimported(c config.Config, err error) error {
	f := &cli.Failure{Code: cli.ExitFailed, What: "nothing imported into " + c.Node.DataDir, Why: err.Error()}
	switch {
	case errors.Is(err, export.ErrPassphrase):
		f.Next = "pass the file that you used for the export as --passphrase-file"
	case errors.Is(err, export.ErrDamaged):
		f.Next = "copy the export again, or write a new one with tandem cluster export"
	case errors.Is(err, recovery.ErrOriginalRuns):
		f.Next = "stop all its nodes, or use --copy; after an import on one node, the others only need to start"
	case errors.Is(err, recovery.ErrDataThere):
		return unrecovered("nothing imported", c, err)
	default:
		f.Next = "correct the cause and repeat the command; see tandem help export"
	}
	return f
}

func (a *app) showImported(file string, r recovery.Recovered) error {
	if a.Flags.Quiet {
		return nil
	}
	type R = recovery.Recovered
	err := render.Object(a.Printer(), r, []render.Column[R]{
		cli.Col("GENERATION", func(r R) any { return r.Generation }),
		cli.Col("BRANCH", func(r R) any { return r.Branch }),
		cli.Col("LOG TIME", func(r R) any { return r.At.Format(time.RFC3339) }),
		cli.Col("ACCOUNTS", func(r R) any { return r.Imported.Accounts }),
		cli.Col("RATES", func(r R) any { return r.Imported.Rates }),
		cli.Col("NEXT INVOICES", func(r R) any { return r.Numbers }),
	})
	if err != nil {
		return err
	}
	return a.Say("* %s\nnext: tandem serve --config %s\nstart each other node with a data_dir that contains only pki/ and %s\n",
		strings.Join(r.Warnings, "\n* "), file, datadir.FileCluster)
}
