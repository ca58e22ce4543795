package calls

import (
	"fmt"
	"time"

	"tandem/billing"
	"tandem/chaos/plant"
	"tandem/cluster/wire"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/fraud"
	"tandem/fsm/headers"
	"tandem/fsm/number"
	"tandem/fsm/stir"
)

// StartCall reports an INVITE that starts a call. Apply finds the mapping gateway, checks lists, limits and money,
// rates the number, orders the candidates and reserves the first quota. The Result carries the [Plan] or the rejection.
type StartCall struct {
	Call        core.CallID
	Source      core.Addr // where the INVITE came from
	SourceVia   string    // "udp", "tcp", "tls" or directory.ViaH323
	Caller      string    // user part of From (or P-Asserted-Identity), as received
	Callee      string    // user part of the Request-URI, as received
	SIPCallID   string    // for the CDR
	Invite      []byte    // opaque data that lets any node respond to the caller's INVITE
	Offer       []byte    // the caller's SDP; opaque
	MediaAddr   core.Addr // signalled media address of the caller, for the CDR; may be zero
	Identity    directory.Identity
	ServiceAddr string // the service address that received the INVITE, as an IP string
	Phone       string // number of the authenticated phone, if a phone is calling
	Credential  string // ID of the short-lived credential with which the phone has authenticated, if any
	// MappingGateway names the mapping gateway if the gateway was identified by something other than its source address, such
	// as a password. If it is empty, the source address identifies the gateway.
	MappingGateway string
	// Over names the routing gateway through whose registration with a carrier the call arrived. It is set only if the
	// call was sent to the Contact URI of such a registration.
	Over string
	// Answers holds the results of the external number lookups that [State.Questions] listed for this call.
	Answers []directory.LookupAnswer
	// Forwarded is the ID of the original call if the switch sent this INVITE to itself to perform call forwarding.
	// Target is then the index of the forwarding destination in the original call's list of routes.
	Forwarded core.CallID
	Target    uint8
	// Replaces is set if the INVITE has a Replaces header (RFC 3891). It names the leg whose place the new call takes.
	Replaces CallLeg
	Stored   headers.Values // from the header rules for the INVITE
	Signed   *stir.Evidence // nil if the INVITE has no STIR/SHAKEN signature
}

// Kind returns [core.KindStartCall].
func (*StartCall) Kind() core.Kind { return core.KindStartCall }

// Fields implements [core.Encodable].
func (b *StartCall) Fields(c *wire.Codec) {
	core.WireCallID(c, &b.Call)
	b.Source.Fields(c)
	core.WireName(c, &b.SourceVia)
	core.WireRaw(c, &b.Caller)
	core.WireRaw(c, &b.Callee)
	core.WireRaw(c, &b.SIPCallID)
	c.Bytes(&b.Invite, MaxInvite)
	c.Bytes(&b.Offer, MaxSDP)
	b.MediaAddr.Fields(c)
	b.Identity.Fields(c)
	core.WireName(c, &b.ServiceAddr)
	core.WireDigits(c, &b.Phone)
	x := c.Extra()
	wire.Add(&x, 1, &b.MappingGateway, core.WireName)
	wire.Add(&x, 2, &b.Over, core.WireName)
	wire.Add(&x, 3, &b.Credential, core.WireName)
	wire.AddSlice(&x, 10, &b.Answers, directory.MaxLookups, core.WireEach[directory.LookupAnswer])
	wire.Add(&x, 41, &b.Stored, core.WireEach)
	wire.Add(&x, 45, &b.Signed, stir.WireEvidence)
	wire.Add(&x, 190, &b.Forwarded, core.WireCallID)
	wire.Add(&x, 191, &b.Target, (*wire.Codec).U8)
	wire.Add(&x, 220, &b.Replaces, wireCallLeg)
	x.End()
}

