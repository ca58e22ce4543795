package api

import (
	"context"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node/client"
)

// portal is the account that a customer's or carrier's own people are confined to. This
// file lists the operations, objects and fields that they get, so whatever the API gains
// stays hidden from them until it is added here.
type portal struct{ *ledger.Account }

// portalOf returns the portal that the asker is confined to, if any.
func portalOf(who asker) (_ portal, confined bool) {
	if who.token.Role != access.RolePortal {
		return portal{}, false
	}
	return portal{&who.signedIn.account}, true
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
func (s *server) confine(ctx huma.Context, who asker) *refusal {
	if who.token.Agent != "" {
		return s.confineAgent(ctx, who)
	}
	p, confined := portalOf(who)
	if !confined {
		return nil
	}
	if !s.portalLimits.allow(p.ID, time.Now()) {
		return problem(http.StatusTooManyRequests, client.CodeRateLimited, "account %q makes more than %d requests a second", p.ID, portalRate).hint("slow down")
	}
	scope := portalOperations[ctx.Operation().OperationID]
	if !s.owns(ctx.Context(), p, scope, ctx.Param("id")+ctx.Param("seq")) {
		return notThere("%s", who.request.URL.Path).hint("you see account %q only", p.ID)
	}
	who.request.URL.RawQuery = p.narrow(scope, who.request.URL.Query()).Encode()
	return nil
}

func (p portal) narrow(scope scope, q url.Values) url.Values {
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

func (s *server) owns(ctx context.Context, p portal, scope scope, id string) (own bool) {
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

// redact is a huma transformer. It leaves in an answer to a portal user only their own
// side of the business: a customer learns nothing of carriers and costs, nor they of customers.
func redact(ctx huma.Context, _ string, body any) (any, error) {
	if agent := confinedTo(ctx.Context()); agent != "" {
		return branch(agent).redact(body)
	}
	p, confined := portalOf(asking(ctx.Context()))
	if !confined {
		return body, nil
	}
	switch b := body.(type) {
	case client.Account:
		return p.account(b), nil
	case client.RateTable:
		return client.RateTable{ID: b.ID, RateTableSettings: client.RateTableSettings{Currency: b.Currency}, Version: b.Version, Rows: b.Rows}, nil
	case client.Phone:
		return p.phone(b), nil
	case client.Call:
		return p.call(b), nil
	case client.CDR:
		return p.cdr(b), nil
	case client.CallWindow:
		replaceEach(b.Items, p.call)
	case client.List[client.Phone]:
		replaceEach(b.Items, p.phone)
	case client.List[client.CDR]:
		replaceEach(b.Items, p.cdr)
	case client.List[client.Traffic]:
		replaceEach(b.Items, p.traffic)
	case client.List[client.Transfer]:
		replaceEach(b.Items, p.transfer)
	case *client.Problem, client.Done, client.Identity, client.Authenticator, client.Rate,
		client.List[client.Rate], client.List[client.Purchase], client.Report, client.List[client.ReportKind], client.List[EntitySchema]:
	default:
		return nil, fmt.Errorf("%T is not meant for the portal", body)
	}
	return body, nil
}

func replaceEach[T any](items []T, by func(T) T) {
	for i := range items {
		items[i] = by(items[i])
	}
}

func (portal) account(a client.Account) client.Account {
	return client.Account{
		ID: a.ID, Balance: a.Balance, Reserved: a.Reserved, Available: a.Available, Spent: a.Spent, Live: a.Live, Arrears: a.Arrears,
		AccountSettings: client.AccountSettings{
			Name: a.Name, Type: a.Type, Currency: a.Currency, Credit: a.Credit, RateTable: a.RateTable,
			Locked: a.Locked, Expiry: a.Expiry, LowBalance: a.LowBalance, MaxCalls: a.MaxCalls,
		},
	}
}

func (portal) phone(p client.Phone) client.Phone {
	return client.Phone{Number: p.Number, PhoneSettings: client.PhoneSettings{Account: p.Account}, Contacts: p.Contacts, LiveIn: p.LiveIn, LiveOut: p.LiveOut}
}

func (p portal) call(c client.Call) client.Call {
	if p.Type == ledger.Vendor {
		if c.Vendor != p.ID { // it has just hunted on to another carrier
			return client.Call{ID: c.ID, State: c.State}
		}
		return client.Call{
			ID: c.ID, State: c.State, Account: c.Vendor, Egress: c.Egress, Callee: c.SentCallee, Started: c.Started, Answered: c.Answered,
			Duration: c.Duration, Currency: c.VendorCurrency, Price: c.VendorPrice, Cost: c.VendorCost, MediaB: c.MediaB,
		}
	}
	return client.Call{
		ID: c.ID, State: c.State, Account: c.Account, Ingress: c.Ingress, Caller: c.Caller, Callee: c.Callee, Source: c.Source,
		SIPCallID: c.SIPCallID, Started: c.Started, Answered: c.Answered, Duration: c.Duration,
		Currency: c.Currency, Price: c.Price, Prefix: c.Prefix, Area: c.Area, Cost: c.Cost, Reserved: c.Reserved, MediaA: c.MediaA,
	}
}

func (p portal) cdr(r client.CDR) client.CDR {
	if r.Account != p.ID && r.Vendor != p.ID {
		return branch(p.ID).cdr(r)
	}
	out := client.CDR{
		Seq: r.Seq, Amends: r.Amends, Mode: r.Mode, Started: r.Started, Answered: r.Answered, Ended: r.Ended, Booked: r.Booked,
		PDD: r.PDD, Duration: r.Duration, EndedBy: r.EndedBy, Reason: r.Reason, SIPStatus: r.SIPStatus, Codec: r.Codec,
	}
	if r.Account == p.ID {
		out.Account, out.Ingress, out.Source, out.SIPCallIDA, out.MediaA = r.Account, r.Ingress, r.Source, r.SIPCallIDA, r.MediaA
		out.Caller, out.Callee, out.RawCaller, out.RawCallee = r.Caller, r.Callee, r.RawCaller, r.RawCallee
		out.Rate, out.Billed, out.Fee, out.Currency, out.Packages = r.Rate, r.Billed, r.Fee, r.Currency, r.Packages
		out.Tax, out.TaxRate = r.Tax, r.TaxRate
		return out
	}
	// The caller is left out: the record has the number even where it was withheld from the carrier.
	out.Vendor, out.Egress, out.EgressAddr, out.SIPCallIDB, out.MediaB = r.Vendor, r.Egress, r.EgressAddr, r.SIPCallIDB, r.MediaB
	out.Callee, out.SentCallee = r.SentCallee, r.SentCallee
	out.CostRate, out.Cost, out.CostCurrency = r.CostRate, r.Cost, r.CostCurrency
	out.CostTax = r.CostTax
	return out
}

func (p portal) traffic(t client.Traffic) client.Traffic {
	if p.Type == ledger.Vendor {
		t.Revenue = nil
	} else {
		t.Cost = nil
	}
	return t
}

func (portal) transfer(t client.Transfer) client.Transfer {
	t.Actor = "" // half of a colleague's login
	return t
}
