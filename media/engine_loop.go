//go:build linux && (amd64 || arm64)

package media

import (
	"errors"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Limits of an epoll loop.
const (
	maxEvents  = 128      // maximum number of sockets served before the clock is read again
	batchBytes = 32 << 10 // enough for maxEvents packets of G.711
)

// socketEvents makes epoll report a socket once for new packets. Otherwise it would check each socket again after the
// loop has emptied it.
const socketEvents = unix.EPOLLIN | unix.EPOLLET

// epollLoop is one goroutine that serves the sockets given to it.
type epollLoop struct {
	now     func() time.Duration
	epoll   int32
	pacer   *pacer
	stopped chan struct{}

	mu      sync.Mutex  // guards sockets; never held during a system call
	sockets []socketRef // indexed by file descriptor

	// These fields are used only by run.
	events   [maxEvents]unix.EpollEvent
	readable []socketRef // at most maxEvents
	inbox    *inbox
	outgoing []outgoing
	buffer   []byte // holds the packets in outgoing, one after the other
}

// outgoing is a packet that waits for the end of its batch. Sending the packets in one burst is cheaper than alternating
// between receiving and sending, and wakes a receiver on the same host less often.
type outgoing struct {
	session  *Session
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

func newEpollLoop(now func() time.Duration) (*epollLoop, error) {
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("epoll_create1", err)
	}
	l := &epollLoop{now: now, epoll: int32(epoll), stopped: make(chan struct{}), inbox: newInbox(), buffer: make([]byte, 0, batchBytes)}
	if l.pacer, err = newPacer(l.epoll, now, l.poll); err != nil {
		return nil, errors.Join(err, unix.Close(epoll))
	}
	return l, nil
}

// run serves the sockets until the loop is closed.
func (l *epollLoop) run() {
	defer close(l.stopped)
	for {
		n, now, open := l.pacer.next()
		if !open {
			return
		}
		for _, ref := range l.resolve(l.events[:n]) {
			l.serve(ref, now)
		}
		clear(l.readable)
		l.flush()
	}
}

// poll lists the sockets that have new packets in l.events, and returns their number. It does not wait.
func (l *epollLoop) poll() int {
	n, _, _ := syscall.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(l.epoll), uintptr(unsafe.Pointer(&l.events)), maxEvents, 0, 0, 0)
	return max(int(n), 0)
}

// resolve looks up the socket for each file descriptor that epoll has reported. A descriptor may have been closed and
// reused since then. That is harmless, because the read then finds no packet or one for the new session.
func (l *epollLoop) resolve(events []unix.EpollEvent) []socketRef {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.readable = l.readable[:0]
	for _, event := range events {
		if ref := l.sockets[event.Fd]; ref.link != nil {
			l.readable = append(l.readable, ref)
		}
	}
	return l.readable
}

// serve reads the datagrams of a socket, and queues the packets that must be sent for them.
func (l *epollLoop) serve(ref socketRef, now time.Duration) {
	n, s := ref.link.receive(ref.at, l.inbox)
	if s == nil {
		ref.link.discarded.Store(int64(now))
		return
	}
	for i := range n {
		b, src := l.inbox.datagram(i)
		from, to, packet := s.route(ref.at, b, src, now)
		if packet == nil {
			continue
		}
		if len(l.buffer)+len(packet) > batchBytes {
			l.flush()
		}
		l.buffer = append(l.buffer, packet...)
		l.outgoing = append(l.outgoing, outgoing{s, ref.at, from, to, l.buffer[len(l.buffer)-len(packet):]})
	}
}

// flush sends the packets that serve has queued.
func (l *epollLoop) flush() {
	for _, o := range l.outgoing {
		if o.session.send(o.from, o.packet, o.to) != nil {
			o.session.unsent(o.at, len(o.packet))
		}
	}
	clear(l.outgoing)
	l.outgoing, l.buffer = l.outgoing[:0], l.buffer[:0]
}

// add registers the sockets of a link.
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
		if err := epollControl(l.epoll, unix.EPOLL_CTL_ADD, fd, socketEvents); err != nil {
			return err
		}
	}
	return nil
}

// remove forgets the sockets of a link. Closing them removes them from epoll.
func (l *epollLoop) remove(link *epollLink) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, fd := range link.fds {
		l.sockets[fd] = socketRef{}
	}
}

// close stops the loop. All its links must have been closed before.
func (l *epollLoop) close() error {
	err := l.pacer.close()
	<-l.stopped
	return errors.Join(err, unix.Close(int(l.epoll)))
}

// epollControl adds a file descriptor to an epoll instance, or changes the events for which it is reported.
func epollControl(epoll int32, operation int, fd int32, events uint32) error {
	return os.NewSyscallError("epoll_ctl", unix.EpollCtl(int(epoll), operation, int(fd), &unix.EpollEvent{Events: events, Fd: fd}))
}
