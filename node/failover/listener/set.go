package listener

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"tandem/fsm"
	"tandem/media"
	"tandem/node/call"
	"tandem/node/failover/address"
	"tandem/sip"
)

const (
	// listenerGrace is how long the sockets of an address that was handed over stay open at least:
	// its new owner may not have opened its own yet.
	listenerGrace = time.Second
	// listenerPoll is how often it is looked whether they are still needed.
	listenerPoll = 100 * time.Millisecond
)

// Config is what all listeners of a node share.
type Config struct {
	Network Network
	Port    uint16       // for SIP
	TCP     bool         // SIP is accepted over TCP too
	Media   media.Config // without addresses and sockets, which each listener fills in
	Calls   *call.Control
	Movers  func(kind string) (address.Mover, error)
	// Endpoint makes the SIP endpoint of a listener from a configuration that has its sockets.
	Endpoint func(*Listener, sip.Config) (*sip.Endpoint, error)
	Leased   func() bool // an address is taken only under the node's lease
	ResetTCP func() bool // connections are closed by RST instead of FIN
	Logger   *slog.Logger
}

// Set holds the listeners that are open or being left. One goroutine opens and leaves
// them, after it has set Config; any may look them up.
type Set struct {
	Config

	mu      sync.Mutex // guards what follows
	open    map[netip.Addr]*Listener
	leaving map[*Listener]struct{}
}

// NewSet returns an empty set.
func NewSet() *Set {
	return &Set{open: map[netip.Addr]*Listener{}, leaving: map[*Listener]struct{}{}}
}

// Open serves an address until it is left or ctx ends. Its sockets are not read before
// adopt has returned, so that messages find their calls.
func (s *Set) Open(ctx context.Context, a fsm.Address, handed bool, adopt func(*Listener)) error {
	l := New(&s.Config, a)
	l.Handed, l.former = handed, s.former(l.IP)
	for _, old := range l.former {
		old.end() // the address has come back within the grace period
	}
	if err := l.open(); err != nil {
		return err
	}
	s.mu.Lock()
	s.open[l.IP] = l
	s.mu.Unlock()
	l.start(ctx)
	adopt(l)
	close(l.adopted)
	return nil
}

// Leave stops serving an address. One that was handed over goes on relaying for a grace
// period, and stays on this host until the new owner has it.
func (s *Set) Leave(l *Listener, handed bool) {
	s.mu.Lock()
	delete(s.open, l.IP)
	s.leaving[l] = struct{}{}
	s.mu.Unlock()
	s.Calls.Remove(l.Calls)
	l.leave(handed, func() { s.forget(l) })
	s.Logger.Info("service address left", "ip", l.IP, "handed over", handed)
}

// LeaveAll stops serving all addresses and waits until their listeners have ended.
func (s *Set) LeaveAll() {
	for _, l := range s.All() {
		s.Leave(l, false)
	}
	s.mu.Lock()
	left := slices.Collect(maps.Keys(s.leaving))
	s.mu.Unlock()
	for _, l := range left {
		l.end()
	}
}

// Find is Get for an address as the replicated state writes it.
func (s *Set) Find(text string) *Listener {
	ip, _ := netip.ParseAddr(text) // an invalid one finds nothing
	return s.Get(ip)
}

// Moving reports whether an address is on its way to another node, or there already.
func (s *Set) Moving(ip netip.Addr) bool {
	l := s.Get(ip)
	return l == nil || l.Intake() == TakesNothing
}

// All returns the listeners that are open, by address.
func (s *Set) All() []*Listener {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.SortedFunc(maps.Values(s.open), func(a, b *Listener) int { return a.IP.Compare(b.IP) })
}

// Get returns the open listener of an address, or nil.
func (s *Set) Get(ip netip.Addr) *Listener {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.open[ip]
}

func (s *Set) forget(l *Listener) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.leaving, l)
}

// former returns the listeners of an address that are being left.
func (s *Set) former(ip netip.Addr) (all []*Listener) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for l := range s.leaving {
		if l.IP == ip {
			all = append(all, l)
		}
	}
	return all
}

// Count returns how many listeners there are, and how many are being left.
func (s *Set) Count() (open, leaving int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.open), len(s.leaving)
}

// SIPStats returns the counters of all endpoints.
func (s *Set) SIPStats() (all []*sip.Stats) {
	for _, l := range s.All() {
		all = append(all, l.Endpoint.Stats())
	}
	return all
}

// MediaTotals returns the counters of all relays.
func (s *Set) MediaTotals() (all []media.Totals) {
	for _, l := range s.All() {
		all = append(all, l.relay.Totals())
	}
	return all
}
