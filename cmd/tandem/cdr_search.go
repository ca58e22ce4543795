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
		Example: "  tandem cdr search --account acme --from 24h --answered\n  tandem cdr search --mode illegal --source 203.0.113.0/24\n" +
			"  tandem cdr search --from 24h --audio bad --audio-fault carrier",
	}
	limit := cmd.Flags().Int("limit", 50, "maximum number of CDRs; 0 lists all, which is the default with -o csv")
	return a.withCDRFilter(cmd, new(client.JournalQuery), func(ctx context.Context, c *client.Client, q client.CDRQuery) error {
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
		if q.Audio+q.AudioFault != "" || q.MaxMOS != 0 {
			return cli.Listing(a.Session, items, *limit, audioSummary())
		}
		return cli.Listing(a.Session, items, *limit, cdrSummary())
	})
}

func (a *app) cdrExport() *cobra.Command {
	cmd := &cobra.Command{
		Use: "export", Args: cobra.NoArgs, Short: "Export any number of CDRs as CSV or JSON lines",
		Long: "Exports CDRs, newest first. With --period, --zone, --invoice or --view customer, the export is a journal that adds up to\n" +
			"the statement, and --from and --to mean the same as for the statement. See tandem help customer-cdrs.",
		Example: "  tandem cdr export --account acme --view customer --period last-month > for-acme.csv\n" +
			"  tandem cdr export --account acme --from 2026-11-01 --to 2026-12-01 > calls.csv\n  tandem cdr export --answered -o ndjson > calls.ndjson",
		PreRunE: func(*cobra.Command, []string) error {
			switch a.Flags.Format {
			case render.JSON:
				return cli.BadUsage("an export has one CDR on each line: use -o ndjson or -o csv")
			case render.Table:
				a.Flags.Format = render.CSV
			}
			return nil
		},
	}
	j, f := new(client.JournalQuery), cmd.Flags()
	f.StringVar(&j.View, "view", "", "customer: only what the --account may see, without carriers and costs; full: all that you may see (default, except with --invoice)")
	f.StringVar(&j.Period, "period", "", "only CDRs booked in this period, as in a statement: yesterday, last-week, last-month, 2026-11 or 2026-11-21")
	f.StringVar(&j.Zone, "zone", "", "time zone of the period and of the times in CSV, such as Europe/Berlin (default in a journal: the account's time zone)")
	f.StringVar(&j.Invoice, "invoice", "", "only the CDRs that this invoice charges")
	return a.withCDRFilter(cmd, j, a.exportCDRs)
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

// withCDRFilter adds the flags that select CDRs to cmd, and makes cmd call run with their values. The
// argument journal holds the values of the flags that only an export has.
func (a *app) withCDRFilter(cmd *cobra.Command, journal *client.JournalQuery, run func(context.Context, *client.Client, client.CDRQuery) error) *cobra.Command {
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
	f.StringVar(&q.Audio, "audio", "", "only calls with this verdict about the audio: bad, no-audio, loss, jitter, delay, good or unknown")
	f.StringVar(&q.AudioFault, "audio-fault", "", "only calls whose audio had a problem on this side: caller, callee, customer or carrier")
	f.Float64Var(&q.MaxMOS, "max-mos", 0, "only calls whose MOS was at most this value in either direction, such as 3.5")
	cmd.RunE = a.LongAPI(func(ctx context.Context, c *client.Client, _ []string) (err error) {
		if q.Journal = *journal; q.Journal.Selected() {
			q.Journal.BookedFrom, q.Journal.BookedTo = *from, *to
			return run(ctx, c, q)
		}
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
