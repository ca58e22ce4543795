package fsm

import (
	"time"

	"tandem/billing"
)

// Kind identifies the type of a command in the wire format. Values are never reused.
type Kind uint8

// The kinds of command.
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

// Origin identifies a command by the node that proposes it. It makes commands idempotent per node: a retry or duplicate
// changes nothing and returns the original result.
type Origin struct {
	Node        NodeID
	Incarnation uint64 // increases each time the node's process starts
	Seq         uint64 // starts at 1 in each incarnation, without gaps
	Low         uint64 // the node's lowest Seq still awaiting a result; older results are dropped
}

// Command is one request in the replicated log.
type Command struct {
	Origin   Origin
	Age      time.Duration // monotonic time since the reported event, updated on each retry
	Deadline Time          // rejected as stale if applied after this log time; 0: none
	Key      string        // idempotency key of an API request, as "token/key"; empty for calls
	Body     Body
}

// Body is the content of a command. It is a pointer to one of this package's command types, such as [StartCall].
type Body interface{ Kind() Kind }

// StartCall reports an INVITE that starts a call. Apply finds the mapping gateway, checks lists, limits and money,
// rates the number, orders the candidates and reserves the first quota. The Result carries the [Plan] or the rejection.
type StartCall struct {
	Call        CallID
	Source      Addr   // where the INVITE came from
	SourceVia   string // "udp", "tcp" or "tls"
	Caller      string // user part of From (or P-Asserted-Identity), as received
	Callee      string // user part of the Request-URI, as received
	SIPCallID   string // for the CDR
	Invite      []byte // opaque data that lets any node respond to the caller's INVITE
	Offer       []byte // the caller's SDP; opaque
	MediaAddr   Addr   // signalled media address of the caller, for the CDR; may be zero
	Identity    Identity
	ServiceAddr string // the service address that received the INVITE, as an IP string
	Phone       string // number of the authenticated phone, if a phone is calling
	// Ingress is the mapping gateway that has proven itself otherwise than by its
	// source; empty: the source says who calls.
	Ingress string
	// Over is set if the call arrived over one of our own registrations. It names the routing gateway with which we are
	// registered.
	Over string
	// Answers holds the responses of the lookup servers; see [State.Questions].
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
	Attempts  []Attempt // the attempts made so far; nil: unchanged
}

// AnswerCall reports a candidate's 200 response. Command.Age is the time since the response arrived, and the call is
// charged from that moment. At most one candidate of a call can win.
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

// ExtendCall requests the next quota of an answered call. It also counts as proof that the call is alive.
type ExtendCall struct {
	Call     CallID
	Epoch    Epoch
	QuotaSeq uint32 // number of the requested quota; StartCall reserves quota 1
	// The dialogs and media state, if they changed since the last commit. Nil means unchanged.
	DialogA, DialogB, Media []byte
}

// EndKind says whether an EndCall reports a fact or a decision. A fact is final and is accepted from any epoch. A
// decision needs the call's current epoch (RULES.md, rule 1).
type EndKind uint8

// The kinds of EndCall.
const (
	EndFact     EndKind = 1 // a peer's BYE, CANCEL or 481, received Command.Age ago
	EndDecision EndKind = 2 // our decision: credit, limit, no proof of life, operator, failed setup
	EndVoid     EndKind = 3 // the plan arrived too late and was never dialled
)

// EndCall ends a call: the reservation is settled and the CDR written.
type EndCall struct {
	Call      CallID
	Epoch     Epoch
	How       EndKind
	Reason    EndReason
	By        Party
	SIPStatus uint16 // final status sent to the caller, if the call was not answered
	Q850      uint8
	Attempts  []Attempt
	MediaA    MediaStats // RTP received from the caller
	MediaB    MediaStats // RTP received from the callee
	Notified  Legs       // legs that are known to have learned of the end, e.g. by a 200 to our BYE
	Dated     bool       // for an estimated end: the last sign of life was Command.Age ago
	Detail    string     // explanation for the customer
}

