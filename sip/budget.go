package sip

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

// Default rate limits for unknown sources, in messages per second.
const (
	DefaultSourceBudget  = 100  // per unknown source; a phone that registers and calls needs only a few
	DefaultUnknownBudget = 4000 // for all unknown sources together; a tenth of a core at 20 us per message
)

// Budget is the rate limit for messages from unknown sources (see Config.Known). It applies before a message is parsed.
// Excess messages are dropped silently and without allocating, even if each packet forges a different source.
type Budget struct {
	Source  int // messages per second, and burst size, per address (IPv6: per /64); 0: DefaultSourceBudget
	Unknown int // messages per second from all unknown addresses together; 0: DefaultUnknownBudget
}

func (b Budget) validate() error {
	if b.Source < 0 || b.Unknown < 0 {
		return fmt.Errorf("sip: Budget is %d and %d, must not be negative", b.Source, b.Unknown)
	}
	return nil
}

// Dimensions of the table of rate limiters, one per source address. The table takes 256 KiB. When it is full, the
// address that has been idle longest is evicted, which resets its rate limit. An attacker gains little by forcing
// evictions, because the limit Budget.Unknown still applies.
const (
	bucketWays = 4
	bucketSets = 4096
)

// bucket is the rate limiter of one source (the generic cell rate algorithm). It stores the time at which the source's
// budget will be full again. The budget is used up when that time is one second in the future.
type bucket struct {
	source uint64 // keyed hash of the address
	full   int64  // when the budget is full again, in ns since the table was created
}

// take reports whether the rate limit allows the given number of messages (cost) now, and if so counts them. The rate
// is in messages per second.
func (b *bucket) take(now int64, rate, cost int) bool {
	full := max(b.full, now) + int64(cost)*int64(time.Second)/int64(rate)
	if full > now+int64(time.Second) {
		return false
	}
	b.full = full
	return true
}

// budgets holds an endpoint's rate limiters for unknown sources.
type budgets struct {
	rate  Budget
	seed  maphash.Seed
	start time.Time

	mu      sync.Mutex // guards the fields below
	unknown bucket     // shared by all datagrams from unknown sources
	streams bucket     // shared by all connections from unknown sources
	sources [bucketSets][bucketWays]bucket
}

func newBudgets(b Budget) *budgets {
	b.Source = cmp.Or(b.Source, DefaultSourceBudget)
	b.Unknown = cmp.Or(b.Unknown, DefaultUnknownBudget)
	return &budgets{rate: b, seed: maphash.MakeSeed(), start: time.Now()}
}

// source returns the bucket of a source. For a new source it evicts the bucket that has been idle longest.
func (b *budgets) source(hash uint64) *bucket {
	set := &b.sources[hash%bucketSets]
	oldest := &set[0]
	for i := range set {
		if set[i].source == hash {
			return &set[i]
		}
		if set[i].full < oldest.full {
			oldest = &set[i]
		}
	}
	*oldest = bucket{source: hash}
	return oldest
}

// afford deducts a number of messages (cost) from an unknown source's budget, and reports whether enough budget was left.
func (e *Endpoint) afford(src Peer, cost int) bool {
	dropped := e.charge(src, cost)
	if dropped != nil {
		dropped.Add(1)
	}
	return dropped == nil
}

// affordMessage is like afford for one message. Beyond the budget, a live call has an allowance of perClaim ACKs and BYEs per
// second. Their source may be unknown, because a carrier's Contact may differ from the addresses that we dial.
func (e *Endpoint) affordMessage(src Peer, raw []byte) bool {
	dropped := e.charge(src, 1)
	if dropped == nil {
		return true
	}
	if claim, live := e.hangUpClaim(raw); live && e.budgets.allow(claim) {
		return true
	}
	dropped.Add(1)
	return false
}

// allow deducts one message from the allowance of a live call, and reports whether any was left.
func (b *budgets) allow(c Claim) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.source(uint64(c)).take(int64(time.Since(b.start)), perClaim, 1)
}

// charge deducts cost from an unknown source's budget. It returns nil, or the counter of drops for the limit that is used
// up. Connections have separate budgets, so that forged datagrams cannot use them up.
func (e *Endpoint) charge(src Peer, cost int) (dropped *atomic.Uint64) {
	b := e.budgets
	hash, shared := maphash.Comparable(b.seed, Network(src.Addr.Addr())), &b.unknown
	if src.Transport != UDP {
		hash, shared = ^hash, &b.streams
	}
	now := int64(time.Since(b.start))
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case !b.source(hash).take(now, b.rate.Source, cost):
		return &e.stats.DroppedSource
	case !shared.take(now, b.rate.Unknown, cost):
		return &e.stats.DroppedUnknown
	}
	return nil
}

// Network returns the address by which a source is counted: the IPv4 address, or the /64 prefix for IPv6, because one
// IPv6 host controls a whole /64.
func Network(src netip.Addr) netip.Addr {
	if src.Is4() || src.Is4In6() {
		return src.Unmap()
	}
	prefix, err := src.Prefix(64)
	if err != nil {
		return src
	}
	return prefix.Addr()
}

const (
	// exemptSlots is the size of the table of sources that are exempt from rate limits. Two sources that hash to the
	// same slot evict each other.
	exemptSlots = 8192
	// exemptFor is how long the source of an answered call stays exempt from rate limits. It covers the longest call.
	exemptFor = 4 * time.Hour
)

// exemptSources holds the source addresses of answered calls. They are exempt from rate limits, because a paying caller
// must be able to hang up during a flood. Each slot holds the upper half of an address's hash and the time, in seconds,
// at which the exemption expires.
type exemptSources [exemptSlots]atomic.Uint64

func (e *Endpoint) exemptSource(src netip.Addr) {
	hash := maphash.Comparable(e.budgets.seed, src)
	until := uint64(time.Since(e.budgets.start)+exemptFor) / uint64(time.Second)
	e.exemptSources[hash%exemptSlots].Store(hash>>32<<32 | until)
}

// known reports whether a source is exempt from budgets.
func (e *Endpoint) known(src netip.Addr) bool {
	if e.cfg.Known == nil || e.cfg.Known(src) {
		return true
	}
	hash := maphash.Comparable(e.budgets.seed, src)
	slot := e.exemptSources[hash%exemptSlots].Load()
	return slot>>32 == hash>>32 && slot<<32>>32 > uint64(time.Since(e.budgets.start)/time.Second)
}
