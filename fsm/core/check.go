package core

import (
	"errors"
	"fmt"
)

// ErrInvariant reports that the ledger or the counters of a state are inconsistent.
var ErrInvariant = errors.New("broken invariant")

// InvariantError returns an error that wraps [ErrInvariant] with the given description, or nil if the description is
// empty.
func InvariantError(description string) error {
	if description == "" {
		return nil
	}
	return fmt.Errorf("%s: %w", description, ErrInvariant)
}

// MinNonEmpty returns the string that sorts first, or b if a is empty. A loop over a map can use it to get a result
// that does not depend on the iteration order.
func MinNonEmpty(a, b string) string {
	if a == "" || b < a {
		return b
	}
	return a
}

// ErrChain reports a broken hash chain: CDRs or audit trail entries were altered or removed after the cluster wrote
// them.
var ErrChain = errors.New("the hash chain is broken, so stored data was altered or removed")

// Bound is a capacity limit of the state, together with its current usage.
type Bound struct {
	Name       string // name of the limit in metrics, such as "rate_row"
	Used, Most int    // current usage and limit
}
