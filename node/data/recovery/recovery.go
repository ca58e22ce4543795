// Package recovery starts a new generation of a cluster from a backup or from the data of a surviving node. It is used
// while no node is running (RULES.md, rule 19).
//
// It never overwrites a node's data, and an interrupted recovery can be repeated. [Restore], [Recover] and [Seed] are
// the entry points.
package recovery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"os"
	"time"

	"tandem/chaos/contain"
	"tandem/cluster"
	"tandem/cluster/store"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/ledger"
	"tandem/node/data/backup"
	"tandem/node/data/cdr"
	"tandem/node/data/replica"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
)

// Recovered describes the state that a new generation of a cluster starts with, and the data that was lost.
type Recovered struct {
	Generation uint32          `json:"generation"`
	Index      uint64          `json:"index"` // index at which the log continues
	At         time.Time       `json:"log_time"`
	Ended      int             `json:"calls_ended"` // number of live calls that were ended; each is charged up to its last heartbeat
	Charged    []calls.CDR     `json:"-"`           // CDRs of the calls that were ended
	Missing    []cdr.Span      `json:"records_missing,omitempty"`
	Behind     int             `json:"records_behind"`          // records in the backup that are newer than its state and were dropped
	Lost       []LostPayment   `json:"payments_lost,omitempty"` // payments that exist only in the old nodes' data directories
	Manifest   backup.Manifest `json:"manifest,omitzero"`
}

// ErrDataThere is returned when a restore would overwrite a node's data.
var ErrDataThere = errors.New("data directory already contains a node's data")

// Inspect reads a whole backup and verifies it, including its state. The backup must have been written with one of the
// given cluster keys. Without keys, Inspect only detects corruption. A state that can be restored but breaks an
// invariant is not an error; the manifest reports it.
func Inspect(r io.Reader, keys [][]byte) (backup.Manifest, fsm.Counts, error) {
	var state *fsm.State
	var head cluster.BackupHead
	m, err := backup.Read(r, datadir.BackupKeys(keys), backup.Sink{State: func(r io.Reader) (err error) {
		if head, err = cluster.ReadBackup(r); err != nil {
			return err
		}
		state, err = fsm.Restore(r)
		return err
	}})
	if err != nil || len(keys) == 0 {
		return m, fsm.Counts{}, err
	}
	if state == nil {
		return m, fsm.Counts{}, fmt.Errorf("%w: it has no state", backup.ErrDamaged)
	}
	// The state's log index can be lower than the backup's, if the last entries changed only Raft membership.
	if head.Index != m.Index || state.Index() > m.Index {
		return m, state.Counts(), fmt.Errorf("%w: its state has index %d, not %d", backup.ErrDamaged, state.Index(), m.Index)
	}
	if err := state.Check(); err != nil {
		m.Inconsistent = err.Error()
	}
	return m, state.Counts(), nil
}

// Restore starts a new generation of a cluster from a backup, in the empty data directory of a node created by "tandem
// init". The other nodes join that node afterwards. The backup is read twice, so that nothing is written before it has
// been verified. The argument survivors lists the remaining data directories of the old generation. Restore searches
// them for payments that the backup lacks.
func Restore(file config.Config, from io.ReadSeeker, survivors []string, log *slog.Logger) (Recovered, error) {
	r, err := openRecovery(file, log)
	if err != nil {
		return Recovered{}, err
	}
	m, counts, err := Inspect(from, r.keys)
	switch {
	case err != nil:
		return Recovered{}, err
	case m.ClusterID != r.id.ClusterID:
		return Recovered{}, fmt.Errorf("%w: it belongs to cluster %s, but this is cluster %s", backup.ErrForeign, m.ClusterID, r.id.ClusterID)
	}
	if _, err := from.Seek(0, io.SeekStart); err != nil {
		return Recovered{}, err
	}
	if err := r.lost(survivors, counts.Transfers); err != nil {
		return Recovered{}, err
	}
	r.out.Manifest, r.marker = m, m.SHA256
	r.out.Generation = max(r.id.Generation, m.Generation) + 1
	return r.run(func() error {
		_, err := backup.Read(from, datadir.BackupKeys(r.keys), backup.Sink{State: r.recover, Rows: r.rows})
		return err
	})
}

// Recover starts a new generation of a cluster that has permanently lost its majority. It uses the data directory of a
// surviving node. The argument survivors lists the data directories of other nodes. Recover searches them for payments
// that this node had not received. The argument skip lists the positions of commands to leave out; see [ReadLog].
func Recover(file config.Config, survivors, skip []string, log *slog.Logger) (Recovered, error) {
	r, err := openRecovery(file, log)
	if err != nil {
		return Recovered{}, err
	}
	r.out.Generation = r.id.Generation + 1
	r.keep = true
	if err := r.addSkips(skip); err != nil {
		return Recovered{}, err
	}
	if len(survivors) > 0 { // read the directories before any change, as one may be unusable
		last, _, err := r.transfersOf(file.Node.DataDir, math.MaxUint64)
		if err == nil {
			err = r.lost(survivors, last)
		}
		if err != nil {
			return Recovered{}, err
		}
	}
	return r.run(func() error { return r.recover(nil) })
}

