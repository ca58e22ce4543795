package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tandem/billing"
	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/migrate"
	"tandem/cmd/tandem/internal/render"
	"tandem/fsm/core"
	"tandem/node/client"
)

func (a *app) migrateCommand() *cobra.Command {
	return cli.Group("migrate", "Import a VOS3000 database and move its customers", a.migrateImport(), a.migrateMove())
}

// withDatabase adds the flag --from to a command, and runs the command with connections to that database and the API.
func (a *app) withDatabase(cmd *cobra.Command, do func(context.Context, *migrate.Database, *client.Client, []string) error) {
	from := cmd.Flags().String("from", "", "the database, as USER@tcp(HOST:3306)/DATABASE; put its password in the environment variable MYSQL_PWD")
	cmd.RunE = a.LongAPI(func(ctx context.Context, c *client.Client, args []string) error {
		if *from == "" {
			return cli.BadUsage("no database given: add --from 'USER@tcp(HOST:3306)/DATABASE'")
		}
		d, err := migrate.Open(ctx, *from, a.Env("MYSQL_PWD"))
		if err != nil {
			return err
		}
		defer d.Close()
		return do(ctx, d, c, args)
	})
}

func (a *app) migrateImport() *cobra.Command {
	cmd := &cobra.Command{
		Use: "import DIRECTORY", Args: cobra.ExactArgs(1), Short: "Translate a VOS3000 database to files, and price its CDRs again",
		Long: "Writes files for \"tandem apply\" into a new directory. It changes neither the database nor the cluster.\n" +
			"The exit code is 5 if objects are disabled or amounts differ. See tandem help migration.",
		Example: "  tandem migrate import vos --from 'reader@tcp(127.0.0.1:3306)/vos3000' --currency USD",
	}
	var o migrate.Options
	cmd.Flags().StringVar(&o.Currency, "currency", "", "the currency of all amounts in the database, such as USD")
	cmd.Flags().StringArrayVar(&o.Accept, "accept", nil, "a finding that shall not disable its objects, as TABLE.COLUMN or TABLE.COLUMN=VALUE; can be repeated")
	cmd.Flags().StringArrayVar(&o.PhoneSources, "accept-weak-password", nil, "a phone that may keep a weak password, with its fixed source addresses, as PHONE=IP[,IP]; can be repeated")
	cmd.Flags().StringSliceVar(&o.Allow, "allow-list", nil, "the number groups and gateway groups that gateways and phones use as allow lists")
	cmd.Flags().StringSliceVar(&o.Deny, "deny-list", nil, "the number groups and gateway groups that gateways and phones use as deny lists")
	cmd.Flags().StringToStringVar(&o.Switches, "switch", nil, "carry over the value of SS_ACCESS_IP_CHECK, SERVER_VERIFY_CLEARING_CUSTOMER or SS_ENABLE_CALL_LIMIT in VOS3000, as NAME=VALUE")
	days := cmd.Flags().Uint16("days", 31, "price the CDRs in this many of the newest daily tables")
	a.withDatabase(cmd, func(ctx context.Context, d *migrate.Database, c *client.Client, args []string) error {
		dir := filepath.Clean(args[0])
		if err := o.Check(); err != nil {
			return cli.Usage(err)
		}
		if _, err := os.Lstat(dir); err == nil {
			return cli.Exists("directory", dir, "name a new directory")
		}
		params, err := clusterParams(ctx, c)
		if err != nil {
			return err
		}
		if isCopy, err := d.IsCopy(ctx); err != nil {
			return err
		} else if !isCopy {
			fmt.Fprintln(a.ErrOut, "warning: the database is not read-only, so VOS3000 may be using it. Long reads lock its tables and delay calls.\n"+
				"Use a replica or a restored dump, and mark it with SET GLOBAL read_only = 1.")
		}
		d.Progress = a.ProgressBar
		if o.Cluster, err = migrate.ReadCluster(ctx, c); err != nil {
			return err
		}
		snapshot, err := d.Read(ctx, o)
		if err != nil {
			return err
		}
		plan := migrate.Translate(snapshot, o)
		sums, err := writeMigration(ctx, dir, plan, d, int(*days), params)
		if err != nil {
			return err
		}
		return a.printMigration(dir, plan, sums)
	})
	return cmd
}

// clusterParams returns the cluster's billing parameters. The other parameters have their default values.
func clusterParams(ctx context.Context, c *client.Client) (core.Params, error) {
	list, err := c.Parameters(ctx)
	if err != nil {
		return core.Params{}, fmt.Errorf("read the cluster's billing parameters: %w", err)
	}
	values := map[string]string{}
	for _, p := range list.Items {
		if strings.Contains(p.Name, "BILLING_") {
			values[p.Name] = p.Value
		}
	}
	return core.ParamsOf(maps.All(values))
}

