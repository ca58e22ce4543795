package repair

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// socket is a TCP socket: either a working connection, or a muted socket that only prevents resets.
type socket interface {
	syscall.Conn
	io.Closer
}

// The values of the socket option TCP_REPAIR_QUEUE, from linux/tcp.h.
const (
	noQueue = iota
	receiveQueue
	sendQueue
)

// A muted socket stays open (lingers) after its owner has abandoned it, until its address has left the host.
const (
	lingerPoll = 100 * time.Millisecond
	// shortLinger is the limit if the address stays on the host. It is extended to restoreTimeout for a slow move, with the
	// poll interval slowPoll.
	shortLinger = 5 * time.Second
	slowPoll    = 500 * time.Millisecond
	// loopbackLinger is the linger time for a loopback address, which never leaves the host. The new owner is on the
	// same host, and cannot create its socket until the muted socket is closed.
	loopbackLinger = time.Second
)

// receiveWindow is the first receive window of a restored connection, in bytes. The kernel adjusts it later.
const receiveWindow = 65535

// control calls f with the descriptor of s.
func control(s socket, f func(fd int) error) error {
	raw, err := s.SyscallConn()
	if err != nil {
		return err
	}
	closed := raw.Control(func(fd uintptr) { err = f(int(fd)) })
	return cmp.Or(closed, err)
}

func setTCP(fd, option, value int) error {
	return unix.SetsockoptInt(fd, unix.IPPROTO_TCP, option, value)
}

// setRepair enters or leaves repair mode. It sends no segment.
func setRepair(fd int, on bool) error {
	if on {
		return setTCP(fd, unix.TCP_REPAIR, unix.TCP_REPAIR_ON)
	}
	return setTCP(fd, unix.TCP_REPAIR, unix.TCP_REPAIR_OFF_NO_WP)
}

// endRepair leaves repair mode and sets SO_REUSEADDR again. Leaving repair mode clears that option, and the socket
// would then prevent a listener from binding to its port.
func endRepair(fd int) error {
	return errors.Join(setRepair(fd, false), unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1))
}

// dropAll makes a socket drop all segments without acknowledging them, so the peer retransmits them to the new owner.
func dropAll(fd int) error {
	drop := unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}
	return unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: 1, Filter: &drop})
}

// mute makes an abandoned socket drop all segments from the peer, and close without sending FIN or RST.
func mute(fd int) error { return errors.Join(setRepair(fd, true), dropAll(fd)) }

// linger waits until the muted sockets of a local address are no longer needed. If the move may be slow, linger
// waits as long as the new owner does, unless the connections return to this host.
func linger(ip netip.Addr, slow bool) {
	if ip.IsLoopback() {
		time.Sleep(loopbackLinger)
		return
	}
	began := time.Now()
	for onHost(ip) && time.Since(began) < shortLinger {
		time.Sleep(lingerPoll)
	}
	for slow && onHost(ip) && !restoring(ip) && time.Since(began) < restoreTimeout {
		time.Sleep(slowPoll)
	}
}

// markerName returns the name of the abstract Unix socket that exists while the connections of an address are restored.
func markerName(ip netip.Addr) string { return "@tandem-restore-" + ip.String() }

// restoring reports whether any process on this host is restoring connections of an address. A muted socket would block it.
func restoring(ip netip.Addr) bool {
	c, err := net.Dial("unixgram", markerName(ip))
	return err == nil && c.Close() == nil
}

// onHost reports whether this host has an address.
func onHost(ip netip.Addr) bool {
	c, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(ip, 0)))
	return err == nil && c.Close() == nil
}

// localIP returns the local address of a socket.
func localIP(fd int) netip.Addr {
	name, _ := unix.Getsockname(fd) // nil after an error
	switch a := name.(type) {
	case *unix.SockaddrInet4:
		return netip.AddrFrom4(a.Addr)
	case *unix.SockaddrInet6:
		return netip.AddrFrom16(a.Addr).Unmap()
	}
	return netip.Addr{}
}

// hangUp sends FIN after the written data, even if another process has a copy of the socket. It discards unread data,
// because closing a socket with unread data sends RST instead.
func hangUp(fd int, kept bool) error {
	if kept {
		if err := endRepair(fd); err != nil {
			return err
		}
	}
	// Both calls fail if there is no data or the peer has reset the connection, and then nothing is left to do.
	_ = unix.Shutdown(fd, unix.SHUT_WR)
	const all = 1 << 30
	_, _, _ = unix.Syscall6(unix.SYS_RECVFROM, uintptr(fd), 0, all, unix.MSG_TRUNC|unix.MSG_DONTWAIT, 0, 0)
	return nil
}

func sockaddr(a netip.AddrPort) unix.Sockaddr {
	if a.Addr().Is4() {
		return &unix.SockaddrInet4{Addr: a.Addr().As4(), Port: int(a.Port())}
	}
	return &unix.SockaddrInet6{Addr: a.Addr().As16(), Port: int(a.Port())}
}

func (d description) family() int {
	if d.local.Addr().Is4() {
		return unix.AF_INET
	}
	return unix.AF_INET6
}

