//go:build linux && (amd64 || arm64)

package media

import (
	"net/netip"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// maxBurst is how many datagrams are read from one socket before the other sockets get their turn.
const maxBurst = 4

// inbox receives the datagrams of one socket. One call of recvmmsg reads the usual single packet, and also shows that
// the socket is empty afterwards.
type inbox struct {
	headers [maxBurst]messageHeader
	vectors [maxBurst]unix.Iovec
	sources [maxBurst]syscall.RawSockaddrInet6 // large enough for both families
	buffers [maxBurst][maxPacket + 1 + srtpOverhead]byte
}

// messageHeader is struct mmsghdr of recvmmsg(2).
type messageHeader struct {
	unix.Msghdr
	length uint32
}

func newInbox() *inbox {
	in := new(inbox)
	for i := range in.headers {
		in.vectors[i] = unix.Iovec{Base: &in.buffers[i][0], Len: maxPacket + 1} // the extra byte reveals a longer packet
		in.headers[i].Msghdr = unix.Msghdr{Name: (*byte)(unsafe.Pointer(&in.sources[i])), Iov: &in.vectors[i], Iovlen: 1}
	}
	return in
}

// fill reads datagrams from a socket without waiting, and returns their number.
func (in *inbox) fill(fd int32) (int, syscall.Errno) {
	for i := range in.headers {
		in.headers[i].Namelen = syscall.SizeofSockaddrInet6
	}
	n, _, errno := syscall.RawSyscall6(unix.SYS_RECVMMSG, uintptr(fd), uintptr(unsafe.Pointer(&in.headers)), maxBurst, unix.MSG_DONTWAIT, 0, 0)
	return max(int(n), 0), errno
}

// datagram returns one of the datagrams that fill has read, with room for the overhead of SRTP.
func (in *inbox) datagram(i int) (b []byte, src netip.AddrPort) {
	return in.buffers[i][:in.headers[i].length], source(&in.sources[i])
}

// source converts the address that recvmmsg has reported.
func source(addr *syscall.RawSockaddrInet6) netip.AddrPort {
	port := (*[2]byte)(unsafe.Pointer(&addr.Port))
	host := netip.AddrFrom16(addr.Addr).Unmap()
	if addr.Family == syscall.AF_INET {
		host = netip.AddrFrom4((*syscall.RawSockaddrInet4)(unsafe.Pointer(addr)).Addr)
	}
	return netip.AddrPortFrom(host, uint16(port[0])<<8|uint16(port[1]))
}

// destination converts an address to the form that sendto takes.
func destination(to netip.AddrPort) (syscall.RawSockaddrInet6, uintptr) {
	addr := syscall.RawSockaddrInet6{Family: syscall.AF_INET6, Addr: to.Addr().As16()} // large enough for both families
	size := unsafe.Sizeof(addr)
	if v4 := (*syscall.RawSockaddrInet4)(unsafe.Pointer(&addr)); to.Addr().Is4() {
		*v4, size = syscall.RawSockaddrInet4{Family: syscall.AF_INET, Addr: to.Addr().As4()}, unsafe.Sizeof(*v4)
	}
	*(*[2]byte)(unsafe.Pointer(&addr.Port)) = [2]byte{byte(to.Port() >> 8), byte(to.Port())}
	return addr, size
}

// sendTo sends a datagram without waiting and without an allocation.
func sendTo(fd int32, b []byte, to netip.AddrPort) syscall.Errno {
	addr, size := destination(to)
	_, _, errno := syscall.RawSyscall6(syscall.SYS_SENDTO, uintptr(fd),
		uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), syscall.MSG_DONTWAIT, uintptr(unsafe.Pointer(&addr)), size)
	return errno
}
