package calls

import (
	"cmp"
	"time"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/fraud"
	"tandem/fsm/headers"
	"tandem/fsm/ledger"
	"tandem/fsm/number"
	"tandem/fsm/route"
	"tandem/fsm/stir"
)

// Size limits for data that arrives from the network, in bytes unless noted otherwise. Code that builds commands must
// respect them, because fsm.AppendBody rejects longer values.
const (
	MaxSDP    = 16 << 10 // an SDP offer; browsers send up to 10 kB with all codecs and candidates
	MaxInvite = 48 << 10 // data for responding to the caller, and the headers and body parts that are passed on
	MaxDialog = 24 << 10 // an encoded dialog with the SDP that was last sent in it
	MaxMedia  = 4 << 10  // a media session's state
)

// Limits on the lists in a call's record and CDR.
const (
	maxCandidates = route.MaxCandidates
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
	// A node failover or a leap in time uses the first group of fields in many calls. They are adjacent to save cache misses.
	ID          core.CallID
	Owner       core.NodeID
	Incarnation uint64 // identifies the run of the owner node that serves the call
	Epoch       core.Epoch
	State       CallState
	Flags       CallFlags
	Talked      bool // see [talk.SawTalk]
	Lookup      cdrs.Lookup
	Owners      []Owner
	Started     core.Time
	Ringing     core.Time
	Answered    core.Time
	Alive       core.Time // when the call was last known to be alive (RULES.md, rule 12)
	Takeover    Takeover
	Outages     []Outage   // periods in which no node relayed the voice, in order
	Control     *Control   // nil unless third-party call control has affected the call
	Unsettled   *Unsettled // nil unless the call has ended but could not be settled
	Ended       *ended     // nil unless the call is unsettled, or a transfer has released its callee
	Media       []byte

	Kinds          Kinds
	Marked         bool // see CDR.Emergency
	Account        string
	MappingGateway string
	Phone          string // the number of the phone that MappingGateway names, if any
	Credential     string // see StartCall.Credential
	// Entry is the mapping gateway or phone through which the caller has entered the switch, if that device does not
	// dial this call. Its deny rules apply to every number that is dialled later in the call.
	Entry       string
	Supplier    string           // for KindDID: the account of the gateway that has delivered the call
	Origin      directory.Origin // who has supplied the caller number
	Source      core.Addr
	SourceVia   string
	Caller      string // normalised caller number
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
	MediaMode   directory.MediaMode    // the media mode that was chosen when the call was routed
	Policy      directory.SourcePolicy // the mapping gateway's RTP source validation and NAT settings
	NAT         bool
	Invite      []byte
	Offer       []byte
	DialogA     []byte
	DialogB     []byte
	Codec       string
	CallerCodec string // the caller's codec if the call is transcoded
	CallerMedia core.Addr
	CalleeMedia core.Addr
	Attempts    []Attempt
	Profile     directory.Profile // SIP profile of the mapping gateway
	ServiceAddr string            // service address in the call's Contact headers and SDP; empty: unknown
	Prepaid     []ledger.Prepaid  // reserved package time; pays for the first part of Granted
	// RatePeriod names the time-of-day period of the call's Rate, and is empty if the rate applies at all hours. Until
	// the call is answered, the price changes in Rate.Changes are timed from the start of the call.
	RatePeriod  string
	Ported      Porting
	GivenCaller string   // caller number before the mapping gateway's dial plan, if rewritten
	Steering    string   // the steering prefix at the start of Callee, if any
	FraudRules  []string // the fraud rules that count this call
	// Exposed is the largest amount that anybody (the customer, a reseller or the switch's operator) would lose if the
	// call were fraudulent and used all its granted talk time. It is set only if FraudRules is not empty.
	Exposed        billing.Amount
	Screened       billing.Amount  // the part of Exposed that the fraud rules have counted as spent
	TaxRate        billing.Percent // the account reserves this tax in addition to Reserved
	Resellers      []billing.Share
	Recording      Recording
	Rating         Rating         // data for pricing the call again; kept only until the answer
	LateLegs       []core.CallID  // the late answers that have been booked; see endLeg
	Forwarders     []string       // the phones that have forwarded the call, in order; the last one pays
	Forwarded      core.CallID    // the call that was forwarded to start this call
	Target         uint8          // the index of this call among the candidates of Forwarded
	Winner         core.CallID    // the forwarded call that has answered first among the targets that ring together
	Forwards       []core.CallID  // the latest forwarded call of each candidate, or zero; after the answer, only the one that has answered
	Stored         headers.Values // what header rules have stored until the answer
	ForwardedCalls uint8          // the number of calls that were started by forwarding this call, directly or not
	Identity       *stir.Record
	DID            string // see CDR.DID
	Withheld       bool   // see CDR.Withheld
}

