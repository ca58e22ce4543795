package sip

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Default timer values of RFC 3261 section 17.1.1.1 and appendix A.
const (
	DefaultT1 = 500 * time.Millisecond // round-trip estimate
	DefaultT2 = 4 * time.Second        // longest retransmission interval
	DefaultT4 = 5 * time.Second        // longest lifetime of a message in the network
)

// DefaultShards is the default number of shards, reduced to the number of CPUs if that is lower. It is small because
// each shard is one more goroutine to wake up.
const DefaultShards = 4

// DefaultIdle is how long a TCP connection may stay without a byte from the
// peer before it is closed. It is longer than the usual keep-alive of 120 s.
const DefaultIdle = 10 * time.Minute

// These errors are reported by client transactions and returned by the Send and Respond methods.
var (
	// ErrTimeout means that no response, or no final response, arrived in time.
	ErrTimeout = errors.New("sip: timeout")
	// ErrTransport means that the message could not be sent. The cause is wrapped.
	ErrTransport = errors.New("sip: transport")
	// ErrBusy means that a queue of the endpoint is full or the endpoint has stopped.
	ErrBusy = errors.New("sip: busy")
	// ErrMessage means that a message cannot be sent, because a field is missing, is too long or contains a control
	// character.
	ErrMessage = errors.New("sip: bad message")
)

// Handler receives the endpoint's events; call control implements it. Its methods are called from shard goroutines, one
// at a time per Call-ID and in order of arrival. They must not block.
type Handler interface {
	// Request delivers a new request, inside or outside a dialog, with the transaction to respond on. Retransmissions
	// are not delivered. For the ACK of a 2xx, which has no transaction, tx is nil.
	Request(req *Request, tx *ServerTx)
	// Canceled reports that the INVITE of tx was cancelled before its final response. The endpoint has responded to the
	// CANCEL; the handler must respond to the INVITE with 487.
	Canceled(tx *ServerTx, cancel *Request)
	// AckTimeout reports that the 2xx sent on tx was retransmitted for 64*T1 without an ACK: the session should be
	// ended with a BYE (RFC 3261 section 13.3.1.4).
	AckTimeout(tx *ServerTx)
	// UnmatchedResponse delivers a response that matches no transaction. It either came too late or belongs to a
	// request from the node that held this address before.
	UnmatchedResponse(res *Response)
}

