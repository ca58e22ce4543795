package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/node/client"
)

func (a *app) cdrSearch() *cobra.Command {
	cmd := &cobra.Command{
		Use: "search", Args: cobra.NoArgs, Short: "Search CDRs, newest first",
		Example: "  tandem cdr search --account acme --from 24h --answered\n  tandem cdr search --mode illegal --source 203.0.113.0/24",
	}
	limit := cmd.Flags().Int("limit", 50, "maximum number of CDRs; 0 lists all, which is the default with -o csv")
	return a.withCDRFilter(cmd, func(ctx context.Context, c *client.Client, q client.CDRQuery) error {
		if a.Flags.Format == render.CSV || a.Flags.Format == render.NDJSON && *limit == 0 {
			if cmd.Flags().Changed("limit") {
				q.Limit = *limit
			}
			return a.exportCDRs(ctx, c, q)
		}
		q.Page = cli.Page(*limit)
		partial := false
		search := func(ctx context.Context, q client.CDRQuery) (client.List[client.CDR], error) {
			if q.Cursor != "" {
				a.Progress(0, 0)
			}
			return c.CDRs(ctx, q)
		}
		items, err := cli.Collect(*limit, client.Each(ctx, q, noting(&partial, search)))
		if err != nil {
			return err
		}
		if partial {
			a.warnPartial()
		}
		return cli.Listing(a.Session, items, *limit, cdrSummary())
	})
}

func (a *app) cdrExport() *cobra.Command {
	return a.withCDRFilter(&cobra.Command{
		Use: "export", Args: cobra.NoArgs, Short: "Export any number of CDRs as CSV or JSON lines",
		Example: "  tandem cdr export --account acme --from 2026-11-01 --to 2026-12-01 > calls.csv\n  tandem cdr export --answered -o ndjson > calls.ndjson",
		PreRunE: func(*cobra.Command, []string) error {
			switch a.Flags.Format {
			case render.JSON:
				return cli.BadUsage("an export has one CDR on each line: use -o ndjson or -o csv")
			case render.Table:
				a.Flags.Format = render.CSV
			}
			return nil
		},
	}, a.exportCDRs)
}

func (a *app) exportCDRs(ctx context.Context, c *client.Client, q client.CDRQuery) error {
	format := "csv"
	if a.Flags.Format == render.NDJSON {
		format = "ndjson"
	}
	lost, err := c.ExportCDRs(ctx, q, format, a.Out)
	if err != nil {
		f := cli.Explain(err)
		f.What, f.Next = "the export is incomplete: "+f.What, cmp.Or(f.Next, "discard the output and repeat the command")
		return f
	}
	if lost {
		fmt.Fprintln(a.ErrOut, "warning: some CDRs of this period are lost, so the export lacks them")
	}
	return nil
}

// withCDRFilter adds the flags that select CDRs to cmd, and makes cmd call run with their values.
func (a *app) withCDRFilter(cmd *cobra.Command, run func(context.Context, *client.Client, client.CDRQuery) error) *cobra.Command {
	var q client.CDRQuery
	f := cmd.Flags()
	from := f.String("from", "", "only calls that ended at or after this time: RFC 3339, an age (24h) or a date "+
		"(2026-11-21). Dates are in local time, or in UTC in an export and with --utc, -o csv or -o json")
	to := f.String("to", "", "only calls that ended before this time, in the same formats as --from")
	f.StringVar(&q.Account, "account", "", "only calls of this customer or carrier")
	f.StringVar(&q.Number, "number", "", "only calls from or to this number")
	f.StringVar(&q.Part, "part", "", "only calls whose caller or callee contains these digits (at least 3); this scans every CDR, so also give --from")
	f.StringVar(&q.Gateway, "gateway", "", "only calls through this mapping or routing gateway")
	f.StringVar(&q.Reason, "reason", "", "only calls with this end reason, such as normal or no-money")
	f.BoolVar(&q.Answered, "answered", false, "only answered calls")
	f.StringVar(&q.Mode, "mode", "", "billing mode: mapping, phone, bound, card, external, illegal or none")
	f.StringVar(&q.Source, "source", "", "IP address or network that the call came from, such as 203.0.113.0/24")
	f.Uint32Var(&q.MinDuration, "min-duration", 0, "only calls that lasted at least this many seconds")
	f.Uint32Var(&q.MaxDuration, "max-duration", 0, "only calls that lasted at most this many seconds")
	cmd.RunE = a.LongAPI(func(ctx context.Context, c *client.Client, _ []string) (err error) {
		now := time.Now()
		if q.From, err = a.moment(*from, now); err != nil {
			return cli.BadUsage("--from: %v", err)
		}
		if q.To, err = a.moment(*to, now); err != nil {
			return cli.BadUsage("--to: %v", err)
		}
		return run(ctx, c, q)
	})
	return cmd
}
