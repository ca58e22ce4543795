//go:build simexact

//go:debug randseednop=0

package sim_test

import (
	"math/rand"
	"testing"
	"testing/cryptotest"
	_ "unsafe" // for go:linkname
)

// traced is the smallest possible memory for SIP traces. Without garbage collection, each incarnation of a node would
// leak its trace buffer.
const traced = 1

// reseed makes all randomness in the process depend on the seed. It needs the patched runtime from chaos/sim/exact.
func reseed(t *testing.T, seed uint64) {
	cryptotest.SetGlobalRandom(t, seed)
	rand.Seed(int64(seed)) // raft and memberlist use the global generator
	runtimeReseed(seed)
}

//go:linkname runtimeReseed runtime.simReseed
func runtimeReseed(seed uint64)
