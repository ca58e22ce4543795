// Package cdrs defines the call detail record (CDR): its fields and encoding, the amounts and times that are derived
// from it, the verdict about its audio, and the hash chain that links all CDRs of a cluster. It keeps no state. Package
// calls writes the CDRs.
package cdrs

import (
	"time"

	"tandem/billing"
	"tandem/billing/talk"
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/headers"
	"tandem/fsm/ledger"
	"tandem/fsm/number"
	"tandem/fsm/stir"
)

// Attempt records one INVITE to one candidate. Attempts are stored in the CDR.
type Attempt struct {
	Gateway string
	Address core.Addr
	Callee  string
	Caller  string
	Start   time.Duration // time since the call started
	PDD     time.Duration // post-dial delay until the first 18x; 0: none arrived
	Status  uint16        // final SIP status; 0: none
	Q850    uint8
	Skipped string          // why it was skipped, e.g. "down"; empty: it was tried
	Error   string          // what the switch saw if the gateway gave no final response, e.g. "connection refused"
	CallID  string          // SIP Call-ID of the leg
	Signed  *stir.Signature // the signature that we added; nil: none
}

// Fields implements [core.Encodable].
func (a *Attempt) Fields(c *wire.Codec) {
	WireSide(c, &a.Gateway)
	a.Address.Fields(c)
	core.WireRaw(c, &a.Callee)
	core.WireRaw(c, &a.Caller)
	wire.Int(c, &a.Start)
	wire.Int(c, &a.PDD)
	c.U16(&a.Status)
	c.U8(&a.Q850)
	core.WireMemo(c, &a.Skipped)
	core.WireRaw(c, &a.CallID)
	x := c.Extra()
	wire.Add(&x, 45, &a.Signed, stir.WireSignature)
	wire.Add(&x, 46, &a.Error, core.WireMemo)
	x.End()
}

// MediaStats are the statistics of one direction of RTP.
type MediaStats struct {
	Packets uint64
	Bytes   uint64
	Lost    uint64
	Jitter  time.Duration
	// RoundTrip is the average round-trip time between the relay and the sender of this RTP, or 0 if not measured.
	RoundTrip time.Duration
	Audio     AudioStats // of the sender of this RTP; zero before [core.LevelAudio]
}

// Fields implements [core.Encodable].
func (m *MediaStats) Fields(c *wire.Codec) {
	c.Uint(&m.Packets)
	c.Uint(&m.Bytes)
	c.Uint(&m.Lost)
	wire.Int(c, &m.Jitter)
	x := c.Extra()
	wire.Add(&x, 1, &m.RoundTrip, wire.Int[time.Duration])
	wire.Add(&x, 2, &m.Audio, core.WireEach[AudioStats])
	x.End()
}

// BillingMode says on what basis a CDR was billed.
type BillingMode int8

// String returns the mode as CDRs show it.
func (m BillingMode) String() string {
	switch m {
	case ModeNone:
		return "none"
	case ModePhone:
		return "phone"
	case ModeMapping:
		return "mapping"
	case ModeBound:
		return "bound"
	case ModeCard:
		return "card"
	case ModeExternal:
		return "external"
	case ModeIllegal:
		return "illegal"
	case ModePurged:
		return "purged"
	}
	return "unknown"
}

// The billing modes.
const (
	ModeNone     BillingMode = -1
	ModePhone    BillingMode = 0
	ModeMapping  BillingMode = 1
	ModeBound    BillingMode = 2  // the caller was recognised by a bound number
	ModeCard     BillingMode = 3  // the caller has entered the PIN of a calling card
	ModeExternal BillingMode = 8  // carried by another switch
	ModeIllegal  BillingMode = 9  // an illegal call; this value is specific to Tandem
	ModePurged   BillingMode = -2 // the placeholder of a purged CDR; see [CDR.Placeholder]
)

