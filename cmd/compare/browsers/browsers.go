// Package browsers simulates many browsers that talk with one carrier through a media relay, for benchmarks. Each browser
// makes ICE checks and a DTLS handshake, and then exchanges SRTP. The carrier exchanges plain RTP.
//
// The package knows nothing about the relay but its SDP, so every relay gets the same traffic. It sends no RTCP.
//
//	calls, err := browsers.Open(customer, carrier, browsers.GCM)
//	defer calls.Close()
//	err = calls.Connect(ctx, 300, exchange)
//	report, err := calls.Play(ctx, 10*time.Second)
package browsers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"

	"tandem/cmd/tandem/lab/dialler"
)

// Exchange passes a browser's offer and the carrier's answer through a relay. It returns them as the other party
// receives them.
type Exchange func(call int, offer, answer []byte) (toCarrier, toBrowser []byte, err error)

// Calls holds the media of all calls. Only one goroutine may use it.
type Calls struct {
	suite   Suite
	addrs   [2]netip.Addr
	sockets [2]socket
	calls   []*call
	byRelay map[netip.AddrPort]*call
	frame   uint32 // number of packets that each stream has sent
}

// The two sides of a call.
const (
	browserSide = iota
	carrierSide
)

// Open opens one socket for all browsers and one for the carrier, at the given IPv4 addresses. The browsers offer only the
// given suite.
func Open(customer, carrier netip.Addr, suite Suite) (*Calls, error) {
	c := &Calls{suite: suite, addrs: [2]netip.Addr{customer, carrier}, byRelay: map[netip.AddrPort]*call{}}
	for side, ip := range c.addrs {
		if err := c.sockets[side].open(dialler.MediaAddr(dialler.SDP(ip))); err != nil {
			return nil, errors.Join(fmt.Errorf("open the voice socket on %s: %w", ip, err), c.Close())
		}
	}
	return c, nil
}

// Connect adds calls, one after the other. It fails unless each browser completes its handshake.
func (c *Calls) Connect(ctx context.Context, calls int, exchange Exchange) error {
	for range calls {
		k := &call{number: len(c.calls)}
		c.calls = append(c.calls, k)
		if err := c.connect(ctx, k, exchange); err != nil {
			return fmt.Errorf("connect browser %d: %w", k.number, err)
		}
	}
	return nil
}

// Close closes the sockets without telling the relay.
func (c *Calls) Close() error {
	for _, k := range c.calls {
		if k.conn != nil {
			k.conn.Close()
		}
	}
	return cmp.Or(c.sockets[browserSide].close(), c.sockets[carrierSide].close())
}

// socket is a UDP socket outside Go's network poller. Otherwise the relay would pay for waking a thread with each packet.
type socket struct {
	fd     int // 0 unless the socket is open
	buffer [1500]byte
}

const socketBuffer = 4 << 20

func (s *socket) open(at netip.AddrPort) error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	s.fd = fd
	return errors.Join(unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, socketBuffer), unix.Bind(fd, sockaddr(at)))
}

func (s *socket) close() (err error) {
	if s.fd != 0 {
		err, s.fd = unix.Close(s.fd), 0
	}
	return err
}

// send ignores errors, because they show as lost packets.
func (s *socket) send(b []byte, to netip.AddrPort) { _ = unix.Sendto(s.fd, b, 0, sockaddr(to)) }

// waiting yields the datagrams that have arrived, with their sources. Each is valid until the next.
func (s *socket) waiting(yield func([]byte, netip.AddrPort) bool) {
	for {
		n, from, _ := unix.Recvfrom(s.fd, s.buffer[:], unix.MSG_DONTWAIT) // without a datagram, there is no source
		src, ok := from.(*unix.SockaddrInet4)
		if !ok || n > 0 && !yield(s.buffer[:n], netip.AddrPortFrom(netip.AddrFrom4(src.Addr), uint16(src.Port))) {
			return
		}
	}
}

func sockaddr(a netip.AddrPort) *unix.SockaddrInet4 {
	return &unix.SockaddrInet4{Addr: a.Addr().As4(), Port: int(a.Port())}
}
