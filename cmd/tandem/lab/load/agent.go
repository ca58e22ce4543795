package load

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"sync"

	"github.com/emiago/sipgo"
	"github.com/emiago/sipgo/sip"
)

// receiveBuffer is the size in bytes that the signalling socket asks for, so that it can queue a burst of messages.
const receiveBuffer = 4 << 20

// handler handles a request other than ACK and CANCEL. It runs on a goroutine of its own, and sipgo drops the
// transaction if the handler returns without a final response.
type handler func(*sip.Request, sip.ServerTransaction)

// agent is a sipgo user agent on one UDP socket that the caller provides, which may be a simulated one.
type agent struct {
	addr    netip.AddrPort
	socket  *socket
	conn    *sip.UDPConnection // the socket as an entry of sipgo's connection pool
	server  *sipgo.Server
	dialogs sipgo.DialogUA
	closed  chan struct{}  // closed when the agent begins to shut down
	busy    sync.WaitGroup // goroutines that use the agent

	state sync.Mutex // guards acks, and orders the closing of closed with additions to busy
	acks  map[ackKey]chan struct{}
}

// socket wraps a PacketConn and saves the error of the last read. The sipgo library stops reading after an error, but
// logs the error instead of returning it.
type socket struct {
	net.PacketConn
	err error
}

// ReadFrom implements net.PacketConn.
func (s *socket) ReadFrom(b []byte) (n int, from net.Addr, err error) {
	n, from, s.err = s.PacketConn.ReadFrom(b)
	return n, from, s.err
}

// newAgent creates a SIP user agent and opens its socket. The argument user is the user part of its Contact URI.
func newAgent(listen Listen, streams *Streams, addr netip.AddrPort, user string, handle handler) (*agent, error) {
	a := &agent{addr: addr, closed: make(chan struct{}), acks: map[ackKey]chan struct{}{}}
	quiet := slog.New(slog.DiscardHandler)
	ua, err := sipgo.NewUA(
		sipgo.WithUserAgentTransportLayerOptions(sip.WithTransportLayerLogger(quiet)),
		sipgo.WithUserAgentTransactionLayerOptions(
			sip.WithTransactionLayerLogger(quiet),
			sip.WithTransactionLayerUnhandledResponseHandler(a.ackRepeatedFailure)))
	if err != nil {
		return nil, fmt.Errorf("load: user agent: %w", err)
	}
	if a.server, err = sipgo.NewServer(ua, sipgo.WithServerLogger(quiet)); err != nil {
		return nil, fmt.Errorf("load: server: %w", err)
	}
	a.server.OnNoRoute(func(req *sip.Request, tx sip.ServerTransaction) { a.receive(req, tx, handle) })
	a.dialogs.ContactHDR.Address = uri(user, addr)
	a.dialogs.Client, err = sipgo.NewClient(ua, sipgo.WithClientLogger(quiet), sipgo.WithClientNAT(),
		sipgo.WithClientAddr(addr.String()))
	if err != nil {
		return nil, fmt.Errorf("load: client: %w", err)
	}

	conn, err := listen(addr)
	if err == nil && streams != nil {
		conn, err = streams.open(conn, addr)
	}
	if err != nil {
		return nil, err
	}
	if udp, ok := conn.(*net.UDPConn); ok {
		udp.SetReadBuffer(receiveBuffer) // the default size works too, up to a lower call rate
	}
	a.socket = &socket{PacketConn: conn}
	a.conn = &sip.UDPConnection{PacketConn: conn, Listener: true}
	// Add our socket to sipgo's pool, or sipgo would open a socket of its own and never close it. sipgo's read loop
	// adds pool entries too, but they exist only while the loop runs. Our entries also cover the time before and after.
	pool := ua.TransportLayer().Pool("udp")
	pool.Add(addr.String(), a.conn)
	ua.TransportLayer().OnMessage(func(m sip.Message) { pool.Add(m.Source(), a.conn) })
	return a, nil
}

// run receives messages until ctx ends or the socket fails. It then waits for the agent's goroutines, ends all
// transactions and closes the socket.
func (a *agent) run(ctx context.Context) error {
	served := make(chan error, 1)
	go func() {
		err := a.server.ServeUDP(a.socket)
		a.server.TransportLayer().Pool("udp").Add(a.addr.String(), a.conn)
		served <- cmp.Or(err, a.socket.err)
	}()
	var err error
	select {
	case <-ctx.Done():
	case err = <-served:
	}
	a.state.Lock()
	close(a.closed)
	a.state.Unlock()
	a.busy.Wait()
	a.socket.Close()
	if err == nil {
		<-served
	}
	a.server.TransactionLayer().Close()
	return err
}

// enter counts the calling goroutine as busy, unless the agent is shutting down. If it returns true, the goroutine
// must call a.busy.Done.
func (a *agent) enter() bool {
	a.state.Lock()
	defer a.state.Unlock()
	if a.stopping() {
		return false
	}
	a.busy.Add(1)
	return true
}

// stopping reports whether the agent is shutting down.
func (a *agent) stopping() bool {
	select {
	case <-a.closed:
		return true
	default:
		return false
	}
}

// spawn runs f on a goroutine that run waits for. It does nothing if the agent is shutting down.
func (a *agent) spawn(f func()) {
	if a.enter() {
		go func() {
			defer a.busy.Done()
			f()
		}()
	}
}

// receive is called by sipgo for each request that starts a transaction.
func (a *agent) receive(req *sip.Request, tx sip.ServerTransaction, handle handler) {
	if req.CallID() == nil || req.From() == nil || req.To() == nil || !a.enter() {
		return
	}
	defer a.busy.Done()
	switch req.Method {
	case sip.ACK:
		a.stopRepeating(ackKeyOf(req))
	case sip.CANCEL: // sipgo itself answers a CANCEL that matches an INVITE
		respond(req, tx, sip.StatusCallTransactionDoesNotExists)
	default:
		handle(req, tx)
	}
}

// newRequest returns a request that will leave through the agent's socket.
func (a *agent) newRequest(method sip.RequestMethod, to sip.Uri) *sip.Request {
	req := sip.NewRequest(method, to)
	req.Laddr = sip.Addr{IP: a.addr.Addr().AsSlice(), Port: int(a.addr.Port())}
	return req
}

// uri returns the SIP URI of a user at an address. Port 0 is left out.
func uri(user string, at netip.AddrPort) sip.Uri {
	return sip.Uri{Scheme: "sip", User: user, Host: at.Addr().String(), Port: int(at.Port())}
}

// header returns the value of the first header with the given name, or "".
func header(m sip.Message, name string) string {
	if all := m.GetHeaders(name); len(all) > 0 {
		return all[0].Value()
	}
	return ""
}
