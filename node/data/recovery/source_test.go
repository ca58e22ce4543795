package recovery

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/node/data/backup"
	"tandem/node/data/bucket/buckettest"
	"tandem/node/data/cdr"
	"tandem/node/data/original"
	"tandem/node/data/replica"
	"tandem/node/data/replica/replicatest"
)

// origin is a node whose log has one entry for each step of time, and its continuous backup.
type origin struct {
	backup.Origin
	t       *testing.T
	replica *replica.Replica
	rows    *cdr.Store
	shipper *backup.Shipper
	step    time.Duration
	plain   bool          // the pieces of the log have no digests
	entry   cluster.Entry // the newest entry
}

func newOrigin(t *testing.T, repository backup.Repository, step time.Duration) *origin {
	o := &origin{t: t, step: step}
	o.replica, o.rows = replicatest.New(t, nil)
	o.shipper = &backup.Shipper{Repository: repository, Timeline: backup.Timeline{Began: 1}, Origin: o, Keep: 24 * time.Hour, Spool: t.TempDir()}
	return o
}

// ship applies the next entry and backs it up.
func (o *origin) ship(bodies ...core.Body) {
	index := o.entry.Index + 1
	o.entry = replicatest.ApplyAt(o.t, o.replica, index, time.Duration(index)*o.step, bodies...)
	_, err := o.shipper.ShipLog(o.t.Context())
	if err := errors.Join(err, o.shipper.Maintain(o.t.Context())); err != nil {
		o.t.Fatal(err)
	}
}

func (o *origin) LogTime() core.Time { return core.Time(o.entry.At) }

func (o *origin) Catalogue() *history.Catalogue { return new(history.Catalogue) }

func (o *origin) RaisedAt() uint64 { return 0 }

func (o *origin) Digest(after, last uint64) original.Digest {
	if o.plain {
		return original.Digest{}
	}
	return o.replica.Digest(after, last)
}

func (o *origin) Committed(_ context.Context, after uint64, visit func(cluster.Entry) bool) (uint64, error) {
	if after < o.entry.Index {
		visit(o.entry)
	}
	return o.entry.Index, nil
}

func (o *origin) WriteBase(ctx context.Context, w io.Writer) (backup.Manifest, error) {
	snapshot, err := o.replica.Snapshot()
	if err != nil {
		return backup.Manifest{}, err
	}
	defer snapshot.Release()
	out := backup.NewWriter(w, o.shipper.Keys()[0], backup.Head{ClusterID: o.shipper.ClusterID})
	state := out.State()
	_, headErr := state.Write(cluster.BackupHead{Index: o.entry.Index}.Bytes())
	_, stateErr := snapshot.WriteTo(state)
	_, transfers, rowsErr := o.rows.Range(ctx, cdr.Span{}, cdr.Span{First: 1, Last: 100}, 100)
	rowsErr = errors.Join(rowsErr, out.Rows(nil, transfers))
	m, err := out.Close(o.entry.Index, o.LogTime().Std())
	return m, errors.Join(headErr, stateErr, rowsErr, err)
}

// failingLog is a storage that returns err, unless it is nil, for each piece of the log.
type failingLog struct {
	backup.Storage
	err error
}

func (s failingLog) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	if s.err != nil && strings.Contains(name, "log") {
		return nil, s.err
	}
	return s.Storage.Open(ctx, name)
}

// A restore starts from an earlier base if only the log has the history that the newest base needs.
func TestRestorePrefersACompleteBase(t *testing.T) {
	seal := &history.PutSegment{Segment: history.Segment{Stream: history.Transfers, First: 1, Last: 1, Bytes: 1, Sum: [32]byte{1}}}
	for name, c := range map[string]struct {
		change []core.Body
		log    error  // the result of reading the log
		base   uint64 // 0: the restore fails, so that it can be repeated
	}{
		"complete":             {base: 2},
		"log is damaged":       {change: []core.Body{seal}, log: backup.ErrDamaged, base: 2},
		"storage fails":        {change: []core.Body{seal}, log: os.ErrDeadlineExceeded},
		"segment not uploaded": {change: []core.Body{seal}, base: 1},
	} {
		t.Run(name, func(t *testing.T) {
			r := &recovery{log: slog.New(slog.DiscardHandler), keys: [][]byte{make([]byte, 32)}}
			r.id.ClusterID = "c1"
			repository := r.repository(new(buckettest.Server).Bucket())
			o := newOrigin(t, repository, time.Hour)
			o.ship(&members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level},
				&fsm.Put{Record: &ledger.Account{ID: "acme", Type: ledger.Customer, Currency: "USD"}}, &ledger.TopUp{Account: "acme", Amount: 1})
			o.ship(c.change...)
			m, err := r.find(t.Context(), Source{Storage: failingLog{repository.Storage, c.log}})
			if (err != nil) != (c.base == 0) || len(m.periods[0].Bases) != 2 || m.manifest.Index != c.base {
				t.Errorf("got base %d of %+v, want %d: %v", m.manifest.Index, m.periods, c.base, err)
			}
		})
	}
}
