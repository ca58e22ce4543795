package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tandem/billing"
	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/cmd/tandem/internal/settings"
	"tandem/node/client"
)

func (a *app) rateAt() *cobra.Command {
	cmd := &cobra.Command{
		Use: "at TABLE NUMBER DATE", Short: "Show the rate that applies to a number at a given time",
		Example: "  tandem rate at std 442071234567 2027-01-04\n  tandem rate at std 442071234567 \"2027-01-04 06:00\"",
	}
	caller := cmd.Flags().String("caller", "", callerHelp)
	a.inTable(cmd, 2, func(ctx context.Context, c *client.Client, table string, args []string) error {
		rate, _, err := c.RateFor(ctx, table, args[0], *caller, args[1])
		if err != nil {
			return err
		}
		if err := render.Object(a.Printer(), rate, rateColumns()); err != nil || !rate.Assumed {
			return err
		}
		return a.Say("this rate is from version %d, which was imported after the requested time; older versions are not kept, but each CDR stores its rate\n", rate.Version)
	})
	return cmd
}

const fromHelp = "date, or date and time, in the time zone of the table's calendar (default: now)"

const keepHelp = "make the same change in each version that is scheduled for a later time"

func (a *app) rateSet() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set TABLE PREFIX PRICE", Short: "Set the price per minute of one prefix",
		Long: "Sets the price per minute of one prefix, now or from a given date. Increments and other terms that you leave out keep\n" +
			"their values. A new prefix inherits these terms from the longest existing prefix that matches it.\n" +
			"With --kind locked, calls to the prefix and to all longer prefixes are barred until you set a price or run rate close.\n" +
			"No import and no rollback lifts such a lock.",
		Example: "  tandem rate set std 4420 0.0105\n  tandem rate set std 4420 0.012 --from 2027-01-04 --increments 60/1\n" +
			"  tandem rate set std 4420 0.25 --class Non-EEA --origins \"not 33,43,49\" --kind surcharge",
	}
	read := changeFlags(cmd)
	a.changingRates(cmd, 2, func(ctx context.Context, c *client.Client, table string, args []string) error {
		code := args[0]
		s, err := read(args[1])
		if err != nil {
			return err
		}
		rate, r, err := c.SetRate(ctx, table, code, s)
		if err != nil {
			return fmt.Errorf("price of %s not changed: %w", code, err)
		}
		undo := rateUndo(table, code, rate.Undo)
		what := fmt.Sprintf("costs %s per minute%s, billed in increments of %d/%d s", rate.Price, plusFee(rate), rate.First, rate.Next)
		switch rate.Kind {
		case "surcharge":
			what = fmt.Sprintf("has a surcharge of %s per minute%s", rate.Price, plusFee(rate))
		case "locked":
			what = "is locked"
		}
		if what += rateTerms(rate); s.From != "" && !rate.From.After(time.Now()) {
			what += "; past calls keep their charges until you run tandem rate rerate"
		}
		if !rate.Until.IsZero() && !s.Keep {
			what += "; scheduled rates then replace this price (--keep also changes scheduled versions)"
		}
		if rate.NotBarred != "" {
			what += fmt.Sprintf("; at feature level 1, the lock does not bar the calls that have their own price (%s): "+
				"lock those rates too, use a number list, or finish the upgrade", rate.NotBarred)
		}
		return a.Changed(cli.Change{What: fmt.Sprintf("rate table %q: %s %s", table, code, what), Index: r.Index, Undo: undo, Object: rate})
	})
	return cmd
}

// changeFlags adds the flags of "tandem rate set". It returns a function that combines their values with a price.
func changeFlags(cmd *cobra.Command) func(price string) (client.RateChange, error) {
	var s client.RateChange
	f := cmd.Flags()
	f.StringVar(&s.From, "from", "", fromHelp)
	f.BoolVar(&s.Keep, "keep", false, keepHelp)
	f.StringVar(&s.Period, "hours", "", "apply the price only in these hours, such as \"mon-fri 08:00-18:00\", or in a period of the table's calendar")
	f.StringVar(&s.Class, "class", "", classHelp)
	f.StringVar(&s.Origins, "origins", "", "create or replace the origin group of --class with these caller `prefixes`, such as 33,43,49")
	f.StringVar(&s.Kind, "kind", "", "price, surcharge (added to the base price) or locked (bars calls) (default: price)")
	sections := f.String("sections", "", "time spans at the start of a call with their own fees, as SECONDS=FEE, such as 60=0.05,30=0.02")
	increments := f.String("increments", "", "first and subsequent billing increments in seconds, such as 60/1; a single number sets both")
	fee := f.String("connect-fee", "", "fee for each answered call")
	minimum := f.Uint16("minimum", 0, "minimum billed duration in seconds")
	free := f.Uint16("free", 0, "number of seconds at the start of a call that are not billed")
	name := f.String("area", "", "destination name, such as \"Germany Mobile\"")
	return func(price string) (_ client.RateChange, err error) {
		if s.Price, err = billing.ParsePrice(price); err != nil {
			return s, cli.BadUsage("%v", err)
		}
		if *increments != "" {
			if n, _ := fmt.Sscanf(strings.ReplaceAll(*increments, "/", " "), "%d %d", &s.First, &s.Next); n == 0 {
				return s, cli.BadUsage("invalid --increments %s: use seconds, such as 60/1", *increments)
			}
		}
		if *fee != "" {
			amount, err := billing.ParseAmount(*fee)
			if err != nil {
				return s, cli.BadUsage("--connect-fee: %v", err)
			}
			s.ConnectFee = &amount
		}
		if f.Changed("area") {
			s.Area = name
		}
		if f.Changed("minimum") {
			s.Minimum = minimum
		}
		if f.Changed("free") {
			s.Free = free
		}
		if f.Changed("sections") {
			s.Sections = sections
		}
		return s, nil
	}
}

