package api

import (
	"fmt"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/fraud"
)

// An attack that a fraud rule has stopped still appears in a dry run of that rule, and of a more lenient rule.
func TestDryRunSeesWhatWasStopped(t *testing.T) {
	w := newWorld(t)
	w.business()
	rule := fraud.FraudRule{ID: "strict", Prefixes: []string{"86"}}
	rule.Limits.Parallel = 3
	w.must(&fsm.Put{Record: new(rule)})
	rule.ID, rule.Disabled, rule.Limits.Parallel = "lax", true, 8
	w.must(&fsm.Put{Record: &rule})
	source, _ := core.ParseAddr("192.0.2.10:5060")
	for i := range 10 {
		w.wait(time.Second)
		w.tryOwned(&calls.StartCall{Call: core.CallID{1, byte(i)}, Source: source, Caller: "44200", Callee: fmt.Sprint(8613800 + i)})
	}
	for id, refused := range map[string]int{"strict": 7, "lax": 2} {
		run, err := w.admin.DryRunFraudRule(t.Context(), id)
		if err != nil || len(run.Findings) != 1 || run.Findings[0].Refused != refused {
			t.Errorf("%s: %+v, %v; want %d calls refused", id, run, err, refused)
		}
	}
}
