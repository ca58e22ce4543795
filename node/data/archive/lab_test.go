package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress/zstd"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/fsm/rates"
	"tandem/node/data/bucket/buckettest"
	"tandem/node/data/cdr"
	"tandem/node/data/replica"
	"tandem/node/data/trace"
	"tandem/node/notify/alarm"
)

// lab is a cluster without Raft whose jobs run one after another, so that a test can stop a node at an exact step.
type lab struct {
	t       *testing.T
	nodes   []*labNode
	index   uint64
	storage buckettest.Server
	step    func() // called before and after each request and commit
}

type labNode struct {
	*Maintainer
	lab      *lab
	name     string
	handlers map[string]cluster.Handler
	jobs     []func(context.Context)
	remains  string // the node's files at its death; empty while it lives
	traces   int64
	free     uint64
}

var errDead = errors.New("the node is dead")

func inLab(t *testing.T, test func(*lab)) {
	parquet.Zstd = zstd.Codec{} // its pool has decoders with the channels of an earlier bubble
	synctest.Test(t, func(t *testing.T) {
		l := &lab{t: t, step: func() {}}
		for i := range 3 {
			l.nodes = append(l.nodes, l.start(fmt.Sprint("n", i+1), t.TempDir()))
		}
		for _, n := range l.nodes {
			l.do(&members.NodeUp{Node: n.Node, Incarnation: 1, Level: fsm.Level})
		}
		l.do(&fsm.Put{Record: &rates.RateTable{ID: "sell", Currency: "USD"}},
			&rates.ImportRates{Table: "sell", Version: 1, Rows: rates.PackRates([]rates.RateRow{{Prefix: "4", Price: 60_000_000, First: 1, Next: 1}})},
			&rates.ActivateRates{Table: "sell", Version: 1, Rows: 1},
			&fsm.Put{Record: &ledger.Account{ID: "acme", Type: ledger.Customer, Currency: "USD", RateTable: "sell"}},
			&ledger.TopUp{Account: "acme", Amount: 1e9})
		test(l)
	})
}

func (l *lab) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func now() core.Time { return core.Time(time.Now().UnixMicro()) }

func (l *lab) start(name, dir string) *labNode {
	store, err := cdr.Open(dir, nil)
	l.must(err)
	done, log := make(chan error), slog.New(slog.DiscardHandler)
	go func() { done <- store.Run(l.t.Context()) }()
	l.t.Cleanup(func() { l.must(<-done) })
	n := &labNode{lab: l, name: name, handlers: map[string]cluster.Handler{}, free: 1e12}
	n.Maintainer = New(Config{
		Node: core.NodeID(name), State: replica.New(fsm.Config{HashKey: [16]byte{1}}, store, log), Cluster: n, CDRs: store, Traces: n,
		Alarms: alarm.New(name, nil), Logger: log, Serving: n.alive, Now: now, Propose: n.propose, Bucket: n.bucket, SegmentRows: 10,
		Recount:   func(context.Context, core.Time) error { return nil },
		DiskSpace: func() (uint64, uint64, error) { return n.free, 1e12, nil },
	})
	n.jobs = n.Jobs()
	return n
}

func (n *labNode) alive() bool                              { return n.remains == "" }
func (n *labNode) HandleAll(name string, h cluster.Handler) { n.handlers[name] = h }
func (n *labNode) Size() int64                              { return n.traces }
func (n *labNode) Shrink(bytes int64)                       { n.traces = bytes }
func (n *labNode) DropBefore(time.Time)                     { n.traces = 0 }

func (n *labNode) Erase(context.Context, *trace.Calls) error { return nil }

func (n *labNode) Status() cluster.Status {
	st := cluster.Status{ID: n.name, ClusterID: "lab", Leader: n.lab.leader().name}
	for _, m := range n.lab.nodes {
		st.Members = append(st.Members, cluster.Member{ID: m.name, Alive: m.alive()})
	}
	return st
}

func (l *lab) leader() *labNode { return l.nodes[slices.IndexFunc(l.nodes, (*labNode).alive)] }

func (n *labNode) Call(ctx context.Context, node, name string, req []byte) ([]byte, error) {
	to := n.lab.nodes[node[1]-'1']
	if n.lab.step(); !n.alive() || !to.alive() {
		return nil, errDead
	}
	b, err := to.handlers[name](ctx, n.name, req)
	if n.lab.step(); !n.alive() || !to.alive() {
		return nil, errDead
	}
	return b, err
}

func (n *labNode) propose(_ context.Context, _ cluster.Priority, _ string, body core.Body) (fsm.Result, error) {
	if n.lab.step(); !n.alive() {
		return fsm.Result{}, errDead
	}
	defer n.lab.step()
	return n.lab.apply(body), nil
}

