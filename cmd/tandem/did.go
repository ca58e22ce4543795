package main

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/fsm/core"
	"tandem/node/client"
)

func (a *app) didCommand() *cobra.Command {
	n := a.noun(core.SubjectDID)
	show := n.show(func(t target) error {
		_, err := showObject(a, t, didStatusColumns())
		return err
	})
	return n.group(append(a.didInventoryCommands(), show, n.create(), n.set(), n.remove())...)
}

// didInventoryCommands returns the subcommands of "tandem did" that work with many DIDs.
func (a *app) didInventoryCommands() []*cobra.Command {
	imports := &cobra.Command{
		Use: "import FILE", Short: "Add or change DIDs from a CSV file", Args: cobra.ExactArgs(1), PreRun: a.AllowTimeForFiles,
		Long: "The first line names the columns: number, and any settings of a DID. Existing DIDs keep the settings that have no\n" +
			"column. The whole file is checked before anything is changed. \"-\" reads standard input.",
		Example: "  tandem did import numbers.csv --dry-run\n  tandem did import numbers.csv",
	}
	dryRun := imports.Flags().Bool("dry-run", false, "only check the file")
	imports.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		file, err := a.ReadFile(args[0])
		if err != nil {
			return err
		}
		done, err := c.Inventory().Import(ctx, file, *dryRun)
		if err != nil {
			return err
		}
		what := fmt.Sprintf("%s imported, %d new", cli.Count(done.Rows, "DID"), done.New)
		if done.DryRun {
			what = fmt.Sprintf("the file is valid and has %s, %d new; nothing was changed", cli.Count(done.Rows, "DID"), done.New)
		}
		return a.Changed(cli.Change{What: what, Index: done.Index, Object: done})
	})
	exports := &cobra.Command{Use: "export", Short: "Export all DIDs as CSV", Args: cobra.NoArgs, PreRun: a.AllowTimeForFiles}
	exports.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		file, err := c.Inventory().Export(ctx)
		if err == nil {
			_, err = a.Out.Write(file)
		}
		return err
	})
	return []*cobra.Command{a.didList(), imports, exports}
}

func (a *app) didList() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Short: "List and search DIDs", Args: cobra.NoArgs,
		Example: "  tandem did list --where state=free\n  tandem did list --where account=acme",
	}
	query, limit := cli.ListFlags(cmd), cmd.Flags().Int("limit", 100, "maximum number of DIDs; 0 lists all")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		query.Page = cli.Page(*limit)
		items, err := cli.Collect(*limit, client.Each(ctx, *query, c.DIDs))
		if err != nil {
			return err
		}
		type N = client.DID
		return cli.Listing(a.Session, items, *limit, []render.Column[N]{
			cli.Col("NUMBER", func(n N) any { return n.Number }),
			cli.Col("LAST", func(n N) any { return n.Last }),
			cli.Col("STATE", func(n N) any { return n.State }),
			cli.Col("ACCOUNT", func(n N) any { return n.Account }),
			cli.Col("TARGET", func(n N) any { return cmp.Or(n.Gateway, n.Phone, n.AccessNumber, n.Forward) }),
			cli.Col("MONTHLY FEE", func(n N) any { return n.MonthlyFee }),
			cli.Col("SUPPLIER", func(n N) any { return n.Supplier }),
			cli.Col("LIVE", func(n N) any { return n.Live }),
		})
	})
	return cmd
}

// didStatusColumns returns the columns for the fields of a DID that are not settings.
func didStatusColumns() []render.Column[client.DID] {
	type N = client.DID
	return []render.Column[N]{
		cli.Col("STATE", func(n N) any { return n.State }),
		cli.Col("SINCE", func(n N) any { return n.Since }),
		cli.Col("RESTS UNTIL", func(n N) any { return n.RestsUntil }),
		cli.Col("SUSPENDED", func(n N) any { return n.Suspended }),
		cli.Col("LIVE", func(n N) any { return n.Live }),
	}
}
