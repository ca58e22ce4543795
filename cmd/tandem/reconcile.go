package main

import (
	"context"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/cli"
	"tandem/cmd/tandem/render"
	"tandem/node/client"
)

func (a moneyCommands) reconcileCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "reconcile VENDOR FILE", Short: "Compare a carrier's list of calls with our records", Args: cobra.ExactArgs(2),
		Long: "Compares a carrier's calls, CSV of any make or XLSX, with ours: by Call-ID, else by numbers and time.\n" +
			"Disputed is what the vendor bills above our cost, call by call. tandem help money says more.",
		Example: "  tandem reconcile telco november.csv --zone Europe/Berlin --report dispute.xlsx",
		PreRun:  a.allowTimeForFiles,
	}
	q, f := client.ReconcileQuery{}, cmd.Flags()
	report := f.String("report", "", "write the differences to this file, .xlsx or .csv")
	f.StringVar(&q.From, "from", "", "begin of the billed period; default: the file's first call")
	f.StringVar(&q.To, "to", "", "its end, which is no part of it; default: after the file's last call")
	f.StringVar(&q.Zone, "zone", "UTC", "of the times in the file, and of --from and --to")
	f.StringVar(&q.Prefix, "prefix", "", "tech prefix that we send and the file leaves out")
	f.StringVar(&q.TimeTolerance, "time-tolerance", "5s", "how far the two clocks may differ")
	f.StringVar(&q.DurationTolerance, "duration-tolerance", "1s", "how far two durations may differ")
	f.StringVar(&q.CostTolerance, "cost-tolerance", "0.0001", "how far two costs may differ")
	f.StringSliceVar(&q.Columns, "column", nil, "title of a column, such as cost=Total: caller, callee, start, time, duration, cost, call-id")
	f.StringVar(&q.Sheet, "sheet", "", "sheet of a workbook")
	f.StringVar(&q.Decimal, "decimal", "", "point or comma")
	f.StringVar(&q.Dates, "dates", "", "day-month-year or month-day-year")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		file, err := a.read(args[1])
		if err != nil {
			return err
		}
		q.Report = client.FormatOf(*report)
		found, err := c.Reconcile(ctx, args[0], file, q)
		if err != nil {
			return fmt.Errorf("%s not compared: %w", args[1], err)
		}
		if *report != "" {
			if err := os.WriteFile(*report, found.Report, 0o644); err != nil {
				return err
			}
		}
		return a.reconciled(&found)
	})
	return cmd
}

func (a moneyCommands) reconciled(found *client.Reconciliation) error {
	if err := a.Say("%s", readBy(&found.Reading)); err != nil {
		return err
	}
	type S = client.FindingSum
	err := render.List(a.Printer(), found.Sums, []render.Column[S]{
		cli.Col("FINDING", func(s S) any { return s.Finding }),
		cli.Col("CALLS", func(s S) any { return s.Calls }),
		cli.Col("OUR COST", func(s S) any { return s.Ours }),
		cli.Col("THEIR COST", func(s S) any { return s.Theirs }),
		cli.Col("DISPUTED", func(s S) any { return s.Disputed }),
		cli.Col("CUR", func(S) any { return found.Currency }),
	})
	if err != nil || !mostlyUnpaired(found.Sums) {
		return err
	}
	return a.Say("most of the file's calls are unknown here: look at --zone and --prefix before you dispute them\n")
}

// mostlyUnpaired reports whether we lack more of the carrier's calls than we have.
func mostlyUnpaired(sums []client.FindingSum) bool {
	balance := 0
	for _, s := range sums {
		switch s.Finding {
		case "only theirs":
			balance += s.Calls
		case "matched", "other duration", "other price":
			balance -= s.Calls
		}
	}
	return balance > 0
}
