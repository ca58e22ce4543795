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
	// Add configures ip on this host. The argument "handed" is true for a planned handover, in which the former owner
	// is alive and will release the address itself. In any other case, Add returns ErrConflict if another host still
	// answers for ip.
	Add(ctx context.Context, ip netip.Addr, handed bool) error
	// Keep maintains an IP address that was added to this host, until ctx ends. If another host starts to use the
	// address while this node has no lease, Keep removes the address and returns ErrConflict.
	Keep(ctx context.Context, ip netip.Addr) error
	// Yield removes an IP address from this host after a hand-over. It first waits until the new owner has announced
	// the address, but no longer than yieldTime. The caller cancels ctx if this host is about to get the address back.
	Yield(ctx context.Context, ip netip.Addr) error
	// Remove removes ip from the host immediately, even if an earlier process added it.
	Remove(ctx context.Context, ip netip.Addr) error
}

// ErrConflict is returned when another host answers for an address.
var ErrConflict = errors.New("address conflict")

const (
	// defaultHookTimeout is the timeout of a hook script if the configuration sets none.
	defaultHookTimeout = 5 * time.Second
	// yieldTime is the longest time for which a node keeps a service address after handing it over to another node.
	// This leaves the other node enough time to take over a thousand calls.
	yieldTime = 500 * time.Millisecond
)

// Way specifies how a service address is added to this host: through netlink or by a script.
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
	// Own holds the failover settings for each of this node's own service addresses. Addresses taken over from other
	// nodes use the defaults in the embedded Way. There is one exception for the netlink method: an address that lies
	// in one of this host's subnets is added to the interface of that subnet.
	Own map[netip.Addr]Way
	Way
	// Leased reports whether the node holds its lease, which is the cluster's permission to serve calls. A node without
	// a lease gives up an address added through netlink as soon as another host claims it or starts to take it over. If
	// Leased is nil, the node is assumed to hold the lease at all times.
	Leased func() bool
	// Moving reports whether ip is being handed over, in which case a claim by its new owner is not a conflict. If
	// Moving is nil, no address is considered to be moving.
	Moving func(ip netip.Addr) bool
	// Alarm is called when another host uses a service address that this node holds or is taking over. It must not
	// block, and it may be nil.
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

// New returns a factory for Movers. The factory takes the name of a method of moving addresses, such as Netlink. It
// returns an error if the method is unknown or needs a setting that cfg lacks.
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
		return nil, fmt.Errorf("address.move %q must be bind, netlink, hook or reinvite", kind)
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
