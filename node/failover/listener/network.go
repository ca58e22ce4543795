package listener

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"tandem/node/failover/repair"
)

// Network opens the sockets of service addresses. [SystemNetwork] uses the operating system, and simulators provide
// their own implementation.
type Network interface {
	ListenPacket(addr netip.AddrPort) (net.PacketConn, error)
	Listen(addr netip.AddrPort) (net.Listener, error)
	// Dial connects from a service address, so that the peer sees the source address that it expects.
	Dial(ctx context.Context, from netip.Addr, network, addr string) (net.Conn, error)
	// Movable returns a TCP connection in a form that can move to another node (see [h323.Movable]). If this process
	// cannot move connections, it returns its argument.
	Movable(net.Conn) net.Conn
	// Restore recreates a connection that has moved here from another node.
	Restore(saved []byte) (net.Conn, error)
	// Free reports whether no process on this machine has a UDP socket bound to addr.
	Free(addr netip.AddrPort) bool
}

// receiveBuffer is the size in bytes of the UDP receive buffer, which holds packets while the reader waits for a CPU.
// With the kernel's default of 208 kB, a single stall causes a storm of retransmissions.
const receiveBuffer = 4 << 20

// dialTimeout is the timeout for connecting to a peer that does not respond.
const dialTimeout = 4 * time.Second

// SystemNetwork opens real sockets of the operating system.
type SystemNetwork struct {
	// Signalling and Voice are the IP type of service (TOS) values for outgoing packets: Voice for media sockets, and
	// Signalling for all other sockets.
	Signalling, Voice uint8
	// Repair wraps and restores the TCP connections that can move to another node.
	Repair *repair.Manager
}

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

// Open opens a UDP socket for media like ListenPacket, but returns a raw file descriptor. Every call opens four such
// sockets, so Open sets as few options as possible. The default receive buffer holds seconds of audio, and about 90
// packets of video.
func (s SystemNetwork) Open(addr netip.AddrPort) (int, error) {
	family := unix.AF_INET6
	if addr.Addr().Unmap().Is4() {
		family = unix.AF_INET
	}
	fd, err := unix.Socket(family, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return 0, fmt.Errorf("open udp %s: %w", addr, err)
	}
	if err = setOption(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1); err == nil {
		err = mark(fd, family == unix.AF_INET6, s.Voice)
	}
	if err == nil {
		err = bind(fd, addr)
	}
	if errors.Is(err, unix.EADDRNOTAVAIL) {
		err = cmp.Or(setFreeBind(fd), bind(fd, addr))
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
	// DialFromPort needs this option. It is set only after the bind, so that a second listener still finds the port busy.
	if raw, err := l.(*net.TCPListener).SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = sharePort(int(fd)) }) // without it, connections use ephemeral ports
	}
	return l, nil
}

// DialFromPort opens a TCP connection from a port that Listen has opened, or from a free port. Even a failed attempt
// resets a dead connection that the peer still has between the same two ports.
func (s SystemNetwork) DialFromPort(ctx context.Context, from netip.AddrPort, addr string) (net.Conn, error) {
	d := net.Dialer{Control: s.control(sharePort), LocalAddr: net.TCPAddrFromAddrPort(from)}
	conn, err := d.DialContext(ctx, "tcp", addr)
	if to, invalid := netip.ParseAddrPort(addr); invalid == nil && err != nil && !errors.Is(err, syscall.EADDRNOTAVAIL) {
		// A NAT may have dropped or rejected the SYN. If this fails too, the peer finds out with its next message.
		_ = repair.ResetDead(from, to)
	}
	return conn, err
}

func sharePort(fd int) error {
	return cmp.Or(setFreeBind(fd), setOption(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1), setOption(fd, unix.SOL_SOCKET, unix.SO_REUSEPORT, 1))
}

// Dial connects to a peer.
func (s SystemNetwork) Dial(ctx context.Context, from netip.Addr, network, addr string) (net.Conn, error) {
	d := net.Dialer{
		Timeout: dialTimeout, Control: s.control(setFreeBind),
		LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(from, 0)),
	}
	return d.DialContext(ctx, network, addr)
}

// Movable implements Network.
func (s SystemNetwork) Movable(nc net.Conn) net.Conn {
	if tcp, ok := nc.(*net.TCPConn); ok && s.Repair != nil && s.Repair.Usable() {
		return s.Repair.Wrap(tcp)
	}
	return nc
}

// Restore implements Network.
func (s SystemNetwork) Restore(saved []byte) (net.Conn, error) {
	nc, err := s.Repair.Restore(saved)
	if err != nil {
		return nil, err
	}
	return nc, nil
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
	if err := setOption(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1); err != nil {
		return err
	}
	// SO_RCVBUF is capped at net.core.rmem_max. SO_RCVBUFFORCE is not, but it requires privileges.
	if setOption(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, receiveBuffer) == nil {
		return nil
	}
	return setOption(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, receiveBuffer)
}

func setFreeBind(fd int) error {
	return setOption(fd, unix.IPPROTO_IP, unix.IP_FREEBIND, 1)
}

// mark sets the type of service (IPv4) or traffic class (IPv6) of a socket's outgoing packets.
func mark(fd int, inet6 bool, service uint8) error {
	if inet6 {
		return setOption(fd, unix.IPPROTO_IPV6, unix.IPV6_TCLASS, int(service))
	}
	return setOption(fd, unix.IPPROTO_IP, unix.IP_TOS, int(service))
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

// setOption sets an integer option of a socket. Every phone call needs several sockets, so setOption and bind use raw
// system calls for speed. These system calls never block, and the wrappers in package unix would needlessly wake the Go
// runtime's monitor thread.
func setOption(fd, level, option, value int) error {
	v := int32(value)
	_, _, errno := unix.RawSyscall6(unix.SYS_SETSOCKOPT, uintptr(fd), uintptr(level), uintptr(option),
		uintptr(unsafe.Pointer(&v)), unsafe.Sizeof(v), 0)
	if errno != 0 {
		return errno
	}
	return nil
}

// bind binds a socket of the address's family.
func bind(fd int, addr netip.AddrPort) error {
	port := binary.NativeEndian.Uint16([]byte{byte(addr.Port() >> 8), byte(addr.Port())})
	to := unix.RawSockaddrInet6{Family: unix.AF_INET6, Port: port, Addr: addr.Addr().As16()} // large enough for both families
	if ip := addr.Addr().Unmap(); ip.Is4() {
		*(*unix.RawSockaddrInet4)(unsafe.Pointer(&to)) = unix.RawSockaddrInet4{Family: unix.AF_INET, Port: port, Addr: ip.As4()}
	}
	if _, _, errno := unix.RawSyscall(unix.SYS_BIND, uintptr(fd), uintptr(unsafe.Pointer(&to)), unsafe.Sizeof(to)); errno != 0 {
		return errno
	}
	return nil
}
