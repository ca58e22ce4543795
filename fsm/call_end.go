package fsm

import (
	"fmt"
	"strings"

	"tandem/billing"
	"tandem/chaos/plant"
)

// endCall ends a call. The first EndCall wins. A fact, a peer's BYE at a time,
// is taken from any owner there was; a decision needs the present epoch (RULES.md, rule 1).
func (s *State) endCall(cmd *Command, b *EndCall) Result {
	c := s.calls.get(b.Call)
	if c == nil {
		return s.endedAlready(cmd, b)
	}
	switch {
	case b.How < EndFact || b.How > EndVoid:
		return invalid("how", "%d", b.How)
	case (b.Epoch > c.Epoch || b.How != EndFact && b.Epoch != c.Epoch) && !plant.On(plant.NoEpoch):
		return refuse(StaleEpoch, fmt.Sprintf("epoch %d, owned by %s since %d", b.Epoch, c.Owner, c.Epoch))
	case b.How == EndVoid && c.Answered != 0:
		return Result{Code: LostRace}
	}
	e := ending{
		reason: b.Reason, by: b.By, status: b.SIPStatus, q850: b.Q850, attempts: b.Attempts,
		mediaA: b.MediaA, mediaB: b.MediaB, node: cmd.Origin.Node, detail: b.Detail,
		at: s.eventTime(cmd, max(c.Started, c.Ringing, c.Answered)),
	}
	if b.How == EndVoid {
		e.reason, e.by = EndVoided, ByServer
	}
	if (e.reason == EndReaped || e.reason == EndRestored) && b.How == EndDecision {
		// Nobody knows when it ended: it was alive then, and is charged no further.
		e.estimated = true
		if !b.Dated {
			e.at = max(s.alive(c), c.Started, c.Ringing, c.Answered)
		}
	}
	if (e.reason == EndCommitTimeout || e.reason == EndUnacknowledged) && b.How == EndDecision {
		// AnswerCall came after its owner had given it up, sent the caller 504 and released the
		// callee: for both of them the call was never answered. Nor was it for a caller who never
		// heard of it.
		c = s.calls.edit(c.ID)
		c.Answered = 0
	}
	e.last = c.legacy(b, &e, s.now)
	settled := c.Controlled().Final
	cdr, fee := s.finish(c, e)
	if settled != nil && b.How == EndFact && e.at < settled.Ended { // the BYE came before the transfer
		s.amend(b, settled, e.at)
	}
	if e.reason == EndOperator {
		s.orphanIfMoved(b.Call)
	}
	return Result{CDR: cdr, Fee: fee}
}

// ending is how a call ends.
type ending struct {
	at        Time
	reason    EndReason
	by        Party
	status    uint16
	q850      uint8
	attempts  []Attempt
	mediaA    MediaStats
	mediaB    MediaStats
	node      NodeID
	detail    string
	estimated bool
	last      *Orphan // for the tombstone
}

// finish settles a call on both sides, writes its CDR and removes it.
func (s *State) finish(c *Call, e ending) (cdr uint64, fee billing.Amount) {
	if k := c.Control; k != nil {
		s.desert(k.Peer, c.ID, e.at)
		s.desert(k.Pending, c.ID, e.at)
		if k.Settled != 0 {
			s.ix.remove(c)
			s.removeCall(c, e, tombstone{CDR: k.Settled, Fee: k.Final.Fee, Final: pack(s.hasher.codec, k.Final)})
			return k.Settled, 0
		}
	}
	r := s.closeBooks(c, e)
	t := tombstone{Fee: r.Fee}
	// Whoever has given an order learns its outcome from the CDR, so there always is one.
	if c.Answered != 0 || c.Control != nil || e.reason == EndUnacknowledged || s.set.RecordZero && (e.by != ByServer || s.set.RecordHangUp) {
		s.write(&r)
		t.CDR = r.Seq
	}
	if c.Answered != 0 {
		t.Final = pack(s.hasher.codec, &r)
	}
	s.removeCall(c, e, t)
	s.offerUnspent(c, &r)
	return t.CDR, r.Fee
}

// closeBooks turns the reservations of a call into charges, takes it off its gateway and out of
// the indexes, and returns the CDR that is to be written next.
func (s *State) closeBooks(c *Call, e ending) CDR {
	r := c.cdr(e)
	r.Seq, r.Index, r.At = s.head.CDRs+1, s.index, s.now
	if len(c.Owners) < 2 || !plant.On(plant.LostReservation) {
		for payer, reserved := range c.payers {
			s.release(s.accounts.edit(payer), reserved)
		}
	}
	covered, _ := c.Cover().Split(r.Duration) // nothing of a call that was not answered
	s.settlePrepaid(c, covered, &r)
	if c.Answered != 0 {
		s.settle(c, &r)
	}
	s.measureEnd(c, &r)
	s.screenEnd(c, &r)
	s.leave(c)
	s.ix.remove(c)
	s.watchEnd(c, e)
	return r
}

