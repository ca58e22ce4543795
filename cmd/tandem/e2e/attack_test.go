//go:build e2e

package e2e_test

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// The addresses of the attackers, and of a legitimate user who knows the password.
const (
	crackerIP = "127.0.0.1" // sipvicious always sends from this address
	scannerIP = "127.0.0.91"
	trustedIP = "127.0.0.92"
	spooferIP = "127.0.0.93"
)

// TestAttackers runs common attack tools and techniques against a cluster that has a phone, a customer and live calls.
// The unit tests cover individual hostile messages. This test covers large volumes, and checks that a block applies on
// all nodes.
func TestAttackers(t *testing.T) {
	l := newLab(t, "1000", "", askForMD5) // svcrack supports only MD5
	l.mainCarrier("carrier")
	l.must("phone", "create", "1001", "--account", "acme", "--password", "wonderwall")
	// The tools use the address of a registered phone, because an unknown source would get almost no responses.
	registerPhone(t, &net.UDPAddr{IP: net.ParseIP(crackerIP), Port: 5099}, l.nodes[0], "1001", "wonderwall")
	t.Run("wrong-source", l.sendUnauthenticated)
	t.Run("scanner", l.scanned)
	t.Run("brute force", l.cracked)
	t.Run("spoofed requests", l.spoofed)
	t.Run("broken requests", l.broken)
	t.Run("flood", l.flooded)
	l.balanced(l.settled(10 * time.Second))
}

// runSIPVicious runs a sipvicious tool and returns its output. The tool is stopped if it keeps waiting for responses.
func (l *lab) runSIPVicious(t *testing.T, tool string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 12*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, tool, args...)
	cmd.Dir = l.dir
	out, err := cmd.CombinedOutput()
	if err != nil && ctx.Err() == nil {
		t.Errorf("%s: %v", tool, err)
	}
	return string(out)
}

// sendUnauthenticated sends requests to all nodes from an address that has never authenticated. It gets at most five
// responses. A later request is answered again, because a new phone at that address must not suffer for requests that
// were forged in its name.
func (l *lab) sendUnauthenticated(t *testing.T) {
	scanner := newRaw(t, scannerIP)
	methods := []string{"REGISTER", "INVITE", "OPTIONS", "SUBSCRIBE", "MESSAGE"}
	for i := range 300 {
		scanner.send(l.nodes[i%len(l.nodes)], outside(methods[i%len(methods)], l.nodes[i%len(l.nodes)], scanner, fmt.Sprintf("scan%d", i)))
		if i%3 == 2 {
			time.Sleep(time.Millisecond)
		}
	}
	if err := scanner.conn.SetReadDeadline(time.Now().Add(time.Second)); err != nil {
		t.Fatal(err)
	}
	var answers []string
	for buf := make([]byte, 65536); ; {
		n, err := scanner.conn.Read(buf)
		if err != nil {
			break
		}
		status, _, _ := strings.Cut(string(buf[:n]), "\r\n")
		answers = append(answers, status)
	}
	if len(answers) == 0 || len(answers) > 5 {
		t.Errorf("%d answers: %q", len(answers), answers)
	}
	time.Sleep(4 * time.Second)
	if m := l.nodes[0]; !strings.HasPrefix(scanner.ask(m, outside("REGISTER", m, scanner, "later"), 3*time.Second), "SIP/2.0 401") {
		t.Errorf("%s does not challenge a new phone at the address", m.name)
	}
	t.Logf("%d answers to 300 requests", len(answers))
}

// scanned scans for SIP servers and for extensions, and checks that none are found.
func (l *lab) scanned(t *testing.T) {
	var wg sync.WaitGroup
	for i, args := range [][]string{
		{"svmap", l.nodes[0].ip, l.nodes[1].ip, l.nodes[2].ip},
		{"svwar", "--maximumtime", "1", "--force", "-m", "REGISTER", "-e", "995-1005", l.nodes[1].ip},
		{"svwar", "--maximumtime", "1", "--force", "-m", "INVITE", "-e", "995-1005", l.nodes[2].ip},
	} {
		wg.Go(func() {
			out := l.runSIPVicious(t, args[0], append([]string{"-P", strconv.Itoa(5090 + i)}, args[1:]...)...)
			if !strings.Contains(out, "found nothing") {
				t.Errorf("%v found\n%s", args, out)
			}
		})
	}
	wg.Wait()
}

