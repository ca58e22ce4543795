//go:build e2e

package e2e_test

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"tandem/sip"
	"tandem/sip/auth"
)

const (
	officePassword = "horse-battery"
	// officeWait is the timeout for each step of a phone.
	officeWait = 10 * time.Second
	officeSDP  = "v=0\r\no=- 1 %d IN IP4 %[2]s\r\ns=-\r\nc=IN IP4 %[2]s\r\nt=0 0\r\nm=audio 4000 RTP/AVP 8\r\na=rtpmap:8 PCMA/8000\r\na=%[3]s\r\n"
)

// deskPhone is a phone in an office behind a NAT. It knows its private address only.
type deskPhone struct {
	*sip.Endpoint
	t        *testing.T
	ip       string
	number   string
	password string
	at       netip.AddrPort // its registrar
	proofs   auth.Trunks

	mu     sync.Mutex // guards dialog
	dialog sip.Dialog
	heard  chan string // events received in a call: INVITE, ACK, hold, BYE
}

// phone puts a phone into an office.
func (s *installed) phone(office *host, ip, number, password string) *deskPhone {
	s.t.Helper()
	conn, err := office.listen(netip.MustParseAddrPort(ip + ":5060"))
	if err != nil {
		s.t.Fatal(err)
	}
	p := &deskPhone{t: s.t, ip: ip, number: number, password: password, at: s.sip[0], heard: make(chan string, 64)}
	if p.Endpoint, err = sip.New(sip.Config{Packet: conn, Handler: p}); err != nil {
		s.t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- p.Run(ctx) }()
	s.t.Cleanup(func() {
		stop()
		if err := <-done; err != nil {
			s.t.Error(err)
		}
	})
	return p
}

// Request handles incoming calls and in-dialog requests.
func (p *deskPhone) Request(req *sip.Request, tx *sip.ServerTx) {
	p.mu.Lock()
	defer p.mu.Unlock()
	what := string(req.Method)
	switch {
	case req.Method == sip.INVITE:
		state, direction := req.Invite("desk"+p.number), "sendrecv"
		if strings.Contains(string(req.Body), "a=sendonly") {
			what, direction = "hold", "recvonly"
		}
		if req.ToTag == "" {
			if !strings.HasPrefix(req.From, `"Desk"`) {
				p.t.Errorf("%s is not shown the caller's name: %s", p.number, req.From)
			}
			var err error
			if p.dialog, err = state.Dialog(p.Contact(p.number, sip.UDP)); err != nil {
				p.t.Error(err)
			}
		}
		res := state.Response(200)
		res.Headers.Add("Contact", "<"+p.Contact(p.number, sip.UDP)+">")
		res.SetBody("application/sdp", fmt.Appendf(nil, officeSDP, req.CSeq, p.ip, direction))
		tx.Respond(res)
	case tx != nil:
		tx.Respond(req.Response(200, ""))
	}
	if req.Method != sip.OPTIONS {
		p.heard <- what
	}
}
func (p *deskPhone) Canceled(*sip.ServerTx, *sip.Request) {}
func (p *deskPhone) AckTimeout(*sip.ServerTx)             { p.t.Errorf("%s: no ACK came for 32 s", p.number) }
func (p *deskPhone) UnmatchedResponse(*sip.Response)      {}

// hears waits for an event in the phone's call.
func (p *deskPhone) hears(what string) {
	p.t.Helper()
	for end := time.After(officeWait); ; {
		select {
		case got := <-p.heard:
			if got == what {
				return
			}
		case <-end:
			p.t.Fatalf("%s hears no %s", p.number, what)
		}
	}
}

// ask sends a request and returns its final response, or nil if there is none.
func (p *deskPhone) ask(req *sip.Request) *sip.Response {
	answer := make(chan *sip.Response, 1)
	_, err := p.Endpoint.Request(req, sip.Options{FirstResponse: officeWait}, func(res *sip.Response, err error) {
		if err != nil || res.Status >= 200 {
			select {
			case answer <- res:
			default: // a retransmitted 200
			}
		}
	})
	if err != nil {
		p.t.Error(err)
		return nil
	}
	return <-answer
}

