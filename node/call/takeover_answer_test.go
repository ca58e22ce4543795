package call

import (
	"net"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ivr"
	"tandem/fsm/menu"
	"tandem/media/sdp"
	"tandem/sip"
)

// calleeTalks sends the callee's RTP for the given time, and commits the node's heartbeats meanwhile.
func (w *world) calleeTalks(d time.Duration) {
	invite, _ := w.one.last(sip.INVITE)
	offer, err := sdp.Parse(invite.Body)
	w.check(err)
	audio, err := offer.Audio()
	w.check(err)
	conn, err := w.net.listen(netip.MustParseAddrPort("10.2.0.1:40000"))
	w.check(err)
	defer conn.Close()
	const packetTime = 200 * time.Millisecond
	for sent := packetTime; sent <= d; sent += packetTime {
		n := time.Now().UnixMilli() / packetTime.Milliseconds()
		packet := append([]byte{0x80, 8, byte(n >> 8), byte(n), 0, 0, 0, 0, 0, 0, 0, 7}, make([]byte, 160)...)
		_, _ = conn.WriteTo(packet, net.UDPAddrFromAddrPort(audio.RTP)) // the call may have ended
		if time.Sleep(packetTime); sent%calls.BeatEvery == 0 {
			w.beat()
		}
	}
}

// beat commits the node's heartbeat.
func (w *world) beat() {
	w.ledger.mu.Lock()
	wasSilent, unacknowledged := w.ledger.state.Calls.SilentCalls("n1"), w.ledger.state.Calls.UnacknowledgedCalls()
	w.ledger.mu.Unlock()
	beat, err := w.node.control.Heartbeat(w.t.Context(), 5*time.Second, wasSilent, unacknowledged)
	w.check(err)
	w.ledger.must(w.t, beat)
}

// Neither heartbeats nor the callee's media prove that the caller has received the 200. If no owner has heard from the
// caller since the answer, the caller pays nothing after a takeover.
func TestTakeoverOfAnAnswerThatTheCallerMissed(t *testing.T) {
	missed := map[string]func(*world){
		"lost 200": func(w *world) {
			w.answerUnheard()
			w.calleeTalks(3 * time.Second)
			w.node.stop()
		},
		"lost 200 and overtaken heartbeat": func(w *world) {
			w.answerUnheard()
			w.ledger.must(w.t, &calls.Beat{})
			w.calleeTalks(3 * time.Second)
			w.node.stop()
		},
		"lost 200 and two moves": func(w *world) {
			w.answerUnheard()
			w.restart(0)
			w.calleeTalks(3 * time.Second)
			w.node.stop()
		},
		"504 and lost BYE": func(w *world) {
			w.caller.call("4420")
			settle()
			w.one.says(200, true)
			synctest.Wait()
			fakeOf(&w.node.control.cfg).noLease.Store(true)
			settle()
			w.ledger.setDeaf(true)
			w.mute(gwOneAddr)
			pause(4500 * time.Millisecond)
			w.node.stop()
			w.ledger.forget()
			w.lose(nil)
		},
	}
	ends := map[string]func(*world){
		"481": func(w *world) {
			w.caller.mu.Lock()
			defer w.caller.mu.Unlock()
			w.caller.forgets = true
		},
		"no response": func(w *world) {
			w.lose(func(_, to netAddrPort, _ []byte) bool { return to.String() == callerAddr })
		},
		"callee's BYE": func(w *world) { w.one.sendBye() },
		"operator":     (*world).endByOperator,
	}
	for cause, miss := range missed {
		for name, end := range ends {
			bubble(t, cause+", "+name, "10", func(t *testing.T, w *world) {
				miss(w)
				w.restart(0)
				w.calleeTalks(4 * time.Second)
				end(w)
				w.calleeTalks(2 * time.Minute)
				if len(w.ledger.live()) != 0 || w.caller.final().Status == 200 {
					t.Fatalf("%d calls are live, and the caller got %v", len(w.ledger.live()), w.caller.statuses())
				}
				if cdr := w.ledger.lastCDR(t); cdr.Fee != 0 || cdr.CarrierTime() < 7*time.Second {
					t.Errorf("the call ended with %s and the fee %s; the carrier is paid for %v", cdr.Reason, cdr.Fee, cdr.CarrierTime())
				}
			})
		}
	}
	bubble(t, "early media and a move before the answer", "10", func(t *testing.T, w *world) {
		w.caller.call("4420")
		settle()
		w.one.says(183, true)
		settle()
		w.restart(0)
		stop := w.talk()
		pause(2 * time.Second)
		stop()
		w.lose(func(_, to netAddrPort, _ []byte) bool { return to.String() == callerAddr })
		w.one.says(200, true)
		settle()
		w.calleeTalks(20 * time.Second)
		w.one.sendBye()
		pause(time.Minute)
		if cdr := w.ledger.lastCDR(t); cdr.Fee != 0 || cdr.CarrierTime() < 20*time.Second {
			t.Errorf("the fee is %s, and the carrier is paid for %v", cdr.Fee, cdr.CarrierTime())
		}
	})
	charged := map[string]func(*world){
		"ACK for the new owner": func(w *world) {
			w.answerUnheard()
			w.node.stop()
			w.lose(nil)
		},
		"ACK between two moves": func(w *world) {
			w.answerUnheard()
			w.node.stop()
			w.lose(nil)
			w.restart(0)
			w.beat()
			w.mute(callerAddr)
		},
		"request to the new owner": func(w *world) {
			w.connect()
			w.lose(func(_, to netAddrPort, _ []byte) bool { return to.String() == callerAddr })
			time.AfterFunc(time.Second, func() { w.caller.asks(sip.OPTIONS, "") })
		},
		"ACK for the former owner": func(w *world) {
			w.connect()
			w.beat()
			w.mute(callerAddr)
		},
	}
	for name, begin := range charged {
		bubble(t, name, "10", func(t *testing.T, w *world) {
			begin(w)
			w.restart(0)
			w.calleeTalks(6 * time.Second)
			w.one.sendBye()
			pause(time.Minute)
			if cdr := w.ledger.lastCDR(t); cdr.Relayed() < 6*time.Second {
				t.Errorf("the caller pays for %v", cdr.Relayed())
			}
		})
	}
}

