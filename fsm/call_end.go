package fsm

import (
	"fmt"
	"strings"

	"tandem/billing"
	"tandem/chaos/plant"
)

// endCall ends a call. The first EndCall wins. A fact, such as a peer's BYE at a given time, is accepted from any
// current or former owner. A decision of our own needs the call's current epoch (RULES.md, rule 1).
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
		// The real end time is unknown, so the call is charged only up to its last proof of life.
		e.estimated = true
		if !b.Dated {
			e.at = max(s.alive(c), c.Started, c.Ringing, c.Answered)
		}
	}
	if (e.reason == EndCommitTimeout || e.reason == EndUnacknowledged) && b.How == EndDecision {
		// The call counts as unanswered. Either AnswerCall was committed after the owner had timed out, sent 504 to the
		// caller and released the callee, or the caller never acknowledged the answer.
		c = s.calls.edit(c.ID)
		c.Answered = 0
	}
	e.last = c.legacy(b, &e, s.now)
	settled := c.Controlled().Final
	cdr, fee := s.finish(c, e)
	if settled != nil && b.How == EndFact && e.at < settled.Ended { // the BYE arrived before the transfer
		s.amend(b, settled, e.at)
	}
	if e.reason == EndOperator {
		s.orphanIfMoved(b.Call)
	}
	return Result{CDR: cdr, Fee: fee}
}

// ending describes how a call ended.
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

// finish settles a call with the customer and the carrier, writes its CDR if one is required, and removes the call. It
// returns the CDR's sequence number, or 0 if there is none, and the fee.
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
	// A call affected by a call control order always gets a CDR, because the API client learns the outcome from it.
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

// closeBooks converts a call's reservations into charges and removes the call from its routing gateway and from the
// indexes. It returns the call's CDR, which must be the next CDR written.
func (s *State) closeBooks(c *Call, e ending) CDR {
	r := c.cdr(e)
	r.Seq, r.Index, r.At = s.head.CDRs+1, s.index, s.now
	if len(c.Owners) < 2 || !plant.On(plant.LostReservation) {
		for payer, reserved := range c.payers {
			s.release(s.accounts.edit(payer), reserved)
		}
	}
	covered, _ := c.Cover().Split(r.Duration) // zero for an unanswered call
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

// removeCall removes a call from the live counts of its account and its mapping gateway or phone, and replaces the call
// with a tombstone.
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

// offerUnspent lets the payers of a settled call use the part of its reservations that was not spent.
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

// note appends text to the CDR's Detail, to record something that could not be done.
func (r *CDR) note(text string) {
	if r.Detail != "" {
		text = r.Detail + "; " + text
	}
	r.Detail = clip(text)
}

// maxRecordedSkips limits the skipped gateways listed in a CDR, because CDRs are kept for a year.
const maxRecordedSkips = 8

// cdr returns the CDR of a call that is ending, without the fee and cost.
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

// tried fills in the address, Call-ID and post-dial delay from the last attempt at the gateway.
func (r *CDR) tried(gateway string) {
	if t := lastAttempt(r.Attempts, gateway); t != nil {
		r.EgressAddr, r.SIPCallIDB, r.PDD = t.Address, t.CallID, t.PDD
		return
	}
	if r.Ringing != 0 {
		r.PDD = r.Ringing.Sub(r.Started)
	}
}

// endedAlready handles an EndCall for a call that is not live. If it reports a fact with an earlier end time than was
// charged, the charge is corrected (RULES.md, rule 1).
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
