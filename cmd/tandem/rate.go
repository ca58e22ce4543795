package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/render"
	"tandem/cmd/tandem/settings"
	"tandem/fsm/core"
	"tandem/node/client"
)

func (a *app) rateCommand() *cobra.Command {
	n := a.noun(core.SubjectRateTable)
	n.shorthands = tableShorthands
	table := group("table", "Rate tables", a.rateTableList(), a.rateTableShow(), n.create(), n.set(), a.rateTableRemove())
	return group("rate", "What calls cost", table, a.rateList(), a.rateGet(), a.rateAt(), a.rateSet(), a.rateClose(),
		a.rateImport(), a.rateExport(), a.rateVersions(), a.rateDiff(), a.rateRollback())
}

func rateTableColumns() []render.Column[client.RateTable] {
	type T = client.RateTable
	return []render.Column[T]{
		col("ID", func(t T) any { return t.ID }),
		col("CUR", func(t T) any { return t.Currency }),
		col("RATES", func(t T) any { return t.Rows }),
		col("VERSION", func(t T) any { return orNone(t.Version) }),
		col("PREVIOUS", func(t T) any { return orNone(t.Previous) }),
		col("TO COME", func(t T) any { return orNone(uint64(t.Pending)) }),
		col("CALENDAR", func(t T) any { return t.Calendar }),
		col("FEE DECIMALS", func(t T) any {
			if t.Rounding == nil {
				return nil
			}
			return uint32(t.Rounding.Decimals)
		}),
		col("ROUNDING", func(t T) any {
			if t.Rounding == nil {
				return nil
			}
			return t.Rounding.Mode
		}),
	}
}

func (a *app) rateTableList() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List rate tables", Args: cobra.NoArgs}
	cmd.RunE = a.api(func(ctx context.Context, c *client.Client, _ []string) error {
		items, err := collect(0, client.Each(ctx, client.ObjectQuery{Page: page(0)}, c.RateTables))
		if err != nil {
			return err
		}
		return render.List(a.printer(), items, rateTableColumns())
	})
	return cmd
}

func (a *app) rateTableShow() *cobra.Command {
	cmd := &cobra.Command{Use: "show ID", Short: "Show a rate table", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.api(func(ctx context.Context, c *client.Client, args []string) error {
		t, _, err := c.RateTable(ctx, args[0])
		if err != nil {
			return err
		}
		return render.Object(a.printer(), t, rateTableColumns())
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
	aliasFlags(cmd, map[string]string{"hold-threshold": "threshold"}) // of the hold time, as VOS3000 says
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

func (a *app) rateTableRemove() *cobra.Command {
	cmd := &cobra.Command{Use: "rm ID", Short: "Remove a rate table that nobody uses", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.api(func(ctx context.Context, c *client.Client, args []string) error {
		id := args[0]
		if !a.flags.yes {
			return refused(fmt.Sprintf("remove rate table %q", id), "its rates are gone then; keep them with: tandem rate export "+settings.Quote(id))
		}
		done, err := c.DeleteRateTable(ctx, id)
		if err != nil {
			return fmt.Errorf("rate table %q not removed: %w", id, err)
		}
		return a.changed(change{
			What: fmt.Sprintf("rate table %q removed", id), Index: done.Index, Object: done,
			Undo: "tandem rate table create " + settings.Quote(id) + ", then tandem rate import of an exported file",
		})
	})
	return cmd
}

func rateColumns() []render.Column[client.Rate] {
	type R = client.Rate
	return []render.Column[R]{
		col("PREFIX", func(r R) any { return r.Prefix }),
		col("AREA", func(r R) any { return r.Area }),
		col("PRICE", func(r R) any { return r.Price }),
		col("CONNECT FEE", func(r R) any { return r.ConnectFee }),
		col("FIRST", func(r R) any { return uint32(r.First) }),
		col("NEXT", func(r R) any { return uint32(r.Next) }),
		col("MINIMUM", func(r R) any { return uint32(r.Minimum) }),
		col("FREE", func(r R) any { return uint32(r.Free) }),
		col("HOURS", func(r R) any { return r.Period }),
		col("FROM", func(r R) any { return r.From }),
		col("UNTIL", func(r R) any { return r.Until }),
	}
}

// inTable makes a command about a rate table, which comes as the first argument or
// by --table, and about as many other arguments as said.
func (a *app) inTable(cmd *cobra.Command, others int, do func(ctx context.Context, c *client.Client, table string, args []string) error) {
	table := cmd.Flags().String("table", "", "rate table, instead of the first argument")
	cmd.Args = func(_ *cobra.Command, args []string) error {
		switch n := len(args); {
		case *table == "" && n == others:
			return badUsage("which rate table?")
		case *table == "" && n != others+1, *table != "" && n != others:
			return badUsage("%s given", count(n, "argument"))
		}
		return nil
	}
	cmd.RunE = a.api(func(ctx context.Context, c *client.Client, args []string) error {
		if *table != "" {
			return do(ctx, c, *table, args)
		}
		return do(ctx, c, args[0], args[1:])
	})
}

func (a *app) rateList() *cobra.Command {
	cmd := &cobra.Command{Use: "list TABLE", Short: "List the rates in force"}
	prefix := cmd.Flags().String("prefix", "", "rates of this prefix and of longer ones")
	limit := cmd.Flags().Int("limit", 100, "most rates; 0: all")
	a.inTable(cmd, 0, func(ctx context.Context, c *client.Client, table string, _ []string) error {
		q := client.RateQuery{Page: page(*limit), Table: table, Prefix: *prefix}
		items, err := collect(*limit, client.Each(ctx, q, c.Rates))
		if err != nil {
			return err
		}
		return listing(a, items, *limit, rateColumns())
	})
	return cmd
}

func (a *app) rateGet() *cobra.Command {
	cmd := &cobra.Command{Use: "get TABLE NUMBER", Short: "Show the rate that prices a number"}
	a.inTable(cmd, 1, func(ctx context.Context, c *client.Client, table string, args []string) error {
		rate, _, err := c.RateOf(ctx, table, args[0], "")
		if err != nil {
			return err
		}
		return render.Object(a.printer(), rate, rateColumns())
	})
	return cmd
}
