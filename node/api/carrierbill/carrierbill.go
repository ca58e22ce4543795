// Package carrierbill converts between the API and package reconcile, which compares a carrier's CDRs with ours. It
// reads no CDRs itself. Call [Options] before the comparison and [Summary] after it.
package carrierbill

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/node/api/problem"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/office/deck"
	"tandem/node/office/reconcile"
)

const (
	maxTolerance     = 10 * time.Minute
	shownDifferences = 100 // maximum number of calls listed for each kind of difference
)

// Options checks the parameters of a request, and returns how to read the file and how to match its calls.
func Options(in *client.ReconcileQuery, currency string) (deck.CallOptions, reconcile.Rules, error) {
	var f problem.Fields
	o := deck.CallOptions{
		Layout: client.DeckLayout{Sheet: in.Sheet, Decimal: in.Decimal, Dates: in.Dates, Separator: in.Separator, Columns: map[string]string{}},
		Zone:   cmp.Or(problem.ParsedQuery(&f, "zone", in.Zone, time.LoadLocation), time.UTC), Currency: currency,
	}
	for _, column := range in.Columns {
		field, title, ok := strings.Cut(column, "=")
		if o.Layout.Columns[field] = title; !ok {
			f.Add("query.column", column, "must be FIELD=TITLE, such as cost=Total")
		}
	}
	millis := func(text string) (int64, error) { return parseMillis(text, o.Zone) }
	rules := reconcile.Rules{
		Time:     problem.ParsedQuery(&f, "time_tolerance", in.TimeTolerance, parseTolerance),
		Duration: problem.ParsedQuery(&f, "duration_tolerance", in.DurationTolerance, parseTolerance),
		Cost:     max(problem.ParsedQuery(&f, "cost_tolerance", in.CostTolerance, billing.ParseAmount), 0),
		From:     problem.ParsedQuery(&f, "from", in.From, millis),
		To:       problem.ParsedQuery(&f, "to", in.To, millis),
		Prefix:   in.Prefix,
	}
	return o, rules, f.Err()
}

func parseTolerance(text string) (time.Duration, error) {
	d, err := schema.ParseDuration(text)
	if err == nil && (d < 0 || d > maxTolerance) {
		err = fmt.Errorf("must be between 0 and %s", maxTolerance)
	}
	return d, err
}

func parseMillis(text string, zone *time.Location) (int64, error) {
	if text == "" {
		return 0, nil
	}
	for _, layout := range append(problem.LocalLayouts(), time.RFC3339) {
		if t, err := time.ParseInLocation(layout, text, zone); err == nil {
			return t.UnixMilli(), nil
		}
	}
	return 0, problem.ErrLocalTime
}

// Summary returns the totals of a CDR comparison. It also lists the first few differences of each kind.
func Summary(bill *reconcile.Bill, report *reconcile.Report, rules reconcile.Rules, currency string) client.Reconciliation {
	out := client.Reconciliation{
		Currency: currency, From: view.Time(core.Time(rules.From * 1000)), To: view.Time(core.Time(rules.To * 1000)),
		Reading: bill.Reading, Sums: report.Sums(), Differences: []client.CallDifference{},
	}
	shown := map[string]int{}
	for d := range report.Differences {
		if shown[d.Finding]++; shown[d.Finding] <= shownDifferences {
			out.Differences = append(out.Differences, d)
		}
	}
	return out
}
