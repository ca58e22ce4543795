// Package loopback puts routed service addresses on the loopback interface, so that the host accepts their packets on
// every interface. It never tells the network about an address. A driver calls [Add] first and then does that itself.
package loopback

import (
	"errors"
	"fmt"
	"math"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// lifetime is the lifetime of an address in seconds. These 68 years distinguish it from the addresses of other programs.
const lifetime = math.MaxInt32

// Add adds ip to the loopback interface, unless it is already there. It needs CAP_NET_ADMIN.
func Add(ip netip.Addr) error {
	a := &netlink.Addr{IPNet: netlink.NewIPNet(ip.AsSlice()), ValidLft: lifetime}
	// Other programs must not get the address as their source address. The host scope prevents that for IPv4, and a
	// preferred lifetime of zero for IPv6.
	if ip.Is4() {
		a.Scope = unix.RT_SCOPE_HOST
	} else {
		a.Flags = unix.IFA_F_NODAD
	}
	if err := netlink.AddrReplace(device(), a); err != nil {
		return fmt.Errorf("add %s to lo: %w", ip, err)
	}
	return nil
}

// Remove removes ip from the loopback interface, if it is there.
func Remove(ip netip.Addr) error {
	err := netlink.AddrDel(device(), &netlink.Addr{IPNet: netlink.NewIPNet(ip.AsSlice())})
	if err != nil && !errors.Is(err, unix.EADDRNOTAVAIL) {
		return fmt.Errorf("remove %s from lo: %w", ip, err)
	}
	return nil
}

// Added returns the addresses that Add has added in this process or an earlier one.
func Added() ([]netip.Addr, error) {
	all, err := netlink.AddrList(device(), netlink.FAMILY_ALL)
	if err != nil {
		return nil, fmt.Errorf("list the addresses of lo: %w", err)
	}
	var added []netip.Addr
	for _, a := range all {
		if ip, ok := netip.AddrFromSlice(a.IP); ok && a.ValidLft > lifetime/2 && a.ValidLft <= lifetime {
			added = append(added, ip.Unmap())
		}
	}
	return added, nil
}

// device returns the loopback interface, which has the index 1 in every network namespace.
func device() netlink.Link {
	return &netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: 1, Name: "lo"}}
}
