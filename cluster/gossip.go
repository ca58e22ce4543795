package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

const (
	// rejoinEvery is how often configured peers that are not live members are contacted again. Memberlist never
	// contacts a node that it has declared dead, so the two sides of a healed partition would otherwise stay apart.
	rejoinEvery = 5 * time.Second
	// maxPackets is how many datagrams may be queued for memberlist. Further datagrams are dropped.
	maxPackets = 256
	// leaveTimeout is the timeout for announcing in gossip that this node is leaving or has new metadata.
	leaveTimeout = time.Second
)

// meta is the metadata that a member publishes in gossip.
type meta struct {
	Expect int  `json:"e,omitempty"` // number of nodes needed to bootstrap
	Empty  bool `json:"n,omitempty"` // the member has no Raft state
	Joined bool `json:"j,omitempty"` // the member has been in Raft's configuration before
	Voter  bool `json:"v,omitempty"` // the member may vote
}

// member describes a node, possibly this one, according to gossip.
type member struct {
	id    string
	addr  string
	alive bool
	since time.Time
	meta  meta
	// gossipAddr is the member's new address according to gossip, not yet verified. A node that was removed from the
	// cluster still has the gossip key and could announce a false address. The new address is therefore used only after
	// the member has presented its certificate there.
	gossipAddr string
}

// gossip runs the gossip protocol (package memberlist), through which this node learns about the other members.
type gossip struct {
	list   *memberlist.Memberlist
	ring   *memberlist.Keyring // nil if gossip is not encrypted
	self   string
	log    *slog.Logger
	notify func(Event)
	stands func(node string) AccessLevel
	wake   chan struct{} // capacity 1; signals that the members have changed

	mu      sync.Mutex // guards the fields below
	own     meta
	members map[string]member
	stopped bool
	noting  sync.WaitGroup // calls of note that began before stopped was set
}

// startGossip starts memberlist without joining any peer.
func startGossip(cfg Config, own meta, log *slog.Logger) (*gossip, error) {
	g := &gossip{self: cfg.ID, log: log, notify: cfg.Notify, stands: cfg.AccessLevel, own: own,
		wake: make(chan struct{}, 1), members: map[string]member{}}
	link, err := newGossipLink(cfg.Network, cfg.Advertise)
	if err != nil {
		return nil, err
	}
	mc := memberlist.DefaultLANConfig()
	mc.Name = cfg.ID
	mc.Label = fmt.Sprintf("tandem/%s/%d", cfg.ClusterID, cfg.Generation) + FounderSuffix(cfg.Founder)
	mc.Transport = link
	mc.BindAddr, mc.AdvertiseAddr = link.addr.Addr().String(), link.addr.Addr().String()
	mc.BindPort, mc.AdvertisePort = int(link.addr.Port()), int(link.addr.Port())
	// With these settings, gossip notices a dead member after about 2 s. Node failover does not wait for gossip, because
	// it uses the leases.
	mc.ProbeInterval, mc.ProbeTimeout = 500*time.Millisecond, 200*time.Millisecond
	mc.SuspicionMult, mc.GossipInterval = 2, 200*time.Millisecond
	mc.TCPTimeout = 2 * time.Second
	// Other nodes learn the new address of a moved node within PushPullInterval.
	mc.DeadNodeReclaimTime, mc.PushPullInterval = time.Second, 10*time.Second
	// Messages have only a few dozen bytes. Compressing them took more time than all the rest of gossip.
	mc.EnableCompression = false
	mc.Delegate, mc.Events, mc.Alive = g, g, g
	mc.Logger = newGossipLogger(log, cfg.Refusals)
	if len(cfg.Keyring) > 0 {
		if mc.Keyring, err = memberlist.NewKeyring(cfg.Keyring, cfg.Keyring[0]); err != nil {
			link.Shutdown()
			return nil, fmt.Errorf("gossip keyring: %w", err)
		}
		g.ring = mc.Keyring
	}
	if g.list, err = memberlist.Create(mc); err != nil {
		link.Shutdown()
		return nil, fmt.Errorf("start gossip: %w", err)
	}
	return g, nil
}

