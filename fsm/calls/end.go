package calls

import (
	"cmp"
	"fmt"
	"time"

	"tandem/billing/talk"
	"tandem/chaos/plant"
	"tandem/cluster/wire"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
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
	// Seen lists what the node has observed of the parties. It is empty if the call has neither moved nor lost a party.
	Seen []Observation
	// Idle replaces Seen at feature level 1. It is how long the party By had been silent when the call ended, if the node
	// concludes that the party may have left at the start of that silence.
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
	wire.AddSlice(&x, 10, &b.Seen, maxObservations, core.WireEach[Observation])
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
	case *Report, *AcknowledgeAnswer:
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
	if c == nil || c.Unsettled != nil {
		return s.endAgain(tx, cmd, b)
	}
	if r := b.check(c); r.Code != core.OK {
		if b.How == EndVoid && s.judges() { // the node may have rejected a call that the next owner has dialled
			s.observe(tx, b.Call, b.observations(s.env.EventTime(cmd, 0), false)...)
		}
		return r
	}
	at := s.endTime(cmd, c)
	if !s.judges() {
		return s.endLevel1(tx, c, b, cmd.Origin.Node, at)
	}
	c = s.live.Edit(c.ID)
	return s.end(tx, c, b, cmd.Origin.Node, s.release(c, b, at, s.env.Now))
}

// judges reports whether charges are decided by package talk.
func (s *domains) judges() bool { return s.env.Since(core.LevelEvidence) }

