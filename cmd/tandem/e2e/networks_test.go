//go:build e2e && networks

package e2e_test

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"tandem/cmd/tandem/internal/objects"
	"tandem/cmd/tandem/lab/load"
	"tandem/cmd/tandem/lab/verdict"
	"tandem/node/client"
)

// proxyPorts lists the transports of testdata/proxy.cfg. The second digit of a called number is an index into it.
var proxyPorts = [...]struct {
	transport string
	port      uint16
}{{"udp", 5060}, {"tcp", 5062}, {"tls", 5061}}

// faultLasts is how long each fault lasts. It is longer than any silence that a cell allows.
const faultLasts = 8 * time.Second

// cell is one fault on one kind of network. The fault strikes the leader, which carries all calls.
type cell struct {
	*site
	cloud    *cloud    // nil outside AWS
	cutovers *cutovers // nil outside a cloud
	victim   int
	calls    *voices
	struck   time.Time
	silence  time.Duration // the longest silence allowed
	planned  bool          // the fault must cause no outage
}

// TestNetworks runs each fault on each kind of network, and prints the table of the manual page "failover-times". The
// customer and the carrier are each behind a Kamailio, and use UDP, TCP and TLS at the same time. The test asserts
// elapsed times, so it needs an idle machine.
func TestNetworks(t *testing.T) {
	table := "| Network | Fault | UDP | TCP | TLS | Answered calls lost | Ringing calls lost | New calls failed |\n|---|---|---|---|---|---|---|---|\n"
	for _, network := range []string{"ethernet", "bgp", "aws", "hetzner"} {
		faults := []string{"kill", "power-loss", "partition", "drain"}
		switch network {
		case "hetzner":
			faults = []string{"power-loss", "drain"}
		case "aws":
			faults = append(faults, "expired-restart", "expired-failover", "api-down-restart")
		}
		t.Run(network, func(t *testing.T) {
			for _, fault := range faults {
				t.Run(fault, func(t *testing.T) {
					c := newCell(t, network)
					c.strike(fault)
					c.serving()
					c.awaitCalls(len(proxyPorts))
					table += fmt.Sprintf("| %s | %s | %s |\n", network, fault, c.judge())
				})
			}
		})
	}
	fmt.Print("\n", table, "\n")
}

// newCell installs a cluster, and returns when calls are ringing, talking and about to hang up.
func newCell(t *testing.T, network string) *cell {
	c := &cell{site: newSite(t), silence: 2 * time.Second}
	cert, key, _ := authority(t, c.customer.ip.String(), c.carrier.ip.String())
	c.net.edit = strings.NewReplacer(`"tcp"]`, fmt.Sprintf("\"tcp\", \"tls\"]\ncertificate = %q\nkey = %q\npeers = %[1]q", cert, key)).Replace
	switch network {
	case "ethernet":
		c.installed = c.net.install("--service", "n1=10.0.0.21,n2=10.0.0.22,n3=10.0.0.23")
	case "bgp":
		c.routeBGP(4, "10.0.0.11", "10.0.0.12", "10.0.0.13")
		c.installBGP(routedServices, "10.0.0.1")
	case "aws":
		c.cloud, c.silence = c.installAWS(), c.silence+cloudDelay
		c.cutovers = &c.cloud.cutovers
	case "hetzner":
		c.cutovers, c.silence = c.installHetzner(), c.silence+cloudDelay
	}
	var err error
	c.victim, err = c.AwaitLeader(t.Context())
	succeeds(t, err)
	c.proxy(c.customer, cert, key)
	c.proxy(c.carrier, cert, key)
	doc := accountsWithRates()
	doc.Add("acme", client.MappingSettings{Account: "acme", Addrs: []string{c.customer.ip.String()}})
	for i, p := range proxyPorts {
		doc.Add("telco-"+p.transport, client.RoutingSettings{
			Account: "telco", Prefixes: []string{fmt.Sprint("1", i)}, Transport: p.transport,
			Addrs: []string{netip.AddrPortFrom(c.carrier.ip, p.port).String()},
		})
	}
	succeeds(t, doc.Apply(t.Context(), c.api, objects.Options{}))
	c.calls = c.place(
		load.CarrierConfig{Listen: c.carrier.listen, Addr: netip.AddrPortFrom(c.carrier.ip, 5080), Ring: 1200 * time.Millisecond},
		load.CallersConfig{
			Listen: c.customer.listen, Addr: netip.AddrPortFrom(c.customer.ip, 5080),
			CPS: 7, Talk: c.silence + time.Second, Ringing: 15 * time.Second, EndsAtBye: true,
			Targets: []netip.AddrPort{netip.AddrPortFrom(c.customer.ip, 5060)},
			Callee:  func(n int) string { return fmt.Sprintf("1%d%06d", n%len(proxyPorts), n) },
		})
	c.awaitCalls(7 * int(c.silence.Seconds()+1))
	return c
}

