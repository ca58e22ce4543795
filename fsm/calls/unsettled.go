package calls

import (
	"cmp"

	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// noOwner is the owner of an unsettled call. No node serves such a call, or takes it over.
const noOwner core.NodeID = ""

// Unsettled is the end of a call whose settlement has panicked (RULES.md, rule 25). The call keeps its reservation and
// its lines, and the settlement is retried until it succeeds, for example after an upgrade.
type Unsettled struct {
	End  EndCall
	At   core.Time   // when the call ended
	Node core.NodeID // the node that reported the end
}

// Fields implements [core.Encodable].
func (u *Unsettled) Fields(c *wire.Codec) {
	u.End.Fields(c)
	wire.Int(c, &u.At)
	core.WireNode(c, &u.Node)
}

func wireUnsettled(c *wire.Codec, u **Unsettled) { wire.Optional(c, u, core.WireEach) }

// DeferSettlement ends a call for its parties, and leaves the charge and the CDR to [State.SettleDeferred].
func (s *State) DeferSettlement(tx *core.Tx, cmd *core.Command, b *EndCall) Result {
	c := s.live.Get(b.Call)
	if c == nil || c.Unsettled != nil {
		return Result{Code: core.CallEnded}
	}
	if r := b.check(c); r.Code != core.OK {
		return r
	}
	u := &Unsettled{End: *b, At: s.endTime(cmd, c), Node: cmd.Origin.Node}
	u.End.Notified = bothLegs // the carrier does not stay connected until the settlement
	tx.Emit(core.Event{Kind: core.EventCallEnded, Call: c.ID, Node: c.Owner, Reason: b.Reason, Party: b.By})
	c = s.live.Edit(c.ID)
	s.ix.remove(c)
	c.Alive = s.alive(c)
	c.Owner, c.Incarnation, c.Unsettled = noOwner, 0, u
	s.ix.add(c)
	s.losePartner(tx, c.Controlled().Peer, c.ID, u.At)
	s.losePartner(tx, c.Controlled().Pending, c.ID, u.At)
	return Result{}
}

// UnsettledCalls returns the sorted IDs of the calls that have ended but could not be settled.
func (s *State) UnsettledCalls() []core.CallID {
	return s.OwnedCalls(noOwner, 0)
}

// SettlementJob is the name of the scheduled job [State.SettleDeferred].
const SettlementJob = "settlement"

// SettleDeferred tries again to settle the unsettled calls.
func (s *State) SettleDeferred(tx *core.Tx) {
	for _, id := range s.UnsettledCalls() {
		s.env.Attempt(id.Subject(), func() { s.EndCall(tx, &core.Command{}, &EndCall{Call: id}) })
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
			Steering: c.Steering, Withheld: c.Withheld,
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
