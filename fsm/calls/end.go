package calls

import (
	"cmp"
	"fmt"
	"time"

	"tandem/billing"
	"tandem/chaos/plant"
	"tandem/cluster/wire"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/headers"
)

// EndKind says whether an EndCall reports a fact, such as a BYE from a party, or a decision of the switch. A fact is
// final and is accepted from the call's current or any former owner. A decision must carry the call's current epoch
// (ownership number), so only the current owner node can make it (RULES.md, rule 1).
type EndKind uint8

// The kinds of EndCall.
const (
	EndFact     EndKind = 1 // a peer's BYE, CANCEL or 481, received Command.Age ago
	EndDecision EndKind = 2 // ended by the switch: no credit, a limit, a dead call, an operator or a failed setup
	EndVoid     EndKind = 3 // the route plan arrived too late, so no INVITE was sent
	EndLeg      EndKind = 4 // a fact that ends only the leg in Attempts: its callee answered after we had given it up
)

// EndCall ends a call: the reservation is settled and the CDR written.
type EndCall struct {
	Call      core.CallID
	Epoch     core.Epoch
	How       EndKind
	Reason    core.EndReason
	By        core.Party
	SIPStatus uint16 // final status sent to the caller, if the call was not answered
	Q850      uint8
	Attempts  []Attempt
	MediaA    MediaStats // RTP received from the caller
	MediaB    MediaStats // RTP received from the callee
	Notified  Legs       // legs that are known to have learned of the end, e.g. by a 200 to our BYE
	Detail    string     // explanation for the customer
	Stored    headers.Values
	Relayed   string // opaque; what the caller receives of the callee's failure response
	// Idle is how long the party By had been silent when the call ended, if the party may have left at the start of
	// that silence. The state machine decides whether this time is charged.
	Idle         time.Duration
	Resumed      time.Duration // see [Resumption]; 0: nothing to report
	Interrupted  Interruption  // the latest interruption, if any
	Accepted     bool          // the caller acknowledged the answer and hung up, and had not tried to cancel the call
	NoMedia      bool          // the call was answered, but never had usable media
	Acknowledged bool          // the caller has shown that it received the 200; see [Beat.Acknowledged]
	Candidate    uint8         // the route of the last attempt, if the call is unanswered or How is EndLeg
	Replaced     bool          // for EndLeg: the switch has dialled another leg since
}

// Kind returns [core.KindEndCall].
func (*EndCall) Kind() core.Kind { return core.KindEndCall }

// Fields implements [core.Encodable].
func (b *EndCall) Fields(c *wire.Codec) {
	core.WireCallID(c, &b.Call)
	wire.Uint(c, &b.Epoch)
	wire.Enum(c, &b.How, EndLeg)
	wire.Enum(c, &b.Reason, core.LastEndReason)
	wire.Enum(c, &b.By, core.ByServer)
	c.U16(&b.SIPStatus)
	c.U8(&b.Q850)
	wire.Slice(c, &b.Attempts, cdrs.MaxAttempts, core.WireEach[Attempt])
	b.MediaA.Fields(c)
	b.MediaB.Fields(c)
	wire.Enum(c, &b.Notified, bothLegs)
	x := c.Extra()
	wire.Add(&x, 1, &b.Idle, wire.Int)
	wire.Add(&x, 2, &b.Detail, core.WireMemo)
	wire.Add(&x, 3, &b.Resumed, wire.Int)
	wire.Add(&x, 4, &b.Accepted, (*wire.Codec).Bool)
	wire.Add(&x, 5, &b.Candidate, (*wire.Codec).U8)
	wire.Add(&x, 6, &b.Replaced, (*wire.Codec).Bool)
	wire.Add(&x, 7, &b.Interrupted, core.WireEach[Interruption])
	wire.Add(&x, 8, &b.NoMedia, (*wire.Codec).Bool)
	wire.Add(&x, 9, &b.Acknowledged, (*wire.Codec).Bool)
	wire.Add(&x, 41, &b.Stored, core.WireEach)
	wire.Add(&x, 42, &b.Relayed, wireRelayed)
	x.End()
}

// ReportsFact reports whether a command tells what a peer has done, such as sending a BYE. That is true no matter which
// node reports it, and a second report changes nothing (RULES.md, rules 1 and 4).
func ReportsFact(body core.Body) bool {
	switch b := body.(type) {
	case *EndCall:
		return b.How == EndFact || b.How == EndLeg
	case *AcknowledgeAnswer:
		return true
	}
	return false
}

