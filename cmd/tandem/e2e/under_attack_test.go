//go:build e2e

package e2e_test

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

const movingAddresses = "n1=10.0.0.21,n2=10.0.0.22,n3=10.0.0.23"

// busy starts 20 calls per second with voice.
func (s *installed) busy() *voices {
	return s.call(voicePlan{
		customer: s.host("customer", "10.0.0.41"), from: netip.MustParseAddrPort("10.0.0.41:5060"), seenAs: "10.0.0.41",
		carrier: s.host("carrier", carrierHostIP), cps: 20, talk: length(2*time.Second, 4*time.Second),
	})
}

// TestFloods floods SIP, HTTP, the cluster port and gossip from 50 sources at once, while the leader is killed and
// restarted. The node must be back soon, no call may fail, operators must still reach the API, and the logs must stay
// short.
//
// Idle connections are closed after 5 s, so filling the API's usual connection limit takes 820 connections per second,
// which a small machine may not reach. The short run therefore gives the nodes few file descriptors, of which the API
// may use a quarter. It also sends fewer datagrams.
func TestFloods(t *testing.T) {
	e := newEthernet(t)
	e.files = length(4096, 0)
	s, a := e.install("--service", movingAddresses), e.attacker()
	calls := s.busy()
	s.tandem("phone", "create", "2001", "--account", "acme", "--password", "long-enough-1") // with a phone, the nodes accept messages from unknown sources
	status, _, err := s.api.Status(t.Context())
	succeeds(t, err)
	leader := int(status.Leader[1] - '1')
	stop := s.flood(a, leader)
	defer stop()
	for range length(1, 3) {
		within(t, 30*time.Second, "the API has no room left", func() (bool, string) {
			return found(s.metrics(leader), `(?m)^tandem_http_refused_total ([1-9])`) != "", "it has refused nobody"
		})
		s.tandem("status", "--addr", s.hosts[leader].ip.String()+":8443")
		s.kill(leader, false)
		began := time.Now()
		s.start(leader)
		within(t, length(15*time.Second, 5*time.Second), "the node is back", func() (bool, string) {
			st, _, err := s.Replica(leader).Status(t.Context())
			return err == nil && st.Ready, fmt.Sprint(st.NotReady, err)
		})
		t.Logf("%s is back after %v", s.Name(leader), round(time.Since(began)))
		s.serving()
	}
	calls.finish(3 * time.Second)
	for _, p := range s.procs {
		text, err := os.ReadFile(p.log)
		if lines := strings.Count(string(text), "\n"); err != nil || lines > 600 {
			t.Errorf("%d lines in the log of %s: %v", lines, p.name, err)
		}
	}
}

// flood attacks all ports of all nodes, and uses up the API connections of one node, until stop is called.
func (s *installed) flood(a *attacker, filled int) (stop func()) {
	var sources []netip.Addr
	for i := range byte(50) {
		sources = append(sources, netip.AddrFrom4([4]byte{10, 0, 0, 100 + i}))
		a.has(sources[i].String() + "/24")
	}
	ctx, cancel := context.WithCancel(s.t.Context())
	var all sync.WaitGroup
	var datagrams, connections atomic.Int64
	occupy := func(to netip.AddrPort, conns, rate int) {
		all.Go(func() { connections.Add(int64(a.occupy(ctx, sources, to, conns, rate))) })
	}
	spray := func(to netip.AddrPort, rate int, text func(n int, from netip.AddrPort) string) {
		all.Go(func() {
			datagrams.Add(int64(paced(ctx, length(rate/5, rate), func(n int) error {
				from := netip.AddrPortFrom(sources[n%len(sources)], 5060)
				return a.forge(from, to, text(n, from))
			})))
		})
	}
	began := time.Now()
	for range 4 { // on a busy machine, one thread does not get enough CPU time to fill the API
		occupy(netip.AddrPortFrom(s.hosts[filled].ip, 8443), 1500, 300)
	}
	for i, h := range s.hosts {
		occupy(netip.AddrPortFrom(h.ip, 8443), 300, 100)
		occupy(netip.AddrPortFrom(h.ip, 7946), 400, 400)
		occupy(s.sip[i], 750, 150)
		spray(s.sip[i], 2000, func(n int, from netip.AddrPort) string {
			return sipRequest([]string{"INVITE", "REGISTER", "CANCEL"}[n%3], "sip:15550100@x", from, "")
		})
		spray(netip.AddrPortFrom(h.ip, 7946), 1000, func(int, netip.AddrPort) string {
			return "\xf4\x06from=x" + strings.Repeat("x", 52) // a label that looks like the end of a log line
		})
	}
	return func() {
		cancel()
		all.Wait()
		s.t.Logf("%d datagrams and %d connections in %v", datagrams.Load(), connections.Load(), round(time.Since(began)))
	}
}

// TestRotationShutsThievesOut replaces the CA, the certificates and the keys twice, over TLS and during calls. No call
// may be lost, and secrets that were stolen earlier must no longer work.
func TestRotationShutsThievesOut(t *testing.T) {
	e := newEthernet(t)
	s, a := e.install("--service", movingAddresses), e.attacker()
	calls := s.busy()
	s.tandem("cluster", "backup", "create", "before")
	for range 2 {
		disk := s.steal(2)
		open := a.impersonate(t, disk, s.hosts[0])
		_, err := open.call("node.alarms", nil)
		succeeds(t, err)
		within(t, 20*time.Second, "calls are up", func() (bool, string) {
			return found(s.metrics(0), `(?m)^tandem_calls_active (\d\d)`) != "", "fewer than ten"
		})
		s.tandem("cluster", "rotate", "--dir", s.dir)
		s.connect()
		for name, c := range map[string]impostor{"an open": open, "a new": a.impersonate(t, disk, s.hosts[0])} {
			if _, err := c.call("node.alarms", nil); err == nil {
				t.Errorf("the old certificate works on %s connection", name)
			}
		}
	}
	s.kill(1, false)
	s.start(1)
	s.serving()
	calls.finish(3 * time.Second)

	retired, err := filepath.Glob(filepath.Join(s.dir, "cluster", "retired", "*", "cluster.key"))
	if err != nil || len(retired) != 2 {
		t.Fatalf("retired keys: %v, %v", retired, err)
	}
	s.tandem("cluster", "backup", "verify", "before", "--key", retired[0])
	for _, name := range []string{"cluster.key", "names.key", "node.key"} {
		file := filepath.Join(s.dir, "n1", "pki", name)
		info, err := os.Stat(file)
		succeeds(t, err)
		if _, err := s.run("cluster", "backup", "verify", "before", "--key", file); err == nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s has mode %v, and opens the old backup: %t", name, info.Mode(), err == nil)
		}
	}
}
