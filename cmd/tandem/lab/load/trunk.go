package load

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/emiago/sipgo/sip"
)

// Streams makes callers or a carrier use TCP or TLS for signalling. They then behave like a SIP proxy: they accept
// connections at their address, connect from ephemeral ports, and reconnect when they have something to send.
type Streams struct {
	// TLS is used for both accepted and opened connections. If it is nil, the transport is TCP.
	TLS *tls.Config
	// Resend sends an unanswered request again if its connection has closed. RFC 3261 does not ask for that, so without
	// Resend, a request is lost if it was written to a node that then died.
	Resend bool
	// Listen and Dial open the sockets. If they are nil, the operating system's network is used.
	Listen func(netip.AddrPort) (net.Listener, error)
	Dial   func(ctx context.Context, from netip.Addr, to netip.AddrPort) (net.Conn, error)
}

// StreamsFor returns the settings for the transport "udp", "tcp" or "tls"; for UDP they are nil. TLS needs the PEM files of
// a certificate that the switch trusts and of its key. The switch's certificate is not verified.
func StreamsFor(transport, certificate, key string) (*Streams, error) {
	switch transport {
	case "", "udp":
		return nil, nil
	case "tcp":
		return &Streams{}, nil
	case "tls":
		pair, err := tls.LoadX509KeyPair(certificate, key)
		if err != nil {
			return nil, fmt.Errorf("set --sip-certificate and --sip-key to a certificate that the nodes trust: %w", err)
		}
		return &Streams{TLS: &tls.Config{Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true}}, nil
	}
	return nil, errors.New("must be udp, tcp or tls")
}

const (
	// linkQueue is the number of messages that wait for one connection: a second of a busy trunk. Further messages are
	// left to sipgo's retransmissions.
	linkQueue = 4096
	// connectTimeout limits a connection attempt.
	connectTimeout = 4 * time.Second
	// maxMessage is the size in bytes of the longest header section and of the longest body.
	maxMessage = 16 << 10
	// rememberFor is the minimum time for which a trunk remembers an idle transaction.
	rememberFor = 3 * time.Minute
)

var (
	contentLength  = regexp.MustCompile(`(?im)^(?:Content-Length|l) *: *(\d+)`)
	transportParam = regexp.MustCompile(`(?i);transport=(?:tcp|tls)`)
	contactURI     = regexp.MustCompile(`(?m)^Contact: [^>\r]*`)
)

// trunk carries the messages of a sipgo user agent over connections, and looks like a UDP socket to sipgo. sipgo's own TCP
// transport cannot use a simulated network, and cannot send a response after the request's connection has closed.
// The trunk suppresses the retransmissions that a reliable transport does not have.
type trunk struct {
	net.PacketConn // reserves the UDP port, and provides the local address
	Streams
	addr     netip.AddrPort
	name     string // "TCP" or "TLS"
	listener net.Listener
	inbox    chan datagram
	closed   chan struct{}
	busy     sync.WaitGroup

	mu         sync.Mutex // guards the fields below, and those of the transactions and links
	links      map[netip.AddrPort]*link
	young, old map[string]*transaction // by branch and method
	rotated    time.Time
}

type datagram struct {
	raw  []byte
	from netip.AddrPort
}

// link is one connection.
type link struct {
	queue            chan []byte
	connected, ended bool
}

// transaction is what a trunk remembers about a SIP transaction.
type transaction struct {
	from *link          // the connection of a received request
	back netip.AddrPort // where its responses go if that connection has closed
	sent string         // the first line of the message that was sent last
	over *link          // the connection of that message
}