// awaitCalls waits until the carrier has answered n more calls.
func (c *cell) awaitCalls(n int) {
	goal := c.calls.carrier.Answered() + uint64(n)
	within(c.t, 20*time.Second, "calls are answered", func() (bool, string) {
		return c.calls.carrier.Answered() >= goal, fmt.Sprintf("%+v", c.calls.callers.Report())
	})
}

// proxy starts Kamailio on a host.
func (c *cell) proxy(h *host, cert, key string) {
	text, err := os.ReadFile("testdata/proxy.cfg")
	succeeds(c.t, err)
	fill := strings.NewReplacer("@HOST@", h.ip.String(), "@SERVICE@", c.sip[c.victim].Addr().String(), "@CERT@", cert, "@KEY@", key)
	dir := c.t.TempDir()
	file := filepath.Join(dir, "proxy.cfg")
	succeeds(c.t, os.WriteFile(file, []byte(fill.Replace(string(text))), 0o600))
	cmd := h.command("kamailio", "-f", file, "-Y", dir, "-DD", "-E")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	launch(c.t, dir, h.name, cmd)
	c.t.Cleanup(func() { syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }) // includes the worker processes
	within(c.t, 10*time.Second, "Kamailio listens", func() (bool, string) {
		conn, err := h.dial(c.t.Context(), "tcp", h.ip.String()+":5062")
		return err == nil && conn.Close() == nil, fmt.Sprint(err)
	})
}

// strike injects a fault and repairs it.
func (c *cell) strike(fault string) {
	v, h, bridge := c.victim, c.hosts[c.victim], &host{t: c.t, name: netSwitch}
	drop := func(rules string) {
		bridge.nft("table bridge fault { chain cut { type filter hook forward priority 0; " + rules + "; }; }")
	}
	c.struck = time.Now()
	switch fault {
	case "kill":
		c.kill(v, false)
		c.endure()
		c.start(v)
	case "power-loss":
		drop(fmt.Sprintf("iifname %[1]q drop; oifname %[1]q drop", h.port()))
		c.kill(v, true)
		if c.birds[v] != nil {
			c.birds[v].kill()
		}
		c.endure()
		bridge.nft("flush ruleset")
		c.start(v)
	case "partition": // no frame of the victim reaches the other nodes, but the router still hears it
		drop(fmt.Sprintf("iifname %q oifname { %q, %q } drop", h.port(), c.hosts[(v+1)%3].port(), c.hosts[(v+2)%3].port()))
		c.endure()
		bridge.nft("flush ruleset")
	case "drain":
		c.planned, c.silence = true, 200*time.Millisecond
		c.tandem("node", "drain", c.Name(v))
		c.awaitAway()
		c.awaitCalls(10)
		c.tandem("node", "undrain", c.Name(v))
	case "expired-restart": // the address must not return to its home node until the credentials are renewed
		c.planned, c.silence = true, 200*time.Millisecond
		c.expire(v)
		c.endure()
		c.cloud.setKey(v, "valid")
	case "api-down-restart": // the address cannot move, so the node must serve it again
		c.cloud.down.Store(true)
		c.kill(v, false)
		c.start(v)
		c.awaitCalls(40)
		c.cloud.down.Store(false)
	case "expired-failover": // the node with expired credentials has no address, so it is the first choice
		broken := (v + 1) % 3
		c.expire(broken)
		c.strike("kill")
		c.cloud.setKey(broken, "valid")
	}
}

// expire restarts a node with expired credentials, and waits for the alarm.
func (c *cell) expire(node int) {
	const cause = "credentials are invalid or have expired"
	c.procs[node].signal(syscall.SIGTERM, 40*time.Second)
	c.cloud.setKey(node, "expired")
	c.awaitCheck(node, cause, c.cloud.environment(node)...)
	c.start(node)
	within(c.t, 30*time.Second, "an alarm names the cause", func() (bool, string) {
		st, _, err := c.Replica((node + 1) % 3).Status(c.t.Context())
		return slices.ContainsFunc(st.Alarms, func(a client.Alarm) bool { return strings.Contains(a.Text, cause) }), fmt.Sprint(st.Alarms, err)
	})
}

// endure lets a fault last, and checks that it has taken effect.
func (c *cell) endure() {
	time.Sleep(faultLasts)
	c.awaitAway()
}

// awaitAway waits until another host has the victim's address.
func (c *cell) awaitAway() {
	within(c.t, 10*time.Second, "another host has the address", func() (bool, string) { return c.away(), "" })
}

func (c *cell) away() bool {
	return slices.ContainsFunc(c.hosts, func(h *host) bool {
		out, _ := h.command("ip", "-o", "address").Output() // no output: no address
		return h != c.hosts[c.victim] && strings.Contains(string(out), " "+c.sip[c.victim].Addr().String()+"/")
	})
}

