//go:build e2e

package e2e_test

import (
	"bytes"
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/rtp"

	"tandem/node/client"
)

// injectorIP is the source address of the injected RTP.
const injectorIP = "127.0.0.94"

// TestInjectedMedia sends RTP from a foreign address to the relay ports of a live call, with the SSRCs of the real
// streams. It also sends a packet to every other relay port of the node. Nothing reaches either side of the call,
// nothing comes back, and the voice continues.
func TestInjectedMedia(t *testing.T) {
	l := newLab(t, "10", "")
	m := l.nodes[0]
	customer, carrier := newRaw(t, customerIP), newRawAt(t, carrierIP, carrierPort)
	a, b := newTalker(t, customerIP), newTalker(t, carrierIP)
	customer.send(m, strings.Replace(outside("INVITE", m, customer, "inject"), "audio 40000", "audio "+a.port(), 1))
	invite, from := carrier.next("INVITE ")
	carrier.reply(from, invite, "200 OK", b)
	ok, _ := customer.next("SIP/2.0 200")
	customer.send(m, inside("ACK", ok, customer, 1))
	carrier.next("ACK ")
	a.relay, b.relay = relayOf(t, ok), relayOf(t, invite)

	injector := newTalker(t, injectorIP)
	stop := make(chan struct{})
	var all sync.WaitGroup
	all.Go(func() { injector.listen(stop) })
	attack := func() {
		for n := range 1000 {
			injector.say(a.relay, falseVoice, a.ssrc, n)
			injector.say(b.relay, falseVoice, b.ssrc, n)
			if n%20 == 0 {
				time.Sleep(time.Millisecond) // the kernel drops packets at a higher rate
			}
		}
	}
	attack() // before either party has sent RTP
	for _, side := range []*talker{a, b} {
		all.Go(func() { side.listen(stop) })
		all.Go(func() { side.talk(stop) })
	}
	flowing := func(what string) {
		t.Helper()
		heardA, heardB := a.right.Load(), b.right.Load()
		within(t, 10*time.Second, what, func() (bool, string) {
			gotA, gotB := a.right.Load()-heardA, b.right.Load()-heardB
			return gotA >= 20 && gotB >= 20, fmt.Sprintf("%d and %d packets", gotA, gotB)
		})
	}
	flowing("both sides hear each other")
	within(t, 10*time.Second, "the kernel relays the call", func() (bool, string) {
		s, _, err := m.api.Status(t.Context())
		packets := found(l.metrics(m), `(?m)^tandem_rtp_kernel_packets_total (\S+)`)
		return s.Relay.Mode == client.RelayKernel && packets != "" && packets != "0", fmt.Sprint(s.Relay, packets, err)
	})
	for range 5 {
		attack()
	}
	for port := 20000; port < 40000; port++ {
		injector.say(&net.UDPAddr{IP: a.relay.IP, Port: port}, falseVoice, a.ssrc, port)
		if port%40 == 0 {
			time.Sleep(time.Millisecond)
		}
	}
	flowing("they still do")
	close(stop)
	all.Wait()
	if a.wrong.Load()+b.wrong.Load()+injector.right.Load()+injector.wrong.Load() > 0 {
		t.Errorf("of the injected packets %d reached the caller and %d the callee; the injector got %d",
			a.wrong.Load(), b.wrong.Load(), injector.right.Load()+injector.wrong.Load())
	}

	customer.send(m, inside("BYE", ok, customer, 2))
	bye, from := carrier.next("BYE ")
	carrier.reply(from, bye, "200 OK", nil)
	customer.next("SIP/2.0 200")
	l.balanced(l.settled(10 * time.Second))
}

// The payloads of the RTP packets.
const (
	rightVoice = 0xd5
	falseVoice = 0xee
)

// talker sends and receives RTP, either as a party of the call or as the attacker.
type talker struct {
	t     *testing.T
	conn  *net.UDPConn
	ssrc  uint32
	relay *net.UDPAddr
	said  atomic.Uint32 // packets that talk has sent
	right atomic.Int64  // packets received from the other party
	wrong atomic.Int64  // injected packets received
}

func newTalker(t *testing.T, ip string) *talker {
	t.Helper()
	conn := newRaw(t, ip).conn
	return &talker{t: t, conn: conn, ssrc: uint32(conn.LocalAddr().(*net.UDPAddr).Port)}
}

