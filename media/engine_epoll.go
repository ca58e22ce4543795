//go:build linux && (amd64 || arm64)

package media

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The epoll engine keeps no goroutine and no buffer for a socket. A few loops serve all sockets with raw system calls,
// and all four sockets of a session belong to one loop.
//
// The sockets are not connected, although that would save a route lookup for each packet. A connected socket hides the
// packets of a party that has changed its address. It also keeps its packets when another process on the host takes
// the port over, even if its own process is frozen.

// maxLoops is the highest number of epoll loops of a relay. They can serve all sessions that fit into 65,536 ports.
const maxLoops = 16

// epollEngine distributes sessions over several epoll loops.
type epollEngine struct {
	loops []*epollLoop
	next  atomic.Uint32
}

// newFastEngine starts one epoll loop for every two processors, leaving half of the processors for the node's other
// work.
func newFastEngine(now func() time.Duration) (engine, error) {
	e := &epollEngine{}
	for range min(maxLoops, max(1, runtime.GOMAXPROCS(0)/2)) {
		loop, err := newEpollLoop(now)
		if err != nil {
			return nil, errors.Join(err, e.close())
		}
		e.loops = append(e.loops, loop)
		go loop.run()
	}
	return e, nil
}

// attach takes the file descriptors out of the Go runtime's poller, which would otherwise also wake up for each packet.
func (e *epollEngine) attach(s *Session, conns [components]net.PacketConn, keep func(link)) error {
	var fds [components]int32
	for i, c := range conns {
		fd, err := duplicate(c.(*net.UDPConn))
		if err != nil {
			return errors.Join(fmt.Errorf("take over %s: %w", c.LocalAddr(), err), closeDescriptors(fds[:i]))
		}
		fds[i] = fd
	}
	if err := e.attachBare(s, fds, keep); err != nil {
		return err
	}
	for i, c := range conns {
		if err := c.Close(); err != nil {
			s.relay.cfg.Logger.Warn("close duplicated media socket", "call", s.id, "component", i, "err", err)
		}
	}
	return nil
}

// attachBare adds a session's sockets, given as raw file descriptors, to an epoll loop. It implements bareEngine.
func (e *epollEngine) attachBare(s *Session, fds [components]int32, keep func(link)) error {
	l := &epollLink{loop: e.loops[e.next.Add(1)%uint32(len(e.loops))], fds: fds}
	l.session.Store(s)
	if err := l.loop.add(l); err != nil {
		return errors.Join(err, l.close())
	}
	keep(l)
	return nil
}

func (e *epollEngine) close() error {
	var errs error
	for _, loop := range e.loops {
		errs = errors.Join(errs, loop.close())
	}
	return errs
}

// duplicate returns a second file descriptor for the socket of c. The socket keeps its options and stays non-blocking.
func duplicate(c *net.UDPConn) (int32, error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return 0, err
	}
	var fd uintptr
	var errno syscall.Errno
	err = raw.Control(func(old uintptr) {
		fd, _, errno = syscall.Syscall(syscall.SYS_FCNTL, old, syscall.F_DUPFD_CLOEXEC, 0)
	})
	if err == nil && errno != 0 {
		err = os.NewSyscallError("fcntl", errno)
	}
	return int32(fd), err
}

// epollLink holds a session's four sockets in an epoll loop. It implements reusableLink.
type epollLink struct {
	loop      *epollLoop
	fds       [components]int32
	discarded atomic.Int64 // when the latest packet arrived while the link had no session

	// mu is read-locked during each system call on the sockets, none of which blocks. It keeps the file descriptors
	// from being closed and reused during the call.
	mu      sync.RWMutex
	closed  bool
	session atomic.Pointer[Session] // nil while the link is in the pool
}

func (l *epollLink) send(from component, b []byte, to netip.AddrPort) error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if l.closed {
		return ErrClosed
	}
	if errno := sendTo(l.fds[from], b, to); errno != 0 {
		return errno
	}
	return nil
}

// receive reads the datagrams that wait in a socket into in. It returns their number and the session that they are for.
func (l *epollLink) receive(at component, in *inbox) (int, *Session) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if l.closed {
		return 0, nil
	}
	n, errno := in.fill(l.fds[at])
	if n == len(in.headers) || errno != 0 && errno != syscall.EAGAIN {
		// More may be waiting, so epoll must report the socket again. Changing a registered socket cannot fail.
		_ = epollControl(l.loop.epoll, unix.EPOLL_CTL_MOD, l.fds[at], socketEvents)
	}
	return n, l.session.Load()
}

func (l *epollLink) close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.shut()
}

// shut closes the sockets, unless they are closed already. The caller holds l.mu.
func (l *epollLink) shut() error {
	if l.closed {
		return nil
	}
	l.closed = true
	l.loop.remove(l)
	return closeDescriptors(l.fds[:])
}

func (l *epollLink) vacate() { l.session.Store(nil) }

func (l *epollLink) lastDiscard() time.Duration { return time.Duration(l.discarded.Load()) }

func (l *epollLink) occupy(s *Session) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return false
	}
	var sockets [components]unix.PollFd
	for i, fd := range l.fds {
		sockets[i] = unix.PollFd{Fd: fd, Events: unix.POLLIN}
	}
	var noWait unix.Timespec
	readable, _, errno := syscall.RawSyscall6(unix.SYS_PPOLL,
		uintptr(unsafe.Pointer(&sockets)), components, uintptr(unsafe.Pointer(&noWait)), 0, 0, 0)
	if readable != 0 && errno != syscall.EINTR { // a signal interrupts the call only if no socket is readable
		return false
	}
	l.session.Store(s)
	return true
}

func (l *epollLink) closeIfVacant() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.session.Load() != nil {
		return nil
	}
	return l.shut()
}