// cracked guesses the phone's password at one node, until all nodes ignore the attacker. Other users are still
// challenged as before.
func (l *lab) cracked(t *testing.T) {
	words := strings.Repeat("guess\n", 50) + "wonderwall\n"
	out := l.runSIPVicious(t, "svcrack", "--maximumtime", "1", "-u", "1001", "-d", l.file("words", "%s", words), l.nodes[0].ip)
	if strings.Contains(out, "| wonderwall") {
		t.Errorf("svcrack found the password:\n%s", out)
	}
	within(t, 5*time.Second, "the attacker is blocked", func() (bool, string) {
		list := l.must("blacklist", "list", "--list", "address")
		return strings.Contains(list, crackerIP), list
	})
	friend := newRaw(t, trustedIP)
	for i, m := range l.nodes {
		if got := friend.ask(m, outside("REGISTER", m, friend, fmt.Sprintf("friend%d", i)), 3*time.Second); !strings.HasPrefix(got, "SIP/2.0 401") {
			t.Errorf("%s does not challenge a legitimate user: %q", m.name, got)
		}
	}
}

// spoofed sends forged in-dialog requests that appear to come from the parties of live calls.
func (l *lab) spoofed(t *testing.T) {
	const calls = 10
	customer, unknown := newRaw(t, customerIP), newRaw(t, spooferIP)
	answers := make([]string, calls)
	for i := range answers {
		m := l.nodes[i%len(l.nodes)]
		invite := outside("INVITE", m, customer, fmt.Sprintf("victim%d", i))
		answers[i] = customer.ask(m, invite, 5*time.Second)
		if !strings.HasPrefix(answers[i], "SIP/2.0 200") {
			t.Fatalf("call %d was not answered: %q", i, answers[i])
		}
		customer.send(m, inside("ACK", answers[i], customer, 1))
	}
	for n := range length(3000, 100_000) {
		i := n % calls
		m := l.nodes[i%len(l.nodes)]
		method := []string{"BYE", "INVITE", "UPDATE", "CANCEL"}[n/calls%4]
		text := inside(method, answers[i], unknown, n+2)
		if n/calls%8 < 4 { // right tags from a wrong address
			unknown.send(m, text)
		} else { // wrong tags from the right address
			customer.send(m, strings.Replace(text, ";tag=", ";tag=x", 1+n%2))
		}
		if n%100 == 99 {
			time.Sleep(time.Millisecond) // the kernel drops packets at a higher rate
		}
	}
	within(t, 10*time.Second, "all calls are still up", func() (bool, string) {
		s, _, err := l.api.Status(t.Context())
		return err == nil && s.Calls == calls, fmt.Sprintf("%d of %d, %v", s.Calls, calls, err)
	})
	for i, answer := range answers {
		bye := inside("BYE", answer, customer, 1_000_000)
		if got := customer.askWithRetries(l.nodes[i%len(l.nodes)], bye); !strings.HasPrefix(got, "SIP/2.0 200") {
			t.Errorf("the right BYE of call %d got %q", i, got)
		}
	}
}

// flooded makes calls while unknown sources send all kinds of packets to all nodes.
func (l *lab) flooded(t *testing.T) {
	const sources = 60
	rate, seconds := length(10_000, 30_000), length(4, 60)
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	sent := 0
	wg.Go(func() {
		var raws []*raw
		for i := range sources {
			raws = append(raws, newRaw(t, fmt.Sprintf("127.0.1.%d", i+1)))
		}
		for began := time.Now(); ctx.Err() == nil; time.Sleep(time.Millisecond) {
			for due := int(time.Since(began).Seconds() * float64(rate)); sent < due; sent++ {
				from, m := raws[sent%sources], l.nodes[sent%len(l.nodes)]
				method := []string{"REGISTER", "INVITE", "OPTIONS", "GARBAGE"}[sent%4]
				from.send(m, outside(method, m, from, fmt.Sprintf("flood%d", sent)))
			}
		}
	})
	phones := l.finish(l.customers(traffic{prefix: "49", caller: "442079460000", cps: 20, calls: 20 * seconds, talk: time.Second}),
		time.Duration(seconds+30)*time.Second)
	stop()
	wg.Wait()
	failed := 0
	for _, p := range phones {
		if p.done < 0 {
			failed++
		}
	}
	if len(phones) != 20*seconds || failed*1000 > len(phones) {
		t.Errorf("%d of %d calls failed", failed, len(phones))
	}
	t.Logf("%d calls beside %d hostile packets, %d failed, set up in %v at most", len(phones), sent, failed, slowest(phones))
}

