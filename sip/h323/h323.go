// Package h323 is the interworking function between H.323 and SIP (RFC 4123). An [Adapter] terminates the H.323
// signalling of one service address. It presents each call to the switch's SIP call logic as a SIP dialog on the
// transport [sip.H323]. The source of that dialog is the real address of the H.323 device, so admission, routing and
// billing need no special cases. In this package, "the switch" means that SIP call logic, and "we" means the adapter.
//
// The package handles neither billing nor RTP. It translates logical channels to SDP and back, and the RTP flows
// between the device and the addresses in the SDP. Package pdu encodes the messages.
//
// # One call
//
// One goroutine owns each call. The handlers of H.323 messages and SIP events only update the call's state. The method
// advance then compares the H.323 side with the SIP side, and sends the messages that are needed to make them match.
// The order in which a device sends its messages therefore needs no special handling.
//
// The state of a call consists of small state machines, such as the Q.931 call state, each H.245 procedure, each logical
// channel and the SIP dialog. Package [tandem/sip/h323/internal/state] has their transition tables.
//
// # Node failover
//
// The adapter has no persistent storage. It encodes the state of a call, including a description of its TCP
// connections, into the Contact URI of its SIP side. It sends an UPDATE when that state changes, and the switch commits
// the Contact with the dialog. The node that takes the call over passes the dialog to [Adapter.Resume], which restores
// the connections or connects to the device again.
//
//	adapter, err := h323.New(h323.Config{Local: local, Network: network})
//	endpoint, err := sip.New(sip.Config{Packet: conn, Handler: handler, H323: adapter.Inject})
//	go adapter.Run(ctx, endpoint)
//	go adapter.Serve(listener)
//
// A restoration waits up to 30 s for the service address, and stops if the address moves on. In a routed network, a
// further planned move waits until 1 s after the restorations. The new owner waits up to 2 s for the release of an
// unanswered outbound leg before it dials again. Every node dials a leg from the same TCP port if that port is free,
// which resets a connection that was never committed (RULES.md, rule 24).
package h323

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tandem/sip"
	"tandem/sip/h323/pdu"
)

// Port is the well-known TCP port for call signalling (H.225.0 Appendix IV).
const Port = 1720

// FallbackHeader is a header of an INVITE to a device. It lists codecs, such as "PCMA, G729", that the SDP answer may use
// if the device has none of the offered codecs. A device may reveal its codecs only after the callee has answered, when
// it is too late for another INVITE.
const FallbackHeader = "Fallback-Codecs"

// ErrorHeader is a header of a failure response that the adapter has caused, as opposed to the called device. It says what
// went wrong, such as "could not connect: connection refused".
const ErrorHeader = "Local-Error"

// Limits for the connections that peers open.
const (
	maxCalls    = 50_000                // connections of one service address, in both directions
	maxUnknown  = 256                   // connections from unknown sources at one time
	maxRate     = 200                   // messages per second in one call; a normal call has about 20 in total
	acceptPause = 10 * time.Millisecond // after a failed accept, most likely for lack of file descriptors
)

// DTMF says how key presses are sent to a device. Key presses from a device are accepted in every form.
type DTMF uint8

// The ways to send a key press.
const (
	DTMFAuto         DTMF = iota // as DTMFSignal if the device announces it, and otherwise as DTMFAlphanumeric
	DTMFSignal                   // H.245 userInput signal, which includes the duration
	DTMFAlphanumeric             // H.245 userInput alphanumeric
	DTMFKeypad                   // Q.931 Information with a Keypad facility element
	DTMFEvents                   // RFC 4733, with the payload type that the device announces
)

// Options holds the settings of one gateway.
type Options struct {
	SlowStart    bool // neither propose nor accept Fast Connect (H.323 section 8.1.7)
	NoTunnelling bool // carry H.245 on its own connection (H.323 section 8.2.1)
	DTMF         DTMF
	// NoG729 and NoG729A leave out one of the two names for G.729 in our proposals and capabilities. Both names stand
	// for the same bit stream.
	NoG729, NoG729A bool
}

// offered returns the formats that may be offered to the gateway.
func (o Options) offered(formats []pdu.Format) []pdu.Format {
	return slices.DeleteFunc(slices.Clone(formats), func(f pdu.Format) bool {
		return o.NoG729 && (f.Codec == pdu.G729 || f.Codec == pdu.G729B) || o.NoG729A && (f.Codec == pdu.G729A || f.Codec == pdu.G729AB)
	})
}

