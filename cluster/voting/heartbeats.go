package voting

import "sync"

// Heartbeats records which of a leader's heartbeats were accepted, so that the leader can tell whether a majority of
// the voters still follows it. The zero value is ready to use, and is safe for concurrent use.
type Heartbeats struct {
	mu       sync.Mutex // guards the fields below
	sent     uint64
	accepted map[string]heartbeat // the newest heartbeat that each node has accepted
	changed  chan struct{}        // closed when a heartbeat is accepted; nil if nobody waits
}

type heartbeat struct{ term, number uint64 }

// Number returns the next heartbeat sequence number. The leader calls it before it sends a heartbeat, and when it
// starts a linearizable read.
func (h *Heartbeats) Number() uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.sent++
	return h.sent
}

// Accepted records that the given node has acknowledged the heartbeat with the given Raft term and number.
func (h *Heartbeats) Accepted(node string, term, number uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.accepted == nil {
		h.accepted = map[string]heartbeat{}
	}
	if number > h.accepted[node].number {
		h.accepted[node] = heartbeat{term, number}
	}
	if h.changed != nil {
		close(h.changed)
		h.changed = nil
	}
}

// Confirmed reports whether a majority of the voters, counting the leader, has accepted a heartbeat in the given term.
// Only heartbeats numbered higher than the argument "after" count. If the result is false, wait until the returned
// channel is closed and then call Confirmed again.
func (h *Heartbeats) Confirmed(leader string, voters []string, term, after uint64) (bool, <-chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	follow := 0
	for _, id := range voters {
		if b := h.accepted[id]; id == leader || b.term == term && b.number > after {
			follow++
		}
	}
	if follow > len(voters)/2 {
		return true, nil
	}
	if h.changed == nil {
		h.changed = make(chan struct{})
	}
	return false, h.changed
}
