package faults

import (
	"bytes"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/vishvananda/netlink"

	"tandem/chaos"
)

// Hears reports whether an ARP or neighbour discovery frame would reach this node if the injected partitions were real.
// A reply needs both directions. Senders are recognised only if their cluster address is on the same Ethernet.
func (f *Faults) Hears(sender net.HardwareAddr, reply bool) bool {
	cuts := slices.DeleteFunc(slices.Clone(f.Playing().Faults), func(x chaos.Fault) bool {
		return x.Kind != chaos.Partition && x.Kind != chaos.Cut && x.Kind != chaos.Unplug
	})
	if len(cuts) == 0 {
		return true
	}
	peer := f.peerWith(sender)
	return peer == "" || !slices.ContainsFunc(cuts, func(x chaos.Fault) bool {
		return x.Between(peer, f.node) || reply && x.Between(f.node, peer)
	})
}

// peerWith returns the name of the node with a MAC address, or "" if the kernel knows no such neighbour.
func (f *Faults) peerWith(mac net.HardwareAddr) string {
	neighbours, _ := netlink.NeighList(0, netlink.FAMILY_ALL)
	f.mu.Lock()
	defer f.mu.Unlock()
	for addr, name := range f.names {
		host, _, _ := net.SplitHostPort(addr)
		if slices.ContainsFunc(neighbours, func(n netlink.Neigh) bool { return n.IP.String() == host && bytes.Equal(n.HardwareAddr, mac) }) {
			return name
		}
	}
	return ""
}

// unplug drops all traffic on the host's network interfaces for d. The kernel ends the fault, so the host comes back even
// if this process dies. With dryRun, unplug only tests whether it could do so. It does nothing on a shared host.
func (h *Host) unplug(d time.Duration, dryRun bool) error {
	if !h.Dedicated {
		return nil
	}
	all, err := net.Interfaces()
	if err != nil {
		return err
	}
	const table = "netdev tandem_unplug"
	script := fmt.Sprintf("add table %[1]s\ndelete table %[1]s\nadd table %[1]s\nadd set %[1]s down { type iface_index; flags timeout; }\n", table)
	for _, dev := range all {
		if dev.Flags&net.FlagLoopback != 0 || dev.Flags&net.FlagUp == 0 {
			continue
		}
		script += fmt.Sprintf("add element %s down { %q timeout %dms }\n", table, dev.Name, max(d.Milliseconds(), 1))
		for hook, match := range map[string]string{"ingress": "iif", "egress": "oif"} {
			chain := fmt.Sprintf("%s %s%d", table, hook, dev.Index)
			script += fmt.Sprintf("add chain %[1]s { type filter hook %[2]s device %[3]q priority -500; }\nadd rule %[1]s %[4]s @down drop\n", chain, hook, dev.Name, match)
		}
	}
	cmd := exec.Command("nft", "--file", "-")
	if cmd.Stdin = strings.NewReader(script); dryRun {
		cmd.Args = append(cmd.Args, "--check")
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("cutting the network needs the program nft, Linux 5.16 and CAP_NET_ADMIN: %w: %.200s", err, out)
	}
	return nil
}