// StartCall starts or rejects a call. If the call is already known, because another node saw a retransmission,
// StartCall returns the original route plan or rejection, with the call's current epoch.
//
// After a node failover, the new owner uses the stored plan to resume a call that has not been reported as ringing. It
// reads the plan from the call record, or gets it with a StartCall for the same ID, and sends the plan's INVITEs again.
// Legs have the same identifiers on every node, so an INVITE that was already sent is merely retransmitted (RULES.md,
// rule 5).
func (s *State) StartCall(tx *core.Tx, cmd *core.Command, b *StartCall) Result {
	if c := s.live.Get(b.Call); c != nil {
		return Result{Code: core.CallExists, Plan: c.Plan(), Grant: c.grant(c.Granted)}
	}
	if t := s.ended.Get(b.Call); t != nil {
		if t.Code != core.OK {
			return Result{Code: t.Code, CDR: t.CDR}
		}
		return Result{Code: core.CallEnded, CDR: t.CDR, Fee: t.Fee}
	}
	if a := s.members.FindAddress(b.ServiceAddr); a != nil && (a.Owner != cmd.Origin.Node || a.Incarnation != cmd.Origin.Incarnation) {
		// The service address moved to another node while this command was in flight. Do not create the call, so that
		// the new owner can start it when the caller retransmits the INVITE.
		return refuse(core.StaleCommand, a.DescribeOwner())
	}
	return s.carryOut(tx, cmd, s.admission.decide(s.admission.requestInvite(tx, b, cmd.Origin.Node)))
}

// carryOut starts or rejects a call according to the decision, and updates the blacklist hit counts and fraud counters.
func (s *State) carryOut(tx *core.Tx, cmd *core.Command, d *decision) Result {
	b, at := d.start, s.env.EventTime(cmd, 0)
	for _, u := range d.unpriced {
		s.directory.NoteUnpriced(tx, u.gateway, u.Unpriced)
	}
	for _, k := range d.hits {
		s.fraud.CountHits(tx, k, 1, at)
	}
	s.recordScreening(tx, d)
	if d.code == core.CalleeBusy && d.access.CallsBack {
		decided := d.detail // the result stays as a simulation predicts it, and the CDR gets the outcome of the request
		d.detail = noCallbackByCredential
		if d.credential == "" {
			d.detail = s.services.RequestCallback(tx, d.numbers.Callee.Number, d.caller, d.mappingGateway, b.Answers)
		}
		r := s.refuseCall(tx, cmd, b, d, at)
		r.Detail = decided
		return r
	}
	if d.code != core.OK {
		return s.refuseCall(tx, cmd, b, d, at)
	}
	c := s.open(tx, cmd, b, d, at)
	return Result{Plan: c.Plan(), Grant: c.grant(c.Granted)}
}

// open reserves money for the first quota of talk time and creates the call's record.
func (s *State) open(tx *core.Tx, cmd *core.Command, b *StartCall, d *decision, at core.Time) *Call {
	a := s.ledger.EditAccount(tx, d.account.ID)
	s.ledger.Reserve(tx, a, d.tax.Gross(d.quota.Reserved))
	a.Live++
	a.CallsTotal++
	if d.applies(RuleCountInvalid) {
		a.InvalidCalls = 0
	}
	s.directory.EnterIngress(tx, d.mappingGateway, d.phoneNumber(), b.Source)
	c := s.live.Put(b.Call, s.newCall(cmd.Origin, b, d, at))
	s.describeCaller(c, d)
	if d.allowed > 0 {
		s.directory.UseCredential(tx, d.phone.Number, d.credential)
	}
	if prefix := s.admission.saleOf(d).TechPrefix; prefix != "" && d.is(KindEmergency) && s.env.Since(core.LevelRatingRuns) {
		c.Lookup.Other = &cdrs.Numbers{TechPrefix: prefix} // the call is not priced again at its answer
	}
	s.stir.Use(tx, c.Identity, s.ledger.TenantOf(c.Account).Branch)
	if b.SourceVia != "udp" || b.Phone != "" || b.MappingGateway != "" || d.is(hops) {
		c.Flags |= FlagProven
	}
	if d.did != nil && d.is(incoming) {
		s.dids.Called(tx, d.did)
	}
	s.planRecording(c)
	s.env.Head.Calls++
	s.countStart(tx, c)
	s.charger.reservePrepaid(tx, c, d.quota.Prepaid, s.env.Now)
	s.charger.reserveResellers(tx, c)
	c.Resellers = billing.SharesSince(c.Resellers, at.Sub(s.env.Now))
	s.enter(tx, c)
	s.ix.add(c)
	s.ix.carriers.add(c.Candidates)
	s.charger.expose(c, 0)
	s.watchStart(tx, c)
	s.notifyCall(tx, core.NoticeCallStarted, c)
	if d.is(hops) {
		s.addForward(c)
	}
	if d.is(hops &^ KindVoicemail) {
		s.live.Edit(s.original(c).ID).ForwardedCalls++
	}
	return c
}