// run keeps trying to contact the peers in [Config.Join] until ctx ends.
func (g *gossip) run(ctx context.Context, join []string, known func() []string) {
	g.rejoin(Resolve(ctx, join))
	t := time.NewTicker(rejoinEvery)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.C:
			g.rejoin(append(Resolve(ctx, join), known()...))
		}
	}
}

// rejoin contacts the addresses that belong to no live member. It does so concurrently, so that an address that drops
// packets does not delay the others.
func (g *gossip) rejoin(addrs []string) {
	var all sync.WaitGroup
	defer all.Wait()
	up := map[string]bool{}
	for _, m := range g.all() {
		up[m.addr] = up[m.addr] || m.alive
	}
	for _, a := range addrs {
		if up[a] {
			continue
		}
		up[a] = true
		all.Go(func() {
			if _, err := g.list.Join([]string{a}); err != nil {
				g.log.Debug("peer is unreachable", "addr", a, "err", err)
			}
		})
	}
}

// update changes the metadata that this node publishes.
func (g *gossip) update(m meta) {
	g.mu.Lock()
	same := g.own == m
	g.own = m
	g.mu.Unlock()
	if same {
		return
	}
	if err := g.list.UpdateNode(leaveTimeout); err != nil {
		g.log.Debug("updating the gossip metadata failed", "err", err)
	}
}

// all returns the members, sorted by id.
func (g *gossip) all() []member {
	g.mu.Lock()
	defer g.mu.Unlock()
	out := make([]member, 0, len(g.members))
	for _, m := range g.members {
		out = append(out, m)
	}
	slices.SortFunc(out, func(a, b member) int { return strings.Compare(a.id, b.id) })
	return out
}

// rekey replaces the gossip keys. The first key encrypts, and all keys decrypt. New keys are added before old keys are
// removed, so gossip is never interrupted.
func (g *gossip) rekey(keys [][]byte) error {
	if g.ring == nil || len(keys) == 0 {
		return errors.New("gossip has no keys")
	}
	for _, k := range keys {
		if err := g.ring.AddKey(k); err != nil {
			return fmt.Errorf("gossip key: %w", err)
		}
	}
	if err := g.ring.UseKey(keys[0]); err != nil {
		return fmt.Errorf("gossip key: %w", err)
	}
	for _, old := range slices.Clone(g.ring.GetKeys()) { // RemoveKey modifies the original slice
		if !slices.ContainsFunc(keys, func(k []byte) bool { return bytes.Equal(k, old) }) {
			if err := g.ring.RemoveKey(old); err != nil {
				return fmt.Errorf("old gossip key: %w", err)
			}
		}
	}
	return nil
}

// Rekey replaces the gossip keys. They have the same format as [Config.Keyring].
func (c *Cluster) Rekey(keys [][]byte) error { return c.gossip.rekey(keys) }

// find returns the gossip member with the given ID, and reports whether it is known.
func (g *gossip) find(id string) (member, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	m, ok := g.members[id]
	return m, ok
}

// confirm records the new address of a member that has moved.
func (g *gossip) confirm(id, addr string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if m := g.members[id]; m.gossipAddr == addr {
		m.addr, m.gossipAddr = addr, ""
		g.members[id] = m
	}
}

// forget drops a member from the list.
func (g *gossip) forget(id string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.members, id)
}

// stop ends gossip. If polite is true, it first announces that this node leaves, so that the other nodes need not
// detect a failure. Memberlist's timers keep firing after its shutdown, but their events are ignored.
func (g *gossip) stop(polite bool) {
	if polite {
		if err := g.list.Leave(leaveTimeout); err != nil {
			g.log.Debug("leaving gossip failed", "err", err)
		}
	}
	if err := g.list.Shutdown(); err != nil {
		g.log.Debug("stopping gossip failed", "err", err)
	}
	g.mu.Lock()
	g.stopped = true
	g.mu.Unlock()
	g.noting.Wait()
}

