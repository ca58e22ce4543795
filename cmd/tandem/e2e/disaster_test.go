//go:build e2e

package e2e_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"tandem/billing"
	"tandem/node/client"
	"tandem/node/data/bucket/buckettest"
)

// disaster is a cluster with a continuous backup in S3 storage.
type disaster struct {
	*lab
	url string
}

func newDisaster(t *testing.T) disaster {
	b := buckettest.Start(t)
	t.Setenv("AWS_ACCESS_KEY_ID", b.AccessKey)
	t.Setenv("AWS_SECRET_ACCESS_KEY", b.SecretKey)
	d := disaster{lab: newLab(t, "1000", ""), url: b.URL}
	d.says("no continuous backup", "config", "doctor")
	d.must("cdr", "sink", "create", "offsite", "--type", "backup", "--url", b.URL, "--username", b.AccessKey, "--password", b.SecretKey)
	d.backedUp()
	return d
}

func (d disaster) says(want string, args ...string) {
	d.t.Helper()
	if out, errs, _ := d.command(args...); !strings.Contains(out+errs, want) {
		d.t.Errorf("tandem %v does not say %q:\n%s%s", args, want, out, errs)
	}
}

// backedUp waits until the present is restorable, and returns its log time.
func (d disaster) backedUp() time.Time {
	d.t.Helper()
	d.must("account", "topup", "acme", "1") // a status reports the time of the last log entry
	now, _, err := d.api.Status(d.t.Context())
	if err != nil {
		d.t.Fatal(err)
	}
	within(d.t, time.Minute, "the present is restorable", func() (bool, string) {
		s, _, err := d.api.Status(d.t.Context())
		return err == nil && s.Backup.Restorable.After(now.At.Time), fmt.Sprint(s.Backup, s.Alarms, err)
	})
	return now.At.Time
}

// restore destroys all nodes and their data, restores the cluster, and returns the report.
func (d disaster) restore(flags ...string) string {
	d.t.Helper()
	for _, m := range d.nodes {
		m.proc.kill()
	}
	for _, m := range d.nodes {
		identity, err := os.ReadFile(filepath.Join(d.dir, "cluster", "cluster", "cluster.json")) // as "tandem init" wrote it
		if err := errors.Join(err, os.RemoveAll(d.emptied(m)), os.WriteFile(filepath.Join(d.dir, "cluster", m.name, "cluster.json"), identity, 0o600)); err != nil {
			d.t.Fatal(err)
		}
	}
	report := d.must(append([]string{"cluster", "backup", "restore", d.url, "--config", d.nodes[0].file()}, flags...)...)
	d.start(d.nodes[0])
	within(d.t, 20*time.Second, "the restored node serves", func() (bool, string) {
		s, _, err := d.nodes[0].api.Status(d.t.Context())
		return err == nil && s.Ready, s.NotReady
	})
	for _, m := range d.nodes[1:] {
		d.start(m)
	}
	d.ready()
	return report
}

// complete waits until each node has every CDR that was not purged, and checks the ledger.
func (d disaster) complete(atLeast, purged uint64) {
	d.t.Helper()
	for _, m := range d.nodes {
		within(d.t, time.Minute, m.name+" has all CDRs", func() (bool, string) {
			s, _, err := m.api.Status(d.t.Context())
			page, missing := m.api.CDRs(d.t.Context(), client.CDRQuery{Page: client.Page{Limit: 1000}})
			found := uint64(len(page.Items))
			return err == nil && missing == nil && found >= atLeast && found+purged == s.CDRs, fmt.Sprint(found, " of ", s.CDRs, missing)
		})
	}
	sums, err := d.api.Cluster().LedgerSums(d.t.Context())
	if err != nil || len(sums.Items) != 1 || sums.Items[0].Sum != 0 {
		d.t.Errorf("ledger %+v, %v", sums, err)
	}
}

