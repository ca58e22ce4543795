package call

import (
	"bytes"
	"net/netip"
	"slices"
	"strings"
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
	}, trunkLogin, twoServers, func(c *Config) { fakeOf(c).logins[callerAddr] = "gw1" })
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

// signed returns the number of requests with credentials that a phone has received.
func (p *phone) signed() (n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, req := range p.requests {
		if req.Headers.Get("Proxy-Authorization") != "" {
			n++
		}
	}
	return n
}

// forgeChallenges delivers each 407 of a phone with the source address of gw1.
func (w *world) forgeChallenges(p *phone) {
	w.lose(func(from, to netip.AddrPort, raw []byte) bool {
		if from != p.addr || !hasPrefix(raw, "SIP/2.0 407") {
			return false
		}
		w.net.conns[to].in <- datagram{data: bytes.Clone(raw), from: netipAddr(gwOneAddr)}
		return true
	})
}

func withContact(address string) func(*sip.Response) {
	return func(res *sip.Response) {
		res.Headers = slices.DeleteFunc(res.Headers, func(h sip.Header) bool { return h.Name == "Contact" })
		res.Headers.Add("Contact", "<sip:4420@"+address+">")
	}
}

// otherServer is a public address. It belongs to gw1 only with twoServers.
const otherServer = "198.51.100.7:5060"

func twoServers(c *Config) {
	f := fakeOf(c)
	f.logins[otherServer] = "gw1"
	f.belongs = func(gateway string, ingress bool, ip netip.Addr) bool {
		return !ingress && f.logins[ip.String()+":5060"] == gateway
	}
}

// answerForgottenCall sends a 200 with the given Contact from a phone, for a call to gw1 that the node no longer knows.
func (w *world) answerForgottenCall(from *phone, contact string) {
	w.mute(gwOneAddr)
	w.caller.call("4420")
	pause(20 * time.Second)
	w.two.says(486, false)
	pause(40 * time.Second)
	w.mute("")
	req, _ := from.last(sip.INVITE)
	res := from.state(req).response(200)
	withContact(contact)(res)
	w.copyOf(res, from)()
}

func TestOnlyTheCarrierGetsItsPassword(t *testing.T) {
	// The phone "far" is at otherServer and challenges each BYE.
	story := func(name string, want bool, tell func(w *world, far *phone), change ...func(*Config)) {
		bubble(t, name, "10", func(t *testing.T, w *world) {
			far := w.phone(otherServer)
			far.challenges(newRealm(t, "carrier.example").ask(false))
			tell(w, far)
			pause(5 * time.Second)
			signed, all := far.signed(), far.count(sip.BYE)+far.count(sip.INVITE)
			if all == 0 || want && 2*signed != all || !want && signed != 0 {
				t.Errorf("%d of %d requests have the password:\n%s", signed, all, strings.Join(w.net.lines, "\n"))
			}
		}, append([]func(*Config){trunkLogin}, change...)...)
	}
	callerNamesFar := func(w *world, _ *phone) {
		w.caller.call("4420", func(s *sip.InviteSpec) { s.Contact = "sip:x@" + otherServer })
		settle()
		w.one.says(200, true)
		settle()
	}
	callerLeft := func(w *world, far *phone) { callerNamesFar(w, far); w.one.sendBye() }
	callerIsCarrier := func(c *Config) { fakeOf(c).logins[callerAddr] = "gw1" }
	calleeNamesFar := func(w *world, far *phone) {
		w.forgeChallenges(far)
		w.caller.call("4420")
		settle()
		w.one.says(200, true, withContact(otherServer))
		settle()
		w.caller.sendBye()
	}
	story("a customer forges the carrier's address", false, func(w *world, far *phone) { w.forgeChallenges(far); callerLeft(w, far) })
	story("a customer names the carrier", false, callerLeft, twoServers)
	story("a calling carrier names a third party", false, func(w *world, far *phone) { w.forgeChallenges(far); callerLeft(w, far) }, callerIsCarrier)
	story("a calling carrier names its other server", true, callerLeft, twoServers, callerIsCarrier)
	story("the same after a takeover", true, func(w *world, far *phone) {
		callerNamesFar(w, far)
		w.restartWith(func(c *Config) { trunkLogin(c); twoServers(c); callerIsCarrier(c) })
		w.one.sendBye()
	}, twoServers, callerIsCarrier)
	story("a called carrier names a third party", false, calleeNamesFar)
	story("a called carrier names its other server", true, calleeNamesFar, twoServers)
	story("an unknown answer names a third party", false, func(w *world, far *phone) {
		w.answerForgottenCall(w.one, otherServer)
		w.forgeChallenges(far)
	})
	story("an unknown answer of a third party names the carrier", false, func(w *world, _ *phone) { w.answerForgottenCall(w.two, otherServer) }, twoServers)
	story("an unknown answer names the other server", true, func(w *world, _ *phone) { w.answerForgottenCall(w.one, otherServer) }, twoServers)
	redirect := func(w *world, to string) {
		w.configure("gw1", "redirect=recurse")
		w.caller.call("4420")
		settle()
		w.one.says(302, false, withContact(to))
		settle()
	}
	story("a redirect target forges the carrier's address", false, func(w *world, far *phone) {
		w.forgeChallenges(far)
		redirect(w, otherServer)
		far.says(407, false, far.refuseBye)
	})
	story("a redirect target names the carrier", false, func(w *world, _ *phone) {
		target := w.phone(roamingAddr)
		redirect(w, roamingAddr)
		target.says(200, true, withContact(otherServer))
		settle()
		w.caller.sendBye()
	}, twoServers)
}
