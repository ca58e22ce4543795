package phones

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/sip/auth"
)

// A scanner that looks for user names gets only occasional responses, and never more bytes than it has sent.
func TestUnknownSources(t *testing.T) {
	w := newWorld(t)
	scanner := w.phoneAt("127.0.3.1", "2001", "")
	scanner.once = true
	began, answers, bytes := time.Now(), 0, 0
	for i := range 30 {
		method := []string{"REGISTER", "INVITE"}[i%2]
		a := scanner.send(method, nil, "Subject: "+strings.Repeat("x", 300))
		if bytes += len(a.text); a.status != 0 {
			answers++
		}
	}
	most := 1 + int(time.Since(began)/askedEvery)
	if answers == 0 || answers > most {
		t.Errorf("%d answers, want at most %d", answers, most)
	}
	short := w.phoneAt("127.0.3.2", "2001", "")
	sent, got := 0, 0
	for range 30 { // retransmissions, which are always answered
		text := "REGISTER sip:x SIP/2.0\r\nVia: SIP/2.0/UDP h;rport;branch=z9hG4bK1\r\nFrom: <sip:2@x>;tag=f\r\nTo: <sip:2@x>\r\n" +
			"Call-ID: c\r\nCSeq: 1 REGISTER\r\nContent-Length: 0\r\n\r\n"
		if _, err := short.conn.Write([]byte(text)); err != nil {
			t.Fatal(err)
		}
		sent, got = sent+len(text), got+len(short.read(shortPause).text)
	}
	if got == 0 || got > sent+maxAdvance {
		t.Errorf("%d bytes got %d", sent, got)
	}
	select {
	case k := <-w.overdue:
		t.Errorf("%+v is over before its time", k)
	default:
	}
	if over := w.service.bans.overdue(time.Now().Add(proofWait)); len(over) != 1 || over[0].Count != 15 || over[0].Callee != "tandem" && over[0].Caller != "2001" {
		t.Errorf("calls of unproven sources: %+v", over)
	}
}

// Source addresses can be forged. However many forged datagrams arrive, a real phone at that address is still
// challenged and then served.
func TestForgedSources(t *testing.T) {
	w := newWorld(t)
	forger := w.phoneAt("127.0.3.4", "1001", "")
	forger.once = true
	done, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for n := 0; ; n++ {
			select {
			case <-done:
				return
			case <-time.After(20 * time.Millisecond):
				fmt.Fprintf(forger.conn, "REGISTER sip:tandem SIP/2.0\r\nVia: SIP/2.0/UDP 127.0.3.4;branch=z9hG4bK%d\r\nFrom: <sip:1001@tandem>;tag=f\r\n"+
					"To: <sip:1001@tandem>\r\nCall-ID: f%d\r\nCSeq: 1 REGISTER\r\nContent-Length: 0\r\n\r\n", n, n)
			}
		}
	}()
	time.Sleep(200 * time.Millisecond)
	if a := w.phoneAt("127.0.3.4", "1001", "wonder").register("Contact: <sip:a@198.51.100.7>"); a.status != 200 {
		t.Errorf("the phone got %+v", a)
	}
	close(done)
	<-stopped
	if n := w.proven.Load(); n != 1 {
		t.Errorf("the other nodes have heard %d times of a right password", n)
	}
	office := netip.MustParseAddr("198.51.100.7")
	w.service.Hear(Login{Source: netip.AddrPortFrom(office, 5060), User: "1001"})
	if w.service.Unproven(office) {
		t.Error("who has shown a password to another node is an unproven source")
	}
}

// A phone that ignores a challenge with both SHA-256 and MD5 and starts a new request is offered only MD5 from then on.
// Other phones are still offered both.
func TestPhonesThatGiveUp(t *testing.T) {
	w := newWorld(t, auth.SHA256, auth.MD5) // as a node offers them by default
	old, modern := w.phoneAt("127.0.3.5", "1001", "wonder"), w.phoneAt("127.0.3.5", "1002", "wonder")
	asked := func(p *phone, agent string) int {
		return len(p.send("REGISTER", nil, "User-Agent: "+agent).header.Values("Www-Authenticate"))
	}
	if n := asked(old, "adapter 1"); n != 2 {
		t.Fatalf("a phone was asked for %d algorithms at first", n)
	}
	for range 2 {
		if n := asked(old, "adapter 1"); n != 1 {
			t.Errorf("it was asked for %d after it had given up", n)
		}
	}
	if n := asked(old, "baresip v1.0.0 (x86_64/linux)"); n != 1 {
		t.Errorf("one that is known to give up was asked for %d", n)
	}
	for range 2 {
		if a := modern.register("User-Agent: phone 9"); a.status != 200 {
			t.Fatalf("got %+v", a)
		}
	}
	if n := asked(modern, "phone 9"); n != 2 {
		t.Errorf("a phone that answers was asked for %d", n)
	}
}

// An address with a registered phone counts as authenticated on every node, until the registration ends.
func TestHomes(t *testing.T) {
	w := newWorld(t)
	home := netip.MustParseAddr("198.51.100.7")
	put := &directory.PutBinding{
		Number: "1001", CallID: "a", CSeq: 1, Contacts: []directory.Contact{{URI: "sip:a@198.51.100.7", For: time.Hour}},
		Flow: directory.Flow{ServiceAddr: "203.0.113.21", Via: "udp", Peer: core.AddrFrom4(home.As4(), 5060)},
	}
	if r := w.apply(put); r.Code != core.OK {
		t.Fatalf("%+v", r)
	}
	for range 2 {
		w.service.Follow("1001")
	}
	if w.service.Unproven(home) || !w.service.Unproven(netip.MustParseAddr("198.51.100.8")) {
		t.Error("the wrong address is an unproven source's")
	}
	w.apply(&directory.DropBinding{Number: "1001", CallID: "a", CSeq: 2})
	w.service.Follow("1001")
	if !w.service.Unproven(home) {
		t.Error("an address is remembered without its phone")
	}
}
