package sip

import (
	"hash/maphash"
	"sync"
	"time"
)

// maxRecent limits each generation of a recentInvites to about 2 MB. It covers 4,000 INVITEs per second for 32 s.
const maxRecent = 1 << 17

// recentSeed keeps senders from predicting the hashes of their INVITEs.
var recentSeed = maphash.MakeSeed()

// recentInvites is a set of INVITE transactions that forgets its oldest members. The socket readers use it to recognise
// retransmissions, because the transactions themselves belong to the shards. The zero value is an empty set.
type recentInvites struct {
	mu         sync.Mutex // guards the fields below
	young, old map[uint64]struct{}
	since      time.Time // when young was started
}

// inviteHash identifies the server transaction of an INVITE in a recentInvites.
func inviteHash(req *Request) uint64 { return maphash.Comparable(recentSeed, serverKey(req, INVITE)) }

// add remembers a transaction for at least the given time, or until maxRecent further transactions have been added.
func (r *recentInvites) add(hash uint64, keep time.Duration) {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.since) >= keep || len(r.young) >= maxRecent {
		r.young, r.old, r.since = map[uint64]struct{}{}, r.young, now
	}
	r.young[hash] = struct{}{}
}

func (r *recentInvites) has(hash uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, young := r.young[hash]
	_, old := r.old[hash]
	return young || old
}
