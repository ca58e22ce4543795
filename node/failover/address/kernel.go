package address

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Kernel is the part of a host's operating system that moves addresses on an Ethernet. The simulator has its own
// implementation. The argument name is the name of an interface.
type Kernel interface {
	// Interfaces is like the function [Interfaces].
	Interfaces() ([]Interface, error)
	// Carrier returns an error if the interface has no link.
	Carrier(name string) error
	// Router returns the interface's default router for IPv4 or IPv6, and the permanent address from which this host
	// reaches the router. Each result is invalid if there is no such address.
	Router(name string, is4 bool) (router, from netip.Addr)
	// Renew adds an address for one second, or extends its lifetime to one second.
	Renew(name string, ip netip.Addr) error
	// Reserve returns a Kernel whose Renew works even if the process has no free file descriptor, until release is called.
	Reserve() (_ Kernel, release func(), _ error)
	// Remove removes an address if the interface has it.
	Remove(name string, ip netip.Addr) error
	// Listen opens a socket for ARP and neighbour discovery, and returns it with the interface's MAC address.
	Listen(name string) (FrameConn, net.HardwareAddr, error)
}

// FrameConn reads and writes one Ethernet frame in each call.
type FrameConn interface {
	io.ReadWriteCloser
	SetReadDeadline(time.Time) error
}

// linux is the Kernel of a real host. It needs CAP_NET_ADMIN and CAP_NET_RAW.
type linux struct {
	renewals netlink.Handle // the zero value opens a socket for each request
}

func (linux) Interfaces() ([]Interface, error) { return Interfaces() }
func (linux) Carrier(name string) error        { return carrier(name) }

func (linux) Router(name string, is4 bool) (router, from netip.Addr) {
	remote := netip.MustParseAddr("2000::1") // only a default route leads to these two addresses
	if is4 {
		remote = netip.MustParseAddr("192.0.0.8")
	}
	all, _ := Interfaces() // if this fails, the router is probed without a source address
	options := &netlink.RouteGetOptions{Oif: name}
	for _, i := range all {
		if n := slices.IndexFunc(i.Addrs, func(p netip.Prefix) bool { return p.Addr().Is4() == is4 }); i.Name == name && n >= 0 {
			from = i.Addrs[n].Addr()
			options.SrcAddr = from.AsSlice() // hosts with several interfaces often route by source address
		}
	}
	if routes, err := netlink.RouteGetWithOptions(remote.AsSlice(), options); err == nil && len(routes) > 0 {
		router, _ = netip.AddrFromSlice(routes[0].Gw)
	}
	return router.Unmap(), from
}

func (linux) Reserve() (Kernel, func(), error) {
	h, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err == nil {
		if err = h.SetSocketTimeout(netlink.GetSocketTimeout()); err == nil {
			return linux{*h}, h.Close, nil
		}
		h.Close()
	}
	return nil, nil, fmt.Errorf("netlink socket: %w", err)
}

func (k linux) Renew(name string, ip netip.Addr) error {
	dev, err := k.renewals.LinkByName(name)
	if err != nil {
		return fmt.Errorf("interface %s: %w", name, err)
	}
	a := kernelAddr(ip)
	a.ValidLft, a.PreferedLft = validSeconds, validSeconds
	if err := k.renewals.AddrReplace(dev, a); err != nil {
		return fmt.Errorf("add %s to %s: %w", ip, name, err)
	}
	return nil
}

func (linux) Remove(name string, ip netip.Addr) error {
	dev, err := netlink.LinkByName(name)
	if err != nil {
		return fmt.Errorf("interface %s: %w", name, err)
	}
	err = netlink.AddrDel(dev, kernelAddr(ip))
	if err != nil && !errors.Is(err, unix.EADDRNOTAVAIL) {
		return fmt.Errorf("remove %s from %s: %w", ip, name, err)
	}
	return nil
}

// kernelAddr returns ip as a /32 or /128 address. It disables the kernel's duplicate address detection for IPv6, which
// would make the address unusable for a second.
func kernelAddr(ip netip.Addr) *netlink.Addr {
	a := &netlink.Addr{IPNet: &net.IPNet{IP: ip.AsSlice(), Mask: net.CIDRMask(ip.BitLen(), ip.BitLen())}}
	if ip.Is6() {
		a.Flags = unix.IFA_F_NODAD
	}
	return a
}

func (linux) Listen(name string) (FrameConn, net.HardwareAddr, error) {
	dev, err := net.InterfaceByName(name)
	if err != nil {
		return nil, nil, fmt.Errorf("interface %s: %w", name, err)
	}
	if len(dev.HardwareAddr) != len(broadcast) {
		return nil, nil, fmt.Errorf("interface %s has no Ethernet address", name)
	}
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, nil, fmt.Errorf("packet socket on %s: %w", name, err)
	}
	// Attach the packet filter before binding. Otherwise the socket would receive all traffic of the interface, instead
	// of only the packets in which another host may claim an IP address.
	if err = onlyClaims(fd); err == nil {
		err = unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: network(unix.ETH_P_ALL), Ifindex: dev.Index})
	}
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("packet socket on %s: %w", name, err), unix.Close(fd))
	}
	return packetSocket{os.NewFile(uintptr(fd), "packet "+name), dev.Index}, dev.HardwareAddr, nil
}

// network converts a 16-bit number to network byte order by swapping its bytes.
func network(n uint16) uint16 { return n<<8 | n>>8 }

// onlyClaims attaches a classic BPF filter to fd that passes only ARP frames, neighbour solicitations and neighbour
// advertisements.
func onlyClaims(fd int) error {
	program := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_H | unix.BPF_ABS, K: 12}, // Ethernet type
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: etherARP, Jt: 6},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: etherIPv6, Jf: 6},
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: etherSize + 6}, // IPv6 next header
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: icmpv6, Jf: 4},
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: etherSize + ipv6Size}, // ICMPv6 type
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: ndSolicit, Jt: 1},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: ndAdvert, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: maxFrame},
		{Code: unix.BPF_RET | unix.BPF_K, K: 0},
	}
	return unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER,
		&unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]})
}

// packetSocket is an AF_PACKET socket on the interface with the given index.
type packetSocket struct {
	*os.File
	index int
}

func (s packetSocket) Write(frame []byte) (int, error) {
	raw, err := s.SyscallConn()
	if err != nil {
		return 0, err
	}
	var sent error
	err = raw.Write(func(fd uintptr) bool {
		sent = unix.Sendto(int(fd), frame, 0, &unix.SockaddrLinklayer{Ifindex: s.index, Halen: uint8(len(broadcast))})
		return !errors.Is(sent, unix.EAGAIN)
	})
	return len(frame), errors.Join(err, sent)
}
