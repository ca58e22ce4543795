package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"tandem/chaos/plant"
	"tandem/cluster/internal/gate"
	"tandem/cluster/voting"
)

// raftStream implements raft.StreamLayer on top of a Network.
type raftStream struct {
	net.Listener
	network Network
}

// errDial marks the failure of a new connection. Unlike the failure of a pooled connection, it is not retried.
var errDial = errors.New("cannot connect")

// Dial implements raft.StreamLayer. The target has the form that [peerAddresses] returns. Raft does not check who
// responds, so after two nodes have exchanged addresses it could otherwise count one node's vote twice.
func (s raftStream) Dial(target raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	addr, id, _ := strings.Cut(string(target), " ")
	conn, err := s.network.Dial(ctx, addr, ProtoRaft)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errDial, err)
	}
	if peer, certified := peerOf(conn); certified && peer != id {
		conn.Close()
		return nil, fmt.Errorf("%w: expected %s at %s, but found %s", errDial, id, addr, peer)
	}
	return conn, nil
}

// peerAddresses implements raft.ServerAddressProvider. The addresses in Raft's configuration can change only by a
// commit, which is impossible after most nodes have moved.
type peerAddresses struct{ c *Cluster }

// ServerAddr returns a node's current address and its name, separated by a space.
func (p peerAddresses) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	var addr string // without an address, the request fails and Raft retries it
	if p.c.assembled() {
		addr, _ = p.c.addrOf(string(id))
	}
	return raft.ServerAddress(addr + " " + string(id)), nil
}

// raftListener reports the advertised address, because the listening address may be a wildcard. Closing it also closes
// the accepted connections, which Raft's transport would leave open.
type raftListener struct {
	net.Listener
	addr advertised

	mu    sync.Mutex // guards the fields below
	conns map[*raftConn]bool
}

// advertised is the address at which Raft peers reach a node.
type advertised string

func (a advertised) Network() string { return "tcp" }
func (a advertised) String() string  { return string(a) }

// Addr implements net.Listener, as do the methods below.
func (l *raftListener) Addr() net.Addr { return l.addr }

func (l *raftListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &raftConn{conn, l}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conns == nil {
		conn.Close()
		return nil, net.ErrClosed
	}
	l.conns[c] = true
	return c, nil
}

func (l *raftListener) Close() error {
	l.mu.Lock()
	conns := l.conns
	l.conns = nil
	l.mu.Unlock()
	for c := range conns {
		c.Conn.Close()
	}
	return l.Listener.Close()
}

// raftConn is an accepted connection.
type raftConn struct {
	net.Conn
	of *raftListener
}

func (c *raftConn) Close() error {
	c.of.mu.Lock()
	delete(c.of.conns, c)
	c.of.mu.Unlock()
	return c.Conn.Close()
}

// errResigned is returned to Raft for the requests of a leader that steps down.
var errResigned = errors.New("stepping down")

// errMuted is returned to Raft while a write to its stores hangs, or after such a write has failed.
var errMuted = errors.New("not responding, because a disk write hangs or has failed")

// raftLink is Raft's transport. It sends nothing while this node's disk hangs (RULES.md, rule 7). Raft itself would
// keep sending heartbeats, so a leader that cannot commit would lead forever. A silent leader is replaced after an
// election timeout, and rejoins automatically when the disk write completes. The node's calls and media are not
// affected.
type raftLink struct {
	*raft.NetworkTransport
	disk  *diskMonitor
	gate  *gate.Gate
	skips *skipList
	beats voting.Heartbeats
	// requests has capacity 1, so that a heartbeat can wait there while Raft's main loop is busy.
	requests chan raft.RPC

	self   raft.ServerID
	addr   raft.ServerAddress
	voters func() []raft.Server
	term   func() uint64
	tasks  sync.WaitGroup // this link's own goroutines
	mu     sync.Mutex     // guards the fields below
	hinted map[string]*commitHint
	newest committed
	ahead  committed   // newest entry that was sent as committed before Raft had committed it (see promise)
	quiet  *time.Timer // timer that runs hintAll; nil until the first hint
	closed bool

	silent atomic.Bool // the link has been muted permanently
	mutes  atomic.Uint64
	// resigned is a term in which this node no longer wants to lead. Raft has no method for stepping down, but does so
	// when its requests fail.
	resigned atomic.Uint64
	lease    time.Duration // Raft's leader lease
	abstains atomic.Bool   // this node leaves the next election to the other voters
}

// muted reports whether this node must send no Raft traffic now.
func (l *raftLink) muted() bool {
	if l.disk.stalled() < muteAfter && !l.silent.Load() {
		return false
	}
	l.mutes.Add(1)
	return true
}

// silence permanently stops all traffic to Raft's peers, including responses that are being written.
func (l *raftLink) silence() {
	l.silent.Store(true)
	_ = l.Close() // the sockets are no longer needed, so errors do not matter
}