// newCall returns the record of an admitted call. [State.describeCaller] completes it.
func (s *State) newCall(by core.Origin, b *StartCall, d *decision, at core.Time) Call {
	return Call{
		ID: b.Call, Owner: by.Node, Incarnation: by.Incarnation, Epoch: 1, State: CallStarting,
		Kinds: d.kinds, Account: d.account.ID, MappingGateway: d.mappingGateway, Phone: d.phoneNumber(), Entry: d.entry, Origin: d.origin,
		Source: b.Source, SourceVia: b.SourceVia,
		Caller: d.caller, Callee: d.callee, RawCaller: d.rawCaller, RawCallee: d.recordedCallee(), SIPCallID: b.SIPCallID,
		Candidates: d.routes, Skipped: d.skipped,
		Rate: d.price.Rate.Since(at.Sub(s.env.Now)), RatePeriod: d.price.Period,
		RateTable: d.price.Table, RateVer: d.price.Version, RatePrefix: d.price.Prefix, Area: d.price.Area,
		Currency: d.account.Currency, Reserved: d.quota.Reserved, QuotaSeq: 1, Granted: d.quota.Granted, LastGrant: d.quota.Last,
		TaxRate: d.tax, Resellers: d.resellers, Rating: s.admission.ratingOf(d),
		MaxLength: d.maxLength, MediaMode: directory.MediaMustOn,
		Started: at, Alive: at, Invite: b.Invite, Offer: b.Offer, CallerMedia: b.MediaAddr,
		Owners: []Owner{{Node: by.Node, Epoch: 1, Since: s.env.Now}}, Flags: d.flags,
		ServiceAddr: b.ServiceAddr, Ported: d.ported, FraudRules: d.fraud.Rules, Steering: d.steeringPrefix(),
		Forwarders: d.forwarders, Forwarded: b.Forwarded, Target: b.Target, Stored: b.Stored, Identity: d.identity.Stored(),
		DID: d.didID(), Supplier: d.supplier(), Withheld: d.withheld, Marked: d.marked, Credential: d.credential,
	}
}

// describeCaller copies the settings of the caller's leg, and the caller number as it was received, to a new call.
func (s *State) describeCaller(c *Call, d *decision) {
	if in := d.device; d.is(fromDevice) {
		c.MediaMode, c.Policy, c.NAT, c.Profile = in.Media, in.Source, in.NAT, s.directory.PinnedProfile(in.LegProfile())
	} else if d.is(hops) {
		c.Profile = *d.profile
	}
	if given := d.numbers.Caller.Received; given != d.caller {
		c.GivenCaller = given
	}
}

