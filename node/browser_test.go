package node_test

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/node/host/config"
	"tandem/node/host/hosttest"
	"tandem/sip/auth"
	"tandem/sip/siptest"
)

const someSDP = "v=0\r\no=- 1 1 IN IP4 127.0.0.1\r\ns=-\r\nc=IN IP4 127.0.0.1\r\nt=0 0\r\nm=audio 4000 RTP/AVP 8\r\na=rtpmap:8 PCMA/8000\r\n"

const webPage = "https://phone.example.com"

// browser is a phone in a web page that uses SIP over WebSocket (RFC 7118). It can be reached only over its own
// connection.
type browser struct {
	t      *testing.T
	conn   net.Conn
	in     *bufio.Reader
	number string
	heard  chan string // methods of the requests that it has answered
}

// openBrowser connects to a node. It returns nil if the node does not accept phones yet.
func openBrowser(t *testing.T, at, number string) *browser {
	t.Helper()
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP("127.0.0.73")}, Timeout: 5 * time.Second}
	conn, err := dialer.Dial("tcp", at)
	if err != nil {
		return nil
	}
	t.Cleanup(func() { conn.Close() })
	fmt.Fprintf(conn, "GET / HTTP/1.1\r\nHost: %s\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n"+
		"Origin: %s\r\nSec-WebSocket-Protocol: sip\r\nSec-WebSocket-Version: 13\r\n\r\n", at, webPage)
	b := &browser{t: t, conn: conn, in: bufio.NewReader(conn), number: number, heard: make(chan string, 100)}
	res, err := http.ReadResponse(b.in, nil)
	if err != nil || res.StatusCode != http.StatusSwitchingProtocols {
		conn.Close()
		return nil
	}
	return b
}

// send sends a message as one masked WebSocket text frame.
func (b *browser) send(text string) {
	frame := binary.BigEndian.AppendUint16([]byte{0x81, 0x80 | 126}, uint16(len(text)))
	frame = append(frame, 0, 0, 0, 0) // a mask that changes nothing
	if _, err := b.conn.Write(append(frame, text...)); err != nil {
		b.t.Error(err)
	}
}

// next returns the next message, or "" if the connection has ended.
func (b *browser) next() string {
	for {
		var head [2]byte
		if _, err := io.ReadFull(b.in, head[:]); err != nil {
			return ""
		}
		length := int(head[1])
		if length == 126 {
			var long [2]byte
			if _, err := io.ReadFull(b.in, long[:]); err != nil {
				return ""
			}
			length = int(binary.BigEndian.Uint16(long[:]))
		}
		text := make([]byte, length)
		if _, err := io.ReadFull(b.in, text); err != nil {
			return ""
		}
		if head[0] == 0x81 && length > 4 {
			return string(text)
		}
	}
}

// register registers with a password.
func (b *browser) register(at, password string) {
	b.t.Helper()
	proof, uri := "", "sip:"+at
	for seq := 1; seq <= 2; seq++ {
		b.send(fmt.Sprintf("REGISTER %s SIP/2.0\r\nVia: SIP/2.0/WS page.invalid;branch=z9hG4bKr%d\r\nMax-Forwards: 70\r\n"+
			"From: <sip:%[3]s@x>;tag=r\r\nTo: <sip:%[3]s@x>\r\nCall-ID: register\r\nCSeq: %[2]d REGISTER\r\n"+
			"Contact: <sip:%[3]s@page.invalid;transport=ws>\r\n%[4]sContent-Length: 0\r\n\r\n", uri, seq, b.number, proof))
		answer := b.next()
		if strings.HasPrefix(answer, "SIP/2.0 200") {
			return
		}
		value, err := auth.Answer([]string{header(answer, "WWW-Authenticate")}, auth.Credentials{User: b.number, Password: password}, "REGISTER", uri, 1)
		if err != nil {
			b.t.Fatalf("%q: %v", answer, err)
		}
		proof = "Authorization: " + value + "\r\n"
	}
	b.t.Fatal("the browser may not register")
}

// serve answers every request with 200 until the connection ends.
func (b *browser) serve() {
	for text := b.next(); text != ""; text = b.next() {
		method, _, _ := strings.Cut(text, " ")
		if method != "ACK" {
			answer, body := "SIP/2.0 200 OK\r\n", ""
			for line := range strings.SplitSeq(text, "\r\n") {
				name, _, _ := strings.Cut(line, ":")
				switch name {
				case "Via", "From", "Call-ID", "CSeq", "Record-Route":
					answer += line + "\r\n"
				case "To":
					if !strings.Contains(line, ";tag=") {
						line += ";tag=page"
					}
					answer += line + "\r\n"
				}
			}
			if method == "INVITE" {
				answer += "Contact: <sip:" + b.number + "@page.invalid;transport=ws>\r\nContent-Type: application/sdp\r\n"
				body = someSDP
			}
			b.send(answer + fmt.Sprintf("Content-Length: %d\r\n\r\n%s", len(body), body))
		}
		if method != "OPTIONS" { // OPTIONS is only a reachability check
			b.heard <- method
		}
	}
	close(b.heard)
}

// TestBrowser checks that a phone in a web page can register at one node over WebSocket and be called through another
// node. This phone uses plain RTP.
func TestBrowser(t *testing.T) {
	port := hosttest.FreePort(t, "127.0.0.42")
	l := newLab(t, func(c *config.Config) {
		c.SIP.Transports, c.SIP.WebPort, c.SIP.Origins = []string{"udp", "tcp", "ws"}, port, []string{webPage}
	})
	l.objects(netip.MustParseAddrPort("127.0.0.52:9"))
	l.announced()
	const number = "8613900000002"
	l.do(0, &fsm.Put{Record: &directory.Phone{Number: number, Account: "acme", Profile: directory.Profile{SRTP: directory.SRTPOff}, Secrets: []directory.Secret{
		{Algorithm: "SHA-256", Realm: "tandem", HA1: auth.HA1(number, "tandem", "wonder", auth.SHA256)},
	}}})
	var phone *browser
	l.eventually("phones are heard", func() bool {
		phone = openBrowser(t, fmt.Sprintf("127.0.0.42:%d", port), number)
		return phone != nil
	})
	phone.register(l.sip(1).String(), "wonder")
	go phone.serve()
	defer func() {
		phone.conn.Close()
		for range phone.heard { // wait until serve has ended
		}
	}()

	caller := newAgent(t, "127.0.0.51", siptest.Device{})
	l.eventually("the caller's node knows where the phone is", func() bool {
		var there bool
		l.nodes[0].View(func(s *fsm.State) { there = len(s.Directory.Bindings(number)) == 1 })
		return there
	})
	if status := caller.Connect("sip:"+number+"@"+l.sip(0).String(), l.sip(0)); status != 200 {
		t.Fatalf("a call to the browser: %d", status)
	}
	hear := func(want string) {
		t.Helper()
		select {
		case got := <-phone.heard:
			if got != want {
				t.Fatalf("the browser got %q, want %s", got, want)
			}
		case <-time.After(10 * time.Second):
			t.Fatalf("the browser got no %s", want)
		}
	}
	hear("INVITE")
	hear("ACK")
	if status := caller.Disconnect(); status != 200 {
		t.Errorf("the caller's BYE: %d", status)
	}
	hear("BYE")
	if r := l.record(1); r.Reason != core.EndNormal || r.EndedBy != core.ByCaller || !strings.HasSuffix(r.RoutingGateway, number) {
		t.Errorf("%+v", r)
	}
}
