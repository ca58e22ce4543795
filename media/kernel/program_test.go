package kernel

import "testing"

// Without CAP_PERFMON, the verifier also follows mispredicted branches. Older kernels then find no end of a loop, and
// reject the program.
func TestProgramHasNoLoop(t *testing.T) {
	passed := map[string]bool{}
	for _, ins := range (program{}).assemble() {
		passed[ins.Symbol()] = true
		if to := ins.Reference(); to != "" && passed[to] {
			t.Fatalf("the program jumps back to %q", to)
		}
	}
}
