// Package gate tracks how a Raft leader's followers respond, and delays two kinds of requests to them. The transport
// calls a [Gate] before and after each AppendEntries request. No request is delayed for longer than [MaxHold].
//
//   - Entries and snapshots wait while the follower does not answer heartbeats, which Raft retries at least every 250 ms.
//     Otherwise Raft would back off for up to 10 s after repeated failures, and a returning node would catch up that
//     much later.
//   - A heartbeat waits for the instant at which the node does its other periodic work (see package pace).
package gate

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"tandem/chaos/plant"
	"tandem/cluster/pace"
)

// MaxHold is the longest time for which a request is delayed.
const MaxHold = time.Second

// Gate delays the AppendEntries requests that a Raft leader sends to its followers. It is safe for concurrent use.
type Gate struct {
	beatEvery time.Duration
	closed    chan struct{}

	mu             sync.Mutex // guards the fields below
	followers      map[raft.ServerID]*follower
	stored         signal    // a follower has stored more entries
	storedAt       time.Time // when stored last fired
	returned       signal    // a follower answers heartbeats again
	delaySuspended signal    // wakes the heartbeats
	suspensions    int       // number of calls of SuspendDelay that are not done
	over           bool
}

// follower is what the leader knows about one follower in one term.
type follower struct {
	term    uint64
	away    bool      // the last heartbeat failed
	back    signal    // wakes the entries that wait for the follower to return
	beat    time.Time // when the next heartbeat is due
	fed     time.Time // when Raft last made a request other than a heartbeat
	stored  uint64    // the follower's log equals the leader's up to this index
	offered uint64    // the newest entry that may have been sent to the follower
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

// New returns a Gate. The argument is the maximum interval between heartbeats.
func New(beatEvery time.Duration) *Gate {
	return &Gate{beatEvery: beatEvery, closed: make(chan struct{}), followers: map[raft.ServerID]*follower{}}
}

// IsHeartbeat reports whether a request is a Raft heartbeat, which refers to no log entry.
func IsHeartbeat(req *raft.AppendEntriesRequest) bool {
	return len(req.Entries) == 0 && req.PrevLogEntry == 0 && req.LeaderCommitIndex == 0
}

// Hold delays a request until it is due. It returns false if the request must not be sent, because the follower still
// does not answer heartbeats after [MaxHold].
func (g *Gate) Hold(id raft.ServerID, req *raft.AppendEntriesRequest) bool {
	if IsHeartbeat(req) {
		g.holdHeartbeat(id, req.Term)
		return true
	}
	var back <-chan struct{}
	g.mu.Lock()
	f := g.follower(id, req.Term)
	f.fed = time.Now()
	if f.away {
		back = f.back.next()
	}
	g.mu.Unlock()
	limit := MaxHold
	if plant.On(plant.StuckTransfer) {
		limit = time.Hour
	}
	if !g.wait(back, limit) {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	f.offered = max(f.offered, req.PrevLogEntry+uint64(len(req.Entries)))
	return true
}

// HoldSnapshot delays the leader of a term before it reads a snapshot for a follower. It returns false if the snapshot
// must be for a follower that still does not answer heartbeats after [MaxHold].
//
// Raft does not say which follower the snapshot is for. But it makes no other request to that follower meanwhile,
// except for heartbeats, whereas the other followers get several requests per second.
func (g *Gate) HoldSnapshot(term uint64) bool {
	var returned <-chan struct{}
	began := time.Now()
	g.mu.Lock()
	for _, f := range g.followers {
		if f.term == term && f.away {
			returned = g.returned.next()
		}
	}
	g.mu.Unlock()
	if g.wait(returned, MaxHold) {
		return true
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, f := range g.followers {
		if f.term == term && !f.away && !f.fed.After(began) {
			return true
		}
	}
	return false
}

// Withheld reports whether a follower does not answer heartbeats, and was not sent the entry at index in the given term.
func (g *Gate) Withheld(id raft.ServerID, term, index uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	f := g.follower(id, term)
	return f.away && f.offered < index
}

func (g *Gate) holdHeartbeat(id raft.ServerID, term uint64) {
	var delaySuspended <-chan struct{}
	g.mu.Lock()
	f := g.follower(id, term)
	early := time.Until(f.beat)
	if g.suspensions == 0 && !f.away {
		delaySuspended = g.delaySuspended.next()
	}
	g.mu.Unlock()
	if plant.On(plant.LateHeartbeat) {
		early += 2 * g.beatEvery
	}
	g.wait(delaySuspended, early)
	g.mu.Lock()
	f.beat = time.Now().Add(min(pace.Until(g.beatEvery), g.beatEvery))
	g.mu.Unlock()
}

// wait blocks until the channel wake or the gate is closed. It returns false if the time limit passes first. It returns
// true at once if wake is nil.
func (g *Gate) wait(wake <-chan struct{}, limit time.Duration) bool {
	if wake == nil {
		return true
	}
	t := time.NewTimer(limit)
	defer t.Stop()
	select {
	case <-wake:
	case <-g.closed:
	case <-t.C:
		return false
	}
	return true
}

// Sent records the result of a Raft AppendEntries request to a follower.
func (g *Gate) Sent(id raft.ServerID, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	f := g.follower(id, req.Term)
	switch last := req.PrevLogEntry + uint64(len(req.Entries)); {
	case IsHeartbeat(req):
		if f.away && err == nil {
			f.back.fire()
			g.returned.fire()
		}
		f.away = err != nil
	case err == nil && resp.Success && last > f.stored:
		f.stored, g.storedAt = last, time.Now()
		g.stored.fire()
	}
}

// AwaitStored waits until a follower has confirmed, in the given term, that it has stored the log up to index. It
// returns ctx.Err() if ctx ends first.
func (g *Gate) AwaitStored(ctx context.Context, id raft.ServerID, term, index uint64) error {
	for {
		g.mu.Lock()
		done, again := g.follower(id, term).stored >= index, g.stored.next()
		g.mu.Unlock()
		if done {
			return nil
		}
		select {
		case <-again:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// LastProgress returns when any follower last confirmed new entries.
func (g *Gate) LastProgress() time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.storedAt
}

// SuspendDelay turns off the delay of heartbeats until the returned function is called. Linearizable reads use it, because
// they wait for a round of heartbeats.
func (g *Gate) SuspendDelay() (done func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.suspensions++
	g.delaySuspended.fire()
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.suspensions--
	}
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

// follower returns the record of a follower in a term. A request of a past term gets a blank record that is not kept.
// The caller must hold mu.
func (g *Gate) follower(id raft.ServerID, term uint64) *follower {
	known := g.followers[id]
	if known != nil && known.term == term {
		return known
	}
	f := &follower{term: term}
	if known == nil || known.term < term {
		g.followers[id] = f
	}
	return f
}
