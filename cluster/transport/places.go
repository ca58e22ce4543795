package transport

import (
	"net/netip"
	"sync"
	"time"
)

const (
	// maxUnknown bounds the handshakes from addresses of non-members, and maxPerUnknown those of
	// one such address. Beyond it a connection is closed at once, since a queue would delay the
	// members.
	maxUnknown    = 64
	maxPerUnknown = 4
	// maxOfMember is the same for the address of a member. Nobody else can take these.
	maxOfMember = 32
	// membersEvery is how often the addresses of the members are asked for.
	membersEvery = time.Second
)

// places shares out the handshakes that run at the same time.
type places struct {
	members func() []netip.Addr

	mu       sync.Mutex // guards what follows
	asked    time.Time
	known    map[netip.Addr]bool
	taken    map[netip.Addr]int
	unknowns int
}

// take gives a place to a caller, or none. A place is given back by calling free.
func (p *places) take(from netip.Addr, now time.Time) (free func(), ok bool) {
	from = from.Unmap()
	p.mu.Lock()
	defer p.mu.Unlock()
	if now.Sub(p.asked) >= membersEvery {
		p.asked, p.known = now, map[netip.Addr]bool{}
		for _, a := range p.members() {
			p.known[a.Unmap()] = true
		}
	}
	member := p.known[from]
	switch {
	case member && p.taken[from] >= maxOfMember:
		return nil, false
	case !member && (p.unknowns >= maxUnknown || p.taken[from] >= maxPerUnknown):
		return nil, false
	}
	p.taken[from]++
	if !member {
		p.unknowns++
	}
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.taken[from]--; p.taken[from] == 0 {
			delete(p.taken, from)
		}
		if !member {
			p.unknowns--
		}
	}, true
}