// Fields implements [core.Encodable].
func (l *Call) Fields(c *wire.Codec) {
	l.leadingFields(c)
	wireSignalling(c, &l.Invite, &l.Offer, &l.DialogA, &l.DialogB)
	l.trailingFields(c)
}

// wireSignalling encodes the large, opaque fields of a call's record.
func wireSignalling(c *wire.Codec, invite, offer, dialogA, dialogB *[]byte) {
	c.Bytes(invite, MaxInvite)
	c.Bytes(offer, MaxSDP)
	c.Bytes(dialogA, MaxDialog)
	c.Bytes(dialogB, MaxDialog)
}

// leadingFields encodes the fields before those of wireSignalling.
func (l *Call) leadingFields(c *wire.Codec) {
	core.WireCallID(c, &l.ID)
	core.WireNode(c, &l.Owner)
	c.Uint(&l.Incarnation)
	wire.Uint(c, &l.Epoch)
	wire.Enum(c, &l.State, CallAnswered)
	wire.U32(c, &l.Kinds)
	l.Origin.Fields(c)
	core.WireName(c, &l.Account)
	cdrs.WireSide(c, &l.MappingGateway)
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
	core.WireRate(c, &l.Rate)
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
}

// trailingFields encodes the fields after those of wireSignalling.
func (l *Call) trailingFields(c *wire.Codec) {
	c.Bytes(&l.Media, MaxMedia)
	core.WireName(c, &l.Codec)
	l.CallerMedia.Fields(c)
	l.CalleeMedia.Fields(c)
	wire.Slice(c, &l.Attempts, cdrs.MaxAttempts, core.WireEach[Attempt])
	wire.Slice(c, &l.Owners, cdrs.MaxOwners, core.WireEach[Owner])
	flags := uint8(l.Flags)
	c.U8(&flags)
	if c.Decoding() {
		l.Flags = CallFlags(flags)
	}
	l.Profile.Fields(c)
	core.WireName(c, &l.ServiceAddr)
	wire.Slice(c, &l.Prepaid, ledger.MaxPurchasesEach, core.WireEach[ledger.Prepaid])
	l.optionalFields(c)
}

// optionalFields encodes the fields that are zero for most calls.
func (l *Call) optionalFields(c *wire.Codec) {
	x := c.Extra()
	wire.Add(&x, 1, &l.RatePeriod, core.WireName)
	wire.AddSlice(&x, 2, &l.Rate.Changes, billing.MaxChanges, core.WirePriceChange)
	wire.Add(&x, 3, &l.Ported, cdrs.WirePorting)
	wire.Add(&x, 4, &l.GivenCaller, core.WireDigits)
	wire.AddSlice(&x, 5, &l.FraudRules, fraud.MaxRules, core.WireName)
	wire.Add(&x, 6, &l.Screened, wire.Int)
	wire.Add(&x, 7, &l.Exposed, wire.Int)
	wire.Add(&x, 9, &l.Steering, core.WireDigits)
	wire.Add(&x, 10, &l.TaxRate, core.WirePercent)
	wire.AddSlice(&x, 11, &l.Resellers, ledger.MaxResellers, core.WireShare)
	wire.Add(&x, 12, &l.Rating, core.WireEach[Rating])
	wire.Add(&x, 13, &l.Phone, core.WireDigits)
	wire.Add(&x, 14, &l.Entry, cdrs.WireSide)
	wire.Add(&x, 15, &l.Supplier, core.WireName)
	wire.Add(&x, 16, &l.Credential, core.WireName)
	wire.Add(&x, 30, &l.Control, wireControl)
	wire.AddSlice(&x, 40, &l.Outages, cdrs.MaxOutages, core.WireEach[Outage])
	wire.Add(&x, 41, &l.Stored, core.WireEach)
	wire.Add(&x, 43, &l.Takeover, core.WireEach[Takeover])
	wire.AddSlice(&x, 44, &l.LateLegs, cdrs.MaxAttempts, core.WireCallID)
	wire.Add(&x, 45, &l.Identity, stir.WireRecord)
	wire.Add(&x, 50, &l.CallerCodec, core.WireName)
	wire.Add(&x, 60, &l.DID, core.WireDigits)
	wire.Add(&x, 61, &l.Withheld, (*wire.Codec).Bool)
	wire.Add(&x, 62, &l.Marked, (*wire.Codec).Bool)
	wire.Add(&x, 170, &l.Recording, core.WireEach[Recording])
	wire.AddSlice(&x, 190, &l.Forwarders, directory.MaxForwardings, core.WireDigits)
	wire.Add(&x, 191, &l.Forwarded, core.WireCallID)
	wire.Add(&x, 220, &l.Target, (*wire.Codec).U8)
	wire.Add(&x, 221, &l.Winner, core.WireCallID)
	wire.Add(&x, 222, &l.ForwardedCalls, (*wire.Codec).U8)
	wire.AddSlice(&x, 223, &l.Forwards, maxCandidates, core.WireCallID)
	wire.Add(&x, 230, &l.Unsettled, wireUnsettled)
	wire.Add(&x, 231, &l.Ended, func(c *wire.Codec, d **ended) { wire.Optional(c, d, core.WireEach) })
	wire.Add(&x, 232, &l.Talked, (*wire.Codec).Bool)
	wire.Add(&x, 233, &l.Lookup, cdrs.WireLookup)
	x.End()
}

