package trunks

import (
	"context"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tandem/sip"
	"tandem/sip/auth"
)

// registrar is a fake registrar that challenges each REGISTER and then responds as the test specifies.
type registrar struct {
	t      *testing.T
	server *auth.Server

	mu      sync.Mutex     // guards the fields below; the test holds it except while time passes
	answers []sip.Response // responses to the next authenticated REGISTERs; 200 if none is left
	silent  bool
	got     []*sip.Request // the REGISTERs that were authenticated
	times   []time.Time
	asked   int
	reports []Report
}

func (r *registrar) send(_ netip.Addr, req *sip.Request, wait time.Duration, done func(*sip.Response, error)) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	source := sip.Peer{Addr: req.Dest.Addr}
	if r.silent {
		time.AfterFunc(wait, func() { done(nil, sip.ErrTimeout) })
		return nil
	}
	v := r.server.Check(auth.Request{Method: "REGISTER", URI: req.URI, Authorization: req.Headers.All("Authorization")},
		func(user string, a auth.Algorithm) ([]byte, bool) {
			return auth.HA1(user, "telco", "secret", a), user == "4930"
		})
	res := sip.Response{Status: 200, Source: source}
	switch {
	case v.Code != auth.Good:
		r.asked++
		res.Status, res.Reason = 401, "Unauthorized"
		for _, value := range r.server.Challenges(netip.Addr{}, netip.Addr{}, v.Code == auth.Stale) {
			res.Headers.Add("WWW-Authenticate", value)
		}
	default:
		r.got, r.times = append(r.got, req), append(r.times, time.Now())
		if len(r.answers) > 0 {
			res, r.answers = r.answers[0], r.answers[1:]
			res.Source = source
		}
	}
	go done(&res, nil)
	return nil
}

func newRegistrar(t *testing.T) (*registrar, *Registrations) {
	t.Helper()
	s, err := auth.NewServer(auth.Config{Key: make([]byte, 16), Realm: "telco", Age: 24 * time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	r := &registrar{t: t, server: s}
	regs, err := New(Config{Send: r.send, Report: func(one Report) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.reports = append(r.reports, one)
	}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- regs.Run(ctx) }()
	r.mu.Lock()
	t.Cleanup(func() {
		r.mu.Unlock()
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return r, regs
}

func telco() Trunk {
	return Trunk{
		Gateway: "telco", ServiceAddr: netip.MustParseAddr("10.0.0.1"), User: "4930", Servers: []netip.AddrPort{netip.MustParseAddrPort("192.0.2.1:5060")},
		Domain: "telco.example", Contact: "sip:4930@10.0.0.1:5060;reg=x", As: auth.Credentials{User: "4930", Password: "secret"},
	}
}

func answer(status int, headers ...string) sip.Response {
	res := sip.Response{Status: status, Reason: sip.ReasonPhrase(status)}
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		res.Headers.Add(name, value)
	}
	return res
}

func here(netip.Addr) bool { return true }

// pass advances the time and lets all due work finish.
func (r *registrar) pass(d time.Duration) {
	r.mu.Unlock()
	time.Sleep(d)
	synctest.Wait()
	r.mu.Lock()
}

// TestRegister checks that a registration authenticates, is refreshed after half of its lifetime, and is unregistered.
func TestRegister(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, regs := newRegistrar(t)
		r.answers = []sip.Response{
			answer(423, "Min-Expires: 7200"), answer(200, "Contact: <sip:4930@10.0.0.1:5060;reg=x>;expires=600"), answer(200, "Expires: 60"),
		}
		regs.Set("telco", []Trunk{telco()}, here)
		r.pass(time.Second)
		if len(r.got) != 2 || r.asked != 1 || r.got[1].Headers.Get("Expires") != "7200" || r.got[0].CallID != r.got[1].CallID || r.got[1].CSeq != 3 {
			t.Fatalf("%d proven, %d asked: %+v", len(r.got), r.asked, r.got)
		}
		r.pass(331 * time.Second) // 300 s, then 30 s
		if len(r.got) != 4 || r.asked != 1 {
			t.Errorf("%d REGISTERs after 332 s, asked %d times", len(r.got), r.asked)
		}
		regs.Set("telco", []Trunk{telco()}, here) // nothing new
		r.pass(time.Second)
		regs.Set("telco", nil, here)
		r.pass(time.Second)
		if last := r.got[len(r.got)-1]; len(r.got) != 5 || last.Headers.Get("Expires") != "0" {
			t.Errorf("not taken back: %d REGISTERs, %+v", len(r.got), last.Headers)
		}
		r.pass(24 * time.Hour)
		if len(r.got) != 5 {
			t.Errorf("%d REGISTERs after the end", len(r.got))
		}
	})
}

func TestRewrittenContactIsRefreshedInTime(t *testing.T) {
	for contacts, want := range map[string]time.Duration{
		"<sip:4930@203.0.113.9:1024>;expires=60":                                           time.Minute,
		"<sip:4930@10.0.0.1>;expires=60":                                                   time.Minute,
		"<sip:4930@192.0.2.7>;expires=3100, <sip:4930@203.0.113.9:1024>;expires=60":        time.Minute,
		"<sip:4930@192.0.2.7>;expires=20, <SIP:%34930@10.0.0.1:5060;REG=x;ob>;expires=600": 10 * time.Minute,
	} {
		k, res := registration{Trunk: telco()}, answer(200, "Contact: "+contacts)
		if got := k.granted(&res); got != want {
			t.Errorf("%s: granted %v, want %v", contacts, got, want)
		}
	}
}

// TestMoved checks that a registration is left alone when its address moves to another node.
func TestMoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, regs := newRegistrar(t)
		regs.Set("telco", []Trunk{telco()}, here)
		r.pass(time.Second)
		regs.Set("telco", nil, func(netip.Addr) bool { return false })
		r.pass(2 * time.Hour)
		if len(r.got) != 1 {
			t.Errorf("%d REGISTERs: the failover target's registration is taken back", len(r.got))
		}
	})
}

