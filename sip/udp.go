package sip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"
)

// maxReadErrors is the number of consecutive read errors after which the socket counts as broken and Run fails.
const maxReadErrors = 100

// batchSize is the maximum number of datagrams per system call. A larger batch gains little, because the system call is
// already a small part of the cost.
const batchSize = 16

// datagramReader reads datagrams, in batches if the socket supports that.
type datagramReader interface {
	// read waits for datagrams and returns how many there are.
	read() (int, error)
	// datagram returns datagram i of the last read. The bytes are valid until the next read.
	datagram(i int) ([]byte, netip.AddrPort)
	// waited returns for how long datagram i of the last read has been on this host, or 0 if that is unknown.
	waited(i int, now time.Time) time.Duration
}

// datagramWriter sends datagrams. It belongs to one goroutine.
type datagramWriter interface {
	// write sends datagrams from the front of the batch and returns how many were sent. An error refers to the first
	// datagram that was not sent.
	write(batch []outgoing) (int, error)
}

// readPackets reads the UDP socket. It is the only goroutine that does so.
func (e *Endpoint) readPackets(ctx context.Context) error {
	err := e.readSocket(newReader(e.cfg.Packet), 0)
	if ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("sip: read udp %s: %w", e.cfg.Packet.LocalAddr(), err)
}

// readSocket receives datagrams until their socket is closed or broken. The port is 0 unless it is an additional port.
func (e *Endpoint) readSocket(r datagramReader, port Conn) error {
	for failures := 0; ; {
		n, err := r.read()
		switch {
		case err == nil:
			failures = 0
			now := time.Now()
			for i := range n {
				raw, src := r.datagram(i)
				waited := r.waited(i, now)
				e.receive(arrival{peer: Peer{UDP, src}, port: port, since: now.Add(-waited), waited: waited}, raw)
			}
		case errors.Is(err, net.ErrClosed) || failures >= maxReadErrors:
			return err
		default:
			failures++ // an ICMP error caused by some peer, or an oversized datagram
		}
	}
}

// newReader returns a batch reader for an operating system socket, and a single-datagram reader for any other conn.
func newReader(conn net.PacketConn) datagramReader {
	if u, ok := conn.(*net.UDPConn); ok {
		if r := newBatchReader(u); r != nil {
			return r
		}
	}
	return &singleReader{conn: conn, buf: make([]byte, maxMessage)}
}

func newWriter(conn net.PacketConn) datagramWriter {
	if u, ok := conn.(*net.UDPConn); ok {
		if w := newBatchWriter(u); w != nil {
			return w
		}
	}
	return singleWriter{conn}
}

// singleReader reads one datagram at a time.
type singleReader struct {
	conn net.PacketConn
	buf  []byte
	n    int
	src  netip.AddrPort
}

func (r *singleReader) read() (int, error) {
	n, addr, err := r.conn.ReadFrom(r.buf)
	if err != nil {
		return 0, err
	}
	r.n = n
	r.src, err = addrPortOf(addr)
	return 1, err
}

func (r *singleReader) datagram(int) ([]byte, netip.AddrPort) { return r.buf[:r.n], r.src }

func (r *singleReader) waited(int, time.Time) time.Duration { return 0 }

// singleWriter sends one datagram at a time.
type singleWriter struct{ conn net.PacketConn }

func (w singleWriter) write(batch []outgoing) (int, error) {
	for i, out := range batch {
		if err := writePacket(w.conn, out.raw, out.dest.Addr); err != nil {
			return i, err
		}
	}
	return len(batch), nil
}

// writePacket sends one datagram; any goroutine may call it.
func writePacket(conn net.PacketConn, raw []byte, dest netip.AddrPort) error {
	var err error
	if u, ok := conn.(*net.UDPConn); ok {
		_, err = u.WriteToUDPAddrPort(raw, dest)
	} else {
		_, err = conn.WriteTo(raw, net.UDPAddrFromAddrPort(dest))
	}
	return err
}

// addrPortOf converts any net.Addr, including the address of an in-memory connection, to a netip.AddrPort.
func addrPortOf(addr net.Addr) (netip.AddrPort, error) {
	switch a := addr.(type) {
	case *net.UDPAddr:
		return unmap(a.AddrPort()), nil
	case *net.TCPAddr:
		return unmap(a.AddrPort()), nil
	case nil:
		return netip.AddrPort{}, errors.New("no address")
	}
	ap, err := netip.ParseAddrPort(addr.String())
	return unmap(ap), err
}

func unmap(a netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(a.Addr().Unmap(), a.Port())
}
