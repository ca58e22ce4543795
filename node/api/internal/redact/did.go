package redact

import (
	"tandem/node/client"
	"tandem/node/client/cdrfield"
)

// did hides the supplier, the costs, the resellers' prices and the provider's notes.
func (Portal) did(n client.DID) client.DID {
	n.DIDSettings = client.DIDSettings{
		Last: n.Last, Account: n.Account, MaxCalls: n.MaxCalls,
		Gateway: n.Gateway, Phone: n.Phone, AccessNumber: n.AccessNumber, Forward: n.Forward, FallbackAfter: n.FallbackAfter,
		FallbackGateway: n.FallbackGateway, FallbackPhone: n.FallbackPhone, FallbackAccessNumber: n.FallbackAccessNumber, FallbackForward: n.FallbackForward,
		SetupFee: n.SetupFee, MonthlyFee: n.MonthlyFee, WholeMonth: n.WholeMonth, Currency: n.Currency,
	}
	if n.Account == "" {
		n.Since = client.Time{}
	}
	return n
}

// incomingCall adjusts the redacted form of a live call that concerns a DID. In a call to a DID, the carrier is on the
// caller's side and the customer is on the callee's side, so each must not see the leg that it sees in other calls.
func (Portal) incomingCall(c, out client.Call) client.Call {
	out.DID = c.DID
	if c.Withheld && out.Caller != "" {
		out.Caller = cdrfield.Anonymous
	}
	if c.DID != "" {
		out.MappingGateway, out.RoutingGateway, out.Source, out.SIPCallID, out.Callee = "", "", "", "", c.Callee
		out.MediaA, out.MediaB = out.MediaA.Counts(), out.MediaB.Counts()
	}
	return out
}

// incomingCDR is like incomingCall, for a carrier's CDR.
func (Portal) incomingCDR(r, out client.CDR) client.CDR {
	out.DID = r.DID
	if r.DID != "" {
		out.RoutingGateway, out.DestinationAddr, out.SIPCallIDB, out.SentCallee, out.Callee = "", "", "", "", r.Callee
		out.MediaB = out.MediaB.Counts()
	}
	return out
}
