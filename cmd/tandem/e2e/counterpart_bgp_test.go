//go:build e2e && counterparts

package e2e_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const frrConfig = `router bgp 65000
 bgp router-id 10.0.0.1
 neighbor nodes peer-group
 neighbor nodes remote-as 65001
 neighbor nodes advertisement-interval 0
 neighbor 10.0.0.11 peer-group nodes
 neighbor 10.0.0.12 peer-group nodes
 neighbor 10.0.0.13 peer-group nodes
`

// routeFRR starts FRR on the router, without any policy. It returns a function that runs commands in FRR's shell.
func (s *site) routeFRR() (vtysh func(commands ...string) string) {
	t := s.net.t
	dir := sharedDir(t, map[string]string{"zebra.conf": "", "bgpd.conf": frrConfig, "vtysh.conf": "", "run/": ""})
	run := filepath.Join(dir, "run")
	for _, daemon := range []string{"zebra", "bgpd"} {
		launch(t, dir, daemon, s.router.command("/usr/lib/frr/"+daemon, "-f", filepath.Join(dir, daemon+".conf"), "-i", filepath.Join(run, daemon+".pid"),
			"-z", filepath.Join(run, "zserv"), "--vty_socket", run, "-P", "0", "--log", "stdout")).awaitLog("starting: vty")
	}
	return func(commands ...string) string {
		args := []string{"--vty_socket", run, "--config_dir", dir}
		for _, c := range commands {
			args = append(args, "-c", c)
		}
		out, err := s.router.command("vtysh", args...).CombinedOutput()
		if err != nil {
			t.Fatalf("vtysh %q: %v\n%s", commands, err, out)
		}
		return string(out)
	}
}

// TestCounterpartFRR follows the manual's page "Move addresses with BGP", with BIRD on the nodes and FRR on the router.
func TestCounterpartFRR(t *testing.T) {
	const service = "203.0.113.21"
	s := newSite(t)
	vtysh := s.routeFRR()
	s.installBGP(routedServices, "10.0.0.1")
	s.hosts[0].awaitOutput("route show table 7946", service, true)
	within(t, time.Minute, "FRR discards the routes of three sessions", func() (bool, string) {
		out := vtysh("show bgp ipv4 summary")
		return strings.Count(out, "(Policy) (Policy)") == 3, out
	})
	s.router.awaitOutput("route", service, false)

	vtysh("configure", "route-map all permit 10", "exit", "router bgp 65000", "address-family ipv4 unicast",
		"neighbor nodes route-map all in", "neighbor nodes route-map all out", "end", "clear bgp ipv4 unicast * soft")
	s.router.awaitOutput("route get "+service, "via 10.0.0.11", true)
	within(t, time.Minute, "the best route returns to another node with its community", func() (bool, string) {
		out, _ := s.hosts[1].command("birdc", "-s", filepath.Join(filepath.Dir(s.file(1)), "bird.ctl"), "show route all "+service+"/32 table tandem4").CombinedOutput()
		return strings.Contains(string(out), "(65001, 7946, "), string(out) // the output includes any error
	})

	// The session of the dead host stays up for some seconds, so the router must follow the MED.
	s.kill(0, true)
	s.router.awaitOutput("route get "+service, "via 10.0.0.11", false)
	s.router.awaitOutput("route get "+service, "via 10.0.0.1", true)
	if out := vtysh("show bgp ipv4 " + service); !strings.Contains(out, "best (MED)") {
		t.Errorf("the MED has not decided:\n%s", out)
	}
}
