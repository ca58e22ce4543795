//go:build e2e

package e2e_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tandem/node/client"
)

// emptied moves a node's data to another directory and returns that directory. The files that "tandem init" created
// stay in place.
func (l *lab) emptied(m *member) (old string) {
	l.t.Helper()
	dir := filepath.Join(l.dir, "cluster", m.name)
	entries, err := os.ReadDir(dir)
	if err != nil {
		l.t.Fatal(err)
	}
	if old, err = os.MkdirTemp(l.dir, m.name+".old-"); err != nil {
		l.t.Fatal(err)
	}
	for _, e := range entries {
		if name := e.Name(); name != "pki" && name != "cluster.json" && name != "tandem.toml" {
			if err := os.Rename(filepath.Join(dir, name), filepath.Join(old, name)); err != nil {
				l.t.Fatal(err)
			}
		}
	}
	return old
}

// begun returns a cluster with one live call and some calls that have ended.
func begun(t *testing.T) (l *lab, over uint64) {
	t.Helper()
	l = newLab(t, "1000", "")
	l.mainCarrier("carrier")
	l.customers(traffic{prefix: "33", caller: "442079460000", cps: 2, calls: 3, talk: 10 * time.Minute})
	done := l.customers(traffic{prefix: "49", caller: "442079460000", cps: 10, calls: 20, talk: 500 * time.Millisecond})
	l.finish(done, 30*time.Second)
	within(t, 20*time.Second, "3 calls live, 20 are over", func() (bool, string) {
		s, _, err := l.api.Status(t.Context())
		over = s.CDRs
		return err == nil && s.Calls == 3 && s.CDRs >= 20, ""
	})
	return l, over
}

// A cluster is backed up, lost, and restored on one node, which the other nodes then join. Live calls must be charged
// up to their last sign of activity, the ledger must balance, and nodes of the old generation must be rejected.
func TestBackup(t *testing.T) {
	l, over := begun(t)
	l.must("cluster", "backup", "create", "b1")
	l.must("cluster", "backup", "verify", "b1", "--key", filepath.Join("cluster", "n1", "pki", "cluster.key"))
	l.must("account", "topup", "acme", "77", "--key", "lost")
	for _, m := range l.nodes {
		m.proc.kill()
	}
	out, errs, code := l.command("cluster", "backup", "restore", "b1", "--config", l.nodes[0].file())
	if code != 1 || !strings.Contains(errs, "already contains a node's data") {
		t.Fatalf("restored over data: %d\n%s%s", code, out, errs)
	}
	old := l.emptied(l.nodes[0])
	if _, errs, code := l.command("cluster", "backup", "restore", "b1", "--config", l.nodes[0].file(), "--survivor", l.dir); code != 1 || !strings.Contains(errs, "raft/") {
		t.Errorf("a directory without data is a survivor: %d %s", code, errs)
	}
	report := l.must("cluster", "backup", "restore", "b1", "--config", l.nodes[0].file(), "--survivor", old)
	if !strings.Contains(report, "house:cash -> customer:acme  77") || strings.Count(report, "  lost ") != 1 {
		t.Errorf("the report does not name the payment that is lost:\n%s", report)
	}
	l.generation(over)
}

// The majority is lost permanently, and the cluster is recovered from the one remaining node.
func TestRecover(t *testing.T) {
	l, over := begun(t)
	for _, m := range l.nodes {
		m.proc.kill()
	}
	if _, errs, code := l.command("cluster", "recover", "--config", l.nodes[0].file()); code != 6 {
		t.Fatalf("recovered without --yes: %d %s", code, errs)
	}
	t.Log(l.must("cluster", "recover", "--yes", "--config", l.nodes[0].file()))
	l.generation(over)
}