// UpdateLegs reports changes to a call that do not affect billing. Either a re-INVITE was answered, or the call's
// service address cannot move and the failover target has re-invited both legs to its own address. Nil and empty fields
// are left unchanged.
type UpdateLegs struct {
	Call        CallID
	Epoch       Epoch
	ServiceAddr string // a service address that the call's owner serves
	DialogA     []byte
	DialogB     []byte
	Media       []byte
	// Invite and Offer are as in [StartCall]. They are set for a call that was placed by a call control order.
	Invite, Offer []byte
}

// Beat is a node's heartbeat, sent every 5 s. It is proof of life for the node's calls.
type Beat struct {
	Silent []CallID // calls of this node whose RTP has stopped in both directions
	// Unreachable lists up to MaxUnreachable routing gateways that do not answer this node's OPTIONS requests. The
	// node's calls are routed without them.
	Unreachable []string
}

// MaxUnreachable limits the gateways that a [Beat] can report. Any further gateways are treated as reachable.
const MaxUnreachable = 1024

// Refused reports calls that a node's admission control rejected. Once a source exceeds 50 rejections per second, they
// are aggregated into at most one command per second for that source (RULES.md, rule 9).
type Refused struct {
	Source Addr
	Reason EndReason
	Count  uint32
	First  time.Duration // age of the first rejection, as Last is of the last
	Last   time.Duration
	Caller string // Caller and Callee are from one sample call
	Callee string
	Status uint16 // SIP status sent; 0: no response
	Detail string // explanation of the first rejection, for the customer
}

// GatewayHealth excludes a routing gateway from routing for the duration Out, for example after a carrier's
// Retry-After. An Out of zero returns the gateway to service.
type GatewayHealth struct {
	Gateway string
	Out     time.Duration
	Reason  string
}

// Registered reports a change in the status of our registration with a routing gateway.
type Registered struct {
	Gateway     string
	ServiceAddr string // service address from which the REGISTER is sent
	Status      uint16 // final SIP status; 408: no response
	Reason      string // reason for a failure
	// Mark is the marker in the Contact that will be registered next. If it is set, the status fields are ignored.
	Mark string
}

// TopUp moves money between house:cash and an account. A negative amount is deducted from the account.
type TopUp struct {
	Account string
	Amount  billing.Amount
	Adjust  bool // record the transfer as an adjustment instead of a payment
	Memo    string
	Actor   string // token name, for the ledger

	Type      PaymentType // 0: derived from Adjust and the sign; zeroing and reversal ignore Amount
	Method    string
	Reference string // a second payment with the same reference is rejected
	Undoes    uint64 // for a reversal: the payment to reverse
}

// ImportRates stores one chunk of a new version of a rate table. Rows must be sorted by prefix across all chunks. The
// version is not used until [ActivateRates].
type ImportRates struct {
	Table   string
	Version uint64
	Chunk   uint32 // chunks are numbered consecutively from 0
	Rows    PackedRates
}

// ActivateRates makes a completely imported version of a rate table the version that prices new calls.
type ActivateRates struct {
	Table   string
	Version uint64
	Rows    uint32 // how many rows the version must have
	From    Time   // when the version takes effect; 0 or a past time: now
	// Since is the log index at which the rows were derived from the table's prices. If any price has changed after
	// that index, the version is not activated. It is 0 if the rows do not depend on the existing prices.
	Since uint64
	Memo  string // where the rows came from
}

// SetRate changes the price of one prefix without creating a new version of the rate table. Fields that are not in
// Given keep the prefix's current values, or take those of the next shorter prefix. The change becomes part of the
// version that is in effect at that time.
type SetRate struct {
	Table string
	Row   RateRow // Row.From is when the change takes effect; 0 or a past time: now
	Given RateFields
	Close bool // remove the prefix's price for that period, so a shorter prefix applies
}

// RateFields is a bit set of the fields, other than the price, that a [SetRate] sets.
type RateFields uint8

// The bits of RateFields.
const (
	GivenArea RateFields = 1 << iota
	GivenConnectFee
	GivenIncrements
	GivenMinimum
	GivenFree
)