// unanswerable commits every command except the AnswerCall of a call that comes from outside the switch.
type unanswerable struct{ *books }

func (u unanswerable) Submit(cmd Command, done func(fsm.Result, error)) {
	if b, ok := cmd.Body.(*calls.AnswerCall); ok {
		if rec, _ := u.Call(b.Call); rec.Forwarded == (core.CallID{}) {
			time.AfterFunc(time.Until(cmd.Until), func() { done(fsm.Result{}, cluster.ErrTimeout) })
			return
		}
	}
	u.books.Submit(cmd, done)
}

// answerForwarded lets the first gateway answer a call that a phone of the account c2 has forwarded.
func (w *world) answerForwarded() {
	w.takeOrders()
	w.ledger.must(w.t, &fsm.Put{Record: &directory.Phone{
		Number: "4477", Account: "c2", PhoneServices: directory.PhoneServices{ForwardAlways: []string{"4420"}},
	}})
	w.caller.call("4477")
	settle()
	w.one.says(180, false)
	settle()
	w.one.says(200, true)
	settle()
}

// The second call of a forwarding is charged if and only if the original caller has received the 200.
func TestTakeoverOfAForwardedAnswer(t *testing.T) {
	cutOffCaller := func(w *world) {
		w.lose(func(_, to netAddrPort, raw []byte) bool {
			return to.String() == callerAddr && hasPrefix(raw, "SIP/2.0 200")
		})
	}
	holdAnswer := func(w *world) { w.restart(0, func(cfg *Config) { cfg.Proposer = unanswerable{w.ledger} }) }
	ends := map[string]func(*world){
		"callee's BYE": func(w *world) { w.one.sendBye() },
		"operator ends the first call": func(w *world) {
			w.endWhere(func(c calls.Call) bool { return c.Forwarded == core.CallID{} })
		},
		"operator ends the second call": func(w *world) {
			w.endWhere(func(c calls.Call) bool { return c.Forwarded != core.CallID{} })
		},
	}
	for name, tc := range map[string]struct {
		before, after []func(*world) // before the answer, and between the node's death and the takeover
		moves, pays   bool
	}{
		"lost 200":                          {before: []func(*world){cutOffCaller}, moves: true},
		"death between the answers":         {before: []func(*world){holdAnswer, cutOffCaller}, moves: true},
		"200 from the new owner":            {before: []func(*world){cutOffCaller}, after: []func(*world){func(w *world) { w.lose(nil) }}, moves: true, pays: true},
		"first answer by the new owner":     {before: []func(*world){holdAnswer}, moves: true, pays: true},
		"ACK that no heartbeat has carried": {moves: true, pays: true},
		"timeout of the first answer":       {before: []func(*world){holdAnswer}},
	} {
		for ended, end := range ends {
			bubble(t, name+", "+ended, "10", func(t *testing.T, w *world) {
				for _, step := range tc.before {
					step(w)
				}
				w.answerForwarded()
				if tc.moves {
					w.node.stop()
					for _, step := range tc.after {
						step(w)
					}
					w.restart(0)
					pause(3 * time.Second)
					end(w)
				} else if pause(2 * time.Second); ended == "callee's BYE" {
					end(w)
				}
				pause(time.Second)
				w.drainBox()
				pause(time.Minute)
				w.over()
				for _, account := range []string{"c1", "c2"} {
					if cdr := w.ledger.lastCDRWhere(func(r calls.CDR) bool { return r.Account == account }); cdr.Fee > 0 != tc.pays || account == "c2" && cdr.CarrierTime() < 2*time.Second {
						t.Errorf("%s pays %s for %v; the carrier is paid for %v", account, cdr.Fee, cdr.Duration, cdr.CarrierTime())
					}
				}
			})
		}
	}
}

