package calls

import (
	"iter"
	"slices"

	"tandem/fsm/cdrs"
	"tandem/fsm/core"
)

// The calls of a forwarding are answered one after the other, and the original call comes last. Only the original caller
// can show that the answer has arrived, so the fate of its 200 decides for all these calls (RULES.md, rule 12).
// The calls end in any order, and a proof can be committed after their CDRs. Those CDRs are then amended.

// answerChain yields the given call, and then the forwarded calls through which it was answered. They may have ended.
func (s *State) answerChain(id core.CallID) iter.Seq[core.CallID] {
	return func(yield func(core.CallID) bool) {
		for i := 0; id != (core.CallID{}) && i <= maxChain && yield(id); i++ {
			if c := s.live.Get(id); c != nil {
				id = c.Winner
			} else if t := s.ended.Get(id); t != nil {
				id = t.Winner
			} else {
				return
			}
		}
	}
}

// awaitAcknowledgement marks a call that has just been answered as unacknowledged.
func (s *State) awaitAcknowledgement(c *Call) {
	c.Flags |= FlagUnacknowledged
	s.ix.unacknowledged[c.ID] = struct{}{}
	if c.Takeover.At == 0 { // a move before the forwarding may have cut off the original caller
		c.Takeover = s.original(c).Takeover
	}
}

// hasOutsideCaller reports whether a node's proof for a call concerns a real caller. The caller of a forwarded call is the
// switch itself, which acknowledges every answer.
func (s *State) hasOutsideCaller(id core.CallID) bool {
	if c := s.live.Get(id); c != nil {
		return c.Forwarded == core.CallID{}
	}
	t := s.ended.Get(id)
	return t != nil && !t.Forwarded
}

// acknowledge records that the caller of a call has received the 200. The calls in its answer chain that were waived for
// lack of this proof are charged after all, but not beyond the given time.
func (s *State) acknowledge(tx *core.Tx, id core.CallID, until core.Time) {
	for id := range s.answerChain(id) {
		if c := s.live.Get(id); c != nil && c.Flags&FlagUnacknowledged != 0 {
			s.live.Edit(id).Flags &^= FlagUnacknowledged
			delete(s.ix.unacknowledged, id)
			if k := c.Controlled(); k.Estimate.Missed != 0 {
				r := s.charger.revokeWaiver(tx, k.Final, k.Estimate, until, k.Final.At)
				s.control(tx, id, func(k *Control) { k.Final, k.Estimate = r, estimate{} })
			}
		} else if t := s.ended.Get(id); t != nil && t.Estimate.Missed != 0 {
			r := s.charger.revokeWaiver(tx, t.Final.Unpack(), t.Estimate, until, t.At)
			s.replaceFinal(id, r).Estimate.Missed = 0
		}
	}
}

// revokeWaiver amends the CDR of a call that was waived because its caller seemed to have missed the 200. The call was
// settled at the given time.
func (s *charger) revokeWaiver(tx *core.Tx, was *CDR, e estimate, until, settled core.Time) *CDR {
	r := *was
	r.Ended, r.Estimated, r.Waivers = max(min(until, e.Missed), r.Answered), r.Reason == core.EndReaped, nil
	if r.Duration = r.Ended.Sub(r.Answered); r.Rate.Cost(r.Duration) < r.Rate.Cost(shortestConnection) {
		r.Duration = shortestConnection // a caller that has accepted the answer pays for the first increment
	}
	r.Unsold = max(was.CarrierTime()-r.Duration, 0)
	return s.amend(tx, was, r, e, settled)
}

// withdrawAnswer waives the calls in an answer chain, because a commit has timed out and the caller got 504 instead of the 200.
func (s *State) withdrawAnswer(tx *core.Tx, id core.CallID) {
	for id := range s.answerChain(id) {
		if s.live.Get(id) != nil {
			s.live.Edit(id).Flags |= FlagWithdrawn
		} else if t := s.ended.Get(id); t != nil && t.Final != nil {
			if was := t.Final.Unpack(); was.Duration > 0 {
				r := *was
				r.Ended, r.Duration, r.Unsold, r.Estimated = r.Answered, 0, was.CarrierTime(), false
				if was.Fee > 0 {
					r.Waivers = append(slices.Clip(r.Waivers), cdrs.Waiver{Reason: cdrs.WaivedOutage, Amount: was.Fee})
				}
				s.replaceFinal(id, s.charger.amend(tx, was, r, estimate{}, t.At))
			}
		}
	}
}
