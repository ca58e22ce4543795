package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"tandem/billing"
	"tandem/cmd/tandem/reconcile"
	"tandem/cmd/tandem/render"
	"tandem/node/api/client"
	"tandem/node/deck"
)

// longestCall is how long after a period the records of its calls are looked for: they are
// kept by their end.
const longestCall = 24 * time.Hour

// reconciliation is one run of "tandem reconcile". The work is done here and not on a node,
// whose calls would wait for it.
type reconciliation struct {
	*app
	file                           deck.CallOptions
	rules                          reconcile.Rules
	zone, from, to, prefix, report string
}

func (a *app) reconcileCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "reconcile VENDOR FILE", Short: "Compare a carrier's list of calls with our records", Args: cobra.ExactArgs(2),
		Long: "Compares a carrier's calls, CSV of any make or XLSX, with ours: by Call-ID, else by numbers and time.\n" +
			"Disputed is what the vendor bills above our cost, call by call. tandem help money says more.",
		Example: "  tandem reconcile telco november.csv --zone Europe/Berlin --report dispute.xlsx",
		PreRun:  a.allowTimeForFiles,
	}
	r, f := &reconciliation{app: a}, cmd.Flags()
	f.StringVar(&r.report, "report", "", "write the differences to this file, .xlsx or .csv")
	f.StringVar(&r.from, "from", "", "begin of the billed period; default: the file's first call")
	f.StringVar(&r.to, "to", "", "its end, which is no part of it; default: after the file's last call")
	f.StringVar(&r.zone, "zone", "UTC", "of the times in the file")
	f.StringVar(&r.prefix, "prefix", "", "tech prefix that we send and the file leaves out")
	f.DurationVar(&r.rules.Time, "time-tolerance", 5*time.Second, "how far the two clocks may differ")
	f.DurationVar(&r.rules.Duration, "duration-tolerance", time.Second, "how far two durations may differ")
	f.TextVar(&r.rules.Cost, "cost-tolerance", billing.Unit/10_000, "how far two costs may differ")
	f.StringToStringVar(&r.file.Columns, "column", nil, "title of a column, such as cost=Total: caller, callee, start, time, duration, cost, call-id")
	f.StringVar(&r.file.Layout.Sheet, "sheet", "", "sheet of a workbook")
	f.StringVar(&r.file.Layout.Decimal, "decimal", "", "point or comma")
	f.StringVar(&r.file.Layout.Dates, "dates", "", "day-month-year or month-day-year")
	cmd.RunE = a.api(func(ctx context.Context, c *client.Client, args []string) error {
		return r.run(ctx, c, args[0], args[1])
	})
	return cmd
}

func (r *reconciliation) run(ctx context.Context, c *client.Client, vendor, file string) error {
	account, _, err := c.Account(ctx, vendor)
	if err != nil {
		return err
	}
	if account.Type != client.AccountVendor {
		return badUsage("account %q is no vendor", vendor)
	}
	r.file.Currency = account.Currency
	theirs, err := r.theirs(file)
	if err != nil {
		return err
	}
	if err := r.period(theirs); err != nil {
		return usage(err)
	}
	ours, err := r.ours(ctx, c, vendor)
	if err != nil {
		return err
	}
	report := reconcile.Compare(ours, theirs, r.rules)
	if r.report != "" {
		if err := r.writeTable(r.report, report.Rows); err != nil {
			return err
		}
	}
	type S = reconcile.Sum
	return render.List(r.printer(), append(report.Sums[:], report.Total()), []render.Column[S]{
		col("FINDING", func(s S) any { return s.Finding }),
		col("CALLS", func(s S) any { return s.Calls }),
		col("OUR COST", func(s S) any { return s.Ours }),
		col("THEIR COST", func(s S) any { return s.Theirs }),
		col("DISPUTED", func(s S) any { return s.Disputed }),
		col("CUR", func(S) any { return account.Currency }),
	})
}

// theirs reads the carrier's file, and says how.
func (r *reconciliation) theirs(file string) (calls []*reconcile.Call, err error) {
	if r.file.Zone, err = time.LoadLocation(r.zone); err != nil {
		return nil, badUsage("--zone: %v", err)
	}
	text, err := r.read(file)
	if err != nil {
		return nil, err
	}
	reading, err := deck.ReadCalls(text, r.file, func(c deck.Call) { calls = append(calls, reconcile.Theirs(c)) })
	if err != nil {
		return nil, &failure{Code: exitFailed, What: file + " not compared", Why: err.Error(), Next: "say how it is written: --column, --sheet, --decimal, --dates"}
	}
	return calls, r.say("%s", readBy(&reading))
}

// period finds out which time the file is about.
func (r *reconciliation) period(theirs []*reconcile.Call) error {
	from, badFrom := r.moment(r.from, time.Now())
	to, badTo := r.moment(r.to, time.Now())
	if err := cmp.Or(badFrom, badTo); err != nil {
		return err
	}
	if len(theirs) > 0 && theirs[0].Answered != 0 {
		byTime := func(a, b *reconcile.Call) int { return cmp.Compare(a.Answered, b.Answered) }
		from.Time = cmp.Or(from.Time, time.UnixMilli(slices.MinFunc(theirs, byTime).Answered))
		to.Time = cmp.Or(to.Time, time.UnixMilli(slices.MaxFunc(theirs, byTime).Answered).Add(time.Second))
	}
	if from.IsZero() || !to.After(from.Time) {
		return fmt.Errorf("no period from %q to %q: give --from and --to", from, to)
	}
	r.rules.From, r.rules.To = from.UnixMilli(), to.UnixMilli()
	return nil
}

// ours fetches our records of the period. Of a call that was amended the newest one counts.
func (r *reconciliation) ours(ctx context.Context, c *client.Client, vendor string) ([]*reconcile.Call, error) {
	q := client.CDRQuery{Page: page(0), Account: vendor}
	q.From.Time, q.To.Time = time.UnixMilli(r.rules.From).Add(-r.rules.Time), time.UnixMilli(r.rules.To).Add(longestCall)
	newest, partial := map[uint64]*reconcile.Call{}, false
	for call, err := range client.Each(ctx, q, noting(&partial, c.CarriedCalls)) {
		if err != nil {
			return nil, err
		}
		if first := cmp.Or(call.Amends, call.CDR); newest[first] == nil || newest[first].Number < call.CDR {
			newest[first] = reconcile.Ours(call, r.prefix)
		}
	}
	if partial {
		return nil, &failure{Code: exitFailed, What: "nothing compared", Why: "this node lacks call records", Next: "wait, or ask another one with --addr"}
	}
	return slices.SortedFunc(maps.Values(newest), func(a, b *reconcile.Call) int { return cmp.Compare(a.Number, b.Number) }), nil
}
