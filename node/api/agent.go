package api

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/api/problem"
	"tandem/node/api/redact"
	"tandem/node/client"
)

// agentOperations are all that an agent's token may use, with the kind of record that the
// path names. This file decides what it sees; what it may change, the state machine does.
var agentOperations = map[string]core.SubjectKind{
	"list-schemas": 0, "list-accounts": 0, "list-phones": 0, "list-rate-tables": 0, "list-subscriptions": 0,
	"search-cdrs": 0, "get-cdr": 0, "put-account": 0,

	"get-account": core.SubjectAccount, "patch-account": core.SubjectAccount, "delete-account": core.SubjectAccount,
	"lock-account": core.SubjectAccount, "unlock-account": core.SubjectAccount, "top-up": core.SubjectAccount, "adjust": core.SubjectAccount,
	"account-ledger": core.SubjectAccount, "list-purchases": core.SubjectAccount,

	"list-reports": 0, "get-report": 0, "export-report": 0, // confined by reports.narrow

	"search-calls": 0, "get-call": 0,

	"get-phone": core.SubjectPhone, "patch-phone": core.SubjectPhone, "get-subscription": core.SubjectSubscription,

	"get-rate-table": core.SubjectRateTable, "list-rates": core.SubjectRateTable, "get-rate": core.SubjectRateTable, "export-rates": core.SubjectRateTable,
	"set-rate": core.SubjectRateTable, "close-rate": core.SubjectRateTable, "rollback-rates": core.SubjectRateTable,
	"patch-rate-table": core.SubjectRateTable, "delete-rate-table": core.SubjectRateTable, "import-rates": core.SubjectRateTable, "put-rate-table": 0,
	"list-rate-versions": core.SubjectRateTable, "diff-rates": core.SubjectRateTable, "make-price-list": core.SubjectRateTable,

	"put-phone": 0, "delete-phone": core.SubjectPhone, "list-payments": 0, "zero-account": core.SubjectAccount,

	"list-mapping-gateways": 0, "put-mapping-gateway": 0,
	"get-mapping-gateway": core.SubjectMapping, "patch-mapping-gateway": core.SubjectMapping, "delete-mapping-gateway": core.SubjectMapping,
}

// confinedTo returns the agent to whose branch the asker is confined; empty: none.
func confinedTo(ctx context.Context) string { return asking(ctx).token.Agent }

// confineAgent narrows a request to a branch. What is outside it gets the same answer as
// what is not there.
func (s *server) confineAgent(ctx huma.Context, who asker) *problem.Error {
	agent, op, query := who.token.Agent, ctx.Operation().OperationID, who.request.URL.Query()
	if !s.portalLimits.Allow(agent, time.Now()) {
		p := problem.New(http.StatusTooManyRequests, client.CodeRateLimited, "agent %q makes more than %d requests a second", agent, portalRate).WithHint("slow down")
		p.RetryAfter = time.Second
		return p
	}
	about := core.Subject{Kind: agentOperations[op], ID: ctx.Param("id")}
	own, written := true, core.Time(0)
	switch op {
	case "list-payments", "search-cdrs":
		query.Del("gateway") // trying names would show carriers
		query.Del("actor")
		if query.Get("account") == "" {
			query.Set("account", agent)
		}
		about = core.Subject{Kind: core.SubjectAccount, ID: query.Get("account")}
	case "search-calls":
		query.Set("account", agent)
	case "get-call":
		own = s.owns(ctx.Context(), redact.Branch(agent).Portal(), scopeCall, about.ID)
	case "get-cdr":
		seq, _ := strconv.ParseUint(ctx.Param("seq"), 10, 64) // 0 is no record
		r, _, err := s.numbered(ctx.Context(), seq)
		own = err == nil && r.Involves(agent)
		written = r.At
	}
	s.cfg.State.View(func(st *fsm.State) {
		if a, _ := st.Ledger.Account(agent); about == (core.Subject{Kind: core.SubjectRateTable, ID: a.RateTable}) {
			own = op != "list-rate-versions" && op != "diff-rates" && !query.Has("from") // versions to come are the seller's
			query = narrow(redact.Portal{}, scopeRateTable, query)
		} else if about.Kind != 0 {
			own = st.Ledger.InBranch(agent, st.Access.AccountOf(about))
		} else if written != 0 && written < a.Created { // of an earlier account of its name
			own = false
		}
	})
	if !own {
		return problem.NotFound("%s", who.request.URL.Path).WithHint("you see agent %q and its customers only", agent)
	}
	who.request.URL.RawQuery = query.Encode()
	return nil
}

// visibleSince returns from when on the asker may see the history of an account. Names are used
// again, and customers change their sellers.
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
