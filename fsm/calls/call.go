package calls

import (
	"cmp"
	"time"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/fraud"
	"tandem/fsm/ledger"
	"tandem/fsm/route"
)

// Size limits, in bytes unless noted, for data that arrives from the network. Code that builds commands must respect
// them, because fsm.AppendBody rejects longer values.
const (
	MaxSDP    = 16 << 10 // an SDP offer; browsers send up to 10 kB with all codecs and candidates
	MaxInvite = 8 << 10  // data for responding to the caller: mostly Via and Record-Route headers
	MaxDialog = 24 << 10 // an encoded dialog with the SDP that was last sent in it
	MaxMedia  = 4 << 10  // a media session's state
)

// Limits on the lists in a call's record and CDR.
const (
	maxCandidates = route.MaxCandidates
	maxAttempts   = maxCandidates * core.MaxAddrs          // one for each address of each candidate
	maxOwners     = 256                                    // entries in the owner history
	maxSkipped    = route.MaxSkipped + route.MaxCandidates // candidates may be moved to the skipped list later
)

// CallState is the stage that a live call has reached.
type CallState uint8

// String returns the name of the call state, such as "ringing".
func (s CallState) String() string {
	return core.EnumName([]string{0: "none", CallStarting: "starting", CallRinging: "ringing", CallAnswered: "answered"}, int(s))
}

// The states of a live call.
const (
	CallStarting CallState = 1 + iota // money is reserved; candidates are being tried
	CallRinging
	CallAnswered
)

// Call is the replicated record of a live call: its owner, what it may spend, and everything that another node needs to
// take it over. The record is a value that is replaced as a whole.
type Call struct {
	ID          core.CallID
	Owner       core.NodeID
	Incarnation uint64 // incarnation of the owner
	Epoch       core.Epoch
	State       CallState
	Account     string
	Ingress     string
	Source      core.Addr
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
	MediaMode   directory.MediaMode    // as decided in the plan
	Policy      directory.SourcePolicy // the mapping gateway's RTP source validation; NAT is also the gateway's
	NAT         bool
	Started     core.Time
	Ringing     core.Time
	Answered    core.Time
	Alive       core.Time // last proof of life (RULES.md, rule 12)
	Invite      []byte
	Offer       []byte
	DialogA     []byte
	DialogB     []byte
	Media       []byte
	Codec       string
	CallerMedia core.Addr
	CalleeMedia core.Addr
	Attempts    []Attempt
	Owners      []Owner
	Flags       CallFlags
	Profile     directory.Profile // profile of the ingress
	ServiceAddr string            // service address in the call's Contact headers and SDP; empty: unknown
	Prepaid     []ledger.Prepaid  // reserved package time; pays for the first part of Granted
	RatePeriod  string            // rate hours, empty if all; until the answer, Rate.Changes count from Started
	Ported      Porting
	GivenCaller string          // caller number before the mapping gateway's dial plan, if rewritten
	FraudRules  []string        // the fraud rules that count this call
	Screened    billing.Amount  // how much of the fee the fraud rules have counted
	TaxRate     billing.Percent // the account reserves this tax in addition to Reserved
	Agents      []billing.Share
	Rating      Rating   // data for pricing the call again; kept only until the answer
	Control     *Control // nil unless third-party call control has affected the call
}

