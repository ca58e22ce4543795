package fsm

import (
	"crypto/sha256"
	"fmt"
)

// Hash returns the SHA-256 of a change. It covers the hash of the change before, so one
// that was noted down outside the cluster vouches for all the trail up to there.
func (a *Audited) Hash() [32]byte { return sha256.Sum256(encode(nil, a)) }

// VerifyTrail checks changes that follow each other, newest first. The error wraps
// [ErrChain] and names the change that was altered or removed.
func VerifyTrail(changes []Audited) error {
	for i := 1; i < len(changes); i++ {
		newer, older := &changes[i-1], &changes[i]
		if newer.Previous != older.Hash() {
			return fmt.Errorf("change %d: %w", newer.Seq-1, ErrChain)
		}
	}
	return nil
}
