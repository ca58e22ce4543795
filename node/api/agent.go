package api

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/node/api/problem"
	"tandem/node/api/redact"
	"tandem/node/client"
)

// agentOperations lists the operations that a reseller may use. Each value is the kind of object in the operation's URL
// path. This file decides what a reseller may see. The state machine decides what a reseller may change.
var agentOperations = map[string]core.SubjectKind{
	"list-schemas": 0, "list-accounts": 0, "list-phones": 0, "list-rate-tables": 0, "list-subscriptions": 0,
	"search-cdrs": 0, "get-cdr": 0, "put-account": 0,

	"get-account": core.SubjectAccount, "patch-account": core.SubjectAccount, "delete-account": core.SubjectAccount,
	"lock-account": core.SubjectAccount, "unlock-account": core.SubjectAccount, "top-up": core.SubjectAccount, "adjust": core.SubjectAccount,
	"account-ledger": core.SubjectAccount, "list-purchases": core.SubjectAccount,

	"list-reports": 0, "get-report": 0, "export-report": 0, // restricted by reports.narrow

	"list-invoices": 0, "get-invoice": 0, "get-invoice-pdf": 0, "export-invoices": 0, // restricted by invoicing.Viewer
	"credit-invoice": 0, "send-invoice": 0, "issue-invoice": core.SubjectAccount, "preview-invoice": core.SubjectAccount,
	"list-payment-options": core.SubjectAccount, "start-checkout": core.SubjectAccount, "list-online-payments": 0,
	"list-dids": 0, "list-did-offers": core.SubjectAccount, "list-did-targets": core.SubjectAccount, "order-did": core.SubjectAccount,

	"search-calls": 0, "get-call": 0,

	"get-phone": core.SubjectPhone, "patch-phone": core.SubjectPhone, "get-subscription": core.SubjectSubscription,

	"get-rate-table": core.SubjectRateTable, "list-rates": core.SubjectRateTable, "get-rate": core.SubjectRateTable, "export-rates": core.SubjectRateTable,
	"set-rate": core.SubjectRateTable, "close-rate": core.SubjectRateTable, "rollback-rates": core.SubjectRateTable,
	"patch-rate-table": core.SubjectRateTable, "delete-rate-table": core.SubjectRateTable, "import-rates": core.SubjectRateTable, "put-rate-table": 0,
	"list-rate-versions": core.SubjectRateTable, "diff-rates": core.SubjectRateTable, "make-price-list": core.SubjectRateTable,

	"put-phone": 0, "delete-phone": core.SubjectPhone, "list-payments": 0, "zero-account": core.SubjectAccount, "undo-payment": 0,

	"list-users": 0, "put-user": 0, "get-user": core.SubjectUser, "patch-user": core.SubjectUser, "delete-user": core.SubjectUser,
	"list-report-schedules": 0, "put-report-schedule": 0, "get-report-schedule": core.SubjectReportSchedule,
	"patch-report-schedule": core.SubjectReportSchedule, "delete-report-schedule": core.SubjectReportSchedule,
	"list-letterheads": 0, "put-letterhead": 0,
	"get-letterhead": core.SubjectLetterhead, "patch-letterhead": core.SubjectLetterhead, "delete-letterhead": core.SubjectLetterhead,

	"list-mapping-gateways": 0, "put-mapping-gateway": 0,
	"get-mapping-gateway": core.SubjectMapping, "patch-mapping-gateway": core.SubjectMapping, "delete-mapping-gateway": core.SubjectMapping,
}

// confinedTo returns the reseller to whose accounts the request is restricted, or "" if there is no such reseller.
func confinedTo(ctx context.Context) string { return asking(ctx).token.Agent }

