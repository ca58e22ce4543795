package fsm

import (
	"crypto/sha256"
	"fmt"
)

// Hash returns the SHA-256 hash of a change. It covers the hash of the previous change, so a hash stored outside the
// cluster can verify the whole audit trail up to that point.
func (a *Audited) Hash() [32]byte { return sha256.Sum256(encode(nil, a)) }

// VerifyTrail verifies the hash chain of consecutive changes, given newest first. The error wraps [ErrChain] and names
// the change that was altered or removed.
func VerifyTrail(changes []Audited) error {
	for i := 1; i < len(changes); i++ {
		newer, older := &changes[i-1], &changes[i]
		if newer.Previous != older.Hash() {
			return fmt.Errorf("change %d: %w", newer.Seq-1, ErrChain)
		}
	}
	return nil
}
