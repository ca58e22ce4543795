package fsm

import (
	"time"

	"tandem/billing"
)

// Kind names a command on the wire. Numbers are never reused.
type Kind uint8

// The commands. Calls first, then what operators do, then the cluster's own.
const (
	KindStartCall Kind = 1 + iota
	KindProgress
	KindAnswerCall
	KindExtendCall
	KindEndCall
	KindBeat
	KindRefused
	KindGatewayHealth
	KindPut
	KindDelete
	KindTopUp
	KindImportRates
	KindActivateRates
	KindSetParameter
	KindPutBlacklistEntry
	KindDeleteBlacklistEntry
	KindNodeUp
	KindNodeDown
	KindRaiseFeatureLevel
	KindTick
	KindHandOver
	KindSetDrain
	KindRemoveMember
	KindUpdateLegs
	KindForgetDays
	KindBuyPackage
	KindPutBinding
	KindDropBinding
	KindRegistered
	KindAdmitMember
	KindSetRate
	KindRollbackRates
	KindDivertCall
	KindReseal
	KindChange
	KindCompare
	KindSeizeGateway
	KindClearIncidents
	KindSignIn
	KindTouchSession
	KindEndSession
	KindEnrolTOTP
	KindUnlockUser
	KindChargeExternal
	KindOriginate
	KindTransferCall
	KindPlay
	KindInstallAlarmRules
	KindReportSymptoms
	KindSetAlarm
	KindRaiseAlarm
	KindDeliver
	KindRedeliver
	KindBackupTaken
	KindImportNumbers
	KindActivateNumbers
	KindAdvanceMailing
	KindAdvanceSink
	KindSeekSink
)

// Origin says who proposes a command, so that a retry or a duplicate changes
// nothing and returns the first answer (idempotency, per node).
type Origin struct {
	Node        NodeID
	Incarnation uint64 // grows with each start of the node's process
	Seq         uint64 // dense per incarnation, from 1
	Low         uint64 // the node's lowest Seq without an answer; older results are forgotten
}

// Command is one intent in the log.
type Command struct {
	Origin   Origin
	Age      time.Duration // monotonic time since the event that it reports, refreshed at each retry
	Deadline Time          // refused as stale when applied after this log time; 0: none
	Key      string        // administrative idempotency key, scoped by its token ("token/key"); empty for calls
	Body     Body
}

// Body is the content of a command: one of the types below.
type Body interface{ Kind() Kind }

// StartCall reports an INVITE that opens a call. Apply finds the ingress, checks lists, limits
// and money, rates the number, orders the candidates and reserves the first quota; its Result
// carries the [Plan] or the refusal.
type StartCall struct {
	Call        CallID
	Source      Addr   // where the INVITE came from
	SourceVia   string // "udp", "tcp" or "tls"
	Caller      string // user part of From (or PAI), as received
	Callee      string // user part of the Request-URI, as received
	SIPCallID   string // for the CDR
	Invite      []byte // what is needed to answer or refuse the caller from any node; opaque
	Offer       []byte // the caller's SDP; opaque
	MediaAddr   Addr   // signalled media address of the caller, for the CDR; may be zero
	Identity    Identity
	ServiceAddr string // service address that the INVITE came to, as the text of its IP
	Phone       string // number of the phone that has authenticated; empty: the source says who calls
	// Ingress is the mapping gateway that has proven itself otherwise than by its
	// source; empty: the source says who calls.
	Ingress string
	// Over is the routing gateway over whose registration of ours the call came.
	Over string
	// Answers are those of the servers of lookups; see [State.Questions].
	Answers []LookupAnswer
}

// Progress reports the first 18x of a candidate.
type Progress struct {
	Call      CallID
	Epoch     Epoch
	Candidate uint8 // index into Plan.Candidates
	Status    uint16
	DialogA   []byte // early dialogs and SDP as sent and received; opaque
	DialogB   []byte
	Media     []byte    // media session state; opaque
	Attempts  []Attempt // until now; nil: unchanged
}

// AnswerCall reports a candidate's 200 (Age: since it arrived). The call is
// charged from there. At most one candidate of a call can win.
type AnswerCall struct {
	Call      CallID
	Epoch     Epoch
	Candidate uint8
	DialogA   []byte
	DialogB   []byte
	Media     []byte
	Codec     string
	PeerMedia Addr // signalled media address of the callee, for the CDR
	Attempts  []Attempt
}

