package fsm_test

import (
	"fmt"
	"testing"

	"tandem/billing"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
)

// TestMatrixOfLateAnswers ends a ringing call on every path to a carrier. Until its leg closes, either the waiver budget
// or the payers' reservations must cover a late answer.
func TestMatrixOfLateAnswers(t *testing.T) {
	const noBudget = "param BILLING_WAIVER_BUDGET 0\n"
	ends := map[string]calls.EndCall{
		"CANCEL":   {How: calls.EndFact, Reason: core.EndCanceled, Attempts: []calls.Attempt{{Gateway: "carrier-out"}}},
		"timeout":  {How: calls.EndDecision, Reason: core.EndNoAnswer, Attempts: []calls.Attempt{{Gateway: "carrier-out", Status: 408}}},
		"operator": {How: calls.EndDecision, Reason: core.EndOperator},
	}
	covers := []struct{ name, setUp, reserved, charged string }{
		{"budget", "", "0.00", "0.00 with 0 packages"},
		{"money", noBudget, "0.01", "0.01 with 0 packages"},
		{"package", noBudget + minutes, "0.00", "0.00 with 1 packages"},
	}
	for _, path := range callPaths() {
		if path.has&toCarrier == 0 || path.kinds&(calls.KindExternal|calls.KindEmergency|calls.KindRedirect) != 0 {
			continue
		}
		prepared := newCell(t, &path, "plain", directory.LookupAnswer{})
		for how, end := range ends {
			for _, cover := range covers {
				t.Run(path.name+"/"+how+"/"+cover.name, func(t *testing.T) {
					x := prepared.restored(t)
					x.do(cover.setUp)
					before := x.reserved()
					end.Call, end.Epoch = x.place()[0].ID, 1
					x.unchecked = false
					x.order("ok", &end)
					if got := (x.reserved() - before).String(); got != cover.reserved || !x.state.Calls.HasOpenLegs(x.payer) {
						t.Fatalf("%s stays reserved, want %s and an open leg", got, cover.reserved)
					}
					rejected, silent, answered := x.restored(t), x.restored(t), x.restored(t)
					rejected.send(&calls.Beat{Closed: []calls.LegID{{Call: end.Call}}})
					silent.must("+32s\ntick")
					answered.order("ok", &calls.EndCall{Call: end.Call, How: calls.EndLeg, Attempts: []calls.Attempt{{Status: 200}}})
					for i, y := range []*cell{rejected, silent, answered} {
						if y.reserved() != before || y.state.Calls.HasOpenLegs(x.payer) {
							t.Errorf("outcome %d has not released the cover", i)
						}
					}
					r := answered.cdrs[len(answered.cdrs)-1]
					if got := fmt.Sprintf("%s with %d packages", r.Fee, len(r.Prepaid)); got != cover.charged || r.Cost == 0 {
						t.Errorf("the late answer is charged %s and costs %s, want %s", got, r.Cost, cover.charged)
					}
				})
			}
		}
	}
}

func (x *cell) reserved() billing.Amount { return x.state.Ledger.FindAccount(x.payer).Balance.Reserved }

// TestOpenLegsCountTowardsSpendingLimits cancels calls of 4.00 each, whose carrier does not respond, under a limit of 10.00.
func TestOpenLegsCountTowardsSpendingLimits(t *testing.T) {
	for _, limit := range []string{
		"set account acme max_spend=10", "set account north max_spend=10", "set {device} monthly_max=10",
		"set fraud-rule r prefixes=49 max_spend=10 action=block",
	} {
		x := newCell(t, &callPath{device: "phone " + matrixCaller}, "plain", directory.LookupAnswer{})
		x.do("param BILLING_WAIVER_BUDGET 0\nprice std 4930:4/60/60\nprice wholesale 4930:4/60/60\n" + limit)
		x.unchecked = false
		for i := range 5 {
			id := call(fmt.Sprint("c", i))
			x.send(&calls.StartCall{Call: id, Phone: matrixCaller, Caller: matrixCaller, Callee: x.callee})
			x.send(&calls.EndCall{Call: id, Epoch: 1, How: calls.EndFact, Reason: core.EndCanceled, Attempts: []calls.Attempt{{}}})
		}
		if got := x.reserved().String(); got != "8.00" {
			t.Errorf("%s: the open legs reserve %s, want 8.00", limit, got)
		}
	}
}
