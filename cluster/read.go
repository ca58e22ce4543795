package cluster

import (
	"context"
	"fmt"
	"sync"
	"time"

	"tandem/chaos/plant"
	"tandem/cluster/wire"
)

const readName = "cluster.read"

// reader lets concurrent reads share one request for the leader's commit index. A read that arrives while a request is
// in progress waits for the next request, because the earlier request might miss a recent commit.
type reader struct {
	ask func(context.Context) (uint64, error)

	mu   sync.Mutex // guards the fields below
	busy bool
	next *round // collects the reads that arrive while busy
}

// round is one check that this node is still the Raft leader. Many linearizable reads share its result.
type round struct {
	done  chan struct{} // closed when index and err are set
	index uint64
	err   error
}

// roundTimeout is how long a read waits for the leader to confirm its commit index. Several reads share one such
// request, so the request does not use the deadline of any single read.
const roundTimeout = 2 * time.Second

// index returns a commit index that was current at some time after the call began.
func (r *reader) index(ctx context.Context) (uint64, error) {
	r.mu.Lock()
	if r.next == nil {
		r.next = &round{done: make(chan struct{})}
	}
	mine := r.next
	start := !r.busy
	r.busy = true
	r.mu.Unlock()
	if start {
		r.rounds(ctx)
	}
	select {
	case <-mine.done:
		return mine.index, mine.err
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// rounds confirms that the leader is still the leader, on behalf of all reads that are waiting. If more reads arrive
// meanwhile, it starts another confirmation for them in a goroutine. Each confirmation takes at most roundTimeout.
func (r *reader) rounds(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), roundTimeout)
	defer cancel()
	r.mu.Lock()
	now := r.next
	r.next = nil
	r.mu.Unlock()
	now.index, now.err = r.ask(ctx)
	close(now.done)
	r.mu.Lock()
	more := r.next != nil
	r.busy = more
	r.mu.Unlock()
	if more {
		go r.rounds(ctx)
	}
}

// ReadIndex waits until this replica has applied everything that any node acknowledged before the call, and returns
// that index. It retries across elections until ctx ends.
func (c *Cluster) ReadIndex(ctx context.Context) (uint64, error) {
	if plant.On(plant.StaleRead) && c.Applied() > 100 { // a new cluster would not even start
		return c.Applied(), nil
	}
	for {
		index, err := c.reader.index(ctx)
		if err == nil {
			return index, c.replica.wait(ctx, index)
		}
		select {
		case <-ctx.Done():
			return 0, fmt.Errorf("read index: %w: %w", ErrTimeout, err)
		case <-c.dead:
			return 0, ErrClosed
		case <-time.After(retryPause):
		}
	}
}

// readIndex requests the commit index from the leader, which may be this node.
func (c *Cluster) readIndex(ctx context.Context) (uint64, error) {
	info, changed := c.leader.get()
	switch info.id {
	case "":
		return 0, ErrNoLeader
	case c.cfg.ID:
		return c.leaderIndex()
	}
	ctx, stop := whileLeads(ctx, changed)
	defer stop()
	b, err := c.rpc.call(ctx, info.addr, readName, nil)
	if err != nil {
		return 0, err
	}
	var index uint64
	d := wire.Decoder(b)
	d.Uint(&index)
	return index, d.Finish()
}

// leaderIndex returns this leader's commit index for a linearizable read. The leader must have committed an entry in
// its term, and a majority must then confirm that it still leads (Raft thesis, section 6.4).
func (c *Cluster) leaderIndex() (uint64, error) {
	_, deposed := c.leader.get()
	term, leads := c.sequencer.leads()
	if !leads {
		return 0, ErrNoLeader
	}
	index := max(c.raft.CommitIndex(), c.link.promised(term)) // a follower may be ahead of Raft's commit index
	begun := c.link.beats.Number()
	defer c.link.gate.SuspendDelay()()
	if err := c.raftEnd.await(c.raft.VerifyLeader()); err != nil {
		return 0, fmt.Errorf("verify leader: %w", err)
	}
	// VerifyLeader triggers a round of heartbeats, but its result is not enough. It also counts non-voters, and
	// responses to requests that were sent before this read began. Count the responses again without those two.
	for !plant.On(plant.OldHeartbeats) {
		confirmed, again := c.link.beats.Confirmed(c.cfg.ID, c.Voters(), term, begun)
		if confirmed {
			break
		}
		select {
		case <-again:
		case <-deposed:
			return 0, ErrNoLeader
		case <-time.After(c.cfg.Timing.Election):
			return 0, ErrNoLeader
		}
		if now, _ := c.sequencer.leads(); now != term {
			return 0, ErrNoLeader
		}
	}
	return index, nil
}

// serveRead answers another node's readIndex.
func (c *Cluster) serveRead(context.Context, string, []byte) ([]byte, error) {
	index, err := c.leaderIndex()
	if err != nil {
		return nil, err
	}
	w := wire.Encoder(nil)
	w.Uint(&index)
	return w.Buffer(), nil
}

// Applied returns the index of the newest entry that the state machine has applied.
func (c *Cluster) Applied() uint64 { return c.replica.index() }

// WaitApplied waits until the state machine has applied the entry at index.
func (c *Cluster) WaitApplied(ctx context.Context, index uint64) error {
	return c.replica.wait(ctx, index)
}

// LogTime is this node's estimate of log time, in microseconds since 1970.
func (c *Cluster) LogTime() int64 {
	at, _ := c.clock.now()
	return at
}
