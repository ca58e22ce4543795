package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"tandem/billing"
	"tandem/cmd/tandem/cli"
	"tandem/cmd/tandem/render"
	"tandem/cmd/tandem/settings"
	"tandem/node/client"
)

func (a moneyCommands) rateAt() *cobra.Command {
	cmd := &cobra.Command{
		Use: "at TABLE NUMBER DATE", Short: "Show the rate that prices a number at another time",
		Example: "  tandem rate at std 442071234567 2027-01-04\n  tandem rate at std 442071234567 \"2027-01-04 06:00\"",
	}
	a.inTable(cmd, 2, func(ctx context.Context, c *client.Client, table string, args []string) error {
		rate, _, err := c.RateOf(ctx, table, args[0], args[1])
		if err != nil {
			return err
		}
		if err := render.Object(a.Printer(), rate, rateColumns()); err != nil || !rate.Assumed {
			return err
		}
		return a.Say("this is version %d, which was imported later: older prices are not kept, but each CDR has its own\n", rate.Version)
	})
	return cmd
}

const fromHelp = "day, or day and time, where the table's calendar is; else now"

func (a moneyCommands) rateSet() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set TABLE CODE PRICE", Short: "Change the price of one code",
		Long: "Changes the price of one code, now or from a day on. What is not given stays as it is for that code,\n" +
			"or as it is for the next shorter one.",
		Example: "  tandem rate set std 4420 0.0105\n  tandem rate set std 4420 0.012 --from 2027-01-04 --increments 60/1",
	}
	f := cmd.Flags()
	from := f.String("from", "", fromHelp)
	hours := f.String("hours", "", "only then: such as \"mon-fri 08:00-18:00\", or a period of the table's calendar")
	increments := f.String("increments", "", "first and later ones, such as 60/1; one alone is both")
	fee := f.String("connect-fee", "", "of each call")
	name := f.String("area", "", "name of the code")
	a.inTable(cmd, 2, func(ctx context.Context, c *client.Client, table string, args []string) error {
		code := args[0]
		s := client.RateChange{From: *from, Period: *hours}
		var err error
		if s.Price, err = billing.ParsePrice(args[1]); err != nil {
			return cli.BadUsage("%v", err)
		}
		if *increments != "" {
			if n, _ := fmt.Sscanf(strings.ReplaceAll(*increments, "/", " "), "%d %d", &s.First, &s.Next); n == 0 {
				return cli.BadUsage("--increments %s: want such as 60/1", *increments)
			}
		}
		if *fee != "" {
			amount, err := billing.ParseAmount(*fee)
			if err != nil {
				return cli.BadUsage("--connect-fee: %v", err)
			}
			s.ConnectFee = &amount
		}
		if f.Changed("area") {
			s.Area = name
		}
		old, _, before := c.RateOf(ctx, table, code, *from)
		rate, r, err := c.SetRate(ctx, table, code, s)
		if err != nil {
			return fmt.Errorf("price of %s not changed: %w", code, err)
		}
		undo := fmt.Sprintf("tandem rate close %s %s", settings.Quote(table), settings.Quote(code))
		if before == nil && old.Prefix == rate.Prefix && old.Period == rate.Period {
			undo = fmt.Sprintf("tandem rate set %s %s %s", settings.Quote(table), settings.Quote(code), old.Price)
		}
		if *hours != "" {
			undo += " --hours " + settings.Quote(*hours)
		}
		if *from != "" {
			undo += " --from " + settings.Quote(*from)
		}
		return a.Changed(cli.Change{
			What:  fmt.Sprintf("rate table %q: %s costs %s%s, in %d/%d s%s", table, code, rate.Price, plusFee(rate), rate.First, rate.Next, terms(rate)),
			Index: r.Index, Undo: undo, Object: rate,
		})
	})
	return cmd
}

func plusFee(r client.Rate) string {
	if r.ConnectFee == 0 {
		return ""
	}
	return " and " + r.ConnectFee.String() + " a call"
}

// terms says when a rate counts, if not always.
func terms(r client.Rate) string {
	text := ""
	if r.Period != "" {
		text += ", " + r.Period
	}
	if !r.From.IsZero() {
		text += ", from " + r.From.Local().Format("2006-01-02 15:04 MST")
	}
	if !r.Until.IsZero() {
		text += ", until " + r.Until.Local().Format("2006-01-02 15:04 MST")
	}
	return text
}

