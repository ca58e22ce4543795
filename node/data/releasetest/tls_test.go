package releasetest_test

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"

	"tandem/node/data/releasetest"
)

// deviceTLS returns the TLS configuration of a SIP device. All devices and nodes of a release share one certificate.
func deviceTLS(t *testing.T, r *releasetest.Release) *tls.Config {
	file, err := r.Config(0)
	succeeds(t, err)
	pair, err := tls.LoadX509KeyPair(file.SIP.Certificate, file.SIP.Key)
	succeeds(t, err)
	roots := x509.NewCertPool()
	roots.AddCert(pair.Leaf)
	return &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: roots}
}

// overTLS carries the SIP messages of a device that knows only UDP over one TLS connection.
type overTLS struct {
	net.Conn
	in     *bufio.Reader
	closed chan struct{}
	once   sync.Once
}

func newOverTLS(conn net.Conn) *overTLS {
	return &overTLS{Conn: conn, in: bufio.NewReader(conn), closed: make(chan struct{})}
}

func (c *overTLS) Close() error {
	c.once.Do(func() { close(c.closed) })
	_ = c.Conn.Close() // fails if the node was killed
	return nil
}

func asUDP(a net.Addr) net.Addr { return net.UDPAddrFromAddrPort(a.(*net.TCPAddr).AddrPort()) }

func (c *overTLS) LocalAddr() net.Addr { return asUDP(c.Conn.LocalAddr()) }

var contact = regexp.MustCompile(`(?m)^(Contact: <[^>]*)>`)

func (c *overTLS) WriteTo(b []byte, _ net.Addr) (int, error) {
	text := contact.ReplaceAllString(strings.ReplaceAll(string(b), "SIP/2.0/UDP", "SIP/2.0/TLS"), "$1;transport=tls>")
	_, err := io.WriteString(c, text)
	return len(b), err
}

func (c *overTLS) ReadFrom(b []byte) (int, net.Addr, error) {
	var head string
	var length int
	for !strings.HasSuffix(head, "\r\n\r\n") {
		line, err := c.in.ReadString('\n')
		if err != nil {
			<-c.closed // a datagram socket does not notice that its peer has gone
			return 0, nil, net.ErrClosed
		}
		if value, ok := strings.CutPrefix(line, "Content-Length:"); ok {
			length, _ = strconv.Atoi(strings.TrimSpace(value)) // the device rejects the message if that fails
		}
		head = strings.TrimLeft(head+line, "\r\n")
	}
	body := make([]byte, length)
	_, err := io.ReadFull(c.in, body)
	head = strings.NewReplacer("SIP/2.0/TLS", "SIP/2.0/UDP", ";transport=tls", "").Replace(head)
	return copy(b, head+string(body)), asUDP(c.RemoteAddr()), err
}
