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
)

// raftStream is raft's StreamLayer over a Network.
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

// raftListener reports the advertised address (its own may be a wildcard) and
// closes what it accepted when it is closed, which raft's transport leaves open.
type raftListener struct {
	net.Listener
	addr advertised

	mu    sync.Mutex // guards what follows
	conns map[*raftConn]bool
}

// advertised is an address as raft's peers see it.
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

// errMuted is what raft sees while a write to its stores hangs, or has failed.
var errMuted = errors.New("muted: a write to the disk hangs or has failed")

// raftLink is raft's transport. While this node's disk hangs it is mute: raft
// itself never notices, since heartbeats run apart from the blocked main loop, so
// a leader that cannot commit would lead for ever (RULES.md, rule 7). Muted, it is
// replaced after an election timeout, and rejoins by itself when the write
// returns; its calls and media go on.
type raftLink struct {
	*raft.NetworkTransport
	disk *diskMonitor
	gate *raftGate
	// elects says whether a candidate may have this node's vote; nil: raft decides alone.
	elects func(candidate string) bool

	self   raft.ServerID
	addr   raft.ServerAddress
	peer   func(id string) (addr string, ok bool)
	voters func() []raft.Server
	hints  sync.WaitGroup // what runs beside raft
	mu     sync.Mutex     // guards what follows
	hinted map[string]*commitHint
	newest committed
	quiet  *time.Timer // runs hintAll; nil: there was no hint yet
	closed bool

	silent atomic.Bool // for good
	mutes  atomic.Uint64
}

// muted says whether to stay silent.
func (l *raftLink) muted() bool {
	if l.disk.stalled() < muteAfter && !l.silent.Load() {
		return false
	}
	l.mutes.Add(1)
	return true
}

// silence ends all talk with raft's peers: nothing leaves any more, not even an
// answer that is being written.
func (l *raftLink) silence() {
	l.silent.Store(true)
	_ = l.Close() // of sockets that are of no use any more
}

// Consumer implements raft.Transport. It keeps requests for votes back that elects refuses.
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
				case <-l.gate.closed:
					rpc.Respond(nil, raft.ErrRaftShutdown)
				}
			case <-l.gate.closed:
				return
			}
		}
	})
	return out
}

var errNoVote = errors.New("this node has no state to compare with the candidate's")

// candidateOf says who asks for a vote, if a request does.
func candidateOf(command any) (id string, asks bool) {
	switch req := command.(type) {
	case *raft.RequestVoteRequest:
		return string(req.ID), true
	case *raft.RequestPreVoteRequest:
		return string(req.ID), true
	}
	return "", false
}

// AppendEntries implements raft.Transport, as do the methods that follow.
func (l *raftLink) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if l.muted() {
		return errMuted
	}
	if !isHeartbeat(args) {
		l.gate.wait(id)
		return l.replicate(id, target, args, resp)
	}
	err := l.NetworkTransport.AppendEntries(id, target, args, resp)
	l.gate.heard(id, err)
	return err
}

// connPool is how many idle connections are kept to each peer.
const connPool = 4

// replicate sends entries. A peer that has restarted leaves dead connections behind,
// and raft would wait for CommitTimeout after each: the next one is tried at once.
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

// campaign sends this node's own raft the message by which a leader that resigns
// names its successor.
func (l *raftLink) campaign() error {
	req := raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{
		ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(l.self), Addr: l.EncodePeer(l.self, l.addr)}}
	return l.NetworkTransport.TimeoutNow(l.self, l.addr, &req, &raft.TimeoutNowResponse{})
}

// A commit hint tells a follower what the leader has committed. Raft tells it with the next
// entry or after CommitTimeout; the node that waits for the result of its own command is
// notified now, and all are when no entry has followed for quietAfter. The hint is an
// ordinary, empty AppendEntries of the leader's term: the follower checks that it has the
// entry at that index and moves its commit index there.
type commitHint struct {
	newest committed
	busy   bool // somebody sends it
}

// committed is the place of an entry in the log.
type committed struct{ term, index uint64 }

// A follower that was not among the majority does not have the entry yet: it is notified again
// after hintPause, then after twice as long, until lastPause.
const (
	hintPause = time.Millisecond
	lastPause = 128 * time.Millisecond
)

// quietAfter is how long after an entry the log is quiet: nothing follows that would
// tell the followers of it.
const quietAfter = 2 * time.Millisecond

// hint tells the origins of an entry's commands that it is committed.
func (l *raftLink) hint(origins []string, entry committed) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return
	}
	for _, origin := range origins {
		l.tell(origin, entry)
	}
	if entry.index > l.newest.index { // two that are in flight may come in any order
		l.newest = entry
	}
	if l.quiet == nil {
		l.quiet = time.AfterFunc(quietAfter, l.hintAll)
	}
	l.quiet.Reset(quietAfter)
}

// hintAll tells all followers of the newest entry.
func (l *raftLink) hintAll() {
	voters := l.voters()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range voters {
		l.tell(string(s.ID), l.newest)
	}
}

// tell has a node hear of an entry, unless it hears of that or a newer one already.
// Called with mu held.
func (l *raftLink) tell(node string, entry committed) {
	if node == string(l.self) || l.closed {
		return
	}
	h := l.hinted[node]
	if h == nil {
		h = &commitHint{}
		l.hinted[node] = h
	}
	if entry.index <= h.newest.index {
		return
	}
	if h.newest = entry; !h.busy {
		h.busy = true
		l.hints.Add(1)
		go l.sendHints(node, h)
	}
}

// sendHints sends the newest hint to a node until there is no newer one.
func (l *raftLink) sendHints(node string, h *commitHint) {
	defer l.hints.Done()
	var reported uint64
	for pause := hintPause; ; {
		l.mu.Lock()
		entry := h.newest
		if entry.index == reported || l.closed {
			h.busy = false
			l.mu.Unlock()
			return
		}
		l.mu.Unlock()
		if l.sendHint(node, entry) {
			pause = hintPause
		} else if pause <= lastPause {
			time.Sleep(pause)
			pause *= 2
			continue
		}
		reported = entry.index
	}
}

// sendHint reports whether a node has heard, or need not hear.
func (l *raftLink) sendHint(node string, entry committed) bool {
	addr, ok := l.peer(node)
	if !ok {
		return true
	}
	req := raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(l.self), Addr: l.EncodePeer(l.self, l.addr)},
		Term:      entry.term, PrevLogEntry: entry.index, PrevLogTerm: entry.term, LeaderCommitIndex: entry.index,
	}
	var resp raft.AppendEntriesResponse
	err := l.AppendEntries(raft.ServerID(node), raft.ServerAddress(addr), &req, &resp)
	return err == nil && (resp.Success || resp.Term > entry.term)
}

// stopHints waits until no hint is on its way.
func (l *raftLink) stopHints() {
	l.mu.Lock()
	l.closed = true
	if l.quiet != nil {
		l.quiet.Stop()
	}
	l.mu.Unlock()
	l.hints.Wait()
}
