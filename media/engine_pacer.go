//go:build linux && (amd64 || arm64)

package media

import (
	"errors"
	"os"
	"runtime/metrics"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// tick is the pause between two batches of packets.
	tick = time.Millisecond
	// If a pause lasts longer than lateAfter while other goroutines wait too, the process counts as busy for the time busyFor.
	lateAfter, busyFor = 5 * time.Millisecond, time.Second
)

// pacer decides when an epoll loop runs. Much of the cost of a packet is waking a thread. So while packets arrive more
// often than once per tick, the loop pauses for a tick and then handles everything that has arrived. With less traffic
// it waits for the next packet, which adds no delay. An idle loop never wakes.
//
// Both waits use a file in the Go runtime's poller, which wakes one thread. With time.Sleep or a blocking system call,
// the runtime would also wake its monitor and a second worker. But a runtime whose processors are all busy checks
// its poller only every 10 ms, so the pacer uses time.Sleep then.
type pacer struct {
	now   func() time.Duration
	epoll int32
	poll  func() int

	timer polledFile // a timerfd
	// gate is an epoll instance that holds only the loop's instance. It passes events on only while the loop waits for
	// a packet, so that packets wake no thread during a pause.
	gate     polledFile
	turnGate func(gate uintptr) // setGate, stored like polledFile.done

	// Only the loop's goroutine uses the following fields.
	ready     int           // the latest result of poll
	paced     bool          // packets arrive more often than once per tick
	listening bool          // the gate passes events on
	armed     bool          // the timer has been set for the current pause
	heard     time.Duration // when the latest batch with packets began
	busyUntil time.Duration
}

// polledFile is a file in the Go runtime's poller.
type polledFile struct {
	file *os.File
	raw  syscall.RawConn
	done func(fd uintptr) bool // reports whether the wait is over; stored here, because a method value allocates
}

// newPacer returns the pacer for an epoll instance. The function poll must fetch the instance's events without waiting,
// and return their number.
func newPacer(epoll int32, now func() time.Duration, poll func() int) (*pacer, error) {
	p := &pacer{now: now, epoll: epoll, poll: poll, listening: true}
	p.turnGate = p.setGate
	timer, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("timerfd_create", err)
	}
	gate, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, errors.Join(os.NewSyscallError("epoll_create1", err), unix.Close(timer))
	}
	err = epollControl(int32(gate), unix.EPOLL_CTL_ADD, epoll, unix.EPOLLIN)
	if err = errors.Join(err, p.timer.adopt(timer, p.expired), p.gate.adopt(gate, p.arrived)); err != nil {
		return nil, errors.Join(err, p.close())
	}
	return p, nil
}

// next waits until the next batch is due, and returns its number of events and the time. The result open is false
// once the pacer is closed.
func (p *pacer) next() (n int, now time.Duration, open bool) {
	switch {
	case p.ready == maxEvents: // more sockets are waiting
		p.ready, now, open = p.poll(), p.now(), true
	case p.paced:
		now, open = p.pause()
		p.ready = p.poll()
	default:
		open = p.listen(true) && p.gate.wait()
		now = p.now()
	}
	if p.paced = p.ready > 1 || p.ready == 1 && now-p.heard < tick || now < p.busyUntil && now-p.heard < streamPtime; p.ready > 0 {
		p.heard = now
	}
	return p.ready, now, open
}

// pause waits for one tick, and returns the time afterwards.
func (p *pacer) pause() (now time.Duration, open bool) {
	began := p.now()
	if open = p.listen(false); began < p.busyUntil {
		time.Sleep(tick)
		return p.now(), open
	}
	p.armed = false
	open = p.timer.wait()
	if now = p.now(); now-began > lateAfter && goroutinesWait() {
		p.busyUntil = now + busyFor
	}
	return now, open
}

// goroutinesWait reports whether any goroutine is waiting for a processor.
func goroutinesWait() bool {
	runnable := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
	metrics.Read(runnable)
	return runnable[0].Value.Uint64() > 0
}

// expired sets the timer when a pause begins, and reports true when the runtime has seen the timer expire.
func (p *pacer) expired(timer uintptr) bool {
	if p.armed {
		return true
	}
	p.armed = true
	once := unix.ItimerSpec{Value: unix.NsecToTimespec(int64(tick))}
	_, _, errno := syscall.RawSyscall6(unix.SYS_TIMERFD_SETTIME, timer, 0, uintptr(unsafe.Pointer(&once)), 0, 0, 0)
	return errno != 0
}

// arrived reports whether a socket has a packet.
func (p *pacer) arrived(uintptr) bool {
	p.ready = p.poll()
	return p.ready > 0
}

// listen opens or shuts the gate. It returns false if it finds that the pacer is closed.
func (p *pacer) listen(on bool) bool {
	if on == p.listening {
		return true
	}
	p.listening = on
	return p.gate.raw.Control(p.turnGate) == nil
}

// setGate makes the gate follow p.listening.
func (p *pacer) setGate(gate uintptr) {
	var events uint32
	if p.listening {
		events = unix.EPOLLIN
	}
	_ = epollControl(int32(gate), unix.EPOLL_CTL_MOD, p.epoll, events) // changing a registered descriptor cannot fail
}

// close ends the current wait and all later ones.
func (p *pacer) close() error { return errors.Join(p.timer.file.Close(), p.gate.file.Close()) }

// adopt takes ownership of a file descriptor, even if it fails, and adds it to the runtime's poller.
func (f *polledFile) adopt(fd int, done func(uintptr) bool) (err error) {
	unblocked := unix.SetNonblock(fd, true)
	f.file, f.done = os.NewFile(uintptr(fd), "media"), done
	f.raw, err = f.file.SyscallConn()
	return errors.Join(unblocked, err, f.file.SetDeadline(time.Time{})) // only a file in the poller supports deadlines
}

// wait calls f.done now and whenever the file becomes readable, until it reports true. It returns false if the file is
// closed.
func (f *polledFile) wait() bool { return f.raw.Read(f.done) == nil }
