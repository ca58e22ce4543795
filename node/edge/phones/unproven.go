package phones

import (
	"hash/maphash"
	"net/netip"
	"time"

	"tandem/sip"
)

// An unproven source is an address that has shown no right password within provenFor, on any
// node, and at which no phone is registered. It is either new here or looking for users.
// Anybody can send datagrams in its name, so that two things must not happen: that they make
// us send more to it than they are, and that its own are not heard because of them.
const (
	// askedEvery is the pause between two answers to an unproven source. A retransmission, which
	// phones send and scanners do not, is always answered.
	askedEvery = 3 * time.Second
	// maxAdvance is what an unproven source may get beyond what it has sent, once, in bytes: a
	// short REGISTER is smaller than its challenge.
	maxAdvance = 512
	// maxCredit bounds what an unproven source has sent in vain and still counts, in bytes.
	maxCredit = 8 << 10
	// maxMissed bounds the requests that are known when they come again, in each of two
	// generations: at the most that unproven sources may send, they last for two seconds.
	maxMissed = 8192

	provenFor = 24 * time.Hour
	// provenAgain is how often the other nodes hear of a right password from an address.
	provenAgain = time.Hour
)

// maySend says whether an unproven source gets an answer of so many bytes, and whether it has
// sent the request before.
func (b *bans) maySend(req *sip.Request, size int, now time.Time) (may, again bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if again = b.missedBefore(req); req.Source.Transport.Stream() {
		return true, again // nobody can open a connection in another one's name
	}
	s := b.of(req.Source.Addr.Addr())
	s.credit = min(s.credit+req.Size, maxCredit)
	if s.credit+maxAdvance < size || !again && now.Before(s.next) {
		return false, again
	}
	if !again {
		s.next = now.Add(askedEvery)
	}
	s.credit -= size
	return true, again
}

// missedBefore remembers a request, and says whether it was there. b.mu is held.
func (b *bans) missedBefore(req *sip.Request) bool {
	var h maphash.Hash
	h.SetSeed(b.seed)
	for _, s := range []string{req.CallID, req.Branch, req.FromTag, req.Source.Addr.String()} {
		h.WriteString(s)
		h.WriteByte(0)
	}
	sum := h.Sum64()
	for _, known := range b.missed {
		if _, ok := known[sum]; ok {
			return true
		}
	}
	if len(b.missed[0]) >= maxMissed {
		b.missed[0], b.missed[1] = map[uint64]struct{}{}, b.missed[0]
	}
	b.missed[0][sum] = struct{}{}
	return false
}

// Answers says whether a request from a source that has no call here gets an answer of so many
// bytes.
func (s *Service) Answers(req *sip.Request, size int) bool {
	if !s.Unproven(req.Source.Addr.Addr()) {
		return true
	}
	may, _ := s.bans.maySend(req, size, time.Now())
	return may
}

// Proven takes from another node that a source has shown a right password.
func (s *Service) Proven(source netip.Addr) {
	b := &s.bans
	b.mu.Lock()
	defer b.mu.Unlock()
	k := b.of(source)
	k.proven = time.Now()
	k.spread = k.proven
}

// resident reports whether a source counts as proven, whatever it has shown here.
func (s *Service) resident(source netip.Addr) bool {
	return s.watch.registeredAt(source) || s.cfg.Known != nil && s.cfg.Known(source)
}

// Unproven reports whether a source has shown no password here, and is neither known
// nor that of a registered phone.
func (s *Service) Unproven(source netip.Addr) bool {
	return !s.resident(source) && !s.bans.proven(source, time.Now())
}

func (b *bans) proven(a netip.Addr, now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.known(a)
	return s != nil && now.Sub(s.proven) < provenFor
}

const (
	// proofWait is how long an unproven source that calls may take to show its password, before
	// its call is one from an unknown source.
	proofWait = 5 * time.Second
	// maxUnproven bounds the addresses whose calls wait for that.
	maxUnproven = 4096
)

// UnprovenCalls are calls of an unproven source that has shown no password.
type UnprovenCalls struct {
	Source         netip.AddrPort
	Caller, Callee string // of the first one
	Count          int
}

type unprovenCalls struct {
	UnprovenCalls
	since time.Time
}

// noteUnproven notes a call of an unproven source that was not allowed.
func (b *bans) noteUnproven(req *sip.Request, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	a := sip.Network(req.Source.Addr.Addr())
	k := b.calls[a]
	if k == nil {
		if len(b.calls) >= maxUnproven {
			return
		}
		k = &unprovenCalls{UnprovenCalls: UnprovenCalls{Source: req.Source.Addr, Caller: userOf(req.From), Callee: userOf("<" + req.URI + ">")}, since: now}
		b.calls[a] = k
	}
	k.Count++
}

func userOf(address string) string {
	a, err := sip.ParseAddress(address)
	if err != nil {
		return ""
	}
	return a.URI.User
}

// overdue takes the calls whose time to be proven is over.
func (b *bans) overdue(now time.Time) (over []UnprovenCalls) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for a, k := range b.calls {
		if now.Sub(k.since) >= proofWait {
			over = append(over, k.UnprovenCalls)
			delete(b.calls, a)
		}
	}
	return over
}

// registeredAt reports whether a phone is registered from an address, on whichever node.
func (w *watch) registeredAt(a netip.Addr) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.homes[sip.Network(a)] > 0
}

// house takes the addresses that a phone is registered from. w.mu is held.
func (w *watch) house(number string, at []netip.AddrPort) {
	for _, a := range w.housed[number] {
		count(w.homes, sip.Network(a.Addr()), -1)
		count(w.ports, a, -1)
	}
	if len(at) == 0 {
		delete(w.housed, number)
		return
	}
	w.housed[number] = at
	for _, a := range at {
		count(w.homes, sip.Network(a.Addr()), 1)
		count(w.ports, a, 1)
	}
}

func count[K comparable](counts map[K]int, k K, n int) {
	if counts[k] += n; counts[k] == 0 {
		delete(counts, k)
	}
}

// RegisteredFrom reports whether a phone has registered from this very address and port.
func (s *Service) RegisteredFrom(source netip.AddrPort) bool {
	s.watch.mu.Lock()
	defer s.watch.mu.Unlock()
	return s.watch.ports[netip.AddrPortFrom(source.Addr().Unmap(), source.Port())] > 0
}