// RollbackRates either reactivates the previous version of a rate table or cancels a pending version. A version that is
// rolled back is kept, so that the rollback can be undone.
type RollbackRates struct {
	Table   string
	Version uint64 // the pending version to cancel; 0: return to the previous version
}

// SetParameter changes a system parameter, identified by its name or an alias.
type SetParameter struct{ Name, Value string }

// PutBlacklistEntry adds a manual entry to the dynamic blacklist, or extends an existing entry. Apply computes the
// expiry time and ignores BlacklistEntry.Until. An address entry with Node set is not manual: it is an automatic ban by
// the node that saw the wrong passwords, and keeps that node's evidence.
type PutBlacklistEntry struct {
	BlacklistEntry BlacklistEntry
	For            time.Duration // lifetime; 0: SS_SIP_DYNAMIC_BLACKLIST_EXPIRE
	Forever        bool          // keep the entry until it is deleted
}

// DeleteBlacklistEntry removes an entry of the dynamic blacklist.
type DeleteBlacklistEntry struct {
	Number string
	List   BlacklistKind
	Scope  string // routing gateway id, or empty for the whole cluster
}

// BuyPackage charges a package's price to an account and credits the package's seconds to it. Result.Count is the ID of
// the purchase.
type BuyPackage struct {
	Account string
	Package string
	Memo    string
	Actor   string
}

// PutBinding reports a REGISTER from an authenticated phone. Either all of its contacts are accepted or none. A
// registrar proposes it when something has changed or half of the binding's lifetime has passed. Result.Count is the
// number of contacts that the phone now has.
type PutBinding struct {
	Number    string
	CallID    string
	CSeq      uint32
	Flow      Flow
	Path      []string
	UserAgent string
	Contacts  []Contact
}

// DropBinding removes contacts of a phone: all of them (for "Contact: *" or at an operator's request), the contact with
// a given ID, or the contacts of a failed flow. Result.Count is the number removed.
type DropBinding struct {
	Number string
	ID     string // empty: all
	Flow   Flow   // zero: any flow
	CallID string // Call-ID of the REGISTER that asks for the removal, if any
	CSeq   uint32
	Reason string
}

// NodeUp announces a new incarnation of a node. It fences the previous incarnation, increments the epochs of the node's
// calls and addresses, and ends any drain.
type NodeUp struct {
	Node        NodeID
	Incarnation uint64
	Level       uint16 // newest feature level the binary can apply
	Version     string
	Addresses   []ServiceAddress
	Witness     bool
}

// NodeDown declares an incarnation dead and moves everything that it owned to one failover target. The command is
// rejected if it has too few fencing votes.
type NodeDown struct {
	Node         NodeID
	Incarnation  uint64
	FencingVotes []FencingVote
	Exited       bool // a watchdog reported the exit, so no fencing votes are needed
}

// HandOver moves a service address and its calls to another node. The current owner (Command.Origin) proposes it after
// it has stopped serving them. If the address cannot move, only the calls change their owner. Result.Count is the
// number of calls moved.
type HandOver struct {
	IP string
	To NodeID
}

// SetDrain starts or stops draining a node. A draining node is not chosen as a failover target while another node is
// available, and it accepts no hand-overs.
type SetDrain struct {
	Node   NodeID
	On     bool
	By     string // who requested the change
	Reason string
}

// RemoveMember removes a node that is down and owns nothing. A node with that name cannot rejoin until [AdmitMember].
type RemoveMember struct {
	Node NodeID
	// Welcome lets the node rejoin without [AdmitMember], as all nodes may when a new generation begins.
	Welcome bool
}

// ForgetDays drops the [Day] records of days whose CDRs and transfers have been deleted. It is proposed only when no
// node is missing any of them.
type ForgetDays struct {
	Before int32 // number of the first UTC day that is kept
}

// RaiseFeatureLevel raises the level once every member can apply it.
type RaiseFeatureLevel struct{ Level uint16 }

// Compare makes all replicas hash their state at this log entry, without waiting for the next regular comparison.
// Result.Index is the index of the entry.
type Compare struct{}

// Tick advances log time when there are no other commands.
type Tick struct{}
