package media

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"
)

// quarantine is how long a freed port stays unused, so that late packets of an old call cannot reach a new one.
const quarantine = 2 * time.Second

// headroomShare sets the part of the port range (one tenth) that is kept for established calls. If another node fails
// and its IP address cannot move, this relay takes over its calls and needs free ports for them immediately.
const headroomShare = 10

// PortRange is an inclusive range of UDP ports. RTP uses the even ports, and RTCP uses the next odd port (RFC 3550
// section 11). The zero value means 20000-39999.
type PortRange struct{ First, Last uint16 }

// ParsePortRange parses a range such as "20000-39999".
func ParsePortRange(s string) (PortRange, error) {
	low, high, found := strings.Cut(s, "-")
	first, err1 := strconv.ParseUint(low, 10, 16)
	last, err2 := strconv.ParseUint(high, 10, 16)
	if !found || err1 != nil || err2 != nil {
		return PortRange{}, fmt.Errorf("port range %q: want two ports as in 20000-39999", s)
	}
	r := PortRange{First: uint16(first), Last: uint16(last)}
	return r, r.validate()
}

// String formats the range, for example as "20000-39999".
func (r PortRange) String() string { return fmt.Sprintf("%d-%d", r.First, r.Last) }

// pairs returns how many port pairs the range holds.
func (r PortRange) pairs() int { return (int(r.Last) + 1 - int(r.base())) / 2 }

// base returns the first even port.
func (r PortRange) base() uint32 { return (uint32(r.First) + 1) &^ 1 }

func (r PortRange) validate() error {
	if r.First < minPort {
		return fmt.Errorf("port range %s: ports below %d are not for media", r, minPort)
	}
	if r.Last < r.First || r.pairs() < 2 {
		return fmt.Errorf("port range %s: a call needs two even ports and those above them", r)
	}
	return nil
}

// The states of a port pair that is not free: in use or in quarantine.
const (
	pairHeld    = -1
	pairResting = -2
)

// ports allocates pairs of RTP and RTCP ports. A pair is free, in use, or in quarantine for a while after use. The
// allocator is not safe for concurrent use.
type ports struct {
	base        uint32
	free        []uint16      // numbers of the free pairs, unordered
	place       []int32       // for each pair: its index in free, or pairHeld or pairResting
	quarantined []quarantined // pairs in quarantine, oldest first
	held        int
	rand        func(n int) int
}

type quarantined struct {
	pair  uint16
	until time.Duration
}

func newPorts(r PortRange, random func(int) int) *ports {
	if random == nil {
		random = rand.IntN
	}
	p := &ports{base: r.base(), rand: random}
	p.free = make([]uint16, r.pairs())
	p.place = make([]int32, r.pairs())
	for i := range p.free {
		p.free[i], p.place[i] = uint16(i), int32(i)
	}
	return p
}

// headroom returns the number of port pairs that new calls must leave free.
func (p *ports) headroom() int { return len(p.place) / headroomShare }

// take allocates a free port pair and returns its RTP port. The argument leave is the number of pairs that must stay
// free; take returns ErrNoPorts otherwise. The pair is chosen at random, because an attacker who can predict the port
// could inject packets before the relay has learned the real source.
func (p *ports) take(now time.Duration, leave int) (uint16, error) {
	p.expire(now)
	if len(p.free) <= leave {
		return 0, ErrNoPorts
	}
	pair := p.free[p.rand(len(p.free))]
	p.hold(pair)
	return uint16(p.base + 2*uint32(pair)), nil
}

// takeFree allocates the pairs of two RTP ports in the range, if both are free.
func (p *ports) takeFree(ports [2]uint16) bool {
	a, b := p.pairOf(ports[A]), p.pairOf(ports[B])
	if p.place[a] < 0 || p.place[b] < 0 {
		return false
	}
	p.hold(a)
	p.hold(b)
	return true
}

// pairOf returns the number of the pair that an RTP port in the range belongs to.
func (p *ports) pairOf(port uint16) uint16 { return uint16((uint32(port) - p.base) / 2) }

// takeExactly allocates a specific RTP/RTCP port pair when a call's media session is reopened. A recently released pair
// is normally not reused for a while, but that rule does not apply here, because the same call used it last.
func (p *ports) takeExactly(port uint16) error {
	offset := int64(port) - int64(p.base)
	if offset < 0 || offset%2 != 0 || offset/2 >= int64(len(p.place)) {
		return fmt.Errorf("port %d: %w", port, ErrPortTaken)
	}
	pair := uint16(offset / 2)
	switch p.place[pair] {
	case pairHeld:
		return fmt.Errorf("port %d: %w", port, ErrPortTaken)
	case pairResting:
		for i := range p.quarantined {
			if p.quarantined[i].pair == pair {
				p.quarantined = append(p.quarantined[:i], p.quarantined[i+1:]...)
				break
			}
		}
		p.place[pair] = pairHeld
		p.held++
	default:
		p.hold(pair)
	}
	return nil
}

// release frees a port pair, which stays in quarantine before it can be reused.
func (p *ports) release(port uint16, now time.Duration) {
	pair := p.pairOf(port)
	if p.place[pair] != pairHeld {
		panic(fmt.Sprintf("media: invariant: port %d released but not held", port))
	}
	p.held--
	p.place[pair] = pairResting
	p.quarantined = append(p.quarantined, quarantined{pair: pair, until: now + quarantine})
}

// putBack frees a port pair without quarantine. It is for pairs that were never announced in an SDP.
func (p *ports) putBack(port uint16) {
	pair := p.pairOf(port)
	if p.place[pair] != pairHeld {
		panic(fmt.Sprintf("media: invariant: port %d put back but not held", port))
	}
	p.held--
	p.place[pair] = int32(len(p.free))
	p.free = append(p.free, pair)
}

// expire frees the port pairs whose quarantine has ended.
func (p *ports) expire(now time.Duration) {
	n := 0
	for n < len(p.quarantined) && p.quarantined[n].until <= now {
		pair := p.quarantined[n].pair
		p.place[pair] = int32(len(p.free))
		p.free = append(p.free, pair)
		n++
	}
	p.quarantined = p.quarantined[n:]
}

// hold marks a free port pair as in use.
func (p *ports) hold(pair uint16) {
	at, last := p.place[pair], p.free[len(p.free)-1]
	p.free[at], p.place[last] = last, at
	p.free = p.free[:len(p.free)-1]
	p.place[pair] = pairHeld
	p.held++
}
