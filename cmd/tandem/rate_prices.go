package main

import (
	"context"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/node/client"
)

// priceCommands returns the subcommands of "tandem rate" that read and change the prices in a rate table.
func (a *app) priceCommands() []*cobra.Command {
	return []*cobra.Command{
		a.rateList(), a.rateGroups(), a.rateGet(), a.rateAt(), a.rateSet(), a.rateClose(),
		a.rateImport(), a.rateExport(), a.rateVersions(), a.rateDiff(), a.rateRollback(),
	}
}

func rateColumns() []render.Column[client.Rate] {
	type R = client.Rate
	return []render.Column[R]{
		cli.Col("PREFIX", func(r R) any { return r.Prefix }),
		cli.Col("AREA", func(r R) any { return r.Area }),
		cli.Col("PRICE", func(r R) any { return r.Price }),
		cli.Col("CONNECT FEE", func(r R) any { return r.ConnectFee }),
		cli.Col("FIRST", func(r R) any { return uint32(r.First) }),
		cli.Col("NEXT", func(r R) any { return uint32(r.Next) }),
		cli.Col("MINIMUM", func(r R) any { return uint32(r.Minimum) }),
		cli.Col("FREE", func(r R) any { return uint32(r.Free) }),
		cli.Col("HOURS", func(r R) any { return r.Period }),
		cli.Col("FROM", func(r R) any { return r.From }),
		cli.Col("UNTIL", func(r R) any { return r.Until }),
		cli.Col("CLASS", func(r R) any { return r.Class }),
		cli.Col("KIND", func(r R) any { return r.Kind }),
		cli.Col("SECTIONS", func(r R) any { return r.Sections }),
	}
}

// inTable sets up a command that acts on a rate table. The user names the table in the first argument or with --table.
// The parameter "others" is the number of command-line arguments besides the table.
func (a *app) inTable(cmd *cobra.Command, others int, do func(ctx context.Context, c *client.Client, table string, args []string) error) {
	table := cmd.Flags().String("table", "", "rate table, as an alternative to the first argument")
	cmd.Args = func(_ *cobra.Command, args []string) error {
		switch n := len(args); {
		case *table == "" && n == others:
			return cli.BadUsage("no rate table given")
		case *table == "" && n != others+1, *table != "" && n != others:
			return cli.BadUsage("%s given", cli.Count(n, "argument"))
		}
		return nil
	}
	cmd.RunE = a.LongAPI(func(ctx context.Context, c *client.Client, args []string) error {
		if *table != "" {
			return do(ctx, c, *table, args)
		}
		return do(ctx, c, args[0], args[1:])
	})
}

func (a *app) rateList() *cobra.Command {
	cmd := &cobra.Command{Use: "list TABLE", Short: "List the current rates of a rate table"}
	prefix := cmd.Flags().String("prefix", "", "only rates whose prefix starts with these digits")
	limit := cmd.Flags().Int("limit", 100, "maximum number of rates; 0 lists all")
	scheduled := cmd.Flags().Bool("scheduled", false, "also list the rates of scheduled versions, with the dates between which each rate applies")
	a.inTable(cmd, 0, func(ctx context.Context, c *client.Client, table string, _ []string) error {
		q := client.RateQuery{Page: cli.Page(*limit), Table: table, Prefix: *prefix, Scheduled: *scheduled}
		items, err := cli.Collect(*limit, client.Each(ctx, q, c.Rates))
		if err != nil {
			return err
		}
		return cli.Listing(a.Session, items, *limit, rateColumns())
	})
	return cmd
}

func (a *app) rateGroups() *cobra.Command {
	type G = client.OriginGroup
	cmd := &cobra.Command{Use: "groups TABLE", Short: "List the origin groups of a rate table"}
	a.inTable(cmd, 0, func(ctx context.Context, c *client.Client, table string, _ []string) error {
		t, _, err := c.RateTable(ctx, table)
		if err != nil {
			return err
		}
		return cli.Listing(a.Session, t.Groups, 0, []render.Column[G]{
			cli.Col("GROUP", func(g G) any { return g.Name }),
			cli.Col("CALLER PREFIXES", func(g G) any { return g.Origins }),
		})
	})
	return cmd
}

const (
	callerHelp = "the caller's number, for prices by origin or jurisdiction (default: an anonymous caller)"
	classHelp  = "origin group, or interstate, intrastate, indeterminate, invalid or other (default: the base price)"
)

func (a *app) rateGet() *cobra.Command {
	cmd := &cobra.Command{Use: "get TABLE NUMBER", Short: "Show the rate that applies to a number"}
	caller := cmd.Flags().String("caller", "", callerHelp)
	a.inTable(cmd, 1, func(ctx context.Context, c *client.Client, table string, args []string) error {
		rate, _, err := c.RateFor(ctx, table, args[0], *caller, "")
		if err != nil {
			return err
		}
		return render.Object(a.Printer(), rate, rateColumns())
	})
	return cmd
}
