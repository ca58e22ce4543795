package cluster

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"tandem/cluster/gate"
	"tandem/cluster/voting"
)

// raftStream implements raft.StreamLayer on top of a Network.
type raftStream struct {
	net.Listener
	network Network
}

// Dial implements raft.StreamLayer.
func (s raftStream) Dial(addr raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return s.network.Dial(ctx, string(addr), ProtoRaft)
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

// gatedLog wraps Raft's log store. After storing new entries, it wakes the [gate.Gate], which holds back empty
// replication requests until there is an entry to send.
type gatedLog struct {
	*raft.LogCache
	gate *gate.Gate
}

// StoreLogs implements raft.LogStore.
func (g gatedLog) StoreLogs(logs []*raft.Log) error {
	defer g.gate.Stored()
	return g.LogCache.StoreLogs(logs)
}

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
	beats voting.Heartbeats
	// elects reports whether this node may vote for a candidate. If it is nil, Raft decides alone.
	elects func(candidate string) bool

	self   raft.ServerID
	addr   raft.ServerAddress
	peer   func(id string) (addr string, ok bool)
	voters func() []raft.Server
	term   func() uint64
	hints  sync.WaitGroup // this link's own goroutines
	mu     sync.Mutex     // guards the fields below
	hinted map[string]*commitHint
	newest committed
	ahead  committed   // newest entry that was sent as committed before Raft had committed it (see promise)
	quiet  *time.Timer // timer that runs hintAll; nil until the first hint
	closed bool

	silent atomic.Bool // the link has been muted permanently
	mutes  atomic.Uint64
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

// Consumer implements raft.Transport. It rejects vote requests from candidates for which this node may not vote.
func (l *raftLink) Consumer() <-chan raft.RPC {
	in := l.NetworkTransport.Consumer()
	if l.elects == nil {
		return in
	}
	out := make(chan raft.RPC)
	l.hints.Go(func() {
		for {
			select {
			case rpc := <-in:
				if candidate, asks := candidateOf(rpc.Command); asks && !l.elects(candidate) {
					rpc.Respond(nil, errNoVote)
					continue
				}
				select {
				case out <- rpc:
				case <-l.gate.Closed():
					rpc.Respond(nil, raft.ErrRaftShutdown)
				}
			case <-l.gate.Closed():
				return
			}
		}
	})
	return out
}

var errNoVote = errors.New("this node has no state to compare with the candidate's")

// candidateOf returns the candidate's ID if command is a request for a vote or a pre-vote.
func candidateOf(command any) (id string, asks bool) {
	switch req := command.(type) {
	case *raft.RequestVoteRequest:
		return string(req.ID), true
	case *raft.RequestPreVoteRequest:
		return string(req.ID), true
	}
	return "", false
}

// AppendEntries implements raft.Transport, as do the exported methods that follow.
func (l *raftLink) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	l.gate.Hold(id, args)
	return l.send(id, target, args, resp)
}

// send sends an AppendEntries request at once.
func (l *raftLink) send(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (err error) {
	if l.muted() {
		return errMuted
	}
	defer func() { l.gate.Sent(id, args, resp, err) }()
	if !gate.IsHeartbeat(args) {
		l.promise(id, args)
		return l.replicate(id, target, args, resp)
	}
	number := l.beats.Number()
	err = l.NetworkTransport.AppendEntries(id, target, args, resp)
	if err == nil && resp.Success {
		l.beats.Accepted(string(id), args.Term, number)
	}
	return err
}

// connPool is how many idle connections are kept to each peer.
const connPool = 4

// replicate sends entries. After a peer restarts, the pool holds dead connections, and Raft would wait for
// CommitTimeout after each of them fails. So replicate tries the next connection at once.
func (l *raftLink) replicate(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (err error) {
	const atOnce = 50 * time.Millisecond
	begun := time.Now()
	for range connPool + 1 {
		if err = l.NetworkTransport.AppendEntries(id, target, args, resp); err == nil || time.Since(begun) > atOnce {
			break
		}
	}
	return err
}

func (l *raftLink) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if l.muted() {
		return errMuted
	}
	return l.NetworkTransport.RequestVote(id, target, args, resp)
}

func (l *raftLink) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if l.muted() {
		return errMuted
	}
	return l.NetworkTransport.RequestPreVote(id, target, args, resp)
}

func (l *raftLink) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	if l.muted() {
		return errMuted
	}
	return l.NetworkTransport.InstallSnapshot(id, target, args, resp, data)
}

// campaign starts an election by sending TimeoutNow to this node's own Raft. A resigning leader normally sends that
// message to its successor.
func (l *raftLink) campaign() error {
	req := raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{
		ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(l.self), Addr: l.EncodePeer(l.self, l.addr)}}
	return l.NetworkTransport.TimeoutNow(l.self, l.addr, &req, &raft.TimeoutNowResponse{})
}
