package api

import (
	"context"
	"encoding/hex"
	"net/http"
	"net/url"
	"strconv"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/node/api/internal/problem"
	"tandem/node/api/internal/redact"
	"tandem/node/api/internal/rights"
	"tandem/node/client"
)

// portalOf returns the account to which a portal user or token is restricted, and reports whether the restriction applies.
func portalOf(who requester) (_ redact.Portal, confined bool) {
	if who.token.Role != access.RolePortal {
		return redact.Portal{}, false
	}
	return redact.Portal{Account: &who.account}, true
}

// scope specifies how an operation is restricted to a portal user's account.
type scope uint8

const (
	scopeNone    scope = 1 + iota // the operation does not concern any account
	scopeList                     // the query selects the account
	scopeTraffic                  // the traffic query selects the account
	scopeAccount                  // the path names the account; for the scopes below, an object of the account
	scopePhone
	scopeRateTable
	scopeCall
	scopeCDR
)

var portalOperations = map[string]scope{
	"get-session": scopeNone, "sign-out": scopeNone, "touch-session": scopeNone, "change-password": scopeNone,
	"offer-totp": scopeNone, "enrol-totp": scopeNone, "list-schemas": scopeNone,
	"search":      scopeNone, // restricted like the lists that it reads
	"list-phones": scopeList, "search-calls": scopeList, "search-cdrs": scopeList, "export-cdrs": scopeList, "list-traffic": scopeTraffic,
	"get-account": scopeAccount, "account-ledger": scopeAccount, "list-purchases": scopeAccount,
	"get-rate-table": scopeRateTable, "list-rates": scopeRateTable, "get-rate": scopeRateTable, "export-rates": scopeRateTable,
	"list-reports": scopeNone, "get-report": scopeNone, "export-report": scopeNone, // restricted by reports.narrow
	"list-invoices": scopeNone, "get-invoice": scopeNone, "get-invoice-pdf": scopeNone, "export-invoices": scopeNone, // restricted by invoiceViewer
	"list-payment-options": scopeAccount, "start-checkout": scopeAccount, "list-online-payments": scopeList,
	"list-payments": scopeList, "get-instructions": scopeAccount,
	"list-dids": scopeList, "list-did-offers": scopeAccount, "list-did-targets": scopeAccount, "order-did": scopeAccount,
	"get-phone": scopePhone, "patch-phone": scopePhone, "create-phone-credential": scopePhone, "revoke-phone-credentials": scopePhone,
	"get-call": scopeCall, "get-cdr": scopeCDR,
}

// portalRights returns the rights that a custom role needs to use all operations of the portal.
func (s *server) portalRights() (all access.Rights) {
	for _, op := range s.operations {
		if portalOperations[op.OperationID] != 0 {
			needed, _ := rights.Needed(op)
			for resource, right := range needed {
				all[resource] = max(all[resource], right)
			}
		}
	}
	return all
}

// confine restricts a portal user's request to the user's account. An object of another account gets the same response
// as an object that does not exist.
func (s *server) confine(ctx huma.Context, who requester) *problem.Error {
	if who.token.Reseller != "" {
		return s.confineReseller(ctx, who)
	}
	p, confined := portalOf(who)
	if !confined {
		return nil
	}
	scope := portalOperations[ctx.Operation().OperationID]
	if !s.owns(ctx.Context(), p, scope, ctx.Param("id")+ctx.Param("seq")) {
		return problem.NotFound("%s", who.request.URL.Path).WithHint("you can see only account %q", p.ID)
	}
	who.request.URL.RawQuery = narrow(p, scope, who.request.URL.Query()).Encode()
	return nil
}

// narrow changes the query parameters of a portal user's request, so that it covers only that user's account.
func narrow(p redact.Portal, scope scope, q url.Values) url.Values {
	switch scope {
	case scopeList:
		q.Set("account", p.ID)
		q.Del("actor")                // filtering by guessed user names would reveal our staff's logins
		q.Del("gateway")              // filtering by guessed gateway names would reveal our business partners
		if p.Type == ledger.Carrier { // a carrier could discover callers by trying numbers
			q.Del("number")
			q.Del("part")
			q.Del("source")
		}
	case scopeTraffic:
		q.Set("by", "account")
		q.Set("name", p.ID)
		if p.Type == ledger.Carrier {
			q.Set("by", "carrier")
		}
	case scopeRateTable: // show only the active version
		q.Del("version")
		q.Del("at")
		q.Del("scheduled")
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
		seq, _ := strconv.ParseUint(id, 10, 64) // invalid input gives 0, which matches no CDR
		r, _, err := s.numbered(ctx, seq)
		return err == nil && r.Involves(p.ID) && r.Settled() >= p.Created
	}
	return own
}

// confineEdit restricts the edits of a portal user. Such a user may change only the call forwarding of the phones in
// the user's own account.
func confineEdit(ctx context.Context, e *edit) error {
	p, confined := portalOf(requesterFrom(ctx))
	if !confined {
		return nil
	}
	if phone, ok := e.old.(*directory.Phone); !ok || phone.Account != p.ID {
		return problem.Missing(e.about)
	}
	for _, f := range e.named {
		if !access.PortalMaySet(e.about.Kind, f.Name) {
			return problem.New(http.StatusForbidden, client.CodeForbidden, "only the provider can change %s", f.Name).WithHint("ask your provider")
		}
	}
	// The phone must still belong to the account when the change is applied.
	e.pinned = true
	return nil
}

// redactAnswer is a huma transformer. It removes the data that a reseller or portal user must not see.
func redactAnswer(ctx huma.Context, _ string, body any) (any, error) {
	if reseller := confinedTo(ctx.Context()); reseller != "" {
		return redact.Branch(reseller).Redact(body)
	}
	p, confined := portalOf(requesterFrom(ctx.Context()))
	if !confined {
		return body, nil
	}
	return p.Redact(body)
}