// endAgain handles an EndCall for a call that has already ended. The command only adds to the call's evidence.
func (s *State) endAgain(tx *core.Tx, cmd *core.Command, b *EndCall) Result {
	if !s.judges() {
		return s.endAgainLevel1(tx, cmd, b)
	}
	s.observe(tx, b.Call, b.observations(s.env.EventTime(cmd, 0), false)...)
	if s.live.Get(b.Call) != nil {
		return s.settleNow(tx, b.Call)
	}
	return s.gone(b.Call)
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

// end settles a call that has been released with the record d, and removes it.
func (s *State) end(tx *core.Tx, c *Call, b *EndCall, node core.NodeID, d *ended) Result {
	e := b.ending(node, core.Time(d.Evidence.Release.Stop))
	s.blameFraud(c, &e)
	if c.Unsettled == nil { // the legs of an unsettled call were released long ago
		e.last = c.legacy(b, &e, s.env.Now)
	}
	t := tombstone{Left: e.last != nil && c.mayEndUnnoticed(b), CDR: c.Controlled().Settled}
	if t.CDR != 0 { // a transfer has written the CDR, and only the caller's leg was left
		e.partnerLost = core.Time(talk.Judge(&d.Evidence, &d.Terms, talk.Prices{}).Left)
		s.leavePartners(tx, c, &e)
		s.endCallersLeg(tx, c.ID, b, e.at)
		s.ix.remove(c)
		s.removeCall(tx, c, e, s.entomb(t, s.recordOf(c.ID)))
		return Result{CDR: t.CDR}
	}
	if c.Answered == 0 && s.findAnswer(tx, c, b.Attempts) {
		d.unconnected(c)
	}
	r := s.judgeFirst(tx, c, d, &e)
	if d.Evidence.Answered == 0 && !r.Estimated {
		e.open = s.leaveOpen(c, b)
	}
	s.leavePartners(tx, c, &e)
	s.closeBooks(tx, c, e, r)
	t.Fee, t.CDR = r.Fee, s.writeIfRequired(tx, c, e.by, r.Unsold > 0, r)
	if d.CDR = r; d.Evidence.Answered != 0 || len(c.Forwards) > 0 {
		t = s.entomb(t, d)
	}
	s.removeCall(tx, c, e, t)
	s.offerUnspent(tx, c, r)
	s.judgeChain(tx, b.Call, d)
	s.freeCDR, d.CDR = r, nil // the output and the tombstone have copies
	return Result{CDR: t.CDR, Fee: r.Fee}
}

// ending describes how a call ended.
type ending struct {
	at             core.Time // when charging stops
	partnerLost    core.Time // see [talk.Verdict].Left
	covered        bool      // the waiver budgets have already granted the waiver
	firstIncrement bool      // the payers owe the first increment, even if nothing is reserved
	open           openLeg   // the cover for the last leg, if that leg is still open
	reason         core.EndReason
	by             core.Party
	status         uint16
	q850           uint8
	attempts       []Attempt
	mediaA         MediaStats
	mediaB         MediaStats
	node           core.NodeID
	detail         string
	stored         headers.Values
	last           *Orphan // data for notifying the legs, stored in the tombstone

	decisionLevel1
}

// ending describes the end that a node has reported for the given time.
func (b *EndCall) ending(node core.NodeID, at core.Time) ending {
	e := ending{
		reason: b.Reason, by: b.By, status: b.SIPStatus, q850: b.Q850, attempts: b.Attempts,
		mediaA: b.MediaA, mediaB: b.MediaB, node: node, detail: b.Detail, stored: b.Stored, at: at, partnerLost: at,
	}
	if b.How == EndVoid {
		e.reason, e.by = core.EndVoided, core.ByServer
	}
	return e
}

// carrierSide returns the party whose leg we pay for. The supplier of a DID is the caller.
func (c *Call) carrierSide() core.Party {
	if c.DID != "" {
		return core.ByCaller
	}
	return core.ByCallee
}

// findAnswer reports whether a carrier has answered a call whose answer was never committed, for example because its SDP
// was unusable or another forwarding target was faster. It makes that carrier the call's route.
func (s *State) findAnswer(tx *core.Tx, c *Call, attempts []Attempt) bool {
	for i := len(c.Candidates) - 1; i >= 0 && c.carrierSide() == core.ByCallee; i-- {
		if a := cdrs.LastAttempt(attempts, c.Candidates[i].Gateway); a != nil && a.Status/100 == 2 && c.Candidates[i].Carrier != "" {
			s.tryCandidate(tx, c, uint8(i), attempts)
			return true
		}
	}
	return false
}

// leavePartners tells the calls that an ending call is bridged to, or was dialled for.
func (s *State) leavePartners(tx *core.Tx, c *Call, e *ending) {
	if k := c.Control; k != nil {
		s.returnToMenu(tx, c, e.reason)
		s.losePartner(tx, k.Peer, c.ID, e.partnerLost)
		s.losePartner(tx, k.Pending, c.ID, e.partnerLost)
		s.reportReferral(tx, c.ID, k, max(cmp.Or(e.status, 503), 400))
	}
}

// writeIfRequired writes the CDR of a call that has ended, and returns its sequence number, or 0 if the call needs no CDR. A call
// that involved third-party call control always gets a CDR, because the API client learns the outcome from the CDR.
func (s *State) writeIfRequired(tx *core.Tx, c *Call, by core.Party, costs bool, r *CDR) uint64 {
	required := c.Answered != 0 || c.Control != nil || costs || s.env.Params.RecordZero && (by != core.ByServer || s.env.Params.RecordHangUp)
	if !required || plant.On(plant.LostCDR) && c.Epoch > 1 {
		return 0
	}
	s.write(tx, r)
	return r.Seq
}

// closeBooks settles an ended call: it turns the reserved money into charges, and removes the call from its routing
// gateway and the indexes. It numbers the CDR r, so no other CDR may be written before it.
func (s *State) closeBooks(tx *core.Tx, c *Call, e ending, r *CDR) {
	r.Seq, r.Index, r.At = s.env.Head.CDRs+1, s.env.Index, s.env.Now
	if len(c.Owners) < 2 || !plant.On(plant.LostReservation) {
		for payer, reserved := range c.payers {
			s.ledger.Release(tx, s.ledger.EditAccount(tx, payer), reserved-e.open.reserved(payer))
		}
	}
	if e.open.Prepaid == nil {
		s.charger.usePackages(tx, c, r)
	}
	switch {
	case c.Answered != 0 && c.Granted == 0 && e.firstIncrement:
		s.charger.settleUnreserved(tx, *c, r)
	case c.Answered != 0:
		s.charger.settle(tx, c, r)
	case r.Unsold > 0:
		s.charger.settleCarrier(tx, r)
	}
	if plant.On(plant.MapOrder) {
		for r.Detail = range map[string]bool{"a": true, "b": true, "c": true, "d": true} {
			break
		}
	}
	s.measureEnd(tx, c, r)
	if len(c.FraudRules) > 0 {
		s.fraud.CountEnded(tx, c.watch(), s.Exposure(r)-c.Screened, r.Duration)
	}
	s.leave(tx, c)
	s.ix.remove(c)
	s.watchEnd(tx, c, e)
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