// refuseCall writes the CDR of a rejected call if the system parameters require one. It also remembers the rejection
// for a short time, so that retransmissions get the same result.
func (s *State) refuseCall(tx *core.Tx, cmd *core.Command, b *StartCall, d *decision, at core.Time) Result {
	refusal := s.env.Params.Refusal(d.code)
	r := CDR{
		Call: b.Call, Mode: cdrs.ModeNone, Source: b.Source, CallerMedia: b.MediaAddr, SIPCallIDA: b.SIPCallID,
		RawCaller: d.rawCaller, RawCallee: d.recordedCallee(), Caller: d.caller, Callee: d.callee, Started: at, Ended: at,
		EndedBy: core.ByServer, Reason: refusal.Reason, SIPStatus: refusal.Status, Q850: refusal.Q850,
		Node: cmd.Origin.Node, Detail: d.detail, Ported: d.ported, Stored: b.Stored, ProtocolA: directory.ProtocolOf(b.SourceVia),
		Identity: d.identity.ForCDR(), Steering: d.steeringPrefix(), MappingGateway: d.mappingGateway, Account: d.accountID(), DID: d.didID(), Withheld: d.withheld,
		Emergency: d.marked,
	}
	if d.account != nil {
		r.Currency, r.Resellers = d.account.Currency, s.sharesOfRejection(d.account)
	}
	wanted := s.env.Params.RecordZero
	if d.code == core.UnknownSource || d.code == core.CallerBlocked || d.code == core.CalleeBlocked {
		r.Mode, wanted = cdrs.ModeIllegal, s.env.Params.RecordIllegal
	}
	res := Result{Code: d.code, Detail: d.detail}
	if wanted {
		res.CDR = s.record(tx, r)
	}
	t := tombstone{At: s.env.Now, Code: d.code, CDR: res.CDR, Branch: s.ledger.TenantOf(r.Account).Branch}
	if d.mappingGateway != "" && len(b.Invite) > 0 && d.profile.Announce.Or(s.env.Params.Announce) {
		// A caller that hears an announcement stops retransmitting its INVITE. If the node dies during the
		// announcement, the caller would wait forever, so the node that takes over must send the final response.
		t.Last = &Orphan{Ended: t.At, By: r.EndedBy, Reason: r.Reason, Status: r.SIPStatus, Q850: r.Q850, Notified: LegB}
		t.Last.keep(s.env.Hasher.Codec, &Call{
			ID: b.Call, State: CallStarting, Owner: cmd.Origin.Node, Incarnation: cmd.Origin.Incarnation, Epoch: 1,
			ServiceAddr: b.ServiceAddr, Invite: b.Invite, Candidates: []Candidate{{Egress: &directory.Egress{}}},
		})
	}
	s.addTombstone(b.Call, t)
	return res
}

// record writes a CDR and returns its sequence number.
func (s *State) record(tx *core.Tx, r CDR) uint64 {
	r.Seq, r.Index, r.At = s.env.Head.CDRs+1, s.env.Index, s.env.Now
	s.write(tx, &r)
	return r.Seq
}

// Refused is the command that records calls that a node's admission control has rejected. Above 50 rejections per
// second for one source address, the node combines them into at most one command per second (RULES.md, rule 9).
type Refused struct {
	Source core.Addr
	Reason core.EndReason
	Count  uint32
	First  time.Duration // time since the first rejection; Last is the time since the last
	Last   time.Duration
	Caller string // Caller and Callee are from one sample call
	Callee string
	Status uint16 // SIP status sent; 0: no response
	Detail string // explanation of the first rejection, for the customer

	Protocol directory.Protocol
	Entry    fraud.Key // the blacklist entry that has blocked the source, if any
	NotCalls bool      // the attempts were registrations, connections or other requests, which get no CDR
}

// Kind returns [core.KindRefused].
func (*Refused) Kind() core.Kind { return core.KindRefused }

// Fields implements [core.Encodable].
func (b *Refused) Fields(c *wire.Codec) {
	b.Source.Fields(c)
	wire.Enum(c, &b.Reason, core.LastEndReason)
	c.U32(&b.Count)
	wire.Int(c, &b.First)
	wire.Int(c, &b.Last)
	core.WireRaw(c, &b.Caller)
	core.WireRaw(c, &b.Callee)
	c.U16(&b.Status)
	x := c.Extra()
	wire.Add(&x, 1, &b.Detail, core.WireMemo)
	wire.Add(&x, 2, &b.Protocol, directory.WireProtocol)
	wire.Add(&x, 3, &b.Entry, core.WireEach)
	wire.Add(&x, 4, &b.NotCalls, (*wire.Codec).Bool)
	x.End()
}

