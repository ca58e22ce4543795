package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/node/client"
	"tandem/node/data/segment"
)

func (a *app) cdrHistory() *cobra.Command {
	return cli.Group("history", "Manage the Parquet files that hold CDRs, transfers and the audit trail",
		a.historyStatus(), a.historySeal(), a.historySQL(), a.historyAbandon())
}

func (a *app) historyStatus() *cobra.Command {
	cmd := &cobra.Command{Use: "status", Args: cobra.NoArgs, Short: "Show the files of the history, a node's disk budget, recordings without a copy, and erasures"}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		h, err := c.History(ctx)
		if err != nil {
			return err
		}
		type H = client.History
		columns := []render.Column[H]{
			cli.Col("NODE", func(h H) any { return h.Node }),
			cli.Col("USED", func(h H) any { return a.Size(uint64(h.Bytes)) }),
			cli.Col("BUDGET", func(h H) any { return a.Size(uint64(h.Budget)) }),
			cli.Col("GROWTH PER DAY", func(h H) any { return a.Size(uint64(h.PerDay)) }),
			cli.Col("DAYS LEFT", daysLeft),
			cli.Col("ORDERS IN PROGRESS", func(h H) any { return h.Orders }),
			cli.Col("DAMAGE FOUND", func(h H) any { return h.Damaged }),
			cli.Col("DIRECTORY", func(h H) any { return h.Directory }),
			cli.Col("BUCKET", func(h H) any { return h.Bucket }),
		}
		for _, t := range h.Tables {
			columns = append(columns, cli.Col(strings.ToUpper(t.Name), func(H) any {
				return fmt.Sprintf("%d sealed, %d recent, %d missing, %d lost; %s (%d here, %d in the bucket)",
					t.Sealed, t.Unsealed, t.Missing, t.Lost, cli.Count(t.Files, "file"), t.Local, t.InBucket)
			}))
		}
		if a.Printer().Format == render.Table { // the columns of CSV must not depend on the data
			columns = append(columns, a.copiesAndErasures(&h)...)
		}
		return render.Object(a.Printer(), h, columns)
	})
	return cmd
}

func (a *app) copiesAndErasures(h *client.History) (lines []render.Column[client.History]) {
	add := func(head, text string) {
		lines = append(lines, cli.Col(head, func(client.History) any { return text }))
	}
	for _, r := range h.Recordings {
		add("RECORDINGS", r.Node+": "+lackingCopies(r))
	}
	for _, e := range h.Erasures {
		add("ERASURE", fmt.Sprintf("%s at %s: %s", e.Account, a.Printer().Time(e.At), map[bool]string{true: "complete", false: "incomplete"}[e.Complete]))
		for _, r := range e.Remains {
			add("REMAINS", a.remainder(r))
		}
	}
	return lines
}

func lackingCopies(r client.RecordingCopies) string {
	text := "every finished file has a second copy"
	if r.Single > 0 {
		text = fmt.Sprintf("%s without a second copy (%s)", cli.Count(r.Single, "file"), r.Problem)
	}
	if r.Unsaved > 0 {
		text += fmt.Sprintf("; the backup may lack %s", cli.Count(r.Unsaved, "file"))
	}
	return text
}

func (a *app) remainder(r client.Remainder) string {
	text := fmt.Sprintf("%s: %s; removed %s", r.Place, r.Data, r.Ends)
	if !r.Until.IsZero() {
		text += ", by " + a.Printer().Time(r.Until)
	}
	return text
}

func daysLeft(h client.History) any {
	switch {
	case h.Full:
		return "0; new calls are rejected"
	case h.DaysLeft < 0:
		return "no limit at the current growth"
	}
	return h.DaysLeft
}

func (a *app) historySeal() *cobra.Command {
	cmd := &cobra.Command{Use: "seal", Args: cobra.NoArgs, Short: "Write the recent history to Parquet files now, so that other programs can read it"}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		done, err := c.SealHistory(ctx)
		if err != nil {
			return err
		}
		return a.Changed(cli.Change{What: "sealing has started and takes a few seconds; see tandem cdr history status", Index: done.Index, Object: done})
	})
	return cmd
}

