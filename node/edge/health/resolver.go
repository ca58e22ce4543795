package health

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"hash/fnv"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"tandem/chaos/contain"
	"tandem/fsm/table"
)

const (
	// minTTL and maxTTL clamp the TTL of a DNS answer.
	minTTL = 5 * time.Second
	maxTTL = time.Hour
	// negativeTTL is how long the answer "no such name" is cached. RFC 2308 allows longer, but a carrier that fixes its
	// zone expects calls to resume quickly.
	negativeTTL = 30 * time.Second
	// staleTTL is how long the last good answer is used while the name servers do not respond. Gateways rarely move,
	// and an old address is better than none.
	staleTTL = 24 * time.Hour
	// lookupTime is the total timeout of all DNS queries for one name.
	lookupTime = 5 * time.Second
	// maxLookups is the maximum number of concurrent lookups.
	maxLookups = 8
	// maxServers is the maximum number of addresses per name.
	maxServers = 16
	// sipPort and sipsPort are the default ports for SIP and for SIP over TLS (RFC 3261 section 19.1.2).
	sipPort, sipsPort = 5060, 5061
	h323Port          = 1720
)

// Service is one SRV record (RFC 2782).
type Service struct {
	Target           string
	Port             uint16
	Priority, Weight uint16
}

// ErrNoName means that the name does not exist or has no record of the requested type.
var ErrNoName = errors.New("no such name")

// Lookup queries name servers. The returned ttl is how long the answer may be cached. With an error other than
// [ErrNoName], Hosts may return a part of the addresses.
type Lookup interface {
	Services(ctx context.Context, name string) (services []Service, ttl time.Duration, err error)
	Hosts(ctx context.Context, name string) (addrs []netip.Addr, ttl time.Duration, err error)
}

// ResolverConfig configures a Resolver. Lookup is required.
type ResolverConfig struct {
	Lookup Lookup
	// IPv4 and IPv6 select the address families that this node can reach. If both are false, both families are used.
	IPv4, IPv6 bool
	// Changed, if not nil, is called when the addresses of a name change. It may call Keep and Drop.
	Changed func(Host)
	Logger  *slog.Logger // nil disables logging
}

// Host is a host name to keep resolved, with its transport. For "telco.example", SRV records are looked up first. For a
// name with a port, such as "telco.example:5080", only address records are looked up (RFC 3263 section 4.2).
type Host struct{ Name, Via string }

// Resolver caches the addresses of host names. It is safe for concurrent use.
type Resolver struct {
	cfg     ResolverConfig
	wake    chan struct{} // capacity 1; signals that there are names to look up
	queries chan *found   // capacity maxQueries

	mu      sync.Mutex                     // guards the fields below; never held during I/O
	names   map[Host]*answer               // host names of gateways
	planned table.Heap[time.Time, *answer] // the names that are not being looked up, by expiry
	found   map[Host]*found                // host names from peers' SIP messages
	queued  int                            // number of unfinished queries
}

// answer is the cache entry for a gateway's host name.
type answer struct {
	host    Host
	servers []server
	expires time.Time // when the name is looked up again
	good    time.Time // time of the last successful lookup
}

// server is one address that a name resolves to.
type server struct {
	addr             netip.AddrPort
	priority, weight uint16
}

// NewResolver returns a Resolver with an empty cache.
func NewResolver(cfg ResolverConfig) (*Resolver, error) {
	if cfg.Lookup == nil {
		return nil, errors.New("health: Lookup is missing")
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if !cfg.IPv4 && !cfg.IPv6 {
		cfg.IPv4, cfg.IPv6 = true, true
	}
	return &Resolver{
		cfg: cfg, wake: make(chan struct{}, 1), queries: make(chan *found, maxQueries),
		names: map[Host]*answer{}, found: map[Host]*found{}, planned: table.Heap[time.Time, *answer]{Order: time.Time.Compare},
	}, nil
}

// Keep adds a name to those that are kept resolved.
func (r *Resolver) Keep(h Host) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.names[h] != nil {
		return
	}
	r.names[h] = &answer{host: h}
	r.planned.Push(time.Time{}, r.names[h])
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// Drop forgets a name that was passed to [Resolver.Keep].
func (r *Resolver) Drop(h Host) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.names, h)
}

