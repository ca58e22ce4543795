package call

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/fsm/sounds"
	"tandem/sip"
)

// TestEachMomentOfControl is like TestEachMoment, for calls that are placed and changed through the API.
func TestEachMomentOfControl(t *testing.T) {
	eachMoment(t, map[string]func(*stage){
		"callback, a party moves": func(s *stage) {
			s.callBack()
			s.asks(s.one, sip.INVITE, sdpAt(mediaAt(s.one.addr.Addr(), 41000).String(), 41000, 2))
			s.listensAt(s.one, 41000)
			s.converse(s.one, s.two)
			s.part(s.two, s.one)
			s.books("c2 gw2 normal", "c1 gw1 normal")
		},
		"callback, the second party is busy": func(s *stage) {
			s.order(&calls.Originate{First: via("gw1", "c1"), Second: via("gw2", "c2")})
			s.pickUp(s.one, 200)
			s.pickUp(s.two, 486)
			s.released(s.one)
			s.books("c2 gw2 busy", "c1 gw1 normal")
		},
		"announcement": func(s *stage) {
			s.order(&calls.Originate{First: via("gw1", "c1"), Playback: calls.Playback{Sound: sounds.Tone, Times: 4, HangUp: true}})
			s.pickUp(s.one, 200)
			s.hears(s.one, nil)
			s.released(s.one)
			s.books("c1 gw1 normal")
			if d := s.ledger.lastCDR(s.t).Duration; d < 4*time.Second || d > 4200*time.Millisecond {
				s.miss("an announcement of 4 s took %s", d)
			}
		},
		"play, transfer of the caller": func(s *stage) {
			id := s.established()
			s.order(&calls.Play{Call: id, Playback: calls.Playback{Sound: sounds.Tone, Times: 60, To: calls.LegA}})
			s.hears(s.caller, nil)
			s.hears(s.one, s.caller)
			s.order(&calls.Play{Call: id})
			s.order(&calls.TransferCall{Call: id, To: via("gw2", "")})
			s.converse(s.caller, s.one)
			s.pickUp(s.two, 200)
			s.released(s.one)
			s.converse(s.caller, s.two)
			s.part(s.caller, s.two)
			s.books("c1 gw1 transferred", "c1 gw2 normal")
		},
		"blind transfer of the callee, who is on hold": func(s *stage) {
			id := s.established()
			s.hold(s.caller)
			s.order(&calls.TransferCall{Call: id, Keep: core.ByCallee, To: via("gw2", "c2"), Blind: true})
			s.released(s.caller)
			s.pickUp(s.two, 200)
			s.converse(s.one, s.two)
			if last, _ := s.one.last(sip.INVITE); !strings.Contains(string(last.Body), "a=sendrecv") {
				s.miss("the callee is left on hold")
			}
			s.part(s.two, s.one)
			s.books("c2 gw2 normal", "c1 gw1 normal")
		},
	})
}

func via(gateway, account string) calls.Dial {
	return calls.Dial{Account: account, Caller: "4930123", Callee: "4421", Gateway: gateway}
}

// takeOrders gives the node its service address and creates a second customer.
func (w *world) takeOrders() {
	w.ledger.must(w.t, &members.NodeUp{
		Node: "n1", Incarnation: w.ledger.incarnation() + 1, Level: fsm.Level,
		Addresses: []members.ServiceAddress{{IP: netipAddr(nodeAddr).Addr().String()}},
	})
	w.ledger.must(w.t, &fsm.Put{Record: &ledger.Account{ID: "c2", Type: ledger.Customer, Currency: "EUR", RateTable: "retail"}})
	w.ledger.must(w.t, &ledger.TopUp{Account: "c2", Amount: 10_000_000})
}

// order commits a call control order, as if an operator had sent it to any node.
func (s *stage) order(body core.Body) core.CallID {
	s.t.Helper()
	s.event(fmt.Sprint("order ", body.Kind()))
	return s.ledger.must(s.t, body).Call
}

