package fsm

import (
	"time"

	"tandem/billing"
)

// Code is the outcome of a command. Rejections are codes rather than errors, so they are replicated like any other
// outcome.
type Code uint8

// The result codes. Each code that rejects a call maps to one SIP status, one Q.850 cause and one [EndReason] (see
// [Code.Refusal]).
const (
	OK             Code = 0
	UnknownSource  Code = iota // no mapping gateway matches the source address
	UnknownAccount             // the account of the ingress does not exist
	Locked                     // the account is locked or the gateway is disabled
	Expired
	WrongAddress // the source is not an access address of the account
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
	CallExists     // retransmission via another node; the result has the original plan
	UnknownCall    // the call ended long ago or never existed
	CallEnded      // the call has ended; Result.CDR identifies its CDR
	StaleEpoch     // the call has another owner
	StaleCommand   // below the idempotency window, from a fenced incarnation, or too late
	LostRace       // another candidate won, or the call was cancelled
	NoFunds        // ExtendCall: no funds left; the current grant stays valid
	NotFound       // administrative: the object does not exist
	Conflict       // administrative: in use, duplicate or ambiguous; see Detail
	Invalid        // administrative: Detail gives the field and the reason
	Unsupported    // needs a higher feature level
	Full           // a capacity limit of the state is reached; see Detail
	KeyReused      // an idempotency key was reused with a different body
	CalleeOffline  // the called phone is not registered
	CalleeBusy     // the called phone has reached its call limit
	Exists         // administrative: the object to be created already exists
	Outdated       // administrative: the object changed since the author read it
	FraudSuspected // a fraud rule rejects the call
	Forbidden      // administrative: the object is outside the author's branch
)

// lastCode is the newest code.
const lastCode = Forbidden

// Result is the result of one command. Fields that do not apply to the command are zero.
type Result struct {
	Code   Code
	Index  uint64
	At     Time
	Detail string // human-readable explanation, with names and numbers
	Plan   *Plan  // set by StartCall
	Grant  Grant  // set by StartCall, AnswerCall and ExtendCall
	CDR    uint64 // CDR sequence number for EndCall and rejections; 0 if no CDR
	Fee    billing.Amount
	Count  uint64 // number of items, for imports and deletions
	Call   CallID // the new call, for Originate and TransferCall
}

// Grant is the talk time that a call may use, from its answer until Until. Before the call is answered, For is the talk
// time that the reservation covers.
type Grant struct {
	QuotaSeq uint32
	For      time.Duration // total reserved talk time, counted from the answer
	Until    Time          // answer time plus For; 0 while unanswered
	Next     Time          // when ExtendCall is due; 0 means never (see Last)
	Last     bool          // funds are exhausted; no ExtendCall until EventAccountFunded
}

// Plan says how to place a call. It lists the candidates in the order in which they are tried.
type Plan struct {
	Call        CallID
	Epoch       Epoch
	Ingress     string // mapping gateway
	Account     string
	Caller      string // normalised
	Callee      string
	Candidates  []Candidate
	Skipped     []Skip
	MaxDuration time.Duration // lowest duration limit of gateway, account and system
	Media       MediaMode
	Source      SourcePolicy // source policy of the ingress
	NAT         bool
	Profile     Profile // profile of the ingress
	Ported      Porting
}

// Candidate is one destination to try for a call: a routing gateway or a contact of a phone.
type Candidate struct {
	*Egress
	Callee     string // number as sent to the destination
	Caller     string
	Prefix     string // gateway prefix that matched
	Cost       billing.Rate
	CostVer    uint64
	CostPrefix string // rate table prefix that determined Cost
	CostPeriod string // period that Cost applies to; empty means all hours
	Priority   int32
	Pooled     string // caller pool number from which Caller was derived
}

// Egress holds the settings for sending calls to a routing gateway or phone, as they were when a call started. It is
// shared between calls and must not be modified.
type Egress struct {
	Gateway  string
	Vendor   string        // carrier account
	Addrs    []Addr        // alternative addresses, tried in order
	Host     string        // host name to resolve when Addrs is empty
	Via      string        // transport, such as "udp" or "tcp"
	Ring     time.Duration // ring timeout; 0 means the system default
	FirstTry time.Duration // timeout for the first 1xx; 0 means the system default
	Source   SourcePolicy
	NAT      bool
	Limit    time.Duration // maximum talk time; 0 means no limit
	Limited  bool          // route failover to it needs a SeizeGateway first
	// The next three fields apply to phones. They hold the contact (the Request-URI), the path to it, and the flow over
	// which it registered. State.FlowOwner tells which node can use the flow.
	Contact string
	Path    []string
	Flow    Flow
	Media   MediaMode
	Profile Profile
}

// Skip records a gateway that was not chosen for a call, and the reason.
type Skip struct {
	Gateway string
	Reason  string
}

// EventKind says what an [Event] is about.
type EventKind uint8

// The events that nodes act on.
const (
	EventCallEnded     EventKind = 1 + iota // Call, Node (owner), Reason: the owner must hang up remaining legs
	EventCallMoved                          // Call, Node (new owner)
	EventAccountFunded                      // ID (account): calls with a Last grant may try to extend again
	EventBlocked                            // ID: the number was added to the blacklist
	EventUnblocked
	EventConfig // gateway, account, list or parameter changed; refresh local views
	EventMember // caused by NodeUp or NodeDown, for example
	EventRates  // ID, Version: rates were imported or activated; build the index
	// EventAddress means that the service address ID has the new owner Node. Node is empty if the address has no owner.
	EventAddress
	EventBinding        // ID (phone number): the phone's contacts have changed
	EventGrantShortened // Call, Node (owner): another call took part of its reservation
	EventCallControlled // Call, Node (owner): Control changed, or an order created the call
)

// Event is an output of Apply that tells nodes about a change to the calls, addresses or configuration that they serve.
type Event struct {
	Kind    EventKind
	Call    CallID
	Node    NodeID
	ID      string
	Reason  EndReason
	Party   Party
	Version uint64
}
