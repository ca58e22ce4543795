package failover

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"tandem/cluster/pace"
	"tandem/fsm"
	"tandem/fsm/members"
	"tandem/node/failover/listener"
)

const (
	// checkEvery is how often a node tests whether it could take each service address, and recheckAfter is the interval
	// while the test fails.
	checkEvery   = time.Minute
	recheckAfter = 10 * time.Second
	// After a failed move, a node declines the address for a time that doubles from firstHoldOff to lastHoldOff, because
	// each attempt closes the address's SIP connections.
	firstHoldOff = 5 * time.Second
	lastHoldOff  = 320 * time.Second
)

// obstacle records whether this node can take one service address.
type obstacle struct {
	err       error // nil if nothing is known to be wrong
	nextCheck time.Time
	failed    time.Time // when the hold-off after the last failed move began
	holdOff   time.Duration
	declined  uint64 // the epoch in which this node has tried in vain to pass the address on
}

// obstacles holds an obstacle for each service address. The zero value is ready for use.
type obstacles struct {
	mu   sync.Mutex // guards byIP
	byIP map[string]obstacle
}

func (all *obstacles) edit(ip string, change func(*obstacle)) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byIP == nil {
		all.byIP = map[string]obstacle{}
	}
	o := all.byIP[ip]
	change(&o)
	all.byIP[ip] = o
}

func (all *obstacles) get(ip string) error {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.byIP[ip].err
}

// due returns the addresses that must be tested now, and forgets all addresses that are not in current.
func (all *obstacles) due(current []members.Address) []members.Address {
	all.mu.Lock()
	defer all.mu.Unlock()
	maps.DeleteFunc(all.byIP, func(ip string, _ obstacle) bool {
		return !slices.ContainsFunc(current, func(a members.Address) bool { return a.IP == ip })
	})
	return slices.DeleteFunc(current, func(a members.Address) bool { return time.Now().Before(all.byIP[a.IP].nextCheck) })
}

// Obstacle returns the reason why this node could not take a service address now, or nil.
func (f *Agent) Obstacle(ip string) error { return f.obstacles.get(ip) }

// MoveFailed records that this node could not take an address that it owns. The address is then passed on.
func (f *Agent) MoveFailed(ip netip.Addr, err error) {
	now := time.Now()
	f.obstacles.edit(ip.String(), func(o *obstacle) {
		o.err = err
		switch since := now.Sub(o.failed); {
		case since < o.holdOff:
			return
		case since > 2*lastHoldOff:
			o.holdOff = firstHoldOff
		default:
			o.holdOff = min(2*o.holdOff, lastHoldOff)
		}
		o.failed, o.nextCheck = now, now.Add(o.holdOff)
		f.counters.failed.Add(1)
	})
	f.Wake()
}

// RunChecks tests regularly whether this node could take each service address, so that a problem such as expired
// credentials is known before a failover. It returns when ctx is done.
func (f *Agent) RunChecks(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-pace.After(time.Second):
		}
		if f.calls == nil || !f.Announced() {
			continue
		}
		var all []members.Address
		f.cfg.State.View(func(s *fsm.State) { all = s.Members.Addresses() })
		for _, a := range f.obstacles.due(all) {
			_ = f.check(ctx, a) // the result is recorded
		}
	}
}

// check tests whether this node could take an address, and records the result.
func (f *Agent) check(ctx context.Context, a members.Address) error {
	m, err := f.listeners.Movers(a.Move)
	if err == nil {
		err = m.Check(ctx, listener.ClaimOf(a))
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	now := time.Now()
	f.obstacles.edit(a.IP, func(o *obstacle) {
		switch {
		case now.Sub(o.failed) < o.holdOff:
			err = o.err
		case err != nil:
			o.err, o.nextCheck = err, now.Add(recheckAfter)
		default:
			o.err, o.nextCheck = nil, now.Add(checkEvery)
		}
	})
	return err
}
