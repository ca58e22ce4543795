package main

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/render"
	"tandem/cmd/tandem/settings"
	"tandem/node/api/client"
)

func (a *app) rateCommand() *cobra.Command {
	table := group("table", "Rate tables", a.rateTableList(), a.rateTableShow(), a.rateTableCreate(), a.rateTableSet(), a.rateTableRemove())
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

func (a *app) rateTableCreate() *cobra.Command {
	cmd := &cobra.Command{Use: "create ID", Short: "Create a rate table", Args: cobra.ExactArgs(1)}
	currency := cmd.Flags().String("currency", "", "ISO 4217, such as USD")
	set := tableFlags(cmd)
	cmd.RunE = a.api(func(ctx context.Context, c *client.Client, args []string) error {
		id := args[0]
		_, _, err := c.RateTable(ctx, id)
		switch missing, err := notFound(err, true); {
		case err != nil:
			return err
		case !missing:
			return exists("rate table", id, "tandem rate import "+settings.Quote(id)+" FILE.csv")
		}
		s := client.RateTableSettings{Currency: *currency}
		if err := set(&s); err != nil {
			return err
		}
		t, r, err := c.PutRateTable(ctx, id, s, client.IfNew)
		if err != nil {
			return fmt.Errorf("rate table %q not created: %w", id, err)
		}
		return a.changed(change{
			What: fmt.Sprintf("rate table %q created", id), Index: r.Index, Object: t,
			Undo: "tandem rate table rm " + settings.Quote(id) + " --yes",
		})
	})
	return cmd
}

// tableFlags adds the settings of a rate table that may change, and applies those that
// were given.
func tableFlags(cmd *cobra.Command) func(*client.RateTableSettings) error {
	f := cmd.Flags()
	decimals := f.Uint8("decimals", 6, "of fees, 0 to 6")
	mode := f.String("rounding", "half-up", "of fees: half-up, up, down or half-even")
	threshold := f.Uint16("threshold", 50, "ms from which a started second counts; 0: any")
	calendar := f.String("calendar", "", "calendar that names hours and has the time zone")
	split := f.Bool("split", false, "charge calls by parts that go on into other hours, not by their start")
	layout := layoutFlags(cmd)
	return func(s *client.RateTableSettings) error {
		if f.Changed("decimals") || f.Changed("rounding") || f.Changed("threshold") {
			s.Rounding = &client.Rounding{ThresholdMs: *threshold, Decimals: *decimals, Mode: *mode}
		}
		if f.Changed("calendar") {
			s.Calendar = *calendar
		}
		if f.Changed("split") {
			s.Split = *split
		}
		var err error
		s.Deck, err = layout(s.Deck)
		return err
	}
}

func (a *app) rateTableSet() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set ID", Short: "Change a rate table's settings", Args: cobra.ExactArgs(1),
		Long: "Changes a rate table's settings; what is not given stays. Sheet, separator, dates, columns and so on\n" +
			"are how price lists for this table are read, where a file does not say it itself.",
	}
	set := tableFlags(cmd)
	cmd.RunE = a.api(func(ctx context.Context, c *client.Client, args []string) error {
		id := args[0]
		old, seen, err := c.RateTable(ctx, id)
		if err != nil {
			return fmt.Errorf("rate table %q not changed: %w", id, err)
		}
		before, after := old.Entity().Fields(), old.Entity().Fields()
		s := old.RateTableSettings
		if err := cmp.Or(before.Load(client.PatchOf(s)), set(&s)); err != nil {
			return err
		}
		t, r, err := c.PutRateTable(ctx, id, s, client.IfMatch(seen.ETag)) // the flags are parts of settings that were read
		if err = cmp.Or(err, after.Load(client.PatchOf(t))); err != nil {
			return fmt.Errorf("rate table %q not changed: %w", id, err)
		}
		return a.changed(change{What: fmt.Sprintf("rate table %q changed", id), Index: r.Index, Object: t, Changes: settings.Diff(before, after)})
	})
	return cmd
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

func (a *app) rateExport() *cobra.Command {
	cmd := &cobra.Command{Use: "export TABLE", Short: "Print the rates in force as CSV"}
	a.inTable(cmd, 0, func(ctx context.Context, c *client.Client, table string, _ []string) error {
		csv, _, err := c.ExportRates(ctx, table)
		if err != nil {
			return err
		}
		_, err = a.out.Write(csv)
		return err
	})
	return cmd
}
