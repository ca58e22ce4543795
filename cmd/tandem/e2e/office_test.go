//go:build e2e

package e2e_test

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tandem/sip"
	"tandem/sip/siptest"
)

const (
	officePassword = "horse-battery"
	// officeWait is the timeout for each step of a phone.
	officeWait = 10 * time.Second
)

// deskPhone is a phone in an office behind a NAT. It knows its private address only.
type deskPhone struct {
	*siptest.Agent
	t      *testing.T
	number string
	at     netip.AddrPort // its registrar
}

// phone puts a phone into an office.
func (s *installed) phone(office *host, ip, number, password string) *deskPhone {
	s.t.Helper()
	conn, err := office.listen(netip.MustParseAddrPort(ip + ":5060"))
	if err != nil {
		s.t.Fatal(err)
	}
	agent := siptest.New(s.t, conn, siptest.Device{
		RTP: netip.MustParseAddrPort(ip + ":4000"), User: number, Name: "Desk", Password: password, AutoAnswer: true, Timeout: officeWait,
	})
	return &deskPhone{Agent: agent, t: s.t, number: number, at: s.sip[0]}
}

func (p *deskPhone) register() int { return p.Register(sip.Peer{Addr: p.at}) }

func (p *deskPhone) call(number string) int {
	return p.Connect("sip:"+number+"@"+p.at.Addr().String(), p.at)
}

// awaitAck waits for the ACK of the last INVITE that the phone has received, and returns that INVITE.
func (p *deskPhone) awaitAck() *sip.Request {
	p.t.Helper()
	invites := p.Received(sip.INVITE)
	last := invites[len(invites)-1]
	within(p.t, officeWait, "the phone gets an ACK", func() (bool, string) {
		return slices.ContainsFunc(p.Received(sip.ACK), func(ack *sip.Request) bool { return ack.CallID == last.CallID && ack.CSeq == last.CSeq }), p.number
	})
	return last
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
	s.tandem("account", "create", "acme", "--type", "customer", "--currency", "USD")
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
			From: "<sip:" + p.number + "@tandem>;tag=a", FromTag: "a", To: "<sip:tandem>", CallID: p.Endpoint.NewIdentifier(), CSeq: 1,
		}
		if p.Do(check) == 408 {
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
		if from := b.awaitAck().From; !strings.HasPrefix(from, `"Desk"`) {
			t.Errorf("%s is not shown the caller's name: %s", b.number, from)
		}
		time.Sleep(150 * time.Millisecond) // talk time; also keeps a phone below ten calls per second
		for _, on := range []bool{true, false} {
			a.Hold(on)
			if status := a.Wait(); status != 200 || b.Stream().Paused != on {
				t.Fatalf("hold %v by %s got %d, and %s has the stream %+v", on, a.number, status, b.number, b.Stream())
			}
			b.awaitAck()
		}
		first, second := a, b
		if calls%2 == 1 {
			first, second = b, a
		}
		if status := first.Disconnect(); status != 200 {
			t.Fatalf("the BYE of %s got %d", first.number, status)
		}
		within(t, officeWait, "the other phone gets a BYE", func() (bool, string) { return second.Status().Ended, second.number })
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
