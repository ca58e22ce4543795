package address

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

const (
	// checkEvery is how often an interface and its router are checked.
	checkEvery = 200 * time.Millisecond
	// suspectAfter and lostAfter are the numbers of consecutive failed checks after which a network link is considered
	// suspect and lost, respectively. Counting checks instead of time keeps a pause of the process from looking like a
	// link failure.
	suspectAfter = 2
	lostAfter    = 5
	// trustAfter is how long a network link must work before it counts as healthy again. The delay keeps calls from
	// moving back and forth between nodes when a link flaps.
	trustAfter = 5 * time.Second
)

// Fault says how badly a link is broken. A greater value is worse.
type Fault uint8

// Possible faults of a network link.
const (
	Working   Fault = iota
	NoRouter        // the default router does not answer ARP or neighbour solicitations
	NoCarrier       // the interface is down or has no carrier
)

// LinkState describes the worst of the links that carry a node's calls.
type LinkState struct {
	Lost        Fault         // the fault that has lasted for about a second
	RecentFault Fault         // the worst fault of the last few seconds, however brief
	For         time.Duration // how long the link has been lost
	Reason      string        // why the link is lost, such as "eth1 is down"
}

// Uplinks watches the interfaces of a node's own service addresses and the default routers behind them. The zero value
// watches nothing. It is safe for concurrent use.
type Uplinks struct {
	mu    sync.Mutex // guards links and the results in them
	links []*uplink
}

// uplink is the monitored state of one IP family on one interface.
type uplink struct {
	name  string
	is4   bool
	watch *watch // nil until a router is found

	failures    int       // failed checks in a row
	failing     time.Time // when the first of the consecutive failed checks began
	suspectedAt time.Time // when the link was last in doubt
	state       LinkState
}

// Run watches the network links of the addresses in cfg.Own until ctx ends, and runs the callback when a link is lost.
// It ignores addresses that belong to no Ethernet interface, such as loopback addresses, and returns at once if there
// is no link to watch.
func (u *Uplinks) Run(ctx context.Context, cfg Config, lost func()) error {
	all, err := Interfaces()
	if err != nil {
		return err
	}
	var links []*uplink
	for ip, way := range cfg.Own {
		name, own := OwnerOf(all, ip)
		if !own {
			name, _ = Place(all, ip, way.Interface) // if no interface fits the address, there is no link to watch
		}
		ethernet := slices.ContainsFunc(all, func(i Interface) bool { return i.Name == name && i.Ethernet })
		if ethernet && !slices.ContainsFunc(links, func(l *uplink) bool { return l.name == name && l.is4 == ip.Is4() }) {
			links = append(links, &uplink{name: name, is4: ip.Is4()})
		}
	}
	u.mu.Lock()
	u.links = links
	u.mu.Unlock()
	var watching sync.WaitGroup
	for _, l := range links {
		watching.Go(func() { u.follow(ctx, l, lost) })
	}
	watching.Wait()
	return nil
}

// follow checks one link until ctx ends.
func (u *Uplinks) follow(ctx context.Context, l *uplink, lost func()) {
	defer l.closeWatch()
	for ctx.Err() == nil {
		began := time.Now()
		fault, reason := l.check(ctx, began.Add(checkEvery))
		u.mu.Lock()
		l.note(began, fault, reason)
		u.mu.Unlock()
		if l.failures == lostAfter {
			lost()
		}
		select {
		case <-ctx.Done():
		case <-time.After(time.Until(began.Add(checkEvery))):
		}
	}
}

// State returns the worst state found among the monitored network interfaces.
func (u *Uplinks) State() (worst LinkState) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, l := range u.links {
		if l.state.Lost > worst.Lost {
			worst.Lost, worst.For, worst.Reason = l.state.Lost, time.Since(l.failing), l.state.Reason
		}
		worst.RecentFault = max(worst.RecentFault, l.state.RecentFault)
	}
	return worst
}

// note records the result of one health check of this host's network link. The time argument is the start of the check.
func (l *uplink) note(now time.Time, fault Fault, reason string) {
	if l.failures++; fault == Working {
		l.failures, l.state.Lost, l.state.Reason = 0, Working, ""
	}
	if l.failures == 1 {
		l.failing = now
	}
	if now.Sub(l.suspectedAt) >= trustAfter {
		l.state.RecentFault = Working
	}
	if l.failures >= suspectAfter && fault >= l.state.RecentFault {
		l.state.RecentFault, l.suspectedAt = fault, now
	}
	if l.failures >= lostAfter {
		l.state.Lost, l.state.Reason = fault, reason
	}
}

// check tests that the interface has a link (carrier signal) and asks the router for its MAC address. It waits for the
// answer until the deadline. Without a default router, or without CAP_NET_RAW, only the link is tested.
func (l *uplink) check(ctx context.Context, deadline time.Time) (Fault, string) {
	if err := carrier(l.name); err != nil {
		l.closeWatch()
		return NoCarrier, err.Error()
	}
	router, from := linux{}.Router(l.name, l.is4)
	if l.watch == nil && router.IsValid() {
		l.watch, _ = openWatch(linux{}, l.name)
	}
	if l.watch == nil || !router.IsValid() {
		return Working, ""
	}
	answered := false
	if err := l.watch.send(query(router, l.watch.mac, from)); err != nil {
		l.closeWatch() // the interface may have been replaced
	}
	// Read until the deadline, so that a leftover frame cannot be mistaken for the answer to a later query.
	for l.watch != nil && l.watch.claimed(ctx, router, time.Until(deadline)) != nil {
		answered = true
	}
	if !answered {
		return NoRouter, fmt.Sprintf("the router %s does not answer on %s", router, l.name)
	}
	return Working, ""
}

func (l *uplink) closeWatch() {
	if l.watch != nil {
		l.watch.close()
		l.watch = nil
	}
}

// carrier returns an error if the named interface is missing, is down or has no link (carrier signal).
func carrier(name string) error {
	dev, err := netlink.LinkByName(name)
	switch {
	case errors.As(err, new(netlink.LinkNotFoundError)):
		return fmt.Errorf("interface %s not found", name)
	case err != nil:
		return nil // the kernel did not answer, which says nothing about the link
	case dev.Attrs().RawFlags&unix.IFF_LOWER_UP == 0:
		return fmt.Errorf("the link of %s is down", name)
	}
	return nil
}
