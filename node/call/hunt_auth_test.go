package call

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"tandem/sip"
	"tandem/sip/auth"
)

// trunkLogin configures our credentials for the first gateway.
func trunkLogin(c *Config) {
	fakeOf(c).belongs = func(gateway string, ingress bool, ip netip.Addr) bool {
		return gateway == "gw1" && !ingress && ip == netip.MustParseAddrPort(gwOneAddr).Addr()
	}
	fakeOf(c).logins = map[string]string{gwOneAddr: "gw1"}
	fakeOf(c).login = func(gateway string) (auth.Credentials, bool) {
		return auth.Credentials{User: "4930", Password: "secret"}, gateway == "gw1"
	}
}

// realm is a gateway that requires digest authentication.
type realm struct {
	*auth.Server
	name string
}

func newRealm(t *testing.T, name string) realm {
	t.Helper()
	s, err := auth.NewServer(auth.Config{Key: []byte("a key of the carrier's"), Realm: name})
	if err != nil {
		t.Fatal(err)
	}
	return realm{s, name}
}

var nowhere netip.Addr

// ask adds the challenges to a 407.
func (r realm) ask(stale bool) func(*sip.Response) {
	return func(res *sip.Response) {
		for _, value := range r.Challenges(nowhere, nowhere, stale) {
			res.Headers.Add("Proxy-Authenticate", value)
		}
	}
}

func (r realm) check(req *sip.Request) auth.Code {
	return r.Check(auth.Request{
		Method: string(req.Method), URI: req.URI, Authorization: req.Headers.All("Proxy-Authorization"), Source: nowhere, Local: nowhere,
	}, func(user string, a auth.Algorithm) ([]byte, bool) {
		return auth.HA1(user, r.name, "secret", a), user == "4930" && a == auth.SHA256
	}).Code
}

// TestProve: a gateway that challenges us gets a new INVITE in the same dialog with the stronger digest, which a new
// owner can continue. The next call sends its credentials without being challenged.
func TestProve(t *testing.T) {
	bubble(t, "asked, ringing, taken over", "10", func(t *testing.T, w *world) {
		carrier := newRealm(t, "carrier.example")
		w.caller.call("4420")
		settle()
		first, _ := w.one.last(sip.INVITE)
		w.one.says(407, false, carrier.ask(false))
		settle()
		second, _ := w.one.last(sip.INVITE)
		if got := carrier.check(second); got != auth.Good || second.CallID != first.CallID || second.FromTag != first.FromTag || second.CSeq != 2 || second.Branch == first.Branch {
			t.Fatalf("outcome %d of %+v after %+v", got, second, first)
		}
		w.one.says(180, false)
		settle()
		w.node.stop()
		w.start(trunkLogin)
		w.t.Cleanup(w.node.stop)
		w.adoptAll()
		pause(time.Second)
		w.one.says(200, true)
		settle()
		w.caller.want(100, 180, 200)
		if n := w.one.count(sip.INVITE); n != 2 {
			t.Errorf("%d INVITEs", n)
		}
		w.caller.sendBye()
		settle()
		if w.one.byes != 1 {
			t.Error("the gateway's leg is left over")
		}
		w.over()
	}, trunkLogin)
	bubble(t, "taken over before anybody rings", "10", func(t *testing.T, w *world) {
		carrier := newRealm(t, "carrier.example")
		w.caller.call("4420")
		settle()
		w.one.says(407, false, carrier.ask(false))
		settle()
		w.node.stop()
		w.start(trunkLogin)
		w.t.Cleanup(w.node.stop)
		w.adoptAll()
		pause(time.Second)
		if w.one.count(sip.CANCEL) != 1 {
			t.Error("what the dead node has sent rings on")
		}
		w.one.says(407, false, carrier.ask(false))
		settle()
		w.one.says(200, true)
		settle()
		if req, _ := w.one.last(sip.INVITE); req.CSeq != 4 || carrier.check(req) != auth.Good {
			t.Errorf("%+v", req)
		}
		if w.caller.final().Status != 200 {
			t.Errorf("the caller got %v", w.caller.statuses())
		}
		w.caller.sendBye()
		w.over()
	}, trunkLogin)
	bubble(t, "ahead, then stale", "10", func(t *testing.T, w *world) {
		carrier := newRealm(t, "carrier.example")
		call := func(statuses ...int) {
			t.Helper()
			w.caller.call("4420")
			settle()
			for _, status := range statuses {
				w.one.says(status, false, carrier.ask(status == 407 && len(statuses) == 3))
				settle()
			}
		}
		call(407, 486)
		call(486)
		if req, _ := w.one.last(sip.INVITE); carrier.check(req) != auth.Good || w.one.count(sip.INVITE) != 3 {
			t.Errorf("%d INVITEs, the last one %+v", w.one.count(sip.INVITE), req.Headers)
		}
		call(407, 407, 486)
		if req, _ := w.one.last(sip.INVITE); carrier.check(req) != auth.Good || req.CSeq != 3 {
			t.Errorf("after stale nonces: %+v", req)
		}
		w.over()
	}, trunkLogin)
	bubble(t, "wrong password", "10", func(t *testing.T, w *world) {
		carrier := newRealm(t, "carrier.example")
		w.caller.call("4420")
		settle()
		for range 2 {
			w.one.says(407, false, carrier.ask(false))
			settle()
		}
		if w.one.count(sip.INVITE) != 2 || w.two.count(sip.INVITE) != 1 {
			t.Error("the next gateway did not get the call after two refusals")
		}
		w.two.says(486, false)
		w.over()
	}, trunkLogin)
}