// confineAgent restricts a request to the accounts of a reseller and its customers. Any other object gets the same
// response as an object that does not exist.
func (s *server) confineAgent(ctx huma.Context, who asker) *problem.Error {
	agent, op, query := who.token.Agent, ctx.Operation().OperationID, who.request.URL.Query()
	cost := 1
	if op == "put-user" || op == "patch-user" { // hashing a password is expensive
		cost = portalRate
	}
	if !s.portalLimits.AllowN(agent, time.Now(), cost) {
		p := problem.New(http.StatusTooManyRequests, client.CodeRateLimited, "reseller %q is sending more than %d requests per second", agent, portalRate).WithHint("send fewer requests, and retry after a second")
		p.RetryAfter = time.Second
		return p
	}
	about := core.Subject{Kind: agentOperations[op], ID: ctx.Param("id")}
	own, written := true, core.Time(0)
	switch op {
	case "list-payments", "search-cdrs":
		query.Del("gateway") // filtering by guessed gateway names would reveal carriers
		query.Del("actor")
		about = core.Subject{Kind: core.SubjectAccount, ID: cmp.Or(query.Get("account"), agent)}
		if op == "search-cdrs" {
			query.Set("account", about.ID)
		}
	case "search-calls":
		query.Set("account", agent)
	case "get-call":
		own = s.owns(ctx.Context(), redact.Branch(agent).Portal(), scopeCall, about.ID)
	case "get-cdr":
		seq, _ := strconv.ParseUint(ctx.Param("seq"), 10, 64) // invalid input gives 0, which matches no CDR
		r, _, err := s.numbered(ctx.Context(), seq)
		own = err == nil && r.Involves(agent)
		written = r.At
	}
	s.cfg.State.View(func(st *fsm.State) {
		if a, _ := st.Ledger.Account(agent); about == (core.Subject{Kind: core.SubjectRateTable, ID: a.RateTable}) {
			own = op != "list-rate-versions" && op != "diff-rates" && !query.Has("from") // only the seller sees future versions
			query = narrow(redact.Portal{}, scopeRateTable, query)
		} else if about.Kind != 0 {
			own = st.Ledger.InBranch(agent, st.Access.AccountOf(about))
		} else if written != 0 && written < a.Created { // the CDR belongs to an earlier account with the same name
			own = false
		}
	})
	if !own {
		return problem.NotFound("%s", who.request.URL.Path).WithHint("you can see only reseller %q and its customers", agent)
	}
	who.request.URL.RawQuery = query.Encode()
	return nil
}

// visibleSince returns the time from which the API user may see an account's history. Earlier history is hidden,
// because account names can be reused and customers can move to another seller.
func (s *server) visibleSince(ctx context.Context, account string) (since core.Time) {
	_, inPortal := portalOf(asking(ctx))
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

// These constants limit how many bytes one reseller may add to the Raft log through one node. The limit must be
// enforced in the API, because the state machine sees a command only after it is in the log.
const (
	resellerBytesPerHour = 32 << 20
	resellerBurstBytes   = 4 * maxAgentUpload
)

// admitChange rejects a reseller's command before it reaches the Raft log, if the state machine would forbid it or if
// the reseller has used up its quota of command bytes. It takes the reseller's ID ("" for the staff), the command, and
// the command's length in bytes.
func (s *server) admitChange(agent string, body core.Body, size int) error {
	if agent == "" {
		return nil
	}
	if err := s.checkReseller(agent, body); err != nil {
		return err
	}
	if p := s.spendBytes(agent, size); p != nil {
		return p
	}
	return nil
}

// checkReseller returns an error if the state machine would forbid a reseller's command. The argument agent is the
// reseller's ID, or "" for the staff.
func (s *server) checkReseller(agent string, body core.Body) error {
	var r fsm.Result
	s.cfg.State.View(func(st *fsm.State) { r = st.Permits(access.Author{Agent: agent}, body) })
	if r.Code == core.Forbidden { // daily limits are left to Apply: this may be a retry of a successful command
		return problem.FromResult(r)
	}
	return nil
}

// spendBytes counts the size of a command or file against a reseller's hourly upload limit. It returns a 429 error if
// the limit is exceeded.
func (s *server) spendBytes(agent string, size int) *problem.Error {
	if s.resellerBytes.AllowN(agent, time.Now(), size) {
		return nil
	}
	p := problem.New(http.StatusTooManyRequests, client.CodeRateLimited, "reseller %q has sent more than %d MB of changes within an hour",
		agent, resellerBytesPerHour>>20).WithHint("try again in 15 minutes")
	p.RetryAfter = 15 * time.Minute
	return p
}