// raw is a peer that can send arbitrary bytes.
type raw struct {
	t    *testing.T
	conn *net.UDPConn
}

func newRaw(t *testing.T, ip string) *raw {
	t.Helper()
	conn, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.ParseIP(ip)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return &raw{t, conn}
}

// send ignores errors, because a packet that the kernel drops cannot affect the node.
func (r *raw) send(to *member, text string) {
	_, _ = r.conn.WriteToUDP([]byte(text), &net.UDPAddr{IP: net.ParseIP(to.ip), Port: sipPort})
}

// ask sends a request and returns its final response, or "" if there is none.
func (r *raw) ask(to *member, text string, within time.Duration) string {
	r.t.Helper()
	r.send(to, text)
	if err := r.conn.SetReadDeadline(time.Now().Add(within)); err != nil {
		r.t.Fatal(err)
	}
	same := regexp.MustCompile(`(?m)^(Call-ID|CSeq): .*\r\n`).FindAllString(text, 2)
	for buf := make([]byte, 65536); ; {
		n, err := r.conn.Read(buf)
		if err != nil {
			return ""
		}
		got := string(buf[:n])
		if !strings.HasPrefix(got, "SIP/2.0 1") && strings.Contains(got, same[0]) && strings.Contains(got, same[1]) {
			return got
		}
	}
}

// askWithRetries is like ask, but retransmits the request, because a full socket buffer may drop the first response.
func (r *raw) askWithRetries(to *member, text string) (answer string) {
	r.t.Helper()
	for wait := 500 * time.Millisecond; answer == "" && wait <= 4*time.Second; wait *= 2 {
		answer = r.ask(to, text, wait)
	}
	return answer
}

// outside returns an out-of-dialog request.
func outside(method string, to *member, from *raw, id string) string {
	addr := from.conn.LocalAddr().String()
	host, _, _ := net.SplitHostPort(addr)
	body := fmt.Sprintf("v=0\r\no=- 1 1 IN IP4 %[1]s\r\ns=-\r\nc=IN IP4 %[1]s\r\nt=0 0\r\nm=audio 40000 RTP/AVP 8\r\n", host)
	return fmt.Sprintf("%s sip:4930123456@%s SIP/2.0\r\nVia: SIP/2.0/UDP %s;branch=z9hG4bK%s;rport\r\nMax-Forwards: 70\r\n"+
		"From: <sip:442079460000@%[3]s>;tag=%[4]s\r\nTo: <sip:1001@%[2]s>\r\nCall-ID: %[4]s\r\nCSeq: 1 %[1]s\r\n"+
		"Contact: <sip:x@%[3]s>\r\nContent-Type: application/sdp\r\nContent-Length: %[5]d\r\n\r\n%[6]s", method, to.ip, addr, id, len(body), body)
}

// inside returns a request within the dialog that a response has established.
func inside(method, answer string, from *raw, seq int) string {
	text := fmt.Sprintf("%s sip:x@%s SIP/2.0\r\nVia: SIP/2.0/UDP %[2]s;branch=z9hG4bK%s%d;rport\r\nMax-Forwards: 70\r\n",
		method, from.conn.LocalAddr(), method, seq)
	for _, name := range []string{"From", "To", "Call-ID"} {
		text += regexp.MustCompile(`(?m)^` + name + `: .*\r\n`).FindString(answer)
	}
	return text + fmt.Sprintf("Contact: <sip:x@%s>\r\nCSeq: %d %s\r\nContent-Length: 0\r\n\r\n", from.conn.LocalAddr(), seq, method)
}
