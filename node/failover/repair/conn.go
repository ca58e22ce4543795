package repair

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Conn is a TCP connection that another process can take over. It implements [net.Conn] for one reading and one writing
// goroutine at a time.
type Conn struct {
	manager       *Manager
	local, remote netip.AddrPort

	// mu guards the fields below and the repair mode of the socket. It is held only for system calls that cannot block.
	mu        sync.Mutex
	tcp       *net.TCPConn // nil until a restored connection works
	kept      bool         // the socket is in repair mode
	saved     []byte
	early     []byte // data that arrived while the connection was being restored
	err       error  // why the connection can no longer be used
	deadlines [2]time.Time
	changed   chan struct{}      // closed and replaced when tcp, err or a deadline changes; nil after Wrap
	abandon   context.CancelFunc // cancels a restoration that is in progress
}

// The directions of a connection, which are the indexes of Conn.deadlines.
const (
	reading = iota
	writing
)

// Wrap returns a Conn that owns tcp. The caller must not use tcp afterwards. Wrap needs no Linux capability, and the
// result behaves like tcp until Keep is called.
func (k *Manager) Wrap(tcp *net.TCPConn) *Conn {
	return &Conn{manager: k, tcp: tcp, local: addrPort(tcp.LocalAddr()), remote: addrPort(tcp.RemoteAddr())}
}

func addrPort(a net.Addr) netip.AddrPort {
	tcp, _ := a.(*net.TCPAddr) // AddrPort accepts nil
	return netip.AddrPortFrom(tcp.AddrPort().Addr().Unmap(), tcp.AddrPort().Port())
}

// Save returns a description of the connection for [Manager.Restore], of less than 100 bytes. The description stays
// valid as long as the connection exists, even after a takeover. Save does not change the connection. It fails if the
// connection is closed or the process lacks a capability.
func (c *Conn) Save() ([]byte, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return nil, c.failed("save", c.err)
	}
	if c.saved != nil {
		return c.saved, nil
	}
	if !movable(c.local) || !movable(c.remote) {
		return nil, c.failed("save", errors.New("a connection with a link-local address cannot move"))
	}
	d := description{local: c.local, remote: c.remote}
	err := control(c.tcp, func(fd int) error {
		if c.kept {
			return d.read(fd)
		}
		if err := setRepair(fd, true); err != nil {
			return needs("CAP_NET_ADMIN", err)
		}
		return errors.Join(d.read(fd), endRepair(fd))
	})
	if err != nil {
		return nil, c.failed("save", err)
	}
	c.saved = d.encode()
	return c.saved, nil
}

// Keep puts the socket into repair mode, so that the peer receives neither FIN nor RST if this process dies. It fails
// if the connection is closed or the process lacks a capability.
func (c *Conn) Keep() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil || c.kept {
		return c.failed("keep", c.err)
	}
	if err := control(c.tcp, func(fd int) error { return setRepair(fd, true) }); err != nil {
		return c.failed("keep", needs("CAP_NET_ADMIN", err))
	}
	c.kept = true
	c.manager.add(c.tcp)
	return nil
}

// Abandon closes the connection without telling the peer, so that another process can restore it. It does nothing if
// the connection is already closed. If it fails for lack of a capability, the peer receives FIN.
func (c *Conn) Abandon() error {
	tcp, _, ok := c.end()
	switch {
	case !ok:
		return nil
	case tcp == nil:
		c.abandon()
		return nil
	}
	if err := control(tcp, mute); err != nil {
		return c.failed("abandon", errors.Join(err, c.manager.close(tcp)))
	}
	c.manager.add(tcp)
	c.manager.closeLater(tcp, c.local.Addr())
	return tcp.SetDeadline(time.Unix(1, 0)) // interrupts Read and Write
}

// Close ends the connection with a FIN, which follows the written data. It does nothing if the connection is already
// closed. If the connection is still being restored, Close returns at once and the FIN is sent after the restoration.
func (c *Conn) Close() error {
	tcp, kept, ok := c.end()
	if !ok || tcp == nil {
		return nil
	}
	return c.finish(tcp, kept)
}

