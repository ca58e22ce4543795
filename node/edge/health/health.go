// Package health tracks which gateways are reachable from this node and resolves the gateways that are configured by
// host name.
//
// A [Checker] sends OPTIONS requests to the addresses of all routing gateways. A [Resolver] caches the addresses of
// their host names (RFC 3263). Both answer call control immediately from memory and never make a call wait. Their
// results apply only to this node: the node tells the state machine which gateways it cannot reach, and its calls are
// routed without those gateways.
//
//	names := health.NewResolver(health.ResolverConfig{Lookup: lookup})
//	check, err := health.New(health.Config{Probe: probe})
//	names.Keep(host)
//	check.Configure(period, misses)
//	check.Set("telco", "udp", addrs) // whenever the gateway or its addresses change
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
	"tandem/fsm/table"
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

// Probe sends an OPTIONS request and calls done once with the final status. The status is 408 if no response arrived,
// and 0 if the request could not be sent, which says nothing about the peer. A Probe must not block.
type Probe func(to Peer, done func(status int))

// Config configures a Checker. Probe is required.
type Config struct {
	Probe Probe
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
	down  outage

	mu      sync.Mutex // guards the fields below; never held during I/O
	period  time.Duration
	misses  int
	targets map[string][]*state // by gateway
	peers   map[Peer]*state
	waiting map[*state]bool // the addresses beyond maxAddresses, which are not checked
	planned table.Heap[time.Time, *state]
}

// state is the health check state of one address.
type state struct {
	Peer
	gateways map[string]bool // that have this address
	next     time.Time       // when the next check is due; zero if none is planned
	asked    bool            // a check is in progress
	missed   int             // consecutive failed checks
	down     bool
}

// outage lists the gateways and addresses that are down. It has its own lock, because Config.Changed may read it.
type outage struct {
	mu       sync.RWMutex // guards the maps
	gateways map[string]bool
	peers    map[Peer]bool
}

// New returns a Checker without targets. [Checker.Set] adds them.
func New(cfg Config) (*Checker, error) {
	if cfg.Probe == nil {
		return nil, errors.New("health: Probe is missing")
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	return &Checker{
		cfg: cfg, period: defaultPeriod, misses: defaultMisses, down: outage{gateways: map[string]bool{}, peers: map[Peer]bool{}},
		targets: map[string][]*state{}, peers: map[Peer]*state{}, waiting: map[*state]bool{},
		planned: table.Heap[time.Time, *state]{Order: time.Time.Compare},
	}, nil
}

// Stats returns the live counters.
func (c *Checker) Stats() *Stats { return &c.stats }

// Down reports whether all addresses of a gateway are down.
func (c *Checker) Down(gateway string) bool {
	c.down.mu.RLock()
	defer c.down.mu.RUnlock()
	return c.down.gateways[gateway]
}

// AllDown returns the gateways that are down, sorted by name.
func (c *Checker) AllDown() []string {
	c.down.mu.RLock()
	defer c.down.mu.RUnlock()
	return slices.Sorted(maps.Keys(c.down.gateways))
}

// PeerDown reports whether a single address is down.
func (c *Checker) PeerDown(addr netip.AddrPort, via string) bool {
	c.down.mu.RLock()
	defer c.down.mu.RUnlock()
	return c.down.peers[Peer{addr, via}]
}

// Configure sets the interval between checks, and the number of consecutive failures after which an address is down. A
// period of 0 disables checks, and all gateways then count as up.
func (c *Checker) Configure(period time.Duration, misses int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switched := period > 0 != (c.period > 0)
	if c.period, c.misses = period, max(misses, 1); period > 0 {
		c.period = max(period, minPeriod)
	}
	if !switched {
		return
	}
	for _, s := range c.peers {
		s.next, s.missed, s.down = time.Time{}, 0, false
		c.publish(s)
		c.begin(s)
	}
}

// Set replaces the addresses at which a gateway is checked. Without addresses, the gateway counts as up. Addresses that
// remain in use keep their state.
func (c *Checker) Set(gateway, via string, addrs []netip.AddrPort) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var states []*state
	for _, addr := range addrs {
		s := c.use(Peer{addr, via})
		s.gateways[gateway], states = true, append(states, s)
	}
	for _, s := range c.targets[gateway] {
		if s.gateways[gateway] && !slices.Contains(states, s) {
			if delete(s.gateways, gateway); len(s.gateways) == 0 {
				c.forget(s)
			}
		}
	}
	if c.targets[gateway] = states; states == nil {
		delete(c.targets, gateway)
	}
	c.publishGateway(gateway)
}

