package calls

import (
	"time"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/rates"
	"tandem/fsm/stir"
)

// Result is the result of one command. Fields that do not apply to the command are zero.
type Result struct {
	Code      core.Code
	Unchanged bool // an operator's command has succeeded, but everything was already as it asks
	Index     uint64
	At        core.Time
	Detail    string // human-readable explanation, with names and numbers
	Plan      *Plan  // set by StartCall
	Grant     Grant  // set by StartCall, AnswerCall and ExtendCall
	CDR       uint64 // CDR sequence number for EndCall and rejections; 0 if no CDR
	Fee       billing.Amount
	Count     uint64      // number of items, for imports and deletions
	Call      core.CallID // the new call, for Originate and TransferCall
}

// Fields implements [core.Encodable].
func (r *Result) Fields(c *wire.Codec) {
	wire.Enum(c, &r.Code, core.LastCode)
	c.Uint(&r.Index)
	wire.Int(c, &r.At)
	core.WireDetail(c, &r.Detail)
	wire.Optional(c, &r.Plan, core.WireEach[Plan])
	r.Grant.Fields(c)
	c.Uint(&r.CDR)
	wire.Int(c, &r.Fee)
	c.Uint(&r.Count)
	x := c.Extra()
	wire.Add(&x, 30, &r.Call, core.WireCallID)
	wire.Add(&x, 31, &r.Unchanged, (*wire.Codec).Bool)
	x.End()
}

// Grant is the talk time that a call is allowed to use. For an answered call, the field Until gives the deadline. For
// an unanswered call, only the duration (the field For) is known.
type Grant struct {
	QuotaSeq uint32
	For      time.Duration // total reserved talk time, counted from the answer
	Until    core.Time     // answer time plus For; 0 while unanswered
	Next     core.Time     // when ExtendCall is due; 0 means never (see Last)
	Last     bool          // the call cannot be extended; wait for EventAccountFunded
}

// Fields implements [core.Encodable].
func (g *Grant) Fields(c *wire.Codec) {
	c.U32(&g.QuotaSeq)
	wire.Int(c, &g.For)
	wire.Int(c, &g.Until)
	wire.Int(c, &g.Next)
	c.Bool(&g.Last)
	c.Extra().End()
}

// Plan says how to place a call. It lists the candidates in the order in which they are tried.
type Plan struct {
	Call           core.CallID
	Epoch          core.Epoch
	MappingGateway string // mapping gateway
	Phone          string // see Call.Phone
	Account        string
	Caller         string // normalised caller number
	Callee         string
	Candidates     []Candidate
	Skipped        []Skip
	MaxDuration    time.Duration // lowest duration limit of gateway, account and system
	Media          directory.MediaMode
	Source         directory.SourcePolicy // RTP source validation on the caller's side
	NAT            bool
	Profile        directory.Profile // SIP profile of the mapping gateway
	Ported         Porting
	Emergency      bool
	MayRecord      bool // see [Recording.Possible]
	Identity       *stir.Record
}

// Fields implements [core.Encodable].
func (p *Plan) Fields(c *wire.Codec) {
	core.WireCallID(c, &p.Call)
	wire.Uint(c, &p.Epoch)
	cdrs.WireSide(c, &p.MappingGateway)
	core.WireName(c, &p.Account)
	core.WireDigits(c, &p.Caller)
	core.WireDigits(c, &p.Callee)
	wire.Slice(c, &p.Candidates, maxCandidates, core.WireEach[Candidate])
	wire.Slice(c, &p.Skipped, maxSkipped, core.WireEach[Skip])
	wire.Int(c, &p.MaxDuration)
	wire.Enum(c, &p.Media, directory.MediaMustOn)
	wire.Enum(c, &p.Source, directory.SourceAny)
	c.Bool(&p.NAT)
	p.Profile.Fields(c)
	x := c.Extra()
	wire.Add(&x, 1, &p.Ported, cdrs.WirePorting)
	wire.Add(&x, 13, &p.Phone, core.WireDigits)
	wire.Add(&x, 41, &p.Emergency, (*wire.Codec).Bool)
	wire.Add(&x, 45, &p.Identity, stir.WireRecord)
	wire.Add(&x, 170, &p.MayRecord, (*wire.Codec).Bool)
	x.End()
}

