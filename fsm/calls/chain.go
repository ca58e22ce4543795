package calls

import (
	"fmt"
	"slices"

	"tandem/fsm/core"
	"tandem/fsm/table"
)

// Chain computes the hash chain over a cluster's CDRs. A CDR's link is a keyed hash of the CDR with its Link field set
// to the previous CDR's link, so one link verifies all earlier CDRs.
type Chain struct{ key [16]byte }

// Link returns the link of the CDR r, given the link of the previous CDR. For the very first CDR, before is the zero
// Hash. The value of r.Link is ignored.
func (c Chain) Link(before core.Hash, r CDR) core.Hash {
	h := table.NewHasher(c.key)
	return link(&h, before, &r)
}

// Verify checks consecutive CDRs, given the link of the CDR before the first. The error wraps [core.ErrChain] and names
// the first CDR that is wrong or missing.
func (c Chain) Verify(before core.Hash, rows []CDR) error {
	h := table.NewHasher(c.key)
	for i := range rows {
		r := rows[i]
		if i > 0 && r.Seq != rows[i-1].Seq+1 {
			return fmt.Errorf("record %d behind %d: %w", r.Seq, rows[i-1].Seq, core.ErrChain)
		}
		if link(&h, before, &r) != rows[i].Link {
			return fmt.Errorf("record %d: %w", r.Seq, core.ErrChain)
		}
		before = rows[i].Link
	}
	return nil
}

// Chain returns the hash chain of this state's CDRs.
func (s *State) Chain() Chain { return Chain{s.env.Head.HashKey} }

// link computes the link of a CDR, stores it in r.Link and returns it.
func link(h *table.Hasher, before core.Hash, r *CDR) core.Hash {
	r.Link = before
	r.Fields(h.Begin(byte(core.RecordDay)))
	r.Link = h.Sum().Hash()
	return r.Link
}

// write adds a CDR to the hash chain and to the output of Apply. The caller must have set r.Seq to the next sequence
// number.
func (s *State) write(tx *core.Tx, r *CDR) {
	s.env.Head.CDRs = r.Seq
	s.env.Head.Link = link(&s.env.Hasher, s.env.Head.Link, r)
	s.ledger.CountCDR(tx, r.Seq, r.Link)
	s.cdrs = append(s.cdrs, *r)
	s.notifyEnd(tx, r)
}

// ExpectCDRs preallocates room for n more CDRs from the current log entry. CDRs are large, so a growing slice would be
// costly to copy.
func (s *State) ExpectCDRs(_ *core.Tx, n int) { s.cdrs = slices.Grow(s.cdrs, n) }

// TakeCDRs returns the CDRs that were written since the previous invocation of TakeCDRs.
func (s *State) TakeCDRs(_ *core.Tx) (written []CDR) {
	written, s.cdrs = s.cdrs, nil
	return written
}
