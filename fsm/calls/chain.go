package calls

import (
	"slices"

	"tandem/fsm/cdrs"
	"tandem/fsm/core"
)

// Chain returns the hash chain of this state's CDRs.
func (s *State) Chain() cdrs.Chain { return cdrs.Chain{Key: s.env.Head.HashKey} }

// write adds a CDR to the hash chain and to the output of Apply. The caller must have set r.Seq to the next sequence
// number.
func (s *State) write(tx *core.Tx, r *CDR) {
	if r.Amends == 0 && r.Answered == 0 && r.Unsold == 0 { // a leg that was never connected costs nothing at any price
		r.CostUnknown = false
	}
	if r.Amends == 0 { // a correction keeps the name of the original CDR
		r.AreaName = s.lists.AreaName(r.Destination())
		if card := s.services.CardOf(r.Account); card != nil {
			r.Card, r.CardBatch = card.ID(), card.Batch
		}
	}
	s.env.Head.CDRs = r.Seq
	s.env.Head.Link = cdrs.Link(&s.env.Hasher, s.env.Head.Link, r)
	if err := s.env.Hasher.Codec.Err(); err != nil {
		panic("fsm: encode CDR: " + err.Error()) // here the panic fails only this command, and not the CDR store
	}
	s.ledger.CountCDR(tx, r.Seq, r.Link)
	s.cdrs = append(s.cdrs, *r)
	s.notifyEnd(tx, r)
}

// CollectCDRs supplies the empty list whose memory the next [State.TakeCDRs] returns.
func (s *State) CollectCDRs(_ *core.Tx, room []CDR) { s.cdrs = append(room, s.cdrs...) }

// ExpectCDRs preallocates room for n more CDRs from the current log entry. CDRs are large, so a growing slice would be
// costly to copy.
func (s *State) ExpectCDRs(_ *core.Tx, n int) { s.cdrs = slices.Grow(s.cdrs, n) }

// TakeCDRs returns the CDRs that were written since the previous invocation of TakeCDRs.
func (s *State) TakeCDRs(_ *core.Tx) (written []CDR) {
	written, s.cdrs = s.cdrs, nil
	return written
}
