package admission

import (
	"net/netip"
	"sync"
	"time"
)

// maxSenders bounds the senders that are remembered; beyond it those that were quiet the
// longest are forgotten, and begin with a full bucket.
const maxSenders = 50_000

// Sender is whom a rate is held against: an address, or by name a phone or gateway that
// has shown its password.
type Sender struct {
	Addr netip.Addr
	Name string
}

// senders are the buckets of all that have no ingress of their own.
type senders struct {
	mu       sync.Mutex // guards the maps
	now, old map[Sender]*bucket
}

// Within takes a token of a sender who has so many a second, and says no when there is
// none left.
func (g *Control) Within(now time.Time, from Sender, perSecond uint32) bool {
	from.Addr = from.Addr.Unmap()
	return g.senders.of(now, from, perSecond).take(now)
}

func (s *senders) of(now time.Time, from Sender, rate uint32) *bucket {
	s.mu.Lock()
	defer s.mu.Unlock()
	if b := s.now[from]; b != nil && b.rate == rate {
		return b
	}
	b := s.old[from]
	if b == nil || b.rate != rate {
		b = newBucket(from.Name, rate, now)
	}
	if s.now == nil || len(s.now) >= maxSenders/2 {
		s.old, s.now = s.now, map[Sender]*bucket{}
	}
	s.now[from] = b
	return b
}