// EndCall ends a call. If several EndCall commands arrive, the first one takes effect. Any node that owns or has owned
// the call may report an event such as a BYE from a peer. A decision by the switch to hang up is accepted only with the
// current ownership epoch of the call (RULES.md, rule 1).
func (s *State) EndCall(tx *core.Tx, cmd *core.Command, b *EndCall) Result {
	if s.predatesCall(cmd, b.Call) {
		return Result{Code: core.UnknownCall}
	}
	if b.How == EndLeg {
		return s.endLeg(tx, cmd, b)
	}
	c := s.live.Get(b.Call)
	if c == nil {
		return s.endedAlready(tx, cmd, b)
	}
	if c.Unsettled != nil {
		s.addLateReport(tx, cmd, b)
		return s.settleNow(tx, b.Call)
	}
	if r := b.check(c); r.Code != core.OK {
		return r
	}
	return s.end(tx, c, b, cmd.Origin.Node, s.endTime(cmd, c))
}

// check rejects a command that may not end the call.
func (b *EndCall) check(c *Call) Result {
	switch {
	case b.How < EndFact || b.How > EndVoid:
		return invalid("how", "%d", b.How)
	case (b.Epoch > c.Epoch || b.How != EndFact && b.Epoch != c.Epoch) && !plant.On(plant.NoEpoch):
		return refuse(core.StaleEpoch, fmt.Sprintf("this node no longer handles the call: it sent the outdated ownership "+
			"epoch %d, but node %s took the call over in epoch %d", b.Epoch, c.Owner, c.Epoch))
	case b.How == EndVoid && c.Answered != 0:
		return Result{Code: core.LostRace}
	}
	return Result{}
}

// endTime returns when the call ended according to a command.
func (s *State) endTime(cmd *core.Command, c *Call) core.Time {
	return s.env.EventTime(cmd, max(c.Started, c.Ringing, c.Answered))
}

// end ends a call as of the given time, at the request of a node.
func (s *State) end(tx *core.Tx, c *Call, b *EndCall, node core.NodeID, at core.Time) Result {
	e := ending{
		reason: b.Reason, by: b.By, status: b.SIPStatus, q850: b.Q850, attempts: b.Attempts,
		mediaA: b.MediaA, mediaB: b.MediaB, node: node, detail: b.Detail, stored: b.Stored, at: at, partnerLost: at,
	}
	if b.How == EndVoid {
		e.reason, e.by = core.EndVoided, core.ByServer
	}
	c = s.live.Edit(c.ID)
	outcome := s.outcomeOfAnswer(c, b)
	if outcome == answerReceived && c.Controlled().Settled == 0 { // a CDR that a transfer has already written is amended below
		c.Flags &^= FlagUnacknowledged
	}
	s.stopClock(tx, c, b, &e)
	s.blameFraud(c, &e)
	if c.Unsettled == nil { // the legs of an unsettled call were released long ago
		e.last = c.legacy(b, &e, s.env.Now)
	}
	settled := c.Controlled().Final
	unnoticed := c.mayEndUnnoticed(b)
	cdr, fee := s.finish(tx, c, e)
	if settled != nil && b.How == EndFact { // the BYE may have arrived before the transfer
		s.correctEnd(tx, b, e.at)
	}
	s.applyAnswerOutcome(tx, outcome, b.Call, e.partnerLost)
	if unnoticed && e.last != nil {
		s.ended.Edit(b.Call).Left = true
	}
	return Result{CDR: cdr, Fee: fee}
}

// ending describes how a call ended.
type ending struct {
	at          core.Time     // when charging stops
	partnerLost core.Time     // when a bridged call loses its partner; no budgeted waiver moves it
	least       time.Duration // the shortest talk time that is charged
	waivers     []cdrs.Waiver
	budgeted    bool    // the waiver budgets have already granted the waiver
	open        openLeg // the cover for the last leg, if that leg is still open
	reason      core.EndReason
	by          core.Party
	status      uint16
	q850        uint8
	attempts    []Attempt
	mediaA      MediaStats
	mediaB      MediaStats
	node        core.NodeID
	detail      string
	stored      headers.Values
	estimated   bool
	missed      core.Time     // see estimate.Missed
	unsold      time.Duration // see CDR.Unsold
	last        *Orphan       // data for notifying the legs, stored in the tombstone
}