// use returns the state of an address, which it adds if necessary.
func (c *Checker) use(p Peer) *state {
	s := c.peers[p]
	if s == nil {
		s = &state{Peer: p, gateways: map[string]bool{}}
		if c.peers[p] = s; len(c.peers)-len(c.waiting) > maxAddresses {
			c.waiting[s] = true
		}
		c.begin(s)
	}
	return s
}

// forget removes an address that no gateway has. A waiting address takes its place.
func (c *Checker) forget(s *state) {
	delete(c.peers, s.Peer)
	s.next, s.down = time.Time{}, false
	if c.publish(s); c.waiting[s] {
		delete(c.waiting, s)
		return
	}
	for other := range c.waiting {
		delete(c.waiting, other)
		c.begin(other)
		return
	}
}

// begin plans the first check of an address at a random time within the period, so that three nodes do not probe a
// thousand gateways simultaneously.
func (c *Checker) begin(s *state) {
	if c.period > 0 && !c.waiting[s] && !s.asked {
		c.plan(s, rand.N(c.period))
	}
}

func (c *Checker) plan(s *state, after time.Duration) {
	s.next = time.Now().Add(after)
	c.planned.Push(s.next, s)
}

// publish updates c.down for an address and for the gateways that have it.
func (c *Checker) publish(s *state) {
	mark(&c.down.mu, c.down.peers, s.Peer, s.down)
	for gateway := range s.gateways {
		c.publishGateway(gateway)
	}
}

func (c *Checker) publishGateway(gateway string) {
	states := c.targets[gateway]
	mark(&c.down.mu, c.down.gateways, gateway, states != nil && !slices.ContainsFunc(states, func(s *state) bool { return !s.down }))
}

// mark adds a key to a set, or removes it.
func mark[K comparable](mu sync.Locker, set map[K]bool, key K, in bool) {
	mu.Lock()
	defer mu.Unlock()
	if in {
		set[key] = true
	} else {
		delete(set, key)
	}
}

// Run sends checks as they become due, until ctx is done.
func (c *Checker) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case now := <-pace.After(wakeEvery):
			for _, s := range c.due(now) {
				c.cfg.Probe(s.Peer, func(status int) { c.heard(s, status) })
			}
		}
	}
}

// due returns the addresses whose check is due.
func (c *Checker) due(now time.Time) (due []*state) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for at, s := range c.planned.PopUntil(now) {
		if s.next.Equal(at) {
			s.next, s.asked = time.Time{}, true
			due = append(due, s)
		}
	}
	return due
}

// heard records the SIP response to a health check. 408 and 503 count as failures. Any other status, even 404, 405 or
// 501, shows that the peer is up.
func (c *Checker) heard(s *state, status int) {
	alive := status != 408 && status != 503
	if status != 0 {
		c.stats.Checks.Add(1)
	}
	if !alive {
		c.stats.Misses.Add(1)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.asked = false; c.peers[s.Peer] != s || c.period <= 0 {
		return
	}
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
	c.plan(s, pause+rand.N(max(pause/10, 1)))
	if down := s.missed >= c.misses; down != s.down {
		s.down = down
		c.turned(s)
	}
}

// turned counts, logs and publishes that an address has gone down or come back up.
func (c *Checker) turned(s *state) {
	if s.down {
		c.stats.Falls.Add(1)
		c.cfg.Logger.Warn("gateway does not answer OPTIONS", "address", s.Addr, "via", s.Via)
	} else {
		c.stats.Rises.Add(1)
		c.cfg.Logger.Info("gateway answers OPTIONS again", "address", s.Addr, "via", s.Via)
	}
	if c.publish(s); c.cfg.Changed != nil {
		c.cfg.Changed()
	}
}

// Ping is the result of one OPTIONS request that an operator has requested.
type Ping struct {
	Addr   netip.AddrPort
	Status int // 408 if no response; 0 if this node could not send the request
	Took   time.Duration
}
