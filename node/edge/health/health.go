// Package health tracks which gateways are reachable from this node and resolves the gateways that are configured by
// host name.
//
// A [Checker] sends OPTIONS requests to the addresses of all routing gateways. A [Resolver] caches the addresses of
// their host names (RFC 3263). Both answer call control immediately from memory and never make a call wait. Their
// results apply only to this node: the node tells the state machine which gateways it cannot reach, and its calls are
// routed without those gateways.
//
//	names := health.NewResolver(health.ResolverConfig{Lookup: lookup})
//	check, err := health.New(health.Config{Probe: probe, Resolve: names.Resolve})
//	names.Configure(hosts) // whenever the gateways change
//	check.Configure(targets, period, misses)
//	go names.Run(ctx)
//	go check.Run(ctx)
//	check.Down("telco") // all its addresses are down
package health

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tandem/cluster/pace"
)

const (
	// defaultPeriod is the default interval between checks of an address. defaultMisses is the default number of
	// consecutive failed checks after which the address counts as down.
	defaultPeriod = 30 * time.Second
	defaultMisses = 3
	// minPeriod is the shortest interval between checks, so that they do not burden a gateway.
	minPeriod = 10 * time.Second
	// wakeEvery is how often Run looks for checks that are due.
	wakeEvery = time.Second
	// maxAddresses is the maximum number of checked addresses. Further addresses are assumed to be up.
	maxAddresses = 20_000
)

// Peer is an address to check and the transport that reaches it.
type Peer struct {
	Addr netip.AddrPort
	Via  string // "udp", "tcp" or "tls"
}

// Target is a gateway to be checked.
type Target struct {
	Gateway string
	Via     string
	Addrs   []netip.AddrPort // alternative addresses of the gateway
	Host    string           // resolved if Addrs is empty
	Check   netip.AddrPort   // if set, OPTIONS go only to this address
}

// Probe sends an OPTIONS request and calls done once with the final status. The status is 408 if no response arrived,
// and 0 if the request could not be sent, which says nothing about the peer. A Probe must not block.
type Probe func(to Peer, done func(status int))

// Config configures a Checker. Probe is required.
type Config struct {
	Probe Probe
	// Resolve returns the cached addresses of a host name. If it is nil, gateways that have only a host name are not
	// checked.
	Resolve func(host, via string, seed uint64) []netip.AddrPort
	// Changed, if not nil, is called when an address has gone down or come back up. It must not block.
	Changed func()
	Logger  *slog.Logger // nil disables logging
}

// Stats holds the counters of a Checker since the process started.
type Stats struct {
	Checks atomic.Uint64 // OPTIONS requests that were answered or timed out
	Misses atomic.Uint64 // checks that failed
	Falls  atomic.Uint64 // times an address went down
	Rises  atomic.Uint64 // times an address came back up
}

// Checker monitors gateways with OPTIONS requests. It is safe for concurrent use.
type Checker struct {
	cfg   Config
	stats Stats
	down  atomic.Pointer[outage]

	mu      sync.Mutex // guards the fields below; never held during I/O
	targets []Target
	period  time.Duration
	misses  int
	peers   map[Peer]*state
}

// state is the health check state of one address.
type state struct {
	next   time.Time // when the next check is due
	asked  bool      // a check is in progress
	missed int       // consecutive failed checks
	down   bool
	used   bool // a currently configured target has this address
}

// outage lists the gateways and addresses that are down. It is replaced as a whole and never modified.
type outage struct {
	gateways map[string]bool
	peers    map[Peer]bool
}

