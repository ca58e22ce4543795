package sip

import (
	"math"
	"net"
	"strconv"
	"sync"
)

// An endpoint can have additional UDP ports, for peers that expect a particular port. A [Conn] can stand for such a
// port (see [PortConn]), and the Conn 0 stands for the endpoint's own socket. Responses and dialogs therefore stay on
// the port, in the same way as they stay on a connection.

// ports holds the additional UDP sockets of an endpoint.
type ports struct {
	mu   sync.Mutex // guards open
	open map[Conn]net.PacketConn
}

// portMark distinguishes a port from the ID of a connection. A dialog over UDP can have either, because a large message
// is sent over TCP.
const portMark = ^Conn(math.MaxUint16)

// PortConn returns the Conn that stands for an additional UDP port. It returns 0 for port 0.
func PortConn(port uint16) Conn {
	if port == 0 {
		return 0
	}
	return portMark | Conn(port)
}

// LocalPort returns the additional UDP port on which a request was received, or 0 if it was received elsewhere.
func (r *Request) LocalPort() uint16 { return r.Conn.Port(r.Source.Transport) }

// Port returns the additional UDP port that c stands for, or 0 if c is a connection or the transport is not UDP.
func (c Conn) Port(t Transport) uint16 {
	if t != UDP || c&portMark != portMark {
		return 0
	}
	return uint16(c)
}

// AddPort makes the endpoint send from an additional UDP socket when a message asks for the socket's port. The caller
// must then run the returned function, which receives on the socket until the caller closes the socket.
func (e *Endpoint) AddPort(port uint16, socket net.PacketConn) (serve func()) {
	p, id := &e.ports, PortConn(port)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open == nil {
		p.open = map[Conn]net.PacketConn{}
	}
	p.open[id] = socket
	return func() {
		_ = e.readSocket(&singleReader{conn: socket, buf: make([]byte, maxMessage)}, id) // it ends only with an error
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.open[id] == socket {
			delete(p.open, id)
		}
	}
}

// socket returns the UDP socket of an additional port. If that port is not open, it returns the endpoint's own socket.
func (e *Endpoint) socket(port Conn) net.PacketConn {
	if port.Port(UDP) == 0 {
		return e.cfg.Packet
	}
	e.ports.mu.Lock()
	defer e.ports.mu.Unlock()
	if socket := e.ports.open[port]; socket != nil {
		return socket
	}
	return e.cfg.Packet
}

// openPort is like [Conn.Port], but also returns 0 if the port is not open. Via and Contact must not name such a port,
// because the peer's responses and requests would be lost.
func (e *Endpoint) openPort(c Conn, t Transport) uint16 {
	if port := c.Port(t); port != 0 && e.socket(c) != e.cfg.Packet {
		return port
	}
	return 0
}

// atPort replaces the port in a host:port, unless the given port is 0.
func atPort(hostPort string, port uint16) string {
	if port == 0 {
		return hostPort
	}
	host, _, _ := net.SplitHostPort(hostPort) // our own address is valid
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}
