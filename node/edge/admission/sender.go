package admission

import (
	"net/netip"
	"sync"
	"time"

	"tandem/sip"
)

// maxSenders is the maximum number of SIP senders whose request rates are tracked. Above this number, the senders that
// have been idle the longest are forgotten, which resets their rate limits.
const maxSenders = 50_000

// Sender identifies the subject of a rate limit: either an IP address, or the name of a phone or gateway that has
// authenticated with its password.
type Sender struct {
	Addr netip.Addr
	Name string
}

// SenderAt identifies the sender of a packet before it is authenticated. All addresses of a mapping gateway are one
// sender, and so are the addresses of an IPv6 network.
func (g *Control) SenderAt(src netip.Addr) Sender {
	if b, _ := g.known.Lookup(src.Unmap()); b != nil {
		return Sender{Name: b.id}
	}
	return Sender{Addr: sip.Network(src)}
}

// senders holds the token buckets of the senders that have no mapping gateway of their own.
type senders struct {
	mu       sync.Mutex // guards the maps
	now, old map[Sender]*bucket
}

// Within takes a token from the bucket of a sender that is limited to perSecond requests per second. It returns false
// if no token is left.
func (g *Control) Within(now time.Time, from Sender, perSecond uint32) bool {
	from.Addr = from.Addr.Unmap()
	return g.senders.of(now, from, perSecond).take(now)
}

// WithinLimit is like [Control.Within] for a known peer. It records each rejection in [Control.Limits].
func (g *Control) WithinLimit(limit sip.Limit, peer string, from Sender, perSecond uint32) bool {
	ok := g.Within(time.Now(), from, perSecond)
	if !ok {
		g.Limits.Note(limit, peer)
	}
	return ok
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
