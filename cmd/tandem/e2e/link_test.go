//go:build e2e

package e2e_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/cmd/tandem/lab/load"
	"tandem/node/client"
)

// The network for calls, which each host reaches through its second interface.
const (
	callSwitch   = "br1"
	callRouter   = "192.0.2.1"
	callCustomer = "192.0.2.40"
	callCarrier  = "192.0.2.51"
)

// callPort returns the name of the switch port of a host's interface for calls.
func (h *host) callPort() string { return "c" + h.port() }

// setCallPort changes that port with the arguments of "ip link set".
func (e *ethernet) setCallPort(h *host, args ...string) {
	e.ip(append([]string{"-n", netSwitch, "link", "set", h.callPort()}, args...)...)
}

// connectForCalls gives a host a second interface in the network for calls.
func (e *ethernet) connectForCalls(h *host, ip string) *host {
	e.t.Helper()
	e.ip("link", "add", h.callPort(), "netns", netSwitch, "type", "veth", "peer", "name", "eth1", "netns", h.name)
	e.ip("-n", netSwitch, "link", "set", h.callPort(), "master", callSwitch, "up")
	e.ip("-n", h.name, "link", "set", "eth1", "up")
	e.ip("-n", h.name, "addr", "add", ip+"/24", "dev", "eth1")
	return &host{t: e.t, name: h.name, ip: netip.MustParseAddr(ip)}
}

// installTwoNetworks installs a cluster whose nodes talk to each other on one network and carry calls on another, and
// starts to place calls. It also returns the router of the network for calls.
func installTwoNetworks(t *testing.T, talk time.Duration) (*installed, *voices, *host) {
	e := newEthernet(t)
	e.ip("-n", netSwitch, "link", "add", callSwitch, "up", "type", "bridge")
	router := e.connectForCalls(e.host("router", "10.0.0.1"), callRouter)
	e.prepare = func(node int, h *host) {
		e.connectForCalls(h, fmt.Sprintf("192.0.2.%d", 11+node))
		e.ip("-n", h.name, "route", "add", "default", "via", callRouter)
	}
	s := e.install("--service", "n1=192.0.2.21,n2=192.0.2.22,n3=192.0.2.23")
	return s, s.call(voicePlan{
		customer: e.connectForCalls(e.host("customer", "10.0.0.40"), callCustomer), seenAs: callCustomer,
		from:    netip.AddrPortFrom(netip.MustParseAddr(callCustomer), 5060),
		carrier: e.connectForCalls(e.host("carrier", carrierHostIP), callCarrier), cps: 3, talk: talk,
	}), router
}

// holds reports whether the kernel of a node's host has the service address of the node home.
func (s *installed) holds(node, home int) bool {
	out, _ := s.hosts[node].command("ip", "-o", "address", "show", "dev", "eth1").Output() // no output: no address
	return strings.Contains(string(out), " "+s.sip[home].Addr().String()+"/")
}

// awaitMove waits until the service address of a node is on another host only.
func (s *installed) awaitMove(node int) {
	s.t.Helper()
	within(s.t, 10*time.Second, "the address has moved", func() (bool, string) {
		return !s.holds(node, node) && (s.holds((node+1)%3, node) || s.holds((node+2)%3, node)), ""
	})
}

// awaitLinkAlarms waits until the status shows n link alarms that contain text.
func (s *installed) awaitLinkAlarms(n int, text string) {
	s.t.Helper()
	within(s.t, 10*time.Second, "link alarms", func() (bool, string) {
		st, _, err := s.Replica(0).Status(s.t.Context())
		others := func(a client.Alarm) bool { return a.Kind != "link" || !strings.Contains(a.Text, text) }
		return err == nil && len(slices.DeleteFunc(slices.Clone(st.Alarms), others)) == n, fmt.Sprintf("%+v %v", st.Alarms, err)
	})
}

// TestLinkLoss breaks each link of a host with two interfaces in turn. No call is silent for much longer than the 2 s
// in which the address has to move, and every call is charged correctly.
func TestLinkLoss(t *testing.T) {
	s, f, router := installTwoNetworks(t, 5*time.Second)
	within(t, 10*time.Second, "every node has a call", func() (bool, string) { return f.carrier.Live() >= 6, "" })

	s.setCallPort(s.hosts[1], "down")
	s.awaitMove(1)
	s.awaitLinkAlarms(1, "the link of eth1 is down")
	s.setCallPort(s.hosts[1], "up")

	s.setCallPort(s.hosts[2], "nomaster") // the link stays up, but no packets get through
	s.awaitMove(2)
	s.awaitLinkAlarms(1, "the router "+callRouter+" does not answer")
	s.setCallPort(s.hosts[2], "master", callSwitch)
	s.serving()

	s.setCallPort(router, "down")
	s.awaitLinkAlarms(3, "the router")
	for node := range s.hosts {
		if !s.holds(node, node) {
			t.Errorf("the address of %s has moved although no node reaches the router", s.Name(node))
		}
	}
	f.skip(0, true) // the node is about to lose its lease, and must then reject new calls (RULES.md, rule 17)
	s.setCallPort(router, "up")
	s.awaitLinkAlarms(0, "")

	s.hosts[0].plug(false) // the node loses its lease, and keeps its address until the new owner asks for it
	s.awaitMove(0)
	f.skip(0, false)
	s.hosts[0].plug(true)
	s.serving()
	f.finish(3 * time.Second)
	f.checkTalkTimes()
}

