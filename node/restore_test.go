package node_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/klauspost/compress/s2"

	"tandem/cluster/store"
	encoding "tandem/cluster/wire"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node/client"
	"tandem/node/data/backup"
	"tandem/node/data/recovery"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
	"tandem/node/host/hosttest"
	"tandem/node/host/setup"
	"tandem/node/notify/alarm"
)

// alone starts a cluster of one node.
func alone(t *testing.T) (*lab, string) {
	t.Helper()
	made, err := setup.Run(setup.Config{
		Dir: t.TempDir(), Nodes: []setup.Node{{Name: "n1", IP: netip.MustParseAddr("127.0.0.44")}},
		Ports: setup.Ports{Cluster: hosttest.FreePort(t, "127.0.0.44"), SIP: hosttest.FreePort(t, "127.0.0.44"), HTTP: hosttest.FreePort(t, "127.0.0.44"), Media: "30000-30999"},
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
	// A new cluster takes a snapshot for its feature level, which must not overlap with the steps of a test.
	l.eventually("the directory has the newest level", func() bool {
		level, _ := datadir.Of(&file).Level()
		return level == fsm.Level
	})
	return l, file.Node.DataDir
}

// interruptRecovery lets a recovery fail at its last step, in which it writes down the new generation. A directory takes the
// place of that file as soon as the recovery logs something about its work.
func interruptRecovery(t *testing.T, file config.Config, plan recovery.Plan) {
	t.Helper()
	path := datadir.Of(&file).Path(datadir.FileCluster)
	var once sync.Once
	log := slog.New(slog.NewTextHandler(io.Discard, &slog.HandlerOptions{Level: slog.LevelDebug, ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		once.Do(func() {
			if err := errors.Join(os.Rename(path, path+".aside"), os.Mkdir(path, 0o700)); err != nil {
				t.Error(err)
			}
		})
		return a
	}}))
	_, err := recovery.Recover(t.Context(), file, plan, log)
	if failed, ok := errors.AsType[*os.LinkError](err); !ok || failed.New != path {
		t.Fatalf("the recovery was not interrupted when it wrote down the generation: %v", err)
	}
	if err := errors.Join(os.Remove(path), os.Rename(path+".aside", path)); err != nil {
		t.Fatal(err)
	}
}

// Recovery from the last surviving node can be repeated after any failed attempt.
func TestRecoverAgain(t *testing.T) {
	l, _ := alone(t)
	l.stops[0]()
	log := slog.New(slog.DiscardHandler)
	if _, err := recovery.Recover(t.Context(), l.files[0], recovery.Plan{Survivors: []string{t.TempDir()}}, log); !errors.Is(err, recovery.ErrNoSurvivor) {
		t.Fatalf("recovered with the data of nobody: %v", err)
	}
	interruptRecovery(t, l.files[0], recovery.Plan{})
	r, err := recovery.Recover(t.Context(), l.files[0], recovery.Plan{}, log)
	if err != nil || r.Generation != 2 {
		t.Fatalf("generation %d, %v", r.Generation, err)
	}
	l.start(0)
	l.announced()
}

// An operator can find a command in the log and start the cluster without it, but not without a command that was applied.
func TestRecoverWithoutACommand(t *testing.T) {
	l, dir := alone(t)
	l.do(0, &fsm.Put{Record: &ledger.Account{ID: "other", Type: ledger.Customer, Currency: "USD"}})
	applied := l.do(0, &fsm.Put{Record: &ledger.Account{ID: "acme", Type: ledger.Customer, Currency: "USD"}})
	l.stops[0]()
	appendToLog(t, dir, &ledger.TopUp{Account: "acme", Amount: 1}, &ledger.TopUp{Account: "other", Amount: 2})
	commands, err := recovery.ReadLog(dir, 0, 1)
	if err != nil || len(commands) != 2 || commands[0].Command != "TopUp account acme" {
		t.Fatalf("the log ends with %+v: %v", commands, err)
	}
	log := slog.New(slog.DiscardHandler)
	for _, position := range []string{"", "7", "99999:1", commands[0].Position + "0", fmt.Sprint(applied.Index, ":1")} {
		if _, err := recovery.Recover(t.Context(), l.files[0], recovery.Plan{Skip: []string{position}}, log); !errors.Is(err, recovery.ErrSkip) {
			t.Fatalf("position %q: %v", position, err)
		}
	}
	interruptRecovery(t, l.files[0], recovery.Plan{Skip: []string{commands[0].Position}})
	for _, positions := range [][]string{nil, {commands[0].Position, fmt.Sprint(applied.Index, ":1")}} {
		if _, err := recovery.Recover(t.Context(), l.files[0], recovery.Plan{Skip: positions}, log); !errors.Is(err, recovery.ErrSkip) {
			t.Fatalf("positions %q in a second attempt: %v", positions, err)
		}
	}
	if _, err := recovery.Recover(t.Context(), l.files[0], recovery.Plan{Skip: []string{commands[0].Position}}, log); err != nil {
		t.Fatal(err)
	}
	l.start(0)
	l.announced()
	l.nodes[0].View(func(s *fsm.State) {
		if skipped, kept := s.Ledger.FindAccount("acme").Balance, s.Ledger.FindAccount("other").Balance; skipped.Funds != 0 || kept.Funds != 2 {
			t.Errorf("the balances are %v and %v", skipped.Funds, kept.Funds)
		}
	})
}

// appendToLog adds an entry to the log of a stopped node, as if the node had crashed while applying it.
func appendToLog(t *testing.T, dir string, bodies ...core.Body) {
	log, _, err := store.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	var commands [][]byte
	for _, body := range bodies {
		encoded, _ := fsm.AppendCommand(nil, &core.Command{Body: body})
		commands = append(commands, encoded)
	}
	last, _ := log.LastIndex()
	//lint:ignore SA1019 S2 is the stored format of log entries, which the previous release must read
	entry := &raft.Log{Index: last + 1, Term: 100, Data: s2.Encode(nil, encoding.AppendEntry(nil, 0, commands))}
	if err := errors.Join(log.StoreLog(entry), log.SetUint64([]byte("CurrentTerm"), entry.Term), log.Close()); err != nil {
		t.Fatal(err)
	}
}

// A backup made by a node that lacks CDRs reports that they are missing.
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

// damageable is a cluster of one node with an account whose bits a test can flip.
type damageable struct {
	*lab
	api *client.Client
}

func newDamageable(t *testing.T) damageable {
	l, _ := alone(t)
	l.do(0, &fsm.Put{Record: &ledger.Account{ID: "acme", Type: ledger.Customer, Currency: "USD"}})
	api, err := client.New(client.Config{Addrs: []string{l.files[0].HTTP.Listen}, Token: l.token})
	if err != nil {
		t.Fatal(err)
	}
	d := damageable{l, api}
	d.shows(client.Healthy, "")
	return d
}

// damage changes the account without a command.
func (d damageable) damage(change func(*ledger.Account)) {
	d.nodes[0].Update(func(s *fsm.State) { change(s.Ledger.FindAccount("acme")) })
}

// shows waits until the cluster has the given health and the given kind of alarm is its only critical alarm. If kind is
// empty, it waits until there is no critical alarm.
func (d damageable) shows(health string, kind alarm.Kind) {
	d.t.Helper()
	d.eventually(fmt.Sprintf("the status is %s with the alarm %q", health, kind), func() bool {
		var critical alarm.Kind
		for _, a := range d.nodes[0].Alarms(d.t.Context()) {
			if a.Severity == alarm.Critical {
				critical += a.Kind
			}
		}
		s, _, err := d.api.Status(d.t.Context())
		return err == nil && s.Health == health && critical == kind
	})
}

// reports checks the status, the alarm and the metric after one failed verification.
func (d damageable) reports(kind alarm.Kind) {
	d.t.Helper()
	d.shows(client.Degraded, kind)
	scrape, err := http.NewRequest(http.MethodGet, "http://"+d.files[0].HTTP.Listen+"/metrics", nil)
	if err != nil {
		d.t.Fatal(err)
	}
	scrape.Header.Set("Authorization", "Bearer "+d.token)
	res, err := http.DefaultClient.Do(scrape)
	if err != nil {
		d.t.Fatal(err)
	}
	defer res.Body.Close()
	counted := fmt.Sprintf("tandem_verification_failures_total{kind=%q} 1", kind)
	if text, err := io.ReadAll(res.Body); !strings.Contains(string(text), counted) {
		d.t.Errorf("the metrics lack %s: %s, %v", counted, res.Status, err)
	}
}

// recovers checks that a good backup closes the alarm.
func (d damageable) recovers() {
	d.t.Helper()
	if err := d.api.Backup(d.t.Context(), io.Discard); err != nil {
		d.t.Fatal(err)
	}
	d.shows(client.Healthy, "")
}

// A state that cannot be restored makes backups fail, and the node can still restart.
func TestUnrestorableState(t *testing.T) {
	d := newDamageable(t)
	flip := func(a *ledger.Account) { a.Live ^= 1 }
	fails := func() {
		t.Helper()
		if err := d.api.Backup(t.Context(), io.Discard); err == nil || !strings.Contains(err.Error(), "cannot be restored") {
			t.Fatalf("backup of a damaged state: %v", err)
		}
	}
	d.damage(flip)
	fails()
	d.reports(alarm.Snapshot)
	d.damage(flip)
	d.recovers()

	d.damage(flip)
	fails()
	fails() // fail as often as a node keeps snapshots
	d.stops[0]()
	d.start(0)
	d.announced()
}

// A state that only breaks an invariant is backed up, with a warning.
func TestInconsistentState(t *testing.T) {
	d := newDamageable(t)
	flip := func(a *ledger.Account) { a.Balance.Funds ^= 1 }
	d.damage(flip)
	var file bytes.Buffer
	if err := d.api.Backup(t.Context(), &file); err != nil {
		t.Fatal(err)
	}
	_, keys, err := datadir.Of(&d.files[0]).Secrets()
	if err != nil {
		t.Fatal(err)
	}
	for _, keys := range [][][]byte{nil, keys} {
		if m, _, err := recovery.Inspect(bytes.NewReader(file.Bytes()), keys); err != nil || m.Inconsistent == "" {
			t.Errorf("with %d keys the backup is %+v, %v", len(keys), m, err)
		}
	}
	d.reports(alarm.Invariant)
	d.damage(flip)
	d.recovers()
}

// flippingWriter damages the buffer that it is given, as faulty memory would.
type flippingWriter struct{}

func (flippingWriter) Write(b []byte) (int, error) {
	//lint:ignore SA1023 Damaging the buffer is the purpose of this writer.
	b[len(b)/2] ^= 1
	return len(b), nil
}

func TestDamagedBackup(t *testing.T) {
	d := newDamageable(t)
	if _, err := d.nodes[0].Backup(t.Context(), flippingWriter{}); !errors.Is(err, backup.ErrDamaged) {
		t.Fatalf("a damaged backup: %v", err)
	}
	d.reports(alarm.Backup)
	d.recovers()
}
