package api

import (
	"context"
	"encoding/hex"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node/api/problem"
	"tandem/node/api/redact"
	"tandem/node/client"
)

// portalOf returns the portal that the asker is confined to, if any.
func portalOf(who asker) (_ redact.Portal, confined bool) {
	if who.token.Role != access.RolePortal {
		return redact.Portal{}, false
	}
	return redact.Portal{Account: &who.signedIn.account}, true
}

// The rate of requests of all users of one account, who are trusted less than the staff.
const (
	portalRate  = 20
	portalBurst = 200
)

// scope is how an operation is confined to an account.
type scope uint8

const (
	scopeNone    scope = 1 + iota // it is about no account
	scopeList                     // the query selects the account
	scopeTraffic                  // likewise
	scopeAccount                  // the path names the account, or one of these of it:
	scopePhone
	scopeRateTable
	scopeCall
	scopeCDR
)

var portalOperations = map[string]scope{
	"get-session": scopeNone, "sign-out": scopeNone, "touch-session": scopeNone, "change-password": scopeNone,
	"offer-totp": scopeNone, "enrol-totp": scopeNone, "list-schemas": scopeNone,
	"list-phones": scopeList, "search-calls": scopeList, "search-cdrs": scopeList, "list-traffic": scopeTraffic,
	"get-account": scopeAccount, "account-ledger": scopeAccount, "list-purchases": scopeAccount,
	"get-rate-table": scopeRateTable, "list-rates": scopeRateTable, "get-rate": scopeRateTable, "export-rates": scopeRateTable,
	"list-reports": scopeNone, "get-report": scopeNone, "export-report": scopeNone, // confined by reports.narrow
	"get-phone": scopePhone, "get-call": scopeCall, "get-cdr": scopeCDR,
}

// confine narrows the request of a portal user to the account. What belongs to another
// one gets the same answer as what is not there.
func (s *server) confine(ctx huma.Context, who asker) *problem.Error {
	if who.token.Agent != "" {
		return s.confineAgent(ctx, who)
	}
	p, confined := portalOf(who)
	if !confined {
		return nil
	}
	if !s.portalLimits.Allow(p.ID, time.Now()) {
		return problem.New(http.StatusTooManyRequests, client.CodeRateLimited, "account %q makes more than %d requests a second", p.ID, portalRate).WithHint("slow down")
	}
	scope := portalOperations[ctx.Operation().OperationID]
	if !s.owns(ctx.Context(), p, scope, ctx.Param("id")+ctx.Param("seq")) {
		return problem.NotFound("%s", who.request.URL.Path).WithHint("you see account %q only", p.ID)
	}
	who.request.URL.RawQuery = narrow(p, scope, who.request.URL.Query()).Encode()
	return nil
}

// narrow restricts the query of an operation to the account p.
func narrow(p redact.Portal, scope scope, q url.Values) url.Values {
	switch scope {
	case scopeList:
		q.Set("account", p.ID)
		q.Del("gateway")             // trying names would tell whom we do business with
		if p.Type == ledger.Vendor { // and trying numbers, who has called
			q.Del("number")
			q.Del("part")
		}
	case scopeTraffic:
		q.Set("by", "account")
		q.Set("name", p.ID)
		if p.Type == ledger.Vendor {
			q.Set("by", "vendor")
		}
	case scopeRateTable: // only the version in force
		q.Del("version")
		q.Del("at")
	}
	return q
}

func (s *server) owns(ctx context.Context, p redact.Portal, scope scope, id string) (own bool) {
	switch scope {
	case scopeNone, scopeList, scopeTraffic:
		return true
	case scopeAccount:
		return id == p.ID
	case scopeRateTable:
		return id == p.RateTable
	case scopePhone:
		s.cfg.State.View(func(st *fsm.State) {
			phone, _ := st.Directory.Phone(id)
			own = phone.Account == p.ID
		})
	case scopeCall:
		if len(id) == hex.EncodedLen(len(core.CallID{})) {
			s.cfg.State.View(func(st *fsm.State) {
				call, _ := st.Calls.Call((&OneCall{id}).id())
				own = isParty(&call, p.ID)
			})
		}
	case scopeCDR:
		seq, _ := strconv.ParseUint(id, 10, 64) // 0 is no record
		r, _, err := s.numbered(ctx, seq)
		return err == nil && r.Involves(p.ID) && r.At >= p.Created
	}
	return own
}

// redactAnswer is a huma transformer. It removes from an answer what a reseller or a portal user must not see.
func redactAnswer(ctx huma.Context, _ string, body any) (any, error) {
	if agent := confinedTo(ctx.Context()); agent != "" {
		return redact.Branch(agent).Redact(body)
	}
	p, confined := portalOf(asking(ctx.Context()))
	if !confined {
		return body, nil
	}
	return p.Redact(body)
}
