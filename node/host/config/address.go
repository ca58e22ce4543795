package config

import (
	"fmt"
	"net/netip"
	"slices"

	"tandem/fsm/directory"
)

// The values of address.move, which determines how calls continue when the node that has their address dies.
const (
	moveBind     = "bind"
	moveNetlink  = "netlink"
	moveHook     = "hook"
	moveReinvite = "reinvite"
)

// Moves reports whether the address moves to a host that does not already have it (netlink or hook).
func (a *Address) Moves() bool { return a.Move == moveNetlink || a.Move == moveHook }

// service returns the configured service address with the given IP address, or nil if there is none.
func (c *Config) service(ip netip.Addr) *Address {
	for i := range c.Address {
		if at, err := netip.ParseAddr(c.Address[i].IP); err == nil && at == ip {
			return &c.Address[i]
		}
	}
	return nil
}

// checkService validates the number of service addresses for the node's role.
func (c *Config) checkService() (key, problem string) {
	switch {
	case len(c.Address) == 0 && !c.Witness():
		return "address", "is missing: a full node needs at least one [[address]] with an ip"
	case len(c.Address) > 0 && c.Witness():
		return "address", "is there, but a witness takes no calls: remove it, or the role"
	case len(c.Address) > maxAddresses:
		return "address", fmt.Sprintf("has %d entries, the most are %d", len(c.Address), maxAddresses)
	}
	return "", ""
}

// checkAddress validates the service address at index i.
func (c *Config) checkAddress(i int) (key, problem string) {
	a := &c.Address[i]
	ip, err := netip.ParseAddr(a.IP)
	if err != nil || ip.IsUnspecified() {
		return "address.ip", fmt.Sprintf("%q is not an IP address (wildcards are not allowed)", a.IP)
	}
	if slices.ContainsFunc(c.Address[:i], func(other Address) bool { return other.IP == a.IP }) {
		return "address.ip", a.IP + " is there twice"
	}
	if _, err := netip.ParseAddr(a.Public); err != nil && (len(a.Public) > maxName || !directory.IsHostName(a.Public)) {
		return "address.public", fmt.Sprintf("%q is neither an IP address nor a host name of up to %d letters", a.Public, maxName)
	}
	if key, problem := oneOf("address.move", a.Move, moveBind, moveNetlink, moveHook, moveReinvite); problem != "" {
		return key, problem
	}
	switch {
	case a.Move == moveHook && a.Hook == "":
		return "address.hook", "is missing: move = \"hook\" needs a program"
	case a.Move != moveHook && a.Hook != "":
		return "address.hook", fmt.Sprintf("is never called: move is %q, not \"hook\"", a.Move)
	case a.Move != moveNetlink && a.Interface != "":
		return "address.interface", fmt.Sprintf("says nothing: move is %q, not \"netlink\"", a.Move)
	case a.Move == moveNetlink && ip.IsLoopback():
		return "address.move", a.IP + " is a loopback address, which every node has: want \"bind\""
	case a.Moves():
		return c.checkOwn(a)
	}
	return "", ""
}

// checkOwn rejects a movable address that is a host's own address, because moving it would take that host off the
// network.
func (c *Config) checkOwn(a *Address) (key, problem string) {
	const instead = "write an address that no host has, or move = \"reinvite\", with which calls go on from the address of another node"
	if a.IP == c.Cluster.Bind {
		return "address.ip", a.IP + " is this host's own address (cluster.bind): if it moved, the host would be off the network; " + instead
	}
	for _, peer := range c.Cluster.Join {
		if at, err := netip.ParseAddrPort(peer); err == nil && at.Addr().String() == a.IP {
			return "address.ip", a.IP + " is the own address of another host (cluster.join); " + instead
		}
	}
	return "", ""
}