func plusFee(r client.Rate) string {
	if r.ConnectFee == 0 {
		return ""
	}
	return " and " + r.ConnectFee.String() + " a call"
}

// rateTerms describes the sections of a rate, and the class, period and dates that it applies to.
func rateTerms(r client.Rate) string {
	text := ""
	if r.Sections != "" {
		text += ", after the sections " + r.Sections
	}
	if r.Class != "" {
		text += ", for the class " + r.Class
	}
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

func (a *app) rateClose() *cobra.Command {
	cmd := &cobra.Command{Use: "close TABLE PREFIX", Short: "Remove the rate of one prefix, or lift its lock"}
	cmd.Long = "Removes the rate of one prefix, so that a shorter prefix applies. If the prefix was locked with rate set, the command\n" +
		"only lifts that lock, even if the lock has not begun, and the imported price applies again."
	from := cmd.Flags().String("from", "", fromHelp)
	hours := cmd.Flags().String("hours", "", "remove only the rate for these hours")
	class := cmd.Flags().String("class", "", classHelp)
	keep := cmd.Flags().Bool("keep", false, keepHelp)
	a.changingRates(cmd, 1, func(ctx context.Context, c *client.Client, table string, args []string) error {
		done, err := c.RemoveRate(ctx, table, args[0], client.RateChange{From: *from, Period: *hours, Class: *class, Keep: *keep})
		if err != nil {
			return fmt.Errorf("price of %s not removed: %w", args[0], err)
		}
		what := fmt.Sprintf("rate table %q: the rate or lock of prefix %s was removed", table, args[0])
		if *from != "" {
			what += ", with effect from " + *from
		}
		switch now, _, err := c.RateOf(ctx, table, args[0], *from); {
		case err != nil || *hours+*class != "":
		case now.Kind == "locked":
			what += fmt.Sprintf("; its calls are barred by the locked prefix %s", now.Prefix)
		default:
			what += fmt.Sprintf("; its calls cost %s per minute, as prefix %s", now.Price, now.Prefix)
		}
		if !done.Until.IsZero() {
			what += fmt.Sprintf("; on %s, a scheduled version gives it a rate again (--keep also changes scheduled versions)", done.Until.Local().Format("2006-01-02 15:04 MST"))
		}
		return a.Changed(cli.Change{What: what, Index: done.Index, Undo: rateUndo(table, args[0], done.Undo), Object: done})
	})
	return cmd
}

func (a *app) rateVersions() *cobra.Command {
	cmd := &cobra.Command{Use: "versions TABLE", Short: "List the previous, current and future versions of a rate table"}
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

func (a *app) rateDiff() *cobra.Command {
	cmd := &cobra.Command{
		Use: "diff TABLE [OLD NEW]", Short: "Compare two versions of a rate table",
		Long: "Compares two versions of a rate table. By default, it compares the current version with the previous version.",
		Args: cobra.MatchAll(cobra.MinimumNArgs(1), cobra.MaximumNArgs(3)),
	}
	limit := cmd.Flags().Int("limit", 100, "maximum number of prefixes; 0 lists all")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		q := client.RateDiffQuery{Page: cli.Page(*limit), Table: args[0]}
		for i, version := range []*uint64{&q.Old, &q.New} {
			if len(args) > i+1 {
				if _, err := fmt.Sscan(args[i+1], version); err != nil {
					return cli.BadUsage("invalid version %q: tandem rate versions %s lists the versions", args[i+1], settings.Quote(args[0]))
				}
			}
		}
		items, err := cli.Collect(*limit, client.Each(ctx, q, c.RateDiff))
		if err != nil {
			return err
		}
		type D = client.RateDifference
		return cli.Listing(a.Session, items, *limit, []render.Column[D]{
			cli.Col("PREFIX", func(d D) any { return d.Prefix }),
			cli.Col("OLD", func(d D) any { return ratesText(d.Old) }),
			cli.Col("NEW", func(d D) any { return ratesText(d.New) }),
		})
	})
	return cmd
}

func (a *app) rateRollback() *cobra.Command {
	cmd := &cobra.Command{
		Use: "rollback TABLE", Short: "Restore the previous version of a rate table, or withdraw a future version",
		Long: "Restores the previous version of a rate table. This also reverts the prices that were set by hand since the last import.\n" +
			"To undo the rollback, run the command again.\n" +
			"With --version, it instead cancels a scheduled version, together with all later changes to that version.",
	}
	version := cmd.Flags().Uint64("version", 0, "future version to withdraw")
	a.changingRates(cmd, 0, func(ctx context.Context, c *client.Client, table string, _ []string) error {
		t, r, err := c.RollbackRates(ctx, table, *version)
		if err != nil {
			return fmt.Errorf("rate table %q not changed: %w", table, err)
		}
		ch := cli.Change{What: fmt.Sprintf("rate table %q: version %d is in force, %d rates", table, t.Version, t.Rows), Index: r.Index, Object: t}
		switch {
		case *version != 0:
			ch.What = fmt.Sprintf("rate table %q: version %d will not come into force", table, *version)
		case t.NoticeDays == 0: // otherwise the undo could be rejected as an increase
			ch.Undo = "tandem rate rollback " + settings.Quote(table)
		}
		return a.Changed(ch)
	})
	return cmd
}
