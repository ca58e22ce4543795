package fsm

import (
	"fmt"

	"tandem/chaos/plant"
	"tandem/fsm/route"
)

// gone returns the result for a command about a call that is not live: CallEnded if the call has a tombstone, and
// UnknownCall otherwise.
func (s *State) gone(id CallID) Result {
	if t := s.ended.get(id); t != nil {
		return Result{Code: CallEnded, CDR: t.CDR, Fee: t.Fee}
	}
	return Result{Code: UnknownCall}
}

// present returns a live call if epoch is its current epoch. Otherwise it returns nil and StaleEpoch, CallEnded or
// UnknownCall.
func (s *State) present(id CallID, epoch Epoch) (*Call, Result) {
	c := s.calls.get(id)
	if c == nil {
		return nil, s.gone(id)
	}
	if c.Epoch != epoch && !plant.On(plant.NoEpoch) {
		return nil, refuse(StaleEpoch, fmt.Sprintf("epoch %d, owned by %s since %d", epoch, c.Owner, c.Epoch))
	}
	return c, Result{}
}

// progress records that a candidate is ringing.
func (s *State) progress(cmd *Command, b *Progress) Result {
	c, r := s.hunting(b.Call, b.Epoch, b.Candidate)
	if c == nil {
		return r
	}
	c = s.calls.edit(b.Call)
	at := s.eventTime(cmd, c.Started)
	if c.State != CallRinging || c.Candidate != b.Candidate {
		c.Ringing = at
	}
	s.tryCandidate(c, b.Candidate, b.Attempts)
	if c.State != CallRinging {
		s.notifyCall(NoticeCallRinging, c)
	}
	c.State = CallRinging
	c.Alive = max(c.Alive, at)
	c.dialogs(b.DialogA, b.DialogB, b.Media)
	if b.Attempts != nil {
		c.Attempts = b.Attempts
	}
	return Result{Grant: c.grant(c.Granted)}
}

// dialogs replaces the call's stored dialogs and media state. A nil argument leaves that part unchanged.
func (c *Call) dialogs(a, b, media []byte) {
	for _, part := range []struct {
		now *[]byte
		new []byte
	}{{&c.DialogA, a}, {&c.DialogB, b}, {&c.Media, media}} {
		if part.new != nil {
			*part.now = part.new
		}
	}
}

// updateLegs stores changes to a call's legs. It returns Conflict if the call's owner does not serve the new service
// address, because calls move together with their address.
func (s *State) updateLegs(cmd *Command, b *UpdateLegs) Result {
	c, r := s.present(b.Call, b.Epoch)
	if c == nil {
		return r
	}
	if a := s.addresses.get(b.ServiceAddr); a != nil && (a.Owner != c.Owner || a.Incarnation != c.Incarnation) {
		return refuse(Conflict, a.served())
	}
	c = s.calls.edit(b.Call)
	c.dialogs(b.DialogA, b.DialogB, b.Media)
	if len(c.Invite) == 0 && len(b.Invite) > 0 {
		c.Invite, c.Offer = b.Invite, b.Offer
	}
	if b.ServiceAddr != "" {
		c.ServiceAddr = b.ServiceAddr
	}
	if c.Flags&FlagSilent == 0 {
		c.Alive = max(c.Alive, s.eventTime(cmd, max(c.Started, c.Ringing, c.Answered)))
	}
	return Result{Grant: c.grant(min(c.Granted, longestQuota))}
}

// answerCall marks a call as answered and starts charging for it. Only one candidate can win; any other gets LostRace.
// A cancelled call cannot be answered.
func (s *State) answerCall(cmd *Command, b *AnswerCall) Result {
	c, r := s.present(b.Call, b.Epoch)
	if c == nil {
		return r
	}
	if c.State == CallAnswered {
		if c.Candidate != b.Candidate {
			return Result{Code: LostRace}
		}
		return Result{Grant: c.grant(c.Granted)}
	}
	if int(b.Candidate) >= len(c.Candidates) {
		return invalid("candidate", "%d of %d", b.Candidate, len(c.Candidates))
	}
	c = s.calls.edit(b.Call)
	s.tryCandidate(c, b.Candidate, b.Attempts)
	s.measureAttempt(c, c.candidate(), route.Answered, lastAttempt(b.Attempts, c.gateway()))
	c.State = CallAnswered
	s.notifyCall(NoticeCallAnswered, c)
	c.Answered = s.eventTime(cmd, max(c.Started, c.Ringing))
	c.Alive = max(c.Alive, c.Answered)
	c.dialogs(b.DialogA, b.DialogB, b.Media)
	c.Codec, c.CalleeMedia, c.Attempts = b.Codec, b.PeerMedia, b.Attempts
	if len(c.Rate.Changes) > 0 {
		s.answerAtHours(c)
	}
	s.answerAgents(c)
	s.markLast(c, c.LastGrant && !s.canReclaim(c))
	s.reprice(c)
	r = Result{Grant: c.grant(c.Granted)}
	if c.Control != nil && c.Granted > 0 { // a call that cannot pay its new price ends at once and replaces no party
		s.followAnswer(c.ID, *c.Control, c.Answered)
	}
	return r
}