// New returns a Checker without targets. [Checker.Configure] adds them.
func New(cfg Config) (*Checker, error) {
	if cfg.Probe == nil {
		return nil, errors.New("health: Probe is missing")
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	c := &Checker{cfg: cfg, period: defaultPeriod, misses: defaultMisses, peers: map[Peer]*state{}}
	c.down.Store(&outage{})
	return c, nil
}

// Stats returns the live counters.
func (c *Checker) Stats() *Stats { return &c.stats }

// Down reports whether all addresses of a gateway are down.
func (c *Checker) Down(gateway string) bool { return c.down.Load().gateways[gateway] }

// AllDown returns the gateways that are down, sorted by name.
func (c *Checker) AllDown() []string {
	return slices.Sorted(maps.Keys(c.down.Load().gateways))
}

// PeerDown reports whether a single address is down.
func (c *Checker) PeerDown(addr netip.AddrPort, via string) bool {
	return c.down.Load().peers[Peer{addr, via}]
}

// Configure replaces the gateways to check, the interval between checks, and the number of consecutive failures after
// which an address is down. Addresses that remain configured keep their state. A period of 0 disables checks, and all
// gateways then count as up.
func (c *Checker) Configure(targets []Target, period time.Duration, misses int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.targets, c.misses = targets, max(misses, 1)
	c.period = period
	if period > 0 {
		c.period = max(period, minPeriod)
	}
	c.syncTargets(time.Now())
	c.publish()
}

// addresses returns the addresses at which a target is checked.
func (c *Checker) addresses(t *Target) []netip.AddrPort {
	switch {
	case t.Check.IsValid():
		return []netip.AddrPort{t.Check}
	case len(t.Addrs) > 0 || t.Host == "" || c.cfg.Resolve == nil:
		return t.Addrs
	}
	return c.cfg.Resolve(t.Host, t.Via, 0)
}

// syncTargets updates the table of addresses to match the targets. The first check of a new address is scheduled at a
// random time within the period, so that three nodes do not probe a thousand gateways simultaneously.
func (c *Checker) syncTargets(now time.Time) {
	for _, s := range c.peers {
		s.used = false
	}
	for i := range c.targets {
		t := &c.targets[i]
		for _, addr := range c.addresses(t) {
			p := Peer{addr, t.Via}
			s := c.peers[p]
			if s == nil {
				if c.period <= 0 || len(c.peers) >= maxAddresses {
					continue
				}
				s = &state{next: now.Add(rand.N(c.period))}
				c.peers[p] = s
			}
			s.used = true
		}
	}
	for p, s := range c.peers {
		if !s.used || c.period <= 0 {
			delete(c.peers, p)
		}
	}
}

// publish recomputes which gateways and addresses are down and stores the result in c.down.
func (c *Checker) publish() {
	out := &outage{gateways: map[string]bool{}, peers: map[Peer]bool{}}
	for p, s := range c.peers {
		if s.down {
			out.peers[p] = true
		}
	}
	for i := range c.targets {
		t := &c.targets[i]
		addrs := c.addresses(t)
		down := len(addrs) > 0
		for _, addr := range addrs {
			down = down && out.peers[Peer{addr, t.Via}]
		}
		if down {
			out.gateways[t.Gateway] = true
		}
	}
	c.down.Store(out)
}

// Run sends checks as they become due, until ctx is done.
func (c *Checker) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case now := <-pace.After(wakeEvery):
			for _, p := range c.due(now) {
				c.cfg.Probe(p, func(status int) { c.heard(p, status) })
			}
		}
	}
}

// due returns the addresses whose check is due. It first refreshes the table, because a host name may now resolve to
// other addresses.
func (c *Checker) due(now time.Time) []Peer {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.syncTargets(now)
	var due []Peer
	for p, s := range c.peers {
		if !s.asked && !s.next.After(now) {
			s.asked = true
			due = append(due, p)
		}
	}
	return due
}

// heard records the SIP response to a health check. 408 and 503 count as failures. Any other status, even 404, 405 or
// 501, shows that the peer is up.
func (c *Checker) heard(p Peer, status int) {
	alive := status != 408 && status != 503
	if status != 0 {
		c.stats.Checks.Add(1)
	}
	if !alive {
		c.stats.Misses.Add(1)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.peers[p]
	if s == nil {
		return
	}
	s.asked = false
	pause := c.period
	switch {
	case status == 0:
	case alive:
		s.missed = 0
	default:
		s.missed++
		pause = minPeriod // detect both the outage and the recovery sooner
	}
	// Add up to 10% of jitter so that checks do not synchronize.
	s.next = time.Now().Add(pause + rand.N(max(pause/10, 1)))
	if down := s.missed >= c.misses; down != s.down {
		s.down = down
		c.turned(p, down)
	}
}

// turned counts, logs and publishes that an address has gone down or come back up.
func (c *Checker) turned(p Peer, down bool) {
	if down {
		c.stats.Falls.Add(1)
		c.cfg.Logger.Warn("gateway does not answer OPTIONS", "address", p.Addr, "via", p.Via)
	} else {
		c.stats.Rises.Add(1)
		c.cfg.Logger.Info("gateway answers OPTIONS again", "address", p.Addr, "via", p.Via)
	}
	if c.publish(); c.cfg.Changed != nil {
		c.cfg.Changed()
	}
}

// Ping is the result of one OPTIONS request that an operator has requested.
type Ping struct {
	Addr   netip.AddrPort
	Status int // 408 if no response; 0 if this node could not send the request
	Took   time.Duration
}
