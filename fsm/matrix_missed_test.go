package fsm_test

import (
	"testing"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
)

// TestMatrixOfMissedAnswers moves an answered call on every path on which a caller waits for the 200. However the call
// then ends, its payers are charged if and only if some owner has reported that the caller has received the 200.
func TestMatrixOfMissedAnswers(t *testing.T) {
	const failover, planned = "down n1 exited node=n2", "handover 203.0.113.1 to=n2 node=n1"
	moves := map[string]string{
		"failover": failover, "planned move": planned, "restart": "node n1 at=203.0.113.1",
		"two moves": planned + "\n+1s\ndown n2 exited node=n1",
		"no budget": "param BILLING_WAIVER_BUDGET 0\n" + failover,
	}
	reaped := func(by core.Party) calls.EndCall {
		return calls.EndCall{How: calls.EndDecision, Reason: core.EndReaped, By: by}
	}
	bye := calls.EndCall{How: calls.EndFact, Reason: core.EndNormal, By: core.ByCallee}
	operator := calls.EndCall{How: calls.EndDecision, Reason: core.EndOperator, By: core.ByServer}
	ends := map[string][]calls.EndCall{ // the second command is a former owner's late report
		"callee's BYE": {bye}, "operator": {operator}, "operator and late BYE": {operator, bye},
		"481 of the caller": {reaped(core.ByCaller)}, "481 of the callee": {reaped(core.ByCallee)},
		"silence": {reaped(core.ByServer)}, "silence and late BYE": {reaped(core.ByServer), bye},
	}
	for _, path := range callPaths() {
		if path.kinds&(calls.KindTrunk|calls.KindPhone|calls.KindDID) == 0 || !path.kinds.Applies(calls.RulePrice) {
			continue
		}
		prepared := newCell(t, &path, "plain", directory.LookupAnswer{})
		prepared.must("node n2 at=203.0.113.2")
		id := prepared.place()[0].ID
		prepared.unchecked = false
		prepared.order("ok", &calls.AnswerCall{Call: id, Epoch: 1, AwaitsACK: true})
		prepared.must("+2s")
		prepared.order("ok", &calls.ExtendCall{Call: id, Epoch: 1, QuotaSeq: 1})
		prepared.must("+3s")
		for moved, move := range moves {
			for ended, reports := range ends {
				for _, proof := range []string{"no proof", "proof in a heartbeat", "proof at the end"} {
					t.Run(path.name+"/"+moved+"/"+ended+"/"+proof, func(t *testing.T) {
						x, beat := prepared.restored(t), &calls.Beat{}
						if proof == "proof in a heartbeat" {
							beat.Acknowledged = []core.CallID{id}
						}
						x.send(beat)
						x.must(move + "\n+10s")
						c, _ := x.state.Calls.Call(id)
						for i, end := range reports {
							end.Call, end.Epoch, end.Acknowledged = id, c.Epoch, proof == "proof at the end" && i == len(reports)-1
							x.send(&end)
						}
						r := x.cdrs[len(x.cdrs)-1]
						if want := proof != "no proof"; r.Fee > 0 != want || r.Resellers[0].Fee > 0 != want {
							t.Errorf("the customer pays %s and its reseller %s", r.Fee, r.Resellers[0].Fee)
						}
						if r.CarrierTime() < 5*time.Second {
							t.Errorf("the carrier is paid for %v, although the last heartbeat came after 5s", r.CarrierTime())
						}
						if spent := x.state.Ledger.FindAccount(x.payer).Waived; proof == "no proof" && spent != 0 {
							t.Errorf("our own fault has used %s of the customer's waiver budget", spent)
						}
					})
				}
			}
		}
	}
}

// A transfer settles the original call, which is free if its caller has missed the 200.
func TestTransferAfterAMissedAnswer(t *testing.T) {
	x := newCell(t, &callPath{setUp: "node n2 at=203.0.113.2\n" + oldCall}, "plain", directory.LookupAnswer{})
	x.unchecked = false
	x.order("ok", &calls.AnswerCall{Call: call("old"), Epoch: 1, AwaitsACK: true})
	x.must("down n1 exited node=n2\n+10s")
	x.order("ok", &calls.TransferCall{Call: call("old"), To: calls.Dial{Callee: x.callee}})
	old, _ := x.state.Calls.Call(call("old"))
	x.order("ok", &calls.AnswerCall{Call: old.Control.Pending, Epoch: 1})
	if r := x.cdrs[len(x.cdrs)-1]; r.Reason != core.EndTransferred || r.Fee != 0 || r.CarrierTime() != 10*time.Second {
		t.Errorf("the call ended with %s and the fee %s; the carrier is paid for %v", r.Reason, r.Fee, r.CarrierTime())
	}
}
