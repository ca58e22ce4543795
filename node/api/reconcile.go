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
	"tandem/node/api/openapi"
	"tandem/node/api/problem"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/office/deck"
	"tandem/node/office/reconcile"
)

const (
	maxBill          = 256 << 20
	maxTolerance     = 10 * time.Minute
	shownDifferences = 100 // of each finding
)

func (s callsAPI) addReconciliations(api huma.API) {
	op := openapi.Operation(api, http.MethodPost, "/accounts/{id}/reconciliations", "reconcile-calls",
		"Compare a vendor's file of calls with our records", client.RoleBilling, client.RoleRouting)
	openapi.Register(api, s.takingFile(openapi.Tagged("cdrs", op), "CSV of any make, or XLSX. Calls are paired by Call-ID, else by numbers and time. Nothing is changed."), s.reconcile)
}

type reconcileCalls struct {
	Named
	client.ReconcileQuery
}

func (in *reconcileCalls) options(currency string) (deck.CallOptions, reconcile.Rules, error) {
	var f problem.Fields
	o := deck.CallOptions{
		Layout: client.DeckLayout{Sheet: in.Sheet, Decimal: in.Decimal, Dates: in.Dates}, Columns: map[string]string{},
		Zone: cmp.Or(parsedQuery(&f, "zone", in.Zone, time.LoadLocation), time.UTC), Currency: currency,
	}
	for _, column := range in.Columns {
		field, title, ok := strings.Cut(column, "=")
		if o.Columns[field] = title; !ok {
			f.Add("query.column", column, "want FIELD=TITLE, such as cost=Total")
		}
	}
	millis := func(text string) (int64, error) { return parseMillis(text, o.Zone) }
	rules := reconcile.Rules{
		Time:     parsedQuery(&f, "time_tolerance", in.TimeTolerance, parseTolerance),
		Duration: parsedQuery(&f, "duration_tolerance", in.DurationTolerance, parseTolerance),
		Cost:     max(parsedQuery(&f, "cost_tolerance", in.CostTolerance, billing.ParseAmount), 0),
		From:     parsedQuery(&f, "from", in.From, millis),
		To:       parsedQuery(&f, "to", in.To, millis),
		Prefix:   in.Prefix,
	}
	return o, rules, f.Err()
}

func parseTolerance(text string) (time.Duration, error) {
	d, err := schema.ParseDuration(text)
	if err == nil && (d < 0 || d > maxTolerance) {
		err = fmt.Errorf("want 0 to %s", maxTolerance)
	}
	return d, err
}

func parseMillis(text string, zone *time.Location) (int64, error) {
	if text == "" {
		return 0, nil
	}
	for _, layout := range append(localLayouts(), time.RFC3339) {
		if t, err := time.ParseInLocation(layout, text, zone); err == nil {
			return t.UnixMilli(), nil
		}
	}
	return 0, errLocalTime
}

func (s callsAPI) reconcile(ctx context.Context, in *reconcileCalls) (*object[client.Reconciliation], error) {
	var vendor ledger.Account
	var index uint64
	s.cfg.State.View(func(st *fsm.State) {
		vendor, _ = st.Ledger.Account(in.ID)
		index = st.Index()
	})
	if vendor.Type != ledger.Vendor {
		return nil, problem.NotFound("vendor %q", in.ID).WithHint("tandem account list")
	}
	options, rules, err := in.options(vendor.Currency)
	if err != nil {
		return nil, err
	}
	file, err := uploaded(ctx, maxBill)
	if err != nil {
		return nil, err
	}
	bill, err := reconcile.ReadBill(file, options)
	if err != nil {
		return nil, unreadable(err, "say how it is written: --column, --sheet, --decimal, --dates")
	}
	rules.From, rules.To = cmp.Or(rules.From, bill.First), cmp.Or(rules.To, bill.Last+time.Second.Milliseconds())
	if rules.From <= 0 || rules.To <= rules.From {
		return nil, problem.BadField("query.from", in.From, "neither the file nor from and to give a period")
	}
	report, err := s.compareBill(ctx, in.ID, bill, rules)
	if err != nil {
		return nil, err
	}
	out := client.Reconciliation{
		Currency: vendor.Currency, From: view.Time(core.Time(rules.From * 1000)), To: view.Time(core.Time(rules.To * 1000)),
		Reading: bill.Reading, Sums: report.Sums(), Differences: []client.CallDifference{},
	}
	shown := map[string]int{}
	for d := range report.Differences {
		if shown[d.Finding]++; shown[d.Finding] <= shownDifferences {
			out.Differences = append(out.Differences, d)
		}
	}
	if in.Report != "" {
		out.Report, _, err = tableFile(in.Report, report.Rows)
	}
	return &object[client.Reconciliation]{Index: index, Body: out}, err
}

// compareBill refuses while this node lacks records: their calls would be disputed.
func (s callsAPI) compareBill(ctx context.Context, vendor string, bill *reconcile.Bill, rules reconcile.Rules) (*reconcile.Report, error) {
	var counts fsm.Counts
	var serials core.Serials
	s.cfg.State.View(func(st *fsm.State) { counts, serials = st.Counts(), st.Serials() })
	if err := s.cfg.CDRs.SyncAll(ctx); err != nil {
		return nil, s.unavailable(err)
	}
	if gaps, _ := s.cfg.CDRs.Missing(counts.CDRs, counts.Transfers); len(gaps) > 0 {
		return nil, problem.New(http.StatusMisdirectedRequest, client.CodeElsewhere, "%s lacks call records", s.cfg.Node).WithHint("wait, or ask another node with --addr")
	}
	ours, err := reconcile.Ours(ctx, s.cfg.CDRs, serials, vendor, rules)
	switch {
	case errors.Is(err, reconcile.ErrTooMany):
		return nil, problem.New(http.StatusRequestEntityTooLarge, client.CodeTooLarge, "%v", err).WithHint("divide the file by days")
	case err != nil:
		return nil, s.unavailable(err)
	}
	return reconcile.Compare(ctx, ours, &bill.Calls, rules)
}
