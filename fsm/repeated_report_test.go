package fsm_test

import (
	"testing"

	"tandem/fsm/directory"
)

// A node may commit a report many times and for a long time. The copies differ slightly in their dates, and must have no effect
// on the call or on a later call with the same ID (RULES.md, rule 4).
func TestRepeatedReports(t *testing.T) {
	const (
		start  = "start a phone=" + matrixCaller + " caller=" + matrixCaller + " callee=4930123456 service=203.0.113.1"
		talk   = start + ", answer a, ack a, +10s"
		waived = start + ", answer a, fail, +10s"
		minute = "+35s, tick, +35s, tick"
	)
	for name, tc := range map[string]struct{ before, copies string }{
		"BYE":                               {talk + ", hangup a", "+1s, hangup a 1001ms, hangup a 1099ms"},
		"skipped BYE during a later call":   {talk, "skipped hangup a 70s"},
		"BYE of a waived call":              {waived + ", bye a", "+1s, bye a 1001ms"},
		"late answer while a phone is away": {talk + ", bye a, late-200 a", minute + ", late-200 a 70s, " + minute + ", late-200 a 140s"},
		"BYE during a later call":           {talk, "hangup a 70s"},
		"CANCEL during a later call":        {start, "cancel a 70s"},
		"BYE after a later call":            {talk + ", bye a", "hangup a 70s"},
		"late answer during a later call":   {talk, "late-200 a 70s"},
		"late answer after a later call":    {start + ", cancel a", "late-200 a 70s"},
		"proof after a later call":          {waived + ", operator a", "hangup a 70s, former-proof a 70s"},
	} {
		t.Run(name, func(t *testing.T) {
			x := newCell(t, &callPath{device: "phone " + matrixCaller, setUp: "node n2 at=203.0.113.2"}, "plain", directory.LookupAnswer{})
			x.unchecked = false
			x.playAnswers(tc.before)
			written, live := len(x.cdrs), x.state.Ledger.FindAccount(x.payer).Live
			if written == 0 && live == 0 {
				t.Fatal("no call has started")
			}
			x.playAnswers(tc.copies)
			if len(x.cdrs) != written || x.state.Ledger.FindAccount(x.payer).Live != live || len(x.state.Calls.UnsettledCalls()) > 0 {
				t.Errorf("the copies have ended the call, or have written CDRs: %+v", x.cdrs[written:])
			}
		})
	}
}

// An earlier BYE must not charge the time that a waived call's party had already been silent.
func TestEarlierByeKeepsTheSilenceFree(t *testing.T) {
	x := forwardingCell(t, "in-order", false)
	x.playAnswers("dial new old, answer new, answer old, fail, +100s, idle-bye old, idle-bye old 2s, former-proof old 50s")
	if r := x.latestCDR("old"); r.Duration.String() != "10s" {
		t.Errorf("the call is charged for %v, want 10s", r.Duration)
	}
}
