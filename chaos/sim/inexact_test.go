//go:build !simexact

package sim_test

import "testing"

// traced selects the default amount of memory for SIP traces.
const traced = 0

// reseed does nothing in an ordinary build, so the runtime, Raft and memberlist keep their own randomness. A seed then
// determines the faults, but not every packet. See chaos/sim/exact.
func reseed(*testing.T, uint64) {}
