package calls

import (
	"fmt"
	"slices"

	"tandem/fsm/core"
	"tandem/fsm/table"
)

// Chain computes the hash chain over a cluster's CDRs. Each CDR has a link, which is a keyed hash of the CDR's fields
// and the previous CDR's link. One link therefore verifies all earlier CDRs.
type Chain struct{ key [16]byte }

// Link computes the hash chain link of the CDR r. The first argument is the link of the previous CDR, or the zero Hash
// if r is the very first CDR. The value of r.Link is ignored.
func (c Chain) Link(before core.Hash, r CDR) core.Hash {
	h := table.NewHasher(c.key)
	return link(&h, before, &r)
}

// Verify checks the hash chain of consecutive CDRs. The first argument is the chain hash of the CDR just before them.
// The error wraps [core.ErrChain] and names the first CDR that is wrong or missing.
func (c Chain) Verify(before core.Hash, rows []CDR) error {
	h := table.NewHasher(c.key)
	for i := range rows {
		r := rows[i]
		if i > 0 && r.Seq != rows[i-1].Seq+1 {
			return fmt.Errorf("CDR %d is not the next CDR after CDR %d: %w", r.Seq, rows[i-1].Seq, core.ErrChain)
		}
		if r.Mode == ModePurged && r.Call != c.Placeholder(&r).Call || r.Mode != ModePurged && link(&h, before, &r) != rows[i].Link {
			return fmt.Errorf("record %d: %w", r.Seq, core.ErrChain)
		}
		before = rows[i].Link
	}
	return nil
}

// Placeholder returns the stub that replaces the CDR r when r is purged. The stub keeps the CDR's sequence number,
// times and hash chain value, so the sequence has no gap and the next CDR can still be verified. The stub's own chain
// value cannot be verified without the erased fields. The stub therefore stores a keyed hash of itself in its Call
// field, which [Chain.Verify] checks instead.
func (c Chain) Placeholder(r *CDR) CDR {
	out := CDR{Seq: r.Seq, Mode: ModePurged, Ended: r.Ended, At: r.At, Link: r.Link}
	h := table.NewHasher(c.key)
	out.Fields(h.Begin(byte(core.RecordDay)))
	out.Call = core.CallID(h.Sum().Hash())
	return out
}

// Chain returns the hash chain of this state's CDRs.
func (s *State) Chain() Chain { return Chain{s.env.Head.HashKey} }

// link computes a CDR's hash in the hash chain, from its fields and the previous hash. It sets and returns r.Link.
func link(h *table.Hasher, before core.Hash, r *CDR) core.Hash {
	r.Link = before
	r.Fields(h.Begin(byte(core.RecordDay)))
	r.Link = h.Sum().Hash()
	return r.Link
}

// write adds a CDR to the hash chain and to the output of Apply. The caller must have set r.Seq to the next sequence
// number.
func (s *State) write(tx *core.Tx, r *CDR) {
	if r.Amends == 0 { // a correction keeps the name of the original CDR
		r.AreaName = s.lists.AreaName(r.Callee)
	}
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
