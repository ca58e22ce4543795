package call

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/fraud"
	"tandem/fsm/sounds"
	"tandem/media/sdp"
	"tandem/node/call/internal/saved"
	"tandem/sip"
)

func TestControl(t *testing.T) {
	for name, story := range map[string]func(*stage){
		"a transfer that fails changes nothing": func(s *stage) {
			s.order(&calls.TransferCall{Call: s.established(), To: via("gw2", "")})
			s.pickUp(s.two, 486)
			s.converse(s.caller, s.one)
			s.part(s.one, s.caller)
			s.books("c1 gw2 busy", "c1 gw1 normal")
		},
		"the first party hangs up while the second rings": func(s *stage) {
			s.order(&calls.Originate{First: via("gw1", "c1"), Second: via("gw2", "c2")})
			s.pickUp(s.one, 200)
			s.pickUp(s.two, 180)
			s.one.sendBye()
			s.until("CANCEL", func() bool { return s.two.count(sip.CANCEL) > 0 })
			s.books("c1 gw1 normal", "c2 gw2 canceled")
		},
		"the second number is blocked while the first rings": func(s *stage) {
			second := via("gw2", "c2")
			second.Callee = "442299"
			s.order(&calls.Originate{First: via("gw1", "c1"), Second: second})
			s.order(&fraud.PutBlacklistEntry{BlacklistEntry: fraud.BlacklistEntry{Number: "442299", List: fraud.NoAnswer}})
			s.pickUp(s.one, 200)
			s.released(s.one)
			if s.two.count(sip.INVITE) > 0 {
				s.miss("a blocked number was called")
			}
		},
		"a callback is transferred": func(s *stage) {
			s.order(&fsm.Put{Record: &directory.RoutingGateway{ID: "gw3", Account: "v1", Prefixes: []string{"1"}, Disabled: true, Addrs: []core.Addr{fsmAddr(s.caller.addr)}}})
			s.order(&calls.TransferCall{Call: s.callBack(), To: via("gw3", "")})
			s.pickUp(s.caller, 200)
			s.released(s.two)
			s.converse(s.one, s.caller)
			s.part(s.one, s.caller)
			s.books("c2 gw2 normal", "c1 gw1 normal", "c1 gw3 normal")
		},
		"an operator ends one of two calls": func(s *stage) {
			s.order(&calls.EndCall{Call: s.callBack(), Epoch: 1, How: calls.EndDecision, Reason: core.EndOperator, By: core.ByServer})
			s.released(s.one)
			s.released(s.two)
			s.books("c1 gw1 operator", "c2 gw2 normal")
		},
		"a party holds, is asked for an offer, and cannot change to an unknown codec": func(s *stage) {
			s.callBack()
			talks := s.one.sdp
			s.hold(s.one)
			contains(s.t, string(s.one.answers()[0].Body), "a=inactive")
			s.one.sdp = talks
			s.asks(s.one, sip.INVITE, "")
			contains(s.t, string(s.one.answers()[1].Body), "a=sendrecv")
			s.one.asks(sip.INVITE, strings.NewReplacer(" 8 101", " 4 101", "8 PCMA", "4 G723").Replace(talks))
			s.converse(s.one, s.two)
			if got := s.one.answers()[2].Status; got != 488 {
				s.miss("another codec got %d", got)
			}
			s.part(s.one, s.two)
		},
		"a test call cannot be kept up": func(s *stage) {
			id := s.order(&calls.Originate{First: via("gw1", "c1"), Playback: calls.Playback{Sound: sounds.Tone, HangUp: true}})
			s.pickUp(s.one, 200)
			s.ledger.apply(&calls.Play{Call: id}, time.Now())
			s.released(s.one)
		},
		"a callback follows to another address while the second party rings": func(s *stage) {
			s.order(&calls.Originate{First: via("gw1", "c1"), Second: via("gw2", "c2")})
			s.pickUp(s.one, 200)
			s.pickUp(s.two, 180)
			s.mu.Lock()
			s.ears[s.two.addr.Addr()].version = "" // it gets a new call
			s.mu.Unlock()
			s.displace()
			s.hears(s.one, nil)
			s.two.says(200, true)
			s.converse(s.one, s.two)
			s.two.sendBye()
			s.released(s.one)
			s.books("c2 gw2 normal", "c1 gw1 normal")
		},
		"a bridge follows to another address": func(s *stage) {
			s.order(&calls.TransferCall{Call: s.established(), To: via("gw2", "")})
			s.pickUp(s.two, 200)
			s.released(s.one)
			s.displace()
			s.converse(s.caller, s.two)
			s.part(s.caller, s.two)
		},
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { perform(t, 0, story) }) })
	}
}

