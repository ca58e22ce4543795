//go:build e2e

package e2e_test

import (
	"bufio"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"
)

// streamed is a message as a peer reads it from a stream.
type streamed struct {
	start   string
	headers []string // "Name: value"
}

// read returns the next message. It skips keep-alives.
func read(in *bufio.Reader) (m streamed, err error) {
	for m.start == "" {
		line, err := in.ReadString('\n')
		if err != nil {
			return m, err
		}
		m.start = strings.TrimSpace(line)
	}
	for {
		line, err := in.ReadString('\n')
		if err != nil {
			return m, err
		}
		if line = strings.TrimSpace(line); line == "" {
			break
		}
		m.headers = append(m.headers, line)
	}
	size, _ := strconv.Atoi(m.get("Content-Length"))
	_, err = io.CopyN(io.Discard, in, int64(size))
	return m, err
}

// get returns the first header of a name.
func (m streamed) get(name string) string {
	for _, h := range m.headers {
		if n, value, _ := strings.Cut(h, ":"); strings.EqualFold(n, name) {
			return strings.TrimSpace(value)
		}
	}
	return ""
}

// method returns the method of a request or, for a response, the method of the request that it answers.
func (m streamed) method() string {
	_, method, _ := strings.Cut(m.get("CSeq"), " ")
	return method
}

// uri is the address in a header.
func (m streamed) uri(name string) string {
	_, value, _ := strings.Cut(m.get(name), "<")
	value, _, _ = strings.Cut(value, ">")
	return value
}

// answer returns a 200 response to a request, with additional headers and a body.
func (m streamed) answer(more, body string) string {
	text := "SIP/2.0 200 OK\r\n"
	for _, h := range m.headers {
		name, value, _ := strings.Cut(h, ":")
		switch name {
		case "To":
			if !strings.Contains(value, ";tag=") {
				h += ";tag=far"
			}
		case "Via", "From", "CSeq", "Call-ID", "Record-Route":
		default:
			continue
		}
		text += h + "\r\n"
	}
	return fmt.Sprintf("%s%sContent-Length: %d\r\n\r\n%s", text, more, len(body), body)
}

// voice returns an SDP with one media stream at an address.
func voice(ip string) string {
	return fmt.Sprintf("v=0\r\no=- 1 1 IN IP4 %[1]s\r\ns=-\r\nc=IN IP4 %[1]s\r\nt=0 0\r\nm=audio 40000 RTP/AVP 8\r\n", ip)
}

// caller is a customer that has its own TCP connection and does not listen on any port.
type caller struct {
	t       *testing.T
	id      string
	to      string // the service address
	conn    net.Conn
	in      *bufio.Reader
	contact string // Contact of the far end
	tagged  string // To header of the far end, with its tag
	seq     int
}

// connect dials the service address until the connection is accepted.
func (c *caller) connect() {
	c.t.Helper()
	from := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(customerIP)}, Timeout: time.Second}
	within(c.t, 10*time.Second, "a connection to "+c.to, func() (bool, string) {
		conn, err := from.DialContext(c.t.Context(), "tcp", c.to)
		if err != nil {
			return false, err.Error()
		}
		c.conn, c.in = conn, bufio.NewReader(conn)
		c.t.Cleanup(func() { conn.Close() })
		return true, ""
	})
}

// lost waits until the connection has ended.
func (c *caller) lost() {
	c.t.Helper()
	c.conn.SetReadDeadline(time.Now().Add(10 * time.Second)) //nolint:errcheck // any error shows in the next Read
	if _, err := c.in.ReadByte(); err == nil || strings.Contains(err.Error(), "timeout") {
		c.t.Fatalf("%s: the connection to a dead node: %v", c.id, err)
	}
}

// send writes a request of the dialog.
func (c *caller) send(method, more, body string) {
	c.t.Helper()
	if method != "ACK" {
		c.seq++
	}
	text := fmt.Sprintf("%s %s SIP/2.0\r\nVia: SIP/2.0/TCP %s;branch=z9hG4bK%s%s%d\r\nMax-Forwards: 70\r\nFrom: <sip:442079460000@%s>;tag=near\r\n"+
		"To: %s\r\nCall-ID: %s\r\nCSeq: %d %s\r\n%sContent-Length: %d\r\n\r\n%s",
		method, c.contact, c.conn.LocalAddr(), c.id, method, c.seq, customerIP, c.tagged, c.id, c.seq, method, more, len(body), body)
	if _, err := io.WriteString(c.conn, text); err != nil {
		c.t.Fatalf("%s: %s: %v", c.id, method, err)
	}
}

// await returns the next request or final response with the given method. It answers all other requests.
func (c *caller) await(method string) streamed {
	c.t.Helper()
	c.conn.SetReadDeadline(time.Now().Add(10 * time.Second)) //nolint:errcheck // any error shows in the next Read
	for {
		m, err := read(c.in)
		if err != nil {
			c.t.Fatalf("%s: waiting for %s: %v", c.id, method, err)
		}
		if m.method() == method && !strings.HasPrefix(m.start, "SIP/2.0 1") {
			return m
		}
		if !strings.HasPrefix(m.start, "SIP/2.0") {
			c.answer(m)
		}
	}
}

func (c *caller) answer(m streamed) {
	c.t.Helper()
	if _, err := io.WriteString(c.conn, m.answer("", "")); err != nil {
		c.t.Fatalf("%s: answer to %s: %v", c.id, m.start, err)
	}
}

// call calls a number and waits for the answer.
func (c *caller) call(number string) {
	c.t.Helper()
	c.connect()
	c.contact = fmt.Sprintf("sip:%s@%s;transport=tcp", number, c.to)
	c.tagged = "<" + c.contact + ">"
	c.send("INVITE", fmt.Sprintf("Contact: <sip:near@%s;transport=tcp>\r\nContent-Type: application/sdp\r\n", c.conn.LocalAddr()), voice(customerIP))
	m := c.await("INVITE")
	if !strings.HasPrefix(m.start, "SIP/2.0 200") {
		c.t.Fatalf("%s: %s", c.id, m.start)
	}
	c.contact, c.tagged = m.uri("Contact"), m.get("To")
	c.send("ACK", "", "")
}

// authority writes a self-signed certificate for the given addresses, and its key.
func authority(t *testing.T, ips ...string) (cert, key string, pair tls.Certificate) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "tandem"}, IsCA: true, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
	}
	for _, ip := range ips {
		template.IPAddresses = append(template.IPAddresses, net.ParseIP(ip))
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &private.PublicKey, private)
	if err != nil {
		t.Fatal(err)
	}
	secret, err := x509.MarshalECPrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	certPEM := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	keyPEM := pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: secret})
	if pair, err = tls.X509KeyPair(certPEM, keyPEM); err != nil {
		t.Fatal(err)
	}
	l := &lab{t: t, dir: t.TempDir()}
	return l.file("cert.pem", "%s", certPEM), l.file("key.pem", "%s", keyPEM), pair
}