// Fields implements [core.Encodable].
func (l *Call) Fields(c *wire.Codec) {
	core.WireCallID(c, &l.ID)
	core.WireNode(c, &l.Owner)
	c.Uint(&l.Incarnation)
	wire.Uint(c, &l.Epoch)
	wire.Enum(c, &l.State, CallAnswered)
	core.WireName(c, &l.Account)
	wireSide(c, &l.Ingress)
	l.Source.Fields(c)
	core.WireName(c, &l.SourceVia)
	core.WireDigits(c, &l.Caller)
	core.WireDigits(c, &l.Callee)
	core.WireRaw(c, &l.RawCaller)
	core.WireRaw(c, &l.RawCallee)
	core.WireRaw(c, &l.SIPCallID)
	wire.Slice(c, &l.Candidates, maxCandidates, core.WireEach[Candidate])
	wire.Slice(c, &l.Skipped, maxSkipped, core.WireEach[Skip])
	c.U8(&l.Candidate)
	wireRate(c, &l.Rate)
	core.WireName(c, &l.RateTable)
	c.Uint(&l.RateVer)
	core.WireDigits(c, &l.RatePrefix)
	core.WireName(c, &l.Area)
	core.WireName(c, &l.Currency)
	wire.Int(c, &l.Reserved)
	c.U32(&l.QuotaSeq)
	wire.Int(c, &l.Granted)
	c.Bool(&l.LastGrant)
	wire.Int(c, &l.MaxLength)
	wire.Enum(c, &l.MediaMode, directory.MediaMustOn)
	wire.Enum(c, &l.Policy, directory.SourceAny)
	c.Bool(&l.NAT)
	wire.Int(c, &l.Started)
	wire.Int(c, &l.Ringing)
	wire.Int(c, &l.Answered)
	wire.Int(c, &l.Alive)
	c.Bytes(&l.Invite, MaxInvite)
	c.Bytes(&l.Offer, MaxSDP)
	c.Bytes(&l.DialogA, MaxDialog)
	c.Bytes(&l.DialogB, MaxDialog)
	c.Bytes(&l.Media, MaxMedia)
	core.WireName(c, &l.Codec)
	l.CallerMedia.Fields(c)
	l.CalleeMedia.Fields(c)
	wire.Slice(c, &l.Attempts, maxAttempts, core.WireEach[Attempt])
	wire.Slice(c, &l.Owners, maxOwners, core.WireEach[Owner])
	flags := uint8(l.Flags)
	c.U8(&flags)
	if c.Decoding() {
		l.Flags = CallFlags(flags)
	}
	l.Profile.Fields(c)
	core.WireName(c, &l.ServiceAddr)
	wire.Slice(c, &l.Prepaid, ledger.MaxPurchasesEach, core.WireEach[ledger.Prepaid])
	x := c.Extra()
	wire.Add(&x, 1, &l.RatePeriod, core.WireName)
	wire.AddSlice(&x, 2, &l.Rate.Changes, billing.MaxChanges, core.WirePriceChange)
	wire.Add(&x, 3, &l.Ported, wirePorting)
	wire.Add(&x, 4, &l.GivenCaller, core.WireDigits)
	wire.AddSlice(&x, 5, &l.FraudRules, fraud.MaxRules, core.WireName)
	wire.Add(&x, 6, &l.Screened, wire.Int)
	wire.Add(&x, 10, &l.TaxRate, core.WirePercent)
	wire.AddSlice(&x, 11, &l.Agents, ledger.MaxAgents, wireShare)
	wire.Add(&x, 12, &l.Rating, core.WireEach[Rating])
	wire.Add(&x, 30, &l.Control, wireControl)
	x.End()
}

// gateway returns the call's current routing gateway or phone. Initially this is the first candidate, and later the
// candidate that is ringing or has answered.
func (c *Call) gateway() string { return c.candidate().Gateway }

func (c *Call) candidate() *Candidate { return &c.Candidates[c.Candidate] }

// givenCaller returns the caller as the customer sent it.
func (c *Call) givenCaller() string { return cmp.Or(c.GivenCaller, c.Caller) }

// plan returns the call's plan with the current epoch.
func (c *Call) plan() *Plan {
	return &Plan{
		Call: c.ID, Epoch: c.Epoch, Ingress: c.Ingress, Account: c.Account, Caller: c.Caller, Callee: c.Callee,
		Candidates: c.Candidates, Skipped: c.Skipped, MaxDuration: c.MaxLength,
		Media: c.MediaMode, Source: c.Policy, NAT: c.NAT, Profile: c.Profile, Ported: c.Ported,
	}
}

// CallFlags are properties of a call fixed at its start.
type CallFlags uint8

// The flags of a call.
const (
	FlagEmergency CallFlags = 1 << iota // emergency callee: skips the lock, money, limit and list checks
	FlagWhite                           // caller or callee is white-listed: never counted by the blacklist
	FlagSilent                          // the owner's last heartbeat reported that no RTP is arriving
	FlagUncounted                       // caller is anonymous or too short for the blacklist to count
	FlagInbound                         // arrived over a registration with a carrier; may reach only phones
)

// Legs is a set of the legs of a call.
type Legs uint8

// The legs of a call.
const (
	LegA Legs = 1 << iota // to the caller
	LegB                  // to the callee
)

const bothLegs = LegA | LegB

// Owner is one entry of a call's owner history.
type Owner struct {
	Node  core.NodeID
	Epoch core.Epoch
	Since core.Time
}

// Fields implements [core.Encodable].
func (o *Owner) Fields(c *wire.Codec) {
	core.WireNode(c, &o.Node)
	wire.Uint(c, &o.Epoch)
	wire.Int(c, &o.Since)
	c.Extra().End()
}