// RefusedCalls writes one summary CDR for a batch of calls rejected by a node's admission control (RULES.md, rule 9).
// Attempts from a blocked source count against its blacklist entry, even if no CDR is written.
func (s *State) RefusedCalls(tx *core.Tx, cmd *core.Command, b *Refused) Result {
	if b.Count == 0 {
		return invalid("count", "0")
	}
	first, last := max(b.First, b.Last, 0), max(min(b.First, b.Last), 0)
	ended, reason, detail := s.env.Now.Add(-min(last, core.LongestAge)), b.Reason, b.Detail
	entry, blocked := b.Entry, b.Entry != fraud.Key{}
	if !blocked { // the node may have rejected the calls before it has checked the blacklist
		entry, blocked = s.fraud.SourceBlock(b.Source)
	}
	if blocked {
		s.fraud.CountHits(tx, entry, b.Count, ended)
		reason, detail = core.EndBlocked, sourceBlocked(entry)
	}
	illegal := reason == core.EndUnknownSource || reason == core.EndBlocked
	if b.NotCalls || illegal && !s.env.Params.RecordIllegal || !illegal && !s.env.Params.RecordZero {
		return Result{}
	}
	r := CDR{
		Mode: cdrs.ModeNone, Source: b.Source, ProtocolA: b.Protocol, RawCaller: b.Caller, RawCallee: b.Callee,
		Started: s.env.Now.Add(-min(first, core.LongestAge)), Ended: ended,
		EndedBy: core.ByServer, Reason: reason, SIPStatus: b.Status, Aggregate: b.Count, Node: cmd.Origin.Node, Detail: detail,
	}
	if illegal {
		r.Mode = cdrs.ModeIllegal
	} else { // normalise the numbers so that the CDR is searchable; invalid ones stay empty
		caller, _ := number.Normalise(b.Caller)
		callee, _ := number.Normalise(b.Callee)
		r.Caller, r.Callee = caller.Digits, callee.Digits
	}
	if in := s.directory.MappingGatewayAt(b.Protocol, b.Source, ""); in != nil {
		r.MappingGateway, r.Account = in.ID, in.Account
		r.Resellers = s.sharesOfRejection(s.ledger.FindAccount(in.Account))
	}
	return Result{CDR: s.record(tx, r), Count: uint64(b.Count)}
}

// sourceBlocked explains in a CDR which blacklist entry has blocked the source.
func sourceBlocked(entry fraud.Key) string {
	return fmt.Sprintf("the source %s is on the blacklist", entry.Number)
}

// enter increments the live call counts of the call's routing gateway or phone, and of its pooled caller ID, if any.
func (s *State) enter(tx *core.Tx, c *Call) {
	s.directory.EnterEgress(tx, c.candidate().Egress)
	s.ix.enter(c)
}

// leave decrements the live call counts of the routing gateway or phone that a call was sent to. If the call uses a
// caller number from a pool, it also decrements the count of that number.
func (s *State) leave(tx *core.Tx, c *Call) {
	s.directory.LeaveEgress(tx, c.candidate().Egress)
	decrement(s.ix.to, c.gateway())
	s.ix.devices.Remove(c.calledDevice(), c.ID)
	if n := c.candidate().Pooled; n != "" {
		decrement(s.ix.pooled, n)
	}
}

func (s *State) notifyCall(tx *core.Tx, t core.NoticeType, c *Call) {
	tx.Notify(core.Notice{Type: t, Account: c.Account, Call: c.ID, Caller: c.Caller, Callee: c.Callee, MappingGateway: c.MappingGateway, RoutingGateway: c.gateway()})
}

// recordedCallee returns the called number as it was received, for the CDR. A tech prefix that the switch has added can
// make the number too long.
func (d *decision) recordedCallee() string {
	if plant.On(plant.LongNumber) {
		return d.rawCallee
	}
	return wire.Clip(d.rawCallee, core.MaxRaw)
}
