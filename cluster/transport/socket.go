package transport

import (
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"
)

// socket is a TCP connection that reads and writes without telling the Go scheduler about the system call. The calls
// never block, so the scheduler has nothing to do. But an ordinary call in an idle process wakes the runtime's monitor
// thread, which then polls every 20 µs. That took a quarter of the CPU time of an idle cluster.
type socket struct {
	net.Conn
	raw syscall.RawConn
}

// newSocket wraps a TCP connection, and returns any other connection unchanged.
func newSocket(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	return &socket{c, raw}
}

// Read implements net.Conn.
func (s *socket) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	n, err := s.transfer("read", s.raw.Read, syscall.SYS_READ, b)
	if n == 0 && err == nil {
		err = io.EOF
	}
	return n, err
}

// Write implements net.Conn.
func (s *socket) Write(b []byte) (written int, err error) {
	for written < len(b) && err == nil {
		var n int
		n, err = s.transfer("write", s.raw.Write, syscall.SYS_WRITE, b[written:])
		written += n
	}
	return written, err
}

// transfer makes one read or write system call as soon as the socket is ready for it. The buffer must not be empty.
func (s *socket) transfer(op string, whenReady func(func(uintptr) bool) error, call uintptr, b []byte) (int, error) {
	var n uintptr
	var errno syscall.Errno
	err := whenReady(func(fd uintptr) bool {
		for errno = syscall.EINTR; errno == syscall.EINTR; {
			n, _, errno = syscall.RawSyscall(call, fd, uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)))
		}
		return errno != syscall.EAGAIN
	})
	if err != nil {
		return 0, err
	}
	if errno != 0 {
		return 0, &net.OpError{Op: op, Net: "tcp", Source: s.LocalAddr(), Addr: s.RemoteAddr(), Err: os.NewSyscallError(op, errno)}
	}
	return int(n), nil
}