// writeMigration writes the plan and its proof. The directory appears only when all files are complete.
func writeMigration(ctx context.Context, dir string, plan *migrate.Plan, d *migrate.Database, days int, params core.Params) ([]migrate.Sum, error) {
	temp, err := os.MkdirTemp(filepath.Dir(dir), ".migrate-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(temp)
	file, err := os.Create(filepath.Join(temp, "differences.csv"))
	if err != nil {
		return nil, err
	}
	out := bufio.NewWriter(file)
	sums, err := plan.Prove(ctx, d, days, params, out)
	if err := errors.Join(err, out.Flush(), file.Close()); err != nil {
		return nil, err
	}
	if err := plan.Write(temp); err != nil {
		return nil, err
	}
	return sums, os.Rename(temp, dir)
}

func (a *app) printMigration(dir string, plan *migrate.Plan, sums []migrate.Sum) (err error) {
	for _, c := range plan.Counts() {
		err = errors.Join(err, a.Say("%-16s %6d ready, %d disabled, %d left out\n", c.Kind, c.Ready, c.Disabled, c.LeftOut))
	}
	err = errors.Join(err, a.Say("\n"), render.List(a.Printer(), sums, []render.Column[migrate.Sum]{
		cli.Col("SIDE", func(s migrate.Sum) any { return s.Side }),
		cli.Col("CAUSE", func(s migrate.Sum) any { return s.Cause }),
		cli.Col("CDRS", func(s migrate.Sum) any { return s.CDRs }),
		cli.Col("VOS3000", func(s migrate.Sum) any { return s.VOS3000 }),
		cli.Col("TANDEM", func(s migrate.Sum) any { return s.Tandem }),
	}), a.Say("\nWrote %s, with %s in findings.csv.\n", filepath.Join(dir, "objects.toml"), cli.Count(len(plan.Findings), "finding")))
	for _, name := range plan.Unchecked() {
		err = errors.Join(err, a.Say("No CDR has checked the rate table %q: compare its prices yourself.\n", name))
	}
	var why []string
	if i := slices.IndexFunc(plan.Findings, migrate.Finding.NeedsReview); i >= 0 {
		f := plan.Findings[i]
		why = append(why, "some objects or rates are disabled: see findings.csv", fmt.Sprintf("the first is %s %q, %s: %s", f.Kind, f.Name, f.Column, f.Why))
	}
	if slices.ContainsFunc(sums, migrate.Sum.Differs) {
		why = append(why, "some fees or costs differ: see differences.csv")
	}
	if !slices.ContainsFunc(sums, func(s migrate.Sum) bool { return s.Tandem != 0 }) {
		why = append(why, "no CDR of a charged call could be priced, so the rates were not checked")
	}
	if err != nil || len(why) == 0 {
		return err
	}
	return &cli.Failure{Code: cli.ExitBreached, What: "the files in " + dir + " need your review", Why: strings.Join(why, "\n"), Next: "tandem help migration-values"}
}

func (a *app) migrateMove() *cobra.Command {
	cmd := &cobra.Command{
		Use: "move ACCOUNT...", Args: cobra.MinimumNArgs(1), Short: "Transfer the balances of imported accounts, and unlock them",
		Long: "Reads the final balances from the running VOS3000. Lock the accounts there first, and wait until their calls have ended.\n" +
			"Repeating the command never transfers a balance twice.\n" +
			"--yes confirms that the accounts which have moved before have since returned to VOS3000. See tandem help migration.",
		Example: "  tandem migrate move acme --from 'reader@tcp(192.0.2.5:3306)/vos3000'",
	}
	var o migrate.MoveOptions
	cmd.Flags().DurationVar(&o.Settle, "settle", time.Minute, "how long the balances must stay unchanged in VOS3000")
	cmd.Flags().BoolVar(&o.DropPeriods, "drop-periods", false, "move accounts although they lose the rest of a package's current period")
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "check the accounts and show their balances without moving them")
	sign := cmd.Flags().String("carrier-balance", "", "what a carrier's positive balance in VOS3000 means: prepaid (by you) or owed (to the carrier)")
	a.withDatabase(cmd, func(ctx context.Context, d *migrate.Database, c *client.Client, names []string) error {
		if o.CarrierSign = map[string]billing.Amount{"owed": 1, "prepaid": -1}[*sign]; o.CarrierSign == 0 && *sign != "" {
			return cli.BadUsage("--carrier-balance must be prepaid or owed")
		}
		if err := a.Say("Checking that the balances stay unchanged for %v.\n", o.Settle); err != nil {
			return err
		}
		o.Again = a.Flags.Yes
		moved, err := migrate.Move(ctx, d, c, names, o)
		if len(moved) == 0 {
			return err
		}
		return errors.Join(err, render.List(a.Printer(), moved, []render.Column[migrate.Moved]{
			cli.Col("ACCOUNT", func(m migrate.Moved) any { return m.Account }),
			cli.Col("ID", func(m migrate.Moved) any { return m.ID }),
			cli.Col("BALANCE", func(m migrate.Moved) any { return m.Balance }),
			cli.Col("RESULT", func(m migrate.Moved) any { return m.Result }),
		}))
	})
	return cmd
}
