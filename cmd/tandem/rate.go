package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/cli"
	"tandem/cmd/tandem/render"
	"tandem/cmd/tandem/settings"
	"tandem/fsm/core"
	"tandem/node/client"
)

func (a moneyCommands) rateCommand() *cobra.Command {
	n := a.noun(core.SubjectRateTable)
	n.shorthands = tableShorthands
	table := cli.Group("table", "Rate tables", a.rateTableList(), a.rateTableShow(), n.create(), n.set(), a.rateTableRemove())
	return cli.Group("rate", "What calls cost", table, a.rateList(), a.rateGet(), a.rateAt(), a.rateSet(), a.rateClose(),
		a.rateImport(), a.rateExport(), a.rateVersions(), a.rateDiff(), a.rateRollback())
}

func rateTableColumns() []render.Column[client.RateTable] {
	type T = client.RateTable
	return []render.Column[T]{
		cli.Col("ID", func(t T) any { return t.ID }),
		cli.Col("CUR", func(t T) any { return t.Currency }),
		cli.Col("RATES", func(t T) any { return t.Rows }),
		cli.Col("VERSION", func(t T) any { return cli.OrNone(t.Version) }),
		cli.Col("PREVIOUS", func(t T) any { return cli.OrNone(t.Previous) }),
		cli.Col("TO COME", func(t T) any { return cli.OrNone(uint64(t.Pending)) }),
		cli.Col("CALENDAR", func(t T) any { return t.Calendar }),
		cli.Col("FEE DECIMALS", func(t T) any {
			if t.Rounding == nil {
				return nil
			}
			return uint32(t.Rounding.Decimals)
		}),
		cli.Col("ROUNDING", func(t T) any {
			if t.Rounding == nil {
				return nil
			}
			return t.Rounding.Mode
		}),
	}
}

func (a moneyCommands) rateTableList() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List rate tables", Args: cobra.NoArgs}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		items, err := cli.Collect(0, client.Each(ctx, client.ObjectQuery{Page: cli.Page(0)}, c.RateTables))
		if err != nil {
			return err
		}
		return render.List(a.Printer(), items, rateTableColumns())
	})
	return cmd
}

func (a moneyCommands) rateTableShow() *cobra.Command {
	cmd := &cobra.Command{Use: "show ID", Short: "Show a rate table", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		t, _, err := c.RateTable(ctx, args[0])
		if err != nil {
			return err
		}
		return render.Object(a.Printer(), t, rateTableColumns())
	})
	return cmd
}

// tableShorthands adds a flag for each part of a table's rounding and of the layout of its
// files. The parts that are not given stay as they were read, unless the table changes meanwhile.
func tableShorthands(cmd *cobra.Command) func(*target) error {
	f := cmd.Flags()
	rounding := f.Lookup("rounding")
	rounding.Usage = "`mode` of rounding fees: half-up, up, down or half-even; or THRESHOLD/DECIMALS/MODE; '': as the system's parameters say"
	decimals := f.String("decimals", "", "`number` of decimals of fees, 0 to 6")
	threshold := f.String("threshold", "", "`ms` from which a started second counts; 1: any")
	cli.AliasFlags(cmd, map[string]string{"hold-threshold": "threshold"}) // of the hold time, as VOS3000 says
	layout := layoutFlags(cmd)
	return func(t *target) error {
		expand := func(flag, whole string) error {
			t.on = []client.Condition{client.IfMatch(t.old.ETag)}
			return f.Set(flag, whole)
		}
		if mode := rounding.Value.String(); *threshold+*decimals != "" || mode != "" && !strings.Contains(mode, "/") {
			old := strings.Split(cmp.Or(t.old.Settings.Named("rounding").String(), "50/6/half-up"), "/")
			if err := expand("rounding", cmp.Or(*threshold, old[0])+"/"+cmp.Or(*decimals, old[1])+"/"+cmp.Or(mode, old[2])); err != nil {
				return err
			}
		}
		var old client.DeckLayout
		if err := json.Unmarshal([]byte(cmp.Or(t.old.Settings.Named("deck").String(), "{}")), &old); err != nil {
			return err
		}
		next, err := layout(new(old))
		if next = cmp.Or(next, new(client.DeckLayout)); err != nil || *next == old {
			return err
		}
		text, err := json.Marshal(next)
		return cmp.Or(err, expand("deck", string(text)))
	}
}

func (a moneyCommands) rateTableRemove() *cobra.Command {
	cmd := &cobra.Command{Use: "rm ID", Short: "Remove a rate table that nobody uses", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		id := args[0]
		if !a.Flags.Yes {
			return cli.Refused(fmt.Sprintf("remove rate table %q", id), "its rates are gone then; keep them with: tandem rate export "+settings.Quote(id))
		}
		done, err := c.DeleteRateTable(ctx, id)
		if err != nil {
			return fmt.Errorf("rate table %q not removed: %w", id, err)
		}
		return a.Changed(cli.Change{
			What: fmt.Sprintf("rate table %q removed", id), Index: done.Index, Object: done,
			Undo: "tandem rate table create " + settings.Quote(id) + ", then tandem rate import of an exported file",
		})
	})
	return cmd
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
	}
}

// inTable makes a command about a rate table, which comes as the first argument or
// by --table, and about as many other arguments as said.
func (a moneyCommands) inTable(cmd *cobra.Command, others int, do func(ctx context.Context, c *client.Client, table string, args []string) error) {
	table := cmd.Flags().String("table", "", "rate table, instead of the first argument")
	cmd.Args = func(_ *cobra.Command, args []string) error {
		switch n := len(args); {
		case *table == "" && n == others:
			return cli.BadUsage("which rate table?")
		case *table == "" && n != others+1, *table != "" && n != others:
			return cli.BadUsage("%s given", cli.Count(n, "argument"))
		}
		return nil
	}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		if *table != "" {
			return do(ctx, c, *table, args)
		}
		return do(ctx, c, args[0], args[1:])
	})
}

func (a moneyCommands) rateList() *cobra.Command {
	cmd := &cobra.Command{Use: "list TABLE", Short: "List the rates in force"}
	prefix := cmd.Flags().String("prefix", "", "rates of this prefix and of longer ones")
	limit := cmd.Flags().Int("limit", 100, "most rates; 0: all")
	a.inTable(cmd, 0, func(ctx context.Context, c *client.Client, table string, _ []string) error {
		q := client.RateQuery{Page: cli.Page(*limit), Table: table, Prefix: *prefix}
		items, err := cli.Collect(*limit, client.Each(ctx, q, c.Rates))
		if err != nil {
			return err
		}
		return cli.Listing(a.Session, items, *limit, rateColumns())
	})
	return cmd
}

func (a moneyCommands) rateGet() *cobra.Command {
	cmd := &cobra.Command{Use: "get TABLE NUMBER", Short: "Show the rate that prices a number"}
	a.inTable(cmd, 1, func(ctx context.Context, c *client.Client, table string, args []string) error {
		rate, _, err := c.RateOf(ctx, table, args[0], "")
		if err != nil {
			return err
		}
		return render.Object(a.Printer(), rate, rateColumns())
	})
	return cmd
}