// generation starts the first node in its new generation and checks that a node of the old generation cannot join. It
// then lets the other nodes join, and checks the ledger.
func (l *lab) generation(over uint64) {
	t := l.t
	t.Helper()
	l.start(l.nodes[0])
	first := l.nodes[0]
	within(t, 20*time.Second, "one node serves", func() (bool, string) {
		s, _, err := first.api.Status(t.Context())
		return err == nil && s.Ready, s.NotReady
	})
	l.start(l.nodes[1]) // with the old generation
	time.Sleep(2 * time.Second)
	if list, err := first.api.Cluster().Members(t.Context()); err != nil || len(list.Items) != 1 {
		t.Errorf("members %+v, %v", list.Items, err)
	}
	l.nodes[1].proc.kill()
	for _, m := range l.nodes[1:] {
		l.emptied(m)
		l.start(m)
	}
	l.ready()
	s, _, err := first.api.Status(t.Context())
	if err != nil || s.Calls != 0 || s.CDRs != over+3 {
		t.Errorf("status %+v, %v; there were %d records", s, err, over)
	}
	const second = 1 << 40 // serial numbers of the second generation are above this
	restored := 0
	for _, c := range all(t, client.CDRQuery{Page: client.Page{Limit: 1000}}, first.api.CDRs) {
		if c.Seq > second != (c.Reason == "restored") {
			t.Errorf("cdr %d: a number of another generation: %+v", c.Seq, c)
		}
		if c.Reason == "restored" {
			restored++
			if !c.Estimated || c.Ended.Before(c.Answered.Time) {
				t.Errorf("record %+v", c)
			}
		}
	}
	if restored != 3 {
		t.Errorf("%d calls ended as restored", restored)
	}
	within(t, 30*time.Second, "all nodes have all records", func() (bool, string) {
		for _, m := range l.nodes {
			list := all(t, client.CDRQuery{Page: client.Page{Limit: 1000}}, m.api.CDRs)
			if uint64(len(list)) != over+3 {
				return false, m.name
			}
		}
		return true, ""
	})
	sums, err := l.api.Cluster().LedgerSums(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, sum := range sums.Items {
		if sum.Sum != 0 || sum.Reserved != 0 {
			t.Errorf("ledger %+v", sum)
		}
	}
}

// A rate import that is rejected halfway, followed by a change of the table's calendar, once made every later snapshot
// and backup unreadable.
func TestRestartAfterRejectedImport(t *testing.T) {
	l := newLab(t, "1000", "")
	l.must("rate", "calendar", "set", "work", "--period", "peak=mon-fri 08:00-18:00")
	l.must("rate", "calendar", "set", "uk", "--period", "weekend=sat,sun")
	l.must("rate", "table", "create", "new", "--currency", "USD", "--calendar", "work")
	var deck strings.Builder
	for prefix := 441000; prefix < 443000; prefix++ {
		fmt.Fprintf(&deck, "%d,0.01,peak\n", prefix)
	}
	file := l.file("new.csv", "prefix,price,period\n%s449,0.01,weekend\n", deck.String())
	if out, errs, code := l.command("rate", "import", "new", file); code == 0 || !strings.Contains(errs, "weekend") {
		t.Fatalf("the import of an unknown period ended with %d:\n%s%s", code, out, errs)
	}
	l.must("rate", "table", "set", "new", "--calendar", "uk")

	var last string
	for round := range 2 { // each backup takes a snapshot, and a node keeps two
		for _, m := range l.nodes {
			last = fmt.Sprintf("%s-%d.backup", m.name, round)
			l.must("account", "topup", "acme", "1")
			l.must("cluster", "backup", "create", last, "--addr", "http://"+m.http())
		}
	}
	funded := func(when string) {
		t.Helper()
		if out := l.must("account", "show", "acme"); !strings.Contains(out, "1 006.00") {
			t.Errorf("%s the account lacks its top-ups:\n%s", when, out)
		}
	}
	for _, m := range l.nodes {
		m.proc.kill()
	}
	for _, m := range l.nodes {
		l.start(m)
	}
	l.ready()
	funded("after the restart")

	for _, m := range l.nodes {
		m.proc.kill()
		l.emptied(m)
	}
	l.must("cluster", "backup", "restore", last, "--config", l.nodes[0].file())
	l.start(l.nodes[0])
	within(t, 20*time.Second, "the restored node serves", func() (bool, string) {
		s, _, err := l.nodes[0].api.Status(t.Context())
		return err == nil && s.Ready, s.NotReady
	})
	funded("after the restore")
}