func (a *app) historySQL() *cobra.Command {
	cmd := &cobra.Command{
		Use: "sql ENGINE", Short: "Print the table definitions for duckdb, clickhouse or trino", Example: "  tandem cdr history sql duckdb",
		Args: cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs), ValidArgs: segment.Engines(),
	}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		h, err := c.History(ctx)
		if err != nil {
			return err
		}
		var empty []string
		var warnings string
		for _, t := range h.Tables {
			there := t.Local
			if h.Bucket != "" {
				there = t.InBucket
			}
			if there == 0 {
				empty = append(empty, t.Name)
			}
			if there < t.Files {
				warnings += fmt.Sprintf("-- Warning: table %s lacks %d of its %d files at this location.\n", t.Name, t.Files-there, t.Files)
			}
		}
		_, err = fmt.Fprint(cmd.OutOrStdout(), warnings, segment.Definition(args[0], cmp.Or(h.Bucket, h.Directory), h.Region, empty))
		return err
	})
	return cmd
}

func (a *app) historyAbandon() *cobra.Command {
	cmd := &cobra.Command{
		Use: "abandon", Args: cobra.NoArgs, Short: "Continue without the rows of which no intact copy exists",
		Long: "Lists the parts of the history that no node, bucket or backup can supply. With --yes, the cluster stops waiting\n" +
			"for them. Balances and invoices do not change. Searches and exports of that period stay marked as incomplete.",
	}
	cmd.RunE = a.LongAPI(func(ctx context.Context, c *client.Client, _ []string) error {
		lost, err := c.AbandonHistory(ctx, client.Abandonment{DryRun: !a.Flags.Yes})
		if err != nil {
			return err
		}
		if len(lost.Items) == 0 {
			return a.Say("nothing to abandon: every part of the history has a copy\n")
		}
		type L = client.LostRows
		err = render.List(a.Printer(), lost.Items, []render.Column[L]{
			cli.Col("FILE", func(l L) any { return l.File }),
			cli.Col("ROWS", func(l L) any { return l.Rows }),
			cli.Col("FROM", func(l L) any { return l.From }),
			cli.Col("TO", func(l L) any { return l.To }),
			cli.Col("RESULT", func(l L) any {
				if l.Earlier {
					return "an earlier revision is used; repeat purges and erasures"
				}
				return "lost"
			}),
		})
		if err != nil || a.Flags.Yes {
			return err
		}
		return cli.Refused("abandon these rows", "the damaged files are deleted, and a copy that turns up later is not used")
	})
	return cmd
}

func (a *app) accountErase() *cobra.Command {
	cmd := &cobra.Command{
		Use: "erase ID", Args: cobra.ExactArgs(1), Short: "Erase a former customer's personal data",
		Long: "Removes the numbers, addresses, recordings and settings of a deleted account from the history. Amounts and\n" +
			"invoices stay. Without --yes, the command only shows what it has found. See: tandem help personal-data",
	}
	cmd.RunE = a.LongAPI(func(ctx context.Context, c *client.Client, args []string) error {
		found, r, err := c.EraseCustomer(ctx, client.Erasure{Account: args[0], DryRun: !a.Flags.Yes})
		if err != nil {
			return err
		}
		remains := ". This data will remain:"
		for _, r := range found.Remains {
			remains += "\n  " + a.remainder(r)
		}
		if a.Flags.Yes {
			return a.Changed(cli.Change{What: "the erasure has started; see tandem cdr history status" + remains, Index: r.Index, Object: found})
		}
		why := "this permanently erases the values of " + cli.Count(found.Changes, "change") + " in the audit trail"
		switch {
		case found.LastCall.IsZero():
		case found.AllTraces:
			why += ", the details of the customer's calls, and the SIP traces of all customers up to " + found.LastCall.Format(time.RFC3339) +
				" (finish the upgrade first to keep the traces of the others)"
		default:
			why += ", and the details, recordings and SIP traces of the customer's calls"
		}
		return cli.Refused("erase the personal data of "+args[0], why+remains)
	})
	return cmd
}