// recovery holds the state of a disaster recovery, which starts a new generation of the cluster from saved data.
type recovery struct {
	file    config.Config
	dir     datadir.Dir
	log     *slog.Logger
	id      datadir.Identity
	secret  []byte
	keys    [][]byte
	keep    bool   // keep the existing data instead of requiring an empty directory
	marker  string // the content of fileBegun
	skip    []cluster.Skip
	cdrs    *cdr.Store
	machine *successor
	out     Recovered
}

func openRecovery(file config.Config, log *slog.Logger) (*recovery, error) {
	r := &recovery{dir: datadir.Of(&file), file: file}
	r.log = contain.Logger(log, func(p *contain.Panic) { log.Error("panic", "err", p, "stack", p.Stack) })
	var err error
	if r.id, _, err = r.dir.Identity(); err != nil {
		return nil, err
	}
	if err := r.dir.ClaimFormat(); err != nil {
		return nil, err
	}
	r.secret, r.keys, err = r.dir.Secrets()
	return r, err
}

// run opens the node's data stores and calls the given recovery function. Once the recovered data is on disk, it
// records the cluster's new generation number.
func (r *recovery) run(work func() error) (Recovered, error) {
	if !r.keep {
		if used, err := r.dir.Used(); (used != "" || err != nil) && !r.begun() {
			return Recovered{}, errors.Join(fmt.Errorf("%s: %w", used, ErrDataThere), err)
		}
	}
	var err error
	if r.cdrs, err = cdr.Open(r.dir.Path(datadir.DirCDRs), r.log); err != nil {
		return Recovered{}, err
	}
	r.machine = &successor{cdrs: r.cdrs, log: r.log, Replica: replica.New(fsm.Config{HashKey: datadir.HashKey(r.secret)}, r.cdrs, r.log), out: &r.out}
	ctx, stop := context.WithCancel(context.Background())
	written := make(chan error, 1)
	go func() { written <- r.cdrs.Run(ctx) }()
	err = work()
	if err == nil {
		err = r.cdrs.SyncAll(ctx)
	}
	r.machine.View(func(s *fsm.State) {
		r.out.Missing, _ = r.cdrs.Missing(s.Counts().CDRs, s.Counts().Transfers)
		r.out.At = s.At().Std()
	})
	stop()
	err = errors.Join(err, <-written)
	if err == nil {
		err = r.commit()
	}
	return r.out, err
}

// begun reports whether the data directory holds files from an interrupted attempt at this same recovery. It returns
// false for files from a restore of a different backup, because those must not be overwritten.
func (r *recovery) begun() bool {
	b, err := os.ReadFile(r.dir.Path(fileBegun))
	return err == nil && (r.keep || string(b) == r.marker)
}

// fileBegun is a marker file that exists while a restore is in progress. It contains the SHA-256 hash of the backup,
// or a line for each position that a recovery skips.
const fileBegun = "restore.begun"

// recover initializes Raft with the given state, which was read from a backup. If state is nil, it uses the log and
// snapshots on the node's own disk instead.
func (r *recovery) recover(state io.Reader) (err error) {
	again := r.begun()
	if err := os.WriteFile(r.dir.Path(fileBegun), []byte(r.marker), 0o600); err != nil {
		return err
	}
	log, snapshots, err := store.Open(r.file.Node.DataDir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	r.out.Index, err = cluster.Recover(cluster.Recovery{
		ID: r.file.Node.Name, ClusterID: r.id.ClusterID, Advertise: r.file.Advertise(), Generation: r.out.Generation,
		Log: log, Stable: log, Snapshots: snapshots, Machine: r.machine, Backup: state, Again: again, Skip: r.skip, Logger: r.log,
	})
	return err
}

// rows stores the CDRs and ledger transfers of a backup. It drops those that are newer than the backup's snapshot of
// the state, because the restored cluster knows nothing about those calls and transfers.
func (r *recovery) rows(cdrs []calls.CDR, transfers []ledger.Transfer) error {
	last := r.machine.before
	keptC, keptT := cdrs[:0], transfers[:0]
	for _, c := range cdrs {
		if c.Seq <= last.CDRs {
			keptC = append(keptC, c)
		}
	}
	for _, t := range transfers {
		if t.Seq <= last.Transfers {
			keptT = append(keptT, t)
		}
	}
	r.out.Behind += len(cdrs) - len(keptC) + len(transfers) - len(keptT)
	return r.cdrs.Fill(keptC, keptT)
}

// commit records the new generation in the node's identity, so that the node starts in that generation from now on.
func (r *recovery) commit() error {
	r.id.Generation = r.out.Generation
	if err := r.dir.WriteIdentity(r.id); err != nil {
		return err
	}
	return errors.Join(os.Remove(r.dir.Path(fileBegun)), datadir.Sync(r.file.Node.DataDir))
}