// Resolve returns the cached addresses of a configured name in the order in which to try them. It does not block, and
// returns nil if the name is unknown or not resolved yet. Records of equal priority are ordered by weight and seed, so
// that a call gets the same order on every node.
func (r *Resolver) Resolve(host, via string, seed uint64) []netip.AddrPort {
	r.mu.Lock()
	defer r.mu.Unlock()
	a := r.names[Host{host, via}]
	if a == nil || len(a.servers) == 0 {
		return nil
	}
	return order(a.servers, seed)
}

// Run keeps the names resolved until ctx is done. It returns after the last lookup has finished.
func (r *Resolver) Run(ctx context.Context) error {
	var workers sync.WaitGroup
	defer workers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // a panic would otherwise wait for the workers forever, and would never be reported
	for range maxLookups {
		workers.Go(func() { contain.Restart(ctx, r.cfg.Logger, "DNS lookup", func() { r.serveQueries(ctx) }) })
	}
	clock := time.NewTimer(0)
	defer clock.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-r.wake:
		case <-clock.C:
		}
		r.refresh(ctx)
		clock.Reset(r.wait())
	}
}

// refresh looks up the expired names, at most maxLookups at a time.
func (r *Resolver) refresh(ctx context.Context) {
	var wg sync.WaitGroup
	slots := make(chan struct{}, maxLookups)
	for _, a := range r.expired() {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			_ = contain.Do(r.cfg.Logger, "DNS lookup", func() { r.look(ctx, a.host) })
			r.mu.Lock()
			defer r.mu.Unlock()
			r.planned.Push(a.expires, a)
		})
	}
	wg.Wait()
}

func (r *Resolver) expired() (due []*answer) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, a := range r.planned.PopUntil(time.Now()) {
		if r.names[a.host] == a {
			due = append(due, a)
		}
	}
	return due
}

// wait returns the time until the next entry expires, clamped between wakeEvery and one minute.
func (r *Resolver) wait() time.Duration {
	now := time.Now()
	wait := time.Minute
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.planned.Len() > 0 {
		first, _ := r.planned.Top()
		wait = min(wait, first.Sub(now))
	}
	return max(wait, wakeEvery)
}

// look resolves one name and caches the result.
func (r *Resolver) look(ctx context.Context, h Host) {
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	servers, ttl, err := r.ask(ctx, h)
	if r.keep(h, servers, ttl, err) && r.cfg.Changed != nil {
		r.cfg.Changed(h)
	}
}

// keep caches the result of a lookup and reports whether the addresses of the name have changed.
func (r *Resolver) keep(h Host, servers []server, ttl time.Duration, err error) (changed bool) {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	a := r.names[h]
	if a == nil {
		return false
	}
	if err == nil && len(servers) > 0 {
		changed = !slices.Equal(a.servers, servers)
		a.servers, a.good, a.expires = servers, now, now.Add(min(max(ttl, minTTL), maxTTL))
		return changed
	}
	known := a.servers
	switch a.expires = now.Add(minTTL); {
	case errors.Is(err, ErrNoName):
		a.servers, a.expires = nil, now.Add(negativeTTL)
	case now.Sub(a.good) > staleTTL:
		a.servers = servers
	default:
		a.servers = complete(servers, known)
	}
	changed = !slices.Equal(known, a.servers)
	r.cfg.Logger.Warn("resolving a gateway's host name failed", "host", h.Name, "via", h.Via, "err", err)
	return changed
}

// complete adds the servers that a lookup with a temporary failure has found to those that are known.
func complete(found, known []server) []server {
	all := slices.Clone(known)
	for _, s := range found {
		if len(all) < maxServers && !slices.ContainsFunc(all, func(k server) bool { return k.addr == s.addr }) {
			all = append(all, s)
		}
	}
	return all
}

