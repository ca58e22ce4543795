package call

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/cards"
	"tandem/fsm/core"
	"tandem/fsm/ivr"
	"tandem/fsm/menu"
	"tandem/media/codec"
	"tandem/node/call/internal/saved"
	"tandem/sip"
)

const testPIN = "11223344556677"

// TestEachMomentOfAMenu is like TestEachMoment, for calls that the switch answers itself.
func TestEachMomentOfAMenu(t *testing.T) {
	eachMoment(t, map[string]func(*stage){
		"two-stage dialling": func(s *stage) {
			s.ledger.must(s.t, &fsm.Put{Record: &menu.Menu{ID: "m", Account: "c2", Steps: []menu.Step{
				{Name: "number", Action: menu.Collect, Say: "enter-number", Digits: 2}, {Name: "dial", Action: menu.Dial, Value: "44{number}"},
			}}})
			s.access(ivr.AccessNumber{Service: ivr.ServiceMenu, Menu: "m"})
			s.keys(s.caller, "20")
			s.pickUp(s.one, 200)
			s.converse(s.caller, s.one)
			s.part(s.one, s.caller)
			s.calls("c2 4420 normal", "c1 800 normal")
		},
	})
}

func TestAccessNumbers(t *testing.T) {
	for name, story := range map[string]func(*stage){
		"echo, also after a node failover": func(s *stage) {
			s.access(ivr.AccessNumber{Service: ivr.ServiceEcho})
			s.wait(10 * time.Second)
			s.echoes()
			s.inherit()
			s.echoes()
			s.leave()
		},
		"echo without an offer in the INVITE": func(s *stage) {
			s.caller.ackBody = s.caller.sdp
			s.access(ivr.AccessNumber{Service: ivr.ServiceEcho}, func(spec *sip.InviteSpec) { spec.Body, spec.ContentType = nil, "" })
			s.hears(s.caller, nil)
			s.wait(10 * time.Second)
			s.echoes()
			s.leave()
		},
		"the answer has the caller's first codec": func(s *stage) {
			s.caller.speaks(codec.G729, codec.PCMA)
			s.access(ivr.AccessNumber{Service: ivr.ServiceCards})
			s.wantCodecs(s.caller.final().Body, "G729")
			s.hears(s.caller, nil)
			s.leave()
		},
		"a silent caller is hung up": func(s *stage) {
			s.access(ivr.AccessNumber{Service: ivr.ServiceCards})
			s.wait(28 * time.Second)
			s.released(s.caller)
		},
		"a card with a node failover between two digits, and follow-on calls": func(s *stage) {
			s.ledger.must(s.t, &fsm.Put{Record: &cards.Batch{ID: "b", Value: 5 * billing.Unit, Currency: "EUR", RateTable: "retail"}})
			s.ledger.must(s.t, &cards.Generate{Batch: "b", PINs: []core.Hash{s.ledger.state.Cards.HashPIN(testPIN)}})
			s.ledger.must(s.t, &cards.SetStatus{Batch: "b", Status: cards.Active})
			s.access(ivr.AccessNumber{Service: ivr.ServiceCards, ExitPrefix: "00"})
			s.keys(s.caller, testPIN[:5])
			s.inherit()
			s.keys(s.caller, testPIN[5:]+"#")
			s.says("balance,amount:5")
			s.keys(s.caller, "004420#")
			s.says("time-left,duration:480")
			s.pickUp(s.one, 200)
			s.converse(s.caller, s.one)
			s.keys(s.caller, "##")
			s.released(s.one)
			s.says("balance,amount:4.9")
			s.expectsCall(s.one)
			s.keys(s.caller, "4421#")
			s.until("second INVITE", func() bool { return s.one.count(sip.INVITE) > 1 })
			s.one.says(486, false)
			s.says("busy,enter-number")
			s.leave()
			s.calls("card.b-00001 4420 normal", "card.b-00001 4421 busy", "c1 800 normal")
		},
		"a card's caller is warned before the money runs out, also after a node failover": func(s *stage) {
			s.ledger.must(s.t, &fsm.Put{Record: &cards.Batch{ID: "b", Value: billing.Unit / 2, Currency: "EUR", RateTable: "retail"}})
			s.ledger.must(s.t, &cards.Generate{Batch: "b", PINs: []core.Hash{s.ledger.state.Cards.HashPIN(testPIN)}})
			s.ledger.must(s.t, &cards.SetStatus{Batch: "b", Status: cards.Active})
			s.access(ivr.AccessNumber{Service: ivr.ServiceCards})
			s.keys(s.caller, testPIN+"#4420#")
			s.pickUp(s.one, 200)
			s.converse(s.caller, s.one)
			s.inherit()
			var left time.Duration
			for range 40 {
				s.wait(time.Second)
				for _, c := range s.ledger.live() {
					if l, _ := saved.ReadLeg(c.DialogA); l.Warning.Left != 0 {
						left = l.Warning.Left
					}
				}
				if left != 0 {
					break
				}
			}
			if left != cardWarning {
				s.t.Errorf("the warning says that %s are left", left)
			}
			s.wait(29 * time.Second)
			s.released(s.one)
			s.leave()
			s.calls("card.b-00001 4420 credit", "c1 800 normal")
		},
		"a missed call requests a callback": func(s *stage) {
			s.ledger.must(s.t, &fsm.Put{Record: &ivr.AccessNumber{Number: "800", Service: ivr.ServiceCallback, FirstPayer: "c1"}})
			s.ledger.must(s.t, &fsm.Put{Record: &cards.BoundNumber{Number: "4455", Account: "c2"}})
			s.ledger.apply(&calls.StartCall{Call: core.CallID{1}, Source: fsmAddr(s.caller.addr), Caller: "4455", Callee: "800"}, time.Now())
			s.wait(3 * time.Second)
			s.ledger.must(s.t, &fsm.Tick{})
			s.pickUp(s.one, 200)
			s.hears(s.one, nil)
			s.expectsCall(s.one)
			s.keys(s.one, "4420#")
			s.until("second INVITE", func() bool { return s.one.count(sip.INVITE) > 1 })
			s.one.says(486, false)
			s.says("busy,enter-number")
			s.wait(18 * time.Second)
			s.released(s.one)
			s.calls("c1 800 busy", "c2 4420 busy", "c1 4455 normal")
		},
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { perform(t, 0, story) }) })
	}
}