// removeCall takes a call off its account and ingress, and leaves a tombstone in its place.
func (s *State) removeCall(c *Call, e ending, t tombstone) {
	s.accounts.edit(c.Account).Live--
	if in := s.mappings.edit(c.Ingress); in != nil && in.Live > 0 {
		in.Live--
	}
	if p := s.phoneNamed(c.Ingress); p != nil && p.LiveOut > 0 {
		p.LiveOut--
	}
	if e.last != nil {
		e.last.keep(s.hasher.codec, s.calls.edit(c.ID))
	}
	s.calls.remove(c.ID)
	t.At, t.Last = s.now, e.last
	s.addTombstone(c.ID, t)
	s.event(Event{Kind: EventCallEnded, Call: c.ID, Node: c.Owner, Reason: e.reason, Party: e.by})
}

// offerUnspent lets the payers of a settled call use what it had reserved and did not need.
func (s *State) offerUnspent(c *Call, r *CDR) {
	if covered, _ := c.Cover().Split(r.Duration); r.Fee < c.Reserved || covered < c.prepaid() {
		s.replenished(c.Account)
	}
	for i := range r.Agents {
		if h := &r.Agents[i]; h.Fee < h.Reserved || h.Earned > 0 {
			s.replenished(h.Account)
		}
	}
}

// note adds to the detail of a CDR what could not be done.
func (r *CDR) note(text string) {
	if r.Detail != "" {
		text = r.Detail + "; " + text
	}
	r.Detail = clip(text)
}

// maxRecordedSkips bounds the skipped gateways that a CDR names: it is kept for a year.
const maxRecordedSkips = 8

// cdr returns the record of a call that ends, without money.
func (c *Call) cdr(e ending) CDR {
	k := c.candidate()
	r := CDR{
		Call: c.ID, Mode: ModeNone, Account: c.Account, Vendor: k.Vendor, Ingress: c.Ingress, Egress: k.Gateway,
		Source: c.Source, CallerMedia: c.CallerMedia, CalleeMedia: c.CalleeMedia, SIPCallIDA: c.SIPCallID,
		RawCaller: c.RawCaller, RawCallee: c.RawCallee, Caller: c.Caller, Callee: c.Callee,
		SentCaller: k.Caller, SentCallee: k.Callee,
		Started: c.Started, Ringing: c.Ringing, Answered: c.Answered, Ended: e.at,
		EndedBy: e.by, Reason: e.reason, SIPStatus: e.status, Q850: e.q850, Codec: c.Codec,
		MediaA: e.mediaA, MediaB: e.mediaB, TaxRate: c.TaxRate, Agents: c.Agents,
		RateTable: c.RateTable, RateVersion: c.RateVer, RatePrefix: c.RatePrefix, Area: c.Area, Rate: c.Rate,
		CostPrefix: k.CostPrefix, CostVersion: k.CostVer, CostRate: k.Cost,
		RatePeriod: c.RatePeriod, CostPeriod: k.CostPeriod, Currency: c.Currency, Reserved: c.Reserved, Estimated: e.estimated,
		Attempts: c.Attempts, Owners: c.Owners, Node: e.node, Ported: c.Ported, Detail: e.detail,
		Skipped: c.Skipped[:min(len(c.Skipped), maxRecordedSkips)], Peer: c.Controlled().Peer,
	}
	if len(e.attempts) > 0 {
		r.Attempts = e.attempts
	}
	r.tried(k.Gateway)
	if c.Answered != 0 {
		r.Mode, r.SIPStatus = ModeMapping, 200
		if strings.HasPrefix(c.Ingress, phonePrefix) {
			r.Mode = ModePhone
		}
		r.Duration = max(r.Ended.Sub(r.Answered), 0)
		r.CostRate = k.Cost.Since(c.Answered.Sub(c.Started))
	}
	return r
}

// tried takes from the last attempt at a gateway what was sent there.
func (r *CDR) tried(gateway string) {
	if t := lastAttempt(r.Attempts, gateway); t != nil {
		r.EgressAddr, r.SIPCallIDB, r.PDD = t.Address, t.CallID, t.PDD
		return
	}
	if r.Ringing != 0 {
		r.PDD = r.Ringing.Sub(r.Started)
	}
}

// endedAlready answers an EndCall for a call that is not live. A fact with an
// earlier end than the one that was charged corrects the charge (RULES.md, rule 1).
func (s *State) endedAlready(cmd *Command, b *EndCall) Result {
	t := s.ended.get(b.Call)
	if t != nil && b.How == EndFact && t.Final != nil {
		final := t.Final.unpack()
		if at := s.eventTime(cmd, max(final.Ringing, final.Answered)); at < final.Ended {
			s.amend(b, final, at)
		}
	}
	return s.gone(b.Call)
}
