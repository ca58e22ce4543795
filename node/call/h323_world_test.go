package call

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"tandem/fsm"
	"tandem/fsm/directory"
	"tandem/sip/h323"
	"tandem/sip/h323/h323test"
)

// The addresses of the H.323 devices, which replace the SIP caller and the first gateway.
var (
	callerRTP  = netipAddr("10.1.0.1:40000")
	calleeRTP  = netipAddr("10.2.0.1:40000")
	calleePort = netipAddr("10.2.0.1:1720")
	nodePort   = netipAddr("10.0.0.1:1720")
)

// streams is a TCP network in memory whose connections can move to the next node.
type streams struct {
	mu        sync.Mutex
	listeners map[netip.AddrPort]*streamListener
	ends      map[string]*streamEnd // by local and remote address
	port      uint16
	options   h323.Options // for all gateways
	stuck     bool         // connections cannot be restored
	delay     atomic.Int64 // nanoseconds that each message takes to arrive
	// lookUp, if not nil, returns the options of each gateway.
	lookUp func(peer netip.AddrPort, incoming bool) h323.Options
}

// streamEnd is one end of a connection.
type streamEnd struct {
	net.Conn      // nil; the deadlines are not needed
	local, remote netip.AddrPort
	in            chan []byte
	closed        chan struct{}
	peer          *streamEnd
	delay         *atomic.Int64
	close         func()
}

// streamConn is a process's handle of a streamEnd.
type streamConn struct {
	*streamEnd
	rest      []byte
	abandoned chan struct{}
	once      sync.Once
}

func (e *streamEnd) open() *streamConn {
	return &streamConn{streamEnd: e, abandoned: make(chan struct{})}
}

func (c *streamConn) Read(b []byte) (int, error) {
	if len(c.rest) == 0 {
		select {
		case c.rest = <-c.in:
			time.Sleep(time.Duration(c.delay.Load()))
		case <-c.abandoned:
			return 0, net.ErrClosed
		case <-c.closed:
			return 0, net.ErrClosed
		case <-c.peer.closed:
			if len(c.in) == 0 {
				return 0, io.EOF
			}
			c.rest = <-c.in
		}
	}
	n := copy(b, c.rest)
	c.rest = c.rest[n:]
	return n, nil
}

func (c *streamConn) Write(b []byte) (int, error) {
	c.peer.in <- append([]byte(nil), b...)
	return len(b), nil
}

func (c *streamConn) Close() error                     { c.close(); return nil }
func (c *streamConn) Abandon() error                   { c.once.Do(func() { close(c.abandoned) }); return nil }
func (c *streamConn) Keep() error                      { return nil }
func (c *streamConn) Save() ([]byte, error)            { return []byte(c.local.String() + c.remote.String()), nil }
func (c *streamConn) SetWriteDeadline(time.Time) error { return nil }
func (c *streamConn) LocalAddr() net.Addr              { return net.TCPAddrFromAddrPort(c.local) }
func (c *streamConn) RemoteAddr() net.Addr             { return net.TCPAddrFromAddrPort(c.remote) }

type streamListener struct {
	at     netip.AddrPort
	conns  chan net.Conn
	closed chan struct{}
	close  func()
}

func (l *streamListener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.at) }
func (l *streamListener) Close() error   { l.close(); return nil }

func (l *streamListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// listen opens a port. Port 0 selects a free port.
func (s *streams) listen(at netip.AddrPort) *streamListener {
	s.mu.Lock()
	defer s.mu.Unlock()
	if at.Port() == 0 {
		s.port++
		at = netip.AddrPortFrom(at.Addr(), 30000+s.port)
	}
	l := &streamListener{at: at, conns: make(chan net.Conn, 1000), closed: make(chan struct{})}
	l.close = sync.OnceFunc(func() { close(l.closed) })
	s.listeners[at] = l
	return l
}

func (s *streams) dial(from netip.Addr, to netip.AddrPort) (net.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.listeners[to]
	if l == nil {
		return nil, errors.New("connection refused")
	}
	s.port++
	end := func(local, remote netip.AddrPort) *streamEnd {
		e := &streamEnd{local: local, remote: remote, delay: &s.delay, in: make(chan []byte, 1000), closed: make(chan struct{})}
		e.close = sync.OnceFunc(func() { close(e.closed) })
		s.ends[local.String()+remote.String()] = e
		return e
	}
	a := end(netip.AddrPortFrom(from, 30000+s.port), to)
	b := end(to, a.local)
	a.peer, b.peer = b, a
	l.conns <- b.open()
	return a.open(), nil
}

// Dial implements h323.Network for the node, as do Listen and Restore.
func (s *streams) Dial(_ context.Context, _ uint16, to netip.AddrPort) (net.Conn, error) {
	return s.dial(nodePort.Addr(), to)
}

func (s *streams) Listen() (net.Listener, error) {
	return s.listen(netip.AddrPortFrom(nodePort.Addr(), 0)), nil
}

func (s *streams) Restore(saved []byte) (net.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stuck {
		s.ends[string(saved)].close()
		return nil, errors.New("operation not permitted")
	}
	return s.ends[string(saved)].open(), nil
}

func (s *streams) optionsOf(peer netip.AddrPort, incoming bool) h323.Options {
	if s.lookUp != nil {
		return s.lookUp(peer, incoming)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.options
}

func (s *streams) set(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

// equip completes the description of a device.
func (w *world) equip(d h323test.Device, rtp netip.AddrPort) h323test.Device {
	d.RTP = rtp
	d.Dial = func(to netip.AddrPort) (net.Conn, error) { return w.tcp.dial(rtp.Addr(), to) }
	d.Listen = func() (net.Listener, error) { return w.tcp.listen(netip.AddrPortFrom(rtp.Addr(), 0)), nil }
	return d
}

// speakH323 sets the protocol of a routing gateway to H.323. An empty ID selects the mapping gateway.
func (w *world) speakH323(id string) {
	w.t.Helper()
	if id == "" {
		g, _ := w.ledger.state.Directory.MappingGateway("in")
		g.Protocol = directory.H323
		w.ledger.must(w.t, &fsm.Put{Record: &g})
		return
	}
	g, _ := w.ledger.state.Directory.RoutingGateway(id)
	g.Protocol = directory.H323
	w.ledger.must(w.t, &fsm.Put{Record: &g})
}

// place makes the mapping gateway an H.323 gateway, and calls a number from it.
func (w *world) place(d h323test.Device, callee string) *h323test.Call {
	w.t.Helper()
	w.speakH323("")
	conn, err := w.tcp.dial(callerRTP.Addr(), nodePort)
	w.check(err)
	c := h323test.Place(conn, w.equip(d, callerRTP), "4930123", callee)
	w.t.Cleanup(c.Close)
	settle()
	return c
}

// expectH323 makes the first routing gateway an H.323 gateway. The result returns the gateway's next call.
func (w *world) expectH323(d h323test.Device) (next func() *h323test.Call) {
	w.t.Helper()
	w.speakH323("gw1")
	l := w.tcp.listen(calleePort)
	return func() *h323test.Call {
		w.t.Helper()
		if settle(); len(l.conns) == 0 {
			w.t.Fatal("the H.323 gateway was not called")
		}
		c := h323test.Accept(<-l.conns, w.equip(d, calleeRTP))
		w.t.Cleanup(c.Close)
		settle()
		return c
	}
}