// prove sends a request. If the request is challenged, it sends it again with credentials.
func (p *deskPhone) prove(req *sip.Request) (*sip.Request, *sip.Response) {
	res := p.ask(req)
	if res == nil || res.Status != 401 && res.Status != 407 {
		return req, res
	}
	name := map[int]string{401: "WWW-Authenticate", 407: "Proxy-Authenticate"}[res.Status]
	proof, err := p.proofs.Answer("", auth.Credentials{User: p.number, Password: p.password},
		auth.Refusal{Status: res.Status, Challenges: res.Headers.All(name)}, string(req.Method), req.URI)
	if err != nil {
		return req, res
	}
	again := *req
	again.CSeq, again.Branch = req.CSeq+1, ""
	again.Headers = append(append(sip.Headers{}, req.Headers...), sip.Header{Name: proof.Name, Value: proof.Value})
	return &again, p.ask(&again)
}

// register registers the phone, and returns the response's status, or 0 if there is no response.
func (p *deskPhone) register() int {
	req := &sip.Request{
		Method: sip.REGISTER, URI: "sip:" + p.at.Addr().String(), Dest: sip.Peer{Addr: p.at}, MaxForwards: 70,
		From: "<sip:" + p.number + "@tandem>;tag=a", FromTag: "a", To: "<sip:" + p.number + "@tandem>", CallID: p.NewIdentifier(), CSeq: 1,
	}
	req.Headers.Add("Contact", "<"+p.Contact(p.number, sip.UDP)+">")
	if _, res := p.prove(req); res != nil {
		return res.Status
	}
	return 0
}