func (a moneyCommands) rateClose() *cobra.Command {
	cmd := &cobra.Command{Use: "close TABLE CODE", Short: "Take the price of one code away: a shorter code counts"}
	from := cmd.Flags().String("from", "", fromHelp)
	hours := cmd.Flags().String("hours", "", "only the price for these hours")
	a.inTable(cmd, 1, func(ctx context.Context, c *client.Client, table string, args []string) error {
		old, _, before := c.RateOf(ctx, table, args[0], *from)
		done, err := c.CloseRate(ctx, table, args[0], *from, *hours)
		if err != nil {
			return fmt.Errorf("price of %s not taken away: %w", args[0], err)
		}
		undo := ""
		if before == nil && old.Prefix == args[0] && *hours == "" && *from == "" {
			undo = fmt.Sprintf("tandem rate set %s %s %s --increments %d/%d", settings.Quote(table), settings.Quote(args[0]), old.Price, old.First, old.Next)
		}
		return a.Changed(cli.Change{
			What: fmt.Sprintf("rate table %q: %s has no price of its own any more", table, args[0]), Index: done.Index, Undo: undo, Object: done,
		})
	})
	return cmd
}

func (a moneyCommands) rateVersions() *cobra.Command {
	cmd := &cobra.Command{Use: "versions TABLE", Short: "List the versions of a rate table: in force, before it, to come"}
	a.inTable(cmd, 0, func(ctx context.Context, c *client.Client, table string, _ []string) error {
		items, err := c.RateVersions(ctx, table)
		if err != nil {
			return err
		}
		type V = client.RateVersion
		return render.List(a.Printer(), items, []render.Column[V]{
			cli.Col("VERSION", func(v V) any { return v.Version }),
			cli.Col("STATE", func(v V) any { return v.State }),
			cli.Col("RATES", func(v V) any { return v.Rows }),
			cli.Col("CHANGED SINCE", func(v V) any { return uint32(v.Changes) }),
			cli.Col("IMPORTED", func(v V) any { return v.Imported }),
			cli.Col("FROM", func(v V) any { return v.From }),
			cli.Col("FILE", func(v V) any { return v.Memo }),
		})
	})
	return cmd
}

func (a moneyCommands) rateDiff() *cobra.Command {
	cmd := &cobra.Command{
		Use: "diff TABLE [OLD NEW]", Short: "Compare two versions of a rate table",
		Long: "Compares two versions of a rate table; without them, the one in force with the one before.",
		Args: cobra.MatchAll(cobra.MinimumNArgs(1), cobra.MaximumNArgs(3)),
	}
	limit := cmd.Flags().Int("limit", 100, "most codes; 0: all")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		q := client.RateDiffQuery{Page: cli.Page(*limit), Table: args[0]}
		for i, version := range []*uint64{&q.Old, &q.New} {
			if len(args) > i+1 {
				if _, err := fmt.Sscan(args[i+1], version); err != nil {
					return cli.BadUsage("version %q: tandem rate versions %s lists them", args[i+1], settings.Quote(args[0]))
				}
			}
		}
		items, err := cli.Collect(*limit, client.Each(ctx, q, c.RateDiff))
		if err != nil {
			return err
		}
		type D = client.RateDifference
		show := func(rates []client.Rate) any {
			parts := make([]string, 0, len(rates))
			for _, r := range rates {
				parts = append(parts, fmt.Sprintf("%s%s %d/%d%s", r.Price, plusFee(r), r.First, r.Next, terms(r)))
			}
			return strings.Join(parts, "; ")
		}
		return cli.Listing(a.Session, items, *limit, []render.Column[D]{
			cli.Col("PREFIX", func(d D) any { return d.Prefix }),
			cli.Col("OLD", func(d D) any { return show(d.Old) }),
			cli.Col("NEW", func(d D) any { return show(d.New) }),
		})
	})
	return cmd
}

func (a moneyCommands) rateRollback() *cobra.Command {
	cmd := &cobra.Command{
		Use: "rollback TABLE", Short: "Bring the version before back into force, or withdraw one that is to come",
		Long: "Brings the version before back into force; once more, and it is undone. With --version a version that is\nto come is withdrawn: the whole list, with all amendments to it.",
	}
	version := cmd.Flags().Uint64("version", 0, "one that is to come")
	a.inTable(cmd, 0, func(ctx context.Context, c *client.Client, table string, _ []string) error {
		t, r, err := c.RollbackRates(ctx, table, *version)
		if err != nil {
			return fmt.Errorf("rate table %q not changed: %w", table, err)
		}
		ch := cli.Change{What: fmt.Sprintf("rate table %q: version %d is in force, %d rates", table, t.Version, t.Rows), Index: r.Index, Object: t}
		if *version == 0 {
			ch.Undo = "tandem rate rollback " + settings.Quote(table)
		} else {
			ch.What = fmt.Sprintf("rate table %q: version %d will not come into force", table, *version)
		}
		return a.Changed(ch)
	})
	return cmd
}
