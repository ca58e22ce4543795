package outbound

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"tandem/fsm/core"
	"tandem/sip/ipscope"
)

// Policy decides which IP addresses may be contacted. Its error wraps [ErrForbidden].
type Policy func(netip.Addr) error

// ErrForbidden means that a policy has prevented a connection.
var ErrForbidden = errors.New("the address is not allowed")

// Any is the policy for an address that the user of a command has typed on the same machine. It allows everything.
func Any(netip.Addr) error { return nil }

// Usual is the policy for an address that staff have configured. It allows loopback, private and public addresses, but not the
// link-local and other addresses at which clouds serve the machine's credentials.
func Usual(ip netip.Addr) error {
	if ip.IsLoopback() || ip.IsGlobalUnicast() && !within(ip, "fd00:ec2::254/128", "100.100.100.200/32") {
		return nil
	}
	return ErrForbidden
}

// Only returns the policy that allows just the given networks. Without networks, it allows what [Usual] allows. Its errors name
// the setting that lists the networks.
func Only(networks []netip.Prefix, setting string) Policy {
	return func(ip netip.Addr) error {
		if len(networks) == 0 && Usual(ip) == nil || slices.ContainsFunc(networks, func(p netip.Prefix) bool { return p.Contains(ip) }) {
			return nil
		}
		return fmt.Errorf("%w: see %s", ErrForbidden, setting)
	}
}

// Public returns the policy for an address that an unknown source has chosen. It allows public addresses and the given networks.
func Public(also []core.Prefix) Policy {
	return func(ip netip.Addr) error {
		if ipscope.Public(ip) || core.AnyContains(also, core.AddrFrom16(ip.As16(), 0)) {
			return nil
		}
		return ErrForbidden
	}
}

func within(ip netip.Addr, networks ...string) bool {
	return slices.ContainsFunc(networks, func(n string) bool { return netip.MustParsePrefix(n).Contains(ip) })
}