// TestNoProof: we send no digest (CVE-2021-41158) for another realm, to another gateway, or to a customer.
func TestNoProof(t *testing.T) {
	none := func(t *testing.T, p *phone) {
		t.Helper()
		p.mu.Lock()
		defer p.mu.Unlock()
		for _, req := range p.requests {
			if req.Headers.Get("Authorization")+req.Headers.Get("Proxy-Authorization") != "" {
				t.Errorf("%s %s has a digest", req.Method, req.URI)
			}
		}
	}
	bubble(t, "another gateway", "10", func(t *testing.T, w *world) {
		w.caller.call("4420")
		settle()
		w.one.says(503, false)
		settle()
		w.two.says(407, false, newRealm(t, "carrier.example").ask(false))
		settle()
		none(t, w.two)
		w.over()
	}, trunkLogin)
	bubble(t, "another realm", "10", func(t *testing.T, w *world) {
		w.caller.call("4420")
		settle()
		w.one.says(407, false, newRealm(t, "elsewhere.example").ask(false))
		settle()
		w.two.says(486, false)
		settle()
		none(t, w.one)
		w.over()
	}, func(c *Config) {
		fakeOf(c).login = func(string) (auth.Credentials, bool) {
			return auth.Credentials{User: "4930", Password: "secret", Realm: "carrier.example"}, true
		}
	})
	bubble(t, "the caller's leg", "10", func(t *testing.T, w *world) {
		w.connect()
		w.caller.challenges(newRealm(t, "carrier.example").ask(false))
		w.endByOperator()
		pause(5 * time.Second)
		none(t, w.caller)
		if w.one.count(sip.BYE) != 1 || w.caller.count(sip.BYE) != 1 {
			t.Error("want one BYE for each leg")
		}
		w.over()
	}, trunkLogin)
	bubble(t, "re-INVITE", "10", func(t *testing.T, w *world) {
		w.connect()
		carrier := newRealm(t, "carrier.example")
		w.caller.asks(sip.INVITE, strings.NewReplacer("sendrecv", "sendonly", "o=- 7 1", "o=- 7 2").Replace(w.caller.sdp))
		settle()
		w.one.says(407, false, carrier.ask(false))
		settle()
		if req, _ := w.one.last(sip.INVITE); carrier.check(req) != auth.Good || !strings.Contains(string(req.Body), "sendonly") {
			t.Errorf("our re-INVITE after the gateway's challenge: %+v", req)
		}
		w.one.says(200, true)
		settle()
		if got := w.caller.answers(); len(got) == 0 || got[len(got)-1].Status != 200 {
			t.Errorf("the caller got %+v", got)
		}
		w.caller.sendBye()
		w.over()
	}, trunkLogin)
}