func (c *Conn) finish(tcp *net.TCPConn, kept bool) error {
	err := control(tcp, func(fd int) error { return hangUp(fd, kept) })
	return c.failed("close", errors.Join(err, c.manager.close(tcp)))
}

// end stops all further use of the connection and returns its socket. It returns false if the connection had already
// ended.
func (c *Conn) end() (tcp *net.TCPConn, kept, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return nil, false, false
	}
	c.err = net.ErrClosed
	c.notify()
	return c.tcp, c.kept, true
}

// notify wakes the goroutines that wait for a restoration. The caller holds c.mu.
func (c *Conn) notify() {
	if c.changed != nil {
		close(c.changed)
		c.changed = make(chan struct{})
	}
}

// Read implements [net.Conn].
func (c *Conn) Read(b []byte) (n int, err error) {
	if len(b) == 0 {
		return 0, nil
	}
	err = c.transfer(reading, func(fd int) (err error) {
		if n = copy(b, c.early); n > 0 {
			c.early = c.early[n:]
			return nil
		}
		n, err = unix.Read(fd, b)
		return err
	})
	switch {
	case err != nil:
		return 0, c.failed("read", err)
	case n == 0:
		return 0, io.EOF
	}
	return n, nil
}

// Write implements [net.Conn].
func (c *Conn) Write(b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		err = c.transfer(writing, func(fd int) error {
			sent, err := unix.Write(fd, b[n:])
			n += max(sent, 0)
			return err
		})
	}
	return n, c.failed("write", err)
}

// transfer runs a read or write system call as soon as the socket is ready. The kernel allows no reads or writes in
// repair mode, so the socket leaves that mode for the duration of the call.
func (c *Conn) transfer(direction int, call func(fd int) error) error {
	tcp, err := c.await(direction)
	if err != nil {
		return err
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return err
	}
	poll := raw.Read
	if direction == writing {
		poll = raw.Write
	}
	waitErr := poll(func(fd uintptr) (done bool) {
		c.mu.Lock()
		defer c.mu.Unlock()
		switch {
		case c.err != nil:
			err = c.err
		case !c.kept:
			err = call(int(fd))
		default:
			if err = setRepair(int(fd), false); err == nil {
				err = call(int(fd))
				err = cmp.Or(setRepair(int(fd), true), err)
			}
		}
		return !errors.Is(err, unix.EAGAIN)
	})
	if waitErr == nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return cmp.Or(c.err, errors.Unwrap(waitErr), waitErr)
}

// await returns the socket. If a restoration is in progress, await waits for it, at most until the read or write
// deadline.
func (c *Conn) await(direction int) (*net.TCPConn, error) {
	for {
		c.mu.Lock()
		tcp, err, deadline, changed := c.tcp, c.err, c.deadlines[direction], c.changed
		c.mu.Unlock()
		if tcp != nil || err != nil {
			return tcp, err
		}
		var expired <-chan time.Time
		if !deadline.IsZero() {
			expired = time.After(time.Until(deadline))
		}
		select {
		case <-changed:
		case <-expired:
			return nil, os.ErrDeadlineExceeded
		}
	}
}

// failed adds the operation and the addresses to an error. It returns nil if err is nil.
func (c *Conn) failed(op string, err error) error {
	if err == nil {
		return nil
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
}

// LocalAddr implements [net.Conn].
func (c *Conn) LocalAddr() net.Addr { return net.TCPAddrFromAddrPort(c.local) }

// RemoteAddr implements [net.Conn].
func (c *Conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.remote) }

// SetDeadline implements [net.Conn].
func (c *Conn) SetDeadline(t time.Time) error {
	return cmp.Or(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// SetReadDeadline implements [net.Conn].
func (c *Conn) SetReadDeadline(t time.Time) error { return c.setDeadline(reading, t) }

// SetWriteDeadline implements [net.Conn].
func (c *Conn) SetWriteDeadline(t time.Time) error { return c.setDeadline(writing, t) }

func (c *Conn) setDeadline(direction int, t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.err != nil:
		return fmt.Errorf("set deadline: %w", c.err)
	case c.tcp == nil:
		c.deadlines[direction] = t
		c.notify()
		return nil
	case direction == reading:
		return c.tcp.SetReadDeadline(t)
	}
	return c.tcp.SetWriteDeadline(t)
}
