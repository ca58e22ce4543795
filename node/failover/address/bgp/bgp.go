// Package bgp moves service addresses by announcing them as host routes through the host's BIRD 2 daemon.
//
// The driver writes a route into a kernel table that no packet uses. BIRD learns the route from there and announces it
// with the route's metric as MED (RFC 4271 section 5.1.4). The metric falls with every change of owner, so routers
// prefer the newest owner even while a former owner's session is up. The driver never changes BIRD's configuration,
// which package setup writes, and it sends only queries to BIRD's control socket.
//
//	cfg.Drivers[members.MoveBGP] = bgp.New(file.BGP)
package bgp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"tandem/node/failover/address"
	"tandem/node/failover/address/loopback"
	"tandem/node/host/config"
)

// Driver is the [address.Driver] for move = "bgp". It is safe for concurrent use.
type Driver struct{ socket string }

// New returns a driver. It does not contact BIRD.
func New(cfg config.BGP) *Driver { return &Driver{socket: cfg.Socket} }

// Check returns an error unless BIRD reads Tandem's routes and has a session for the IP version of the address.
func (d *Driver) Check(ctx context.Context, c address.Claim) error {
	_, err := d.sessions(ctx, c.IP)
	return err
}

// Add adds the address to this host and gives its route to BIRD. It returns an error if BIRD cannot announce the route.
func (d *Driver) Add(ctx context.Context, c address.Claim) error {
	if err := loopback.Add(c.IP); err != nil {
		return err
	}
	r := route(c.IP)
	r.Priority = metric(c.Epoch)
	if err := netlink.RouteReplace(r); err != nil {
		return fmt.Errorf("add the route of %s to table %d: %w", c.IP, r.Table, err)
	}
	if err := withdraw(c.IP, r.Priority); err != nil {
		return err
	}
	return d.Check(ctx, c)
}

// errRival does not prove that a move has failed, because a router may delay its advertisements by 30 s (RFC 4271 section 10).
var errRival = errors.New("a router still advertises another node's route: check that it compares the MED")

// Verify reports whether BIRD has announced the route, and no router is known to prefer another node's route. A router
// shows its choice by advertising its best route to this host. A router that advertises nothing is trusted.
func (d *Driver) Verify(ctx context.Context, c address.Claim) (bool, error) {
	if here, err := address.Here(c.IP); !here {
		return false, err
	}
	sessions, err := d.sessions(ctx, c.IP)
	if errors.Is(err, errNoSession) || errors.Is(err, unix.ECONNREFUSED) || errors.Is(err, unix.ENOENT) {
		return false, nil // the routers have dropped the route together with the session
	} else if err != nil {
		return false, err
	}
	prefix := netip.PrefixFrom(c.IP, c.IP.BitLen()).String()
	show := "show route " + prefix + " table " + table(c.IP)
	rivals, err := d.ask(ctx, fmt.Sprintf("%s where source = RTS_BGP && bgp_large_community !~ [(tandem_as, %d, %d)]",
		show, config.BGPTable, metric(c.Epoch)))
	if err != nil || strings.Contains(rivals, prefix) {
		return false, cmp.Or(err, errRival)
	}
	for _, name := range sessions {
		if routes, err := d.ask(ctx, show+" exported "+name); err != nil || strings.Contains(routes, prefix) {
			return err == nil, err
		}
	}
	return false, nil
}

// Remove withdraws this host's route and removes the address. It works without BIRD.
func (d *Driver) Remove(_ context.Context, ip netip.Addr) error {
	return errors.Join(withdraw(ip, 0), loopback.Remove(ip))
}

// metric returns the MED of an owner's route. It is at least 1, and routers prefer the lowest value.
func metric(epoch uint64) int { return math.MaxInt32 - int(min(epoch, math.MaxInt32-1)) }

func route(ip netip.Addr) *netlink.Route {
	return &netlink.Route{
		Dst: netlink.NewIPNet(ip.AsSlice()), Table: config.BGPTable, Type: unix.RTN_BLACKHOLE, Protocol: unix.RTPROT_STATIC,
	}
}

// withdraw deletes the routes of an address, except for the route with the metric keep.
func withdraw(ip netip.Addr, keep int) error {
	r := route(ip)
	found, err := netlink.RouteListFiltered(netlink.FAMILY_ALL, r, netlink.RT_FILTER_TABLE|netlink.RT_FILTER_DST)
	if err != nil {
		return fmt.Errorf("list the routes of table %d: %w", r.Table, err)
	}
	for _, old := range found {
		if r.Priority = old.Priority; r.Priority == keep {
			continue
		}
		if err := netlink.RouteDel(r); err != nil && !errors.Is(err, unix.ESRCH) {
			return fmt.Errorf("delete the route of %s from table %d: %w", ip, r.Table, err)
		}
	}
	return nil
}