// note records memberlist's information about a node. It is called with memberlist's locks held, so it must not call
// memberlist.
func (g *gossip) note(n *memberlist.Node, alive bool) {
	m := member{id: n.Name, addr: n.Address(), alive: alive, since: time.Now()}
	if len(n.Meta) > 0 {
		if err := json.Unmarshal(n.Meta, &m.meta); err != nil {
			g.log.Warn("member with unreadable metadata", "node", n.Name, "err", err)
		}
	}
	g.mu.Lock()
	if g.stopped {
		g.mu.Unlock()
		return
	}
	g.noting.Add(1)
	defer g.noting.Done()
	was, known := g.members[n.Name]
	if known && was.alive == alive {
		m.since = was.since
	}
	if known && was.addr != m.addr {
		m.addr, m.gossipAddr = was.addr, m.addr
	}
	g.members[n.Name] = m
	g.mu.Unlock()
	select {
	case g.wake <- struct{}{}:
	default:
	}
	if n.Name == g.self || (known && was.alive == alive) {
		return
	}
	kind := EventLeft
	if alive {
		kind = EventJoined
	}
	g.notify(Event{Kind: kind, Node: n.Name, Text: n.Address()})
}

// NotifyJoin and the next two methods implement memberlist.EventDelegate.
func (g *gossip) NotifyJoin(n *memberlist.Node)   { g.note(n, true) }
func (g *gossip) NotifyLeave(n *memberlist.Node)  { g.note(n, false) }
func (g *gossip) NotifyUpdate(n *memberlist.Node) { g.note(n, true) }

// NotifyAlive implements memberlist.AliveDelegate. It makes memberlist ignore removed nodes.
func (g *gossip) NotifyAlive(n *memberlist.Node) error {
	if n.Name != g.self && g.stands(n.Name) == Removed {
		return ErrRemoved
	}
	return nil
}

// NodeMeta implements memberlist.Delegate. The other methods of that interface are not used.
func (g *gossip) NodeMeta(limit int) []byte {
	g.mu.Lock()
	defer g.mu.Unlock()
	b, err := json.Marshal(g.own)
	if err != nil || len(b) > limit {
		panic("cluster: gossip metadata does not fit") // cannot happen with four small fields
	}
	return b
}
func (g *gossip) NotifyMsg([]byte)                {}
func (g *gossip) GetBroadcasts(int, int) [][]byte { return nil }
func (g *gossip) LocalState(bool) []byte          { return nil }
func (g *gossip) MergeRemoteState([]byte, bool)   {}

// gossipLink implements memberlist's transport on top of a Network.
type gossipLink struct {
	network Network
	addr    netip.AddrPort
	pc      net.PacketConn
	l       net.Listener
	packets chan *memberlist.Packet
	streams chan net.Conn
	open    context.Context // cancelled by Shutdown
	shut    context.CancelFunc
	dialing sync.RWMutex // held for reading by each dial, so that Shutdown can wait for them
	once    sync.Once
	readers sync.WaitGroup

	mu    sync.Mutex // guards conns
	conns map[net.Conn]bool
}

// errGossipClosed is deliberately not a net.OpError, which memberlist would treat as a failure of the peer.
var errGossipClosed = errors.New("gossip is closed")

func newGossipLink(n Network, advertise string) (*gossipLink, error) {
	addr, err := netip.ParseAddrPort(advertise)
	if err != nil {
		return nil, fmt.Errorf("advertise address: %w", err)
	}
	l, err := n.Listen(ProtoGossip)
	if err != nil {
		return nil, fmt.Errorf("listen for gossip: %w", err)
	}
	pc, err := n.Packets()
	if err != nil {
		l.Close()
		return nil, fmt.Errorf("open gossip socket: %w", err)
	}
	g := &gossipLink{network: n, addr: addr, pc: pc, l: l, conns: map[net.Conn]bool{},
		packets: make(chan *memberlist.Packet, maxPackets), streams: make(chan net.Conn)}
	g.open, g.shut = context.WithCancel(context.Background())
	g.readers.Go(g.read)
	g.readers.Go(g.accept)
	return g, nil
}