// ExtendCall asks for the next quota of an answered call, and is proof of life.
type ExtendCall struct {
	Call     CallID
	Epoch    Epoch
	QuotaSeq uint32 // number of the quota asked for; the first, reserved by StartCall, is 1
	// Dialogs and media when they changed since the last commit; nil: unchanged.
	DialogA, DialogB, Media []byte
}

// EndKind tells a fact (accepted from any epoch, final) from a decision (needs
// the present epoch). RULES.md, rule 1.
type EndKind uint8

// The kinds of EndCall.
const (
	EndFact     EndKind = 1 // a peer's BYE, CANCEL or 481, Age ago
	EndDecision EndKind = 2 // credit, limit, reaper, operator, failed set-up
	EndVoid     EndKind = 3 // the plan arrived too late and was never dialled
)

// EndCall ends a call: the reservation is settled and the CDR written.
type EndCall struct {
	Call      CallID
	Epoch     Epoch
	How       EndKind
	Reason    EndReason
	By        Party
	SIPStatus uint16 // final status sent to the caller of a call that was not answered
	Q850      uint8
	Attempts  []Attempt
	MediaA    MediaStats // received from A
	MediaB    MediaStats // received from B
	Notified  Legs       // that are known to know, such as by a 200 to our BYE
	Dated     bool       // Age ago was the last sign of life, where the end is estimated
	Detail    string     // in words for the customer
}

// UpdateLegs reports what changed in a call without a word about money: a
// re-INVITE was answered, or the failover target of an address that cannot move has invited
// both legs to its own. Nil and empty fields stay as they are.
type UpdateLegs struct {
	Call        CallID
	Epoch       Epoch
	ServiceAddr string // service address of the owner's
	DialogA     []byte
	DialogB     []byte
	Media       []byte
	// Invite and Offer are those of [StartCall], for a call that an order has opened.
	Invite, Offer []byte
}

// Beat is a node's proof of life for its calls, every 5 s.
type Beat struct {
	Silent []CallID // calls of this node whose RTP has stopped in both directions
	// Unreachable are the routing gateways that do not answer this node's OPTIONS, at most
	// MaxUnreachable. Its calls are planned without them.
	Unreachable []string
}

// MaxUnreachable bounds the gateways that a [Beat] reports; the others count as alive.
const MaxUnreachable = 1024

// Refused reports calls that a node refused by itself, aggregated: at most one
// a second and source once a source passes 50 a second (RULES.md, rule 9).
type Refused struct {
	Source Addr
	Reason EndReason
	Count  uint32
	First  time.Duration // age of the first and the last of them
	Last   time.Duration
	Caller string // sample
	Callee string
	Status uint16 // answered with; 0: silence
	Detail string // in words for the customer, of the first one
}

// GatewayHealth takes a routing gateway out of plans until a time (a vendor's
// Retry-After), or back in (Out zero).
type GatewayHealth struct {
	Gateway string
	Out     time.Duration
	Reason  string
}

// Registered reports that a registration of ours has another status than before.
type Registered struct {
	Gateway     string
	ServiceAddr string // service address that registers
	Status      uint16 // final answer; 408: none
	Reason      string // of a failure
	// Mark is that of the Contact to be registered next; then the rest says nothing.
	Mark string
}

// TopUp moves money between house:cash and an account. Negative amounts deduct.
type TopUp struct {
	Account string
	Amount  billing.Amount
	Adjust  bool // an adjustment, not a payment (type of the transfer)
	Memo    string
	Actor   string // token name, for the ledger

	Type      PaymentType // 0: by Adjust and the sign. A zeroing and a reversal ignore Amount
	Method    string
	Reference string // a second payment with it is refused
	Undoes    uint64 // the payment that a reversal is for
}

// ImportRates stores one chunk of a new version of a table. Rows are sorted by
// prefix over all chunks. Nothing is used before ActivateRates.
type ImportRates struct {
	Table   string
	Version uint64
	Chunk   uint32 // from 0, dense
	Rows    PackedRates
}

// ActivateRates makes a complete version the one that new calls are priced by.
type ActivateRates struct {
	Table   string
	Version uint64
	Rows    uint32 // how many rows the version must have
	From    Time   // when; 0 or past: now
	// Since is the index that the rows were made from the table's prices at. If any
	// has changed behind it, nothing is activated; 0: they do not depend on them.
	Since uint64
	Memo  string // where the rows came from
}

