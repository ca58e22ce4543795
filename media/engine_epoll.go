//go:build linux && (amd64 || arm64)

package media

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

// The epoll engine keeps no goroutine and no buffer for an idle socket: a few
// loops serve all sockets and call recvfrom and sendto directly. All four
// sockets of a session belong to one loop, so nothing can close a socket that
// another thread is about to use.
//
// Much of the cost of a packet is waking a thread. So while packets arrive more often than once per tick, a loop sleeps
// for a tick and then handles everything that has arrived. With less traffic it blocks until the next packet, which
// adds no delay and wakes the thread less often than ticks would.

// Limits of the epoll loops.
const (
	maxLoops   = 4        // one loop serves about 150,000 packets per second
	maxEvents  = 128      // maximum number of sockets served before the clock is read again
	batchBytes = 32 << 10 // enough for maxEvents packets of G.711
	tick       = time.Millisecond
)

// epollEngine distributes sessions over several epoll loops.
type epollEngine struct {
	loops []*epollLoop
	next  atomic.Uint32
}

// newFastEngine starts one epoll loop for every two processors, leaving half of the processors for the node's other
// work.
func newFastEngine(now func() time.Duration, log *slog.Logger) (engine, error) {
	e := &epollEngine{}
	for range min(maxLoops, max(1, runtime.GOMAXPROCS(0)/2)) {
		loop, err := newEpollLoop(now, log)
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
			e.loops[0].log.Warn("close duplicated media socket", "call", s.id, "component", i, "err", err)
		}
	}
	return nil
}