// call calls a number and returns the status of the answer, which it acknowledges.
func (p *deskPhone) call(number string) int {
	uri := "sip:" + number + "@" + p.at.Addr().String()
	req, err := sip.NewInvite(sip.InviteSpec{
		URI: uri, Dest: sip.Peer{Addr: p.at}, From: `"Desk" <sip:` + p.number + "@tandem>", To: "<" + uri + ">", CallID: p.NewIdentifier(), FromTag: "a",
		Contact: p.Contact(p.number, sip.UDP), MaxForwards: 70, ContentType: "application/sdp", Body: fmt.Appendf(nil, officeSDP, 1, p.ip, "sendrecv"),
	})
	if err != nil {
		p.t.Error(err)
		return 0
	}
	sent, res := p.prove(req)
	if res == nil || res.Status != 200 {
		if res != nil {
			return res.Status
		}
		return 0
	}
	d, err := sip.NewClientDialog(sent, res)
	if err == nil {
		err = p.Send(d.Ack())
	}
	if err != nil {
		p.t.Error(err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dialog = d
	return 200
}

// inside sends a request in the phone's call.
func (p *deskPhone) inside(method sip.Method, direction string) {
	p.t.Helper()
	p.mu.Lock()
	req := p.dialog.Request(method)
	if direction != "" {
		req.SetBody("application/sdp", fmt.Appendf(nil, officeSDP, req.CSeq, p.ip, direction))
	}
	ack := p.dialog.Ack()
	p.mu.Unlock()
	res := p.ask(req)
	if res == nil || res.Status != 200 {
		p.t.Fatalf("%s of %s got %+v", method, p.number, res)
	}
	if method == sip.INVITE {
		if err := p.Send(ack); err != nil {
			p.t.Error(err)
		}
	}
}

// TestOffice puts five phones behind one NAT. One has a wrong password, and one never sends credentials. The other
// three must be able to call, be called, hold and hang up without being affected.
func TestOffice(t *testing.T) {
	last := 10 * time.Second
	if os.Getenv("TANDEM_E2E_FULL") != "" {
		last = 10 * time.Minute
	}
	e := newEthernet(t)
	office := e.office("office", "10.0.0.40")
	s := e.install()
	s.tandem("account", "create", "acme", "--type", "client", "--currency", "USD")
	for i := range 4 {
		s.tandem("phone", "create", fmt.Sprint(2001+i), "--account", "acme", "--password", officePassword)
	}
	within(t, officeWait, "all nodes know the phones", func() (bool, string) {
		_, _, err := s.Replica(0).Phone(t.Context(), "2004")
		return err == nil, fmt.Sprint(err)
	})

	var others sync.WaitGroup
	over := make(chan struct{})
	defer others.Wait()
	defer close(over)
	wrong, silent := s.phone(office, "192.168.1.13", "2004", "battery-horse"), s.phone(office, "192.168.1.14", "2009", "")
	for _, pest := range []func() int{wrong.register, func() int { return silent.call("2001") }} {
		others.Go(func() {
			for {
				if status := pest(); status == 200 {
					t.Error("who has no password was let in")
				}
				select {
				case <-over:
					return
				case <-time.After(300 * time.Millisecond):
				}
			}
		})
	}
	time.Sleep(2 * time.Second) // let these two phones fail for a while first

	var phones []*deskPhone
	for i := range 3 {
		p := s.phone(office, fmt.Sprintf("192.168.1.%d", 10+i), fmt.Sprint(2001+i), officePassword)
		if status := p.register(); status != 200 {
			t.Fatalf("phone %s registers: %d", p.number, status)
		}
		check := &sip.Request{
			Method: sip.OPTIONS, URI: "sip:tandem", Dest: sip.Peer{Addr: p.at}, MaxForwards: 70,
			From: "<sip:" + p.number + "@tandem>;tag=a", FromTag: "a", To: "<sip:tandem>", CallID: p.NewIdentifier(), CSeq: 1,
		}
		if p.ask(check) == nil {
			t.Errorf("phone %s checks its registrar and gets no answer", p.number)
		}
		phones = append(phones, p)
	}
	calls, registered := 0, time.Now()
	for end := time.Now().Add(last); time.Now().Before(end); calls++ {
		a, b := phones[calls%3], phones[(calls+1)%3]
		if status := a.call(b.number); status != 200 {
			t.Fatalf("call %d, from %s to %s: %d", calls+1, a.number, b.number, status)
		}
		b.hears("ACK")
		time.Sleep(150 * time.Millisecond) // talk time; also keeps a phone below ten calls per second
		a.inside(sip.INVITE, "sendonly")
		b.hears("hold")
		a.inside(sip.INVITE, "sendrecv")
		b.hears("INVITE")
		first, second := a, b
		if calls%2 == 1 {
			first, second = b, a
		}
		first.inside(sip.BYE, "")
		second.hears("BYE")
		if time.Since(registered) > time.Minute {
			registered = time.Now()
			for _, p := range phones {
				if status := p.register(); status != 200 {
					t.Fatalf("phone %s registers again: %d", p.number, status)
				}
			}
		}
	}
	if calls < 3 {
		t.Errorf("%d calls", calls)
	}
	if rows := strings.Count(s.tandem("cdr", "search", "--answered", "-o", "csv"), "\n") - 1; rows != calls {
		t.Errorf("the export has %d of %d calls", rows, calls)
	}
	if why := s.tandem("blacklist", "why", "10.0.0.40"); !strings.Contains(why, "2004") {
		t.Errorf("the phone with the wrong password is not listed:\n%s", why)
	}
	if shown := s.tandem("phone", "show", "2004"); !strings.Contains(shown, "not heard: 10.0.0.40") {
		t.Errorf("phone show does not say why it is not heard:\n%s", shown)
	}
	s.phone(e.host("wrong-source", "10.0.0.66"), "10.0.0.66", "2009", "").call("2001")
	within(t, officeWait, "the calls without a password are on record", func() (bool, string) {
		out := s.tandem("cdr", "search", "--reason", "unknown-source", "-o", "json")
		return strings.Contains(out, "10.0.0.66"), out
	})
	t.Logf("%d calls", calls)
}
