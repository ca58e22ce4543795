//go:build e2e

package e2e_test

import (
	"fmt"
	"os"
	"syscall"
	"testing"
	"time"

	"tandem/node/monitor/metrics"
)

// A node of a cluster with many accounts and CDRs loses its disk. It fetches all data from the other nodes within a
// minute, while calls continue through every address and none fails.
func TestWipedNode(t *testing.T) {
	const goal = 60 * time.Second
	accounts, records := length(1_000, 100_000), length(10_000, 1_000_000)
	l := initialized(t)
	l.aged(accounts, records)
	for _, m := range l.nodes {
		l.start(m)
	}
	if full() { // two nodes first load the whole state, and become voters ten seconds later
		for _, m := range l.nodes {
			l.complete(m, goal)
		}
	}
	l.ready()
	l.must("apply", "--file", l.file("objects.toml", "%s", l.objects("1000", "")))

	carrier := l.mainCarrier("carrier")
	customers := l.customers(traffic{prefix: "49", caller: "442079460000", cps: 20, calls: 20 * 600, talk: 1500 * time.Millisecond})
	var victim *member
	for _, m := range l.nodes {
		if m != l.leader() {
			victim = m
		}
	}
	victim.proc.signal(syscall.SIGTERM, 40*time.Second)
	if err := os.RemoveAll(l.emptied(victim)); err != nil {
		t.Fatal(err)
	}
	begun := time.Now()
	l.start(victim)
	l.complete(victim, 3*goal)
	l.sameHashes()
	took := time.Since(begun)
	t.Logf("%s had %d accounts and %d records again after %v", victim.name, accounts, records, took.Round(100*time.Millisecond))
	measured(t, "the recovery", took, goal)

	for _, c := range customers {
		c.signal(syscall.SIGUSR1, 20*time.Second) // SIPp places no new calls, and exits after the last call
	}
	phones := l.finish(customers, time.Second)
	carrier.stop()
	for id, p := range phones {
		if p.done < 0 {
			t.Errorf("call %s at %s failed: %+v", id, l.nodes[p.node].ip, *p)
		}
	}
	if len(phones) < 20*int(took.Seconds())/2 {
		t.Errorf("only %d calls in %v", len(phones), took)
	}
	t.Logf("%d calls meanwhile, set up in %v at most", len(phones), slowest(phones))
}

// complete waits until a node is a voter and has all CDRs.
func (l *lab) complete(m *member, limit time.Duration) {
	l.t.Helper()
	within(l.t, limit, m.name+" is complete", func() (bool, string) {
		missing := l.lacks(m)
		return missing == "", missing
	})
}

// lacks describes what a node is still missing: its vote, or CDRs.
func (l *lab) lacks(m *member) string {
	l.t.Helper()
	s, _, err := m.api.Status(l.t.Context())
	if err != nil || !s.Ready {
		return fmt.Sprintf("%s does not serve: %s %v", m.name, s.NotReady, err)
	}
	if s.Voters != len(l.nodes) {
		return fmt.Sprintf("%s sees %d voters", m.name, s.Voters)
	}
	read := scraped(l.t, m.http(), l.token)
	cdrs, known := read[metrics.CDRMissing]
	if !known {
		return m.name + " is too busy with its records to count them"
	}
	if transfers := read[metrics.TransferMissing]; cdrs+transfers > 0 {
		return fmt.Sprintf("%s misses %.0f records and %.0f transfers", m.name, cdrs, transfers)
	}
	return ""
}
