//go:build e2e

package e2e_test

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	encoding "encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"tandem/cluster/format"
	"tandem/fsm"
	"tandem/node/host/datadir"
)

// attacker is a host on the Ethernet that can forge any source address.
type attacker struct {
	*host
	raw int // raw socket for sending whole IP packets
}

func (e *ethernet) attacker() *attacker {
	e.t.Helper()
	a := &attacker{host: e.host("attacker", "10.0.0.66")}
	succeeds(e.t, a.do(func() (err error) {
		a.raw, err = unix.Socket(unix.AF_INET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.IPPROTO_RAW)
		return err
	}))
	e.t.Cleanup(func() { unix.Close(a.raw) })
	return a
}

func succeeds(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// forge sends a datagram with any source address. The kernel fills in the IP length and checksum. The UDP checksum is
// optional (RFC 768).
func (a *attacker) forge(from, to netip.AddrPort, payload string) error {
	b := slices.Concat([]byte{0x45, 0, 0, 0, 0, 0, 0, 0, 64, unix.IPPROTO_UDP, 0, 0}, from.Addr().AsSlice(), to.Addr().AsSlice())
	for _, field := range []uint16{from.Port(), to.Port(), uint16(8 + len(payload)), 0} {
		b = encoding.BigEndian.AppendUint16(b, field)
	}
	return unix.Sendto(a.raw, append(b, payload...), 0, &unix.SockaddrInet4{Addr: to.Addr().As4()})
}

// paced calls the function do at the given rate per second until ctx ends. It returns the number of successful calls.
func paced(ctx context.Context, rate int, do func(n int) error) (done int) {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for n, began := 0, time.Now(); ctx.Err() == nil; <-tick.C {
		for due := int(time.Since(began).Seconds() * float64(rate)); n < due; n++ {
			if do(n) == nil {
				done++
			}
		}
	}
	return done
}

// occupy keeps the given number of idle connections open until ctx ends, and replaces rate of them per second. It
// returns the number of connections that it has attempted.
func (a *attacker) occupy(ctx context.Context, sources []netip.Addr, to netip.AddrPort, conns, rate int) (begun int) {
	var open []int
	err := a.do(func() error {
		begun = paced(ctx, rate, func(n int) error {
			fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
			if err != nil {
				return err
			}
			if open = append(open, fd); len(open) > conns {
				unix.Close(open[0])
				open = open[1:]
			}
			if err := unix.Bind(fd, &unix.SockaddrInet4{Addr: sources[n%len(sources)].As4()}); err != nil {
				return err
			}
			if err := unix.Connect(fd, &unix.SockaddrInet4{Addr: to.Addr().As4(), Port: int(to.Port())}); !errors.Is(err, unix.EINPROGRESS) {
				return err
			}
			return nil
		})
		return nil
	})
	if err != nil {
		a.t.Error(err)
	}
	for _, fd := range open {
		unix.Close(fd)
	}
	return begun
}

// stolen holds the secrets that an attacker can read from a node's disk.
type stolen struct {
	datadir.Identity
	name string
	cert tls.Certificate
}

func (s *installed) steal(i int) stolen {
	s.t.Helper()
	disk, dir := stolen{name: s.Name(i)}, filepath.Dir(s.file(i))
	text, err := os.ReadFile(filepath.Join(dir, datadir.FileCluster))
	succeeds(s.t, errors.Join(err, json.Unmarshal(text, &disk.Identity)))
	disk.cert, err = tls.LoadX509KeyPair(filepath.Join(dir, datadir.FileCert), filepath.Join(dir, datadir.FileKey))
	succeeds(s.t, err)
	return disk
}

// impostor is a connection to the cluster port. It writes the frames by hand, as an attacker would.
type impostor struct{ net.Conn }

func (a *attacker) impersonate(t *testing.T, as stolen, at *host) impostor {
	t.Helper()
	conn, err := a.dial(t.Context(), "tcp", at.ip.String()+":7946")
	succeeds(t, err)
	t.Cleanup(func() { conn.Close() })
	c := impostor{tls.Client(conn, &tls.Config{
		Certificates: []tls.Certificate{as.cert}, InsecureSkipVerify: true,
		NextProtos: []string{fmt.Sprintf("tandem-rpc/2/%s/%d", as.ClusterID, as.Generation), "tandem-format/" + format.Name(fsm.Level)},
	})}
	_ = c.frame(counted(as.name), counted(as.ClusterID), []byte{byte(as.Generation)}) // a later call reports any rejection
	return c
}

func counted[T string | []byte](v T) []byte {
	return append(encoding.AppendUvarint(nil, uint64(len(v))), v...)
}

func (c impostor) frame(fields ...[]byte) error {
	b := slices.Concat(fields...)
	_, err := c.Write(append(encoding.BigEndian.AppendUint32(nil, uint32(len(b))), b...))
	return err
}

// call makes a request and returns the frame of its answer.
func (c impostor) call(name string, body []byte) (string, error) {
	const id, request, wait = 1, 1, 10 * time.Second
	var size uint32
	err := errors.Join(
		c.SetDeadline(time.Now().Add(wait)),
		c.frame([]byte{id, request}, counted(name), encoding.AppendVarint(nil, int64(wait)), counted(body)),
		encoding.Read(c, encoding.BigEndian, &size),
	)
	if err != nil {
		return "", err
	}
	answer, err := io.ReadAll(io.LimitReader(c, int64(size)))
	return string(answer), err
}

// socket is a UDP socket on which a test sends hand-written SIP or RTP.
type socket struct {
	t    *testing.T
	conn net.PacketConn
	at   netip.AddrPort
}

func (h *host) socket(t *testing.T, addr string) socket {
	t.Helper()
	at := netip.MustParseAddrPort(addr)
	conn, err := h.listen(at)
	succeeds(t, err)
	t.Cleanup(func() { conn.Close() })
	return socket{t, conn, at}
}

func (s socket) send(to netip.AddrPort, text string) {
	s.t.Helper()
	_, err := s.conn.WriteTo([]byte(text), net.UDPAddrFromAddrPort(to))
	succeeds(s.t, err)
}

// next returns the next datagram, or false if none arrives before the deadline.
func (s socket) next(until time.Time) (string, bool) {
	b := make([]byte, 1<<16)
	succeeds(s.t, s.conn.SetReadDeadline(until))
	n, _, err := s.conn.ReadFrom(b)
	return string(b[:n]), err == nil
}

// await returns the next datagram that matches a pattern.
func (s socket) await(pattern string) string {
	s.t.Helper()
	want := regexp.MustCompile("(?s)" + pattern)
	var others []string
	for until := time.Now().Add(20 * time.Second); ; {
		text, ok := s.next(until)
		if !ok {
			s.t.Fatalf("%s got no %s, but %.40q", s.at, pattern, others)
		}
		if want.MatchString(text) {
			return text
		}
		others = append(others, text)
	}
}

// during returns everything that arrives within the given time.
func (s socket) during(d time.Duration) (all string) {
	for until := time.Now().Add(d); ; {
		text, ok := s.next(until)
		if !ok {
			return all
		}
		all += text
	}
}

// final sends a request and returns its final response.
func (s socket) final(to netip.AddrPort, request string) string {
	s.t.Helper()
	s.send(to, request)
	return s.await(`^SIP/2.0 [2-6].*` + regexp.QuoteMeta(found(request, "Call-ID: (.*)\r")))
}

// found returns the first submatch of a pattern in a text, or "" if the pattern does not match.
func found(text, pattern string) string {
	if m := regexp.MustCompile(pattern).FindStringSubmatch(text); m != nil {
		return m[1]
	}
	return ""
}

// sipRequest returns an out-of-dialog request. voice is the media address in its SDP. If voice is empty, the request
// has no SDP.
func sipRequest(method, uri string, from netip.AddrPort, voice string) string {
	return fmt.Sprintf("%s %s SIP/2.0\r\nVia: SIP/2.0/UDP %s;branch=z9hG4bK%s\r\nMax-Forwards: 70\r\nFrom: <sip:4420777@x>;tag=a\r\n"+
		"To: <%[2]s>\r\nCall-ID: %[4]s\r\nCSeq: 1 %[1]s\r\nContact: <sip:u@%[3]s>\r\n", method, uri, from, rand.Text()) + sdpBody(voice)
}

// sipResponse writes the response of a callee at an address.
func sipResponse(request, status string, at netip.Addr) string {
	repeated := regexp.MustCompile(`(?m)^(Via|From|Call-ID|CSeq|Record-Route): .*\n`).FindAllString(request, -1)
	return fmt.Sprintf("SIP/2.0 %s\r\n%sTo: %s;tag=c\r\nContact: <sip:c@%s>\r\n",
		status, strings.Join(repeated, ""), found(request, "\nTo: (.*)\r"), at) + sdpBody(at.String()+":30000")
}

func sdpBody(voice string) string {
	ip, port, ok := strings.Cut(voice, ":")
	if !ok {
		return "Content-Length: 0\r\n\r\n"
	}
	body := fmt.Sprintf("v=0\r\no=- 1 1 IN IP4 %s\r\ns=-\r\nc=IN IP4 %[1]s\r\nt=0 0\r\nm=audio %s RTP/AVP 0\r\n", ip, port)
	return fmt.Sprintf("Content-Type: application/sdp\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
}

// withHeader adds a header to a message.
func withHeader(message, header string) string {
	return strings.Replace(message, "\r\nCall-ID:", "\r\n"+header+"\r\nCall-ID:", 1)
}