// transfer connects the caller of the only call with the second gateway.
func (w *world) transfer() {
	w.t.Helper()
	w.ledger.must(w.t, &calls.TransferCall{Call: w.ledger.live()[0].ID, To: calls.Dial{Callee: "4421", Gateway: "gw2"}})
	settle()
	w.two.says(200, true)
	settle()
	w.ledger.mu.Lock()
	defer w.ledger.mu.Unlock()
	w.check(w.ledger.state.Check())
}

func TestTransfer(t *testing.T) {
	bubble(t, "lasts as long as the money, beyond the first call's grant", "4", func(t *testing.T, w *world) {
		w.takeOrders()
		w.connect()
		pause(10 * time.Second)
		w.transfer()
		pause(385 * time.Second)
		if !w.caller.inDialog() {
			t.Error("the caller was cut with money left")
		}
		pause(10 * time.Second)
		if funds := w.ledger.account(t, "c1").Balance.Funds; funds != 0 || w.caller.inDialog() || w.two.inDialog() {
			t.Errorf("%s is left, or a party is still there", funds)
		}
		w.over()
	})
	bubble(t, "keeps a number withheld, and a caller's key from the new party", "10", func(t *testing.T, w *world) {
		w.takeOrders()
		w.public[gwOneAddr], w.public[gwTwoAddr] = true, true
		w.caller.sdp, _ = secured(t, w.caller.sdp, 7, sdp.SuiteAES128SHA80)
		w.caller.call("4420", inviteHeader("Privacy", "id"))
		settle()
		w.one.says(200, true)
		settle()
		w.transfer()
		if req, _ := w.two.last(sip.INVITE); strings.Contains(req.From, "4930123") || sdp.HasSRTP(req.Body) {
			t.Errorf("From %s with\n%s", req.From, req.Body)
		}
		w.caller.asks(sip.INVITE, strings.Replace(w.caller.sdp, "sendrecv", "sendonly", 1))
		settle()
		if before, after := cryptoIn(t, w.caller.final().Body), cryptoIn(t, w.caller.answers()[0].Body); len(after) != 1 || after[0] != before[0] {
			t.Errorf("our key was %v, and is %v", before, after)
		}
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "is not undone by a BYE of the released party", "10", func(t *testing.T, w *world) {
		w.takeOrders()
		w.connect()
		w.transfer()
		w.one.sendBye()
		settle()
		if w.one.byeStatus() != 200 || len(w.ledger.live()) != 2 {
			t.Errorf("the BYE got %d, %d calls are left", w.one.byeStatus(), len(w.ledger.live()))
		}
		w.two.sendBye()
		w.over()
	})
}

func TestCodecOfCallsBeyondReach(t *testing.T) {
	for want, prepare := range map[error]func(*world){
		saved.ErrNotRelayed: func(w *world) {
			g, _ := w.ledger.state.Directory.RoutingGateway("gw1")
			g.Media = directory.MediaOff
			w.ledger.must(w.t, &fsm.Put{Record: &g})
		},
	} {
		bubble(t, want.Error(), "10", func(t *testing.T, w *world) {
			prepare(w)
			w.connect()
			if _, err := Codec(&w.ledger.live()[0]); !errors.Is(err, want) {
				t.Errorf("got %v", err)
			}
		})
	}
}
