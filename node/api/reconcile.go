package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/schema"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/internal/sheet"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/office/deck"
	"tandem/node/office/reconcile"
)

const maxBill = 256 << 20

func (s *server) addReconciliations(api huma.API) {
	op := openapi.Operation(api, http.MethodPost, "/accounts/{id}/reconciliations", "reconcile-calls",
		"Reconcile a carrier's CDR file with your own CDRs", client.RoleBilling, client.RoleRouting)
	openapi.Register(api, s.takingFile(openapi.Tagged("cdrs", op), "The body is a CSV or XLSX file in any layout. "+
		"Calls are matched by Call-ID, or otherwise by their numbers and time. Nothing is changed."), s.reconcile)
}

type reconcileCalls struct {
	Named
	client.ReconcileQuery
}

func (s *server) reconcile(ctx context.Context, in *reconcileCalls) (*object[client.Reconciliation], error) {
	var vendor ledger.Account
	var index uint64
	s.cfg.State.View(func(st *fsm.State) {
		vendor, _ = st.Ledger.Account(in.ID)
		index = st.Index()
	})
	if vendor.Type != ledger.Vendor {
		return nil, problem.NotFound("carrier %q", in.ID).WithHint("tandem account list")
	}
	layout, rules, err := reconcileOptions(&in.ReconcileQuery, vendor.Currency)
	if err != nil {
		return nil, err
	}
	file, err := uploaded(ctx, maxBill)
	if err != nil {
		return nil, err
	}
	bill, err := reconcile.ReadBill(file, layout)
	if err != nil {
		return nil, sheet.Unreadable(err, "describe the file's format: its columns (by title or number), sheet, separator, decimal separator and date order")
	}
	rules.From, rules.To = cmp.Or(rules.From, bill.First), cmp.Or(rules.To, bill.Last+time.Second.Milliseconds())
	if rules.From <= 0 || rules.To <= rules.From {
		return nil, problem.BadField("query.from", in.From, "the period cannot be read from the file: set from and to")
	}
	report, err := s.compareBill(ctx, in.ID, bill, rules)
	if err != nil {
		return nil, err
	}
	out := reconcileSummary(bill, report, rules, vendor.Currency)
	if in.Report != "" {
		out.Report, _, err = sheet.Write(in.Report, report.Rows)
	}
	return &object[client.Reconciliation]{Index: index, Body: out}, err
}

// compareBill compares a carrier's CDRs with ours. It fails if this node's copy of our CDRs is incomplete.
func (s *server) compareBill(ctx context.Context, vendor string, bill *reconcile.Bill, rules reconcile.Rules) (*reconcile.Report, error) {
	var counts fsm.Counts
	var serials core.Serials
	s.cfg.State.View(func(st *fsm.State) { counts, serials = st.Counts(), st.Serials() })
	if err := s.cfg.CDRs.SyncAll(ctx); err != nil {
		return nil, s.unavailable(err)
	}
	if gaps, _ := s.cfg.CDRs.Missing(counts.CDRs, counts.Transfers); len(gaps) > 0 {
		return nil, problem.New(http.StatusMisdirectedRequest, client.CodeElsewhere, "%s does not have all CDRs yet", s.cfg.Node).WithHint("wait until this node has fetched the missing CDRs, or use another node (--addr)")
	}
	ours, err := reconcile.Ours(ctx, s.cfg.CDRs, serials, vendor, rules)
	switch {
	case errors.Is(err, reconcile.ErrTooMany):
		return nil, problem.New(http.StatusRequestEntityTooLarge, client.CodeTooLarge, "%v", err).WithHint("split the carrier's file into one file per day, and reconcile each file separately")
	case err != nil:
		return nil, s.unavailable(err)
	}
	return reconcile.Compare(ctx, ours, &bill.Calls, rules)
}

const (
	maxTolerance     = 10 * time.Minute
	shownDifferences = 100 // maximum number of calls listed for each kind of difference
)

// reconcileOptions checks the parameters of a request, and returns how to read the file and how to match its calls.
func reconcileOptions(in *client.ReconcileQuery, currency string) (deck.CallOptions, reconcile.Rules, error) {
	var f problem.Fields
	o := deck.CallOptions{
		Layout: client.DeckLayout{Sheet: in.Sheet, Decimal: in.Decimal, Dates: in.Dates, Separator: in.Separator, Columns: map[string]string{}},
		Zone:   cmp.Or(problem.ParsedQuery(&f, "zone", in.Zone, time.LoadLocation), time.UTC), Currency: currency,
	}
	for _, column := range in.Columns {
		field, title, ok := strings.Cut(column, "=")
		o.Layout.Columns[field] = title
		if !ok {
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

// reconcileSummary returns the totals of a CDR comparison. It also lists the first few differences of each kind.
func reconcileSummary(bill *reconcile.Bill, report *reconcile.Report, rules reconcile.Rules, currency string) client.Reconciliation {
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
