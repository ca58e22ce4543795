package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"tandem/cluster/wire"
)

// Handler handles an RPC request. The argument from is the name of the calling node.
type Handler func(ctx context.Context, from string, req []byte) ([]byte, error)

const (
	// MaxMessage is the maximum size of an RPC request or response, in bytes.
	MaxMessage = 4 << 20
	// maxServing is the maximum number of requests from one peer that are handled concurrently. Further requests wait
	// in the socket.
	maxServing = 64
	// maxPeers is the maximum number of incoming RPC connections.
	maxPeers = 256
	// callTimeout is the timeout of an RPC whose context has no deadline.
	callTimeout = 10 * time.Second
	// maxCallTime is the longest time for which a handler may work, whatever the caller's deadline.
	maxCallTime = 15 * time.Minute
	// helloTimeout is how long a new connection may take to identify itself.
	helloTimeout = 5 * time.Second
	// dialHeadStart is how long callers wait for another caller's dial to the same peer.
	dialHeadStart = 200 * time.Millisecond
)

// RemoteError is the text of an error that a peer's handler returned.
type RemoteError string

func (e RemoteError) Error() string { return string(e) }

// errHandlerMissing is the response to an RPC with an unknown name.
var errHandlerMissing = errors.New("unknown RPC method")

// hello is the first frame of a connection. It names the caller, and the caller's cluster and generation.
type hello struct {
	node       string
	cluster    string
	generation uint32
}

func (h *hello) code(c *wire.Codec) {
	c.String(&h.node, maxName)
	c.String(&h.cluster, maxName)
	c.U32(&h.generation)
}

// rpc calls the handlers of other nodes. It keeps one connection per peer, which is dialled on demand and closed at its
// first error.
type rpc struct {
	self        hello
	network     Network
	handlers    map[string]handling // read-only after serving has started
	accessLevel func(node string) AccessLevel
	refusals    *Refusals // counts rejected peers; if nil, each rejection is logged
	log         *slog.Logger
	maxSilence  time.Duration     // how long a connection may be silent while calls time out
	lost        func(addr string) // called for each connection to a peer that ends; may be nil
	all         sync.WaitGroup

	mu      sync.Mutex // guards the fields below
	clients map[string]*client
	dials   map[string]<-chan struct{} // by address; closed when the first dial or its head start has ended
	serving map[net.Conn]bool
	closed  bool

	served, failed atomic.Uint64
}

func newRPC(self hello, network Network, log *slog.Logger) *rpc {
	return &rpc{self: self, network: network, log: log, maxSilence: silentFor, dials: map[string]<-chan struct{}{},
		handlers: map[string]handling{}, accessLevel: func(string) AccessLevel { return Full }, clients: map[string]*client{}, serving: map[net.Conn]bool{}}
}

// handling holds an RPC handler and the minimum rights that a node needs to call the RPC.
type handling struct {
	least AccessLevel
	do    Handler
	// borrows means that nothing refers to a request after the handler has succeeded, so its memory can be reused.
	borrows bool
}

// Handle registers the handler of an RPC that only full members may call. All handlers must be registered before Run.
// Registering a name twice panics.
func (c *Cluster) Handle(name string, h Handler) { c.rpc.handle(name, Full, h) }

// HandleAll registers the handler of an RPC that all nodes may call, including witnesses. Use it for data that
// witnesses must store too.
func (c *Cluster) HandleAll(name string, h Handler) { c.rpc.handle(name, Witness, h) }

// Call runs an RPC on another node. An error from the remote handler is returned as a RemoteError.
func (c *Cluster) Call(ctx context.Context, node, name string, req []byte) ([]byte, error) {
	addr, ok := c.addrOf(node)
	if !ok {
		return nil, fmt.Errorf("call %s on %s: unknown node", name, node)
	}
	return c.rpc.call(ctx, addr, name, req)
}

func (r *rpc) handle(name string, least AccessLevel, h Handler) {
	r.register(name, handling{least: least, do: h})
}

func (r *rpc) register(name string, h handling) {
	if _, ok := r.handlers[name]; ok {
		panic("cluster: two handlers of the name " + name)
	}
	r.handlers[name] = h
}

// call runs an RPC on the node at addr.
func (r *rpc) call(ctx context.Context, addr, name string, req []byte) ([]byte, error) {
	if len(req) > MaxMessage {
		return nil, fmt.Errorf("call %s: request of %d bytes, at most %d", name, len(req), MaxMessage)
	}
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, callTimeout)
		defer cancel()
	}
	resp, err := r.tryCall(ctx, addr, name, req)
	if errors.Is(err, errStale) && ctx.Err() == nil {
		// The peer has restarted since the last call. Nothing was sent, so a retry is safe.
		resp, err = r.tryCall(ctx, addr, name, req)
	}
	if err != nil {
		r.failed.Add(1)
		return nil, fmt.Errorf("call %s on %s: %w", name, addr, err)
	}
	return resp, nil
}

