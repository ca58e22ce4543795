package transport

import (
	"net/netip"
	"sync"
	"time"
)

const (
	// maxUnknown limits the total number of concurrent handshakes from addresses that belong to no member.
	// maxPerUnknown is the limit for each such address. Excess connections are closed at once, because queueing them
	// would delay the members.
	maxUnknown    = 64
	maxPerUnknown = 4
	// maxOfMember limits the concurrent handshakes from each member's address. Other addresses cannot use these slots.
	maxOfMember = 32
	// membersEvery is how often the list of member addresses is refreshed.
	membersEvery = time.Second
)

// places limits the number of concurrent TLS handshakes, by source address.
type places struct {
	members func() []netip.Addr

	mu       sync.Mutex // guards the fields below
	asked    time.Time
	known    map[netip.Addr]bool
	taken    map[netip.Addr]int
	unknowns int
}

// take reserves a handshake slot for a source address, if one is available. Calling free releases the slot.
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
