package api

import (
	"context"
	"errors"
	"net/http"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node/api/internal/problem"
	"tandem/node/client"
	"tandem/node/host/budget"
)

// minCommandBytes is the least that a command costs a tenant. Even a rejected command stores its result for a day.
const minCommandBytes = 4 << 10

func (s *server) tenantOf(account string) (t ledger.Tenant) {
	if account != "" {
		s.cfg.State.View(func(st *fsm.State) { t = st.Ledger.TenantOf(account) })
	}
	return t
}

// meter counts the rest of a request against the budget of an account, which is "" for the staff. [server.check] calls
// it for every authenticated request. Other operations call it as soon as they have verified the sender.
func (s *server) meter(ctx context.Context, account string) *problem.Error {
	return s.throttled(budget.From(ctx).Begin(ctx, s.tenantOf(account)))
}

// spendBytes counts the size of a command or file against the budget of the request's tenant.
func (s *server) spendBytes(ctx context.Context, size int) *problem.Error {
	return s.throttled(budget.From(ctx).Take(budget.Bytes, size))
}

// throttled converts an error of the meter to a response. It returns nil for nil.
func (s *server) throttled(err error) *problem.Error {
	if err == nil {
		return nil
	}
	over, ok := errors.AsType[*budget.Exceeded](err)
	if !ok {
		return s.unavailable(err)
	}
	p := problem.New(http.StatusTooManyRequests, client.CodeRateLimited, "%v", over).WithHint("try again in %v", over.Wait)
	p.RetryAfter = over.Wait
	return p
}

// checkRights returns an error if the state machine would forbid a reseller's command. It runs before any expensive work
// for the command, and keeps forbidden commands out of the log.
func (s *server) checkRights(by access.Author, body core.Body) error {
	if by.Reseller == "" {
		return nil
	}
	var r fsm.Result
	s.cfg.State.View(func(st *fsm.State) { r = st.Permits(by, body) })
	if r.Code == core.Forbidden { // daily limits are left to Apply: this may be a retry of a successful command
		return problem.FromResult(r)
	}
	return nil
}
