// Package recovery begins a new generation of a cluster, from a backup or from the data of a
// surviving node, while no node runs (RULES.md, rule 19).
//
// It never writes over a node's data, and can be repeated when it was interrupted.
// [Restore], [Recover] and [Seed] are the three ways to begin.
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

	"tandem/cluster"
	"tandem/cluster/store"
	"tandem/fsm"
	"tandem/node/data/archive"
	"tandem/node/data/backup"
	"tandem/node/data/cdr"
	"tandem/node/data/replica"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
)

// Recovered says what a new generation of a cluster begins with, and what is
// lost.
type Recovered struct {
	Generation uint32          `json:"generation"`
	Index      uint64          `json:"index"` // at which the log goes on
	At         time.Time       `json:"log_time"`
	Ended      int             `json:"calls_ended"` // calls that were live, charged to their last proof of life
	Charged    []fsm.CDR       `json:"-"`           // their records
	Missing    []cdr.Span      `json:"records_missing,omitempty"`
	Behind     int             `json:"records_behind"`          // in the backup, and behind its state
	Lost       []LostPayment   `json:"payments_lost,omitempty"` // as far as the old data that was shown tells
	Manifest   backup.Manifest `json:"manifest,omitzero"`
}

// ErrDataThere means that a backup would be restored over data.
var ErrDataThere = errors.New("data directory holds a node's data")

// Inspect reads a backup to its end and checks all of it, its state too. keys are the
// cluster's, one of which has made it; without any, only damage is found.
func Inspect(r io.Reader, keys [][]byte) (backup.Manifest, fsm.Counts, error) {
	var state *fsm.State
	m, err := backup.Read(r, datadir.BackupKeys(keys), backup.Sink{State: func(r io.Reader) error {
		if _, err := cluster.ReadBackup(r); err != nil {
			return err
		}
		var err error
		state, err = fsm.Restore(r)
		return err
	}})
	if err != nil || len(keys) == 0 {
		return m, fsm.Counts{}, err
	}
	if state == nil {
		return m, fsm.Counts{}, fmt.Errorf("%w: it has no state", backup.ErrDamaged)
	}
	if state.Index() != m.Index {
		return m, state.Counts(), fmt.Errorf("%w: its state is that of index %d, not %d", backup.ErrDamaged, state.Index(), m.Index)
	}
	for _, s := range state.Sums() {
		if s.Total != 0 {
			return m, state.Counts(), fmt.Errorf("%w: the ledger in %s sums to %s", backup.ErrDamaged, s.Currency, s.Total)
		}
	}
	return m, state.Counts(), nil
}

// Restore begins a new generation of a cluster from a backup, in the empty data
// directory of a node that "tandem init" has made, which the other nodes join
// then. The backup is read twice: nothing is written before it was checked. What is
// left of the data directories of the old generation, survivors, tells which
// payments are lost.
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
		return Recovered{}, fmt.Errorf("%w: it is of cluster %s, this is %s", backup.ErrForeign, m.ClusterID, r.id.ClusterID)
	}
	if _, err := from.Seek(0, io.SeekStart); err != nil {
		return Recovered{}, err
	}
	if err := r.lost(survivors, counts.Transfers); err != nil {
		return Recovered{}, err
	}
	r.out.Manifest = m
	r.out.Generation = max(r.id.Generation, m.Generation) + 1
	return r.run(func() error {
		_, err := backup.Read(from, datadir.BackupKeys(r.keys), backup.Sink{State: r.recover, Rows: r.rows})
		return err
	})
}

// Recover begins a new generation of a cluster whose majority is lost for good,
// from the data directory of the node that has survived. Those of other nodes,
// survivors, tell which payments this one had not heard of.
func Recover(file config.Config, survivors []string, log *slog.Logger) (Recovered, error) {
	r, err := openRecovery(file, log)
	if err != nil {
		return Recovered{}, err
	}
	r.out.Generation = r.id.Generation + 1
	r.keep = true
	if len(survivors) > 0 { // before anything is changed: one of them may be no good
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

// recovery is the making of a new generation.
type recovery struct {
	file    config.Config
	dir     datadir.Dir
	log     *slog.Logger
	id      datadir.Identity
	secret  []byte
	keys    [][]byte
	keep    bool // the data that is there
	cdrs    *cdr.Store
	machine *successor
	out     Recovered
}

func openRecovery(file config.Config, log *slog.Logger) (*recovery, error) {
	r := &recovery{dir: datadir.Of(&file), file: file, log: log}
	var err error
	if r.id, _, err = r.dir.Identity(); err != nil {
		return nil, err
	}
	r.secret, r.keys, err = r.dir.Secrets()
	return r, err
}

// run opens the stores, does the work and, when all of it is on the disk, writes
// the new generation down.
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
	r.machine = &successor{cdrs: r.cdrs, Replica: replica.New(fsm.Config{HashKey: datadir.HashKey(r.secret)}, r.cdrs, r.log), out: &r.out}
	ctx, stop := context.WithCancel(context.Background())
	written := make(chan error, 1)
	go func() { written <- r.cdrs.Run(ctx) }()
	err = work()
	if err == nil {
		err = r.cdrs.SyncAll(ctx)
	}
	r.machine.View(func(s *fsm.State) {
		err = errors.Join(err, r.cdrs.Expire(archive.Horizon(s)))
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

// begun says whether an earlier attempt was interrupted, whose traces are there. Those of
// another backup are somebody's data.
func (r *recovery) begun() bool {
	b, err := os.ReadFile(r.dir.Path(fileBegun))
	return err == nil && (r.keep || string(b) == r.out.Manifest.SHA256)
}

// fileBegun is there while a restore is under way, and names the backup.
const fileBegun = "restore.begun"

// recover has consensus take over the state of a backup, or that of its own
// stores.
func (r *recovery) recover(state io.Reader) (err error) {
	again := r.begun()
	if err := os.WriteFile(r.dir.Path(fileBegun), []byte(r.out.Manifest.SHA256), 0o600); err != nil {
		return err
	}
	log, snapshots, err := store.Open(r.file.Node.DataDir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	r.out.Index, err = cluster.Recover(cluster.Recovery{
		ID: r.file.Node.Name, ClusterID: r.id.ClusterID, Advertise: r.file.Advertise(), Generation: r.out.Generation,
		Log: log, Stable: log, Snapshots: snapshots, Machine: r.machine, Backup: state, Again: again, Logger: r.log,
	})
	return err
}

// rows stores the records of a backup. Those behind its state are of things that
// have not happened any more.
func (r *recovery) rows(cdrs []fsm.CDR, transfers []fsm.Transfer) error {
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

// commit writes the new generation down: from now on the node starts with it.
func (r *recovery) commit() error {
	r.id.Generation = r.out.Generation
	if err := r.dir.WriteIdentity(r.id); err != nil {
		return err
	}
	return errors.Join(os.Remove(r.dir.Path(fileBegun)), datadir.Sync(r.file.Node.DataDir))
}
