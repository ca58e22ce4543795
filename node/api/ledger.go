package api

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/data/cdr"
	"tandem/node/office/report"
)

func (s *server) addLedger(api huma.API) {
	openapi.Register(api, openapi.Tagged("accounts", openapi.Operation(api, http.MethodGet, "/accounts/{id}/ledger", "account-ledger",
		"List an account's transfers, newest first")), s.ledger)
	openapi.Register(api, openapi.Tagged("accounts", openapi.Operation(api, http.MethodGet, "/ledger", "ledger-sums",
		"Total the balances of all accounts by currency", client.RoleOperator, client.RoleBilling, client.RoleRouting, client.RoleChaos, client.RoleAuditor)), s.ledgerSums)
}

type listNamed struct {
	Named
	Paging
}

type listLedger struct {
	Named
	Paging
	client.LedgerPeriod
}

func (s *server) ledger(ctx context.Context, in *listLedger) (*page[client.Transfer], error) {
	before := pageSequence(ctx)
	var name string
	var index uint64
	var counts fsm.Counts
	var serials core.Serials
	s.cfg.State.View(func(st *fsm.State) {
		index, counts, serials = st.Index(), st.Counts(), st.Serials()
		if a, ok := st.Ledger.Account(in.ID); ok {
			name = a.Type.String() + ":" + a.ID
		}
	})
	if name == "" {
		return nil, problem.NotFound("account %q", in.ID).WithHint("tandem account list")
	}
	var span report.Span
	if p := in.LedgerPeriod; p != (client.LedgerPeriod{}) {
		var err error
		if span, err = s.reportMaker().Span(client.ReportQuery{Account: in.ID, Period: p.Period, From: p.From, To: p.To, Zone: p.Zone}); err != nil {
			return nil, s.reportProblem(err)
		}
	}
	rows, next, err := s.cfg.CDRs.Ledger(ctx, name, max(span.From, s.visibleSince(ctx, in.ID)), span.To, before, in.Limit)
	if err != nil && !cdr.Incomplete(err) {
		return nil, s.unavailable(err)
	}
	items := make([]client.Transfer, 0, len(rows))
	for i := range rows {
		items = append(items, view.Transfer(&rows[i], serials))
	}
	out := listed(ctx, items, sequenceKey(next), index)
	if s.within != nil {
		counts = s.within.counts
	}
	_, gaps := s.cfg.CDRs.Missing(counts.CDRs, counts.Transfers)
	out.Body.Partial = err != nil || len(gaps) > 0
	return out, nil
}

// ledgerSums totals the ledger, with all totals taken at the same log index.
func (s *server) ledgerSums(ctx context.Context, _ *Reading) (*page[client.LedgerSum], error) {
	var sums []ledger.Sum
	var index uint64
	var err error
	s.cfg.State.View(func(st *fsm.State) {
		sums, err = st.Ledger.OperatorSums()
		index = st.Index()
	})
	if err != nil {
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "%v", err).WithHint("look for accounts with an " +
			"extremely large balance, and correct each balance with an adjustment")
	}
	items := make([]client.LedgerSum, 0, len(sums))
	for _, sum := range sums {
		items = append(items, client.LedgerSum{
			Currency: sum.Currency, Customers: sum.Customers, Carriers: sum.Carriers, House: sum.House, Reserved: sum.Reserved, Sum: sum.Total,
		})
	}
	return listed(ctx, items, "", index), nil
}