// finish settles a call with the customer and the carrier, writes its CDR if one is required, and removes the call. It
// returns the CDR's sequence number, or 0 if there is none, and the fee.
func (s *State) finish(tx *core.Tx, c *Call, e ending) (cdr uint64, fee billing.Amount) {
	if k := c.Control; k != nil {
		s.returnToMenu(tx, c, e.reason)
		s.losePartner(tx, k.Peer, c.ID, e.partnerLost)
		s.losePartner(tx, k.Pending, c.ID, e.partnerLost)
		s.reportReferral(tx, c.ID, k, max(cmp.Or(e.status, 503), 400))
		if k.Settled != 0 {
			s.ix.remove(c)
			s.removeCall(tx, c, e, tombstone{CDR: k.Settled, Fee: k.Final.Fee, Final: core.Pack(s.env.Hasher.Codec, k.Final), Estimate: k.Estimate})
			return k.Settled, 0
		}
	}
	r := s.closeBooks(tx, c, e)
	t := tombstone{Fee: r.Fee}
	// A call that involved third-party call control always gets a CDR, because the API client learns the outcome from
	// the CDR.
	required := c.Answered != 0 || c.Control != nil || e.unsold > 0 ||
		s.env.Params.RecordZero && (e.by != core.ByServer || s.env.Params.RecordHangUp)
	if required && !(plant.On(plant.LostCDR) && c.Epoch > 1) {
		s.write(tx, &r)
		t.CDR = r.Seq
	}
	if c.Answered != 0 || e.unsold > 0 {
		t.Final, t.Estimate = core.Pack(s.env.Hasher.Codec, &r), c.estimate(&e)
	}
	s.removeCall(tx, c, e, t)
	s.offerUnspent(tx, c, &r)
	return t.CDR, r.Fee
}

// closeBooks settles an ended call: it turns the reserved money into charges, and removes the call from its routing
// gateway and the indexes. It returns the CDR, already numbered, so no other CDR may be written before it.
func (s *State) closeBooks(tx *core.Tx, c *Call, e ending) CDR {
	r := c.cdr(e)
	r.Seq, r.Index, r.At = s.env.Head.CDRs+1, s.env.Index, s.env.Now
	if len(c.Owners) < 2 || !plant.On(plant.LostReservation) {
		for payer, reserved := range c.payers {
			s.ledger.Release(tx, s.ledger.EditAccount(tx, payer), reserved-e.open.reserved(payer))
		}
	}
	if e.open.Prepaid == nil {
		s.charger.usePackages(tx, c, &r)
	}
	switch {
	case c.Answered != 0 && c.Granted == 0 && e.least > 0:
		s.charger.settleUnreserved(tx, *c, &r)
	case c.Answered != 0:
		s.charger.settle(tx, c, &r)
	case r.Unsold > 0:
		s.charger.settleCarrier(tx, &r)
	}
	if plant.On(plant.MapOrder) {
		for r.Detail = range map[string]bool{"a": true, "b": true, "c": true, "d": true} {
			break
		}
	}
	s.measureEnd(tx, c, &r)
	if len(c.FraudRules) > 0 {
		s.fraud.CountEnded(tx, c.watch(), s.Exposure(&r)-c.Screened, r.Duration)
	}
	s.leave(tx, c)
	s.ix.remove(c)
	s.watchEnd(tx, c, e)
	return r
}

// removeCall replaces a live call with a tombstone, which records for a short time that the call has ended. It also
// decrements the live call counts of the account and of the calling mapping gateway or phone.
func (s *State) removeCall(tx *core.Tx, c *Call, e ending, t tombstone) {
	s.ledger.EditAccount(tx, c.Account).Live--
	s.directory.LeaveIngress(tx, c.MappingGateway, c.Phone)
	t.Branch = s.ledger.TenantOf(c.Account).Branch
	t.Unacknowledged, t.Forwarded, t.Forwards = c.Flags&FlagUnacknowledged != 0, c.Forwarded != core.CallID{}, c.Forwards
	if e.last != nil {
		e.last.keep(s.env.Hasher.Codec, s.live.Edit(c.ID))
	}
	s.ix.carriers.remove(c.Candidates)
	s.live.Remove(c.ID)
	t.At, t.Last = s.releaseTime(c), e.last
	if c.Unsettled != nil {
		t.Deferred = s.env.Now
	}
	s.addTombstone(c.ID, t)
	tx.Emit(core.Event{Kind: core.EventCallEnded, Call: c.ID, Node: c.Owner, Reason: e.reason, Party: e.by})
}

// offerUnspent lets the customer and its resellers spend the funds that a settled call had reserved but did not use.
func (s *State) offerUnspent(tx *core.Tx, c *Call, r *CDR) {
	if covered, _ := c.Cover().Split(r.Relayed()); r.Fee < c.Reserved || covered < c.prepaid() {
		s.ledger.DistributeFunds(tx, c.Account)
	}
	for i := range r.Resellers {
		if h := &r.Resellers[i]; h.Fee < h.Reserved || h.Earned > 0 {
			s.ledger.DistributeFunds(tx, h.Account)
		}
	}
}