// attachBare adds a session's sockets, given as raw file descriptors, to an epoll loop. It implements bareEngine.
func (e *epollEngine) attachBare(s *Session, fds [components]int32, keep func(link)) error {
	l := &epollLink{loop: e.loops[e.next.Add(1)%uint32(len(e.loops))], session: s, fds: fds}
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

// epollLink holds a session's four sockets in an epoll loop.
type epollLink struct {
	loop    *epollLoop
	session *Session
	fds     [components]int32

	// sending is read-locked while a goroutine other than the epoll loop sends a packet. It keeps the file descriptors
	// from being closed and reused during that send, which never blocks.
	sending sync.RWMutex
	closed  bool
}

func (l *epollLink) send(from component, b []byte, to netip.AddrPort) error {
	l.sending.RLock()
	defer l.sending.RUnlock()
	if l.closed {
		return ErrClosed
	}
	if errno := sendTo(l.fds[from], b, to); errno != 0 {
		return errno
	}
	return nil
}

// close closes the sockets. If the epoll loop is busy, it may be using these sockets, so the loop closes them later.
func (l *epollLink) close() error {
	l.sending.Lock()
	l.closed = true
	l.sending.Unlock()
	l.loop.mu.Lock()
	serving := l.loop.serving
	for _, fd := range l.fds {
		l.loop.sockets[fd] = socketRef{}
		if serving {
			l.loop.doomed = append(l.loop.doomed, fd)
		}
	}
	l.loop.mu.Unlock()
	if serving {
		return nil
	}
	return closeDescriptors(l.fds[:])
}

// epollLoop is one thread that serves the sockets given to it.
type epollLoop struct {
	now     func() time.Duration
	log     *slog.Logger
	epoll   int
	wakeR   int // read end of a pipe that wakes the loop
	wakeW   int
	stopped chan error // capacity 1; receives the result of run

	mu       sync.Mutex  // guards the fields below; never held during a system call
	sockets  []socketRef // indexed by file descriptor
	doomed   []int32     // sockets of closed links, which run has yet to close
	serving  bool        // run is using the sockets that resolve has looked up
	stopping bool

	// These fields are used only by run.
	buffer   [batchBytes]byte         // holds the packets in outgoing, one after the other
	used     int                      // bytes of buffer
	outgoing []outgoing               // at most maxEvents
	src      syscall.RawSockaddrInet6 // large enough for both families
}

// outgoing is a packet that waits for the end of its batch. Sending the packets in one burst is cheaper than alternating
// between receiving and sending, and wakes a receiver on the same host less often.
type outgoing struct {
	link     *epollLink
	at, from component // the sockets on which the packet has arrived and from which it is sent
	to       netip.AddrPort
	packet   []byte
}

// socketRef says which link and which of its sockets a file descriptor belongs to. If link is nil, the descriptor is
// not served.
type socketRef struct {
	link *epollLink
	at   component
}

func newEpollLoop(now func() time.Duration, log *slog.Logger) (*epollLoop, error) {
	epoll, err := syscall.EpollCreate1(syscall.EPOLL_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("epoll_create1", err)
	}
	l := &epollLoop{now: now, log: log, epoll: epoll, stopped: make(chan error, 1)}
	var pipe [2]int
	if err := syscall.Pipe2(pipe[:], syscall.O_CLOEXEC|syscall.O_NONBLOCK); err != nil {
		return nil, errors.Join(os.NewSyscallError("pipe2", err), syscall.Close(epoll))
	}
	l.wakeR, l.wakeW = pipe[0], pipe[1]
	if err := l.watch(int32(l.wakeR)); err != nil {
		return nil, errors.Join(err, l.free())
	}
	return l, nil
}

// run serves the sockets until it is stopped.
func (l *epollLoop) run() {
	var events [maxEvents]syscall.EpollEvent
	var refs [maxEvents]socketRef
	var busy time.Duration // when the loop last found a readable socket
	paced := false
	for {
		n := l.ready(events[:], !paced)
		stopping := l.resolve(events[:n], refs[:n])
		now := l.now()
		for i, ref := range refs[:n] {
			if ref.link != nil {
				l.serve(ref.link, ref.at, now)
			} else if int(events[i].Fd) == l.wakeR {
				l.drain()
			}
		}
		l.flush()
		if err := closeDescriptors(l.release()); err != nil {
			l.log.Warn("close media socket", "err", err)
		}
		if stopping {
			l.stopped <- l.free()
			return
		}
		if paced = n > 1 || n == 1 && now-busy < tick; n > 0 {
			busy = now
		}
		if paced && n < maxEvents {
			time.Sleep(tick)
		}
	}
}

// resolve looks up the socket for each file descriptor that epoll reported as readable. These sockets stay open until
// release is called. A descriptor may have been closed and reused since epoll reported it. That is harmless, because
// the read then finds no packet.
func (l *epollLoop) resolve(events []syscall.EpollEvent, refs []socketRef) (stopping bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, event := range events {
		refs[i] = socketRef{}
		if int(event.Fd) < len(l.sockets) {
			refs[i] = l.sockets[event.Fd]
		}
	}
	l.serving = true
	return l.stopping
}

// release marks the loop as no longer using any socket. It returns the sockets whose closing was postponed while they
// were in use, and the caller must close them.
func (l *epollLoop) release() (doomed []int32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	doomed, l.doomed, l.serving = l.doomed, nil, false
	return doomed
}

// ready returns the number of readable sockets. If wait is set, it blocks until a socket is readable.
func (l *epollLoop) ready(events []syscall.EpollEvent, wait bool) int {
	if wait {
		n, err := syscall.EpollWait(l.epoll, events, -1)
		if err != nil && err != syscall.EINTR {
			panic(fmt.Sprintf("media: invariant: the loop owns its epoll: %v", err))
		}
		return max(n, 0)
	}
	n, _, errno := syscall.RawSyscall6(syscall.SYS_EPOLL_PWAIT, uintptr(l.epoll),
		uintptr(unsafe.Pointer(&events[0])), uintptr(len(events)), 0, 0, 0)
	if errno != 0 {
		return 0
	}
	return int(n)
}

// serve relays one datagram from a socket. Packets arrive every 20 ms, so a second datagram is rarely waiting. If one
// is, level-triggered epoll reports the socket again.
func (l *epollLoop) serve(link *epollLink, at component, now time.Duration) {
	const room = maxPacket + srtpOverhead
	if l.used+room > len(l.buffer) {
		l.flush()
	}
	buffer := l.buffer[l.used : l.used+room : l.used+room]
	srcLen := uint32(unsafe.Sizeof(l.src))
	n, _, errno := syscall.RawSyscall6(syscall.SYS_RECVFROM, uintptr(link.fds[at]),
		uintptr(unsafe.Pointer(&buffer[0])), maxPacket, syscall.MSG_TRUNC,
		uintptr(unsafe.Pointer(&l.src)), uintptr(unsafe.Pointer(&srcLen)))
	if errno != 0 {
		return // EAGAIN, or an ICMP error for an earlier packet, which this read has cleared
	}
	if n > maxPacket { // with MSG_TRUNC, n is the length before truncation
		link.session.oversize(at)
		return
	}
	src := l.source()
	out, to, packet := link.session.route(at, buffer[:n], src, now)
	if packet == nil {
		return
	}
	if link.session.linkOf(out.side()) != link { // the packet leaves from another service address
		if link.session.send(out, packet, to) != nil {
			link.session.unsent(at, len(packet))
		}
		return
	}
	l.used += copy(buffer, packet) // the packet is usually there already
	l.outgoing = append(l.outgoing, outgoing{link, at, out, to, buffer[:len(packet)]})
}

// flush sends the packets that serve has queued.
func (l *epollLoop) flush() {
	for _, o := range l.outgoing {
		if sendTo(o.link.fds[o.from], o.packet, o.to) != 0 {
			o.link.session.unsent(o.at, len(o.packet))
		}
	}
	clear(l.outgoing)
	l.outgoing, l.used = l.outgoing[:0], 0
}

// source returns the source address that recvfrom reported.
func (l *epollLoop) source() netip.AddrPort {
	port := (*[2]byte)(unsafe.Pointer(&l.src.Port))
	host := netip.AddrFrom16(l.src.Addr).Unmap()
	if l.src.Family == syscall.AF_INET {
		host = netip.AddrFrom4((*syscall.RawSockaddrInet4)(unsafe.Pointer(&l.src)).Addr)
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

// add registers the sockets of one media session with this epoll loop.
func (l *epollLoop) add(link *epollLink) error {
	l.mu.Lock()
	for i, fd := range link.fds {
		for int(fd) >= len(l.sockets) {
			l.sockets = append(l.sockets, socketRef{})
		}
		l.sockets[fd] = socketRef{link: link, at: component(i)}
	}
	l.mu.Unlock()
	for _, fd := range link.fds {
		if err := l.watch(fd); err != nil {
			return err
		}
	}
	return nil
}

// wake wakes the loop if it is blocked.
func (l *epollLoop) wake() {
	_, err := syscall.Write(l.wakeW, []byte{0})
	if err != nil && err != syscall.EAGAIN { // EAGAIN means that a wake-up is already pending
		panic(fmt.Sprintf("media: invariant: the loop outlives its links: %v", err))
	}
}

// drain discards the pending wake-ups.
func (l *epollLoop) drain() {
	var b [64]byte
	for {
		if n, _ := syscall.Read(l.wakeR, b[:]); n < len(b) {
			return
		}
	}
}

// close stops the loop. All its links must have been closed before.
func (l *epollLoop) close() error {
	l.mu.Lock()
	l.stopping = true
	l.mu.Unlock()
	l.wake()
	return <-l.stopped
}

// watch registers a file descriptor with epoll for level-triggered read events.
func (l *epollLoop) watch(fd int32) error {
	event := syscall.EpollEvent{Events: syscall.EPOLLIN, Fd: fd}
	return os.NewSyscallError("epoll_ctl", syscall.EpollCtl(l.epoll, syscall.EPOLL_CTL_ADD, int(fd), &event))
}

// free closes the loop's own descriptors.
func (l *epollLoop) free() error {
	return errors.Join(syscall.Close(l.wakeR), syscall.Close(l.wakeW), syscall.Close(l.epoll))
}