// AppendEntries implements raft.Transport, as do the exported methods that follow.
func (l *raftLink) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if l.gate.Hold(id, args) {
		return l.send(id, target, args, resp)
	}
	// An error would make Raft back off. The success of a request without entries makes it build a new request, and
	// counts toward no commit. Reads do not rely on it either, because they count only real heartbeats.
	if !plant.On(plant.UnsentEntries) {
		args.Entries = nil
	}
	*resp = raft.AppendEntriesResponse{Term: args.Term, Success: true}
	return nil
}

// send sends an AppendEntries request at once.
func (l *raftLink) send(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (err error) {
	if l.muted() {
		return errMuted
	}
	if args.Term == l.resigned.Load() {
		return errResigned
	}
	defer func() { l.gate.Sent(id, args, resp, err) }()
	if !gate.IsHeartbeat(args) {
		// A follower would also commit its entries beyond this request, which may stem from a former leader.
		args.LeaderCommitIndex = min(args.LeaderCommitIndex, args.PrevLogEntry+uint64(len(args.Entries)))
		l.promise(id, args)
		l.skips.attach(args.Entries)
		return l.replicate(id, target, args, resp)
	}
	number := l.beats.Number()
	err = l.replicate(id, target, args, resp)
	if err == nil && resp.Success {
		l.beats.Accepted(string(id), args.Term, number)
	}
	return err
}

// connPool is how many idle connections are kept to each peer.
const connPool = 4

// skipDeadConns repeats a request that fails at once. After a peer restarts, the pool holds dead connections, and each of
// them would cost Raft a timeout or a whole election. Snapshots are not repeated, because their data can be read only
// once. They wait for a successful heartbeat instead (see [gatedSnapshots]).
func skipDeadConns(request func() error) (err error) {
	const atOnce = 50 * time.Millisecond
	begun := time.Now()
	for range connPool + 1 {
		if err = request(); err == nil || errors.Is(err, errDial) || time.Since(begun) > atOnce {
			break
		}
	}
	return err
}

// replicate sends entries, a commit hint or a heartbeat.
func (l *raftLink) replicate(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	return skipDeadConns(func() error { return l.NetworkTransport.AppendEntries(id, target, args, resp) })
}

func (l *raftLink) TimeoutNow(id raft.ServerID, target raft.ServerAddress, args *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	return skipDeadConns(func() error { return l.NetworkTransport.TimeoutNow(id, target, args, resp) })
}

func (l *raftLink) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if l.muted() {
		return errMuted
	}
	return skipDeadConns(func() error { return l.NetworkTransport.RequestVote(id, target, args, resp) })
}

func (l *raftLink) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if l.muted() {
		return errMuted
	}
	if l.abstains.Load() {
		return errPoorLinks
	}
	for range 2 { // the first attempt may include the TCP and TLS handshakes
		sent := time.Now()
		err := skipDeadConns(func() error { return l.NetworkTransport.RequestPreVote(id, target, args, resp) })
		if err != nil || time.Since(sent) <= l.lease {
			return err
		}
	}
	return errPoorLinks
}

// errPoorLinks keeps a node from starting an election that it could win, but after which it would lose Raft's leader
// lease at once. Each such election restarts the election timers of the nodes that could lead.
var errPoorLinks = errors.New("the links of this node are too slow for a leader")

func (l *raftLink) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	if l.muted() {
		return errMuted
	}
	return l.NetworkTransport.InstallSnapshot(id, target, args, resp, data)
}

// errAway is returned to Raft instead of a snapshot that it could not send.
var errAway = errors.New("the follower does not answer heartbeats")

// gatedSnapshots is the snapshot store as Raft sees it. Snapshots wait here and not in InstallSnapshot, because Raft
// backs off after an error of the transport, but not after an error of the store.
type gatedSnapshots struct {
	raft.SnapshotStore
	link *raftLink
}

// List implements raft.SnapshotStore. After its start, Raft calls it only to send a snapshot.
func (s gatedSnapshots) List() ([]*raft.SnapshotMeta, error) {
	if !s.link.gate.HoldSnapshot(s.link.term()) {
		return nil, errAway
	}
	return s.SnapshotStore.List()
}

// campaign tells a voter, which may be this node, to start an election at once.
func (l *raftLink) campaign(id raft.ServerID) error {
	return l.TimeoutNow(id, "", &raft.TimeoutNowRequest{RPCHeader: l.header()}, &raft.TimeoutNowResponse{})
}

// header returns the header of the Raft messages that the link creates.
func (l *raftLink) header() raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(l.self), Addr: []byte(l.addr)}
}

// EncodePeer implements raft.Transport. It returns the plain address, not the form of [peerAddresses].
func (l *raftLink) EncodePeer(_ raft.ServerID, addr raft.ServerAddress) []byte { return []byte(addr) }
