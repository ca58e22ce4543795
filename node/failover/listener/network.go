package listener

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Network opens the sockets of service addresses. [SystemNetwork] uses the operating system, and simulators provide
// their own implementation.
type Network interface {
	ListenPacket(addr netip.AddrPort) (net.PacketConn, error)
	Listen(addr netip.AddrPort) (net.Listener, error)
	// Dial connects from a service address, so that the peer sees the source address that it expects.
	Dial(ctx context.Context, from netip.Addr, network, addr string) (net.Conn, error)
	// Free reports whether no process on this machine has a UDP socket bound to addr.
	Free(addr netip.AddrPort) bool
}

// receiveBuffer is the size in bytes of the UDP receive buffer, which holds packets while the reader waits for a CPU.
// With the kernel's default of 208 kB, a single stall causes a storm of retransmissions.
const receiveBuffer = 4 << 20

// dialTimeout is the timeout for connecting to a peer that does not respond.
const dialTimeout = 4 * time.Second

// SystemNetwork is the operating system's network. It sets the IP type of service of outgoing packets: Voice for
// sockets from Open, and Signalling for all others.
type SystemNetwork struct{ Signalling, Voice uint8 }

// ListenPacket opens a UDP socket. It can bind an address that the host does not have yet, because a takeover opens the
// sockets before it adds the address. It can also bind a port that a frozen process still holds, in which case the
// newest socket receives all packets.
func (s SystemNetwork) ListenPacket(addr netip.AddrPort) (net.PacketConn, error) {
	lc := net.ListenConfig{Control: s.control(setUDP)}
	conn, err := lc.ListenPacket(context.Background(), "udp", addr.String())
	if err != nil {
		return nil, fmt.Errorf("open udp %s: %w", addr, err)
	}
	return conn, nil
}

// Open opens a UDP socket for media like ListenPacket, but returns a raw file descriptor.
func (s SystemNetwork) Open(addr netip.AddrPort) (int, error) {
	family, to := unix.AF_INET6, unix.Sockaddr(&unix.SockaddrInet6{Port: int(addr.Port()), Addr: addr.Addr().As16()})
	if ip := addr.Addr().Unmap(); ip.Is4() {
		family, to = unix.AF_INET, &unix.SockaddrInet4{Port: int(addr.Port()), Addr: ip.As4()}
	}
	fd, err := unix.Socket(family, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return 0, fmt.Errorf("open udp %s: %w", addr, err)
	}
	if err = setUDP(fd); err == nil {
		err = mark(fd, family == unix.AF_INET6, s.Voice)
	}
	if err == nil {
		err = unix.Bind(fd, to)
	}
	if err != nil {
		return 0, errors.Join(fmt.Errorf("open udp %s: %w", addr, err), unix.Close(fd))
	}
	return fd, nil
}

// Listen opens a TCP listener.
func (s SystemNetwork) Listen(addr netip.AddrPort) (net.Listener, error) {
	lc := net.ListenConfig{Control: s.control(setFreeBind)} // accepted connections inherit the type of service
	l, err := lc.Listen(context.Background(), "tcp", addr.String())
	if err != nil {
		return nil, fmt.Errorf("open tcp %s: %w", addr, err)
	}
	return l, nil
}

// Dial connects to a peer.
func (s SystemNetwork) Dial(ctx context.Context, from netip.Addr, network, addr string) (net.Conn, error) {
	d := net.Dialer{
		Timeout: dialTimeout, Control: s.control(setFreeBind),
		LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(from, 0)),
	}
	return d.DialContext(ctx, network, addr)
}

// Free reports whether addr can be bound without SO_REUSEADDR. The bind fails if another process has the port, even if
// that process is stopped.
func (SystemNetwork) Free(addr netip.AddrPort) bool {
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(addr))
	if err != nil {
		return false
	}
	return conn.Close() == nil
}

func setUDP(fd int) error {
	if err := setFreeBind(fd); err != nil {
		return err
	}
	if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1); err != nil {
		return err
	}
	// SO_RCVBUF is capped at net.core.rmem_max. SO_RCVBUFFORCE is not, but it requires privileges.
	if unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, receiveBuffer) == nil {
		return nil
	}
	return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, receiveBuffer)
}

func setFreeBind(fd int) error {
	return unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_FREEBIND, 1)
}

// mark sets the type of service (IPv4) or traffic class (IPv6) of a socket's outgoing packets.
func mark(fd int, inet6 bool, service uint8) error {
	if inet6 {
		return unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_TCLASS, int(service))
	}
	return unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_TOS, int(service))
}

// control returns a function that configures a signalling socket before it is bound.
func (s SystemNetwork) control(set func(fd int) error) func(network, _ string, c syscall.RawConn) error {
	return func(network, _ string, c syscall.RawConn) error {
		var err error
		cerr := c.Control(func(fd uintptr) {
			if err = set(int(fd)); err == nil {
				err = mark(int(fd), strings.HasSuffix(network, "6"), s.Signalling)
			}
		})
		return cmp.Or(cerr, err)
	}
}
