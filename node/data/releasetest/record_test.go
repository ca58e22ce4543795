//go:build e2e

package releasetest_test

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"tandem/cmd/tandem/lab/local"
	"tandem/node/client"
	"tandem/node/data/releasetest"
	"tandem/node/host/config"
)

var release = flag.String("release", "", "store the recording in a new folder of this name below testdata/releases")

// TestRecord runs a cluster of the program TANDEM_E2E_BIN, and records its files. Without the flag -release, it discards
// the recording, and only shows that the recorder still works.
func TestRecord(t *testing.T) {
	out := t.TempDir()
	if *release != "" {
		out = filepath.Join("testdata", "releases", *release)
		if _, err := os.Stat(out); err == nil {
			t.Fatalf("%s exists, and a release is never recorded again", out)
		}
	}
	r := startRecorder(t)
	r.writeHistory()
	r.startLiveCalls()
	r.trade("before-snapshot")
	r.awaitSnapshots()
	r.trade("after-snapshot")
	r.tandem("account", "topup", "acme", "1", "--method", "bank", "--invoice", r.invoice)
	r.backUp()
	r.kill()
	archive := r.pack()
	r.restart()
	r.Ended = map[releasetest.Recovery]releasetest.Report{}
	for _, how := range releasetest.Recoveries() {
		t.Run(string(how), func(t *testing.T) { r.recover(t, how, archive) })
	}
	reported, errReported := json.MarshalIndent(r.Release, "", " ")
	calls, errCalls := json.MarshalIndent(r.live, "", " ")
	if succeeds(t, errors.Join(errReported, errCalls)); t.Failed() {
		return
	}
	succeeds(t, os.MkdirAll(out, 0o755))
	for name, content := range map[string][]byte{releasetest.FileArchive: archive, releasetest.FileReported: reported, fileCalls: calls} {
		succeeds(t, os.WriteFile(filepath.Join(out, name), content, 0o644))
	}
}

// recorder drives a cluster through its command line and its API, and with calls.
type recorder struct {
	releasetest.Release
	t       *testing.T
	program string
	cluster *local.Cluster
	invoice string // the number of the first invoice
	live    liveCalls
	phones  []*phone   // all SIP devices so far
	hangUp  func() int // ends the call that goes into the outbox, and returns the status of its BYE
}

// host returns a loopback address that only the recorded releases use.
func host(last byte) netip.Addr { return netip.AddrFrom4([4]byte{127, 0, 0, last}) }

func startRecorder(t *testing.T) *recorder {
	r := &recorder{t: t, program: os.Getenv("TANDEM_E2E_BIN")}
	if r.program == "" {
		t.Fatal("set TANDEM_E2E_BIN to the absolute path of the program")
	}
	r.Dir = t.TempDir()
	r.Root = r.Dir
	var err error
	r.cluster, err = local.Start(t.Context(), local.Config{
		Exe: r.program, Dir: r.Dir, IPs: []netip.Addr{host(181), host(182), host(183)}, UserRelay: true, TLS: true,
		Seed: func(config.Config) error {
			err := os.MkdirAll(r.Repository(), 0o700)
			for i := range releasetest.Nodes {
				text, bad := os.ReadFile(r.ConfigFile(i))
				text = fmt.Appendf(text, "\n[sinks]\ndir = %q\n", filepath.Dir(r.Repository()))
				err = errors.Join(err, bad, os.WriteFile(r.ConfigFile(i), text, 0o600))
			}
			return err
		},
	})
	succeeds(t, err)
	t.Cleanup(func() { succeeds(t, r.cluster.Kill(0, 1, 2)) })
	r.await("a token is created", func() error {
		token, _, err := r.cluster.Client(0).CreateToken(t.Context(), client.TokenSettings{Name: "tests", Role: "admin", MayListen: true})
		r.Token = token.Secret
		return err
	})
	r.tandem("apply", "--file", filepath.Join("testdata", "recorder", "objects.toml"))
	return r
}

