//go:build e2e

package e2e_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// ethernet is an isolated network of hosts, each in its own network namespace. It consists of an Ethernet switch, the
// hosts that are connected to it, and offices behind NAT routers. No traffic uses loopback or leaves this network.
//
//	e := newEthernet(t)
//	carrier := e.host("carrier", "10.0.0.51")
//	office := e.office("office", "10.0.0.40") // phones at 192.168.1.10 and above
//	conn, err := office.listen(netip.MustParseAddrPort("192.168.1.10:5060"))
//	c := e.install("--service", "n1=10.0.0.21,n2=10.0.0.22,n3=10.0.0.23")
type ethernet struct {
	t    *testing.T
	edit func(string) string // changes the configuration files that install makes; may be nil
	// nodes is the number of nodes that install creates, at most 9. If it is 0, there are three.
	nodes int
	// files is the limit on a node's file descriptors. If it is 0, the node inherits the test's limit.
	files int
	// prepare is called for the host of each node before install starts the node; may be nil.
	prepare func(node int, h *host)
	// boot is called before each start of a node, and returns variables for the node's environment; may be nil.
	boot func(s *installed, node int) []string
}

// host is a network namespace that simulates a machine.
type host struct {
	t    *testing.T
	name string
	ip   netip.Addr // the host's first address
}

// The namespace of the Ethernet switch, and the directory that holds the names of namespaces.
const (
	netSwitch = "tandem-switch"
	netnsDir  = "/run/netns"
)

// newEthernet creates a network without hosts. It requires root.
func newEthernet(t *testing.T) *ethernet {
	t.Helper()
	e := &ethernet{t: t}
	e.space(netSwitch)
	e.ip("-n", netSwitch, "link", "add", "br0", "type", "bridge")
	e.ip("-n", netSwitch, "link", "set", "br0", "up")
	return e
}

// ip runs the system's ip command.
func (e *ethernet) ip(args ...string) {
	e.t.Helper()
	if out, err := exec.Command("ip", args...).CombinedOutput(); err != nil {
		e.t.Fatalf("ip %s: %v: %s", strings.Join(args, " "), err, out)
	}
}

// space creates a network namespace that is deleted when the test ends.
func (e *ethernet) space(name string) {
	e.t.Helper()
	exec.Command("ip", "netns", "del", name).Run() //nolint:errcheck // may be left over from a test that was killed
	e.ip("netns", "add", name)
	e.t.Cleanup(func() { e.ip("netns", "del", name) })
	e.ip("-n", name, "link", "set", "lo", "up")
}

// host plugs a machine with an address of 10.0.0.0/24 into the switch. Names have at most
// ten letters.
func (e *ethernet) host(name, ip string) *host {
	e.t.Helper()
	h := &host{t: e.t, name: "tandem-" + name, ip: netip.MustParseAddr(ip)}
	e.space(h.name)
	e.ip("link", "add", h.port(), "netns", netSwitch, "type", "veth", "peer", "name", "eth0", "netns", h.name)
	e.ip("-n", netSwitch, "link", "set", h.port(), "master", "br0", "up")
	e.ip("-n", h.name, "link", "set", "eth0", "up")
	h.has(ip + "/24")
	return h
}

// office connects a typical office NAT router to the Ethernet switch, and returns the machine behind it. The machine
// has the addresses 192.168.1.10 to .19, and appears on the Ethernet as the public address. The router forwards the
// ports in forward to 192.168.1.10.
func (e *ethernet) office(name, public string, forward ...string) *host {
	e.t.Helper()
	router := e.host(name+"-gw", public)
	h := &host{t: e.t, name: "tandem-" + name, ip: netip.MustParseAddr("192.168.1.10")}
	e.space(h.name)
	e.ip("link", "add", "inside", "netns", router.name, "type", "veth", "peer", "name", "eth0", "netns", h.name)
	e.ip("-n", router.name, "addr", "add", "192.168.1.1/24", "dev", "inside")
	e.ip("-n", router.name, "link", "set", "inside", "up")
	e.ip("-n", h.name, "link", "set", "eth0", "up")
	for i := range 10 {
		h.has(fmt.Sprintf("192.168.1.%d/24", 10+i))
	}
	e.ip("-n", h.name, "route", "add", "default", "via", "192.168.1.1")
	rules := "table ip nat {\n chain out { type nat hook postrouting priority 100; oifname eth0 masquerade; }\n" +
		" chain in { type nat hook prerouting priority -100; \n"
	for _, port := range forward {
		rules += "  iifname eth0 udp dport " + port + " dnat to 192.168.1.10;\n"
	}
	router.nft(rules + " }\n}\n")
	router.sysctl("ipv4/ip_forward", "1")
	return h
}

// nft changes the machine's packet filter in one transaction.
func (h *host) nft(rules string) {
	h.t.Helper()
	cmd := h.command("nft", "-f", "-")
	cmd.Stdin = strings.NewReader(rules)
	if out, err := cmd.CombinedOutput(); err != nil {
		h.t.Errorf("nft: %v: %s", err, out)
	}
}

// sysctl changes a setting in the machine's /proc/sys/net.
func (h *host) sysctl(name, value string) {
	h.t.Helper()
	succeeds(h.t, h.do(func() error { return os.WriteFile("/proc/sys/net/"+name, []byte(value), 0) }))
}

// port is the name of the machine's port at the switch.
func (h *host) port() string { return "p-" + strings.TrimPrefix(h.name, "tandem-") }

// has gives the machine a further address, such as "10.0.0.52/24".
func (h *host) has(prefix string) {
	h.t.Helper()
	if out, err := exec.Command("ip", "-n", h.name, "addr", "add", prefix, "dev", "eth0").CombinedOutput(); err != nil {
		h.t.Fatalf("ip addr add %s: %v: %s", prefix, err, out)
	}
}

// plug connects the machine with the switch, or pulls its cable.
func (h *host) plug(in bool) {
	h.t.Helper()
	state := "down"
	if in {
		state = "up"
	}
	if out, err := exec.Command("ip", "-n", netSwitch, "link", "set", h.port(), state).CombinedOutput(); err != nil {
		h.t.Fatalf("ip link set %s %s: %v: %s", h.port(), state, err, out)
	}
}

// do runs a function in the machine's namespace. Sockets that the function opens stay in the namespace, but goroutines
// that it starts run outside.
func (h *host) do(fn func() error) error {
	done := make(chan error)
	go func() {
		// The thread is never unlocked, so it exits with the goroutine and no other code runs in its namespace.
		runtime.LockOSThread()
		space, err := os.Open(filepath.Join(netnsDir, h.name))
		if err == nil {
			err = errors.Join(unix.Setns(int(space.Fd()), unix.CLONE_NEWNET), space.Close())
		}
		if err == nil {
			err = fn()
		}
		done <- err
	}()
	return <-done
}

// listen opens a UDP socket on the machine, for the callers and carriers of package load.
func (h *host) listen(a netip.AddrPort) (conn net.PacketConn, err error) {
	err = h.do(func() error {
		conn, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(a))
		return err
	})
	return conn, err
}

// dial connects from the machine, to an IP address.
func (h *host) dial(ctx context.Context, network, addr string) (conn net.Conn, err error) {
	err = h.do(func() error {
		conn, err = (&net.Dialer{}).DialContext(ctx, network, addr)
		return err
	})
	return conn, err
}

// command returns a command that runs a program on the machine. No wrapper process remains, so signals reach the
// program directly.
func (h *host) command(program string, args ...string) *exec.Cmd {
	return exec.Command("ip", append([]string{"netns", "exec", h.name, program}, args...)...)
}
