package api

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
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
func (s *server) confineAgent(ctx huma.Context, who asker) *refusal {
	agent, op, query := who.token.Agent, ctx.Operation().OperationID, who.request.URL.Query()
	if !s.portalLimits.allow(agent, time.Now()) {
		p := problem(http.StatusTooManyRequests, client.CodeRateLimited, "agent %q makes more than %d requests a second", agent, portalRate).hint("slow down")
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
		own = s.owns(ctx.Context(), branch(agent).portal(), scopeCall, about.ID)
	case "get-cdr":
		seq, _ := strconv.ParseUint(ctx.Param("seq"), 10, 64) // 0 is no record
		r, _, err := s.numbered(ctx.Context(), seq)
		own = err == nil && r.Involves(agent)
		written = r.At
	}
	s.cfg.State.View(func(st *fsm.State) {
		if a, _ := st.Ledger.Account(agent); about == (core.Subject{Kind: core.SubjectRateTable, ID: a.RateTable}) {
			own = op != "list-rate-versions" && op != "diff-rates" && !query.Has("from") // versions to come are the seller's
			query = portal{}.narrow(scopeRateTable, query)
		} else if about.Kind != 0 {
			own = st.Ledger.InBranch(agent, st.Access.AccountOf(about))
		} else if written != 0 && written < a.Created { // of an earlier account of its name
			own = false
		}
	})
	if !own {
		return notThere("%s", who.request.URL.Path).hint("you see agent %q and its customers only", agent)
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

// branch is the agent that an answer is redacted for.
type branch string

// redact leaves out carriers, costs, the provider's notes, and all that is above the agent.
func (agent branch) redact(body any) (any, error) {
	switch b := body.(type) {
	case client.Account:
		return agent.account(b), nil
	case client.Call:
		return agent.portal().call(b), nil
	case client.CallWindow:
		replaceEach(b.Items, agent.portal().call)
	case client.Identity, client.Authenticator:
	case client.Phone:
		return agent.phone(b), nil
	case client.MappingGateway:
		return agent.gateway(b), nil
	case client.List[client.MappingGateway]:
		replaceEach(b.Items, agent.gateway)
	case client.List[client.PaymentRecord]:
		replaceEach(b.Items, agent.payment)
	case client.PaymentRecord, client.Import, client.List[client.RateVersion], client.List[client.RateDifference]:
	case client.CDR:
		return agent.cdr(b), nil
	case client.List[client.Account]:
		replaceEach(b.Items, agent.account)
	case client.List[client.Phone]:
		replaceEach(b.Items, agent.phone)
	case client.List[client.Transfer]:
		replaceEach(b.Items, portal{}.transfer)
	case client.List[client.CDR]:
		b.Items = slices.DeleteFunc(b.Items, func(r client.CDR) bool { // of a customer's time with another seller
			return !r.Answered.IsZero() && r.Account != string(agent) && agent.place(&r) < 0
		})
		replaceEach(b.Items, agent.cdr)
		return b, nil
	case *client.Problem, client.Done, client.Posted, client.Rate, client.RateTable, client.Subscription,
		client.List[client.Rate], client.List[client.RateTable], client.List[client.Purchase], client.List[client.Subscription],
		client.Report, client.List[client.ReportKind], client.List[EntitySchema]:
	default:
		return nil, fmt.Errorf("%T is not meant for agents", body)
	}
	return body, nil
}

// portal is the agent as a customer, who sees the customer's side of its calls.
func (agent branch) portal() portal { return portal{&ledger.Account{ID: string(agent)}} }

func (branch) account(a client.Account) client.Account {
	a.Note = ""
	return a
}

func (branch) phone(p client.Phone) client.Phone {
	out := portal{}.phone(p)
	out.User, out.HasPassword, out.RateTable, out.LockIn, out.LockOut = p.User, p.HasPassword, p.RateTable, p.LockIn, p.LockOut
	out.MaxContacts, out.NAT = p.MaxContacts, p.NAT
	out.MaxIn, out.MaxOut, out.MaxCalls = p.MaxIn, p.MaxOut, p.MaxCalls
	out.MonthlyFee, out.MonthlyMin, out.MonthlyMax, out.MonthSpent = p.MonthlyFee, p.MonthlyMin, p.MonthlyMax, p.MonthSpent
	return out
}

func (branch) gateway(g client.MappingGateway) client.MappingGateway {
	g.MappingSettings = client.MappingSettings{
		Account: g.Account, RateTable: g.RateTable, Addrs: g.Addrs, Port: g.Port, TechPrefix: g.TechPrefix, Username: g.Username,
		Disabled: g.Disabled, MaxCalls: g.MaxCalls, NAT: g.NAT,
	}
	return g
}

func (branch) payment(p client.PaymentRecord) client.PaymentRecord {
	p.Actor = "" // half of a login
	return p
}

func (agent branch) place(r *client.CDR) int {
	return slices.IndexFunc(r.Agents, func(h client.Share) bool { return h.Account == string(agent) })
}

func (agent branch) cdr(r client.CDR) client.CDR {
	out := portal{&ledger.Account{ID: r.Account}}.cdr(r)
	out.Agents = r.Agents[:agent.place(&r)+1]
	return out
}
