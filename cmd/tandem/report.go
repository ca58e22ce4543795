package main

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/node/client"
	"tandem/node/office/report"
	"tandem/node/office/report/export"
)

// reportsCommand has one subcommand for each kind of report.
func (a *app) reportsCommand() *cobra.Command {
	var kinds []*cobra.Command
	for _, k := range report.Kinds() {
		kinds = append(kinds, a.reportCommand(k))
	}
	reports := cli.Group("report", "Show, save and schedule reports and statements", append(kinds, a.rebuildCommand())...)
	reports.Example = "  tandem report morning\n  tandem report profit --by carrier --period last-month --file profit.xlsx\n" +
		"  tandem report statement --account acme --period 2026-11 --file acme.pdf"
	return reports
}

var reportSummaries = map[string]string{
	"morning":      "Summarise the last day's problems, profit and amounts to bill",
	"profit":       "Show revenue, cost and profit, the lowest profit first",
	"statement":    "Create an account's statement in its language and time zone",
	"bill":         "Show what customers were charged for calls and fees",
	"settlement":   "Show what you owe carriers for calls and fees",
	"balance":      "Show each account's opening balance, payments, charges and closing balance",
	"traffic":      "Compare ASR, NER, ACD, PDD and MOS with the previous week",
	"audio":        "Rank carriers and customers by the calls with bad audio on their side",
	"causes":       "Show why calls ended or failed",
	"distribution": "Show histograms of post-dial delay and call duration",
	"fraud":        "Show blocked attempts, short calls and sudden increases in traffic",
	"illegal":      "List the IP addresses from which illegal calls came",
	"waivers":      "Show the value of connected time that was not charged, by reason",
	"top":          "List the ten destinations, accounts or gateways with the most minutes",
	"worst":        "List the ten destinations, accounts or gateways with the lowest NER",
}

func (a *app) reportCommand(k client.ReportKind) *cobra.Command {
	cmd := &cobra.Command{Use: k.Name, Args: cobra.NoArgs, Short: cmp.Or(reportSummaries[k.Name], k.Help)}
	var q client.ReportQuery
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&q.Period, "period", "", "today, yesterday, this-week, last-week, this-month, last-month, 2026-11, 2026-11-21 or an age (default "+k.Period+")")
	f.StringVar(&q.From, "from", "", "start time, instead of --period: 2026-11-21, 2026-11-21T10:00, RFC 3339 or an age such as 24h")
	f.StringVar(&q.To, "to", "", "end time, exclusive, in the same formats as --from (default now)")
	f.StringVar(&q.Zone, "zone", "", "time zone of the report (default TIME_ZONE, or the account's zone for a statement, bill or settlement)")
	if k.By != nil {
		f.StringVar(&q.By, "by", "", "group the rows by: "+strings.Join(k.By, ", ")+" (the default is the first in this list, unless --account, --card or --batch selects a finer grouping)")
		f.StringVar(&q.Sort, "sort", "", "sort by this column, named as in -o csv; put - before the name for descending order")
		f.IntVar(&q.Limit, "limit", 0, "maximum number of rows")
	}
	selections := map[string]struct {
		value *string
		help  string
	}{
		"account": {&q.Account, "only this customer, reseller or carrier"}, "reseller": {&q.Reseller, "show this reseller's profit instead of ours"},
		"mapping_gateway": {&q.MappingGateway, "only calls from this mapping gateway or phone"}, "gateway": {&q.Gateway, "only attempts at this routing gateway"},
		"destination": {&q.Destination, "only calls to this destination"},
		"batch":       {&q.Batch, "only calls with the calling cards of this batch"}, "card": {&q.Card, "only calls with this calling card"},
	}
	for _, name := range k.Selections {
		f.StringVar(selections[name].value, strings.ReplaceAll(name, "_", "-"), "", selections[name].help)
	}
	file := f.String("file", "", "write the report to this .pdf, .xlsx or .csv file")
	cmd.RunE = a.LongAPI(func(ctx context.Context, c *client.Client, _ []string) error {
		if a.Flags.UTC && q.Zone == "" {
			q.Zone = "UTC"
		}
		if *file != "" {
			return a.saveReport(ctx, c, k.Name, q, *file)
		}
		r, err := c.Report(ctx, k.Name, q)
		if err != nil {
			return err
		}
		return a.printReport(&r)
	})
	return cmd
}

