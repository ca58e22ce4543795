package listener

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"tandem/fsm/members"
	"tandem/media"
	"tandem/node/call"
	"tandem/node/failover/address"
	"tandem/node/host/topology"
	"tandem/sip"
)

const (
	// listenerGrace is the minimum time for which the sockets of an address stay open after a hand-over, because the
	// new owner may not have opened its sockets yet.
	listenerGrace = time.Second
	// listenerPoll is how often a listener checks after a hand-over whether its sockets are still needed.
	listenerPoll = 100 * time.Millisecond
)

// Config holds the settings and dependencies that all listeners of a node share.
type Config struct {
	Network  Network
	Port     uint16          // SIP port
	Ports    func() []uint16 // returns the additional UDP ports for SIP; may be nil
	Reserved []uint16        // UDP ports that the node needs for other purposes, and that are never opened for SIP
	TCP      bool            // SIP is accepted over TCP too
	Media    media.Config    // each listener fills in the addresses and sockets
	H323     H323Config
	Calls    *call.Control
	Movers   func(kind string) (address.Mover, error)
	// Endpoint creates the SIP endpoint of a listener. The configuration passed to it already contains the listener's
	// sockets.
	Endpoint func(*Listener, sip.Config) (*sip.Endpoint, error)
	// Failed is called when an address cannot be opened or moved to this host. It must not block.
	Failed func(netip.Addr, error)
	// Arrived reports whether another node owns an address and has verified that the traffic reaches it.
	Arrived   func(context.Context, netip.Addr) bool
	Leased    func() bool // reports whether the node holds its lease
	Serving   func() bool // reports whether the node has joined the cluster and holds its lease
	MayReject func() bool // reports false if the process has had no lease since a recent suspension
	ResetTCP  func() bool // reports whether to close connections with RST instead of FIN
	Logger    *slog.Logger
}

// Set holds the listeners that are open or closing. A single goroutine sets Config and then calls Open and Leave. Any
// goroutine may look listeners up.
type Set struct {
	Config
	backlog *backlog

	mu      sync.Mutex // guards the fields below
	open    map[netip.Addr]*Listener
	leaving map[*Listener]struct{}
}

// NewSet returns an empty set.
func NewSet() *Set {
	b := &backlog{wake: make(chan struct{}, 1), waiting: map[netip.Addr][]Waiting{}}
	return &Set{backlog: b, open: map[netip.Addr]*Listener{}, leaving: map[*Listener]struct{}{}}
}

// Opening describes a service address that is to be opened.
type Opening struct {
	Address members.Address
	Group   topology.Group
	Handed  bool // see Listener.Handed
}

// Open serves SIP on service addresses until Leave is called or ctx is done. It opens all addresses, and then runs the
// callback adopt for each, which takes over the address's existing calls. Only then does it read the sockets, so that
// incoming messages can be matched to those calls. An address that cannot be opened does not affect the others.
func (s *Set) Open(ctx context.Context, all []Opening, adopt func(*Listener)) (errs error) {
	var opened []*Listener
	for _, o := range all {
		l := New(&s.Config, o.Address)
		l.Group, l.backlog = o.Group, s.backlog
		l.Handed, l.former = o.Handed, s.former(l.IP)
		for _, old := range l.former {
			old.stay()
			old.end() // the address has come back within the grace period
		}
		if err := l.open(s.sharedRelay(o.Group)); err != nil {
			if l.inherit(); l.Reached() && l.mover != nil { // no other listener would remove the address
				l.release(ctx, false)
			}
			s.Failed(l.IP, err)
			errs = errors.Join(errs, fmt.Errorf("%s: %w", l.IP, err))
			continue
		}
		s.mu.Lock()
		s.open[l.IP] = l
		s.mu.Unlock()
		l.start(ctx)
		l.syncPorts()
		opened = append(opened, l)
	}
	for _, l := range opened {
		adopt(l)
	}
	for _, l := range opened {
		close(l.adopted)
	}
	return errs
}

// sharedRelay returns the open media relay of another address in a group, or nil.
func (s *Set) sharedRelay(g topology.Group) *media.Relay {
	for _, a := range g[1:] {
		if l := s.Get(a.IP); l != nil {
			return l.relay
		}
	}
	return nil
}

// Leave stops serving an address. If the address was handed over, the listener keeps relaying media for a grace period,
// and the address stays on this host until the new owner has it.
func (s *Set) Leave(l *Listener, handed bool) {
	s.mu.Lock()
	delete(s.open, l.IP)
	s.leaving[l] = struct{}{}
	s.mu.Unlock()
	s.Calls.Remove(l.Calls)
	l.leave(handed, func() { s.forget(l) })
	s.Logger.Info("service address released", "ip", l.IP, "handed over", handed)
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

// Find is like Get, but takes the address as a string, as the replicated state stores it.
func (s *Set) Find(text string) *Listener {
	ip, _ := netip.ParseAddr(text) // an invalid address matches no listener
	return s.Get(ip)
}

// Moving reports whether this node has stopped handling messages for a service address. That is the case in the last
// stage of a hand-over, and when the node has no listener for the address.
func (s *Set) Moving(ip netip.Addr) bool {
	l := s.Get(ip)
	return l == nil || l.Intake() == TakesNothing
}

// Retains reports whether the traffic of an address that this node has handed over may still reach this host.
func (s *Set) Retains(ip netip.Addr) bool {
	return slices.ContainsFunc(s.former(ip), (*Listener).Reached)
}

// All returns the open listeners, sorted by address.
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

// former returns the listeners of an address that are still closing.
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

// Count returns the number of open listeners and the number of listeners that are still closing.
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
