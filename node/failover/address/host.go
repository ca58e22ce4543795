package address

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Interface is a network interface with the host's own addresses on it. Addresses added by this package are not
// included.
type Interface struct {
	Name     string
	Addrs    []netip.Prefix // each address with the prefix length of its network
	Ethernet bool
}

// Interfaces returns the network interfaces of this host.
func Interfaces() ([]Interface, error) {
	links, err := netlink.LinkList()
	if err != nil {
		return nil, fmt.Errorf("list interfaces: %w", err)
	}
	out := make([]Interface, 0, len(links))
	for _, l := range links {
		i := Interface{Name: l.Attrs().Name, Ethernet: len(l.Attrs().HardwareAddr) == len(broadcast) && l.Attrs().Flags&net.FlagLoopback == 0}
		addrs, err := netlink.AddrList(l, netlink.FAMILY_ALL)
		if err != nil {
			return nil, fmt.Errorf("addresses of %s: %w", i.Name, err)
		}
		for _, a := range addrs {
			if p, ok := prefixOf(a.IPNet); ok && !added(&a) && !p.Addr().IsLinkLocalUnicast() {
				i.Addrs = append(i.Addrs, p)
			}
		}
		out = append(out, i)
	}
	return out, nil
}

// added reports whether a was added by this package. Such an address has a full-length mask (/32 or /128) and a
// lifetime of at most validSeconds.
func added(a *netlink.Addr) bool {
	ones, bits := a.Mask.Size()
	return ones == bits && a.Flags&unix.IFA_F_PERMANENT == 0 && a.ValidLft <= validSeconds
}

func prefixOf(n *net.IPNet) (netip.Prefix, bool) {
	ip, ok := netip.AddrFromSlice(n.IP)
	ones, _ := n.Mask.Size()
	return netip.PrefixFrom(ip.Unmap(), ones), ok
}

// OwnerOf returns the name of the host's network interface on which the given IP address is configured.
func OwnerOf(all []Interface, ip netip.Addr) (name string, ok bool) {
	for _, i := range all {
		if slices.ContainsFunc(i.Addrs, func(p netip.Prefix) bool { return p.Addr() == ip }) {
			return i.Name, true
		}
	}
	return "", false
}

// NetworkOf returns the name of the Ethernet interface whose network contains ip. If several networks contain it, the
// longest prefix wins, as in IP routing.
func NetworkOf(all []Interface, ip netip.Addr) (name string, ok bool) {
	best := -1
	for _, i := range all {
		for _, p := range i.Addrs {
			if i.Ethernet && p.Bits() < p.Addr().BitLen() && p.Bits() > best && p.Contains(ip) {
				name, best = i.Name, p.Bits()
			}
		}
	}
	return name, best >= 0
}

// Place chooses the network interface to which the service address ip should be added, and returns its name. The
// argument "given" names the configured interface, which must be an Ethernet interface. If it is empty, ip must lie in
// a network of this host. Place returns an error wrapping ErrOwn if ip is one of the host's own addresses.
func Place(all []Interface, ip netip.Addr, given string) (string, error) {
	if at, ok := OwnerOf(all, ip); ok {
		return "", fmt.Errorf("%s is %w, on %s", ip, ErrOwn, at)
	}
	if given == "" {
		at, ok := NetworkOf(all, ip)
		if !ok {
			return "", fmt.Errorf("%s is not in any network of this host (%s)", ip, Describe(all))
		}
		return at, nil
	}
	n := slices.IndexFunc(all, func(i Interface) bool { return i.Name == given })
	switch {
	case n < 0:
		return "", fmt.Errorf("interface %s not found (%s)", given, Describe(all))
	case !all[n].Ethernet:
		return "", fmt.Errorf("interface %s is not Ethernet, so the move of %s could not be announced with ARP", given, ip)
	}
	return given, nil
}

// ErrOwn is returned for an address that belongs to the host itself. Moving such an address would take the host off the
// network.
var ErrOwn = errors.New("one of this host's own addresses")

// Describe lists the interfaces other than lo with their networks, for use in error messages.
func Describe(all []Interface) string {
	var parts []string
	for _, i := range all {
		if i.Name != "lo" {
			parts = append(parts, strings.TrimSpace(i.Name+" "+strings.Trim(fmt.Sprint(i.Addrs), "[]")))
		}
	}
	if len(parts) == 0 {
		return "its only interface is lo"
	}
	return "it has " + strings.Join(parts, ", ")
}

// Here reports whether the kernel delivers packets for ip to this host. That is the case if ip is assigned to an
// interface, or if its whole network is routed as local.
func Here(ip netip.Addr) (bool, error) {
	routes, err := netlink.RouteGet(ip.AsSlice())
	if errors.Is(err, unix.ENETUNREACH) || errors.Is(err, unix.EHOSTUNREACH) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("route to %s: %w", ip, err)
	}
	return slices.ContainsFunc(routes, func(r netlink.Route) bool { return r.Type == unix.RTN_LOCAL }), nil
}