// cdr returns the CDR of a call that is ending, without the fee and cost.
func (c *Call) cdr(e ending) CDR {
	k := c.candidate()
	r := CDR{
		Call: c.ID, Mode: c.billingMode(), Account: c.Account, Carrier: k.Carrier, MappingGateway: c.MappingGateway, Phone: c.Phone, RoutingGateway: k.Gateway,
		Source: c.Source, CallerMedia: c.CallerMedia, CalleeMedia: c.CalleeMedia, SIPCallIDA: c.SIPCallID,
		RawCaller: c.RawCaller, RawCallee: c.RawCallee, Caller: c.Caller, Callee: c.Callee, Steering: c.Steering,
		SentCaller: k.Caller, SentCallee: k.Callee, ProtocolA: directory.ProtocolOf(c.SourceVia), ProtocolB: directory.ProtocolOf(k.Via),
		Started: c.Started, Ringing: c.Ringing, Answered: c.Answered, Ended: e.at,
		EndedBy: e.by, Reason: e.reason, SIPStatus: e.status, Q850: e.q850, Codec: c.Codec, CallerCodec: c.CallerCodec,
		MediaA: e.mediaA, MediaB: e.mediaB, TaxRate: c.TaxRate, Resellers: c.Resellers,
		RateTable: c.RateTable, RateVersion: c.RateVer, RatePrefix: c.RatePrefix, Area: c.Area, Rate: c.Rate,
		CostPrefix: k.CostPrefix, CostArea: k.CostArea, CostVersion: k.CostVer, CostRate: k.Cost, CostTaxRate: k.CostTax,
		RatePeriod: c.RatePeriod, CostPeriod: k.CostPeriod, Currency: c.Currency, Reserved: c.Reserved, Estimated: e.estimated,
		Attempts: c.Attempts, Owners: c.Owners, Node: e.node, Ported: c.Ported, Detail: e.detail, Stored: cmp.Or(e.stored, c.Stored),
		Identity: c.Identity.ForCDR(), DID: c.DID, Withheld: c.Withheld,
		Skipped: c.Skipped[:min(len(c.Skipped), cdrs.MaxSkips)], Peer: cmp.Or(c.Controlled().Peer, c.Forwarded), Unsold: e.unsold,
		Waivers: e.waivers,
	}
	if len(e.attempts) > 0 {
		r.Attempts = e.attempts
	}
	r.Tried(k.Gateway)
	if c.Answered != 0 {
		r.SIPStatus, r.Recorded = 200, c.Recording.On
		r.Duration, r.Outages = max(r.Ended.Sub(r.Answered), e.least), c.Outages
		r.CostRate = k.Cost.Since(c.Answered.Sub(c.Started))
		payFirstIncrement(&r)
	}
	return r
}

// billingMode returns the mode of the call's CDR.
func (c *Call) billingMode() cdrs.BillingMode {
	switch {
	case c.Answered == 0:
		return cdrs.ModeNone
	case c.Kinds&KindExternal != 0:
		return cdrs.ModeExternal
	case c.Kinds&KindCard != 0:
		return cdrs.ModeCard
	case c.Kinds&(KindBoundNumber|KindCallback) != 0:
		return cdrs.ModeBound
	case c.Phone != "":
		return cdrs.ModePhone
	}
	return cdrs.ModeMapping
}

// endedAlready handles an EndCall for a call that has already ended. It corrects the charge if the command shows that
// the call ended earlier than charged, gives the true end time of a call whose end was estimated, or proves that the caller had
// received the 200 (RULES.md, rule 1).
func (s *State) endedAlready(tx *core.Tx, cmd *core.Command, b *EndCall) Result {
	t := s.ended.Get(b.Call)
	if t == nil || t.Final == nil {
		return s.gone(b.Call)
	}
	final := t.Final.Unpack()
	at := s.env.EventTime(cmd, max(final.Ringing, final.Answered))
	proven := b.Acknowledged && s.AwaitsProof(b.Call) && t.teardown(final).trustsProofIn(b, at)
	if b.How == EndFact {
		s.correctEnd(tx, b, at)
	}
	if proven {
		s.acknowledge(tx, b.Call, at)
	}
	return s.gone(b.Call)
}

func (s *State) notifyEnd(tx *core.Tx, r *CDR) {
	if r.Amends != 0 || r.Mode == cdrs.ModeExternal || r.Aggregate != 0 || r.Reason == core.EndLateAnswer {
		return
	}
	tx.Notify(core.Notice{
		Type: core.NoticeCallEnded, Account: r.Account, Call: r.Call, Caller: r.Caller, Callee: r.Callee, MappingGateway: r.MappingGateway, RoutingGateway: r.RoutingGateway,
		Reason: r.Reason.String(), CDR: s.env.Head.Serials().CDR(r.Seq), Duration: r.Duration, Amount: r.Fee, Currency: r.Currency,
	})
}
