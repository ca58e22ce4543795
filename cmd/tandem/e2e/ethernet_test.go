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

// ethernet is a network of hosts, each with a kernel's network of its own: a switch,
// what is plugged into it, and offices behind routers with NAT. Nothing is on loopback,
// and nothing leads out of it.
//
//	e := newEthernet(t)
//	carrier := e.host("carrier", "10.0.0.51")
//	office := e.office("office", "10.0.0.40") // phones at 192.168.1.10 and above
//	conn, err := office.listen(netip.MustParseAddrPort("192.168.1.10:5060"))
//	c := e.install("--service", "n1=10.0.0.21,n2=10.0.0.22,n3=10.0.0.23")
type ethernet struct {
	t    *testing.T
	edit func(string) string // changes the configuration files that install makes; may be nil
	// files limits the descriptors of a node; 0: to those of the test.
	files int
}

// host is a machine, or what stands for one: a network namespace.
type host struct {
	t    *testing.T
	name string
	ip   netip.Addr // its first one
}

// The switch, and where namespaces have their names.
const (
	netSwitch = "tandem-switch"
	netnsDir  = "/run/netns"
)

// newEthernet lays the cables of an empty network. It needs to be root.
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

// space makes a namespace that goes with the test.
func (e *ethernet) space(name string) {
	e.t.Helper()
	exec.Command("ip", "netns", "del", name).Run() //nolint:errcheck // of a test that was killed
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

// office plugs a router into the switch, with NAT like that of the router of an office,
// and returns the machine behind it. That has 192.168.1.10 to .19, and reaches the
// Ethernet as the public address. Ports of forward lead from there to 192.168.1.10.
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
	nft := exec.Command("ip", "netns", "exec", router.name, "nft", "-f", "-")
	nft.Stdin = strings.NewReader(rules + " }\n}\n")
	if out, err := nft.CombinedOutput(); err != nil {
		e.t.Fatalf("nft: %v: %s", err, out)
	}
	if err := router.do(func() error { return os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0) }); err != nil {
		e.t.Fatal(err)
	}
	return h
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

// do runs a function on the machine. Sockets that it opens stay there; goroutines that it
// starts do not.
func (h *host) do(fn func() error) error {
	done := make(chan error)
	go func() {
		// The thread is never given back: it ends with the goroutine, and the namespace with it.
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

// listen opens a UDP socket on the machine, as callers and carriers of package load want it.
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

// command is a program that is to run on the machine. Its process is the program itself.
func (h *host) command(program string, args ...string) *exec.Cmd {
	return exec.Command("ip", append([]string{"netns", "exec", h.name, program}, args...)...)
}
