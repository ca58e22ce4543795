package sip

import (
	"sync"
	"time"
)

// maxRecent limits each generation of a recentInvites to about 2 MB. It covers 4,000 INVITEs per second for 32 s.
const maxRecent = 1 << 17

// recentInvites is a set of INVITE transactions that forgets its oldest members. The socket readers use it to recognise
// retransmissions, because the transactions themselves belong to the shards. The zero value is an empty set.
type recentInvites struct {
	mu         sync.Mutex // guards the fields below
	young, old map[txKey]struct{}
	since      time.Time // when young was started
}

// add remembers a transaction for at least the given time, or until maxRecent further transactions have been added.
func (r *recentInvites) add(key txKey, keep time.Duration) {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.since) >= keep || len(r.young) >= maxRecent {
		r.young, r.old, r.since = map[txKey]struct{}{}, r.young, now
	}
	r.young[key] = struct{}{}
}

func (r *recentInvites) has(key txKey) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, young := r.young[key]
	_, old := r.old[key]
	return young || old
}
