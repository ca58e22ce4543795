// Package recovery starts a new generation of a cluster from a backup, an export or the data of a surviving node. It is
// used while no node is running (RULES.md, rule 19).
//
// It never overwrites a node's data, and an interrupted recovery can be repeated. [Restore], [Recover], [Import] and
// [Seed] are the entry points.
package recovery

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"os"
	"slices"
	"time"

	"tandem/chaos/contain"
	"tandem/cluster"
	"tandem/cluster/pki"
	"tandem/cluster/store"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/fsm/ledger"
	"tandem/node/data/backup"
	"tandem/node/data/cdr"
	"tandem/node/data/export"
	"tandem/node/data/replica"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
	"tandem/node/host/durable"
)

// Recovered describes the state that a new generation of a cluster starts with, and the data that was lost.
type Recovered struct {
	Generation uint32          `json:"generation"`
	Branch     string          `json:"branch,omitempty"` // empty at feature level 1
	Index      uint64          `json:"index"`            // index at which the log continues
	At         time.Time       `json:"log_time"`
	Ended      int             `json:"calls_ended"`     // number of live calls that were ended; each is charged up to its last heartbeat
	Reports    int             `json:"reports_applied"` // number of reports from outboxes, such as hang-ups, that were applied first
	Charged    []calls.CDR     `json:"-"`               // CDRs that the reports and the ended calls have caused
	Missing    []cdr.Span      `json:"records_missing,omitempty"`
	Lost       []LostPayment   `json:"payments_lost,omitempty"` // payments that exist only in the old nodes' data directories
	Changes    []LostChange    `json:"changes_lost,omitempty"`  // as far as old data directories or the backup show them
	Numbers    []string        `json:"next_invoice_numbers"`
	Warnings   []string        `json:"warnings"`         // what else may have been lost
	Doubts     []string        `json:"doubts,omitempty"` // why the balances may not be those that the cluster had
	Manifest   backup.Manifest `json:"manifest,omitzero"`
	Imported   *export.Counts  `json:"imported,omitzero"`
}

// ErrDataThere is returned when a restore would overwrite a node's data.
var ErrDataThere = errors.New("data directory already contains a node's data")

// Inspect reads a whole backup and verifies it, including its state. The backup must have been written with one of the
// given cluster keys. Without keys, Inspect only detects corruption and returns no state. A state that can be restored
// but breaks an invariant is not an error; the manifest reports it.
func Inspect(r io.Reader, keys [][]byte) (backup.Manifest, *fsm.State, error) {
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
		return m, nil, err
	}
	if state == nil {
		return m, nil, fmt.Errorf("%w: it has no state", backup.ErrDamaged)
	}
	// The state's log index can be lower than the backup's, if the last entries changed only Raft membership.
	if head.Index != m.Index || state.Index() > m.Index {
		return m, state, fmt.Errorf("%w: its state has index %d, not %d", backup.ErrDamaged, state.Index(), m.Index)
	}
	if err := state.Check(); err != nil {
		m.Inconsistent = err.Error()
	}
	return m, state, nil
}

// Restore starts a new generation of a cluster from a backup, in the empty data directory of a node created by "tandem
// init". The other nodes join that node afterwards. The backup is read twice, so that nothing is written before it has
// been verified. The argument survivors lists the remaining data directories of the old generation. Restore searches
// them for payments that the backup lacks, and applies the reports in their outboxes.
func Restore(ctx context.Context, file config.Config, from Source, survivors []string, log *slog.Logger) (Recovered, error) {
	r, err := openRecovery(file, log)
	if err != nil {
		return Recovered{}, err
	}
	r.survivors, r.original = survivors, from.Original
	m, head, err := r.checkedMoment(ctx, from)
	if err == nil {
		err = r.checkAll(survivors, from.Unchecked)
	}
	if err == nil {
		err = r.lost(survivors, m.state.Counts().Transfers)
	}
	if err == nil {
		err = r.readReports(survivors)
	}
	if err == nil {
		err = r.lookForOriginal(ctx, from.Meet, from.Storage)
	}
	if err != nil {
		return Recovered{}, err
	}
	r.out.Manifest, r.marker = m.manifest, fmt.Sprint(m.manifest.SHA256, " ", head.Index)
	r.out.Generation = max(r.id.Generation, m.manifest.Generation) + 1
	for _, p := range m.periods { // the node's identity may be a copy from before an earlier restore
		r.out.Generation = max(r.out.Generation, p.Generation+1)
	}
	if slices.ContainsFunc(m.periods, func(p backup.Period) bool { return p.Timeline != m.periods[0].Timeline }) {
		r.out.Warnings = append(r.out.Warnings, "The backup has several timelines, because of an earlier restore. What that restore has undone "+
			"is only in the older timeline: see tandem cluster backup list and --timeline.")
	}
	return r.run(func() error {
		if !m.latest {
			r.lookAhead(ctx, r.repository(from.Storage), m.periods, core.Time(head.At))
		}
		if err := r.storeHistory(m); err != nil {
			return err
		}
		if err := r.advance(ctx, m, r.cdrs.Append); err != nil {
			return err
		}
		if from.Storage != nil {
			r.fetched = m.state.History.Catalogue().Sealed(history.CDRs)
			if err := r.checkSegments(ctx, from.Storage, m); err != nil {
				r.out.Warnings = append(r.out.Warnings, fmt.Sprintf("The history may be incomplete: %v.", err))
			}
		}
		last := m.state.Counts().Transfers
		r.out.Lost = slices.DeleteFunc(r.out.Lost, func(p LostPayment) bool { return p.Seq <= last })
		return r.startFrom(m.state, head)
	})
}

