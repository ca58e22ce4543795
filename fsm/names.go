package fsm

// String returns the documented name of the result code, such as "no-money".
func (c Code) String() string {
	names := [...]string{
		OK: "ok", UnknownSource: "unknown-source", UnknownAccount: "unknown-account", Locked: "locked",
		Expired: "expired", WrongAddress: "wrong-address", CallerForbidden: "caller-forbidden",
		CalleeForbidden: "callee-forbidden", CallerBlocked: "caller-blocked", CalleeBlocked: "callee-blocked",
		BadNumber: "bad-number", NoMoney: "no-money", NoRate: "no-rate", NoRoute: "no-route",
		AccountLimit: "account-limit", GatewayLimit: "gateway-limit", CallerLimit: "caller-limit", CPSLimit: "cps-limit",
		DailySpend: "daily-spend", CallExists: "call-exists", UnknownCall: "unknown-call", CallEnded: "call-ended",
		StaleEpoch: "stale-epoch", StaleCommand: "stale-command", LostRace: "lost-race", NoFunds: "no-funds",
		NotFound: "not-found", Conflict: "conflict", Invalid: "invalid", Unsupported: "unsupported", Full: "full",
		KeyReused: "key-reused", CalleeOffline: "callee-offline", CalleeBusy: "callee-busy",
		Forbidden: "forbidden", Exists: "exists", Outdated: "outdated", FraudSuspected: "fraud-suspected",
	}
	return named(names[:], int(c))
}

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
		EndUnacknowledged: "unacknowledged", EndTransferred: "transferred",
	}
	return named(names[:], int(r))
}

// String returns the name of the party, such as "caller".
func (p Party) String() string {
	return named([]string{0: "none", ByCaller: "caller", ByCallee: "callee", ByServer: "server"}, int(p))
}

// String returns the name of the call state, such as "ringing".
func (s CallState) String() string {
	return named([]string{0: "none", CallStarting: "starting", CallRinging: "ringing", CallAnswered: "answered"}, int(s))
}

// String returns the name of the account type.
func (t AccountType) String() string {
	return named([]string{0: "none", Client: "client", Vendor: "vendor", House: "house"}, int(t))
}

// String returns the name of the transfer kind, such as "payment".
func (k TransferKind) String() string {
	names := [...]string{
		0: "none", TransferPayment: "payment", TransferAdjustment: "adjustment", TransferCharge: "charge",
		TransferCost: "cost", TransferLoss: "loss", TransferAmendment: "amendment",
		TransferUse: "use", TransferPackage: "package", TransferLapse: "lapse", TransferTax: "tax",
		TransferCommission: "commission", TransferRent: "rent", TransferMinimum: "minimum", TransferGift: "gift", TransferArrears: "arrears",
	}
	return named(names[:], int(k))
}

func named(names []string, i int) string {
	if i < len(names) && names[i] != "" {
		return names[i]
	}
	return "unknown"
}

// String returns the mode as CDRs show it.
func (m BillingMode) String() string {
	switch m {
	case ModeNone:
		return "none"
	case ModePhone:
		return "phone"
	case ModeMapping:
		return "mapping"
	case ModeExternal:
		return "external"
	case ModeIllegal:
		return "illegal"
	}
	return "unknown"
}
