package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"tandem/fsm"
)

// TestFloodHidesNoCaller checks that a caller is blocked even if a flood of other callers evicts its exact counter
// between every two of its attempts.
func TestFloodHidesNoCaller(t *testing.T) {
	const windows = 20
	p := funded(t)
	p.must("param SS_BLACK_LIST_CALLER_MALICIOUS_CALL_LIMIT 5")
	for attempt := 1; attempt <= 5; attempt++ {
		p.state = copyOf(t, p.state)
		p.state.Fraud.LimitCallerWindows(windows)
		for i := range 2 * windows {
			p.run("+1s")
			p.must(fmt.Sprintf("start o%d-%d caller=3300%[1]d%03[2]d", attempt, i))
		}
		if out := p.run(fmt.Sprint("start c", attempt)); strings.Contains(out, "5 attempts") != (attempt == 5) {
			t.Errorf("attempt %d: %s", attempt, out)
		}
	}
	if used(p.state, "caller_window") > windows || used(p.state, "caller_sketch_page") == 0 {
		t.Errorf("the flood has stayed within the windows: %v", p.state.Bounds())
	}
	p.run("+20m")
	if p.must("tick"); used(p.state, "caller_sketch_page") != 0 {
		t.Error("the sketch is kept after two windows")
	}
}

func used(s *fsm.State, bound string) int {
	for _, b := range s.Bounds() {
		if b.Name == bound {
			return b.Used
		}
	}
	return -1
}
