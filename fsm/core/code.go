package core

// Code is the outcome of a command. Rejections are codes rather than errors, so they are replicated like any other
// outcome.
type Code uint8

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
		Looping: "looping", DoNotOriginate: "do-not-originate", InvalidCaller: "invalid-caller",
		IdentityMissing: "identity-missing", IdentityUnreachable: "identity-unreachable",
		IdentityUntrusted: "identity-untrusted", IdentityInvalid: "identity-invalid", IdentityStale: "identity-stale",
		Unallocated: "unallocated", Internal: "internal", Fenced: "fenced", Replaced: "replaced",
	}
	return EnumName(names[:], int(c))
}

// The result codes. Each code that rejects a call maps to one SIP status, one Q.850 cause and one [EndReason] (see
// [Code.Refusal]).
const (
	OK             Code = 0
	UnknownSource  Code = iota // no mapping gateway matches the source address
	UnknownAccount             // the account of the mapping gateway does not exist
	Locked                     // the account is locked or the gateway is disabled
	Expired
	WrongAddress // the source address is not among the account's allowed addresses
	CallerForbidden
	CalleeForbidden
	CallerBlocked // blocked by the dynamic blacklist
	CalleeBlocked
	BadNumber // the number contains letters or has no digits
	NoMoney
	NoRate
	NoRoute
	AccountLimit // the account's concurrent call limit is reached
	GatewayLimit
	CallerLimit // the caller has too many concurrent calls
	CPSLimit
	DailySpend
	CallExists     // the INVITE was retransmitted; the result holds the original route plan
	UnknownCall    // the call ended long ago or never existed
	CallEnded      // the call has ended; Result.CDR identifies its CDR
	StaleEpoch     // another node has taken over the call
	StaleCommand   // the command is outdated or past its deadline
	LostRace       // another candidate answered first, or the call was cancelled
	NoFunds        // ExtendCall found no funds; the talk time already granted stays valid
	NotFound       // for administrative commands: the object does not exist
	Conflict       // for administrative commands: in use, duplicate or ambiguous; see Detail
	Invalid        // for administrative commands: Detail gives the invalid field and the reason
	Unsupported    // needs a higher feature level
	Full           // a capacity limit of the state is reached; see Detail
	KeyReused      // an idempotency key was reused with a different body
	CalleeOffline  // the called phone is not registered
	CalleeBusy     // the called phone has reached its call limit
	Exists         // for administrative commands: the object to be created already exists
	Outdated       // the object has changed since the author of the command read it
	FraudSuspected // a fraud rule rejects the call
	Forbidden      // for administrative commands: the reseller may not make this change
	Looping        // the call has come back to this switch too often

	DoNotOriginate      // the caller is on the do-not-originate list
	InvalidCaller       // the caller number cannot exist, or cannot arrive through this gateway
	IdentityMissing     // the mapping gateway requires a STIR/SHAKEN signature
	IdentityUnreachable // the signer's certificate could not be fetched
	IdentityUntrusted   // the signer's certificate is not trusted, has expired or is revoked
	IdentityInvalid     // the signature is wrong, or belongs to another call
	IdentityStale       // the signature is too old

	Unallocated // the callee is a DID that no customer rents
	Internal    // the command has panicked, or is suspended after a panic (RULES.md, rule 25)
	Fenced      // the sending node was declared dead or removed; an earlier copy of the command may have been applied
	Replaced    // the cluster has stood down, because a successor has replaced it
)

// LastCode is the most recently added result code.
const LastCode = Replaced

// Final reports whether a result with this code settles a request. If Final returns false, an earlier attempt
// with the same idempotency key may have succeeded (RULES.md, rule 4).
func (c Code) Final() bool {
	return c != StaleCommand && c != Internal && c != Fenced && c != KeyReused
}
