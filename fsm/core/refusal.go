package core

// Refusal describes how a rejected call is reported: the SIP status and Q.850 cause for the caller, and the end reason
// for the CDR.
type Refusal struct {
	Status uint16 // SIP status code
	Q850   uint8  // Q.850 cause for the Reason header (RFC 3326)
	Reason EndReason
	// RetryAfter adds a Retry-After header to the response, which makes the caller stop using the whole trunk for a
	// while (RFC 3261 section 21.5.4). Without the header, the caller treats a 503 as a failure of this call only.
	RetryAfter bool
}

// Refusal returns the SIP status, Q.850 cause and end reason with which we reject a call for the result code c. It
// returns the zero Refusal for codes that do not reject a call. A call from an unknown source may get no response at
// all.
func (c Code) Refusal() Refusal {
	switch c {
	case UnknownSource:
		return Refusal{Status: 403, Q850: 21, Reason: EndUnknownSource}
	case UnknownAccount, Locked:
		return Refusal{Status: 403, Q850: 21, Reason: EndLocked}
	case Expired:
		return Refusal{Status: 403, Q850: 21, Reason: EndExpired}
	case WrongAddress:
		return Refusal{Status: 403, Q850: 21, Reason: EndWrongAddress}
	case CallerForbidden, CalleeForbidden:
		return Refusal{Status: 403, Q850: 21, Reason: EndForbidden}
	case CallerBlocked, CalleeBlocked, FraudSuspected:
		return Refusal{Status: 403, Q850: 21, Reason: EndBlocked}
	case DoNotOriginate:
		return Refusal{Status: 403, Q850: 21, Reason: EndDoNotOriginate}
	case InvalidCaller:
		return Refusal{Status: 403, Q850: 21, Reason: EndInvalidCaller}
	case IdentityMissing: // RFC 8224 section 6.2.2
		return Refusal{Status: 428, Q850: 21, Reason: EndIdentity}
	case IdentityUnreachable:
		return Refusal{Status: 436, Q850: 21, Reason: EndIdentity}
	case IdentityUntrusted:
		return Refusal{Status: 437, Q850: 21, Reason: EndIdentity}
	case IdentityInvalid:
		return Refusal{Status: 438, Q850: 21, Reason: EndIdentity}
	case IdentityStale:
		return Refusal{Status: 403, Q850: 21, Reason: EndIdentity}
	case BadNumber:
		return Refusal{Status: 484, Q850: 28, Reason: EndBadNumber}
	case NoMoney, DailySpend:
		return Refusal{Status: 402, Q850: 21, Reason: EndNoMoney}
	case NoRate:
		return Refusal{Status: 503, Q850: 3, Reason: EndNoRate}
	case NoRoute:
		return Refusal{Status: 503, Q850: 3, Reason: EndNoRoute}
	case Unallocated:
		return Refusal{Status: 404, Q850: 1, Reason: EndNoRoute}
	case Looping: // Q.850: exchange routing error
		return Refusal{Status: 482, Q850: 25, Reason: EndNoRoute}
	case AccountLimit, GatewayLimit, CallerLimit:
		return Refusal{Status: 503, Q850: 34, Reason: EndOverLimit}
	case CPSLimit:
		return Refusal{Status: 503, Q850: 42, Reason: EndCPS}
	case CalleeOffline: // Q.850: subscriber absent
		return Refusal{Status: 480, Q850: 20, Reason: EndOffline}
	case CalleeBusy:
		return Refusal{Status: 486, Q850: 17, Reason: EndBusy}
	case StaleCommand:
		return Refusal{Status: 504, Q850: 102, Reason: EndCommitTimeout}
	case Internal:
		return Refusal{Status: 500, Q850: 41, Reason: EndInternal}
	case Replaced: // without Retry-After, because the trunk must stay in use for emergency calls
		return Refusal{Status: 503, Q850: 41, Reason: EndRestored}
	case Full:
		return Refusal{Status: 503, Q850: 42, Reason: EndOverload, RetryAfter: true}
	}
	return Refusal{}
}

// Refusal is like [Code.Refusal], but applies the system parameters. If the operator has given a contact for
// complaints, a call that a blacklist blocks is rejected with 603 (ATIS-1000099).
func (p *Params) Refusal(c Code) Refusal {
	r := c.Refusal()
	if (c == CallerBlocked || c == CalleeBlocked) && p.Blocking.On() {
		r.Status = 603
	}
	return r
}