// Admission describes a call for Config.Admit.
type Admission struct {
	Peer     netip.AddrPort
	Incoming bool
	Setup    *pdu.Message
	// Resumed means that the call was already admitted on another node. Setup then holds only the call's identifiers.
	Resumed bool
}

// Network opens the TCP connections of a service address.
type Network interface {
	// Dial connects to a peer, from the given port if that is possible. Port 0 selects a free port.
	Dial(ctx context.Context, port uint16, to netip.AddrPort) (net.Conn, error)
	// Listen opens a free port for one H.245 connection.
	Listen() (net.Listener, error)
	// Restore recreates a connection from the result of [Movable.Save] on another node.
	Restore(saved []byte) (net.Conn, error)
}

// Movable is a connection that can continue on another node. Most devices keep a call in a node failover only if its
// connections implement this interface.
type Movable interface {
	net.Conn
	// Save describes the connection. The description remains valid while data flows.
	Save() ([]byte, error)
	// Keep ensures that the connection is not closed when this process dies.
	Keep() error
	// Abandon closes the connection without telling the peer.
	Abandon() error
}

// Config configures an adapter. Local and Network are required.
type Config struct {
	Local netip.AddrPort // our call signalling address
	// Advertised, if not nil, returns the IP address that a peer is told instead of the address in Local.
	Advertised func(peer netip.Addr) netip.Addr
	Network    Network
	Fixed      bool // the service address cannot move, so its connections end with this process
	// ServedFor returns how long the node has held its lease without a break. It returns 0 while the node has no lease or
	// the service address is not on its host. If it is nil, the node always serves.
	ServedFor func() time.Duration
	// Options returns the settings of the gateway at an address. If it is nil, all gateways have the default settings.
	Options func(peer netip.AddrPort, incoming bool) Options
	// Admit, if not nil, is called before a Setup is sent, and after a Setup is received. It returns the address to
	// dial, and a function that is called when the call ends. An error rejects the call.
	Admit func(ctx context.Context, c Admission) (to netip.AddrPort, done func(), err error)
	// Limited, if not nil, is called when a limit affects a call of a known peer. It must not block.
	Limited func(peer netip.Addr)
	// Denied, if not nil, reports whether H.245 connections to a host are forbidden. If a peer announces such a host,
	// the adapter connects to the peer's own IP address instead.
	Denied func(host netip.Addr) bool
	// Trace, if not nil, is called for each TPKT packet. The argument callID is the Call-ID of the call's SIP dialog,
	// and control is true for a separate H.245 connection. Trace must not keep the packet.
	Trace  func(local, peer netip.AddrPort, sent bool, callID string, control bool, packet []byte)
	Logger *slog.Logger // nil disables logging
}

// Stats holds the counters of an adapter.
type Stats struct {
	Calls       atomic.Int64  // calls and connections that exist now
	MessagesIn  atomic.Uint64 // TPKT packets received
	MessagesOut atomic.Uint64 // TPKT packets sent
	Malformed   atomic.Uint64 // connections closed because their input could not be decoded
	Limited     atomic.Uint64 // connections refused or closed because of a limit
	Timeouts    atomic.Uint64 // calls released because the peer did not complete a procedure in time
	Resumed     atomic.Uint64 // calls that have continued after a node failover
	Lost        atomic.Uint64 // calls that ended because their connections could be neither restored nor replaced
}

// Adapter serves the H.323 calls of one service address. Create it with New, then call Run.
type Adapter struct {
	cfg   Config
	stats Stats
	agent *sip.Endpoint // the SIP user agent that represents all H.323 devices
	node  *sip.Endpoint // the endpoint of the switch's SIP call logic; set by Run

	unknown   atomic.Int32 // connections from unknown sources
	resuming  atomic.Int32 // see Resuming
	running   chan struct{}
	tasks     sync.WaitGroup
	releasing sync.Map // the *call that releases an unanswered leg of a former owner, by the leg's Call-ID

	mu    sync.Mutex       // guards the fields below
	calls map[string]*call // by Call-ID
	left  bool             // no further calls are accepted
}