func (d disaster) call(prefix string, n int) {
	d.t.Helper()
	d.finish(d.customers(traffic{prefix: prefix, caller: "442079460000", cps: 10, calls: n, talk: 500 * time.Millisecond}), 30*time.Second)
}

// purge seals the history and purges some CDRs. It waits until the first segment has the given revision.
func (d disaster) purge(revision int, flags ...string) {
	d.t.Helper()
	d.must(append([]string{"cdr", "purge", "--yes", "--from", "1h"}, flags...)...)
	within(d.t, time.Minute, "the segment is written", func() (bool, string) {
		files, _ := filepath.Glob(fmt.Sprintf("%s/cluster/n?/cdr/cdrs/0-*-*-%d-*", d.dir, revision))
		return len(files) >= len(d.nodes), fmt.Sprint(files)
	})
}

// All nodes and disks are destroyed during calls and payments. A second restore undoes the deletion of an account.
func TestStorageSurvivesDisaster(t *testing.T) {
	d := newDisaster(t)
	d.mainCarrier("carrier")
	d.call("49", 21)
	d.call("999", 3) // rejected
	d.purge(0, "--source", "192.0.2.1")
	d.must("cluster", "rotate", "--dir", "cluster") // causes a base, which lacks the sealed rows
	d.must("report", "letterhead", "create", "default", "--name", "Example Telecom")
	d.must("account", "create", "payer", "--currency", "USD")
	d.must("account", "create", "victim", "--currency", "USD")
	d.backedUp()
	before := d.backedUp()
	d.purge(1, "--unanswered")
	d.must("account", "rm", "victim", "--yes")
	d.says("-000001", "invoice", "create", "--account", "acme", "--yes")
	d.says("the newest restorable moment is", "status")

	callers := d.customers(traffic{prefix: "49", caller: "442079460000", cps: 10, calls: 900, talk: 2 * time.Second})
	var paid []time.Time
	for tick := time.Tick(100 * time.Millisecond); len(paid) < 190; <-tick {
		d.must("account", "topup", "payer", "1")
		paid = append(paid, time.Now())
	}
	destroyed := time.Now()
	report := d.restore()
	for _, c := range callers {
		c.stop()
	}
	payer, _, err := d.api.Account(t.Context(), "payer")
	kept := int(payer.Balance / billing.Unit)
	if err != nil || kept == 0 || destroyed.Sub(paid[kept-1]) > 15*time.Second {
		t.Fatalf("%d of %d payments were restored: %v\n%s", kept, len(paid), err, report)
	}
	t.Logf("lost: %.1f s, %d of %d payments", destroyed.Sub(paid[kept-1]).Seconds(), len(paid)-kept, len(paid))
	d.complete(60, 3)
	d.says("not found", "account", "show", "victim")
	d.says("on hold", "invoice", "create", "--account", "acme", "--yes")
	d.must("invoice", "resume", fmt.Sprintf("INV-%d-000005", before.Year()), "--yes")
	d.says("-000005", "invoice", "create", "--account", "acme", "--yes")
	d.backedUp()
	d.must("cluster", "backup", "rehearse", d.url, "--config", d.nodes[0].file())
	d.says("-2\n", "cluster", "backup", "list", d.url, "--config", d.nodes[0].file())

	report = d.restore("--at", before.Format(time.RFC3339Nano))
	for _, want := range []string{`GENERATION +3`, `undone .*Delete.*victim`, `INV-\d+-000006`, `revoked`, `Recordings`} {
		if !regexp.MustCompile(want).MatchString(report) {
			t.Errorf("the report lacks %q:\n%s", want, report)
		}
	}
	d.must("account", "show", "victim")
	d.says("invoice resume", "invoice", "numbers")
	d.call("49", 3)
	d.complete(24, 3) // the purge is not undone
	d.backedUp()

	// A backup file needs no other source for its sealed history.
	d.must("cdr", "sink", "rm", "offsite", "--yes")
	d.url = "file.backup"
	d.must("cluster", "backup", "create", d.url)
	d.restore()
	d.complete(24, 3)
}
