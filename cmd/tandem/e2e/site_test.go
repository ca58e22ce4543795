//go:build e2e

package e2e_test

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// site is a cluster behind a router. The customer and the carrier are outside, each on its own link to the router.
type site struct {
	*installed
	net                       *ethernet
	router, customer, carrier *host
	birds                     [3]*process // the nodes' BGP daemons, if any
}

// routedServices are service addresses outside the nodes' network.
const routedServices = "n1=203.0.113.21,n2=203.0.113.22,n3=203.0.113.23"

// newSite creates the network of a site, without the cluster.
func newSite(t *testing.T) *site {
	e := newEthernet(t)
	s := &site{net: e, router: e.host("router", "10.0.0.1")}
	s.router.sysctl("ipv4/ip_forward", "1")
	e.ip("-n", s.router.name, "route", "add", "blackhole", "203.0.113.0/24")
	outside := func(name, network string) *host {
		h := &host{t: t, name: "tandem-" + name, ip: netip.MustParseAddr(network + "2")}
		e.space(h.name)
		e.ip("link", "add", "name", "to-"+name, "up", "netns", s.router.name, "type", "veth", "peer", "name", "eth0", "netns", h.name)
		e.ip("-n", s.router.name, "addr", "add", network+"1/24", "dev", "to-"+name)
		e.ip("-n", h.name, "link", "set", "eth0", "up")
		h.has(network + "2/24")
		e.ip("-n", h.name, "route", "add", "default", "via", network+"1")
		return h
	}
	s.customer, s.carrier = outside("customer", "192.0.2."), outside("carrier", "198.51.100.")
	e.prepare = func(_ int, h *host) { e.ip("-n", h.name, "route", "add", "default", "via", "10.0.0.1") }
	return s
}

// bird starts BIRD on a host, with the file bird.conf in dir. The control socket is bird.ctl in the same directory.
func (h *host) bird(dir string) *process {
	return launch(h.t, dir, "bird", h.command("bird", "-f", "-c", "bird.conf", "-s", "bird.ctl"))
}

// routeBGP starts BIRD on the router, with a session to each neighbour. The router has no BFD, so the session of a dead
// host stays up for at least 6 s.
func (s *site) routeBGP(version int, neighbours ...string) *process {
	text := fmt.Sprintf("router id 10.0.0.1; protocol device {} protocol kernel { ipv%d { export all; }; }\n", version)
	for _, ip := range neighbours {
		text += fmt.Sprintf("protocol bgp { local as 65000; neighbor %s as 65001; passive; error wait time 1, 1;\n"+
			"ipv%d { import all; export all; }; }\n", ip, version)
	}
	dir := s.net.t.TempDir()
	succeeds(s.net.t, os.WriteFile(filepath.Join(dir, "bird.conf"), []byte(text), 0o600))
	return s.router.bird(dir)
}

// installBGP installs a cluster whose hosts run BIRD with the configuration that init writes.
func (s *site) installBGP(services, router string) {
	s.net.boot = func(c *installed, node int) []string {
		if s.birds[node] == nil {
			for i, h := range c.hosts {
				text, err := os.ReadFile(c.file(i))
				succeeds(c.t, err)
				succeeds(c.t, os.WriteFile(c.file(i), fmt.Appendf(text, "[bgp]\nsocket = \"n%d/bird.ctl\"\n", i+1), 0o600))
				s.birds[i] = h.bird(filepath.Dir(c.file(i)))
			}
		} else if !s.birds[node].running() {
			s.birds[node] = c.hosts[node].bird(filepath.Dir(c.file(node)))
		}
		c.awaitCheck(node, "is valid")
		return nil
	}
	s.installed = s.net.install("--service", services, "--move", "bgp", "--bgp-as", "65001", "--bgp-router", router+"@65000")
}

// awaitCheck waits until "tandem config check" prints a text on a node's host.
func (s *installed) awaitCheck(node int, want string, env ...string) {
	s.t.Helper()
	within(s.t, 30*time.Second, "config check says "+want, func() (bool, string) {
		cmd := s.hosts[node].command(s.exe, "config", "check", s.file(node))
		cmd.Dir, cmd.Env = s.dir, append(os.Environ(), env...)
		out, _ := cmd.CombinedOutput() // the output includes any error
		return strings.Contains(string(out), want), string(out)
	})
}

// awaitOutput waits until the output of an ip command on the host contains a text, or until it no longer does.
func (h *host) awaitOutput(command, text string, want bool) {
	h.t.Helper()
	within(h.t, 40*time.Second, fmt.Sprintf("%s: ip %s shows %q: %v", h.name, command, text, want), func() (bool, string) {
		out, _ := h.command("ip", strings.Fields(command)...).CombinedOutput() // the output includes any error
		return strings.Contains(string(out), text) == want, string(out)
	})
}

// TestBGP moves an IPv6 address through a real router. "make networks" does the same for IPv4, with calls.
func TestBGP(t *testing.T) {
	const service, announced = "2001:db8:5::21", "-6 route show table 7946"
	s := newSite(t)
	s.net.prepare = func(node int, h *host) {
		s.net.ip("-n", h.name, "addr", "add", fmt.Sprintf("2001:db8::1%d/64", node+1), "dev", "eth0", "nodad")
	}
	s.net.ip("-n", s.router.name, "addr", "add", "2001:db8::1/64", "dev", "eth0", "nodad")
	router := s.routeBGP(6, "2001:db8::11", "2001:db8::12", "2001:db8::13")
	s.installBGP("n1="+service+",n2=2001:db8:5::22,n3=2001:db8:5::23", "2001:db8::1")
	s.router.awaitOutput("route get "+service, "via 2001:db8::11", true)

	// Without the MED, the router would keep the route of n1, which has the lowest router ID.
	s.kill(0, true)
	s.router.awaitOutput("route get "+service, "via 2001:db8::11", false)
	s.router.awaitOutput("route get "+service, "via 2001:db8::1", true)
	s.hosts[0].awaitOutput(announced, service, true)

	s.kill(1, false)
	s.hosts[1].awaitOutput(announced, "2001:db8:5:", false) // the watchdog cleans up
	s.kill(2, false)
	s.start(0)
	s.hosts[0].awaitOutput(announced, service, false) // the next process cleans up, even without a majority
	s.hosts[0].awaitOutput("address", service, false)

	router.kill()
	s.awaitCheck(1, "no BGP session is established")
	s.birds[1].kill()
	s.awaitCheck(1, "start BIRD")
}