// Candidate is one destination to try for a call: a routing gateway or a contact of a phone.
type Candidate struct {
	*directory.Egress
	Callee     string // number as sent to the destination
	Caller     string
	Prefix     string // gateway prefix that matched
	Cost       billing.Rate
	CostTax    billing.Percent
	CostVer    uint64
	CostPrefix string // rate table prefix that determined Cost
	CostArea   string // name of that prefix in the carrier's rate table
	CostPeriod string // period that Cost applies to; empty means all hours
	// CostUnknown is set if the carrier has no price for the call.
	CostUnknown bool
	Priority    int32
	Pooled      string // number from the gateway's caller pool that Caller is based on
	Translated  string // the number that the carrier charges for, if it differs from the routed number
	// Service names the built-in service that answers the call, such as [ServiceMenu]. It is empty if this route leads
	// to a gateway or phone.
	Service  string
	Greeting string        // the sound that [ServiceVoicemail] plays; empty: the built-in prompt
	Replaces CallLeg       // the leg whose place the caller takes through [ServiceReplace]
	Signing  *stir.Signing // nil: we add no signature
	// Hop is the kind of the second call that this route starts on behalf of the number DID. It is 0 for other routes.
	Hop Kinds
	DID string
}

// Fields implements [core.Encodable].
func (d *Candidate) Fields(c *wire.Codec) {
	wire.Shared(c, &d.Egress, wireEgress)
	core.WireRaw(c, &d.Callee)
	core.WireRaw(c, &d.Caller)
	core.WireDigits(c, &d.Prefix)
	core.WireRate(c, &d.Cost)
	c.Uint(&d.CostVer)
	core.WireDigits(c, &d.CostPrefix)
	core.WireInt32(c, &d.Priority)
	x := c.Extra()
	wire.Add(&x, 1, &d.CostPeriod, core.WireName)
	wire.AddSlice(&x, 2, &d.Cost.Changes, billing.MaxChanges, core.WirePriceChange)
	wire.Add(&x, 4, &d.Pooled, core.WireDigits)
	wire.Add(&x, 5, &d.Translated, core.WireRaw)
	wire.Add(&x, 6, &d.CostArea, core.WireName)
	wire.Add(&x, 7, &d.CostTax, core.WirePercent)
	wire.Add(&x, 8, &d.CostUnknown, (*wire.Codec).Bool)
	wire.Add(&x, 45, &d.Signing, stir.WireSigning)
	wire.Add(&x, 60, &d.Hop, wire.U32)
	wire.Add(&x, 61, &d.DID, core.WireDigits)
	wire.Add(&x, 180, &d.Service, core.WireName)
	wire.Add(&x, 192, &d.Greeting, core.WireName)
	wire.Add(&x, 221, &d.Replaces, wireCallLeg)
	x.End()
}

func wireEgress(c *wire.Codec, e *directory.Egress) {
	cdrs.WireSide(c, &e.Gateway)
	core.WireName(c, &e.Carrier)
	wire.Slice(c, &e.Addrs, core.MaxAddrs, core.WireEach[core.Addr])
	core.WireRaw(c, &e.Host)
	core.WireName(c, &e.Via)
	wire.Int(c, &e.Ring)
	wire.Int(c, &e.FirstTry)
	wire.Enum(c, &e.Source, directory.SourceAny)
	c.Bool(&e.NAT)
	wire.Int(c, &e.Limit)
	wire.Enum(c, &e.Media, directory.MediaMustOn)
	e.Profile.Fields(c)
	c.String(&e.Contact, core.MaxContact)
	wire.Slice(c, &e.Path, core.MaxPath, core.WireRaw)
	e.Flow.Fields(c)
	x := c.Extra()
	wire.Add(&x, 3, &e.Limited, (*wire.Codec).Bool)
	wire.Add(&x, 62, &e.Phone, core.WireDigits)
	wire.Add(&x, 190, (*string)(&e.Forward), core.WireName)
	wire.Add(&x, 191, &e.Forwards, (*wire.Codec).Bool)
	wire.Add(&x, 220, &e.Together, (*wire.Codec).Bool)
	wire.Add(&x, 250, &e.Registered, func(c *wire.Codec, v *string) { c.String(v, core.MaxContact) })
	wire.Add(&x, 251, &e.KeepUser, (*wire.Codec).Bool)
	wire.Add(&x, 252, &e.URL, core.WireMemo)
	x.End()
}

func (d *Candidate) setCost(p *rates.Priced) {
	d.Cost, d.CostVer, d.CostPrefix, d.CostArea, d.CostPeriod = p.Rate, p.Version, p.Prefix, p.Area, p.Period
	d.CostUnknown = false
}

// ResultOf converts the outcome of a command that does not concern a call to a Result.
func ResultOf(o core.Outcome) Result { return Result{Code: o.Code, Detail: o.Detail, Count: o.Count} }

func refuse(c core.Code, detail string) Result { return ResultOf(core.Reject(c, detail)) }

func invalid(field, format string, args ...any) Result {
	return ResultOf(core.Invalidf(field, format, args...))
}

func notFound(about core.Subject) Result { return ResultOf(core.Missing(about)) }
