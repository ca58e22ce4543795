package fsm

import (
	"time"

	"tandem/billing"
)

// CallState is the stage that a live call has reached.
type CallState uint8

// The states of a live call.
const (
	CallStarting CallState = 1 + iota // money is reserved; candidates are being tried
	CallRinging
	CallAnswered
)

// Call is the replicated record of a live call: its owner, what it may spend, and everything that another node needs to
// take it over. The record is a value that is replaced as a whole.
type Call struct {
	ID          CallID
	Owner       NodeID
	Incarnation uint64 // incarnation of the owner
	Epoch       Epoch
	State       CallState
	Account     string
	Ingress     string
	Source      Addr
	SourceVia   string
	Caller      string // normalised
	Callee      string
	RawCaller   string
	RawCallee   string
	SIPCallID   string
	Candidates  []Candidate
	Skipped     []Skip
	Candidate   uint8 // index of the candidate that is ringing or has answered
	Rate        billing.Rate
	RateTable   string
	RateVer     uint64
	RatePrefix  string
	Area        string
	Currency    string
	Reserved    billing.Amount
	QuotaSeq    uint32
	Granted     time.Duration // talk time covered by Reserved
	LastGrant   bool
	MaxLength   time.Duration
	MediaMode   MediaMode    // as decided in the plan
	Policy      SourcePolicy // from the mapping gateway, as is NAT
	NAT         bool
	Started     Time
	Ringing     Time
	Answered    Time
	Alive       Time // last proof of life (RULES.md, rule 12)
	Invite      []byte
	Offer       []byte
	DialogA     []byte
	DialogB     []byte
	Media       []byte
	Codec       string
	CallerMedia Addr
	CalleeMedia Addr
	Attempts    []Attempt
	Owners      []Owner
	Flags       CallFlags
	Profile     Profile   // profile of the ingress
	ServiceAddr string    // service address in the call's Contact headers and SDP; empty: unknown
	Prepaid     []Prepaid // package time reserved; covers the start of Granted, before money does
	RatePeriod  string    // rate's hours (empty: all); Rate.Changes count from Started until answered
	Ported      Porting
	GivenCaller string          // caller before the mapping gateway's dial plan, if the plan changed it
	FraudRules  []string        // the fraud rules that count this call
	Screened    billing.Amount  // how much of the fee the fraud rules have counted
	TaxRate     billing.Percent // the account reserves this tax in addition to Reserved
	Agents      []Share
	Rating      Rating   // kept only until the call is answered
	Control     *Control // nil unless a call control order has affected the call
}

// CallFlags are properties of a call fixed at its start.
type CallFlags uint8

// The flags of a call.
const (
	FlagEmergency CallFlags = 1 << iota // emergency callee: skips the lock, money, limit and list checks
	FlagWhite                           // caller or callee is white-listed: never counted by the blacklist
	FlagSilent                          // the owner's last Beat reported that no RTP is arriving
	FlagUncounted                       // caller is anonymous or too short for the blacklist to count
	FlagInbound                         // arrived over one of our own registrations; may reach only phones
)

// Owner is one entry of a call's owner history.
type Owner struct {
	Node  NodeID
	Epoch Epoch
	Since Time
}

// Party is a side of a call.
type Party uint8

// The parties that can end a call.
const (
	ByCaller Party = 1 + iota
	ByCallee
	ByServer
)

// EndReason says why a call ended or was rejected. It is recorded in the CDR.
type EndReason uint8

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
	EndReaped // no proof of life; the end time is estimated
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
	EndRestored // live in the state that a restore started from; the end time is estimated
	// EndUnacknowledged means that the caller never acknowledged the answer. The INVITE may have been forged, so nobody
	// is charged.
	EndUnacknowledged
	EndTransferred // the callee was released and the caller was transferred to another call
)

// Attempt records one INVITE to one candidate. Attempts are stored in the CDR.
type Attempt struct {
	Gateway string
	Address Addr
	Callee  string
	Caller  string
	Start   time.Duration // time since the call started
	PDD     time.Duration // post-dial delay until the first 18x; 0: none arrived
	Status  uint16        // final SIP status; 0: none
	Q850    uint8
	Skipped string // why it was skipped, e.g. "down"; empty: it was tried
	CallID  string // SIP Call-ID of the leg
}

// MediaStats are the statistics of one direction of RTP.
type MediaStats struct {
	Packets uint64
	Bytes   uint64
	Lost    uint64
	Jitter  time.Duration
}

// BillingMode says on what basis a CDR was billed.
type BillingMode int8

// The billing modes.
const (
	ModeNone     BillingMode = -1
	ModePhone    BillingMode = 0
	ModeMapping  BillingMode = 1
	ModeExternal BillingMode = 8 // carried by another switch
	ModeIllegal  BillingMode = 9 // our sub-code for illegal calls
)

// CDR is the call detail record of one call or rejected attempt. It is written once and never changed. Times are in log
// time. Fee is in Currency, and Cost is in CostCurrency.
type CDR struct {
	Seq          uint64 // sequential across the cluster, without gaps
	Index        uint64 // index of the log entry that wrote the CDR
	Call         CallID
	Amends       uint64 // Seq of the CDR that this CDR corrects; 0: none
	Mode         BillingMode
	Account      string
	Vendor       string
	Ingress      string
	Egress       string
	Source       Addr
	EgressAddr   Addr
	CallerMedia  Addr
	CalleeMedia  Addr
	SIPCallIDA   string
	SIPCallIDB   string
	RawCaller    string
	RawCallee    string
	Caller       string
	Callee       string
	SentCaller   string
	SentCallee   string
	Started      Time
	Ringing      Time
	Answered     Time
	Ended        Time
	PDD          time.Duration
	Duration     time.Duration // talk time, from answer to end
	Billed       time.Duration
	EndedBy      Party
	Reason       EndReason
	SIPStatus    uint16
	Q850         uint8
	Codec        string
	MediaA       MediaStats
	MediaB       MediaStats
	RateTable    string
	RateVersion  uint64
	RatePrefix   string
	Area         string
	Rate         billing.Rate
	CostPrefix   string
	CostVersion  uint64
	CostRate     billing.Rate
	Currency     string
	CostCurrency string
	Fee          billing.Amount
	Cost         billing.Amount
	Reserved     billing.Amount // money that was reserved when the call ended
	OverGrant    time.Duration  // talk time beyond the grant, not charged to the customer
	Estimated    bool           // no end was reported; charged up to the last proof of life
	Aggregate    uint32         // number of rejected attempts that this CDR represents; 0 means 1
	Attempts     []Attempt
	Owners       []Owner
	Node         NodeID // the node that proposed the end of the call
	Detail       string
	ChargeSeq    uint64 // Seq of the fee's transfer, as CostSeq is of the cost's; 0: none
	CostSeq      uint64
	Link         Hash      // link in the hash chain over all CDRs; see Chain
	At           Time      // log time when written; never decreases as Seq increases
	Prepaid      []Prepaid // package time used; Fee covers the rest of the call
	RatePeriod   string    // hours in which the rate applies; empty: all
	CostPeriod   string
	TaxRate      billing.Percent // tax rate on Fee
	CostTaxRate  billing.Percent // tax rate on Cost
	Agents       []Share
	Ported       Porting
	Skipped      []Skip // the first matching gateways that were left out of the plan
	Peer         CallID // the call that a callback or transfer connected it to, or was meant to
}
