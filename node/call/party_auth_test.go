package call

import (
	"testing"
	"time"

	"tandem/sip"
	"tandem/sip/auth"
)

// challenges makes a phone respond to each BYE and PRACK with 407.
func (p *phone) challenges(with func(*sip.Response)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refuseBye = with
}

// proved fails the test unless the phone has received a request twice, the second time with the password.
func (p *phone) proved(m sip.Method, r realm) {
	p.t.Helper()
	var all []*sip.Request
	p.mu.Lock()
	for _, req := range p.requests {
		if req.Method == m {
			all = append(all, req)
		}
	}
	p.mu.Unlock()
	if len(all) != 2 || r.check(all[1]) != auth.Good || all[1].CSeq <= all[0].CSeq || all[1].DialogKey() != all[0].DialogKey() {
		p.t.Errorf("%s has received %d times %s: %+v", p.addr, len(all), m, all)
	}
}

// restartWith replaces the node by one that has another configuration.
func (w *world) restartWith(change func(*Config)) {
	w.node.stop()
	w.start(change)
	w.adoptAll()
	pause(time.Second)
}

func TestChallengedBye(t *testing.T) {
	lateAnswer := func(w *world) {
		w.caller.call("4420")
		pause(20 * time.Second)
		w.two.says(486, false)
	}
	for name, story := range map[string]func(*world){
		"the caller hangs up": func(w *world) { w.connect(); w.caller.sendBye() },
		"the switch hangs up": func(w *world) { w.connect(); w.endByOperator() },
		"after a takeover":    func(w *world) { w.connect(); w.restartWith(trunkLogin); w.caller.sendBye() },
		"an unwanted answer": func(w *world) {
			w.caller.call("4420")
			settle()
			w.one.says(200, false) // without an SDP answer
		},
		"an answer to a call that the node does not know": func(w *world) {
			w.mute(gwOneAddr)
			lateAnswer(w)
			pause(40 * time.Second)
			w.mute("")
			req, _ := w.one.last(sip.INVITE)
			w.copyOf(w.one.state(req).response(200), w.one)()
		},
	} {
		bubble(t, name, "10", func(t *testing.T, w *world) {
			carrier := newRealm(t, "carrier.example")
			w.one.challenges(carrier.ask(false))
			story(w)
			pause(5 * time.Second)
			w.one.proved(sip.BYE, carrier)
		}, trunkLogin)
	}
	bubble(t, "a carrier that has called us", "10", func(t *testing.T, w *world) {
		carrier := newRealm(t, "carrier.example")
		w.connect()
		w.caller.challenges(carrier.ask(false))
		w.one.sendBye()
		settle()
		w.caller.proved(sip.BYE, carrier)
		w.over()
	}, trunkLogin, func(c *Config) { fakeOf(c).logins = map[string]string{callerAddr: "gw1"} })
	bubble(t, "stale nonces end", "10", func(t *testing.T, w *world) {
		w.connect()
		w.one.challenges(newRealm(t, "carrier.example").ask(true))
		w.caller.sendBye()
		if w.over(); w.one.count(sip.BYE) != 1+int(w.ledger.params().AuthRetries) {
			t.Errorf("%d BYEs", w.one.count(sip.BYE))
		}
	}, trunkLogin)
	bubble(t, "another realm, after a takeover", "10", func(t *testing.T, w *world) {
		w.caller.call("4420")
		settle()
		w.one.says(407, false, newRealm(t, "carrier.example").ask(false))
		settle()
		w.one.says(200, true)
		settle()
		w.restartWith(trunkLogin)
		w.one.challenges(newRealm(t, "other.example").ask(false))
		w.caller.sendBye()
		if w.over(); w.one.count(sip.BYE) != 1 {
			t.Errorf("%d BYEs", w.one.count(sip.BYE))
		}
	}, trunkLogin)
}

func TestChallengedPrack(t *testing.T) {
	bubble(t, "in an early dialog", "10", func(t *testing.T, w *world) {
		carrier := newRealm(t, "carrier.example")
		w.one.challenges(carrier.ask(false))
		w.caller.call("4420")
		settle()
		w.one.says(180, false, func(res *sip.Response) {
			res.Headers = append(res.Headers, sip.Header{Name: "Require", Value: "100rel"}, sip.Header{Name: "RSeq", Value: "1"})
		})
		settle()
		w.one.proved(sip.PRACK, carrier)
	}, trunkLogin)
}