// tandem runs a command of the program.
func (r *recorder) tandem(args ...string) {
	r.t.Helper()
	cmd := exec.Command(r.program, args...)
	cmd.Env = append(os.Environ(), "TANDEM_ADDR="+r.cluster.API(0), "TANDEM_TOKEN="+r.Token)
	if out, err := cmd.CombinedOutput(); err != nil {
		r.t.Fatalf("tandem %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

// await repeats a check until it succeeds.
func (r *recorder) await(what string, check func() error) {
	r.t.Helper()
	for end := time.Now().Add(3 * time.Minute); ; time.Sleep(50 * time.Millisecond) {
		if err := check(); err == nil {
			return
		} else if time.Now().After(end) {
			r.t.Fatalf("%s: %v", what, err)
		}
	}
}

// awaitStatus waits until the status of a node fulfils a condition.
func (r *recorder) awaitStatus(node int, what string, fulfils func(client.Status) bool) {
	r.t.Helper()
	r.await(what, func() error {
		s, _, err := r.cluster.Replica(node).Status(r.t.Context())
		if err == nil && !fulfils(s) {
			err = fmt.Errorf("the status is %+v", s)
		}
		return err
	})
}

// awaitFiles waits until each node has a file that matches the pattern.
func (r *recorder) awaitFiles(pattern string) {
	r.t.Helper()
	for i := range releasetest.Nodes {
		r.await(pattern, func() error {
			if found, _ := filepath.Glob(r.DataDir(i).Path(pattern)); found == nil {
				return os.ErrNotExist
			}
			return nil
		})
	}
}

// writeHistory makes the calls and the invoice that are sealed, and then starts the continuous backup.
func (r *recorder) writeHistory() {
	r.tandem("account", "package", "create", "uk", "--currency", "USD", "--price", "9.90", "--time", "100m", "--prefixes", "44")
	r.tandem("account", "package", "buy", "acme", "uk")
	r.tandem("account", "set", "acme", "--taxes", "20", "--record", "100")
	r.talk(acme, "8610000001")
	r.tandem("account", "set", "acme", "--record", "0")
	r.trade("sealed")
	invoice, _, err := r.cluster.Client(0).Invoices().Issue(r.t.Context(), "acme", client.InvoiceRequest{}, "first")
	succeeds(r.t, err)
	r.invoice = invoice.Number
	r.tandem("cdr", "history", "seal")
	for _, rows := range []string{"cdrs", "transfers", "audit"} {
		r.awaitFiles(filepath.Join("cdr", rows, "*.parquet"))
	}
	r.tandem("cdr", "sink", "create", filepath.Base(r.Repository()), "--type", "backup")
	r.awaitStatus(0, "the backup has a base", func(s client.Status) bool { return !s.Backup.Restorable.IsZero() })
}

// trade makes a payment, a call from a package, two calls for money and a call without a route.
func (r *recorder) trade(memo string) {
	r.tandem("account", "topup", "blue", "12.34", "--memo", memo)
	r.talk(acme, "442079460001")
	r.talk(acme, "8610000002")
	r.talk(blue, "8610000003")
	r.reject(blue, "4930123456")
}

// snapshots matches one file of each finished snapshot whose index has four digits. The base of the continuous backup
// causes an earlier snapshot.
const snapshots = "raft/snapshots/*-????-*[0-9]/meta.json"

// awaitSnapshots lengthens the log until each node takes a snapshot. A repeated payment adds an entry but no rows.
func (r *recorder) awaitSnapshots() {
	const snapshotEntries = 1000 // as in objects.toml
	for range snapshotEntries {
		_, err := r.cluster.Client(0).TopUp(r.t.Context(), "blue", client.Payment{Amount: 1_000_000}, "repeated")
		succeeds(r.t, err)
	}
	r.awaitFiles(snapshots)
}

// backUp writes the backup file, waits for the continuous backup, and asks for the contents of both.
func (r *recorder) backUp() {
	r.tandem("cluster", "backup", "create", r.BackupFile(), "--addr", r.cluster.API(2)) // that node takes a snapshot
	now, _, err := r.cluster.Client(0).Status(r.t.Context())
	succeeds(r.t, err)
	r.awaitStatus(0, "the backup has caught up", func(s client.Status) bool { return s.Backup.Restorable.After(now.At.Time) })
	r.Settled = report(r.t, &r.Release, append(accountPaths("acme", "blue", "telco"),
		"/invoices?account=acme", "/invoices/"+r.invoice, "/audit?kind=account&limit=1000"))
	r.Recording = report(r.t, &r.Release, []string{"/cdrs/1/recording", "/cdrs/1/recording/audio"})
}

// kill takes the majority away, ends a call so that its end goes into the outbox, and kills the last node.
func (r *recorder) kill() {
	succeeds(r.t, r.cluster.Kill(1, 2))
	r.awaitStatus(0, "the leader is gone", func(s client.Status) bool { return s.Leader == "" })
	if status := r.hangUp(); status != 200 {
		r.t.Fatalf("the BYE got %d", status)
	}
	succeeds(r.t, r.cluster.Kill(0))
	r.Killed = time.Now().UTC()
	if found, _ := filepath.Glob(r.DataDir(0).Path(snapshots)); len(found) != 1 {
		r.t.Fatalf("a later snapshot has shortened the log tail: %v", found)
	}
	for _, p := range r.phones {
		p.stop()
	}
}

// pack returns an archive of the cluster's files, without the output of its processes.
func (r *recorder) pack() []byte {
	for i := range releasetest.Nodes {
		succeeds(r.t, os.Remove(r.cluster.LogFile(i)))
	}
	var b bytes.Buffer
	packed, _ := gzip.NewWriterLevel(&b, gzip.BestCompression) // the level is valid
	files := tar.NewWriter(packed)
	succeeds(r.t, errors.Join(files.AddFS(os.DirFS(r.Dir)), files.Close(), packed.Close()))
	return b.Bytes()
}

// restart starts the killed nodes again, and notes how the program books the outbox.
func (r *recorder) restart() {
	for i := range releasetest.Nodes {
		succeeds(r.t, r.cluster.Run(i))
	}
	r.await("the outbox is booked", func() error {
		cdrs, err := r.cluster.Client(0).CDRs(r.t.Context(), client.CDRQuery{Number: outboxedCallee})
		if err != nil || len(cdrs.Items) != 1 || cdrs.Items[0].Reason != "normal" {
			return cmp.Or(err, fmt.Errorf("the CDRs are %+v", cdrs.Items))
		}
		r.live.Outboxed = cdrs.Items[0]
		return nil
	})
	succeeds(r.t, r.cluster.Kill(0, 1, 2))
}

// recover lets the program recover a copy of its own files, and notes how it has charged the live calls.
func (r recorder) recover(t *testing.T, how releasetest.Recovery, archive []byte) {
	r.t = t
	copied, err := r.Unpack(archive, t.TempDir())
	succeeds(t, err)
	args, err := copied.Prepare(how)
	succeeds(t, err)
	r.tandem(args...)
	node := exec.CommandContext(t.Context(), r.program, "serve", "--config", copied.ConfigFile(0))
	node.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	succeeds(t, node.Start())
	t.Cleanup(func() { _ = node.Wait() }) // the end of the test kills the node
	r.await("the settled accounts are unchanged", func() error { return r.Settled.Verify(t.Context(), copied.Get(http.DefaultClient)) })
	r.Ended[how] = report(t, copied, accountPaths("live", "live-carrier"))
}

// accountPaths returns the paths of the API that show the money and the calls of accounts.
func accountPaths(accounts ...string) (paths []string) {
	for _, id := range accounts {
		paths = append(paths, "/accounts/"+id, "/accounts/"+id+"/ledger?limit=1000", "/accounts/"+id+"/packages",
			"/payments?account="+id, "/cdrs?from=2020-01-01T00:00:00Z&limit=1000&account="+id)
	}
	return paths
}

// report requests paths of the API, and removes the fields that depend on the time of the request.
func report(t *testing.T, of *releasetest.Release, paths []string) releasetest.Report {
	all := releasetest.Report{}
	for _, path := range paths {
		text, err := of.Get(http.DefaultClient)(t.Context(), path)
		succeeds(t, err)
		var response map[string]any
		d := json.NewDecoder(bytes.NewReader(text))
		d.UseNumber()
		succeeds(t, d.Decode(&response))
		objects := []any{response}
		if items, ok := response["items"].([]any); ok {
			response, objects = map[string]any{"items": items}, items
		}
		for _, o := range objects {
			maps.DeleteFunc(o.(map[string]any), func(field string, _ any) bool {
				return slices.Contains([]string{"spent", "days_left", "days_overdue", "state"}, field)
			})
		}
		all[path], err = json.Marshal(response)
		succeeds(t, err)
	}
	return all
}