// Config configures an endpoint. Packet and Handler are required, and so is Public if Packet is bound to a wildcard
// address. An endpoint that uses only H323 needs Public instead of Packet. For the other fields, the zero value selects
// the documented default. The endpoint closes Packet and Listener when Run returns.
type Config struct {
	Packet   net.PacketConn // the UDP socket
	Listener net.Listener   // accepts TCP connections; if nil, only outgoing TCP is used
	TLS      TLSConfig
	// WebSocket configures SIP over WebSocket, which browsers use.
	WebSocket WebSocketConfig
	// H323 receives each message that is sent to a peer with the transport H323. It must not block or change the
	// message. Messages in the other direction arrive through [Endpoint.Inject]. Trace is not called for either
	// direction.
	H323 func(peer netip.AddrPort, raw []byte)
	// Dial opens TCP connections from the service address, including those for TLS. If it is nil, no connections are
	// opened.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// Public is the host:port to put into Via and Contact. If it is empty, the local address of Packet is used.
	Public string
	// BypassesNAT, if not nil, reports whether a peer must be given the local address of Packet instead of Public.
	BypassesNAT func(peer netip.Addr) bool
	Handler     Handler
	Logger      *slog.Logger // nil disables logging
	// Gate is called for every received message before it is parsed. If it returns false, the message is dropped
	// silently. It is also called with an empty b when a TCP peer connects. It runs in the socket readers and must not
	// keep b. If Gate is nil, all messages pass.
	Gate func(src netip.AddrPort, b []byte) bool
	// Intercept, if not nil, is called for each message that has passed Gate. If it returns true, the endpoint ignores the
	// message until it is passed to [Endpoint.Deliver]. Intercept must not block, and must copy m.Raw to keep it.
	Intercept func(m Message) bool
	// Known reports whether src is the address of a trunk or a registered phone. Known sources are exempt from Budget,
	// and are still served when new calls from other sources are rejected. Sources of answered calls and of accepted
	// REGISTERs become known automatically. The socket readers call Known for each message. If it is nil, all sources
	// are known.
	Known func(src netip.Addr) bool
	// Live reports whether a tag is ours and belongs to a call that has not ended. The messages of such a call are accepted
	// even when other traffic has filled a queue or table; see [Reserve]. Live is called from any goroutine, when a limit is
	// reached. It must not keep tag. If it is nil, no call is live.
	Live func(tag []byte) bool
	// StrictCancel rejects the CANCEL of an initial INVITE with 481 unless it has the INVITE's source IP address, From tag
	// and CSeq. RFC 3261 section 9.2 compares none of them.
	StrictCancel bool
	// HasCapacity is called for each initial INVITE from a known source. If it returns false, the INVITE gets a
	// stateless 503 with Retry-After, which is the cheapest possible rejection. Room runs on the goroutines that read
	// the sockets. The argument "queued" is the number of initial INVITEs that have not reached the handler yet. If
	// Room is nil, no INVITE is rejected in this way. Room is not called again for a retransmission.
	HasCapacity func(src netip.AddrPort, req *Request, queued int) bool
	Budget      Budget
	// MaxConns limits the connections of all known peers together. 0 means DefaultMaxConns.
	MaxConns int
	// Limited, if not nil, is called whenever a limit drops or rejects traffic of a known peer. It must not block.
	Limited func(limit Limit, peer netip.Addr)
	// ReplyTo returns a function that chooses where the responses to a peer's UDP requests go, given a request's source
	// and the address in its Via. If ReplyTo or its result is nil, RFC 3261 and RFC 3581 apply.
	ReplyTo func(src netip.Addr) func(source, via netip.AddrPort) netip.AddrPort
	// Relay configures the forwarding of messages for other endpoints of the cluster.
	Relay Relay
	// Permit is called before each message is sent. If it returns false, a datagram is dropped, and a message for a
	// connection is held for up to 32 s until Permit returns true. The argument status is
	// the status code of a response, or 0 for a request. The argument hangup is true for a response to a BYE and for a
	// request with [Options.Hangup]. If Permit is nil, all messages are sent.
	Permit func(status int, hangup bool) bool
	// Absent, if not nil, reports whether the address has yet to arrive on this host. Datagrams that Permit rejects during
	// that time are held too.
	Absent func() bool
	// Trace, if not nil, is called for every received message that Gate has accepted and for every message that is
	// about to be sent, except for the requests that an overload rejects and their responses.
	// It must not retain the slice raw.
	Trace func(sent bool, peer Peer, raw []byte)
	// NoTrying suppresses the automatic 100 Trying that is sent 200 ms after an INVITE or re-INVITE (RFC 3261
	// section 17.2.1). The peer then keeps retransmitting the INVITE until the handler responds. If this node fails
	// meanwhile, a retransmission reaches the node that takes over the address.
	NoTrying bool
	// Supported lists the option tags that a request may name in its Require header. Any other tag gets a 420.
	Supported []string
	Rand      io.Reader // source of tags, branches and Call-IDs; nil: crypto/rand

	T1, T2, T4 time.Duration // timers of RFC 3261; 0 selects the default
	Idle       time.Duration // idle timeout of connections; 0 means DefaultIdle
	Shards     int           // 0 means DefaultShards, or the number of CPUs if that is lower
}

// Validate returns an error for the first field that is missing or invalid.
func (c *Config) Validate() error {
	switch {
	case c.Packet == nil && (c.H323 == nil || c.Public == ""):
		return errors.New("sip: Packet is missing")
	case c.Handler == nil:
		return errors.New("sip: Handler is missing")
	case c.T1 < 0 || c.T2 < 0 || c.T4 < 0 || c.Idle < 0:
		return errors.New("sip: T1, T2, T4 and Idle must not be negative")
	case c.MaxConns < 0:
		return errors.New("sip: MaxConns must not be negative")
	case c.Shards < 0 || c.Shards > 1024:
		return fmt.Errorf("sip: Shards is %d, must be 0 to 1024", c.Shards)
	}
	if c.Public != "" && !isHostPort(c.Public) {
		return fmt.Errorf("sip: Public is %q, must be host:port", c.Public)
	}
	return cmp.Or(c.TLS.validate(), c.WebSocket.validate(), c.Budget.validate())
}

func isHostPort(s string) bool {
	_, _, err := net.SplitHostPort(s)
	return err == nil && clean(s)
}

// Endpoint sends and receives SIP on one service address. Create it with New, then call Run.
type Endpoint struct {
	queued atomic.Int64 // number of initial INVITEs in the shards' queues

	admitted, rejected recentInvites // separate, so that a flood of rejections cannot displace the admitted calls
	canceled           recentInvites // see NoteCancel
	cancels            sync.Map      // copies of the CANCELs in the shards' queues, by callerKey

	cfg    Config
	public [lastTransport + 1]string // host:port of Via and Contact
	log    *slog.Logger
	seed   uint64 // secret seed of the shard hash, so that peers cannot target one shard
	shards []*shard
	stats  Stats

	streams       connTable
	ports         ports
	repeats       *repeats
	budgets       *budgets
	exemptSources exemptSources
	narrow        narrow

	randMu sync.Mutex // guards cfg.Rand, which need not be safe for concurrent use
}