func (g *gossipLink) read() {
	buf := make([]byte, 1<<16)
	for {
		n, from, err := g.pc.ReadFrom(buf)
		if err != nil {
			select {
			case <-g.open.Done():
				return
			default:
			}
			if errors.Is(err, net.ErrClosed) || errors.Is(err, io.EOF) {
				return
			}
			continue // an ICMP error caused by an earlier packet
		}
		p := &memberlist.Packet{Buf: bytes.Clone(buf[:n]), From: from, Timestamp: time.Now()}
		select {
		case g.packets <- p:
		default:
		}
	}
}

func (g *gossipLink) accept() {
	for {
		c, err := g.l.Accept()
		if err != nil {
			return
		}
		c = g.track(c)
		select {
		case g.streams <- c:
		case <-g.open.Done():
			c.Close()
			return
		}
	}
}

// gossipConn is a stream that Shutdown closes. memberlist would leave it open until its exchange ends or times out.
type gossipConn struct {
	net.Conn
	of *gossipLink
}

func (g *gossipLink) track(c net.Conn) net.Conn {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.conns[c] = true
	return gossipConn{c, g}
}

func (c gossipConn) Close() error {
	c.of.mu.Lock()
	delete(c.of.conns, c.Conn)
	c.of.mu.Unlock()
	return c.Conn.Close()
}

// FinalAdvertiseAddr implements memberlist.Transport, as do the methods below.
func (g *gossipLink) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return g.addr.Addr().AsSlice(), int(g.addr.Port()), nil
}

func (g *gossipLink) WriteTo(b []byte, addr string) (time.Time, error) {
	to, err := netip.ParseAddrPort(addr)
	if err == nil {
		_, err = g.pc.WriteTo(b, net.UDPAddrFromAddrPort(to))
	}
	if errors.Is(err, net.ErrClosed) {
		err = errGossipClosed
	}
	return time.Now(), err
}

func (g *gossipLink) DialTimeout(addr string, d time.Duration) (net.Conn, error) {
	g.dialing.RLock()
	defer g.dialing.RUnlock()
	ctx, cancel := context.WithTimeout(g.open, d)
	defer cancel()
	c, err := g.network.Dial(ctx, addr, ProtoGossip)
	if err != nil {
		return nil, err
	}
	return g.track(c), nil
}

func (g *gossipLink) PacketCh() <-chan *memberlist.Packet { return g.packets }
func (g *gossipLink) StreamCh() <-chan net.Conn           { return g.streams }

func (g *gossipLink) Shutdown() error {
	g.once.Do(func() {
		g.shut()
		g.pc.Close()
		g.l.Close()
		g.readers.Wait()
		g.dialing.Lock()
		defer g.dialing.Unlock()
		g.mu.Lock()
		open := slices.Collect(maps.Keys(g.conns))
		g.mu.Unlock()
		for _, c := range open {
			c.Close()
		}
	})
	return nil
}

// newGossipLogger returns a logger that converts memberlist's "[LEVEL] memberlist: text" lines to slog records.
func newGossipLogger(l *slog.Logger, refusals *Refusals) *log.Logger {
	if !l.Enabled(context.Background(), slog.LevelError) {
		return log.New(io.Discard, "", 0)
	}
	return log.New(gossipLog{l, refusals}, "", 0)
}

type gossipLog struct {
	*slog.Logger
	refusals *Refusals
}

func (g gossipLog) Write(b []byte) (int, error) {
	text := strings.TrimSpace(string(b))
	level := slog.LevelDebug
	if strings.HasPrefix(text, "[ERR") {
		level = slog.LevelWarn
	}
	_, text, _ = strings.Cut(text, "] ")
	// A log line about a bad message ends with the message's source address. The text before the address may quote the
	// sender, so only the last "from=" can be trusted.
	if i := strings.LastIndex(text, "from="); i >= 0 && level == slog.LevelWarn {
		if at, err := netip.ParseAddrPort(text[i+len("from="):]); err == nil {
			g.refusals.Note(at.Addr(), strings.TrimSpace(text[:i]))
			return len(b), nil
		}
	}
	g.Log(context.Background(), level, text)
	return len(b), nil
}
