//go:build !race

package call

import "testing"

// The race detector empties pools at random, so the count is repeatable only without it.
func TestAllocationsPerCall(t *testing.T) {
	const most = 265
	if n := testing.AllocsPerRun(200, answeredCall(t)); n > most {
		t.Errorf("a call costs %v allocations, want at most %d", n, most)
	}
}