// Plan holds an operator's choices for [Recover].
type Plan struct {
	Survivors []string // the data directories of other nodes, which are searched for reports, and for payments that this node lacks
	Skip      []string // the positions of commands to leave out; see [ReadLog]
	// Unchecked accepts a replay whose results differ from the first run. Without it, a [*Difference] stops the recovery.
	Unchecked bool
	Original  Original
	Meet      Meeting
}

// Recover starts a new generation of a cluster that has permanently lost its majority. It uses the data directory of a
// surviving node.
func Recover(ctx context.Context, file config.Config, plan Plan, log *slog.Logger) (Recovered, error) {
	survivors, unchecked := plan.Survivors, plan.Unchecked
	r, err := openRecovery(file, log)
	if err != nil {
		return Recovered{}, err
	}
	r.out.Generation = r.id.Generation + 1
	r.keep, r.original = true, plan.Original
	if err := r.addSkips(plan.Skip); err != nil {
		return Recovered{}, err
	}
	var own *Difference
	if !r.begun() { // an interrupted attempt has passed the check, and may have stored further rows
		own = r.checkStopped(file.Node.DataDir)
	}
	if own != nil && r.accept(own, unchecked) != nil {
		return Recovered{}, own
	}
	if err := r.checkAll(survivors, unchecked); err != nil {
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
	if err := r.readReports(survivors); err != nil {
		return Recovered{}, err
	}
	if err := r.lookForOriginal(ctx, plan.Meet, nil); err != nil {
		return Recovered{}, err
	}
	return r.run(func() error {
		if own != nil { // the rows must match the balances, and their numbers must be free
			if err := r.cdrs.SetAside(own.same); err != nil {
				return err
			}
		}
		return r.recover(nil)
	})
}

// recovery holds the state of a disaster recovery, which starts a new generation of the cluster from saved data.
type recovery struct {
	features  fsm.Features // zero, except in tests
	file      config.Config
	dir       datadir.Dir
	log       *slog.Logger
	id        datadir.Identity
	creds     pki.Credentials
	original  Original
	replaces  []core.BranchID // the running branches that the operator replaces
	secret    []byte
	keys      [][]byte
	keep      bool   // keep the existing data instead of requiring an empty directory
	marker    string // the content of fileBegun
	skip      []cluster.Skip
	survivors []string // data directories of the old cluster
	reports   []report
	cdrs      *cdr.Store
	machine   *successor
	later     hindsight
	fetched   uint64 // the node will fetch the CDRs up to this one from a continuous backup
	again     bool   // an earlier attempt was interrupted
	out       Recovered
}

func openRecovery(file config.Config, log *slog.Logger) (*recovery, error) {
	r, err := readRecovery(file, log)
	if err != nil {
		return nil, err
	}
	_, err = r.dir.ClaimFormat()
	return r, errors.Join(err, datadir.KeepOwner(r.dir.Root))
}

// readRecovery reads a node's identity and keys.
func readRecovery(file config.Config, log *slog.Logger) (*recovery, error) {
	r := &recovery{dir: datadir.Of(&file), file: file}
	r.log = contain.Logger(log, func(p *contain.Panic) { log.Error("panic", "err", p, "stack", p.Stack) })
	var err error
	if r.id, r.creds, err = r.dir.Identity(); err != nil {
		return nil, err
	}
	r.secret, r.keys, err = r.dir.Secrets()
	return r, err
}

// run opens the node's data stores and calls the given recovery function. Once the recovered data is on disk, it
// records the cluster's new generation number.
func (r *recovery) run(work func() error) (_ Recovered, failed error) {
	defer func() { failed = errors.Join(failed, datadir.KeepOwner(r.dir.Root)) }()
	if !r.keep {
		if used, err := r.dir.Used(); (used != "" || err != nil) && !r.begun() {
			return Recovered{}, errors.Join(fmt.Errorf("%s: %w", used, ErrDataThere), err)
		}
	}
	r.again = r.begun()
	err := os.WriteFile(r.dir.Path(fileBegun), []byte(r.marker), 0o600)
	if err != nil {
		return Recovered{}, err
	}
	if r.cdrs, err = cdr.Open(r.dir.Path(datadir.DirCDRs), r.log); err != nil {
		return Recovered{}, err
	}
	r.machine = &successor{cdrs: r.cdrs, log: r.log, Replica: replica.New(fsm.Config{HashKey: datadir.HashKey(r.secret)}, r.cdrs, r.log), out: &r.out, later: &r.later, reports: r.reports}
	r.machine.branch, r.machine.named = r.declaration()
	ctx, stop := context.WithCancel(context.Background())
	written := make(chan error, 1)
	go func() { written <- r.cdrs.Run(ctx) }()
	err = work()
	if err == nil {
		err = r.cdrs.SyncAll(ctx)
	}
	r.machine.View(func(s *fsm.State) {
		r.out.Missing, _ = r.cdrs.Missing(s.Counts().CDRs, s.Counts().Transfers)
		r.out.Missing = slices.DeleteFunc(r.out.Missing, func(gap cdr.Span) bool { return gap.Last <= r.fetched })
		r.out.Numbers = s.Invoices.NextNumbers()
	})
	r.out.Warnings = append(warnings(), r.out.Warnings...)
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

// fileBegun is a marker file that exists while a restore is in progress. It contains the SHA-256 hash of the backup
// and the last log index, or a line for each position that a recovery skips.
const fileBegun = "restore.begun"

// recover initializes Raft with the given state, which was read from a backup. If state is nil, it uses the log and
// snapshots on the node's own disk instead.
func (r *recovery) recover(state io.Reader) (err error) {
	log, snapshots, err := store.Open(r.file.Node.DataDir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	defer r.machine.Background.Hurry()()
	r.out.Index, err = cluster.Recover(cluster.Recovery{
		ID: r.file.Node.Name, ClusterID: r.id.ClusterID, Advertise: r.file.Advertise(), Generation: r.out.Generation,
		Log: log, Stable: log, Snapshots: snapshots, Machine: r.machine, Backup: state, Again: r.again, Skip: r.skip, Logger: r.log,
	})
	return err
}

// startFrom initializes Raft with a state.
func (r *recovery) startFrom(state *fsm.State, head cluster.BackupHead) error {
	view := state.Snapshot()
	defer view.Release()
	image := bytes.NewBuffer(head.Bytes())
	if _, err := view.WriteTo(image); err != nil {
		return err
	}
	return r.recover(image)
}

// storeHistory stores the CDRs, transfers and audit trail of a base. It drops the rows that are newer than the base's
// state, because the restored cluster may give their sequence numbers to other rows.
func (r *recovery) storeHistory(m moment) error {
	in, err := m.open()
	if err != nil {
		return err
	}
	defer in.Close()
	last := m.state.Counts()
	again, err := backup.Read(in, datadir.BackupKeys(r.keys), backup.Sink{
		Rows: func(cdrs []calls.CDR, transfers []ledger.Transfer) error {
			return r.cdrs.Fill(slices.DeleteFunc(cdrs, func(c calls.CDR) bool { return c.Seq > last.CDRs }),
				slices.DeleteFunc(transfers, func(t ledger.Transfer) bool { return t.Seq > last.Transfers }))
		},
		Segment: func(g *history.Segment, content []byte) error { return r.cdrs.Install(g, bytes.NewReader(content)) },
		Changes: func(changes []access.Audited) error {
			return r.cdrs.FillChanges(slices.DeleteFunc(changes, func(a access.Audited) bool { return a.Seq > last.Changes }))
		},
	})
	if err == nil && again.SHA256 != m.manifest.SHA256 {
		err = fmt.Errorf("%w: it has changed during the restore", backup.ErrDamaged)
	}
	return err
}

// commit records the new generation in the node's identity, so that the node starts in that generation from now on.
func (r *recovery) commit() error {
	var level uint16
	r.machine.View(func(s *fsm.State) {
		if level, r.id.Founder = s.Level(), uint64(s.Branches().Current().ID); r.id.Founder != 0 {
			r.out.Branch = s.Branches().Current().ID.String()
		}
	})
	if err := r.dir.SetLevel(level); err != nil {
		return err
	}
	// The node must not propose its reports again, because their ages would not match the new generation's log time.
	if err := os.Remove(r.dir.Path(datadir.FileOutbox)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	r.id.Generation = r.out.Generation
	if err := r.dir.WriteIdentity(r.id); err != nil {
		return err
	}
	return errors.Join(os.Remove(r.dir.Path(fileBegun)), durable.SyncDir(r.file.Node.DataDir))
}
