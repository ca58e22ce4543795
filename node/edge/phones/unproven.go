package phones

import (
	"hash/maphash"
	"net/netip"
	"time"

	"tandem/sip"
)

// An unproven source is an address that has not sent a correct password to any node within provenFor, and at which no
// phone is registered. It is either a new device or a scanner that looks for user names. Anybody can forge datagrams
// from such an address. Our responses to forged requests must therefore not be larger than the requests, and forged
// requests must not crowd out genuine requests from the address.
const (
	// askedEvery is the minimum interval between two responses to a source address that has not authenticated (see
	// [Service.Unproven]). The limit does not apply to retransmitted requests, because real phones retransmit and SIP
	// scanners do not.
	askedEvery = 3 * time.Second
	// maxAdvance is how many more bytes we may send to an unauthenticated source, in total, than it has sent to us. The
	// allowance is needed because a short REGISTER is smaller than its challenge.
	maxAdvance = 512
	// maxCredit is the most credit, in bytes, that an unauthenticated source can build up. A source earns credit with
	// the requests that it sends, and our responses to it use the credit up.
	maxCredit = 8 << 10
	// Recent requests from unauthenticated sources are remembered in two sets, so that retransmissions can be detected.
	// maxMissed is the capacity of each set. At the highest allowed request rate, the sets cover two seconds.
	maxMissed = 8192

	provenFor = 24 * time.Hour
	// provenAgain is the interval at which this node reminds the other nodes that a phone has authenticated from an IP
	// address.
	provenAgain = time.Hour
)

// maySend reports whether a response of the given size may be sent to a source that has not authenticated. Its second
// result reports whether the request is a retransmission.
func (b *bans) maySend(req *sip.Request, size int, now time.Time) (may, again bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	again = b.missedBefore(req)
	if req.Source.Transport.Stream() {
		return true, again // the source address of a connection cannot be forged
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

// missedBefore records a SIP request and reports whether the same request was recorded earlier, which means that it is
// a retransmission. The caller must hold b.mu.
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

// Answers reports whether we may send a response of the given size, in bytes, to a request from outside any call.
// Responses to unauthenticated sources are rate-limited.
func (s *Service) Answers(req *sip.Request, size int) bool {
	if !s.Unproven(req.Source.Addr.Addr()) {
		return true
	}
	may, _ := s.bans.maySend(req, size, time.Now())
	return may
}

// resident reports whether a source is treated as authenticated without a password, because a phone is registered there
// or because the source is a gateway or in a trusted network.
func (s *Service) resident(source netip.Addr) bool {
	return s.watch.registeredAt(source) || s.cfg.Known != nil && s.cfg.Known(source)
}

// Unproven reports whether a source has yet to authenticate: it has not sent a correct password within provenFor, is
// neither a gateway nor in a trusted network, and has no registered phone.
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
	// proofWait is how long an unproven source has to authenticate after it places a call. After that, the call is
	// reported as coming from an unknown source.
	proofWait = 5 * time.Second
	// maxUnproven limits how many source addresses are tracked that have placed a call but not yet authenticated.
	maxUnproven = 4096
)

// UnprovenCalls summarizes the calls from one source address that got a digest challenge but did not authenticate.
type UnprovenCalls struct {
	Source         netip.AddrPort
	Caller, Callee string // numbers of the first call
	Count          int
}

type unprovenCalls struct {
	UnprovenCalls
	since time.Time
}

// noteUnproven records a call that was not admitted because its source has not authenticated yet.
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

// overdue removes and returns the records of challenged calls whose senders have not authenticated in time (proofWait).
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

// registeredAt reports whether a phone is registered from an address on any node.
func (w *watch) registeredAt(a netip.Addr) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.homes[sip.Network(a)] > 0
}

// house replaces the recorded addresses that a phone is registered from. The caller must hold w.mu.
func (w *watch) house(number string, at []home) {
	for _, a := range w.housed[number] {
		w.count(a, -1)
		w.listGateway(a, number, false)
	}
	if len(at) == 0 {
		delete(w.housed, number)
		return
	}
	w.housed[number] = at
	for _, a := range at {
		w.count(a, 1)
		w.listGateway(a, number, true)
	}
}

func (w *watch) count(a home, n int) {
	count(w.homes, sip.Network(a.from.Addr()), n)
	count(w.ports, a.from, n)
	count(w.users, home{from: a.from, user: a.user}, n)
}

func count[K comparable](counts map[K]int, k K, n int) {
	if counts[k] += n; counts[k] == 0 {
		delete(counts, k)
	}
}

// RegisteredFrom reports whether a phone is registered from exactly this address and port.
func (s *Service) RegisteredFrom(source netip.AddrPort) bool {
	s.watch.mu.Lock()
	defer s.watch.mu.Unlock()
	return s.watch.ports[netip.AddrPortFrom(source.Addr().Unmap(), source.Port())] > 0
}