// CDR is the call detail record of one call or rejected attempt. Its amounts are never changed. Times
// are in log time. Fee is in Currency, and Cost is in CostCurrency.
type CDR struct {
	Seq             uint64 // sequential across the cluster, without gaps
	Index           uint64 // index of the log entry that wrote the CDR
	Call            core.CallID
	Amends          uint64 // Seq of the CDR that this CDR corrects; 0: none
	Mode            BillingMode
	Account         string
	Carrier         string
	MappingGateway  string
	RoutingGateway  string
	Source          core.Addr
	DestinationAddr core.Addr
	CallerMedia     core.Addr
	CalleeMedia     core.Addr
	SIPCallIDA      string
	SIPCallIDB      string
	RawCaller       string
	RawCallee       string
	Caller          string
	Callee          string
	Steering        string // the steering prefix at the start of Callee, if any
	SentCaller      string
	SentCallee      string
	Started         core.Time
	Ringing         core.Time
	Answered        core.Time
	Ended           core.Time
	PDD             time.Duration
	Duration        time.Duration // talk time, from answer to end
	Billed          time.Duration
	EndedBy         core.Party
	Reason          core.EndReason
	SIPStatus       uint16
	Q850            uint8
	Codec           string
	CallerCodec     string // the caller's codec if the call is transcoded
	Recorded        bool
	MediaA          MediaStats
	MediaB          MediaStats
	RateTable       string
	RateVersion     uint64
	RatePrefix      string
	Area            string // destination name in the rate table
	AreaName        string // display name of the callee's area when the CDR was written
	Rate            billing.Rate
	CostPrefix      string
	CostArea        string
	CostVersion     uint64
	CostRate        billing.Rate
	Currency        string
	CostCurrency    string
	Fee             billing.Amount
	Cost            billing.Amount
	CostUnknown     bool           // the carrier had no price for the call, so Cost is 0 until an amendment supplies it
	Reserved        billing.Amount // money that was reserved when the call ended
	OverGrant       time.Duration  // talk time beyond the reserved time; not charged to the customer
	Estimated       bool           // no end was reported; charged until the call was last known to be alive
	Aggregate       uint32         // number of rejected attempts that this CDR represents; 0 means 1
	Attempts        []Attempt
	Owners          []Owner
	Node            core.NodeID // the node that proposed the end of the call
	Detail          string
	ChargeSeq       uint64 // Seq of the ledger transfer for Fee (CostSeq is for Cost); 0: none
	CostSeq         uint64
	Link            core.Hash        // link in the hash chain over all CDRs; see Chain
	At              core.Time        // log time when written; never decreases as Seq increases
	Prepaid         []ledger.Prepaid // package time used; Fee covers the rest of the call
	RatePeriod      string           // hours in which the rate applies; empty: all
	CostPeriod      string
	TaxRate         billing.Percent // tax rate on Fee
	CostTaxRate     billing.Percent // tax rate on Cost
	Resellers       []billing.Share
	Ported          Porting
	Skipped         []Skip      // the first few gateways that matched but were left out of the route plan
	Peer            core.CallID // the other call of a callback, transfer or forwarding, even if never connected
	Outages         []Outage    // periods in which no node relayed the voice; see Unrelayed
	// Unsold is the time outside Duration during which the carrier's leg was connected. The switch's operator pays for
	// this time. It occurs if the caller never received or acknowledged the answer, if the caller disappeared, or if
	// our BYE was delayed because the cluster had no majority.
	Unsold  time.Duration
	Waivers []Waiver // see also AllWaivers
	Grounds *Grounds // nil if the call is charged from its answer until its end, or was settled at feature level 1
	// ProtocolA and ProtocolB are the signalling protocols of the caller's and the callee's leg.
	ProtocolA, ProtocolB directory.Protocol
	Stored               headers.Values // what header rules have stored
	Identity             *stir.Record
	// DID is set for an incoming call that the called customer pays for. It names the record in the inventory, which is
	// the first number of a range. Carrier is then the DID's supplier, and is on the caller's side of the call.
	DID      string
	Withheld bool // the paying customer is the callee, and must not see the caller's number

	Emergency bool // an emergency call that has started at feature level 2 or later

	Phone           string // the number of the phone that pays for an admitted call, if any
	Card, CardBatch string // the IDs of the calling card that pays and of its batch, if any

	Lookup    Lookup
	Reratings []Rerating // oldest first; replaced, never modified in place

	FormerCallKey uint64 // the [CallKey] of a SIPCallIDA that has been removed from the history, or 0
}

