package api

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node/api/carrierbill"
	"tandem/node/api/openapi"
	"tandem/node/api/problem"
	"tandem/node/api/sheet"
	"tandem/node/client"
	"tandem/node/office/reconcile"
)

const maxBill = 256 << 20

func (s callsAPI) addReconciliations(api huma.API) {
	op := openapi.Operation(api, http.MethodPost, "/accounts/{id}/reconciliations", "reconcile-calls",
		"Reconcile a carrier's CDR file with your own CDRs", client.RoleBilling, client.RoleRouting)
	openapi.Register(api, s.takingFile(openapi.Tagged("cdrs", op), "The body is a CSV or XLSX file in any layout. "+
		"Calls are matched by Call-ID, or otherwise by their numbers and time. Nothing is changed."), s.reconcile)
}

type reconcileCalls struct {
	Named
	client.ReconcileQuery
}

func (s callsAPI) reconcile(ctx context.Context, in *reconcileCalls) (*object[client.Reconciliation], error) {
	var vendor ledger.Account
	var index uint64
	s.cfg.State.View(func(st *fsm.State) {
		vendor, _ = st.Ledger.Account(in.ID)
		index = st.Index()
	})
	if vendor.Type != ledger.Vendor {
		return nil, problem.NotFound("carrier %q", in.ID).WithHint("tandem account list")
	}
	layout, rules, err := carrierbill.Options(&in.ReconcileQuery, vendor.Currency)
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
	out := carrierbill.Summary(bill, report, rules, vendor.Currency)
	if in.Report != "" {
		out.Report, _, err = sheet.Write(in.Report, report.Rows)
	}
	return &object[client.Reconciliation]{Index: index, Body: out}, err
}

// compareBill compares a carrier's CDRs with ours. It fails if this node's copy of our CDRs is incomplete.
func (s callsAPI) compareBill(ctx context.Context, vendor string, bill *reconcile.Bill, rules reconcile.Rules) (*reconcile.Report, error) {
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