// open returns a socket that sends and receives over connections instead of over the given UDP socket.
func (s Streams) open(udp net.PacketConn, addr netip.AddrPort) (_ net.PacketConn, err error) {
	if s.Listen == nil {
		s.Listen = func(at netip.AddrPort) (net.Listener, error) { return net.Listen("tcp", at.String()) }
	}
	if s.Dial == nil {
		s.Dial = func(ctx context.Context, from netip.Addr, to netip.AddrPort) (net.Conn, error) {
			return (&net.Dialer{LocalAddr: &net.TCPAddr{IP: from.AsSlice()}}).DialContext(ctx, "tcp", to.String())
		}
	}
	t := &trunk{PacketConn: udp, Streams: s, addr: addr, name: "TCP", inbox: make(chan datagram), closed: make(chan struct{}), links: map[netip.AddrPort]*link{}}
	if t.listener, err = s.Listen(addr); err != nil {
		return nil, errors.Join(err, udp.Close())
	}
	if s.TLS != nil {
		t.name = "TLS"
	}
	t.busy.Go(func() {
		for {
			nc, err := t.listener.Accept()
			if err != nil {
				return
			}
			remote, _ := netip.ParseAddrPort(nc.RemoteAddr().String())
			t.mu.Lock()
			t.addLink(remote, nc)
			t.mu.Unlock()
		}
	})
	return t, nil
}

// ReadFrom implements net.PacketConn.
func (t *trunk) ReadFrom(b []byte) (int, net.Addr, error) {
	select {
	case d := <-t.inbox:
		return copy(b, d.raw), net.UDPAddrFromAddrPort(d.from), nil
	case <-t.closed:
		return 0, nil, net.ErrClosed
	}
}

// WriteTo implements net.PacketConn.
func (t *trunk) WriteTo(b []byte, addr net.Addr) (int, error) {
	m, err := sip.ParseMessage(b)
	if err != nil {
		return 0, err
	}
	to, _ := netip.ParseAddrPort(addr.String())
	line, _, _ := bytes.Cut(b, []byte("\r\n"))
	res, isResponse := m.(*sip.Response)
	// The 2xx to an INVITE and its ACK are repeated on every transport (RFC 3261 section 13.3.1.4).
	repeatable := m.CSeq().MethodName == sip.ACK || isResponse && res.IsSuccess() && m.CSeq().MethodName == sip.INVITE
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.isClosed() {
		return 0, net.ErrClosed
	}
	tx := t.transactionOf(m)
	if tx.sent == string(line) && !repeatable && (!tx.over.ended || tx.over.connected && !t.Resend) {
		return len(b), nil
	}
	l := t.links[to]
	if isResponse && tx.from != nil {
		if l, to = tx.from, tx.back; l.ended {
			l = t.links[to]
		}
	}
	if l == nil {
		l = t.addLink(to, nil)
	}
	raw := contactURI.ReplaceAll(b, []byte("$0;transport="+strings.ToLower(t.name)))
	select {
	case l.queue <- bytes.Replace(raw, []byte("SIP/2.0/UDP"), []byte("SIP/2.0/"+t.name), 1):
		tx.sent, tx.over = string(line), l
	default:
	}
	return len(b), nil
}

// Close implements net.PacketConn.
func (t *trunk) Close() error {
	t.mu.Lock()
	if !t.isClosed() {
		close(t.closed)
	}
	t.mu.Unlock()
	defer t.busy.Wait()
	return errors.Join(t.listener.Close(), t.PacketConn.Close())
}

func (t *trunk) isClosed() bool {
	select {
	case <-t.closed:
		return true
	default:
		return false
	}
}

// transactionOf finds or creates the transaction of a message. The caller holds t.mu.
func (t *trunk) transactionOf(m sip.Message) *transaction {
	if time.Since(t.rotated) > rememberFor {
		t.young, t.old, t.rotated = map[string]*transaction{}, t.young, time.Now()
	}
	branch, _ := m.Via().Params.Get("branch")
	key := branch + " " + string(m.CSeq().MethodName)
	if t.young[key] == nil {
		if t.young[key] = t.old[key]; t.old[key] == nil {
			t.young[key] = new(transaction)
		}
	}
	return t.young[key]
}