func (r *rpc) tryCall(ctx context.Context, addr, name string, req []byte) ([]byte, error) {
	cl, err := r.client(ctx, addr)
	if err != nil {
		return nil, err
	}
	return cl.call(ctx, name, req)
}

// client returns the connection to addr, and dials if there is none. The first caller gets a head start, because one TLS
// handshake per waiting request would overload both nodes. The others do not wait longer, because its packets may be lost.
func (r *rpc) client(ctx context.Context, addr string) (*client, error) {
	r.mu.Lock()
	cl, first := r.clients[addr], r.dials[addr]
	if cl == nil && first == nil {
		headStart, cancel := context.WithTimeout(ctx, dialHeadStart)
		r.dials[addr] = headStart.Done()
		defer func() {
			r.mu.Lock()
			defer r.mu.Unlock()
			delete(r.dials, addr)
			cancel()
		}()
	}
	r.mu.Unlock()
	if cl != nil {
		return cl, nil
	}
	if deadline, _ := ctx.Deadline(); first != nil && time.Until(deadline) > 2*dialHeadStart { // probes cannot afford to wait
		select {
		case <-first:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return r.connect(ctx, addr)
}

// connect dials addr, unless another caller has connected meanwhile. If two callers dial at the same time, the later
// connection is closed.
func (r *rpc) connect(ctx context.Context, addr string) (*client, error) {
	r.mu.Lock()
	cl := r.clients[addr]
	r.mu.Unlock()
	if cl != nil {
		return cl, nil
	}
	conn, err := r.network.Dial(ctx, addr, ProtoRPC)
	if err != nil {
		return nil, err
	}
	fresh := newClient(conn, r.self, r.maxSilence)
	r.mu.Lock()
	if r.closed {
		r.mu.Unlock()
		conn.Close()
		return nil, ErrClosed
	}
	if cl = r.clients[addr]; cl != nil {
		r.mu.Unlock()
		conn.Close()
		return cl, nil
	}
	r.clients[addr] = fresh
	r.all.Add(1)
	r.mu.Unlock()
	go func() {
		defer r.all.Done()
		fresh.run()
		r.mu.Lock()
		delete(r.clients, addr)
		notify := r.lost != nil && !r.closed
		r.mu.Unlock()
		if notify {
			r.lost(addr)
		}
	}()
	return fresh, nil
}

// serve accepts connections until the listener is closed.
func (r *rpc) serve(l net.Listener) {
	defer r.all.Done()
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		r.mu.Lock()
		ok := len(r.serving) < maxPeers && !r.closed
		if ok {
			r.serving[conn] = true
			r.all.Add(1)
		}
		r.mu.Unlock()
		if !ok {
			conn.Close()
			continue
		}
		go func() {
			defer r.all.Done()
			if err := r.serveConn(conn); err != nil && !errors.Is(err, io.EOF) {
				r.refuse(conn, err)
			}
			r.mu.Lock()
			delete(r.serving, conn)
			r.mu.Unlock()
		}()
	}
}

// refuse records that a peer's connection or request was rejected.
func (r *rpc) refuse(conn net.Conn, err error) {
	at, parsed := netip.ParseAddrPort(conn.RemoteAddr().String())
	if r.refusals == nil || parsed != nil {
		r.log.Warn("peer refused", "remote", conn.RemoteAddr().String(), "err", err)
		return
	}
	r.refusals.Note(at.Addr(), err.Error())
}

// start serves l in the background, until close is called.
func (r *rpc) start(l net.Listener) {
	r.all.Add(1)
	go r.serve(l)
}

// close closes the listener and all connections, and waits for their goroutines. The listener is nil if start was never
// called.
func (r *rpc) close(l net.Listener) {
	if l != nil {
		l.Close()
	}
	r.mu.Lock()
	r.closed = true
	for conn := range r.serving {
		conn.Close()
	}
	for _, cl := range r.clients {
		cl.conn.Close()
	}
	r.mu.Unlock()
	r.all.Wait()
}

// admit validates a hello frame and returns the caller's name.
func (r *rpc) admit(conn net.Conn, b []byte) (string, error) {
	var h hello
	c := wire.Decoder(b)
	h.code(c)
	if err := c.Finish(); err != nil {
		return "", fmt.Errorf("hello: %w", err)
	}
	if h.cluster != r.self.cluster || h.generation != r.self.generation {
		return "", fmt.Errorf("node %s of cluster %s generation %d: %w", h.node, h.cluster, h.generation, ErrWrongCluster)
	}
	if p, ok := conn.(interface{ Peer() string }); ok && p.Peer() != h.node {
		return "", fmt.Errorf("certificate is for %s, but the peer claims to be %s", p.Peer(), h.node)
	}
	return h.node, nil
}