// ask resolves a name to its servers (RFC 3263 section 4.2). It uses SRV records if the name has no port. If the name
// has a port or no SRV records, or belongs to an H.323 gateway, it uses the address records. After a temporary
// failure, it returns the error with the servers that it has found.
func (r *Resolver) ask(ctx context.Context, h Host) ([]server, time.Duration, error) {
	port := uint16(sipPort)
	if h.Via == "tls" {
		port = sipsPort
	}
	name, text, err := net.SplitHostPort(h.Name)
	if err == nil {
		n, err := strconv.ParseUint(text, 10, 16)
		if err != nil {
			return nil, 0, ErrNoName
		}
		return r.hosts(ctx, name, Service{Port: uint16(n)})
	}
	if h.Via == "h323" {
		return r.hosts(ctx, h.Name, Service{Port: h323Port})
	}
	services, ttl, err := r.cfg.Lookup.Services(ctx, serviceName(h))
	switch {
	case errors.Is(err, ErrNoName) || err == nil && len(services) == 0:
		return r.hosts(ctx, h.Name, Service{Port: port})
	case err != nil:
		return nil, 0, err
	}
	return r.targets(ctx, services[:min(len(services), maxServers)], ttl)
}

// targets resolves the targets of SRV records at the same time, so that slow answers cannot use up the time of the others.
func (r *Resolver) targets(ctx context.Context, services []Service, ttl time.Duration) (all []server, _ time.Duration, err error) {
	results := make([]struct {
		found []server
		ttl   time.Duration
		err   error
	}, len(services))
	var lookups contain.Group
	for i, s := range services {
		lookups.Go(func() { results[i].found, results[i].ttl, results[i].err = r.hosts(ctx, s.Target, s) })
	}
	lookups.Wait()
	for _, result := range results {
		if all = append(all, result.found...); result.err == nil {
			ttl = min(ttl, result.ttl)
		} else if !errors.Is(result.err, ErrNoName) {
			err = result.err
		}
	}
	if len(all) == 0 {
		return nil, 0, cmp.Or(err, ErrNoName)
	}
	return all[:min(len(all), maxServers)], ttl, err
}

// serviceName returns the DNS name of a host's SRV records.
func serviceName(h Host) string {
	switch h.Via {
	case "tcp":
		return "_sip._tcp." + h.Name
	case "tls":
		return "_sips._tcp." + h.Name
	}
	return "_sip._udp." + h.Name
}

// hosts resolves name to its addresses and returns them as servers with the port, priority and weight of s.
func (r *Resolver) hosts(ctx context.Context, name string, s Service) ([]server, time.Duration, error) {
	if ip, err := netip.ParseAddr(strings.Trim(name, "[]")); err == nil {
		return []server{{netip.AddrPortFrom(ip, s.Port), s.Priority, s.Weight}}, maxTTL, nil
	}
	addrs, ttl, err := r.cfg.Lookup.Hosts(ctx, name)
	slices.SortFunc(addrs, netip.Addr.Compare)
	var found []server
	for _, ip := range addrs[:min(len(addrs), maxServers)] {
		if ip = ip.Unmap(); ip.Is4() && r.cfg.IPv4 || ip.Is6() && r.cfg.IPv6 {
			found = append(found, server{netip.AddrPortFrom(ip, s.Port), s.Priority, s.Weight})
		}
	}
	if len(found) == 0 {
		return nil, 0, cmp.Or(err, ErrNoName)
	}
	return found, ttl, err
}

// order sorts servers by priority and orders servers of equal priority by weighted random selection (RFC 2782).
func order(servers []server, seed uint64) []netip.AddrPort {
	left := slices.Clone(servers)
	slices.SortStableFunc(left, func(a, b server) int { return cmp.Compare(a.priority, b.priority) })
	out := make([]netip.AddrPort, 0, len(left))
	for len(left) > 0 {
		group := 1
		for group < len(left) && left[group].priority == left[0].priority {
			group++
		}
		i := draw(left[:group], seed, len(out))
		out = append(out, left[i].addr)
		left = slices.Delete(left, i, i+1)
	}
	return out
}

// draw returns the index of a server selected by weight from a group of equal priority. A server with weight 0 has a
// small chance of being selected.
func draw(group []server, seed uint64, round int) int {
	total := uint64(0)
	for _, s := range group {
		total += uint64(s.weight)*16 + 1
	}
	var b [16]byte
	binary.BigEndian.PutUint64(b[:8], seed)
	binary.BigEndian.PutUint64(b[8:], uint64(round))
	h := fnv.New64a()
	h.Write(b[:])
	at := h.Sum64() % total
	for i, s := range group {
		weight := uint64(s.weight)*16 + 1
		if at < weight {
			return i
		}
		at -= weight
	}
	return 0
}