// access creates the access number 800 and has the caller call it.
func (s *stage) access(a ivr.AccessNumber, change ...func(*sip.InviteSpec)) {
	s.t.Helper()
	a.Number, a.Free = "800", true
	s.ledger.must(s.t, &fsm.Put{Record: &a})
	s.caller.call("800", change...)
	s.until("200", func() bool { return slices.Contains(s.caller.statuses(), 200) })
	s.wait(100 * time.Millisecond)
}

// keys sends keys as INFO requests, each after the previous one was answered.
func (s *stage) keys(p *phone, keys string) {
	s.t.Helper()
	for _, key := range keys {
		p.mu.Lock()
		req := p.dialog.Request(sip.INFO)
		p.mu.Unlock()
		req.SetBody("application/dtmf", []byte(string(key)))
		status := make(chan int, 1)
		_, err := p.Endpoint.Request(req, sip.Options{}, func(res *sip.Response, err error) {
			if err == nil && res.Status == 200 {
				status <- res.Status
			}
		})
		s.check(err)
		s.until("200 to the INFO", func() bool { return len(status) > 0 })
	}
}

// says waits until a menu says a phrase with the given beginning.
func (s *stage) says(phrase string) {
	s.t.Helper()
	s.until("the phrase "+phrase, func() bool {
		return slices.ContainsFunc(s.ledger.live(), func(c calls.Call) bool {
			d := c.Controlled().Dialogue
			return d != nil && strings.HasPrefix(d.Say, phrase)
		})
	})
}

// echoes checks that the caller receives as many packets as it sends, at a time when no prompt is playing.
func (s *stage) echoes() {
	s.t.Helper()
	s.hears(s.caller, nil) // an echo has another SSRC, so it counts as a sound of the switch
}

func (s *stage) leave() {
	s.t.Helper()
	s.caller.sendBye()
	s.until("200 to the BYE", func() bool { return s.caller.byeStatus() == 200 })
}

// calls checks the account, callee and reason of all CDRs.
func (s *stage) calls(want ...string) {
	s.t.Helper()
	s.wait(300 * time.Millisecond)
	s.nothingLost()
	s.ledger.mu.Lock()
	defer s.ledger.mu.Unlock()
	var got []string
	for _, r := range s.ledger.cdrs {
		got = append(got, fmt.Sprint(r.Account, " ", r.Callee, " ", r.Reason))
	}
	if !slices.Equal(got, want) {
		s.t.Errorf("CDRs %q, want %q", got, want)
	}
	s.noError(s.ledger.state.Check())
}

// expectsCall lets a party accept the SDP of another call, whose versions start again.
func (s *stage) expectsCall(p *phone) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ears[p.addr.Addr()].version = ""
}
