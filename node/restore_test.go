package node_test

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node"
	"tandem/node/client"
	"tandem/node/data/recovery"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
	"tandem/node/host/setup"
	"tandem/node/notify/alarm"
)

// alone starts one node that is a cluster.
func alone(t *testing.T) (*lab, string) {
	t.Helper()
	made, err := setup.Run(setup.Config{
		Dir: t.TempDir(), Nodes: []setup.Node{{Name: "n1", IP: netip.MustParseAddr("127.0.0.44")}},
		Ports: setup.Ports{Cluster: node.FreePort(t, "127.0.0.44"), SIP: node.FreePort(t, "127.0.0.44"), HTTP: node.FreePort(t, "127.0.0.44"), Media: "30000-30999"},
	}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	file, err := config.Load(made.Nodes[0].File)
	if err != nil {
		t.Fatal(err)
	}
	l := &lab{t: t, files: []config.Config{file}, token: made.Token}
	l.start(0)
	l.announced()
	return l, file.Node.DataDir
}

// The last node that is left can be recovered from after any attempt that failed.
func TestRecoverAgain(t *testing.T) {
	l, dir := alone(t)
	l.stops[0]()
	log := slog.New(slog.DiscardHandler)
	if _, err := recovery.Recover(l.files[0], []string{t.TempDir()}, log); !errors.Is(err, recovery.ErrNoSurvivor) {
		t.Fatalf("recovered with the data of nobody: %v", err)
	}
	inTheWay := filepath.Join(dir, datadir.FileCluster+".new")
	if err := os.Mkdir(inTheWay, 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := recovery.Recover(l.files[0], nil, log); err == nil {
		t.Fatal("recovered although the generation could not be written down")
	}
	if err := os.Remove(inTheWay); err != nil {
		t.Fatal(err)
	}
	r, err := recovery.Recover(l.files[0], nil, log)
	if err != nil || r.Generation != 2 {
		t.Fatalf("generation %d, %v", r.Generation, err)
	}
	l.start(0)
	l.announced()
}

// A backup of a node that misses records says so.
func TestBackupWithoutAllRecords(t *testing.T) {
	l, dir := alone(t)
	l.do(0, &calls.Refused{Reason: core.EndUnknownSource, Count: 1, Status: 403})
	if m, err := l.nodes[0].Backup(t.Context(), io.Discard); err != nil || m.CDRs != 1 || m.Missing != 0 {
		t.Fatalf("%+v, %v", m, err)
	}
	l.stops[0]()
	if err := os.RemoveAll(filepath.Join(dir, "cdr")); err != nil {
		t.Fatal(err)
	}
	l.start(0)
	l.announced()
	if m, err := l.nodes[0].Backup(t.Context(), io.Discard); err != nil || m.Missing != 1 {
		t.Errorf("%+v, %v", m, err)
	}
}

// A state that cannot be restored makes backups fail and the cluster degraded, and the node can still restart.
func TestUnrestorableState(t *testing.T) {
	// No node could start with a wrong number of live calls. A ledger that does not sum to zero spoils only a backup.
	t.Run("snapshot", func(t *testing.T) { unrestorable(t, alarm.Snapshot, func(a *ledger.Account) { a.Live ^= 1 }) })
	t.Run("backup", func(t *testing.T) { unrestorable(t, alarm.Backup, func(a *ledger.Account) { a.Balance.Funds ^= 1 }) })
}

func unrestorable(t *testing.T, kind alarm.Kind, flipBit func(*ledger.Account)) {
	l, _ := alone(t)
	l.do(0, &fsm.Put{Record: &ledger.Account{ID: "acme", Type: ledger.Client, Currency: "USD", LowBalance: billing.Unit}})
	flip := func() { l.nodes[0].Update(func(s *fsm.State) { s.Ledger.LowBalances("", flipBit) }) }
	addr := "http://" + l.files[0].HTTP.Listen
	api, err := client.New(client.Config{Addrs: []string{addr}, Token: l.token})
	if err != nil {
		t.Fatal(err)
	}
	shows := func(health string, alarmed bool) {
		t.Helper()
		l.eventually("the status is "+health, func() bool {
			s, _, err := api.Status(t.Context())
			found := slices.ContainsFunc(l.nodes[0].Alarms(t.Context()), func(a alarm.Alarm) bool { return a.Kind == kind })
			return err == nil && s.Health == health && found == alarmed
		})
	}
	shows(client.Healthy, false)

	flip()
	want := map[alarm.Kind]string{alarm.Snapshot: "snapshot cannot be restored", alarm.Backup: "broke off the backup"}[kind]
	if err := api.Backup(t.Context(), io.Discard); err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("backup of a damaged state: %v", err)
	}
	shows(client.Degraded, true)
	scrape, err := http.NewRequest(http.MethodGet, addr+"/metrics", nil)
	if err != nil {
		t.Fatal(err)
	}
	scrape.Header.Set("Authorization", "Bearer "+l.token)
	res, err := http.DefaultClient.Do(scrape)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	counted := fmt.Sprintf("tandem_verification_failures_total{kind=%q} 1", kind)
	if text, err := io.ReadAll(res.Body); !strings.Contains(string(text), counted) {
		t.Errorf("the metrics lack %s: %s, %v", counted, res.Status, err)
	}

	flip()
	if err := api.Backup(t.Context(), io.Discard); err != nil {
		t.Fatal(err)
	}
	shows(client.Healthy, false)

	flip()
	for range 2 { // as many snapshots as a node keeps
		if _, err := l.nodes[0].Backup(t.Context(), io.Discard); err == nil {
			t.Fatal("a damaged state was backed up")
		}
	}
	l.stops[0]()
	l.start(0)
	l.announced()
}
