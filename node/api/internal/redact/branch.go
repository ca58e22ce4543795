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

// Branch is the account ID of the reseller for which a response is redacted.
type Branch string

// Redact removes from a response the carriers, the costs, the provider's notes, and everything above the reseller in
// the account hierarchy. It returns an error for a type that it does not know.
func (reseller Branch) Redact(body any) (any, error) {
	switch b := body.(type) {
	case client.Account:
		return reseller.account(b), nil
	case client.Call:
		return reseller.Portal().call(b), nil
	case client.CallWindow:
		replaceEach(b.Items, reseller.Portal().call)
	case client.OnlinePayment, client.List[client.OnlinePayment], client.List[client.PaymentOption]:
	case client.Identity, client.Authenticator, client.Invoice, client.List[client.Invoice], client.List[client.SearchHit]:
	case client.Phone:
		return reseller.phone(b), nil
	case client.MappingGateway:
		return reseller.gateway(b), nil
	case client.List[client.MappingGateway]:
		replaceEach(b.Items, reseller.gateway)
	case client.List[client.PaymentRecord]:
		replaceEach(b.Items, reseller.payment)
	case client.DryRunCopy, client.PaymentRecord, client.Import, client.List[client.RateVersion], client.List[client.RateDifference],
		client.RatePreview:
	case client.User, client.List[client.User], client.Letterhead, client.List[client.Letterhead],
		client.ReportSchedule, client.List[client.ReportSchedule]:
	case client.CDR:
		return reseller.cdr(b), nil
	case client.List[client.Account]:
		replaceEach(b.Items, reseller.account)
	case client.List[client.DID]:
		replaceEach(b.Items, Portal{}.did)
	case client.List[client.DIDTarget], client.Readiness, client.Invitation:
	case client.List[client.Phone]:
		replaceEach(b.Items, reseller.phone)
	case client.List[client.Transfer]:
		replaceEach(b.Items, Portal{}.transfer)
	case client.List[client.CDR]:
		b.Items = slices.DeleteFunc(b.Items, func(r client.CDR) bool { // calls made while the customer had another seller
			return !r.Answered.IsZero() && r.Account != string(reseller) && reseller.place(&r) < 0
		})
		replaceEach(b.Items, reseller.cdr)
		return b, nil
	case *client.Problem, client.Done, client.PhoneCredential, client.Posted, client.Rate, client.RateTable, client.Subscription,
		client.List[client.Rate], client.List[client.RateTable], client.List[client.Purchase], client.List[client.Subscription],
		client.Report, client.List[client.ReportKind], client.List[view.EntitySchema]:
	default:
		return nil, fmt.Errorf("%T is not available to resellers", body)
	}
	return body, nil
}

// Portal returns a filter that treats the reseller as an ordinary customer. The filter shows only the customer's side
// of each call.
func (reseller Branch) Portal() Portal { return Portal{&ledger.Account{ID: string(reseller)}} }

// HiddenFromResellers reports whether [Branch.Redact] removes a setting from the objects of a kind.
func HiddenFromResellers(kind core.SubjectKind, setting string) bool {
	switch kind {
	case core.SubjectAccount:
		return setting == "note" || setting == "record" || setting == "record_announcement"
	case core.SubjectPhone, core.SubjectMapping:
		return setting != "user" && !access.ResellerMaySet(kind, setting)
	}
	return false
}

func (Branch) account(a client.Account) client.Account {
	a.Note, a.Record, a.RecordAnnouncement = "", 0, "" // the provider may be recording the reseller to investigate fraud
	return a
}

func (Branch) phone(p client.Phone) client.Phone {
	out := Portal{}.phone(p)
	out.User = p.User
	out.HasPassword = p.HasPassword
	out.RateTable = p.RateTable
	out.Internal = p.Internal
	out.LockIn = p.LockIn
	out.LockOut = p.LockOut
	out.MaxContacts, out.NAT, out.NoTransfer = p.MaxContacts, p.NAT, p.NoTransfer
	out.MaxIn, out.MaxOut, out.MaxCalls = p.MaxIn, p.MaxOut, p.MaxCalls
	out.MonthlyFee = p.MonthlyFee
	out.MonthlyMin = p.MonthlyMin
	out.MonthlyMax = p.MonthlyMax
	out.MonthSpent = p.MonthSpent
	return out
}

func (Branch) gateway(g client.MappingGateway) client.MappingGateway {
	g.MappingSettings = client.MappingSettings{
		Account: g.Account, RateTable: g.RateTable, Addrs: g.Addrs, Port: g.Port, TechPrefix: g.TechPrefix, Username: g.Username,
		Disabled: g.Disabled, MaxCalls: g.MaxCalls, NAT: g.NAT,
	}
	return g
}

func (Branch) payment(p client.PaymentRecord) client.PaymentRecord {
	p.Actor = "" // a user name is half of the login credentials
	return p
}

func (reseller Branch) place(r *client.CDR) int {
	return slices.IndexFunc(r.Resellers, func(h client.Share) bool { return h.Account == string(reseller) })
}

func (reseller Branch) cdr(r client.CDR) client.CDR {
	return cdrfile.ForCustomer(r, string(reseller))
}