// addLink serves an accepted connection, or opens a connection if nc is nil. The caller holds t.mu.
func (t *trunk) addLink(remote netip.AddrPort, nc net.Conn) *link {
	l := &link{queue: make(chan []byte, linkQueue)}
	t.links[remote] = l
	ctx, cancel := context.WithCancel(context.Background())
	end := func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if l.ended = true; t.links[remote] == l {
			delete(t.links, remote)
		}
		cancel()
	}
	t.busy.Go(func() {
		select {
		case <-t.closed:
			end()
		case <-ctx.Done():
		}
	})
	t.busy.Go(func() {
		defer end()
		if nc = t.connect(ctx, remote, nc); nc == nil {
			return
		}
		t.mu.Lock()
		l.connected = true
		t.mu.Unlock()
		t.busy.Go(func() { l.write(ctx, nc) })
		t.read(l, nc, remote)
	})
	return l
}

// connect opens a connection if nc is nil, and performs the TLS handshake. It returns nil if that fails, and sipgo's next
// retransmission then causes another attempt.
func (t *trunk) connect(ctx context.Context, remote netip.AddrPort, nc net.Conn) net.Conn {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	side := tls.Server
	if nc == nil {
		var err error
		if nc, err = t.Dial(ctx, t.addr.Addr(), remote); err != nil {
			return nil
		}
		side = tls.Client
	}
	if t.TLS == nil {
		return nc
	}
	cfg := t.TLS.Clone()
	if cfg.ServerName == "" {
		cfg.ServerName = remote.Addr().String()
	}
	secure := side(nc, cfg)
	if secure.HandshakeContext(ctx) != nil {
		nc.Close()
		return nil
	}
	return secure
}

// write sends the queued messages until ctx has ended and the queue is empty. It then closes the connection.
func (l *link) write(ctx context.Context, nc net.Conn) {
	defer nc.Close()
	for ctx.Err() == nil || len(l.queue) > 0 {
		select {
		case raw := <-l.queue:
			nc.SetWriteDeadline(time.Now().Add(connectTimeout))
			if _, err := nc.Write(raw); err != nil {
				return
			}
		case <-ctx.Done():
		}
	}
}

// read passes the messages of a connection to sipgo, until the connection ends or carries something other than SIP.
func (t *trunk) read(l *link, nc net.Conn, remote netip.AddrPort) {
	for r := bufio.NewReaderSize(nc, maxMessage); ; {
		raw := bytes.Replace(readMessage(r), []byte("SIP/2.0/"+t.name), []byte("SIP/2.0/UDP"), 1)
		m, err := sip.ParseMessage(raw)
		if err != nil || m.Via() == nil || m.CSeq() == nil {
			return
		}
		if _, isRequest := m.(*sip.Request); isRequest {
			back := remote // like Kamailio, obey rport on every transport
			if !m.Via().Params.Has("rport") {
				back = netip.AddrPortFrom(remote.Addr(), uint16(m.Via().Port))
			}
			t.mu.Lock()
			tx := t.transactionOf(m)
			if tx.sent = ""; tx.from == nil {
				tx.from, tx.back = l, back
			}
			t.mu.Unlock()
		}
		select {
		case t.inbox <- datagram{raw, remote}:
		case <-t.closed:
			return
		}
	}
}

// readMessage returns the next message without the transport parameters of its URIs, or nil if there is none.
func readMessage(r *bufio.Reader) []byte {
	var head []byte
	for !bytes.HasSuffix(head, []byte("\r\n\r\n")) {
		line, err := r.ReadSlice('\n')
		if head = bytes.TrimLeft(append(head, line...), "\r\n"); err != nil || len(head) > maxMessage {
			return nil
		}
	}
	length := contentLength.FindSubmatch(head)
	if length == nil {
		return nil
	}
	size, err := strconv.Atoi(string(length[1]))
	if err != nil || size > maxMessage {
		return nil
	}
	body := make([]byte, size)
	if _, err := io.ReadFull(r, body); err != nil {
		return nil
	}
	return append(transportParam.ReplaceAll(head, nil), body...)
}
