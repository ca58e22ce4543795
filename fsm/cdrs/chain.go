package cdrs

import (
	"fmt"

	"tandem/fsm/core"
	"tandem/fsm/table"
)

// Chain computes the hash chain over a cluster's CDRs. Each CDR has a link, which is a keyed hash of the CDR's fields
// and the previous CDR's link. One link therefore verifies all earlier CDRs.
type Chain struct{ Key [16]byte }

// Link computes the hash chain link of the CDR r. The first argument is the link of the previous CDR, or the zero Hash
// if r is the very first CDR. The value of r.Link is ignored.
func (c Chain) Link(before core.Hash, r CDR) core.Hash {
	h := table.NewHasher(c.Key)
	return Link(&h, before, &r)
}

// Verify checks the hash chain of consecutive CDRs. The first argument is the chain hash of the CDR just before them.
// The error wraps [core.ErrChain] and names the first CDR that is wrong or missing.
func (c Chain) Verify(before core.Hash, rows []CDR) error {
	h := table.NewHasher(c.Key)
	for i := range rows {
		r := rows[i]
		if i > 0 && r.Seq != rows[i-1].Seq+1 {
			return fmt.Errorf("CDR %d is not the next CDR after CDR %d: %w", r.Seq, rows[i-1].Seq, core.ErrChain)
		}
		if Link(&h, before, &r) != rows[i].Link {
			return fmt.Errorf("record %d: %w", r.Seq, core.ErrChain)
		}
		before = rows[i].Link
	}
	return nil
}

// Link computes a CDR's hash in the hash chain, from its fields and the previous hash. It sets and returns r.Link.
func Link(h *table.Hasher, before core.Hash, r *CDR) core.Hash {
	r.Link = before
	r.Fields(h.Begin(byte(core.RecordDay)))
	r.Link = h.Sum().Hash()
	return r.Link
}