// open creates a bound socket in repair mode. The function prepare sets the options that must precede the connection.
func (d description) open(prepare func(fd int) error) (*os.File, error) {
	fd, err := unix.Socket(d.family(), unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	if err = setRepair(fd, true); err != nil {
		err = needs("CAP_NET_ADMIN", err)
	} else {
		err = errors.Join(prepare(fd), unix.Bind(fd, sockaddr(d.local)))
	}
	if err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), "tcp"), nil
}

// connect connects a socket in repair mode, which sends no segment. The error is EADDRNOTAVAIL if this host already has
// a socket for the connection.
func (d description) connect(fd int) error { return unix.Connect(fd, sockaddr(d.remote)) }

// placeholder creates a muted socket, which is not connected yet. The local address need not be on this host.
func (d description) placeholder() (*os.File, error) {
	return d.open(func(fd int) error {
		return errors.Join(dropAll(fd), unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_TRANSPARENT, 1))
	})
}

// resume replaces the placeholder with a socket that continues the connection at the given position. The new socket is
// in repair mode.
func (d description) resume(placeholder socket, at position) (*net.TCPConn, error) {
	level, option := d.serviceOption()
	f, err := d.open(func(fd int) error {
		return errors.Join(
			setTCP(fd, unix.TCP_REPAIR_QUEUE, sendQueue), setTCP(fd, unix.TCP_QUEUE_SEQ, int(at.send)),
			setTCP(fd, unix.TCP_REPAIR_QUEUE, receiveQueue), setTCP(fd, unix.TCP_QUEUE_SEQ, int(at.receive)),
			setTCP(fd, unix.TCP_REPAIR_QUEUE, noQueue), setTCP(fd, unix.TCP_MAXSEG, int(d.mss)),
			unix.SetsockoptInt(fd, level, option, int(d.service)))
	})
	if err != nil {
		return nil, fmt.Errorf("create socket: %w", err)
	}
	defer f.Close() // FileConn makes a copy of the descriptor
	if err := d.replace(placeholder, f, at); err != nil {
		return nil, fmt.Errorf("connect socket: %w", err)
	}
	c, err := net.FileConn(f)
	if err != nil {
		return nil, err
	}
	return c.(*net.TCPConn), nil
}

// replace disconnects the placeholder and connects the new socket. Linux allows only one socket for a connection, so
// for a moment there is none. A muted listener then receives the peer's segments, which would otherwise get a reset.
// It also drops any SYN for its port in that moment, and the sender repeats the SYN.
func (d description) replace(placeholder, fresh socket, at position) error {
	holder, err := d.placeholder()
	if err != nil {
		return err
	}
	defer holder.Close()
	if err := control(holder, func(fd int) error { return unix.Listen(fd, 0) }); err != nil {
		return err
	}
	if err := control(placeholder, disconnect); err != nil {
		return err
	}
	return control(fresh, func(fd int) error { return errors.Join(d.connect(fd), d.setOptions(fd, at)) })
}

// disconnect frees the addresses of a socket in repair mode at once, even if another process has a copy of it.
func disconnect(fd int) error {
	nowhere := unix.RawSockaddr{Family: unix.AF_UNSPEC}
	if _, _, errno := unix.Syscall(unix.SYS_CONNECT, uintptr(fd), uintptr(unsafe.Pointer(&nowhere)), unsafe.Sizeof(nowhere)); errno != 0 {
		return errno
	}
	return nil
}

// setOptions gives a connected socket the options that the two ends agreed in their handshake, and its windows.
func (d description) setOptions(fd int, at position) error {
	options := []unix.TCPRepairOpt{{Code: unix.TCPOPT_WINDOW, Val: uint32(d.sendScale) | uint32(d.receiveScale)<<16}}
	if d.options&optionSACK != 0 {
		options = append(options, unix.TCPRepairOpt{Code: unix.TCPOPT_SACK_PERMITTED})
	}
	if d.options&optionTimestamps != 0 {
		options = append(options, unix.TCPRepairOpt{Code: unix.TCPOPT_TIMESTAMP})
	}
	window := uint32(at.window) << d.sendScale
	// This is struct tcp_repair_window: snd_wl1, snd_wnd, max_window, rcv_wnd and rcv_wup.
	windows := [...]uint32{at.receive, window, window, receiveWindow, at.receive}
	return errors.Join(
		setTCP(fd, unix.TCP_TIMESTAMP, int(at.timestamp&^1)), // the lowest bit would select microseconds
		unix.SetsockoptTCPRepairOpt(fd, unix.IPPROTO_TCP, unix.TCP_REPAIR_OPTIONS, options),
		unix.SetsockoptString(fd, unix.IPPROTO_TCP, unix.TCP_REPAIR_WINDOW,
			unsafe.String((*byte)(unsafe.Pointer(&windows)), unsafe.Sizeof(windows))))
}

// info is the start of struct tcp_info. Package unix omits the window scales, which are bit fields. Their order here
// assumes a little-endian machine.
type info struct {
	state           uint8
	_               [4]uint8
	options, scales uint8
}

func readInfo(fd int) (i info, err error) {
	size := uint32(unsafe.Sizeof(i))
	_, _, errno := unix.Syscall6(unix.SYS_GETSOCKOPT, uintptr(fd), unix.IPPROTO_TCP, unix.TCP_INFO,
		uintptr(unsafe.Pointer(&i)), uintptr(unsafe.Pointer(&size)), 0)
	if errno != 0 {
		return i, errno
	}
	return i, nil
}