// endWhere ends the first live call that matches, as an operator would.
func (w *world) endWhere(matches func(calls.Call) bool) {
	live := w.ledger.live()
	rec := live[slices.IndexFunc(live, matches)]
	w.ledger.must(w.t, &calls.EndCall{Call: rec.ID, Epoch: rec.Epoch, How: calls.EndDecision, Reason: core.EndOperator, By: core.ByServer})
}

// An operator's order must not make a connected call free, although no heartbeat has carried the proof yet.
func TestOrderBeforeTheNewOwnersHeartbeat(t *testing.T) {
	for name, order := range map[string]func(*world){
		"hang-up":  (*world).endByOperator,
		"transfer": func(w *world) { w.transfer(); w.beat() },
		"transfer and hang-up": func(w *world) {
			w.transfer()
			w.endWhere(func(c calls.Call) bool { return c.Control.Settled != 0 })
		},
	} {
		bubble(t, name, "10", func(t *testing.T, w *world) {
			w.takeOrders()
			w.connect()
			id := w.ledger.live()[0].ID
			w.restart(0)
			pause(3 * time.Second)
			order(w)
			pause(time.Second)
			w.drainBox()
			if cdr := w.ledger.lastCDRWhere(func(r calls.CDR) bool { return r.Call == id }); cdr.Duration < 3*time.Second || cdr.Reason == core.EndNormal {
				t.Errorf("the call has ended with %s, and the caller pays for %v", cdr.Reason, cdr.Duration)
			}
		})
	}
}

// A menu must not dial for a caller that may have missed the 200.
func TestMenuWaitsForAMovedCaller(t *testing.T) {
	for name, reached := range map[string]bool{"lost 200": false, "200 from the new owner": true} {
		bubble(t, name, "10", func(t *testing.T, w *world) {
			w.takeOrders()
			w.ledger.must(t, &fsm.Put{Record: &menu.Menu{ID: "m", Account: "c2", Steps: []menu.Step{
				{Name: "greeting", Action: menu.Play, Say: "enter-number"}, {Name: "dial", Action: menu.Dial, Value: "4420"},
			}}})
			w.ledger.must(t, &fsm.Put{Record: &ivr.AccessNumber{Number: "800", Service: ivr.ServiceMenu, Menu: "m", Free: true}})
			w.lose(func(_, to netAddrPort, _ []byte) bool { return to.String() == callerAddr })
			w.caller.call("800")
			settle()
			if w.restart(0); reached {
				w.lose(nil)
			}
			if pause(20 * time.Second); w.one.count(sip.INVITE) > 0 != reached {
				t.Errorf("the menu has sent %d INVITEs", w.one.count(sip.INVITE))
			}
		})
	}
}

// A node that learns of a call's end from the state machine must not replace an estimated end with its own time.
func TestProofKeepsAnEstimatedEnd(t *testing.T) {
	for name, beat := range map[string]bool{"acknowledged": true, "unacknowledged": false} {
		bubble(t, name, "10", func(t *testing.T, w *world) {
			w.takeOrders()
			if w.connect(); beat {
				w.beat()
			}
			rec := w.ledger.live()[0]
			pause(40 * time.Second)
			w.ledger.must(t, &calls.EndCall{
				Call: rec.ID, Epoch: rec.Epoch, How: calls.EndDecision, Reason: core.EndReaped, By: core.ByServer, Idle: 35 * time.Second,
			})
			was := w.ledger.lastCDR(t)
			pause(time.Second)
			w.drainBox()
			if cdr := w.ledger.lastCDR(t); cdr.Seq != was.Seq {
				t.Errorf("the CDR was amended from %v to %v", was.Duration, cdr.Duration)
			}
		})
	}
}