// answerAtHours makes a call's time-of-day price changes count from its answer, and releases the money that is no
// longer needed. Until the answer, money was reserved at the highest price because the answer time was unknown.
func (s *State) answerAtHours(c *Call) {
	c.Rate = c.Rate.Since(c.Answered.Sub(c.Started))
	needed := c.Cover().Cost(c.Granted)
	if needed >= c.Reserved {
		return
	}
	s.release(s.accounts.edit(c.Account), c.TaxRate.Gross(c.Reserved)-c.TaxRate.Gross(needed))
	s.ix.remove(c)
	c.Reserved, c.LastGrant = needed, c.LastGrant && c.Granted >= c.MaxLength
	s.ix.add(c)
	s.funded(c.Account)
}

// extendCall reserves the next quota of an answered call, or returns NoFunds. A repeated request for the current quota
// gets the same grant again.
func (s *State) extendCall(cmd *Command, b *ExtendCall) Result {
	c, r := s.present(b.Call, b.Epoch)
	if c == nil {
		return r
	}
	switch {
	case c.State != CallAnswered:
		return invalid("call", "not answered yet")
	case b.QuotaSeq != c.QuotaSeq && b.QuotaSeq != c.QuotaSeq+1:
		return invalid("quota", "%d, the call has %d", b.QuotaSeq, c.QuotaSeq)
	}
	c = s.calls.edit(b.Call)
	if c.Flags&FlagSilent == 0 {
		c.Alive = max(c.Alive, s.eventTime(cmd, c.Answered))
	}
	c.dialogs(b.DialogA, b.DialogB, b.Media)
	if b.QuotaSeq == c.QuotaSeq || c.Controlled().Settled != 0 {
		return Result{Grant: c.grant(min(c.Granted, longestQuota))}
	}
	if !s.screenTalk(c) {
		return s.gone(b.Call)
	}
	before := c.Granted
	if !s.reserveQuota(c) {
		return Result{Code: NoFunds, Grant: c.grant(0)}
	}
	c.QuotaSeq = b.QuotaSeq
	return Result{Grant: c.grant(c.Granted - before)}
}

// reserveQuota adds a quota to the grant of an answered call. It reports false if any payer cannot afford another
// quota.
func (s *State) reserveQuota(c *Call) bool {
	a := s.accounts.edit(c.Account)
	now := quota{granted: c.Granted, prepaid: c.prepaid(), reserved: c.Reserved, last: c.LastGrant}
	follow := func() (quota, bool) {
		next, ok := now.follow(c.Rate, s.means(a, c, s.now), c.MaxLength)
		next, short := s.limitByAgents(c, next)
		return next, ok && short == ""
	}
	next, ok := follow()
	if !ok {
		s.reclaimFor(c)
		next, ok = follow()
	}
	if ok {
		var err error
		next, err = s.raise(c, now, next)
		ok = err == nil
	}
	if !ok {
		s.markLast(c, true)
		return false
	}
	c.Granted, c.Reserved = next.granted, next.reserved
	s.reservePrepaid(c, next.prepaid, s.now)
	s.reserveAgents(c)
	s.markLast(c, next.last && !s.canReclaim(c))
	return true
}

// raise replaces the customer's current reservation for a call with the reservation for the next quota.
func (s *State) raise(c *Call, now, next quota) (quota, error) {
	a, from, to := s.accounts.edit(c.Account), c.TaxRate.Gross(now.reserved), c.TaxRate.Gross(next.reserved)
	reserved, err := a.Balance.Extend(from, to)
	if err == nil {
		a.Balance = reserved
		s.ix.sums.of(a.Currency).Reserved += to - from
	}
	return next, err
}
