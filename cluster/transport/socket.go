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
	in, out direction
}

// direction makes the system calls that read from a socket, or those that write to it.
type direction struct {
	op        string
	call      uintptr
	whenReady func(func(uintptr) bool) error
	attempt   func(fd uintptr) bool // the method try; it is bound once, because binding it allocates

	turn  chan struct{} // capacity 1; filled by the goroutine that uses the fields below
	b     []byte
	n     uintptr
	errno syscall.Errno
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
	s := &socket{
		Conn: c,
		in:   direction{op: "read", call: syscall.SYS_READ, whenReady: raw.Read, turn: make(chan struct{}, 1)},
		out:  direction{op: "write", call: syscall.SYS_WRITE, whenReady: raw.Write, turn: make(chan struct{}, 1)},
	}
	s.in.attempt, s.out.attempt = s.in.try, s.out.try
	return s
}

// Read implements net.Conn.
func (s *socket) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	n, err := s.transfer(&s.in, b)
	if n == 0 && err == nil {
		err = io.EOF
	}
	return n, err
}

// Write implements net.Conn.
func (s *socket) Write(b []byte) (written int, err error) {
	for written < len(b) && err == nil {
		var n int
		n, err = s.transfer(&s.out, b[written:])
		written += n
	}
	return written, err
}

// transfer makes one read or write system call as soon as the socket is ready for it. The buffer must not be empty.
func (s *socket) transfer(d *direction, b []byte) (int, error) {
	d.turn <- struct{}{}
	defer func() { <-d.turn }()
	d.b = b
	err := d.whenReady(d.attempt)
	if d.b = nil; err != nil {
		return 0, err
	}
	if d.errno != 0 {
		return 0, &net.OpError{Op: d.op, Net: "tcp", Source: s.LocalAddr(), Addr: s.RemoteAddr(), Err: os.NewSyscallError(d.op, d.errno)}
	}
	return int(d.n), nil
}

// try makes the system call, and reports whether the socket was ready.
func (d *direction) try(fd uintptr) bool {
	for d.errno = syscall.EINTR; d.errno == syscall.EINTR; {
		d.n, _, d.errno = syscall.RawSyscall(d.call, fd, uintptr(unsafe.Pointer(&d.b[0])), uintptr(len(d.b)))
	}
	return d.errno != syscall.EAGAIN
}
