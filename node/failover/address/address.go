// Package address adds service addresses to this host and removes them again. It owns everything below the sockets: the
// kernel's address table, ARP and neighbour advertisements, and the operator's hook scripts.
//
// It never decides which node owns an address. The replicated state decides that, and package failover acts on the
// decision. It never opens a service socket either: the sockets are opened before the address is added (IP_FREEBIND),
// so that they are ready for the first packet.
//
//	movers := address.New(address.Config{Leased: cluster.Lease})
//	m, err := movers("netlink")
//	err = m.Add(ctx, ip, false) // take the address once the sockets are open
//	err = m.Keep(ctx, ip)       // renew, announce and defend it until ctx ends
//	err = m.Yield(ctx, ip)      // hand-over: keep it until the new owner has it
//	err = m.Remove(ctx, ip)     // or remove it immediately
package address

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"time"
)

// The methods of moving a service address between hosts (configuration key address.move).
const (
	Bind     = "bind"     // every host already has the address, as on a loopback network
	Netlink  = "netlink"  // the address is added to an interface and announced
	Hook     = "hook"     // a script provided by the operator moves the address
	Reinvite = "reinvite" // the address cannot move; its calls are re-INVITEd to another node
)

// Mover adds and removes service addresses on this host, using one method of moving them. Its methods are idempotent
// and may be called from any goroutine, but not concurrently for the same address.
type Mover interface {
	// Add makes the host answer for ip. If handed is true, the former owner is alive and will release the address
	// itself. Otherwise no other host may still answer for ip, and Add returns ErrConflict if one does.
	Add(ctx context.Context, ip netip.Addr, handed bool) error
	// Keep maintains an added address until ctx ends. If another host claims the address while this node's lease is in
	// doubt, Keep removes the address and returns ErrConflict.
	Keep(ctx context.Context, ip netip.Addr) error
	// Yield keeps an address that was handed over until its new owner has announced it, for at most yieldTime, and then
	// removes it. Cancelling ctx means that the address is about to be added to this host again.
	Yield(ctx context.Context, ip netip.Addr) error
	// Remove removes ip from the host immediately, even if an earlier process added it.
	Remove(ctx context.Context, ip netip.Addr) error
}

// ErrConflict is returned when another host answers for an address.
var ErrConflict = errors.New("address conflict")

const (
	// defaultHookTimeout is the timeout of a hook script if the configuration sets none.
	defaultHookTimeout = 5 * time.Second
	// yieldTime is the longest time for which the former owner keeps an address after a hand-over. It is longer than
	// the new owner needs to adopt a thousand calls.
	yieldTime = 500 * time.Millisecond
)

// Way holds the settings for adding an address to this host.
type Way struct {
	// Interface names the interface that a netlink address is added to. If it is empty, the interface whose network
	// contains the address is used.
	Interface string
	// Script is the hook script. It is run as "script add|del IP", and exit status 0 means success.
	Script string
	// Timeout limits one run of the hook script. Zero means 5 seconds.
	Timeout time.Duration
}

// Config configures the movers of a node.
type Config struct {
	// Own holds the settings for the node's own service addresses. Addresses of other nodes use the embedded Way,
	// except that a netlink address within a network of this host is added to the interface of that network.
	Own map[netip.Addr]Way
	Way
	// Leased reports whether the node holds its lease. Without the lease no address is renewed or announced. If Leased
	// is nil, the node is assumed always to hold the lease.
	Leased func() bool
	// Moving reports whether ip is being handed over, in which case a claim by its new owner is not a conflict. If
	// Moving is nil, no address is considered to be moving.
	Moving func(ip netip.Addr) bool
	// Alarm is called when another host answers for an address. It must not block, and it may be nil.
	Alarm  func(ip netip.Addr, text string)
	Logger *slog.Logger // nil disables logging
}

// withDefaults returns c with its nil functions and logger replaced by defaults.
func (c Config) withDefaults() Config {
	if c.Leased == nil {
		c.Leased = func() bool { return true }
	}
	if c.Moving == nil {
		c.Moving = func(netip.Addr) bool { return false }
	}
	if c.Alarm == nil {
		c.Alarm = func(netip.Addr, string) {}
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return c
}

// New returns a function that returns the Mover for a kind, such as Netlink. That function returns an error if the kind
// is unknown or if cfg lacks a setting that the kind needs.
func New(cfg Config) func(kind string) (Mover, error) {
	cfg = cfg.withDefaults()
	return func(kind string) (Mover, error) {
		switch {
		case kind == "" || kind == Bind || kind == Reinvite:
			return static{}, nil
		case kind == Netlink:
			return newLink(cfg), nil
		case kind == Hook && cfg.Script == "":
			return nil, errors.New("address.hook is missing")
		case kind == Hook:
			return &script{way: cfg.way}, nil
		}
		return nil, fmt.Errorf("address.move %q: want bind, netlink, hook or reinvite", kind)
	}
}

// way returns the settings for adding ip to this host, with the default timeout filled in.
func (c *Config) way(ip netip.Addr) Way {
	w, own := c.Own[ip]
	if !own {
		w = c.Way
	}
	w.Timeout = cmp.Or(w.Timeout, defaultHookTimeout)
	return w
}

// static is the Mover for addresses that need no action on the host.
type static struct{}

func (static) Add(context.Context, netip.Addr, bool) error { return nil }

func (static) Keep(ctx context.Context, _ netip.Addr) error {
	<-ctx.Done()
	return nil
}

func (static) Yield(context.Context, netip.Addr) error  { return nil }
func (static) Remove(context.Context, netip.Addr) error { return nil }
