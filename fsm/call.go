package fsm

import (
	"time"

	"tandem/billing"
)

// CallState is how far a call is.
type CallState uint8

// The states of a live call.
const (
	CallStarting CallState = 1 + iota // money is reserved; candidates are being tried
	CallRinging
	CallAnswered
)

// Call is a live call: who owns it, what it may spend, and everything that
// another node needs to take it over. A record is a value, replaced whole.
type Call struct {
	ID          CallID
	Owner       NodeID
	Incarnation uint64 // of the owner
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
	Candidate   uint8 // that rings or answered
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
	MediaMode   MediaMode    // of the plan
	Policy      SourcePolicy // of the ingress, as NAT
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
	Profile     Profile   // of the ingress
	ServiceAddr string    // service address that its Contacts and SDP carry; empty: unknown
	Prepaid     []Prepaid // what it has reserved of packages: the beginning of Granted, before Reserved
	RatePeriod  string    // hours that the rate is for; empty: all. Changes of the rate count from Started until the answer
	Ported      Porting
	GivenCaller string          // before the dial plan of the ingress, if that changed it
	FraudRules  []string        // that count it
	Screened    billing.Amount  // what they have counted of its fee
	TaxRate     billing.Percent // the account has reserved it on top of Reserved
	Agents      []Share
	Rating      Rating   // until the answer
	Control     *Control // nil: no order has touched it
}

// CallFlags are properties of a call fixed at its start.
type CallFlags uint8

// The flags of a call.
const (
	FlagEmergency CallFlags = 1 << iota // callee is on the emergency list: skips lock, money, limits, lists
	FlagWhite                           // caller or callee is white-listed: never counted by the blacklist
	FlagSilent                          // its owner's last Beat said that no RTP arrives
	FlagUncounted                       // caller takes no part in blacklist counts: anonymous, or too short
	FlagInbound                         // came over a registration of ours: reaches phones alone
)

// Owner is one entry of a call's owner history.
type Owner struct {
	Node  NodeID
	Epoch Epoch
	Since Time
}

// Party is a side of a call.
type Party uint8

// Who ended a call.
const (
	ByCaller Party = 1 + iota
	ByCallee
	ByServer
)

// EndReason is why a call ended or was refused: the CDR's end reason.
type EndReason uint8

// The end reasons. Numbers are on the wire and never reused.
const (
	EndNormal EndReason = 1 + iota
	EndCanceled
	EndBusy
	EndNoAnswer
	EndRejected // other final answers of the callee's side
	EndFailed   // no candidate could deliver
	EndCredit   // reserved money used up
	EndLimit    // longest call
	EndMediaTimeout
	EndOperator
	EndReaped // no proof of life (estimated)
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
	EndOffline  // the phone that was called is not registered
	EndRestored // it was live in a state that a new generation began with (estimated)
	// EndUnacknowledged means that the caller never confirmed the answer. The INVITE may have been
	// forged, so nobody is charged.
	EndUnacknowledged
	EndTransferred // the callee was released, and the caller went on with another call
)

// Attempt is one INVITE to one candidate (a CDR field).
type Attempt struct {
	Gateway string
	Address Addr
	Callee  string
	Caller  string
	Start   time.Duration // after StartCall's event
	PDD     time.Duration // to the first 18x other than 100; 0: none came
	Status  uint16        // final answer; 0: none
	Q850    uint8
	Skipped string // "down", ...; empty: it was tried
	CallID  string // SIP Call-ID of the leg
}

// MediaStats are the statistics of one direction of RTP.
type MediaStats struct {
	Packets uint64
	Bytes   uint64
	Lost    uint64
	Jitter  time.Duration
}

// BillingMode says what a CDR was billed on.
type BillingMode int8

// The billing modes.
const (
	ModeNone     BillingMode = -1
	ModePhone    BillingMode = 0
	ModeMapping  BillingMode = 1
	ModeExternal BillingMode = 8 // carried by another switch
	ModeIllegal  BillingMode = 9 // our sub-code for illegal calls
)

// CDR is the record of one call or refused attempt, written once. Times are log
// time. Amounts are in Currency (fee) and CostCurrency (cost).
type CDR struct {
	Seq          uint64 // dense over the cluster
	Index        uint64 // log index that wrote it
	Call         CallID
	Amends       uint64 // sequence of the record that this one corrects; 0: none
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
	Duration     time.Duration // answer to end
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
	Reserved     billing.Amount // at the end
	OverGrant    time.Duration  // talk time beyond the grant, not charged to the client
	Estimated    bool           // ended without a message; charged to the last proof of life
	Aggregate    uint32         // refused attempts that this record stands for; 0 and 1: one
	Attempts     []Attempt
	Owners       []Owner
	Node         NodeID // that proposed the end
	Detail       string
	ChargeSeq    uint64 // transfers; 0: none
	CostSeq      uint64
	Link         Hash      // of the chain over all records: see Chain
	At           Time      // log time of its writing, which never falls with Seq
	Prepaid      []Prepaid // what it took of packages; Fee is for the rest
	RatePeriod   string    // hours that the rates are for; empty: all
	CostPeriod   string
	TaxRate      billing.Percent // on Fee
	CostTaxRate  billing.Percent // on Cost
	Agents       []Share
	Ported       Porting
	Skipped      []Skip // the first gateways that matched and were left out of the plan
	Peer         CallID // the call that a callback or a transfer has connected it with, or was to
}