func (n *labNode) bucket() (b *Bucket) {
	n.State.View(func(s *fsm.State) {
		if k, found := s.Exports.HistorySink(); found && n.alive() {
			b = &Bucket{Bucket: n.lab.storage.Bucket(), Sink: k.ID, Paused: k.Paused, Folder: k.Progress.Epoch}
		}
	})
	return b
}

func (l *lab) useBucket(paused bool) {
	l.do(&fsm.Put{Record: &exports.Sink{ID: "s3", Type: exports.SinkHistory, URL: l.storage.Bucket().URL, Username: "u", Password: "p", Paused: paused}})
}

func (l *lab) apply(body core.Body) (r fsm.Result) {
	b, err := fsm.AppendBody(nil, "", body)
	l.must(err)
	l.index++
	for _, n := range l.nodes {
		if n.alive() {
			results, err := n.State.Apply(cluster.Entry{Index: l.index, At: int64(now()), Commands: []cluster.Envelope{{Body: b}}})
			l.must(err)
			r, err = fsm.DecodeResult(results[0])
			l.must(err)
		}
	}
	return r
}

func (l *lab) do(bodies ...core.Body) {
	l.t.Helper()
	for _, body := range bodies {
		if r := l.apply(body); r.Code != core.OK {
			l.t.Fatalf("%T: %s", body, r.Detail)
		}
	}
}

const callee = "4915112345678"

// calls adds n charged and n illegal calls.
func (l *lab) calls(n int) {
	for range n {
		l.do(&calls.ChargeExternal{Account: "acme", Reference: fmt.Sprint(l.index), Callee: callee, Answered: now().Add(-time.Minute), Duration: time.Second},
			&calls.Refused{Reason: core.EndUnknownSource, Count: 1, Status: 403, Callee: callee})
	}
	for _, n := range l.nodes {
		l.must(n.CDRs.SyncAll(l.t.Context()))
	}
}

func (l *lab) run(d time.Duration) {
	for range d / Every {
		time.Sleep(Every)
		for _, n := range l.nodes {
			for _, job := range n.jobs {
				if n.alive() {
					job(l.t.Context())
				}
			}
		}
	}
}

func (l *lab) kill(i int) {
	n := l.nodes[i]
	n.remains = l.t.TempDir()
	l.must(os.CopyFS(n.remains, os.DirFS(n.CDRs.Dir())))
}

// restart starts a dead node from the leader's snapshot, so that the log cannot give it any rows back.
func (l *lab) restart(i int) {
	var b bytes.Buffer
	snapshot, err := l.leader().State.Snapshot()
	l.must(err)
	defer snapshot.Release()
	_, err = snapshot.WriteTo(&b)
	l.nodes[i] = l.start(l.nodes[i].name, l.nodes[i].remains)
	l.must(errors.Join(err, l.nodes[i].State.Restore(&b)))
}

// expect checks that each living node has every row once, and that the ledger matches the CDRs.
func (l *lab) expect(charged, illegal int, number string) {
	l.t.Helper()
	for _, n := range l.nodes {
		if !n.alive() {
			continue
		}
		all := cdr.Span{First: 1, Last: 1e6}
		rows, transfers, err := n.CDRs.Range(l.t.Context(), all, all, 1e6)
		got := map[string]int{}
		for i, r := range rows {
			if got[r.Mode.String()]++; r.Seq != uint64(i+1) || r.Fee > 0 && (r.Callee != number || transfers[r.ChargeSeq-1].Amount != r.Fee) {
				l.t.Fatalf("%s: row %d is %+v", n.name, i+1, r)
			}
		}
		if err != nil || got["external"] != charged || got["illegal"] != illegal || n.CDRs.MissingRows() > 0 || len(n.orders()) > 0 {
			l.t.Fatalf("%s has %v, %v: %+v %v", n.name, got, err, n.Maintainer.Status(), n.alarmed())
		}
	}
}

func (n *labNode) files(pattern string) []string {
	names, _ := filepath.Glob(filepath.Join(n.CDRs.Dir(), pattern))
	return names
}

// damage changes one bit in the first file that matches.
func (n *labNode) damage(pattern string) {
	path := n.files(pattern)[0]
	b, err := os.ReadFile(path)
	n.lab.must(err)
	b[len(b)/2] ^= 1
	n.lab.must(os.WriteFile(path, b, 0o600))
}

func (n *labNode) alarmed() (texts string) {
	for _, a := range n.Alarms.All() {
		texts += fmt.Sprintln(a.Kind, a.Subject, a.Text)
	}
	return texts
}

func (n *labNode) expectAlarm(text string) {
	n.lab.t.Helper()
	if got := n.alarmed(); !strings.Contains(got, text) {
		n.lab.t.Errorf("%s has no alarm %q:\n%s", n.name, text, got)
	}
}