// New creates an adapter. Nothing is sent before Run is called.
func New(cfg Config) (*Adapter, error) {
	if !cfg.Local.IsValid() || cfg.Network == nil {
		return nil, errors.New("h323: Local or Network is missing")
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	a := &Adapter{cfg: cfg, calls: map[string]*call{}, running: make(chan struct{})}
	var err error
	a.agent, err = sip.New(sip.Config{
		Public: cfg.Local.String(), Handler: handler{a}, NoTrying: true, Shards: 1, Logger: cfg.Logger,
		H323: func(peer netip.AddrPort, raw []byte) { a.node.Inject(peer, raw) },
	})
	return a, err
}

// Stats returns the adapter's live counters.
func (a *Adapter) Stats() *Stats { return &a.stats }

// Inject receives a SIP message from the switch's SIP call logic. Use it as sip.Config.H323.
func (a *Adapter) Inject(peer netip.AddrPort, raw []byte) { a.agent.Inject(peer, raw) }

// Run serves calls for the given endpoint until ctx ends, and returns when all connections are closed. Connections that
// another node can continue are closed without telling the peer.
func (a *Adapter) Run(ctx context.Context, node *sip.Endpoint) error {
	a.node = node
	close(a.running)
	err := a.agent.Run(ctx)
	a.Close()
	return err
}

// Leave prepares for the move of the service address to another node. Calls that the other node can continue stop
// writing, and only report a hang-up.
// Their connections stay open until Close, so that this host does not reset them. All other calls
// are released.
func (a *Adapter) Leave() { a.each(func(c *call) { c.leave() }) }

// Close stops serving all calls on this node, and waits until their connections are closed.
func (a *Adapter) Close() {
	a.each(func(c *call) { c.stop() })
	a.tasks.Wait()
}

func (a *Adapter) each(do func(*call)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.left = true
	for _, c := range a.calls {
		do(c)
	}
}

// Serve accepts calls from a listener until the listener is closed.
func (a *Adapter) Serve(l net.Listener) {
	<-a.running
	for {
		nc, err := l.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			a.stats.Limited.Add(1)
			time.Sleep(acceptPause)
		case !a.accept(nc):
			nc.Close()
		}
	}
}

// accept starts a call for a new connection. It returns false if a limit forbids the connection.
func (a *Adapter) accept(nc net.Conn) bool {
	peer := addrOf(nc.RemoteAddr())
	known, ok := a.node.Admit(peer)
	if !ok || !known && a.unknown.Load() >= maxUnknown {
		a.stats.Limited.Add(1)
		return false
	}
	c := a.newCall(a.agent.NewIdentifier(), peer, true)
	c.unknown = !known
	if ok = a.start(c, func() { c.awaitSetup(nc) }); !ok {
		c.limited()
	}
	return ok
}

// start adds a call to a.calls and starts its goroutine, which runs the given function first. It returns false if the
// call limit is reached, if the Call-ID is in use, or if the adapter no longer accepts calls.
func (a *Adapter) start(c *call, first func()) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.left || len(a.calls) >= maxCalls || a.calls[c.id] != nil {
		return false
	}
	a.calls[c.id] = c
	a.count(c, 1)
	a.tasks.Go(func() { c.run(first) })
	return true
}

// hasLeft reports whether the adapter no longer accepts calls, because its address is moving or closed.
func (a *Adapter) hasLeft() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.left
}

// rename changes the Call-ID of a call that has no SIP dialog yet.
func (a *Adapter) rename(c *call, id string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.calls, c.id)
	a.calls[id], c.id = c, id
}

// remove takes a call out of the table. No event is posted to the call afterwards.
func (a *Adapter) remove(c *call) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.calls, c.id)
	a.count(c, -1)
}

func (a *Adapter) count(c *call, change int32) {
	a.stats.Calls.Add(int64(change))
	if c.unknown {
		a.unknown.Add(change)
	}
}

// post queues an event for the call with the given Call-ID. It does not block, and returns false if there is no such
// call. If the call's queue is full, its peer has blocked it for a long time, so post releases the call.
func (a *Adapter) post(callID string, event func(*call)) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	c := a.calls[callID]
	if c == nil {
		return false
	}
	select {
	case c.mail <- event:
		return true
	default:
		c.overflowed.Store(true)
		return false
	}
}

// advertised returns our call signalling address as the device sees it.
func (c *call) advertised() netip.AddrPort {
	if cfg := &c.a.cfg; cfg.Advertised != nil {
		return netip.AddrPortFrom(cfg.Advertised(c.peer.Addr()), cfg.Local.Port())
	}
	return c.a.cfg.Local
}

// addrOf converts the address of a TCP socket.
func addrOf(addr net.Addr) netip.AddrPort {
	at, _ := netip.ParseAddrPort(addr.String())
	return netip.AddrPortFrom(at.Addr().Unmap().WithZone(""), at.Port())
}
