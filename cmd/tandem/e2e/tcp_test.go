//go:build e2e

package e2e_test

import (
	"bufio"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"
)

// streamCarrier answers every call over TCP or TLS, and answers in-dialog requests on any connection. SIPp cannot be
// used for this, because it exits when the connection of a call is lost.
type streamCarrier struct {
	addr, transport string
	secure          *tls.Config // nil: TCP

	mu      sync.Mutex          // guards the fields below
	heard   map[string][]string // by Call-ID: methods, each with the number of its connection
	invites map[string]streamed // by the number that was called
}

// newStreamCarrier serves until the test ends; secure is nil for TCP.
func newStreamCarrier(t *testing.T, port int, secure *tls.Config) *streamCarrier {
	c := &streamCarrier{addr: fmt.Sprintf("%s:%d", carrierIP, port), transport: "tcp", secure: secure, heard: map[string][]string{}, invites: map[string]streamed{}}
	l, err := net.Listen("tcp", c.addr)
	if err != nil {
		t.Fatal(err)
	}
	if secure != nil {
		l, c.transport = tls.NewListener(l, secure), "tls"
	}
	var serving sync.WaitGroup
	t.Cleanup(func() {
		l.Close()
		serving.Wait()
	})
	serving.Go(func() {
		for number := 1; ; number++ {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			t.Cleanup(func() { conn.Close() })
			serving.Go(func() { c.serve(conn, number) })
		}
	})
	return c
}

// serve answers the requests of one connection until it is lost.
func (c *streamCarrier) serve(conn net.Conn, number int) {
	in := bufio.NewReader(conn)
	for {
		m, err := read(in)
		if err != nil {
			return
		}
		id := m.get("Call-ID")
		c.mu.Lock()
		c.heard[id] = append(c.heard[id], fmt.Sprint(m.method(), " ", number))
		if m.method() == "INVITE" {
			called, _, _ := strings.Cut(strings.TrimPrefix(m.start, "INVITE sip:"), "@")
			c.invites[called] = m
		}
		c.mu.Unlock()
		more, body := "", ""
		if m.method() == "INVITE" {
			more, body = fmt.Sprintf("Contact: <sip:far@%s;transport=%s>\r\nContent-Type: application/sdp\r\n", c.addr, c.transport), voice(carrierIP)
		}
		if m.method() != "ACK" {
			io.WriteString(conn, m.answer(more, body)) //nolint:errcheck // any error shows in the next read
		}
	}
}

// connection returns the number of the connection on which the given method was first received.
func (c *streamCarrier) connection(id, method string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, h := range c.heard[id] {
		if n, ok := strings.CutPrefix(h, method+" "); ok {
			return n
		}
	}
	return ""
}

// invite returns the INVITE of a call to a number.
func (c *streamCarrier) invite(number string) streamed {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.invites[number]
}

// hangUp ends the call to a number from the carrier's side, over a new connection to the node's Contact. It returns the
// response.
func (c *streamCarrier) hangUp(number string) (string, error) {
	m := c.invite(number)
	to := m.uri("Contact")
	host, _, _ := strings.Cut(to[strings.Index(to, "@")+1:], ";")
	from := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(carrierIP)}, Timeout: 5 * time.Second}
	conn, err := from.Dial("tcp", host)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	if c.secure != nil {
		conn = tls.Client(conn, c.secure)
	}
	fmt.Fprintf(conn, "BYE %s SIP/2.0\r\nVia: SIP/2.0/%s %s;branch=z9hG4bKbye%s\r\nMax-Forwards: 70\r\nFrom: %s;tag=far\r\nTo: %s\r\nCall-ID: %s\r\nCSeq: 1 BYE\r\nContent-Length: 0\r\n\r\n",
		to, strings.ToUpper(c.transport), conn.LocalAddr(), number, m.get("To"), m.get("From"), m.get("Call-ID"))
	conn.SetReadDeadline(time.Now().Add(10 * time.Second)) //nolint:errcheck // any error shows in the next Read
	r, err := read(bufio.NewReader(conn))
	return r.start, err
}

// Gateways that are reached over TCP or TLS.
const securePort = carrierPort + 32

func streamGateways() string {
	text := ""
	for _, g := range []struct {
		id, prefix string
		port       int
	}{{"tcp", "441", tcpPort}, {"tls", "442", securePort}} {
		text += fmt.Sprintf("\n[[routing_gateway]]\nid = %[1]q\naccount = \"carrier\"\nprefixes = [%[2]q]\naddrs = [\"%[3]s:%[4]d\"]\ntransport = %[1]q\n",
			g.id, g.prefix, carrierIP, g.port)
	}
	return text
}

