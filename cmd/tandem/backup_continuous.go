package main

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tandem/cluster/format"
	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/node/client"
	"tandem/node/data/backup"
	"tandem/node/data/bucket"
	"tandem/node/data/recovery"
	"tandem/node/host/config"
	"tandem/node/host/outbound"
)

const bucketHelp = "For a bucket, set the environment variables AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and, if needed, AWS_REGION\n" +
	"and AWS_SESSION_TOKEN."

// sourceFlags holds the flags of the commands that read a backup without a cluster.
type sourceFlags struct {
	config, at, timeline string
	unchecked            bool
}

func newSourceFlags(cmd *cobra.Command) *sourceFlags {
	f := new(sourceFlags)
	cmd.Flags().StringVar(&f.config, "config", defaultConfig, "the node's configuration file")
	return f
}

func (f *sourceFlags) withMoment(cmd *cobra.Command) *sourceFlags {
	cmd.Flags().StringVar(&f.at, "at", "", "the `time` to return to, such as 2027-01-15T09:30:00Z (default: the newest moment)")
	cmd.Flags().StringVar(&f.timeline, "timeline", "", "the timeline to use, as tandem cluster backup list shows it (default: the one that has succeeded all others)")
	uncheckedFlag(cmd, &f.unchecked)
	return f
}

func uncheckedFlag(cmd *cobra.Command, to *bool) {
	cmd.Flags().BoolVar(to, "accept-differences", false, "go on although this binary replays the log to other amounts or times than the cluster had")
}

// open returns the node's configuration, and the backup in a file, directory or bucket.
func (f *sourceFlags) open(a *app, place string) (c config.Config, from recovery.Source, err error) {
	if from.Timeline, from.Unchecked = f.timeline, f.unchecked; f.at != "" {
		if from.At, err = time.Parse(time.RFC3339, f.at); err != nil || from.At.IsZero() {
			return c, from, fmt.Errorf("--at %q is not a time with a zone, such as 2027-01-15T09:30:00Z", f.at)
		}
	}
	switch info, err := os.Stat(place); {
	case strings.Contains(place, "://"):
		b := bucket.Bucket{
			URL: place, Region: a.Env("AWS_REGION"), AccessKey: a.Env("AWS_ACCESS_KEY_ID"), SecretKey: a.Env("AWS_SECRET_ACCESS_KEY"),
			SessionToken: a.Env("AWS_SESSION_TOKEN"), Transport: outbound.Transport(outbound.Config{Policy: outbound.Any, Proxy: true, Idle: 2}),
		}
		if from.Storage = b; b.AccessKey == "" || b.SecretKey == "" {
			return c, from, errors.New("the bucket needs credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
		}
	case err != nil:
		return c, from, err
	case info.IsDir():
		from.Storage = backup.Directory(place)
	case f.at != "" || f.timeline != "":
		return c, from, errors.New("a backup file holds only one moment: leave out --at and --timeline")
	default:
		from.File = place
	}
	c, err = config.Load(f.config)
	return c, from, err
}

// backupAdvice returns the next step after a backup could not be read.
func backupAdvice(err error) string {
	broken, breaks := errors.AsType[*backup.Break](err)
	switch d, differs := errors.AsType[*recovery.Difference](err); {
	case errors.Is(err, format.ErrUnreleased):
		return cli.ExportOldData
	case errors.Is(err, backup.ErrUnavailable):
		return "check the storage's address, credentials and connection, and try again; the backup itself may be intact"
	case errors.As(err, new(*recovery.Ambiguity)):
		return "find out which cluster is the real one, and choose it with --timeline"
	case breaks && !errors.Is(err, backup.ErrForeign):
		return "put the object back from another copy of the storage, or give up the later changes with --at " +
			broken.Reached.Std().Format(time.RFC3339Nano)
	case errors.Is(err, backup.ErrGap):
		return "put the snapshot back from another copy of the storage, or choose another timeline with --timeline"
	case differs && d.Before.IsZero():
		return "use the version of Tandem that the cluster ran, or add --accept-differences"
	case differs:
		return "use the version of Tandem that the cluster ran, or stop before the difference with --at " +
			d.Before.Format(time.RFC3339Nano) + ", or add --accept-differences"
	case errors.Is(err, recovery.ErrNoMoment):
		return "find a restorable time with tandem cluster backup list"
	case errors.Is(err, backup.ErrForeign):
		return "use the pki/ and cluster.json of the backup's cluster; append keys from cluster/retired to pki/cluster.key"
	case errors.Is(err, backup.ErrDamaged):
		return "use another backup file, or an earlier time with --at"
	}
	return "tandem help restore"
}

func (a *app) backupList() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list DIRECTORY|URL", Short: "List the periods that a continuous backup can restore", Args: cobra.ExactArgs(1),
		Long: "Lists the periods in which each moment can be restored. It needs no running cluster. It also reads the newest snapshot\n" +
			"and its log, and fails if they do not lead to the newest stored moment.\n" + bucketHelp,
		Example: "  tandem cluster backup list https://s3.example.com/backups",
	}
	flags := newSourceFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c, from, err := flags.open(a, args[0])
		if err != nil {
			return err
		}
		if from.Storage == nil {
			return fmt.Errorf("%s is a file: use tandem cluster backup verify", args[0])
		}
		tracks, failed := recovery.Survey(cmd.Context(), c, from.Storage, a.logger(c.Log))
		if len(tracks) > 0 || failed == nil {
			err = a.showPeriods(tracks)
		}
		if failed != nil {
			return &cli.Failure{Code: cli.ExitFailed, What: "the newest moment cannot be restored", Why: failed.Error(), Next: backupAdvice(failed)}
		}
		return err
	}
	return cmd
}