func (v *talker) port() string { return strconv.Itoa(v.conn.LocalAddr().(*net.UDPAddr).Port) }

// say sends one packet and ignores errors.
func (v *talker) say(to *net.UDPAddr, fill byte, ssrc uint32, seq int) {
	packet, err := (&rtp.Packet{
		Header:  rtp.Header{Version: 2, PayloadType: 8, SequenceNumber: uint16(seq), Timestamp: uint32(seq * 160), SSRC: ssrc},
		Payload: bytes.Repeat([]byte{fill}, 160),
	}).Marshal()
	if err != nil {
		v.t.Error(err)
	}
	_, _ = v.conn.WriteToUDP(packet, to)
}

// talk sends a packet each 20 ms.
func (v *talker) talk(stop <-chan struct{}) {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for seq := 0; ; seq++ {
		select {
		case <-stop:
			return
		case <-tick.C:
			v.say(v.relay, rightVoice, v.ssrc, seq)
			v.said.Add(1)
		}
	}
}

// listen counts the packets that arrive.
func (v *talker) listen(stop <-chan struct{}) {
	for buf := make([]byte, 2048); ; {
		select {
		case <-stop:
			return
		default:
		}
		if err := v.conn.SetReadDeadline(time.Now().Add(100 * time.Millisecond)); err != nil {
			v.t.Error(err)
			return
		}
		n, err := v.conn.Read(buf)
		switch {
		case err != nil:
		case n > 12 && buf[n-1] == rightVoice:
			v.right.Add(1)
		default:
			v.wrong.Add(1)
		}
	}
}

// relayOf returns the media address in an SDP.
func relayOf(t *testing.T, message string) *net.UDPAddr {
	t.Helper()
	ip := regexp.MustCompile(`(?m)^c=IN IP4 ([\d.]+)`).FindStringSubmatch(message)
	port := regexp.MustCompile(`(?m)^m=audio (\d+)`).FindStringSubmatch(message)
	if ip == nil || port == nil {
		t.Fatalf("no voice in %s", message)
	}
	n, _ := strconv.Atoi(port[1]) // the pattern matches only digits
	return &net.UDPAddr{IP: net.ParseIP(ip[1]), Port: n}
}

// newRawAt is newRaw with a port.
func newRawAt(t *testing.T, ip string, port int) *raw {
	t.Helper()
	conn, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.ParseIP(ip), Port: port})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return &raw{t, conn}
}

// next waits for a message that starts with the given text.
func (r *raw) next(begin string) (string, *net.UDPAddr) {
	r.t.Helper()
	if err := r.conn.SetReadDeadline(time.Now().Add(10 * time.Second)); err != nil {
		r.t.Fatal(err)
	}
	for buf := make([]byte, 65536); ; {
		n, from, err := r.conn.ReadFromUDP(buf)
		if err != nil {
			r.t.Fatalf("no %s: %v", begin, err)
		}
		if strings.HasPrefix(string(buf[:n]), begin) {
			return string(buf[:n]), from
		}
	}
}

// reply responds to a request, with the talker's address in the SDP.
func (r *raw) reply(to *net.UDPAddr, request, status string, voice *talker) {
	text := "SIP/2.0 " + status + "\r\n"
	for _, line := range regexp.MustCompile(`(?m)^(Via|From|To|Call-ID|CSeq): .*\r\n`).FindAllString(request, -1) {
		if strings.HasPrefix(line, "To: ") && !strings.Contains(line, ";tag=") {
			line = strings.TrimSuffix(line, "\r\n") + ";tag=callee\r\n"
		}
		text += line
	}
	body := ""
	if voice != nil {
		host, _, _ := net.SplitHostPort(r.conn.LocalAddr().String())
		body = fmt.Sprintf("v=0\r\no=- 1 1 IN IP4 %[1]s\r\ns=-\r\nc=IN IP4 %[1]s\r\nt=0 0\r\nm=audio %[2]s RTP/AVP 8\r\n", host, voice.port())
		text += "Contact: <sip:callee@" + r.conn.LocalAddr().String() + ">\r\nContent-Type: application/sdp\r\n"
	}
	_, _ = r.conn.WriteToUDP([]byte(text+fmt.Sprintf("Content-Length: %d\r\n\r\n%s", len(body), body)), to)
}