// New creates an endpoint. Nothing is read or sent before Run is called.
func New(cfg Config) (*Endpoint, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg.T1 = cmp.Or(cfg.T1, DefaultT1)
	cfg.T2 = cmp.Or(cfg.T2, DefaultT2)
	cfg.T4 = cmp.Or(cfg.T4, DefaultT4)
	cfg.Idle = cmp.Or(cfg.Idle, DefaultIdle)
	cfg.Shards = cmp.Or(cfg.Shards, min(DefaultShards, runtime.GOMAXPROCS(0)))
	if cfg.Rand == nil {
		cfg.Rand = rand.Reader
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	e := &Endpoint{
		cfg:    cfg,
		public: publics(&cfg),
		log:    cfg.Logger,
	}
	var seed [8]byte
	if _, err := io.ReadFull(cfg.Rand, seed[:]); err != nil {
		return nil, fmt.Errorf("sip: read Rand: %w", err)
	}
	e.seed = binary.LittleEndian.Uint64(seed[:])
	e.streams.init(e)
	e.repeats, e.budgets = newRepeats(), newBudgets(cfg.Budget)
	for range cfg.Shards {
		e.shards = append(e.shards, newShard(e))
	}
	return e, nil
}

// Stats returns the endpoint's live counters.
func (e *Endpoint) Stats() *Stats { return &e.stats }

// Contact returns the URI under which this endpoint is reached, with the given
// user part and over the given transport.
func (e *Endpoint) Contact(user string, transport Transport) string {
	return e.ContactAt("", user, Peer{Transport: transport}, 0)
}

// ContactAt is like Contact, for a particular peer. A non-empty name replaces the endpoint's own host. The URI names an
// additional UDP port if conn stands for one that is open.
func (e *Endpoint) ContactAt(name, user string, peer Peer, conn Conn) string {
	transport := peer.Transport
	at := atPort(e.hostPort(peer), e.openPort(conn, transport))
	if _, port, err := net.SplitHostPort(at); name != "" && err == nil {
		at = name + ":" + port
	}
	uri := "sip:" + user + "@" + at
	if transport != UDP {
		uri += ";transport=" + strings.ToLower(transport.String())
	}
	return uri
}

// hostPort returns the host:port under which a peer reaches the endpoint.
func (e *Endpoint) hostPort(peer Peer) string {
	public := e.public[peer.Transport]
	if e.cfg.BypassesNAT == nil || !e.cfg.BypassesNAT(peer.Addr.Addr().Unmap()) {
		return public
	}
	local, _, _ := net.SplitHostPort(e.cfg.Packet.LocalAddr().String())
	_, port, _ := net.SplitHostPort(public) // validated by New
	return net.JoinHostPort(local, port)
}

// SentBy sets the host in the Via of req. After a node failover, pass the host that the former node used for this
// request. Responses still arrive here, because the peer adds a received parameter (RFC 3261 section 18.2.1).
func (e *Endpoint) SentBy(req *Request, host string) {
	if _, port, err := net.SplitHostPort(e.public[req.Dest.Transport]); err == nil {
		req.sentBy = net.JoinHostPort(host, port)
	}
}

// publics returns the host:port to put into Via and Contact, for each transport.
func publics(cfg *Config) (all [lastTransport + 1]string) {
	plain := cfg.Public
	if plain == "" {
		plain = cfg.Packet.LocalAddr().String()
	}
	host, _, err := net.SplitHostPort(plain)
	if err != nil {
		host = plain
	}
	secure := cmp.Or(cfg.TLS.Public, net.JoinHostPort(host, portOf(cfg.TLS.Listener, "5061")))
	web := cmp.Or(cfg.WebSocket.Public, net.JoinHostPort(host, portOf(cfg.WebSocket.Listener, "80")))
	return [...]string{UDP: plain, TCP: plain, TLS: secure, WS: web, WSS: web, H323: plain}
}

// portOf returns the listener's port. If the listener is nil or its port is unknown, it returns the given default.
func portOf(listener net.Listener, otherwise string) string {
	if listener == nil {
		return otherwise
	}
	at, err := addrPortOf(listener.Addr())
	if err != nil {
		return otherwise
	}
	return strconv.Itoa(int(at.Port()))
}
