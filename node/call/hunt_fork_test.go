package call

import (
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/directory"
	"tandem/media"
	"tandem/sip"
)

// thirdAddr is where the third contact of a phone is.
const thirdAddr = "10.2.0.3:5060"

// registers creates a phone with three registered contacts.
func (w *world) registers() (all []*phone) {
	w.t.Helper()
	w.ledger.must(w.t, &fsm.Put{Record: &directory.Phone{Number: "4420", Account: "c1"}})
	for i, p := range []*phone{w.one, w.two, w.phone(thirdAddr)} {
		w.register(p, uint16(1000-i))
		all = append(all, p)
	}
	return all
}

// register adds a contact with the given q-value to the phone 4420.
func (w *world) register(p *phone, q uint16) { w.registerWith("", p, q) }

func (w *world) registerWith(credential string, p *phone, q uint16) {
	w.ledger.must(w.t, &directory.PutBinding{
		Number: "4420", CallID: p.addr.String(), CSeq: 1, Contacts: []directory.Contact{{URI: "sip:4420@" + p.addr.String(), Q: q, For: time.Hour}},
		Flow: directory.Flow{
			ServiceAddr: netipAddr(nodeAddr).Addr().String(), Via: "udp", Peer: fsmAddr(p.addr), Node: "n1", Incarnation: w.ledger.incarnation(),
			Credential: credential,
		},
	})
}

// TestContactsRingTogether checks that all contacts of a phone ring in parallel. A busy contact does not affect the
// others. When one contact answers, the others get a CANCEL with the reason.
func TestContactsRingTogether(t *testing.T) {
	bubble(t, "the last one answers", "10", func(t *testing.T, w *world) {
		all := w.registers()
		w.caller.call("4420")
		settle()
		for _, p := range all {
			if p.count(sip.INVITE) != 1 {
				t.Fatalf("%s got %d INVITEs", p.addr, p.count(sip.INVITE))
			}
			p.says(180, false)
			settle()
		}
		all[0].says(486, false)
		settle()
		w.caller.want(100, 180)
		all[2].says(200, true)
		settle()
		w.caller.want(100, 180, 200)
		if all[0].count(sip.CANCEL) != 0 || all[2].count(sip.CANCEL) != 0 {
			t.Error("who was busy or has answered was cancelled")
		}
		cancel, _ := all[1].last(sip.CANCEL)
		if reason := cancel.Headers.Get("Reason"); !strings.Contains(reason, "SIP;cause=200") {
			t.Errorf("the other was cancelled with %q", reason)
		}
		if all[2].count(sip.ACK) != 1 {
			t.Errorf("who has answered got %d ACKs", all[2].count(sip.ACK))
		}
		pause(10 * time.Second)
		w.caller.hangUp()
		settle()
		if all[0].byes+all[1].byes != 0 || all[2].byes != 1 {
			t.Errorf("BYEs: %d, %d, %d", all[0].byes, all[1].byes, all[2].byes)
		}
		w.over()
	})
	bubble(t, "two answer at once", "10", func(t *testing.T, w *world) {
		all := w.registers()
		w.caller.call("4420")
		settle()
		for _, p := range all {
			p.says(200, true)
		}
		settle()
		w.caller.want(100, 200)
		pause(5 * time.Second)
		talking := 0
		for _, p := range all {
			if p.inDialog() {
				talking++
			}
		}
		if talking != 1 {
			t.Errorf("%d phones are in the call", talking)
		}
		w.caller.hangUp()
		w.over()
	})
	for name, tt := range map[string]struct{ first, second, third, want int }{
		"all are busy":             {486, 486, 486, 486},
		"one is busy, others away": {486, 480, 503, 486},
		"nobody is there":          {503, 503, 503, 503},
	} {
		bubble(t, name, "10", func(t *testing.T, w *world) {
			all := w.registers()
			w.caller.call("4420")
			settle()
			for i, status := range []int{tt.first, tt.second, tt.third} {
				all[i].says(status, false)
				settle()
			}
			w.caller.want(100, tt.want)
			for _, p := range all {
				if p.count(sip.INVITE) != 1 {
					t.Errorf("%s got %d INVITEs", p.addr, p.count(sip.INVITE))
				}
			}
			w.over()
		})
	}
	bubble(t, "declined everywhere", "10", func(t *testing.T, w *world) {
		all := w.registers()
		w.caller.call("4420")
		settle()
		for _, p := range all {
			p.says(180, false)
		}
		settle()
		all[1].says(603, false)
		settle()
		if all[0].count(sip.CANCEL) != 1 || all[2].count(sip.CANCEL) != 1 {
			t.Error("the others ring on")
		}
		w.caller.want(100, 180, 603)
		w.over()
	})
	bubble(t, "the caller gives up", "10", func(t *testing.T, w *world) {
		all := w.registers()
		w.caller.call("4420")
		settle()
		for _, p := range all {
			p.says(180, false)
		}
		settle()
		w.check(w.caller.tx.Cancel())
		settle()
		for _, p := range all {
			if p.count(sip.CANCEL) != 1 {
				t.Errorf("%s rings on", p.addr)
			}
		}
		w.over()
	})
}

// TestForksAreInherited kills the owner of a call while the contacts of a phone are ringing. Any contact can still
// answer the call on the failover target, and the other contacts then stop ringing.
func TestForksAreInherited(t *testing.T) {
	for name, rang := range map[string]int{"before anybody has rung": 0, "one rings": 1, "all ring": 3} {
		for winner := range 3 {
			bubble(t, name, "10", func(t *testing.T, w *world) {
				all := w.registers()
				w.caller.call("4420")
				settle()
				for _, p := range all[:rang] {
					p.says(180, false)
				}
				settle()
				w.node.stop()
				w.start()
				w.t.Cleanup(w.node.stop)
				w.adoptAll()
				pause(time.Second)
				all[winner].says(200, true)
				pause(5 * time.Second)
				if got := w.caller.final(); got.Status != 200 {
					t.Fatalf("the caller got %v", w.caller.statuses())
				}
				for i, p := range all {
					switch {
					case i == winner && (p.count(sip.ACK) == 0 || p.byes != 0):
						t.Errorf("who has answered got %d ACKs and %d BYEs", p.count(sip.ACK), p.byes)
					case i != winner && i < rang && p.count(sip.CANCEL) == 0:
						t.Errorf("contact %d rings on", i)
					}
				}
				w.caller.hangUp()
				pause(time.Second)
				if all[winner].byes != 1 {
					t.Errorf("%d BYEs", all[winner].byes)
				}
				w.over()
			})
		}
	}
}

// TestCalledPhoneOutlivesThePlan checks that a leg knows its phone after the answer and after a takeover.
func TestCalledPhoneOutlivesThePlan(t *testing.T) {
	bubble(t, "", "10", func(t *testing.T, w *world) {
		all := w.registers()
		w.caller.call("4420")
		settle()
		all[0].says(200, true)
		for range 2 {
			pause(time.Second)
			found := ""
			_, err := w.node.control.gather(t.Context(), func(c *Call) { found = c.legs[media.B].phone() })
			if w.check(err); found != "4420" {
				t.Errorf("the leg has the phone %q", found)
			}
			w.restart(time.Second)
		}
		w.caller.sendBye()
		w.over()
	})
}