func (a *app) printReport(r *client.Report) error {
	switch a.Flags.Format {
	case render.Table:
		_, err := fmt.Fprint(a.Out, export.Text(r))
		return err
	case render.CSV:
		if r.Partial {
			a.warnPartial()
		}
		return export.CSV(a.Out, r)
	}
	return render.Object(a.Printer(), r, nil)
}

func (a *app) saveReport(ctx context.Context, c *client.Client, kind string, q client.ReportQuery, name string) error {
	format := strings.ToLower(strings.TrimPrefix(filepath.Ext(name), "."))
	if export.Types[format] == "" {
		return cli.BadUsage("--file %s: the name must end in .pdf, .xlsx or .csv", name)
	}
	data, err := c.ReportFile(ctx, kind, q, format)
	if err != nil {
		return err
	}
	if err := os.WriteFile(name, data, 0o640); err != nil {
		return err
	}
	return a.Say("%s written, %d bytes\n", name, len(data))
}

func (a *app) rebuildCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "rebuild", Args: cobra.NoArgs, Short: "Recalculate the report statistics from the CDRs, on each node that you list in --addr"}
	cmd.RunE = a.API(func(ctx context.Context, _ *client.Client, _ []string) (failed error) {
		type rebuilt struct {
			Node string `json:"node"`
			Left uint64 `json:"left"`
		}
		var nodes []rebuilt
		for _, addr := range a.Flags.Addrs {
			c, err := a.ClientOf([]string{addr}, a.Flags.Token)
			if err != nil {
				return err
			}
			done, by, err := c.RebuildStatistics(ctx)
			failed = errors.Join(failed, err)
			if err == nil {
				nodes = append(nodes, rebuilt{by.Node, done.Count})
			}
		}
		return errors.Join(failed, render.List(a.Printer(), nodes, []render.Column[rebuilt]{
			cli.Col("NODE", func(r rebuilt) any { return r.Node }),
			cli.Col("STILL TO COUNT", func(r rebuilt) any { return r.Left }),
		}))
	})
	return cmd
}

func (a *app) scheduleCommand() *cobra.Command {
	type S = client.ReportSchedule
	n := a.noun(core.SubjectReportSchedule)
	show := n.show(func(t target) error {
		_, err := showObject(a, t, []render.Column[S]{
			cli.Col("NEXT", func(s S) any { return s.Next }),
			cli.Col("SENT", func(s S) any { return s.Sent }),
			cli.Col("LAST SENT", func(s S) any { return s.LastSent }),
			cli.Col("ERROR", func(s S) any { return s.Error }),
			cli.Col("UNDELIVERED", func(s S) any { return s.Undelivered }),
		})
		return err
	})
	return n.group(n.list(), show, n.create(), n.set(), n.remove())
}

func (a *app) logoCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "logo ID FILE", Args: cobra.ExactArgs(2), Short: "Set a letterhead's logo from a PNG or JPEG file"}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		logo, err := os.ReadFile(args[1])
		if err != nil {
			return err
		}
		if len(logo) > exports.MaxLogo {
			return cli.BadUsage("%s has %d bytes, but the limit is %d; 700 by 200 pixels are enough", args[1], len(logo), exports.MaxLogo)
		}
		_, err = c.PatchObject(ctx, fsm.EntityOf(core.SubjectLetterhead).Path, args[0], client.Patch{"logo": base64.StdEncoding.EncodeToString(logo)})
		if err != nil {
			return err
		}
		return a.Say("letterhead %q has the logo %s\n", args[0], args[1])
	})
	return cmd
}
