package calls

import (
	"cmp"
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// noOwner is the owner of an unsettled call. No node serves such a call, or takes it over.
const noOwner core.NodeID = ""

// Unsettled is the end of a call whose settlement has panicked (RULES.md, rule 25). The call keeps its reservation and
// its lines, and the settlement is retried until it succeeds, for example after an upgrade.
type Unsettled struct {
	End      EndCall
	At       core.Time   // when the call ended
	Released core.Time   // when the end was committed, and the legs were released
	Node     core.NodeID // the node that reported the end

	// At feature level 1, these fields hold the reports that Call.Ended holds from level 2 on.
	Bye     *EndCall      // the earliest fact that was reported after End, or nil
	ByeAt   core.Time     // when that fact happened, but not after Released
	Outcome answerOutcome // answerDoubted or answerWithdrawn if the original call has caused a waiver
	Proof   core.Time     // if not 0, the caller has received the 200, and a revoked waiver is charged up to this time
}

// Fields implements [core.Encodable].
func (u *Unsettled) Fields(c *wire.Codec) {
	u.End.Fields(c)
	wire.Int(c, &u.At)
	wire.Int(c, &u.Released)
	core.WireNode(c, &u.Node)
	wire.Optional(c, &u.Bye, core.WireEach)
	wire.Int(c, &u.ByeAt)
	wire.Enum(c, &u.Outcome, answerWithdrawn)
	wire.Int(c, &u.Proof)
}

func wireUnsettled(c *wire.Codec, u **Unsettled) { wire.Optional(c, u, core.WireEach) }

// DeferSettlement ends a call for its parties, and leaves the charge and the CDR to [State.SettleDeferred].
func (s *State) DeferSettlement(tx *core.Tx, cmd *core.Command, b *EndCall) Result {
	c := s.live.Get(b.Call)
	if c != nil && s.predatesCall(cmd, b.Call) {
		return Result{Code: core.UnknownCall}
	}
	if c == nil || c.Unsettled != nil {
		if c != nil && s.judges() {
			s.observe(tx, b.Call, b.observations(s.env.EventTime(cmd, 0), false)...)
		} else if c != nil {
			s.addLateReport(tx, cmd, b)
		}
		return Result{Code: core.CallEnded}
	}
	if r := b.check(c); r.Code != core.OK {
		return r
	}
	u := &Unsettled{End: *b, At: s.endTime(cmd, c), Released: s.env.Now, Node: cmd.Origin.Node}
	tx.Emit(core.Event{Kind: core.EventCallEnded, Call: c.ID, Node: c.Owner, Reason: b.Reason, Party: b.By})
	c = s.live.Edit(c.ID)
	s.ix.remove(c)
	c.Alive = s.alive(c)
	c.Owner, c.Incarnation, c.Unsettled = noOwner, 0, u
	s.ix.add(c)
	s.losePartner(tx, c.Controlled().Peer, c.ID, u.At)
	s.losePartner(tx, c.Controlled().Pending, c.ID, u.At)
	switch {
	case !s.judges():
		s.applyAnswerOutcome(tx, s.outcomeOfAnswer(c, b), c.ID, u.At)
	case c.Controlled().Settled != 0:
		s.endCallersLeg(tx, c.ID, b, u.At)
	default:
		d := s.release(c, b, u.At, s.env.Now)
		s.keep(c.ID, d)
		s.judgeChain(tx, c.ID, d)
	}
	return Result{}
}

// settleNow settles an unsettled call.
func (s *State) settleNow(tx *core.Tx, id core.CallID) Result {
	if !s.judges() {
		return s.settleNowLevel1(tx, id)
	}
	c := s.live.Edit(id)
	u, d := c.Unsettled, s.recordOf(id)
	c.addOutagesOf(&u.End, u.At)         // a record that was converted from level 1 has not added them
	if c.Ended == nil || d.Transferred { // the release has left no record of its own
		d = s.releaseUnsettled(c)
	}
	return s.end(tx, c, &u.End, u.Node, d)
}

// releaseTime returns when the end of a call that is being settled was committed.
func (s *State) releaseTime(c *Call) core.Time {
	if c.Unsettled != nil {
		return c.Unsettled.Released
	}
	return s.env.Now
}

// UnsettledCalls returns the sorted IDs of the calls that have ended but could not be settled.
func (s *State) UnsettledCalls() []core.CallID {
	return slices.DeleteFunc(s.OwnedCalls(noOwner, 0), func(id core.CallID) bool { return s.live.Get(id).Unsettled == nil })
}

// SettlementJob is the name of the scheduled job [State.SettleDeferred].
const SettlementJob = "settlement"

// SettleDeferred tries again to settle the unsettled calls.
func (s *State) SettleDeferred(tx *core.Tx) {
	for _, id := range s.UnsettledCalls() {
		s.env.Attempt(id.Subject(), func() { s.settleNow(tx, id) })
	}
}

// WriteOff removes an unsettled call without a charge, and releases its reservations and its lines. The CDR has only the
// parties and the times, because any other field may be the cause of the panic.
func (s *State) WriteOff(tx *core.Tx, id core.CallID) Result {
	c := s.live.Get(id)
	e := ending{reason: core.EndInternal, by: core.ByServer}
	t := tombstone{CDR: c.Controlled().Settled}
	if t.CDR == 0 {
		k, u := c.candidate(), c.Unsettled
		r := CDR{
			Seq: s.env.Head.CDRs + 1, Index: s.env.Index, At: s.env.Now, Call: id, Mode: c.billingMode(), Node: u.Node,
			Account: c.Account, Carrier: k.Carrier, MappingGateway: c.MappingGateway, RoutingGateway: k.Gateway, Caller: c.Caller, Callee: c.Callee,
			Steering: c.Steering, Withheld: c.Withheld, Emergency: c.Marked,
			Started: c.Started, Answered: c.Answered, Ended: u.At, Duration: u.At.Sub(cmp.Or(c.Answered, u.At)),
			Currency: c.Currency, EndedBy: e.by, Reason: e.reason, Detail: "the call was written off after an internal error",
		}
		for payer, reserved := range c.payers {
			s.ledger.Release(tx, s.ledger.EditAccount(tx, payer), reserved)
		}
		s.ledger.UseSeconds(tx, r.Ref(), c.Prepaid, 0)
		s.leave(tx, c)
		s.watchEnd(tx, c, e)
		s.write(tx, &r)
		t.CDR = r.Seq
	}
	s.ix.remove(c)
	s.removeCall(tx, c, e, t)
	return Result{CDR: t.CDR}
}
