package call

import (
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"tandem/fsm/calls"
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