// Destination returns the number by which the call is priced and reported.
func (r *CDR) Destination() number.Destination {
	_, callee := r.Numbers()
	return number.Resolve(callee, r.Ported.Routing, r.Steering).OfCall(r.Emergency)
}

// Method returns who pays for the call: "caller", "callee" for a call to a DID, or "external" for a call that another
// switch carried. It returns "" if nobody pays.
func (r *CDR) Method() string {
	switch {
	case r.Mode == ModeExternal:
		return "external"
	case r.Mode < ModePhone || r.Mode > ModeCard:
		return ""
	case r.DID != "":
		return "callee"
	}
	return "caller"
}

// CarrierTime returns the time for which the carrier is paid.
func (r *CDR) CarrierTime() time.Duration { return r.Duration + r.Unsold }

// Numbers returns the normalised caller and callee. If the call was rejected before its numbers were normalised,
// Numbers derives them from the raw numbers. An invalid number is returned as "".
func (r *CDR) Numbers() (caller, callee string) {
	if r.Mode != ModeIllegal || r.Caller != "" || r.Callee != "" {
		return r.Caller, r.Callee
	}
	from, _ := number.Normalise(r.RawCaller)
	to, _ := number.Normalise(r.RawCallee)
	return from.Digits, to.Digits
}

// Signed returns the signature that we added to the call's last INVITE, or nil if we added none.
func (r *CDR) Signed() *stir.Signature {
	if t := LastAttempt(r.Attempts, r.RoutingGateway); t != nil {
		return t.Signed
	}
	return nil
}

// Filed returns the timestamp under which a CDR is stored and searched, normally the end of the call. A call that
// another switch carried is stored under the time when we charged it, so that past reports do not change.
func (r *CDR) Filed() core.Time {
	if r.Mode == ModeExternal {
		return r.At
	}
	return r.Ended
}

// Fields implements [core.Encodable].
func (r *CDR) Fields(c *wire.Codec) {
	c.Uint(&r.Seq)
	c.Uint(&r.Index)
	core.WireCallID(c, &r.Call)
	c.Uint(&r.Amends)
	mode := int64(r.Mode)
	c.Int(&mode)
	if int64(BillingMode(mode)) != mode {
		c.Fail("billing mode %d: %w", mode, wire.ErrMalformed)
	}
	if c.Decoding() { // encoding must not modify the CDR, because snapshots are encoded concurrently with Apply
		r.Mode = BillingMode(mode)
	}
	if r.Mode == ModePurged {
		wire.Int(c, &r.Ended)
		wire.Int(c, &r.At)
		return
	}
	r.parties(c)
	r.times(c)
	r.outcome(c)
	r.money(c)
	wire.Slice(c, &r.Attempts, MaxAttempts, core.WireEach[Attempt])
	wire.Slice(c, &r.Owners, MaxOwners, core.WireEach[Owner])
	core.WireNode(c, &r.Node)
	core.WireDetail(c, &r.Detail)
	c.Uint(&r.ChargeSeq)
	c.Uint(&r.CostSeq)
	c.Fixed(r.Link[:])
	wire.Int(c, &r.At)
	wire.Slice(c, &r.Prepaid, ledger.MaxPurchasesEach, core.WireEach[ledger.Prepaid])
	x := c.Extra()
	wire.Add(&x, 1, &r.RatePeriod, core.WireName)
	wire.AddSlice(&x, 2, &r.Rate.Changes, billing.MaxChanges, core.WirePriceChange)
	wire.Add(&x, 3, &r.CostPeriod, core.WireName)
	wire.AddSlice(&x, 4, &r.CostRate.Changes, billing.MaxChanges, core.WirePriceChange)
	wire.Add(&x, 5, &r.Ported, WirePorting)
	wire.AddSlice(&x, 6, &r.Skipped, MaxSkips, core.WireEach[Skip])
	wire.Add(&x, 9, &r.Steering, core.WireDigits)
	wire.Add(&x, 10, &r.TaxRate, core.WirePercent)
	wire.AddSlice(&x, 11, &r.Resellers, ledger.MaxResellers, core.WireShare)
	wire.Add(&x, 12, &r.CostTaxRate, core.WirePercent)
	wire.Add(&x, 30, &r.Peer, core.WireCallID)
	wire.Add(&x, 31, &r.Unsold, wire.Int)
	wire.Add(&x, 32, &r.CostArea, core.WireName)
	wire.Add(&x, 33, &r.CostUnknown, (*wire.Codec).Bool)
	wire.AddSlice(&x, 40, &r.Outages, MaxOutages, core.WireEach[Outage])
	wire.Add(&x, 41, &r.Stored, core.WireEach)
	wire.AddSlice(&x, 43, &r.Waivers, int(talk.Reasons), core.WireEach[Waiver])
	wire.Add(&x, 44, &r.Grounds, func(c *wire.Codec, g **Grounds) { wire.Optional(c, g, core.WireEach) })
	wire.Add(&x, 45, &r.Identity, stir.WireRecord)
	wire.Add(&x, 50, &r.CallerCodec, core.WireName)
	wire.Add(&x, 60, &r.ProtocolA, directory.WireProtocol)
	wire.Add(&x, 61, &r.ProtocolB, directory.WireProtocol)
	wire.Add(&x, 62, &r.DID, core.WireDigits)
	wire.Add(&x, 63, &r.Withheld, (*wire.Codec).Bool)
	wire.Add(&x, 64, &r.Phone, core.WireDigits)
	wire.Add(&x, 65, &r.Card, core.WireName)
	wire.Add(&x, 66, &r.CardBatch, core.WireName)
	wire.Add(&x, 67, &r.Emergency, (*wire.Codec).Bool)
	wire.Add(&x, 170, &r.Recorded, (*wire.Codec).Bool)
	wire.Add(&x, 171, &r.AreaName, core.WireName)
	wire.Add(&x, 260, &r.FormerCallKey, (*wire.Codec).Uint)
	wire.Add(&x, 270, &r.Lookup, WireLookup)
	wire.AddSlice(&x, 271, &r.Reratings, MaxReratings, core.WireEach[Rerating])
	x.End()
}

