package fsm

import (
	"cmp"

	"tandem/fsm/calls"
	"tandem/fsm/checkout"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ivr"
	"tandem/fsm/ledger"
	"tandem/fsm/voicemail"
)

// MeteredTenant returns the tenant whose budget pays for a command that a phone or gateway has caused. It returns the zero
// Tenant for the commands that every admitted call needs, and for new calls whose rate the operator has set.
func (s *State) MeteredTenant(body core.Body) ledger.Tenant {
	account := ""
	switch b := body.(type) {
	case *calls.StartCall:
		account = s.Calls.MeteredCaller(b)
	case *calls.ReferCall:
		account = s.Calls.PartyAccount(b.Call, b.By)
	case *ivr.Continue:
		account = s.Calls.PartyAccount(b.Call, calls.LegA)
	case *voicemail.Record:
		account = s.Calls.PartyAccount(b.Call, calls.LegA)
	case *directory.PutBinding:
		account = s.Directory.SubscriberAccount(b.Number)
	case *directory.DropBinding:
		account = s.Directory.SubscriberAccount(b.Number)
	case *directory.BindGateway:
		account = s.Directory.SubscriberAccount(directory.SubscriberName(b.User))
	}
	return s.Ledger.TenantOf(account)
}

// MayThrottle reports whether a node may reject a command of a phone or gateway because its tenant has used up its budget.
// This applies only to registrations, new calls and transfers, and never to emergency calls.
func (s *State) MayThrottle(body core.Body, at core.Time) bool {
	switch b := body.(type) {
	case *calls.StartCall:
		_, admitted := s.Calls.Call(b.Call) // a retransmitted INVITE, whose call will be dialled
		return !admitted && !s.Calls.Emergency(b, at)
	case *calls.ReferCall:
		return !b.Leave && !s.Calls.EmergencyTransfer(b, at)
	case *directory.PutBinding, *directory.BindGateway:
		return true
	case *directory.DropBinding:
		return b.CallID != "" // otherwise the node has found that the device is gone
	}
	return false
}

// PermitsNotice returns the zero Result if a payment notice may be booked now. A reseller knows the secret of its own
// payment provider, so the notices of that provider count as changes by the reseller.
func (s *State) PermitsNotice(b *checkout.Notice) Result {
	v, _ := s.Checkout.Provider(b.Provider)
	return calls.ResultOf(cmp.Or(s.Access.CheckActive(v.Reseller), s.Access.CheckBudget(v.Reseller)))
}

// paymentNotice applies a payment notice within the budget of the provider's reseller. A repeated notice is free.
func (s *State) paymentNotice(b *checkout.Notice) Result {
	if r := s.PermitsNotice(b); r.Code != core.OK {
		return r
	}
	stored, booked := s.Checkout.Newest(), s.Ledger.NewestPayment()
	o := s.Checkout.Notice(s.tx, b)
	if v, _ := s.Checkout.Provider(b.Provider); stored != s.Checkout.Newest() || booked != s.Ledger.NewestPayment() {
		s.Access.CountChange(s.tx, v.Reseller, 0)
	}
	return calls.ResultOf(o)
}