// TestLastNodeKeepsItsAddress kills two of three nodes. The calls of the third keep their voice and can be hung up, and
// new calls at its address get 503. The calls of all three nodes are charged for the time in which they had voice.
func TestLastNodeKeepsItsAddress(t *testing.T) {
	s, f, _ := installTwoNetworks(t, 6*time.Second)
	within(t, 10*time.Second, "calls are up", func() (bool, string) { return f.carrier.Live() >= 9, "" })
	f.skip(1, true)
	f.skip(2, true)
	back := time.Now().Add(length(0, time.Minute))
	// A host without power relays nothing, so the voice must not outlast the heartbeats.
	s.setCallPort(s.hosts[1], "nomaster")
	s.setCallPort(s.hosts[2], "nomaster")
	s.hosts[1].plug(false)
	s.hosts[2].plug(false)
	s.kill(1, true)
	s.kill(2, true)
	within(t, 20*time.Second, "a BYE has been stored and answered", func() (bool, string) {
		f.mu.Lock()
		defer f.mu.Unlock()
		return slices.ContainsFunc(f.outcomes, func(o load.Outcome) bool { return o.Answered() && o.ByeTook > 3*time.Second }), ""
	})
	f.stop()
	time.Sleep(time.Until(back)) // the length of the outage
	s.setCallPort(s.hosts[1], "master", callSwitch)
	s.setCallPort(s.hosts[2], "master", callSwitch)
	s.hosts[1].plug(true)
	s.hosts[2].plug(true)
	s.start(1)
	s.start(2)
	succeeds(t, <-f.done)
	s.serving()
	f.over()
	answered, rejected := []load.Outcome{}, 0
	for _, o := range f.outcomes {
		if o.Status == 503 && o.Finished.Sub(o.Start) < time.Second {
			rejected++
		}
		if o.Answered() && o.Target == s.sip[0] {
			answered = append(answered, o)
		}
	}
	if rejected == 0 {
		t.Error("no new call got 503")
	}
	judgeRun(t, s.Cluster, f.history(answered, time.Second))
	f.checkTalkTimes()
}

// checkTalkTimes compares the talk time that each customer pays for with the time in which the caller had voice.
func (f *voices) checkTalkTimes() {
	f.t.Helper()
	cdrs, err := f.s.CDRs(f.t.Context(), 0)
	succeeds(f.t, err)
	final := map[string]client.CDR{}
	for _, r := range cdrs {
		if r.Seq > final[r.SIPCallIDA].Seq { // an amendment replaces the original
			final[r.SIPCallIDA] = r
		}
	}
	const shortestOutage = 3 * time.Second          // shorter pauses are charged (RULES.md, rule 3)
	tolerance := length(2*time.Second, time.Second) // the short run shares the machine with other tests
	var worst time.Duration
	for _, o := range f.outcomes {
		if !o.Answered() {
			continue
		}
		r, talk := final[o.CallID], o.Talk
		// The caller sends and listens until its BYE is answered, so the pause can extend beyond the end of the talk time.
		if pause := max(o.RTP.LongestGap, o.Gap()); r.Unrelayed > 0 || pause >= shortestOutage {
			talk = min(talk, max(talk, o.RTP.Last.Sub(o.RTP.First))-pause)
		}
		// A call is charged from the callee's answer (RULES.md, rule 3), but the caller's 200 waits for a commit, which
		// may wait for an election. Like any other pause, that wait may be charged only if it is short.
		wait := o.Start.Add(o.Setup).Sub(f.legs[o.Callee].Answered)
		if wait >= shortestOutage {
			wait = 0
		}
		charged := (r.Duration - r.Unrelayed).Duration()
		off := max(talk-charged, charged-talk-wait)
		if worst = max(worst, off); off > tolerance {
			f.t.Errorf("%v with voice, but the CDR has %v of which %v are not charged: %+v", talk, r.Duration, r.Unrelayed, o)
		}
	}
	f.t.Logf("the charged time differs from the time with voice by at most %v", round(worst))
}
