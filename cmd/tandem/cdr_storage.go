package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/node/client"
)

func (a *app) cdrDays() *cobra.Command {
	cmd := &cobra.Command{Use: "days", Args: cobra.NoArgs, Short: "Show how much disk space the CDRs of each day take up"}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		days, err := c.StoredDays(ctx)
		if err != nil {
			return err
		}
		type D = client.StoredDay
		return render.List(a.Printer(), days.Items, []render.Column[D]{
			cli.Col("DAY", func(d D) any { return d.Day }),
			cli.Col("CDRS", func(d D) any { return d.CDRs }),
			cli.Col("TRANSFERS", func(d D) any { return d.Transfers }),
			cli.Col("SIZE", func(d D) any { return a.Size(d.Bytes) }),
		})
	})
	return cmd
}

func (a *app) cdrPurge() *cobra.Command {
	cmd := &cobra.Command{
		Use: "purge", Args: cobra.NoArgs, Short: "Erase the CDRs of calls from unknown sources and of blocked calls",
		Long: "Erases the CDRs of illegal calls in a period on all nodes, for example after a flood. An illegal call comes from\n" +
			"an unknown or blocked address, or has a blocked number.\n" +
			"CDRs of answered calls and CDRs with a charge are never erased.\n" +
			"Without --yes, the command only counts the CDRs. A node that is down erases them when it returns.",
		Example: "  tandem cdr purge --from 24h --source 203.0.113.0/24\n  tandem cdr purge --from 2026-11-20 --to 2026-11-21 --unanswered --yes",
	}
	var p client.Purge
	f := cmd.Flags()
	from := f.String("from", "", "start of the period: a day (2026-11-21), an age (24h) or RFC 3339")
	to := f.String("to", "0s", "end of the period, in the same forms")
	f.StringVar(&p.Source, "source", "", "only calls from this IP address or network")
	f.BoolVar(&p.Unanswered, "unanswered", false, "erase all unanswered calls, not only illegal calls")
	cmd.RunE = a.LongAPI(func(ctx context.Context, c *client.Client, _ []string) (err error) {
		if p.From, err = a.moment(*from, time.Now()); err != nil || p.From.IsZero() {
			return cli.BadUsage("--from needs the start of the period, such as 2026-11-21 or 24h")
		}
		if p.To, err = a.moment(*to, time.Now()); err != nil {
			return cli.BadUsage("--to: %v", err)
		}
		p.DryRun = !a.Flags.Yes
		done, err := c.PurgeCDRs(ctx, p)
		if err != nil {
			return err
		}
		if p.DryRun {
			return cli.Refused("purge "+cli.Count(done.Count, "CDR"), "purged CDRs cannot be restored, and reports will no longer count them")
		}
		return a.Changed(cli.Change{What: "all nodes are now erasing the CDRs", Index: done.Index, Object: done})
	})
	return cmd
}
