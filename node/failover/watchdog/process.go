package watchdog

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// ErrNotChild means that the process to be watched is not the watchdog's parent, most likely because that process has
// just exited.
var ErrNotChild = errors.New("the node is not the parent of its watchdog")

// process is a handle to another process (pidfd_open(2)). Unlike a PID, it can never come to refer to a different
// process.
type process struct {
	pid  int
	file *os.File
}

// openProcess opens a handle to the process pid, which must be our parent. Otherwise it returns ErrNotChild.
func openProcess(pid int) (*process, error) {
	fd, err := unix.PidfdOpen(pid, unix.PIDFD_NONBLOCK)
	if err != nil {
		return nil, fmt.Errorf("pidfd of %d: %w", pid, err)
	}
	// If the parent exited before the pidfd was opened, its PID may have been reused. In that case this process already
	// has a new parent.
	if parent := os.Getppid(); parent != pid {
		return nil, errors.Join(fmt.Errorf("process %d, parent is %d: %w", pid, parent, ErrNotChild), unix.Close(fd))
	}
	return &process{pid: pid, file: os.NewFile(uintptr(fd), "pidfd")}, nil
}

// wait blocks until the process exits and returns true, or until ctx ends and returns false.
func (p *process) wait(ctx context.Context) bool {
	stop := context.AfterFunc(ctx, func() {
		_ = p.file.SetReadDeadline(time.Unix(1, 0)) // interrupts the read below
	})
	defer stop()
	raw, err := p.file.SyscallConn()
	if err != nil {
		return false
	}
	ended := false
	_ = raw.Read(func(fd uintptr) bool { // an error means that ctx ended while the process was still running
		ended = readable(int(fd))
		return ended
	})
	return ended
}

// readable reports, without blocking, whether a pidfd is readable, which means that its process has exited.
func readable(fd int) bool {
	fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
	n, err := unix.Poll(fds, 0)
	return err == nil && n == 1
}

func (p *process) close() { _ = p.file.Close() }

// Urgent raises the scheduling priority of this process. The watchdog's work takes a millisecond and determines how
// long calls are silent during a node failover. An error, such as a lack of permission, is harmless and can be ignored.
func Urgent() error { return unix.Setpriority(unix.PRIO_PGRP, 0, urgentNice) }

// urgentNice is the nice value of a watchdog. A node runs at 0 (see setpriority(2)).
const urgentNice = -10

// sharedFD is the watchdog's file descriptor for the socket to its node. It is the first descriptor after stderr.
const sharedFD = 3

// Shared returns the watchdog's end of the socket that the node's [KeepConfig.Share] writes to. It may be called only
// once, and only in a process that [Keep] has started.
func Shared() (*net.UnixConn, error) {
	if kind, err := unix.GetsockoptInt(sharedFD, unix.SOL_SOCKET, unix.SO_TYPE); err != nil || kind != unix.SOCK_SEQPACKET {
		return nil, ErrNotChild
	}
	return unixConn(sharedFD)
}

// socketPair returns the node's and the watchdog's end of a new socket.
func socketPair() (*net.UnixConn, *os.File, error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, fmt.Errorf("socket for the watchdog: %w", err)
	}
	ours, err := unixConn(fds[0])
	if err != nil {
		return nil, nil, errors.Join(err, unix.Close(fds[1]))
	}
	return ours, os.NewFile(uintptr(fds[1]), "shared"), nil
}

// unixConn turns a descriptor into a connection, and closes the descriptor.
func unixConn(fd int) (*net.UnixConn, error) {
	f := os.NewFile(uintptr(fd), "shared")
	defer f.Close() // FileConn makes a copy of the descriptor
	c, err := net.FileConn(f)
	if err != nil {
		return nil, fmt.Errorf("socket for the watchdog: %w", err)
	}
	return c.(*net.UnixConn), nil
}
