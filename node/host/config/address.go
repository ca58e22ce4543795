package config

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"tandem/fsm/directory"
	"tandem/fsm/members"
	"tandem/sip/ipscope"
)

// Moves reports whether this IP address moves to another host during a node failover.
func (a *Address) Moves() bool { return slices.Contains(MovingKinds(), a.Move) }

// MovingKinds returns the values of the setting address.move with which an address moves between hosts.
func MovingKinds() []string {
	return []string{members.MoveNetlink, members.MoveBGP, members.MoveAWS, members.MoveHetzner, members.MoveHook}
}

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
		return "address", "is not allowed on a witness, which takes no calls: remove the address or the witness role"
	case len(c.Address) > maxAddresses:
		return "address", fmt.Sprintf("has %d entries, but the limit is %d", len(c.Address), maxAddresses)
	}
	return "", ""
}

// checkAddress validates the service address at index i.
func (c *Config) checkAddress(i int) (key, problem string) {
	a := &c.Address[i]
	ip, err := netip.ParseAddr(a.IP)
	named := err != nil && a.IP == c.Cluster.Bind // [Load] checks the address again when it has resolved the name
	if err != nil && !named || ip.IsUnspecified() {
		return "address.ip", fmt.Sprintf("%q is not an IP address (wildcards are not allowed)", a.IP)
	}
	if slices.ContainsFunc(c.Address[:i], func(other Address) bool { return other.IP == a.IP }) {
		return "address.ip", a.IP + " is listed twice"
	}
	if _, err := netip.ParseAddr(a.Public); err != nil && a.Public != a.IP && (len(a.Public) > maxName || !directory.IsHostName(a.Public)) {
		return "address.public", fmt.Sprintf("%q is neither an IP address nor a host name of up to %d characters", a.Public, maxName)
	}
	if len(a.Networks) > members.MaxNetworks {
		return "address.networks", fmt.Sprintf("has %d entries, but the limit is %d", len(a.Networks), members.MaxNetworks)
	}
	for _, text := range a.Networks {
		if network, err := netip.ParsePrefix(text); err != nil || network.Addr().Is4() != ip.Is4() && !named {
			return "address.networks", fmt.Sprintf("%q is not a network of the same IP version as %s: write it like 172.16.5.0/24", text, ip)
		}
	}
	if key, problem := oneOf("address.move", a.Move, append(MovingKinds(), members.MoveReinvite, members.MoveBind)...); problem != "" {
		return key, problem
	}
	switch {
	case len(a.Networks) > 0 && slices.ContainsFunc(c.Address, func(b Address) bool { return (a.Move == members.MoveReinvite) != (b.Move == members.MoveReinvite) }):
		return "address.move", `must be "reinvite" for all addresses or for none, because a call can use ` + a.IP + " together with another address"
	case a.Move == members.MoveHook && a.Hook == "":
		return "address.hook", "is missing: move = \"hook\" needs a program"
	case a.Move != members.MoveHook && a.Hook != "":
		return "address.hook", fmt.Sprintf(`has no effect, because move is %q and not "hook"`, a.Move)
	case a.Move != members.MoveNetlink && a.Interface != "":
		return "address.interface", fmt.Sprintf(`has no effect, because move is %q and not "netlink"`, a.Move)
	case a.Moves() && a.Move != members.MoveHook && ip.IsLoopback():
		return "address.move", a.IP + ` is a loopback address, which exists on every node: use "bind"`
	case a.Move == members.MoveAWS && (!ip.Is4() || ipscope.Private(ip)):
		return "address.ip", a.IP + ` is not a public IPv4 address: with move = "aws", enter the Elastic IP itself`
	case a.Moves():
		return c.checkOwn(a, c.Cluster.Join)
	}
	return "", ""
}

// checkAWS validates the [aws] table.
func (c *Config) checkAWS() (key, problem string) {
	used := slices.ContainsFunc(c.Address, func(a Address) bool { return a.Move == members.MoveAWS })
	if used && (c.AWS.Region == "" || strings.Trim(c.AWS.Region, "abcdefghijklmnopqrstuvwxyz0123456789-") != "") {
		return "aws.region", fmt.Sprintf(`%q is not a region: move = "aws" needs a region such as "eu-central-1"`, c.AWS.Region)
	}
	return "", ""
}

// CheckPeers returns an [Error] if a movable service address belongs to a peer that cluster.join gives by name. The function
// resolve replaces the names in a list of peers with their addresses.
func (c *Config) CheckPeers(resolve func(peers []string) []string) error {
	peers := sync.OnceValue(func() []string { return resolve(c.Cluster.Join) })
	for i := range c.Address {
		if a := &c.Address[i]; a.Moves() {
			if key, problem := c.checkOwn(a, peers()); problem != "" {
				return &Error{Key: key, Entry: i + 1, Problem: problem}
			}
		}
	}
	return nil
}

// checkOwn rejects a movable service address that is also a host's permanent IP address, because moving it would take
// that host off the network.
func (c *Config) checkOwn(a *Address, peers []string) (key, problem string) {
	const instead = `use a spare address that no host has, or set move = "reinvite" so that calls continue on another node's address`
	if a.IP == c.Cluster.Bind {
		return "address.ip", a.IP + " is this host's own address (cluster.bind), and moving it would take the host off the network; " + instead
	}
	for _, peer := range peers {
		if at, err := netip.ParseAddrPort(peer); err == nil && at.Addr().String() == a.IP {
			return "address.ip", a.IP + " belongs to another host (cluster.join); " + instead
		}
	}
	return "", ""
}