// established sets up an ordinary call. TestEachMoment covers node failures during this setup.
func (s *stage) established() core.CallID {
	s.mu.Lock()
	at := s.at
	s.at = 0
	s.mu.Unlock()
	s.connect()
	s.converse(s.caller, s.one)
	s.beat()
	s.mu.Lock()
	s.at, s.n = at, 0
	s.mu.Unlock()
	return s.ledger.live()[0].ID
}

// callBack connects the two gateways, and returns the first call.
func (s *stage) callBack() core.CallID {
	s.t.Helper()
	id := s.order(&calls.Originate{First: via("gw1", "c1"), Second: via("gw2", "c2")})
	s.pickUp(s.one, 200)
	s.hears(s.one, nil)
	s.pickUp(s.two, 200)
	s.converse(s.one, s.two)
	return id
}

// pickUp makes a party ring once and then send its final response.
func (s *stage) pickUp(p *phone, status int) {
	s.t.Helper()
	s.until("INVITE", func() bool { return p.count(sip.INVITE) > 0 })
	p.says(180, false)
	s.wait(300 * time.Millisecond)
	p.says(status, status == 200)
	s.until("ACK", func() bool { return status != 200 || p.count(sip.ACK) > 0 })
	if n := p.count(sip.INVITE); n != 1 {
		s.miss("%s rang %d times", p.addr, n)
	}
}

// hears checks that party p hears speaker and nothing else. If speaker is nil, p must hear a sound that we play.
func (s *stage) hears(p, speaker *phone) {
	s.t.Helper()
	s.wait(300 * time.Millisecond)
	e, want := s.ears[p.addr.Addr()], [4]byte{}
	if speaker != nil {
		want = speaker.addr.Addr().As4()
	}
	s.mu.Lock()
	e.heard, e.voices = 0, map[[4]byte]int{}
	s.mu.Unlock()
	pause(200 * time.Millisecond)
	if s.dead.Load() { // the owner died during the check
		s.hears(p, speaker)
		return
	}
	s.mu.Lock()
	all, wanted := e.heard, e.voices[want]
	s.mu.Unlock()
	if wanted < 9 || all != wanted {
		s.miss("%s hears %d of 10 packets from %v, and %d others", p.addr, wanted, want, all-wanted)
	}
}

func (s *stage) converse(a, b *phone) {
	s.t.Helper()
	s.hears(a, b)
	s.hears(b, a)
}

func (s *stage) released(p *phone) {
	s.t.Helper()
	s.until(fmt.Sprint("BYE to ", p.addr), func() bool { return p.count(sip.BYE) > 0 })
}

// part has one party hang up on another.
func (s *stage) part(p, other *phone) {
	s.t.Helper()
	if p.count(sip.BYE)+other.count(sip.BYE) > 0 {
		s.miss("the call was dropped")
	}
	p.sendBye()
	s.until("200 to the BYE", func() bool { return p.byeStatus() == 200 })
	s.released(other)
}

// books checks the account, gateway and reason of all CDRs, and that each second was charged one cent.
func (s *stage) books(want ...string) {
	s.t.Helper()
	s.wait(300 * time.Millisecond)
	s.nothingLost()
	s.ledger.mu.Lock()
	defer s.ledger.mu.Unlock()
	var got []string
	left := map[string]billing.Amount{"c1": 10_000_000, "c2": 10_000_000}
	for _, r := range s.ledger.cdrs {
		got = append(got, fmt.Sprint(r.Account, " ", r.RoutingGateway, " ", r.Reason))
		if left[r.Account] -= r.Fee; (time.Duration(r.Fee/10_000)*time.Second - r.Duration).Abs() >= time.Second {
			s.t.Errorf("%s cost %s", r.Duration, r.Fee)
		}
	}
	if !slices.Equal(got, want) {
		s.t.Errorf("CDRs %q, want %q", got, want)
	}
	for id, funds := range left {
		if a, _ := s.ledger.state.Ledger.Account(id); a.Balance.Funds != funds || a.Balance.Reserved != 0 {
			s.t.Errorf("%s has %+v, want %s", id, a.Balance, funds)
		}
	}
	s.noError(s.ledger.state.Check())
}
