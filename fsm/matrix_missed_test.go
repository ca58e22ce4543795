package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/billing"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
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
				for _, proof := range []string{"no proof", "proof in a heartbeat", "proof at the end", "proof after the move", "proof after the end"} {
					t.Run(path.name+"/"+moved+"/"+ended+"/"+proof, func(t *testing.T) {
						x, beat := prepared.restored(t), &calls.Beat{}
						if proof == "proof in a heartbeat" {
							beat.Acknowledged = []core.CallID{id}
						}
						x.send(beat)
						x.must(move + "\n+10s")
						c, _ := x.state.Calls.Call(id)
						formerOwner := core.Command{Body: &calls.AcknowledgeAnswer{Call: id, Epoch: 1}, Age: 12 * time.Second}
						if proof == "proof after the move" {
							x.apply(formerOwner)
						}
						for i, end := range reports {
							end.Call, end.Epoch, end.Acknowledged = id, c.Epoch, proof == "proof at the end" && i == len(reports)-1
							x.send(&end)
						}
						if proof == "proof after the end" {
							for _, payer := range []string{x.payer, x.cdrs[len(x.cdrs)-1].Resellers[0].Account} {
								x.send(&ledger.TopUp{Account: payer, Amount: -x.state.Ledger.FindAccount(payer).Balance.Available()})
								if left := x.state.Ledger.FindAccount(payer).Balance.Available(); left != 0 {
									t.Fatalf("%s still has %s: %s", payer, left, x.result)
								}
							}
							x.apply(formerOwner)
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
		"proof after a transfer": {"", failover + "+10s", func(x *cell) {
			transfer(x)
			for range 2 {
				x.must("+1s")
				x.apply(core.Command{Origin: core.Origin{Node: "n2", Incarnation: x.incs["n2"]}, Body: &calls.Beat{Acknowledged: []core.CallID{id}}})
			}
			byeAgo(x, 0, calls.EndCall{Acknowledged: true})
		}, "0.10 10s 2"},
		"proof at the end of a transferred call": {"", failover + "+10s", func(x *cell) {
			transfer(x)
			x.must("+5s")
			byeAgo(x, 0, calls.EndCall{Acknowledged: true})
		}, "0.10 10s 2"},
		"no proof after a transfer": {"", failover + "+10s", func(x *cell) {
			transfer(x)
			x.must("+5s")
			hangUp(x)
		}, "0.00 10s 1"},
		"transfer of the callee": {"", failover + "+10s", func(x *cell) {
			x.order("ok", &calls.TransferCall{Call: id, Keep: core.ByCallee, Blind: true, To: calls.Dial{Callee: x.callee}})
			x.must("+10s")
			hangUp(x)
		}, "0.20 20s 1"},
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

// forwardedPaths returns the paths on which a call is placed for the call "old", and the path of a second forwarding.
func forwardedPaths() []callPath {
	const hops = calls.KindForward | calls.KindOnNetDID | calls.KindDelivery | calls.KindVoicemail
	paths := slices.DeleteFunc(callPaths(), func(p callPath) bool { return p.kinds&hops == 0 })
	for _, order := range []string{"in-order", "all"} {
		paths = append(paths, callPath{
			name: "second forwarding, " + order, kinds: calls.KindForward, device: "phone 4989111",
			setUp: "set {device} forward_always={callee},4989000000 forward_order=" + order + "\n" +
				"set phone 4989222 account=acme forward_always=4989111,4989000000 forward_order=" + order + "\n" +
				"start old mapping_gateway=other-in caller={caller} callee=4989222",
			place: func(x *cell) {
				x.send(&calls.StartCall{Call: call("middle"), Forwarded: call("old"), ServiceAddr: "203.0.113.1"})
				x.invite(calls.StartCall{Forwarded: call("middle")})
			},
		})
	}
	return paths
}

// answerForwarded places a cell's call, and answers it and each forwarded call before it. Only "old" is still ringing.
func answerForwarded(t *testing.T, path *callPath) *cell {
	x := newCell(t, path, "plain", directory.LookupAnswer{})
	x.must("node n2 at=203.0.113.2")
	x.place()
	x.unchecked = false
	for id := call("new"); id != call("old"); {
		x.order("ok", &calls.AnswerCall{Call: id, Epoch: 1, AwaitsACK: true})
		c, _ := x.state.Calls.Call(id)
		id = c.Forwarded
	}
	return x
}

// report sends an EndCall with the call's current epoch. It is a former owner's late report if the call has ended.
func (x *cell) report(name string, b calls.EndCall) {
	c, _ := x.state.Calls.Call(call(name))
	b.Call, b.Epoch = call(name), c.Epoch
	x.send(&b)
}

// latestCDR returns the CDR of a call, with all amendments.
func (x *cell) latestCDR(name string) (latest calls.CDR) {
	for _, r := range x.cdrs {
		if r.Call == call(name) {
			latest = r
		}
	}
	return latest
}

// TestMatrixOfForwardedAnswers checks that a forwarded call shares the fate of the original caller's 200. The switch
// itself always acknowledges the forwarded call's 200, which proves nothing.
func TestMatrixOfForwardedAnswers(t *testing.T) {
	bye := calls.EndCall{How: calls.EndFact, Reason: core.EndNormal, By: core.ByCallee}
	ends := map[string]calls.EndCall{
		"callee's BYE":      bye,
		"internal BYE":      {How: calls.EndFact, Reason: core.EndNormal, By: core.ByCaller},
		"operator":          {How: calls.EndDecision, Reason: core.EndOperator, By: core.ByServer},
		"481 of the callee": {How: calls.EndDecision, Reason: core.EndReaped, By: core.ByCallee},
	}
	proof := bye
	proof.Acknowledged = true
	steps := map[rune]func(*cell){
		'a': func(x *cell) { x.order("ok", &calls.AnswerCall{Call: call("old"), Epoch: 1, AwaitsACK: true}) },
		'o': func(x *cell) { x.report("old", bye) },
		'P': func(x *cell) { x.report("old", proof) },
		'B': func(x *cell) {
			c, _ := x.state.Calls.Call(call("old"))
			x.apply(core.Command{Origin: core.Origin{Node: c.Owner, Incarnation: c.Incarnation}, Body: &calls.Beat{Acknowledged: []core.CallID{c.ID}}})
		},
	}
	// The steps are: a, the original call's answer; m, the move; f, the end of the forwarded calls; o, the end of the original
	// call; P, that end with the proof; B, a heartbeat with the proof.
	for _, path := range forwardedPaths() {
		prepared := answerForwarded(t, &path)
		for _, story := range []string{"mfo", "mof", "amfo", "amof", "aBmfo", "amBfo", "amfBo", "amPf", "amfP", "amfoP", "amofP", "amoPf", "amfPP"} {
			for _, move := range []string{"down n1 exited node=n2", "handover 203.0.113.1 to=n2 node=n1"} {
				for ended, end := range ends {
					t.Run(path.name+"/"+story+"/"+move+"/"+ended, func(t *testing.T) {
						x := prepared.restored(t)
						for _, step := range story {
							switch step {
							case 'm':
								x.must("+5s")
								x.send(&calls.Beat{Acknowledged: []core.CallID{call("new"), call("middle")}})
								x.must(move + "\n+10s")
							case 'f':
								end.Acknowledged = true
								x.report("new", end)
								x.report("new", end)
								x.report("middle", proof)
							default:
								steps[step](x)
							}
						}
						r, want := x.latestCDR("new"), strings.ContainsAny(story, "PB")
						if r.Duration > 0 != want || r.Fee > 0 != (want && r.Rate.Cost(time.Minute) > 0) {
							t.Errorf("the payer is charged %s for %v", r.Fee, r.Duration)
						}
						if want && end.Reason == core.EndReaped && r.Duration > 6*time.Second {
							t.Errorf("the payer is charged for %v, although the callee was last alive after 5s", r.Duration)
						}
						if r.CarrierTime() < 5*time.Second || r.Reason != end.Reason {
							t.Errorf("the call has ended with %s, and the carrier is paid for %v", r.Reason, r.CarrierTime())
						}
						if !want && x.state.Ledger.FindAccount(x.payer).Waived != 0 {
							t.Error("our own fault has used the payer's waiver budget")
						}
					})
				}
			}
		}
	}
}

// TestMatrixOfForwardedTimeouts checks that a forwarded call is free if the original caller got 504 for lack of a commit.
func TestMatrixOfForwardedTimeouts(t *testing.T) {
	timeout := calls.EndCall{How: calls.EndDecision, Reason: core.EndCommitTimeout, By: core.ByServer, SIPStatus: 504}
	bye := calls.EndCall{How: calls.EndFact, Reason: core.EndNormal, By: core.ByCaller, Acknowledged: true}
	for _, path := range forwardedPaths() {
		prepared := answerForwarded(t, &path)
		for _, order := range []string{"old middle new", "new middle old", "middle old new", "answer new old middle", "answer old middle new"} {
			t.Run(path.name+"/"+order, func(t *testing.T) {
				x := prepared.restored(t)
				x.must("+4s")
				for name := range strings.FieldsSeq(order) {
					switch name {
					case "answer":
						x.order("ok", &calls.AnswerCall{Call: call("old"), Epoch: 1, AwaitsACK: true})
					case "old":
						x.report(name, timeout)
					default:
						x.report(name, bye)
					}
				}
				r := x.latestCDR("new")
				paid := r.Fee != 0 || slices.ContainsFunc(r.Resellers, func(h billing.Share) bool { return h.Fee != 0 })
				if paid || r.Duration != 0 || x.latestCDR("middle").Duration != 0 || r.CarrierTime() != 4*time.Second {
					t.Errorf("the payer is charged %s for %v, and the carrier is paid for %v", r.Fee, r.Duration, r.CarrierTime())
				}
			})
		}
	}
}

// TestMissedAnswerInAnAttendedTransfer lets a phone join two callers. The second caller's call has just failed over, and must
// move again, to the service address of the first call.
func TestMissedAnswerInAnAttendedTransfer(t *testing.T) {
	const dial = " mapping_gateway=acme-in caller={caller} callee={tech}{callee} "
	x := newCell(t, &callPath{setUp: calledPhone + "set phone 7001 aliases={callee}\nnode n2 at=203.0.113.2\n" +
		"start first" + dial + "service=203.0.113.2 node=n2\nanswer first node=n2\nstart second" + dial + "service=203.0.113.1"}, "plain", directory.LookupAnswer{})
	x.unchecked = false
	x.order("ok", &calls.AnswerCall{Call: call("second"), Epoch: 1, AwaitsACK: true})
	x.must("down n1 exited node=n2\n+2s")
	x.order("ok", &calls.ReferCall{Call: call("first"), Epoch: 1, By: calls.LegB, CSeq: 2, Replaces: call("second"), Replaced: calls.LegB})
	x.must("+5s")
	x.report("second", calls.EndCall{How: calls.EndFact, Reason: core.EndNormal, By: core.ByCaller})
	if r := x.latestCDR("second"); len(r.Owners) != 3 || r.Duration != 0 {
		t.Errorf("the call has had %d owners, and is charged for %v", len(r.Owners), r.Duration)
	}
}
