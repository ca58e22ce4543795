package api

import (
	"cmp"
	"context"
	"errors"
	"strconv"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/rates"
	"tandem/node/api/internal/problem"
	"tandem/node/api/internal/redact"
)

// resellerOperations lists the operations that a reseller may use. Each value is the kind of object in the operation's URL
// path. This file decides what a reseller may see. The state machine decides what a reseller may change.
var resellerOperations = map[string]core.SubjectKind{
	"list-schemas": 0, "list-accounts": 0, "list-phones": 0, "list-rate-tables": 0, "list-subscriptions": 0,
	"search-cdrs": 0, "export-cdrs": 0, "get-cdr": 0, "put-account": 0, "begin-dry-run": 0, "end-dry-run": 0,

	"get-account": core.SubjectAccount, "patch-account": core.SubjectAccount, "delete-account": core.SubjectAccount,
	"lock-account": core.SubjectAccount, "unlock-account": core.SubjectAccount, "top-up": core.SubjectAccount, "adjust": core.SubjectAccount,
	"account-ledger": core.SubjectAccount, "list-purchases": core.SubjectAccount,

	"list-reports": 0, "get-report": 0, "export-report": 0, // restricted by reports.narrow

	"list-invoices": 0, "get-invoice": 0, "get-invoice-pdf": 0, "export-invoices": 0, // restricted by invoiceViewer
	"credit-invoice": 0, "send-invoice": 0, "issue-invoice": core.SubjectAccount, "preview-invoice": core.SubjectAccount,
	"list-payment-options": core.SubjectAccount, "start-checkout": core.SubjectAccount, "list-online-payments": 0,
	"list-dids": 0, "list-did-offers": core.SubjectAccount, "list-did-targets": core.SubjectAccount, "order-did": core.SubjectAccount,

	"get-readiness": 0, // restricted by sight

	"search-calls": 0, "get-call": 0,

	"get-phone": core.SubjectPhone, "patch-phone": core.SubjectPhone, "get-subscription": core.SubjectSubscription,

	"get-rate-table": core.SubjectRateTable, "list-rates": core.SubjectRateTable, "get-rate": core.SubjectRateTable, "export-rates": core.SubjectRateTable,
	"set-rate": core.SubjectRateTable, "close-rate": core.SubjectRateTable, "rollback-rates": core.SubjectRateTable,
	"patch-rate-table": core.SubjectRateTable, "delete-rate-table": core.SubjectRateTable, "import-rates": core.SubjectRateTable, "put-rate-table": 0,
	"list-rate-versions": core.SubjectRateTable, "diff-rates": core.SubjectRateTable, "preview-rates": core.SubjectRateTable, "make-rate-deck": core.SubjectRateTable,

	"create-phone-credential": core.SubjectPhone, "revoke-phone-credentials": core.SubjectPhone,

	"put-phone": 0, "delete-phone": core.SubjectPhone, "list-payments": 0, "zero-account": core.SubjectAccount, "undo-payment": 0,

	"list-users": 0, "put-user": 0, "get-user": core.SubjectUser, "patch-user": core.SubjectUser, "delete-user": core.SubjectUser,
	"invite-user": core.SubjectUser,

	"list-report-schedules": 0, "put-report-schedule": 0, "get-report-schedule": core.SubjectReportSchedule,
	"patch-report-schedule": core.SubjectReportSchedule, "delete-report-schedule": core.SubjectReportSchedule,
	"list-letterheads": 0, "put-letterhead": 0,
	"get-letterhead": core.SubjectLetterhead, "patch-letterhead": core.SubjectLetterhead, "delete-letterhead": core.SubjectLetterhead,

	"list-mapping-gateways": 0, "put-mapping-gateway": 0,
	"get-mapping-gateway": core.SubjectMapping, "patch-mapping-gateway": core.SubjectMapping, "delete-mapping-gateway": core.SubjectMapping,
}

// confinedTo returns the reseller to whose accounts the request is restricted, or "" if there is no such reseller.
func confinedTo(ctx context.Context) string { return requesterFrom(ctx).token.Reseller }

// confineReseller restricts a request to the accounts of a reseller and its customers. Any other object gets the same
// response as an object that does not exist.
func (s *server) confineReseller(ctx huma.Context, who requester) *problem.Error {
	reseller, op, query := who.token.Reseller, ctx.Operation().OperationID, who.request.URL.Query()
	about := core.Subject{Kind: resellerOperations[op], ID: ctx.Param("id")}
	own, written := true, core.Time(0)
	switch op {
	case "list-payments", "search-cdrs", "export-cdrs":
		query.Del("gateway") // filtering by guessed gateway names would reveal carriers
		query.Del("actor")
		about = core.Subject{Kind: core.SubjectAccount, ID: cmp.Or(query.Get("account"), reseller)}
		if op != "list-payments" {
			query.Set("account", about.ID)
		}
	case "search-calls":
		query.Set("account", reseller)
	case "get-call":
		own = s.owns(ctx.Context(), redact.Branch(reseller).Portal(), scopeCall, about.ID)
	case "get-cdr":
		seq, _ := strconv.ParseUint(ctx.Param("seq"), 10, 64) // invalid input gives 0, which matches no CDR
		r, _, err := s.numbered(ctx.Context(), seq)
		own = err == nil && (r.Involves(reseller) || s.rejectedBelow(reseller, &r))
		written = r.Settled()
	}
	s.cfg.State.View(func(st *fsm.State) {
		if a, _ := st.Ledger.Account(reseller); about == (core.Subject{Kind: core.SubjectRateTable, ID: a.RateTable}) {
			own = op != "list-rate-versions" && op != "diff-rates" && op != "preview-rates" && !query.Has("from") // only the seller sees future versions
			query = narrow(redact.Portal{}, scopeRateTable, query)
		} else if about.Kind != 0 {
			own = st.Ledger.InBranch(reseller, st.Access.AccountOf(about))
		} else if written != 0 && written < a.Created { // the CDR belongs to an earlier account with the same name
			own = false
		}
	})
	if !own {
		return problem.NotFound("%s", who.request.URL.Path).WithHint("you can see only reseller %q and its customers", reseller)
	}
	if op == "import-rates" { // reject the request before its file is received
		if p, ok := errors.AsType[*problem.Error](s.checkRights(access.Author{Reseller: reseller}, &rates.ActivateRates{Table: about.ID})); ok {
			return p
		}
	}
	who.request.URL.RawQuery = query.Encode()
	return nil
}

// rejectedBelow reports whether a CDR belongs to a rejected call of a reseller's customer. Below
// [core.LevelRejectedResellers], such a CDR names no resellers.
func (s *server) rejectedBelow(reseller string, r *calls.CDR) (below bool) {
	s.cfg.State.View(func(st *fsm.State) {
		a := st.Ledger.FindAccount(r.Account)
		below = r.Answered == 0 && len(r.Resellers) == 0 && a != nil && r.Settled() >= a.CustomerSince() && st.Ledger.InBranch(reseller, a.ID)
	})
	return below
}

// visibleSince returns the time from which the API user may see an account's history. Earlier history is hidden,
// because account names can be reused and customers can move to another seller.
func (s *server) visibleSince(ctx context.Context, account string) (since core.Time) {
	_, inPortal := portalOf(requesterFrom(ctx))
	s.cfg.State.View(func(st *fsm.State) {
		switch a, _ := st.Ledger.Account(account); {
		case inPortal || confinedTo(ctx) == account:
			since = a.Created
		case confinedTo(ctx) != "":
			since = a.CustomerSince()
		}
	})
	return since
}