// The node that holds the TCP connection to the carrier dies. The new owner of the calls reconnects to the carrier and
// continues the same dialogs. Every call is hung up on both sides, and the carrier is paid for its talk time. The calls are silent
// and end before the carrier has proved that it lost no BYE, so the customer of a call that has moved pays until the move.
func TestTCPTrunkIsRedialled(t *testing.T) {
	const calls = 30
	l := newLab(t, "1000", streamGateways())
	carrier := newStreamCarrier(t, tcpPort, nil)
	customers := l.customers(traffic{prefix: "441", caller: "442079460000", cps: 15, calls: calls, talk: 8 * time.Second})
	within(t, 10*time.Second, "all calls are there", func() (bool, string) {
		s, _, err := l.api.Status(t.Context())
		return err == nil && s.Calls == calls, fmt.Sprint(s.Calls, err)
	})
	time.Sleep(time.Second) // wait for the last call to be answered
	killed := time.Now()
	l.kill(l.leader(), 10*time.Second)
	phones := l.finish(customers, 30*time.Second)
	b := l.settled(10 * time.Second)
	redialled := 0
	for id, p := range phones {
		cdrs := b.byCall[id]
		if p.done < 0 || len(cdrs) != 1 {
			t.Errorf("call %s: %+v, %d records: %+v", id, *p, len(cdrs), cdrs)
			continue
		}
		r, talked := cdrs[0], time.Duration(p.bye-p.answer)*time.Millisecond
		if off := (r.Duration + r.Unsold).Duration() - talked; off.Abs() > time.Second {
			t.Errorf("call %s talked %v, its record says %v and %v unsold", id, talked, r.Duration, r.Unsold)
		}
		begun, ended := carrier.connection(r.SIPCallIDB, "INVITE"), carrier.connection(r.SIPCallIDB, "BYE")
		if moved := begun != ended; r.Estimated != moved || moved && r.Ended.Sub(killed).Abs() > time.Second || !moved && r.Unsold != 0 {
			t.Errorf("call %s has moved: %v, at %v; its record is %+v", id, moved, killed, r)
		}
		if ended == "" {
			t.Errorf("the carrier was not told of the end of call %s", id)
		}
		if begun != ended {
			redialled++
		}
	}
	if len(phones) != calls || redialled < calls/3 {
		t.Errorf("%d calls, %d were hung up over another connection than they came on", len(phones), redialled)
	}
	l.balanced(b)
}

// Customers have TCP connections to a node that dies, and that node has TCP and TLS connections to the carriers. The
// peers reconnect to the same address, which has moved to a surviving node. Each call must end normally, whichever side
// hangs up.
func TestStreamsOutliveTheirNode(t *testing.T) {
	cert, key, pair := authority(t, carrierIP, "127.0.0.61", "127.0.0.62", "127.0.0.63")
	l := newLab(t, "1000", streamGateways(), `transports = ["udp", "tcp", "tls"]`,
		fmt.Sprintf("certificate = %q\nkey = %q\npeers = %q", cert, key, cert))
	known := x509.NewCertPool()
	known.AddCert(pair.Leaf)
	secure := &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: known, ServerName: l.nodes[0].ip}
	carriers := map[string]*streamCarrier{"441": newStreamCarrier(t, tcpPort, nil), "442": newStreamCarrier(t, securePort, secure)}
	var callers []*caller
	for _, number := range []string{"4411", "4412", "4421", "4422"} {
		c := &caller{t: t, id: "stream-" + number, to: l.nodes[0].sip()}
		c.call(number)
		callers = append(callers, c)
	}
	const talk = 2 * time.Second
	time.Sleep(talk)
	var first uint64 // on a slow machine, the kill could otherwise lose a heartbeat that is being committed
	within(t, 10*time.Second, "a heartbeat is committed", func() (bool, string) {
		status, _, err := l.api.Status(t.Context())
		first = cmp.Or(first, status.Commit)
		return status.Commit > first, fmt.Sprint(err)
	})
	l.nodes[0].proc.kill()
	for i, c := range callers {
		number := strings.TrimPrefix(c.id, "stream-")
		carrier := carriers[number[:3]]
		c.lost()
		c.connect()
		c.send("OPTIONS", "", "") // tells the switch about the new connection
		if m := c.await("OPTIONS"); !strings.HasPrefix(m.start, "SIP/2.0 200") {
			t.Errorf("%s: OPTIONS after the takeover: %s", number, m.start)
		}
		if i%2 == 0 {
			c.send("BYE", "", "")
			if m := c.await("BYE"); !strings.HasPrefix(m.start, "SIP/2.0 200") {
				t.Errorf("%s: the customer's BYE: %s", number, m.start)
			}
			id := carrier.invite(number).get("Call-ID")
			within(t, 5*time.Second, "the carrier hears of the end of "+number, func() (bool, string) {
				return carrier.connection(id, "BYE") != "" && carrier.connection(id, "BYE") != carrier.connection(id, "INVITE"), fmt.Sprint(carrier.connection(id, "BYE"))
			})
			continue
		}
		hungUp := make(chan string, 1)
		go func() {
			start, err := carrier.hangUp(number)
			hungUp <- fmt.Sprint(start, err)
		}()
		c.answer(c.await("BYE"))
		if start := <-hungUp; !strings.HasPrefix(start, "SIP/2.0 200") {
			t.Errorf("%s: the carrier's BYE: %s", number, start)
		}
	}
	ended := time.Now()
	l.start(l.nodes[0])
	l.ready()
	b := l.settled(10 * time.Second)
	for _, c := range callers { // a BYE so soon after the move may repeat a lost one, so a call can end at the last heartbeat
		cdrs := b.byCall[c.id]
		if len(cdrs) != 1 || cdrs[0].Reason != "normal" || cdrs[0].Duration.Duration() < talk-time.Second || cdrs[0].Ended.After(ended) {
			t.Errorf("%s has %d records: %+v", c.id, len(cdrs), cdrs)
		}
	}
	l.balanced(b)
}
