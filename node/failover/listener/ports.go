package listener

import (
	"net"
	"net/netip"
	"slices"
	"sync"
)

// maxPorts limits the additional UDP ports of a service address. The lowest ports are opened.
const maxPorts = 256

// ports holds the additional UDP ports on which a listener serves SIP (the gateway setting local_port).
type ports struct {
	readers sync.WaitGroup

	mu     sync.Mutex // guards the fields below, and serializes the opening and closing of ports
	open   map[uint16]net.PacketConn
	closed bool
}

// SyncPorts opens and closes the additional UDP ports of all listeners to match [Config.Ports].
func (s *Set) SyncPorts() {
	for _, l := range s.All() {
		l.syncPorts()
	}
}

func (l *Listener) syncPorts() {
	p := &l.ports
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || l.cfg.Ports == nil {
		return
	}
	wanted := l.cfg.Ports()
	for port, socket := range p.open {
		if !slices.Contains(wanted, port) {
			socket.Close()
			delete(p.open, port)
		}
	}
	for _, port := range wanted {
		if p.open[port] != nil || port == l.cfg.Port {
			continue
		}
		at := netip.AddrPortFrom(l.IP, port)
		if len(p.open) >= maxPorts || l.relay.InRange(port) || slices.Contains(l.cfg.Reserved, port) {
			l.cfg.Logger.Error("a gateway's local_port is not opened, because it is a media, gatekeeper or cluster port, or too many are open", "addr", at, "limit", maxPorts)
			continue
		}
		socket, err := l.cfg.Network.ListenPacket(at)
		if err != nil {
			l.cfg.Logger.Error("opening a gateway's local_port failed", "addr", at, "err", err)
			continue
		}
		if p.open == nil {
			p.open = map[uint16]net.PacketConn{}
		}
		p.open[port] = socket
		serve := l.Endpoint.AddPort(port, socket)
		p.readers.Go(func() {
			<-l.adopted // as for the usual port, messages wait in the socket until their calls are adopted
			serve()
		})
	}
}

// closePorts closes all additional ports permanently, and waits for their readers.
func (l *Listener) closePorts() {
	p := &l.ports
	p.mu.Lock()
	for _, socket := range p.open {
		socket.Close()
	}
	p.closed = true
	p.mu.Unlock()
	p.readers.Wait()
}
