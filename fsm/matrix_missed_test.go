package fsm_test

import (
	"fmt"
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
	const waiting = calls.KindTrunk | calls.KindPhone | calls.KindDID | calls.KindRedirect
	accessNumber := callPath{
		name: "access number", kinds: calls.KindTrunk | calls.KindOnNet, setUp: "set access-number {callee} service=cards",
		place: func(x *cell) { x.invite(calls.StartCall{MappingGateway: "acme-in"}) },
	}
	for _, path := range append(callPaths(), accessNumber) {
		if path.kinds&waiting == 0 || !path.kinds.Applies(calls.RulePrice) {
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

// TestLimitsOfAMissedAnswer checks the last CDR of a call whose caller is not known to have received the 200.
func TestLimitsOfAMissedAnswer(t *testing.T) {
	const failover = "down n1 exited node=n2\n"
	id := call("old")
	epoch := func(x *cell) core.Epoch {
		c, _ := x.state.Calls.Call(id)
		return c.Epoch
	}
	byeAgo := func(x *cell, age time.Duration, b calls.EndCall) {
		b.Call, b.Epoch, b.How, b.Reason, b.By = id, epoch(x), calls.EndFact, core.EndNormal, core.ByCallee
		x.apply(core.Command{Body: &b, Age: age})
	}
	transfer := func(x *cell) {
		x.order("ok", &calls.TransferCall{Call: id, To: calls.Dial{Callee: x.callee}})
		c, _ := x.state.Calls.Call(id)
		x.order("ok", &calls.AnswerCall{Call: c.Control.Pending, Epoch: 1})
	}
	hangUp := func(x *cell) { byeAgo(x, 0, calls.EndCall{}) }
	for name, tc := range map[string]struct {
		ringing, answered string // commands before and after the answer
		end               func(*cell)
		want              string // fee, the carrier's time and the number of CDRs
	}{
		"no move":                    {"", "+10s", hangUp, "0.10 10s 1"},
		"long after the move":        {"", failover + "+200s", hangUp, "2.00 3m20s 1"},
		"move before the answer":     {failover + "+1s", "+10s", hangUp, "0.00 10s 1"},
		"the same, without a budget": {"param BILLING_WAIVER_BUDGET 0\n" + failover + "+1s", "+10s", hangUp, "0.10 10s 1"},
		"transfer after the move":    {"", failover + "+10s", transfer, "0.00 10s 1"},
		"transfer before the move": {"", "+10s", func(x *cell) {
			transfer(x)
			x.must(failover + "+5s")
			hangUp(x)
		}, "0.10 10s 1"},
		"restore": {"", "+7s\nbeat node=n1\n+1m", func(x *cell) {
			x.order("ok", &calls.EndCall{Call: id, Epoch: 1, How: calls.EndDecision, Reason: core.EndRestored, By: core.ByServer})
		}, "0.00 7s 1"},
		"repeated BYE": {"", failover + "+25s", func(x *cell) {
			byeAgo(x, 0, calls.EndCall{Idle: 20 * time.Second})
			hangUp(x)
		}, "0.00 5s 1"},
		"old call": {"", "handover 203.0.113.1 to=n2 node=n1\n+200s\nbeat node=n2\ndown n2 exited node=n1\n+10s", hangUp, "2.10 3m30s 1"},
		"vanished callee, without a budget": {"param BILLING_WAIVER_BUDGET 0\n" + failover + "+1s", "+30s", func(x *cell) {
			x.order("ok", &calls.EndCall{Call: id, Epoch: 2, How: calls.EndDecision, Reason: core.EndReaped, By: core.ByCallee, Idle: 25 * time.Second})
		}, "0.30 30s 1"},
		"proof with a later BYE": {"", failover + "+40s", func(x *cell) {
			byeAgo(x, 30*time.Second, calls.EndCall{})
			byeAgo(x, time.Second, calls.EndCall{Acknowledged: true})
		}, "0.10 10s 2"},
		"earlier BYE without proof": {"", failover + "+40s", func(x *cell) {
			hangUp(x)
			byeAgo(x, 37*time.Second, calls.EndCall{})
			byeAgo(x, 37*time.Second, calls.EndCall{})
		}, "0.00 3s 2"},
		"proof after a late BYE": {"", failover + "+10s", func(x *cell) {
			x.order("ok", &calls.EndCall{Call: id, Epoch: 2, How: calls.EndDecision, Reason: core.EndReaped, By: core.ByServer})
			hangUp(x)
			hangUp(x)
			byeAgo(x, 0, calls.EndCall{Acknowledged: true})
		}, "0.10 10s 3"},
	} {
		t.Run(name, func(t *testing.T) {
			x := newCell(t, &callPath{setUp: "node n2 at=203.0.113.2\n" + oldCall + tc.ringing}, "plain", directory.LookupAnswer{})
			x.unchecked = false
			x.order("ok", &calls.AnswerCall{Call: id, Epoch: epoch(x), AwaitsACK: true})
			x.must(tc.answered)
			tc.end(x)
			r := x.cdrs[len(x.cdrs)-1]
			if got := fmt.Sprint(r.Fee, " ", r.CarrierTime(), " ", len(x.cdrs)); got != tc.want {
				t.Errorf("got %s, want %s", got, tc.want)
			}
		})
	}
}