// TestRefused checks that a failed registration is retried after a minute or after Retry-After, and that a wrong
// password is sent only once.
func TestRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, regs := newRegistrar(t)
		r.answers = []sip.Response{answer(503, "Retry-After: 300 (busy)"), answer(500)}
		regs.Set("telco", []Trunk{telco()}, here)
		r.pass(299 * time.Second)
		if len(r.got) != 1 || len(r.reports) != 1 || r.reports[0].Status != 503 {
			t.Errorf("%d REGISTERs before Retry-After is over, reports %+v", len(r.got), r.reports)
		}
		r.pass(70 * time.Second)
		if len(r.got) != 3 || r.reports[len(r.reports)-1].Status != 200 {
			t.Errorf("%d REGISTERs, reports %+v", len(r.got), r.reports)
		}
		bad := telco()
		bad.As.Password = "wrong"
		r.asked = 0
		regs.Set("telco", []Trunk{bad}, here)
		r.pass(10 * time.Second)
		if r.asked != 2 || r.reports[len(r.reports)-1].Status != 401 {
			t.Errorf("%d answers with a wrong password, reports %+v", r.asked, r.reports)
		}
		r.silent = true
		regs.Set("telco", []Trunk{telco()}, here)
		r.pass(33 * time.Second)
		if last := r.reports[len(r.reports)-1]; last.Status != 408 {
			t.Errorf("after silence: %+v", last)
		}
		regs.Set("telco", nil, here)
		r.pass(time.Minute)
	})
}

// A new contact replaces the old contact. Otherwise calls would ring at both.
func TestContactChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, regs := newRegistrar(t)
		regs.Set("telco", []Trunk{telco()}, here)
		r.pass(time.Second)
		next := telco()
		next.Contact = "sip:4930@10.0.0.1:5060;reg=y"
		regs.Set("telco", []Trunk{next}, here)
		r.pass(time.Second)
		ended := map[string]string{}
		for _, req := range r.got[1:] {
			ended[req.Headers.Get("Contact")] = req.Headers.Get("Expires")
		}
		if len(ended) != 2 || ended["<"+telco().Contact+">"] != "0" || ended["<"+next.Contact+">"] != "3600" {
			t.Errorf("contacts and how long they stand: %v", ended)
		}
		regs.Set("telco", nil, here)
		r.pass(time.Second)
	})
}

// A 503 moves the registration to the next server, where it stays. The registered user differs from the digest's user.
func TestNextServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, regs := newRegistrar(t)
		trunk, second := telco(), netip.MustParseAddrPort("192.0.2.2:5060")
		trunk.User, trunk.Servers, r.answers = "line7", append(trunk.Servers, second), []sip.Response{answer(503)}
		regs.Set("telco", []Trunk{trunk}, here)
		r.pass(time.Second)
		regs.Set("telco", []Trunk{trunk}, here)
		regs.Repeat("telco")
		r.pass(shortest)
		want := Report{Gateway: "telco", ServiceAddr: trunk.ServiceAddr, Server: second, Status: 200}
		if len(r.reports) != 2 || r.reports[0] != want || r.reports[1] != want || r.got[2].To != "<sip:line7@telco.example>" {
			t.Errorf("reports %+v after the requests %+v", r.reports, r.got)
		}
	})
}
