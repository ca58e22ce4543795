package core

// Party is a side of a call.
type Party uint8

// String returns the name of the party, such as "caller".
func (p Party) String() string {
	return EnumName([]string{0: "none", ByCaller: "caller", ByCallee: "callee", ByServer: "server"}, int(p))
}

// The parties that can end a call.
const (
	ByCaller Party = 1 + iota
	ByCallee
	ByServer
)

// EndReason says why a call ended or was rejected. It is recorded in the CDR.
type EndReason uint8

// String returns the end reason as CDRs show it, such as "no-answer".
func (r EndReason) String() string {
	names := [...]string{
		0: "none", EndNormal: "normal", EndCanceled: "canceled", EndBusy: "busy", EndNoAnswer: "no-answer",
		EndRejected: "rejected", EndFailed: "failed", EndCredit: "credit", EndLimit: "limit",
		EndMediaTimeout: "media-timeout", EndOperator: "operator", EndReaped: "reaped", EndTimeout: "timeout",
		EndInternal: "internal", EndUnknownSource: "unknown-source", EndLocked: "locked", EndExpired: "expired",
		EndWrongAddress: "wrong-address", EndForbidden: "forbidden", EndBlocked: "blocked",
		EndBadNumber: "bad-number", EndNoMoney: "no-money", EndNoRate: "no-rate", EndNoRoute: "no-route",
		EndOverLimit: "over-limit", EndCPS: "cps", EndCommitTimeout: "commit-timeout", EndVoided: "voided",
		EndMalformed: "malformed", EndOverload: "overload", EndOffline: "offline", EndRestored: "restored",
		EndUnacknowledged: "unacknowledged", EndTransferred: "transferred", EndDoNotOriginate: "do-not-originate",
		EndInvalidCaller: "invalid-caller", EndIdentity: "identity", EndLateAnswer: "late-answer",
	}
	return EnumName(names[:], int(r))
}

// The end reasons. Their values are part of the wire format and are never reused.
const (
	EndNormal EndReason = 1 + iota
	EndCanceled
	EndBusy
	EndNoAnswer
	EndRejected // any other final response from the callee's side
	EndFailed   // no candidate could complete the call
	EndCredit   // reserved money used up
	EndLimit    // maximum call duration reached
	EndMediaTimeout
	EndOperator
	EndReaped // the call showed no sign of life; the end time is estimated
	EndTimeout
	EndInternal
	EndUnknownSource
	EndLocked
	EndExpired
	EndWrongAddress
	EndForbidden
	EndBlocked
	EndBadNumber
	EndNoMoney
	EndNoRate
	EndNoRoute
	EndOverLimit
	EndCPS
	EndCommitTimeout
	EndVoided
	EndMalformed
	EndOverload
	EndOffline  // the called phone is not registered
	EndRestored // the call was live in a restored backup; the end time is estimated
	// EndUnacknowledged means that the caller never sent an ACK for the 200 OK. If the INVITE may have been forged, the
	// call is not charged, provided that the waiver budget covers it.
	EndUnacknowledged
	EndTransferred // the callee was released and the caller was transferred to another call
	EndDoNotOriginate
	EndInvalidCaller
	EndIdentity   // the call did not pass STIR/SHAKEN verification
	EndLateAnswer // a carrier answered a leg that the switch had already cancelled
)

// LastEndReason is the most recently added end reason.
const LastEndReason = EndLateAnswer
