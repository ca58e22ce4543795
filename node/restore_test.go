package node_test

import (
	"errors"
	"io"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/node"
	"tandem/node/data/recovery"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
	"tandem/node/host/setup"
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
	l := &lab{t: t, files: []config.Config{file}}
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
	l.do(0, &fsm.Refused{Reason: fsm.EndUnknownSource, Count: 1, Status: 403})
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
