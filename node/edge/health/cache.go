package health

import (
	"context"
	"errors"
	"net/netip"
	"time"
)

// Bounds of the lookups of names that peers write into their messages.
const (
	// findTime is how long a message may wait for the name servers.
	findTime = 1500 * time.Millisecond
	// maxQueries may wait for their turn. A name beyond them counts as not found.
	maxQueries = 256
	// maxWaiting messages may wait for one name. Those beyond go on without it.
	maxWaiting = 1024
	// maxFound names are kept. A new one beyond them takes the place of an arbitrary one.
	maxFound = 4096
)

// found is what is known of a name that a peer has written.
type found struct {
	host     Host
	servers  []server
	expires  time.Time // zero until the first lookup has ended
	deadline time.Time // of the lookup under way; zero: none is
	waiting  []func()
}

// Find returns the addresses of any name, best first, without waiting. An answer that has
// expired still serves while it is looked up again. The first time, pending is true, and done
// is called from another goroutine when the name can be asked for again, 1.5 s later at most.
func (r *Resolver) Find(host, via string, done func()) (addrs []netip.AddrPort, pending bool) {
	now, h := time.Now(), Host{host, via}
	r.mu.Lock()
	f := r.found[h]
	if f == nil {
		f = r.remember(h)
	}
	ask := f.deadline.IsZero() && !f.expires.After(now) && r.queued < maxQueries
	if ask {
		f.deadline = now.Add(findTime)
		r.queued++
	}
	if pending = done != nil && f.expires.IsZero() && !f.deadline.IsZero() && len(f.waiting) < maxWaiting; pending {
		f.waiting = append(f.waiting, done)
	}
	servers := f.servers
	r.mu.Unlock()
	if ask {
		r.queries <- f // queued has kept a place for it
	}
	return order(servers, 0), pending
}

// remember adds a name to the cache. The caller holds r.mu.
func (r *Resolver) remember(h Host) *found {
	for other := range r.found {
		if len(r.found) < maxFound {
			break
		}
		delete(r.found, other)
	}
	r.found[h] = &found{host: h}
	return r.found[h]
}

// serveQueries looks up the names of Find until ctx ends.
func (r *Resolver) serveQueries(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case f := <-r.queries:
			for _, done := range r.query(ctx, f) {
				done()
			}
		}
	}
}

// query looks one name up and returns who has waited for it.
func (r *Resolver) query(ctx context.Context, f *found) (waiting []func()) {
	ctx, cancel := context.WithDeadline(ctx, f.deadline)
	defer cancel()
	servers, ttl, err := r.ask(ctx, f.host)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case err == nil:
		f.servers = servers
	case errors.Is(err, ErrNoName):
		f.servers, ttl = nil, negativeTTL
	}
	r.queued--
	waiting, f.waiting = f.waiting, nil
	f.expires, f.deadline = time.Now().Add(min(max(ttl, minTTL), maxTTL)), time.Time{}
	return waiting
}