func (a *app) showPeriods(tracks []backup.Track) error {
	type period struct {
		From     string `json:"from"`
		To       string `json:"to"`
		Branch   string `json:"branch,omitempty"`
		Timeline string `json:"timeline"`
	}
	branches := map[backup.Timeline]string{}
	for _, t := range tracks {
		if t.Branch != 0 {
			branches[t.Timeline] = t.Branch.String()
		}
	}
	var rows []period
	for _, p := range backup.PeriodsOf(tracks) {
		rows = append(rows, period{p.From.Std().Format(time.RFC3339Nano), p.To.Std().Format(time.RFC3339Nano), branches[p.Timeline], p.Timeline.String()})
	}
	return render.List(a.Printer(), rows, []render.Column[period]{
		cli.Col("FROM", func(p period) any { return p.From }),
		cli.Col("TO", func(p period) any { return p.To }),
		cli.Col("BRANCH", func(p period) any { return p.Branch }),
		cli.Col("TIMELINE", func(p period) any { return p.Timeline }),
	})
}

func (a *app) backupRehearse() *cobra.Command {
	cmd := &cobra.Command{
		Use: "rehearse FILE|DIRECTORY|URL", Short: "Test a restore in memory, without changing anything", Args: cobra.ExactArgs(1),
		Long: "Decrypts the backup, replays its log and checks that the ledger balances. Run it with the copy of the keys that you\n" +
			"keep off the nodes. It also downloads and checks the whole sealed history.\n" + bucketHelp,
		Example: "  tandem cluster backup rehearse https://s3.example.com/backups",
	}
	flags := newSourceFlags(cmd).withMoment(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c, from, err := flags.open(a, args[0])
		if err != nil {
			return err
		}
		state, r, err := recovery.Rehearse(cmd.Context(), c, from, a.logger(c.Log))
		if err == nil {
			err = state.Check()
		}
		if err != nil {
			return &cli.Failure{Code: cli.ExitFailed, What: "the rehearsal has failed", Why: err.Error(), Next: backupAdvice(err)}
		}
		a.showDoubts(r)
		m := r.Manifest
		m.Index, m.At, m.CDRs, m.Transfers = state.Index(), state.At().Std(), state.Counts().CDRs, state.Counts().Transfers
		return a.showManifest(m)
	}
	return cmd
}

// backupSummary describes the continuous backup in one line.
func backupSummary(b client.BackupStatus) string {
	switch {
	case !b.Restorable.IsZero():
		return fmt.Sprintf("the newest restorable moment is %v old", time.Duration(b.Age)*time.Second)
	case b.Active:
		return "no restorable moment yet"
	}
	return "no continuous backup: tandem help backup"
}
