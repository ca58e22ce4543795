package sip

import (
	"hash/maphash"
	"net/netip"
	"sync"
)

// repeatTables is the number of separately locked tables, which reduces contention between readers and shards.
const repeatTables = 16

// repeats finds the transaction of a retransmitted datagram, so that the datagram can be answered without parsing it. A
// retransmission has the same bytes and source as the original. The hash is keyed, so an attacker cannot construct
// collisions. An INVITE's transaction is also listed under its key, so that the socket readers can find it for a CANCEL.
type repeats struct {
	seed   maphash.Seed
	tables [repeatTables]struct {
		mu sync.Mutex // guards m
		m  map[uint64]*ServerTx
	}
}

func newRepeats() *repeats {
	r := &repeats{seed: maphash.MakeSeed()}
	for i := range r.tables {
		r.tables[i].m = make(map[uint64]*ServerTx)
	}
	return r
}

// sum returns the hash of a datagram and its source. It is never 0.
func (r *repeats) sum(src netip.AddrPort, raw []byte) uint64 {
	return maphash.Bytes(r.seed, raw) ^ maphash.Comparable(r.seed, src) | 1
}

func (r *repeats) find(sum uint64) *ServerTx {
	t := &r.tables[sum>>1%repeatTables]
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.m[sum]
}

func (r *repeats) add(sum uint64, tx *ServerTx) {
	if sum == 0 {
		return // the request arrived over a connection, not as a datagram
	}
	t := &r.tables[sum>>1%repeatTables]
	t.mu.Lock()
	defer t.mu.Unlock()
	t.m[sum] = tx
}

func (r *repeats) remove(sum uint64, tx *ServerTx) {
	if sum == 0 {
		return
	}
	t := &r.tables[sum>>1%repeatTables]
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.m[sum] == tx {
		delete(t.m, sum)
	}
}
