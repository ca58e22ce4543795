package repair

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// change tells the process that holds the socket copies that a socket was added or closed. The message is the socket's
// number in 8 bytes. A message for a new socket carries the file descriptor. A message without a descriptor means that
// the socket is closed.
type change struct {
	id     uint64
	socket socket // nil if the socket is closed
}

// shareTimeout is the timeout for sending one change. After it, the process that holds the copies counts as hung.
const shareTimeout = 5 * time.Second

// add registers a socket that must outlive this process.
func (k *Manager) add(s socket) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.kept == nil {
		k.kept = map[socket]uint64{}
	}
	if k.kept[s] == 0 {
		k.lastID++
		k.kept[s] = k.lastID
		k.tell(change{k.lastID, s})
	}
}

// close closes a socket and its copy, if it has one.
func (k *Manager) close(s socket) error {
	k.mu.Lock()
	if id := k.kept[s]; id != 0 {
		delete(k.kept, s)
		k.tell(change{id: id})
	}
	k.mu.Unlock()
	return s.Close()
}

// closeLater closes a muted socket in the background, after waiting in linger.
func (k *Manager) closeLater(s socket, local netip.Addr) {
	go func() { // ends within restoreTimeout
		linger(local, true)
		_ = k.close(s) // nobody uses the socket any more
	}()
}

// tell queues a change for Share. The caller holds k.mu.
func (k *Manager) tell(c change) {
	if k.wake == nil {
		return
	}
	k.unsent = append(k.unsent, c)
	select {
	case k.wake <- struct{}{}:
	default:
	}
}

// Share sends a copy of each kept socket to another process until ctx ends, and then returns nil. The argument is a
// Unix socket of type SOCK_SEQPACKET. The other process passes its end of that socket to [Hold]. Share fails if the
// other process has exited or hangs. Share can then be called again for a new process.
func (k *Manager) Share(ctx context.Context, to *net.UnixConn) error {
	wake := make(chan struct{}, 1)
	k.mu.Lock()
	k.wake = wake
	for s, id := range k.kept {
		k.tell(change{id, s})
	}
	k.mu.Unlock()
	defer func() {
		k.mu.Lock()
		defer k.mu.Unlock()
		k.wake, k.unsent = nil, nil
	}()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-wake:
		}
		k.mu.Lock()
		changes := k.unsent
		k.unsent = nil
		k.mu.Unlock()
		for _, c := range changes {
			if err := c.send(to); err != nil {
				return fmt.Errorf("share a TCP connection: %w", err)
			}
		}
	}
	return nil
}

func (c change) send(to *net.UnixConn) error {
	var rights []byte
	if c.socket != nil {
		// The write may block. It uses a second descriptor, so that it cannot delay the closing of the socket.
		var second int
		err := control(c.socket, func(fd int) (err error) {
			second, err = unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
			return err
		})
		if err != nil {
			return nil // the socket is already closed, or no descriptor is free for a copy
		}
		defer unix.Close(second)
		rights = unix.UnixRights(second)
	}
	if err := to.SetWriteDeadline(time.Now().Add(shareTimeout)); err != nil {
		return err
	}
	_, _, err := to.WriteMsgUnix(binary.BigEndian.AppendUint64(nil, c.id), rights, nil)
	return err
}

// Copies holds copies of the sockets that another process keeps, so that they stay open when that process dies.
type Copies struct {
	// SlowMove makes Release wait for up to 30 s instead of 5 s. Set it if an address can stay on this host while its
	// traffic moves to another host.
	SlowMove bool

	from *net.UnixConn
	done chan struct{}  // closed when receive has returned
	fds  map[uint64]int // only receive may use it until done is closed
}

// Hold starts to receive the copies that [Manager.Share] sends. It takes over the Unix socket.
func Hold(from *net.UnixConn) *Copies {
	c := &Copies{from: from, done: make(chan struct{}), fds: map[uint64]int{}}
	go c.receive()
	return c
}

func (c *Copies) receive() {
	defer close(c.done)
	message, control := make([]byte, 8), make([]byte, unix.CmsgSpace(4))
	for {
		n, controls, _, _, err := c.from.ReadMsgUnix(message, control)
		if err != nil || n != len(message) {
			return
		}
		id := binary.BigEndian.Uint64(message)
		if controls >= unix.CmsgLen(4) {
			c.fds[id] = int(binary.NativeEndian.Uint32(control[unix.CmsgLen(0):]))
		} else if fd, ok := c.fds[id]; ok {
			delete(c.fds, id)
			_ = unix.Close(fd) // the owner has already ended the connection
		}
	}
}

// Release closes the copies without notifying the peers. It must be called only after the process that owned the
// sockets has exited. Connections that are still open are muted first, which means that they drop all segments. They
// are closed when their address has left this host, or after 5 s. Otherwise this host would reset them before another
// node has taken them over.
func (c *Copies) Release() error {
	errs := []error{c.from.CloseRead()} // receive still gets the messages that are queued
	<-c.done
	muted := map[netip.Addr][]int{}
	for _, fd := range c.fds {
		// In all other states, the owner has sent FIN or the connection has failed.
		if i, err := readInfo(fd); err != nil || i.state == unix.BPF_TCP_ESTABLISHED || i.state == unix.BPF_TCP_CLOSE_WAIT {
			ip := localIP(fd)
			errs, muted[ip] = append(errs, mute(fd)), append(muted[ip], fd)
		} else {
			errs = append(errs, unix.Close(fd))
		}
	}
	clear(c.fds)
	var lingering sync.WaitGroup
	for ip, fds := range muted {
		lingering.Go(func() {
			linger(ip, c.SlowMove)
			for _, fd := range fds {
				_ = unix.Close(fd) // an error is harmless, because a muted socket has no data to lose
			}
		})
	}
	lingering.Wait()
	return errors.Join(append(errs, c.from.Close())...)
}