func (r *CDR) parties(c *wire.Codec) {
	core.WireName(c, &r.Account)
	core.WireName(c, &r.Carrier)
	WireSide(c, &r.MappingGateway)
	WireSide(c, &r.RoutingGateway)
	r.Source.Fields(c)
	r.DestinationAddr.Fields(c)
	r.CallerMedia.Fields(c)
	r.CalleeMedia.Fields(c)
	core.WireRaw(c, &r.SIPCallIDA)
	core.WireRaw(c, &r.SIPCallIDB)
	core.WireRaw(c, &r.RawCaller)
	core.WireRaw(c, &r.RawCallee)
	core.WireDigits(c, &r.Caller)
	core.WireDigits(c, &r.Callee)
	core.WireRaw(c, &r.SentCaller)
	core.WireRaw(c, &r.SentCallee)
}

func (r *CDR) times(c *wire.Codec) {
	wire.Int(c, &r.Started)
	wire.Int(c, &r.Ringing)
	wire.Int(c, &r.Answered)
	wire.Int(c, &r.Ended)
	wire.Int(c, &r.PDD)
	wire.Int(c, &r.Duration)
	wire.Int(c, &r.Billed)
}

func (r *CDR) outcome(c *wire.Codec) {
	wire.Enum(c, &r.EndedBy, core.ByServer)
	wire.Enum(c, &r.Reason, core.LastEndReason)
	c.U16(&r.SIPStatus)
	c.U8(&r.Q850)
	core.WireName(c, &r.Codec)
	r.MediaA.Fields(c)
	r.MediaB.Fields(c)
}

func (r *CDR) money(c *wire.Codec) {
	core.WireName(c, &r.RateTable)
	c.Uint(&r.RateVersion)
	core.WireDigits(c, &r.RatePrefix)
	core.WireName(c, &r.Area)
	core.WireRate(c, &r.Rate)
	core.WireDigits(c, &r.CostPrefix)
	c.Uint(&r.CostVersion)
	core.WireRate(c, &r.CostRate)
	core.WireName(c, &r.Currency)
	core.WireName(c, &r.CostCurrency)
	wire.Int(c, &r.Fee)
	wire.Int(c, &r.Cost)
	wire.Int(c, &r.Reserved)
	wire.Int(c, &r.OverGrant)
	c.Bool(&r.Estimated)
	c.U32(&r.Aggregate)
}