// gateway returns the call's current routing gateway or phone. Initially this is the first candidate, and later the
// candidate that is ringing or has answered.
func (c *Call) gateway() string { return c.candidate().Gateway }

func (c *Call) candidate() *Candidate { return &c.Candidates[c.Candidate] }

// Destination returns the number by which the call is priced and reported.
func (c *Call) Destination() number.Destination {
	return number.Resolve(c.Callee, c.Ported.Routing, c.Steering).OfCall(c.Marked)
}

// Emergency reports whether the call is an emergency call.
func (c *Call) Emergency() bool { return c.Kinds&KindEmergency != 0 }

// givenCaller returns the caller number as the customer sent it, before any rewriting.
func (c *Call) givenCaller() string { return cmp.Or(c.GivenCaller, c.Caller) }

// attempt describes the call in the form that the dynamic blacklist needs. The given node is recorded as the node that
// saw the call.
func (c *Call) attempt(node core.NodeID) fraud.Attempt {
	return fraud.Attempt{
		Account: c.Account, Caller: number.Identity(c.givenCaller(), c.Caller), Callee: c.Destination().Callee(), Node: node,
		Outside: c.outside(),
	}
}

// callerAttempt is like [decision.callerAttempt].
func (c *Call) callerAttempt() fraud.Attempt {
	return fraud.Attempt{
		Account: cmp.Or(c.Supplier, c.Account), Caller: number.Identity(c.givenCaller(), c.Caller), Scope: callerScope(c.Kinds, c.Destination()),
	}
}

// outside reports whether the call is exempt from [RuleBlockPayer].
func (c *Call) outside() bool { return c.Kinds&outsideKinds != 0 }

// watch returns the fraud counters of the call.
func (c *Call) watch() fraud.Watch {
	return fraud.Watch{Rules: c.FraudRules, Accounts: c.payerIDs(), Outside: c.outside()}
}

// Plan returns the call's route plan, together with the call's current epoch (ownership number).
func (c *Call) Plan() *Plan {
	return &Plan{
		Call: c.ID, Epoch: c.Epoch, MappingGateway: c.MappingGateway, Phone: c.Phone, Account: c.Account, Caller: c.Caller, Callee: c.Callee,
		Candidates: c.Candidates, Skipped: c.Skipped, MaxDuration: c.MaxLength,
		Media: c.MediaMode, Source: c.Policy, NAT: c.NAT, Profile: c.Profile, Ported: c.Ported,
		MayRecord: c.Recording.Possible, Emergency: c.Emergency(), Identity: c.Identity,
	}
}

// CallFlags are properties of a call fixed at its start.
type CallFlags uint8

// The flags of a call.
const (
	FlagWhite           CallFlags = 1 << iota // the callee is white-listed, so the blacklist does not count it
	FlagSilent                                // the owner's last heartbeat did not confirm the call; see [Beat.Silent]
	FlagUncounted                             // the blacklist ignores the caller (anonymous, short or white-listed)
	FlagInbound                               // arrived over a registration with a carrier; may reach only phones
	FlagProven                                // the INVITE's source is verified, because it came over a connection or with credentials
	FlagBeyondAllowance                       // an emergency call that must keep to the limits of routing gateways; see checkEmergencyLimit
	FlagUnacknowledged                        // the call is answered, but no owner has reported that the caller has received the 200
	FlagWithdrawn                             // see [talk.SentRejection]
)

// Legs is a set of the legs of a call.
type Legs uint8

// The legs of a call.
const (
	LegA Legs = 1 << iota // the caller's leg
	LegB                  // the callee's leg
)

const bothLegs = LegA | LegB
