// Package redact removes from API responses the data that resellers and portal users must not see.
//
// It rejects every type that it does not list, so a new object stays hidden until it is added here. The API passes each
// response through [Branch.Redact] for a reseller and through [Portal.Redact] for a portal user.
package redact

import (
	"fmt"
	"slices"

	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/office/cdrfile"
)

// Portal is the customer or carrier account to which a portal user is restricted. Its methods list the objects and
// fields that the user may see, so anything new in the API stays hidden until it is added to them.
type Portal struct{ *ledger.Account }

// Redact removes from a response everything except the portal user's own side of the business. A customer sees nothing
// about carriers and costs, and a carrier sees nothing about customers. Redact returns an error for a type that it does
// not know.
func (p Portal) Redact(body any) (any, error) {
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
	case client.OnlinePayment, client.List[client.OnlinePayment], client.List[client.PaymentOption]:
	case client.Instructions:
	case client.List[client.PaymentRecord]:
		replaceEach(b.Items, Branch(p.ID).payment)
	case client.CallWindow:
		replaceEach(b.Items, p.call)
	case client.List[client.DID]:
		replaceEach(b.Items, p.did)
	case client.List[client.DIDTarget]:
	case client.List[client.Phone]:
		replaceEach(b.Items, p.phone)
	case client.List[client.CDR]:
		replaceEach(b.Items, p.cdr)
	case client.List[client.Traffic]:
		replaceEach(b.Items, p.traffic)
	case client.List[client.Transfer]:
		replaceEach(b.Items, p.transfer)
	case client.Invoice, client.List[client.Invoice], client.List[client.SearchHit]:
	case *client.Problem, client.Done, client.PhoneCredential, client.Identity, client.Authenticator, client.Rate,
		client.List[client.Rate], client.List[client.Purchase], client.Report, client.List[client.ReportKind], client.List[view.EntitySchema]:
	default:
		return nil, fmt.Errorf("%T is not available in the portal", body)
	}
	return body, nil
}

// VisibleFields returns a function that reports whether a role may search, filter and sort a list by a field. It accepts
// only fields that Redact leaves in the response.
func VisibleFields(role string, kind core.SubjectKind) func(field string) bool {
	status := []string{"state", "balance", "reserved", "available", "spent", "days_left", "live", "live_in", "live_out", "version", "rows", "last_sign_in", "is_card"}
	return func(field string) bool {
		switch role {
		case access.RolePortal:
			return field == "account" || slices.Contains(status, field)
		case access.RoleReseller:
			return access.ResellerMaySet(kind, field) || field == "role" || slices.Contains(status, field)
		}
		return true
	}
}

func replaceEach[T any](items []T, by func(T) T) {
	for i := range items {
		items[i] = by(items[i])
	}
}

func (Portal) account(a client.Account) client.Account {
	return client.Account{
		ID: a.ID, State: a.State, Created: a.Created, Balance: a.Balance, Gift: a.Gift, Reserved: a.Reserved, Available: a.Available, Spent: a.Spent, Live: a.Live, Arrears: a.Arrears,
		Invoiced: a.Invoiced, Overdue: a.Overdue, ResellerLock: a.ResellerLock,
		AccountSettings: client.AccountSettings{
			Name: a.Name, Type: a.Type, Currency: a.Currency, Credit: a.Credit, RateTable: a.RateTable,
			MaxDIDs: a.MaxDIDs, RouteDIDs: a.RouteDIDs, Locked: a.Locked, Expiry: a.Expiry, LowBalance: a.LowBalance, MaxCalls: a.MaxCalls,
		},
	}
}

func (Portal) phone(p client.Phone) client.Phone {
	settings := client.PhoneSettings{
		Account: p.Account, User: p.User, Domain: p.Domain, Extension: p.Extension, DoNotDisturb: p.DoNotDisturb, VoicemailTo: p.VoicemailTo,
		ForwardAlways: p.ForwardAlways, ForwardBusy: p.ForwardBusy, ForwardNoAnswer: p.ForwardNoAnswer, ForwardOffline: p.ForwardOffline,
		ForwardAfter: p.ForwardAfter, ForwardScheduled: p.ForwardScheduled, ForwardHours: p.ForwardHours, ForwardOrder: p.ForwardOrder,
	}
	return client.Phone{Number: p.Number, PhoneSettings: settings, Registered: p.Registered, Contacts: p.Contacts, LiveIn: p.LiveIn, LiveOut: p.LiveOut}
}

func (p Portal) call(c client.Call) client.Call {
	if p.Type == ledger.Carrier {
		if c.Carrier != p.ID { // the call has just failed over to another carrier
			return client.Call{ID: c.ID, State: c.State}
		}
		return p.incomingCall(c, client.Call{
			ID: c.ID, State: c.State, Account: c.Carrier, RoutingGateway: c.RoutingGateway, Callee: c.SentCallee, Started: c.Started, Answered: c.Answered,
			Duration: c.Duration, Currency: c.CarrierCurrency, Price: c.CarrierPrice, Cost: c.CarrierCost, MediaB: c.MediaB,
		})
	}
	return p.incomingCall(c, client.Call{
		ID: c.ID, State: c.State, Account: c.Account, MappingGateway: c.MappingGateway, Caller: c.Caller, Callee: c.Callee, Source: c.Source,
		SIPCallID: c.SIPCallID, Started: c.Started, Answered: c.Answered, Duration: c.Duration,
		Currency: c.Currency, Price: c.Price, Prefix: c.Prefix, Area: c.Area, Cost: c.Cost, Reserved: c.Reserved, MediaA: c.MediaA,
	})
}

func (p Portal) cdr(r client.CDR) client.CDR {
	if r.Account == p.ID || r.Carrier != p.ID {
		return cdrfile.ForCustomer(r, p.ID)
	}
	// Do not show the calling number to the carrier. The CDR contains that number even if it was withheld in the call.
	out := client.CDR{
		Seq: r.Seq, Amends: r.Amends, Mode: r.Mode, Method: r.Method, Started: r.Started, Answered: r.Answered, Ended: r.Ended, Booked: r.Booked,
		PDD: r.PDD, Duration: r.Duration, EndedBy: r.EndedBy, Reason: r.Reason, SIPStatus: r.SIPStatus, Codec: r.Codec,
	}
	out.Carrier = r.Carrier
	out.RoutingGateway = r.RoutingGateway
	out.DestinationAddr = r.DestinationAddr
	out.SIPCallIDB = r.SIPCallIDB
	out.MediaB = r.MediaB
	out.Callee, out.SentCallee = r.SentCallee, r.SentCallee
	out.CostRate, out.Cost, out.CostCurrency, out.CostUnknown = r.CostRate, r.Cost, r.CostCurrency, r.CostUnknown
	out.CostTax, out.Unsold, out.ProtocolB = r.CostTax, r.Unsold, r.ProtocolB
	return p.incomingCDR(r, out)
}

func (p Portal) traffic(t client.Traffic) client.Traffic {
	if p.Type == ledger.Carrier {
		t.Revenue = nil
	} else {
		t.Cost, t.UnknownCostCalls = nil, 0
	}
	return t
}

func (Portal) transfer(t client.Transfer) client.Transfer {
	t.Actor = "" // a user name is half of the login credentials
	return t
}