// judge ends the calls, checks each of them, and returns the cell's columns of the table.
func (c *cell) judge() string {
	f := c.calls
	within(c.t, 20*time.Second, "the other hosts have released the address", func() (bool, string) { return !c.away(), "" })
	f.stop()
	succeeds(c.t, <-f.done)
	var v verdict.Verdict
	v.Cluster(c.t.Context(), c.Cluster, nil, verdict.Scope{}) // waits for the last CDR, and checks the ledger and the replicas
	if !v.Kept() {
		c.t.Error(v)
	}
	f.over()
	all, err := c.CDRs(c.t.Context(), 0)
	succeeds(c.t, err)
	var longest [len(proxyPorts)]time.Duration
	var answered, lost, ringing, failed int
	for _, o := range f.outcomes {
		leg, rang := f.legs[o.Callee]
		transport := o.Callee[1] - '0'
		name := fmt.Sprintf("%s call %s, placed at %v", proxyPorts[transport].transport, o.Callee, round(o.Start.Sub(c.struck)))
		gap := c.gap(o, leg)
		longest[transport] = max(longest[transport], gap)
		switch {
		case o.Answered():
			if answered++; o.Cut || leg.Finished.Before(o.Finished) {
				lost++
				c.t.Errorf("%s: dropped or left behind: %+v, %+v", name, o, leg)
			}
		case rang:
			ringing++
			c.t.Errorf("%s: lost while ringing, status %d", name, o.Status)
		default:
			failed++
			inOutage := !c.planned && o.Start.Sub(c.struck).Abs() < c.silence
			if c.t.Logf("%s: failed with status %d", name, o.Status); !inOutage && !c.cutInTransit(o, all) {
				c.t.Errorf("%s: no outage explains the failure", name)
			}
		}
		if gap > c.silence {
			c.t.Errorf("%s: silent for %v, want at most %v", name, round(gap), c.silence)
		}
		c.checkCharge(name, o, leg, all)
	}
	if f.redialled > 0 {
		c.t.Errorf("%d callees were called twice", f.redialled)
	}
	return fmt.Sprintf("%.2f s | %.2f s | %.2f s | %d of %d | %d | %d",
		longest[0].Seconds(), longest[1].Seconds(), longest[2].Seconds(), lost, answered, ringing, failed)
}

// cutInTransit reports whether a cloud redirected the address just as the proxy opened the connection for an INVITE, and no
// node has responded to the INVITE or recorded it. The new host resets such a connection (RULES.md, rule 21).
func (c *cell) cutInTransit(o load.Outcome, all []client.CDR) bool {
	recorded := slices.ContainsFunc(all, func(r client.CDR) bool { return r.SIPCallIDA == o.CallID })
	byProxy := o.Status == 408 || o.Status == 477 // Kamailio's timeout and send error
	return c.cutovers != nil && proxyPorts[o.Callee[1]-'0'].transport != "udp" && byProxy && !recorded && c.cutovers.near(o.Start)
}

// cutovers records when a cloud has redirected an address.
type cutovers struct {
	mu    sync.Mutex // guards times
	times []time.Time
}

func (c *cutovers) add() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.times = append(c.times, time.Now())
}

// near allows for a TLS handshake before a cutover, and for the new owner's reset of the connection afterwards.
func (c *cutovers) near(t time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(c.times, func(at time.Time) bool { return at.Sub(t).Abs() < 100*time.Millisecond })
}

// gap returns the longest time for which either party received no RTP while both parties were in the call.
func (c *cell) gap(o load.Outcome, leg load.LegOutcome) (longest time.Duration) {
	for _, p := range slices.Concat(o.Call(o.Start).Silences, leg.Leg(o.Start).Silences) {
		longest = max(longest, min(p.To, o.Setup+o.Talk)-max(p.From, o.Setup))
	}
	return longest
}

// checkCharge compares a call's CDR with what the parties saw. The duration includes the unrelayed time.
func (c *cell) checkCharge(name string, o load.Outcome, leg load.LegOutcome, all []client.CDR) {
	const tolerance = 2 * time.Second
	var final client.CDR
	originals := 0
	for _, r := range all {
		if r.SIPCallIDA != o.CallID {
			continue
		}
		if r.Amends == 0 && !r.Answered.IsZero() {
			originals++
		}
		if r.Seq > final.Seq {
			final = r
		}
	}
	if o.Answered() && originals != 1 {
		c.t.Errorf("%s: %d CDRs", name, originals)
	}
	least := o.Talk - tolerance
	if outage := o.Finished.Sub(c.struck); outage > 0 && outage < c.silence {
		least -= outage // the caller hung up during the outage
	}
	if d := final.Duration.Duration(); d < least || d > o.Talk+tolerance {
		c.t.Errorf("%s: the CDR has %v with %v unrelayed, but the caller talked for %v from %v (BYE took %v, lost: %v) and the callee for %v",
			name, d, final.Unrelayed, round(o.Talk), round(o.Start.Add(o.Setup).Sub(c.struck)), round(o.ByeTook), o.ByeLost, round(leg.Finished.Sub(leg.Answered)))
	}
}