// SetRate changes the price of one code without a new version of all others. What is
// not given stays as it is for that code, or as it is for the next shorter one. The
// change is part of the version that is in force then.
type SetRate struct {
	Table string
	Row   RateRow // From is when the change comes into force; 0 or past: now
	Given RateFields
	Close bool // the code loses its price of that period, and a shorter one counts
}

// RateFields are the fields of a row, beside its price, that a change gives.
type RateFields uint8

// The fields.
const (
	GivenArea RateFields = 1 << iota
	GivenConnectFee
	GivenIncrements
	GivenMinimum
	GivenFree
)

// RollbackRates brings the version before the active one back, which stays as the way
// forth, or withdraws a pending one.
type RollbackRates struct {
	Table   string
	Version uint64 // a pending one; 0: back to the version before
}

// SetParameter changes a system parameter, by its name or an alias.
type SetParameter struct{ Name, Value string }

// PutBlacklistEntry adds a manual entry to the dynamic blacklist, or extends one. Its end
// is reckoned in Apply: Until of the record is ignored. One of an address that names
// the node which saw the wrong passwords is that node's, with its evidence.
type PutBlacklistEntry struct {
	BlacklistEntry BlacklistEntry
	For            time.Duration // how long; 0: as SS_SIP_DYNAMIC_BLACKLIST_EXPIRE says
	Forever        bool          // until it is deleted
}

// DeleteBlacklistEntry removes an entry of the dynamic blacklist.
type DeleteBlacklistEntry struct {
	Number string
	List   BlacklistKind
	Scope  string // routing gateway id, or empty for the whole cluster
}

// BuyPackage charges a package's price to an account and issues its seconds.
// Result.Count is the number of the purchase.
type BuyPackage struct {
	Account string
	Package string
	Memo    string
	Actor   string
}

// PutBinding reports a REGISTER of a phone, which has authenticated: all of its
// contacts are taken, or none. A registrar proposes it when something changes or
// half of the time has passed. Result.Count says how many contacts there are now.
type PutBinding struct {
	Number    string
	CallID    string
	CSeq      uint32
	Flow      Flow
	Path      []string
	UserAgent string
	Contacts  []Contact
}

// DropBinding removes contacts of a phone: all of them ("*", an operator), that
// of an ID, or those of a flow that has failed. Result.Count says how many.
type DropBinding struct {
	Number string
	ID     string // empty: all
	Flow   Flow   // zero: whichever it is
	CallID string // of the REGISTER that asks for it, with CSeq; empty: none does
	CSeq   uint32
	Reason string
}

// NodeUp announces a new incarnation of a node: the older one is fenced and the
// epoch of its calls and addresses is raised. It ends a drain.
type NodeUp struct {
	Node        NodeID
	Incarnation uint64
	Level       uint16 // newest feature level the binary can apply
	Version     string
	Addresses   []ServiceAddress
	Witness     bool
}

// NodeDown declares an incarnation dead and gives all that it owned to one failover target.
// Too few fencing votes are refused.
type NodeDown struct {
	Node         NodeID
	Incarnation  uint64
	FencingVotes []FencingVote
	Exited       bool // a watchdog reported the exit: proof without fencing votes
}

// HandOver gives a service address and the calls on it to another node. Its
// present owner proposes it (Origin), after it has stopped serving them. Of an
// address that cannot move only the calls change their owner. Result.Count says
// how many calls moved.
type HandOver struct {
	IP string
	To NodeID
}

// SetDrain lets a node run empty, or ends that: it inherits nothing while
// another node is there, and nobody hands anything over to it.
type SetDrain struct {
	Node   NodeID
	On     bool
	By     string // who asks for it
	Reason string
}

// RemoveMember forgets a node that is down and owns nothing, and keeps its name out
// until [AdmitMember].
type RemoveMember struct {
	Node NodeID
	// Welcome: it may come back by itself, as all may when a new generation begins.
	Welcome bool
}

// ForgetDays drops the bookkeeping of days whose CDRs and transfers have been
// deleted, once no node misses any of them.
type ForgetDays struct {
	Before int32 // number of the first UTC day that is kept
}

// RaiseFeatureLevel raises the level once every member can apply it.
type RaiseFeatureLevel struct{ Level uint16 }

// Compare has all replicas take the hash of their state at this entry, ahead of the next
// regular comparison. Result.Index names the place.
type Compare struct{}

// Tick lets log time pass when nothing else happens.
type Tick struct{}
