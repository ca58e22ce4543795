// Package gate delays the requests that a Raft leader sends to its followers. It never drops a request and never invents
// a response. The transport calls a [Gate] before and after each AppendEntries request. A request is held back in three
// cases:
//
//   - Entries wait while the follower does not answer heartbeats, which Raft retries at least every 250 ms. Otherwise
//     Raft would back off for up to 10 s after repeated failures, and a returning node would catch up that much later.
//   - An empty request that tells the follower nothing new waits for the next entry, and then carries that entry. Raft
//     would repeat the empty request after every CommitTimeout.
//   - A heartbeat waits for the instant at which the node does its other periodic work (see package pace).
package gate

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"tandem/cluster/pace"
)

const (
	// awayHold is the longest time for which the leader withholds log entries from a follower whose heartbeat has
	// failed. The limit ensures that replication resumes even if a heartbeat was wrongly recorded as failed.
	awayHold = time.Hour
	// idleHold is the maximum time for which an AppendEntries request without entries is delayed.
	idleHold = 2 * time.Second
)

// Gate delays the AppendEntries requests that a Raft leader sends to its followers. It is safe for concurrent use.
type Gate struct {
	log       raft.LogStore
	beatEvery time.Duration
	closed    chan struct{}

	mu        sync.Mutex // guards the fields below
	followers map[raft.ServerID]*follower
	stored    signal // wakes the empty requests
	hurry     signal // wakes the heartbeats
	hurried   int    // number of calls of Hurry that are not done
	over      bool
}

// follower is what the leader knows about one follower.
type follower struct {
	away bool      // the last heartbeat failed
	back signal    // wakes the entries that wait for the follower to return
	beat time.Time // when the next heartbeat is due
	// term and index record the follower's progress. The follower is known to have stored and committed the log up to
	// index. This holds only during the given Raft term.
	term, index uint64
}

// signal wakes all goroutines that wait for it. It costs nothing while no goroutine waits. The caller must hold Gate.mu.
type signal struct{ c chan struct{} }

func (s *signal) next() <-chan struct{} {
	if s.c == nil {
		s.c = make(chan struct{})
	}
	return s.c
}

func (s *signal) fire() {
	if s.c != nil {
		close(s.c)
		s.c = nil
	}
}

// New returns a Gate for a Raft leader with the given log store. The second argument is the maximum interval between
// heartbeats.
func New(log raft.LogStore, beatEvery time.Duration) *Gate {
	return &Gate{log: log, beatEvery: beatEvery, closed: make(chan struct{}), followers: map[raft.ServerID]*follower{}}
}

// IsHeartbeat reports whether a request is a Raft heartbeat, which refers to no log entry.
func IsHeartbeat(req *raft.AppendEntriesRequest) bool {
	return len(req.Entries) == 0 && req.PrevLogEntry == 0 && req.LeaderCommitIndex == 0
}

// Hold delays a Raft AppendEntries request until the follower is ready for it or the request is due. If a new log entry
// is stored while an empty request waits, Hold may add the entry to that request.
func (g *Gate) Hold(id raft.ServerID, req *raft.AppendEntriesRequest) {
	if IsHeartbeat(req) {
		g.holdHeartbeat(id)
		return
	}
	if len(req.Entries) == 0 {
		g.holdEmpty(id, req)
	}
	g.AwaitReturn(id)
}

// AwaitReturn waits until a Raft follower that has stopped answering heartbeats answers again. It waits for at most
// awayHold.
func (g *Gate) AwaitReturn(id raft.ServerID) {
	var back <-chan struct{}
	g.mu.Lock()
	if f := g.follower(id); f.away {
		back = f.back.next()
	}
	g.mu.Unlock()
	g.wait(back, awayHold)
}

func (g *Gate) holdHeartbeat(id raft.ServerID) {
	var hurry <-chan struct{}
	g.mu.Lock()
	f := g.follower(id)
	early := time.Until(f.beat)
	if g.hurried == 0 && !f.away {
		hurry = g.hurry.next()
	}
	g.mu.Unlock()
	g.wait(hurry, early)
	g.mu.Lock()
	f.beat = time.Now().Add(min(pace.Until(g.beatEvery), g.beatEvery))
	g.mu.Unlock()
}

// holdEmpty delays an empty AppendEntries request to a follower that is fully up to date. It waits for the next log
// entry and adds it to the request. Otherwise that entry could not be sent until the empty request had been answered.
func (g *Gate) holdEmpty(id raft.ServerID, req *raft.AppendEntriesRequest) {
	var stored <-chan struct{}
	g.mu.Lock()
	if f := g.follower(id); g.hurried == 0 && f.term == req.Term && f.index == req.PrevLogEntry {
		stored = g.stored.next()
	}
	g.mu.Unlock()
	if stored == nil {
		return
	}
	if last, err := g.log.LastIndex(); err == nil && last == req.PrevLogEntry {
		g.wait(stored, pace.Until(idleHold))
	}
	// Add the next log entry to the AppendEntries request only if both have the same Raft term. A different term means
	// that this node is no longer the leader.
	if next := new(raft.Log); g.log.GetLog(req.PrevLogEntry+1, next) == nil && next.Term == req.Term {
		req.Entries = append(req.Entries, next)
	}
}

// wait blocks until the channel wake is closed, the gate is closed, or the time limit has passed. It returns at once if
// wake is nil.
func (g *Gate) wait(wake <-chan struct{}, limit time.Duration) {
	if wake == nil || limit <= 0 {
		return
	}
	t := time.NewTimer(limit)
	defer t.Stop()
	select {
	case <-wake:
	case <-g.closed:
	case <-t.C:
	}
}

// Sent records the result of a Raft AppendEntries request to a follower.
func (g *Gate) Sent(id raft.ServerID, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	f := g.follower(id)
	if IsHeartbeat(req) {
		if f.away = err != nil; !f.away {
			f.back.fire()
		}
	}
	switch last := req.PrevLogEntry + uint64(len(req.Entries)); {
	case err != nil || !resp.Success: // the follower may have restarted, which resets its commit index
		if f.term != 0 {
			f.term = 0
			g.stored.fire()
		}
	case !IsHeartbeat(req) && req.LeaderCommitIndex >= last:
		f.term, f.index = req.Term, last
	}
}

// Stored must be called after entries were added to the log.
func (g *Gate) Stored() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.stored.fire()
}

// Hurry turns off the gate's delay of Raft heartbeats and empty AppendEntries requests. Calling the returned function
// turns the delay back on. Linearizable reads and leadership transfers use Hurry, because both have to wait for those
// requests.
func (g *Gate) Hurry() (done func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.hurried++
	g.stored.fire()
	g.hurry.fire()
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.hurried--
	}
}

// Release wakes all waiting requests and clears the list of followers. It must be called when this node loses the Raft
// leadership. Otherwise the requests would keep waiting for heartbeats that are no longer sent.
func (g *Gate) Release() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, f := range g.followers {
		f.back.fire()
	}
	clear(g.followers)
	g.stored.fire()
	g.hurry.fire()
}

// Close unblocks all requests that are waiting at the gate, and later requests no longer wait. It may be called more
// than once.
func (g *Gate) Close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.over {
		g.over = true
		close(g.closed)
	}
}

// Closed returns a channel that is closed by Close.
func (g *Gate) Closed() <-chan struct{} { return g.closed }

// follower returns the record of a follower, and creates it if necessary. The caller must hold mu.
func (g *Gate) follower(id raft.ServerID) *follower {
	f := g.followers[id]
	if f == nil {
		f = &follower{}
		g.followers[id] = f
	}
	return f
}
