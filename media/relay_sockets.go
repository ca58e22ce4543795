package media

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"
)

// address returns the local address of one of a session's sockets.
func (s *Session) address(ip netip.Addr, at component) netip.AddrPort {
	port := s.legs[at.side()].port
	if at.rtcp() {
		port++
	}
	return netip.AddrPortFrom(ip, port)
}

// ports returns the local RTP ports of both sides.
func (s *Session) ports() [2]uint16 { return [2]uint16{s.legs[A].port, s.legs[B].port} }

// setLink gives the session its sockets on the relay's own address.
func (s *Session) setLink(l link) { s.link.Store(&l) }

// attachBare opens the session's sockets as raw file descriptors.
func (r *Relay) attachBare(s *Session, ip netip.Addr, to bareEngine, keep func(link)) error {
	var fds [components]int32
	for i := range fds {
		fd, err := r.cfg.Open(s.address(ip, component(i)))
		if err != nil {
			return errors.Join(err, closeDescriptors(fds[:i]))
		}
		fds[i] = int32(fd)
	}
	return to.attachBare(s, fds, keep)
}

// attach opens the session's sockets on an IP address and hands them to an engine, which passes their link to keep.
// If the process has no free file descriptor, the pooled sockets make room.
func (r *Relay) attach(s *Session, ip netip.Addr, keep func(link)) error {
	err := r.openSockets(s, ip, keep)
	if errors.Is(err, syscall.EMFILE) && r.freeDescriptors() {
		return r.openSockets(s, ip, keep)
	}
	return err
}

func (r *Relay) openSockets(s *Session, ip netip.Addr, keep func(link)) error {
	if r.cfg.Open != nil {
		if fast, ok := r.fastEngine().(bareEngine); ok {
			return r.attachBare(s, ip, fast, keep)
		}
	}
	var conns [components]net.PacketConn
	system := true
	for i := range conns {
		addr := s.address(ip, component(i))
		conn, err := r.cfg.Listen(addr)
		if err != nil {
			return errors.Join(fmt.Errorf("listen %s: %w", addr, err), closeAll(conns))
		}
		conns[i] = conn
		_, ok := conn.(*net.UDPConn)
		system = system && ok
	}
	var chosen engine = &r.plain
	if system {
		chosen = r.fastEngine()
	}
	if err := chosen.attach(s, conns, keep); err != nil {
		return errors.Join(err, closeAll(conns))
	}
	return nil
}

// closeAll closes the conns that were opened.
func closeAll(conns [components]net.PacketConn) error {
	var errs error
	for _, c := range conns {
		if c != nil {
			errs = errors.Join(errs, c.Close())
		}
	}
	return errs
}

// closeDescriptors closes the sockets that were opened.
func closeDescriptors(fds []int32) error {
	var errs error
	for _, fd := range fds {
		// Use RawSyscall, which avoids waking the Go runtime's monitor thread. This is safe because closing a UDP
		// socket never blocks.
		if _, _, errno := syscall.RawSyscall(syscall.SYS_CLOSE, uintptr(fd), 0, 0); errno != 0 {
			errs = errors.Join(errs, errno)
		}
	}
	return errs
}

// closeSockets closes the session's sockets on all of the relay's addresses, or leaves them to a later session.
func (s *Session) closeSockets() (errs error) {
	s.sockets.Lock()
	s.closed = true
	s.sockets.Unlock()
	if l := s.link.Swap(nil); l != nil && !s.relay.keepSockets(s, *l) {
		errs = (*l).close()
	}
	for _, l := range s.others {
		errs = errors.Join(errs, l.close())
	}
	return errs
}
