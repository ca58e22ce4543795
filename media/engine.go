package media

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

// engine moves datagrams between sockets and sessions. The plain engine works with any net.PacketConn. The faster epoll
// engine works only with the operating system's sockets.
type engine interface {
	// attach takes ownership of conns, starts delivering their packets and passes their link to keep. If it fails, the
	// caller still owns conns.
	attach(s *Session, conns [components]net.PacketConn, keep func(link)) error
	// close stops the engine. All its links must have been closed before.
	close() error
}

// bareEngine is a packet I/O engine that works on raw file descriptors. Its attachBare method takes ownership of the
// descriptors, even if it returns an error.
type bareEngine interface {
	attachBare(s *Session, fds [components]int32, keep func(link)) error
}

// link represents the sockets of one session in an engine.
type link interface {
	// send sends a datagram from one of the session's sockets. It is safe for concurrent use.
	send(from component, b []byte, to netip.AddrPort) error
	// close closes the sockets. Their ports can be bound again when it returns.
	close() error
}

// maxReadErrors is the number of consecutive read errors after which a socket is abandoned, so that a broken socket
// cannot cause a busy loop.
const maxReadErrors = 16

// plainEngine reads each socket in its own goroutine.
type plainEngine struct {
	now func() time.Duration
	log *slog.Logger
}

// addrPortConn has the methods of *net.UDPConn that read and write without allocating for each packet.
type addrPortConn interface {
	ReadFromUDPAddrPort(b []byte) (int, netip.AddrPort, error)
	WriteToUDPAddrPort(b []byte, addr netip.AddrPort) (int, error)
	Close() error
}

func (e *plainEngine) attach(s *Session, conns [components]net.PacketConn, keep func(link)) error {
	l := &plainLink{engine: e, session: s}
	for i, c := range conns {
		direct, ok := c.(addrPortConn)
		if !ok {
			direct = adapter{c}
		}
		l.conns[i] = direct
	}
	keep(l)
	for i := range l.conns {
		l.readers.Go(func() { l.read(component(i)) })
	}
	return nil
}

func (e *plainEngine) close() error { return nil }

// plainLink holds a session's four sockets and the goroutines that read them.
type plainLink struct {
	engine  *plainEngine
	session *Session
	conns   [components]addrPortConn
	closing atomic.Bool
	readers sync.WaitGroup
}

func (l *plainLink) send(from component, b []byte, to netip.AddrPort) error {
	_, err := l.conns[from].WriteToUDPAddrPort(b, to)
	return err
}

func (l *plainLink) close() error {
	l.closing.Store(true)
	var errs error
	for _, c := range l.conns {
		errs = errors.Join(errs, c.Close())
	}
	l.readers.Wait()
	return errs
}

// read relays the packets that arrive on one socket until the socket is closed.
func (l *plainLink) read(at component) {
	// One extra byte reveals truncated packets, and the extra capacity is for the SRTP overhead.
	b := make([]byte, maxPacket+1, maxPacket+1+srtpOverhead)
	errorsInARow := 0
	for {
		n, src, err := l.conns[at].ReadFromUDPAddrPort(b)
		if err != nil && (l.closing.Load() || errors.Is(err, net.ErrClosed)) {
			return
		}
		if err != nil {
			if errorsInARow++; errorsInARow == maxReadErrors {
				l.engine.log.Warn("media socket given up", "call", l.session.id, "err", err)
				return
			}
			continue
		}
		errorsInARow = 0
		src = netip.AddrPortFrom(src.Addr().Unmap(), src.Port())
		out, to, packet := l.session.route(at, b[:n], src, l.engine.now())
		if packet == nil {
			continue
		}
		if err := l.session.send(out, packet, to); err != nil {
			l.session.unsent(at, len(packet))
		}
	}
}

// adapter makes any net.PacketConn implement addrPortConn.
type adapter struct{ net.PacketConn }

func (a adapter) ReadFromUDPAddrPort(b []byte) (int, netip.AddrPort, error) {
	n, src, err := a.ReadFrom(b)
	if err != nil {
		return n, netip.AddrPort{}, err
	}
	if udp, ok := src.(*net.UDPAddr); ok {
		return n, udp.AddrPort(), nil
	}
	addr, err := netip.ParseAddrPort(src.String())
	if err != nil {
		return n, netip.AddrPort{}, fmt.Errorf("source address: %w", err)
	}
	return n, addr, nil
}

func (a adapter) WriteToUDPAddrPort(b []byte, addr netip.AddrPort) (int, error) {
	return a.WriteTo(b, net.UDPAddrFromAddrPort(addr))
}
