package sink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"tandem/chaos/contain"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/history"
	"tandem/node/data/archive"
	"tandem/node/data/backup"
	"tandem/node/host/retry"
	"tandem/node/notify/alarm"
)

const (
	// maintainEvery is how often a backup sink checks whether a base is due. After failures, the pause doubles up to
	// longestMaintenancePause, because each attempt takes a snapshot.
	maintainEvery           = time.Second
	longestMaintenancePause = 5 * time.Minute
	// staleBackup is the age of the newest restorable moment at which an alarm is raised.
	staleBackup = 2 * time.Minute
	// defectShown is how long an alarm tells of a defect that has been repaired.
	defectShown = time.Hour
)

// Backups holds what backup sinks need from their node.
type Backups struct {
	Repository backup.Repository // without its Storage
	Generation uint32
	Origin     backup.Origin
	// InvoiceNumbers returns the next invoice numbers of all timelines except one.
	InvoiceNumbers func(ctx context.Context, from backup.Repository, except backup.Timeline) ([]string, error)
}

// backupStream writes a continuous backup.
type backupStream struct {
	*Service
	generation     uint32 // of the CDR numbers, when the stream was created
	shipper        *backup.Shipper
	invalid        error                 // why the sink's settings cannot be used on this node
	failure        atomic.Pointer[error] // of the latest maintenance; nil after a success
	historyFailure atomic.Pointer[error] // of the latest upload of segments
	verifyFailure  atomic.Pointer[error] // of the latest verification
}

func (s *Service) newBackupStream(k *exports.Sink, generation uint32) *backupStream {
	repository, err := s.repository(k)
	place := func() (p backup.Place) {
		s.cfg.Node.View(func(st *fsm.State) {
			now, _ := st.Exports.Sink(k.ID)
			p = backup.Place{Branches: st.Branches(), Cursor: now.Progress.Cursor}
		})
		return p
	}
	return &backupStream{Service: s, generation: generation, invalid: err, shipper: &backup.Shipper{
		Repository: repository, Timeline: backup.Timeline{Began: k.Progress.Epoch, Generation: max(s.cfg.Backups.Generation, generation)},
		Origin: s.cfg.Backups.Origin, Keep: k.Retention(), Spool: s.cfg.CDRs.Dir(), Place: place,
	}}
}

// repository returns the continuous backup that a backup sink writes.
func (s *Service) repository(k *exports.Sink) (backup.Repository, error) {
	r := s.cfg.Backups.Repository
	t, err := s.cfg.targetOf(k)
	if r.Storage = s.bucketOf(k, t); k.URL == "" {
		r.Storage = backup.Directory(t.Dir)
	}
	return r, err
}

// BackupSources returns the continuous backups, from which a restored or damaged node can fetch segments.
func (s *Service) BackupSources() (sources []archive.Source) {
	var sinks []exports.Sink
	s.cfg.Node.View(func(st *fsm.State) { sinks = st.Exports.Sinks() })
	for _, k := range sinks {
		if k.Type != exports.SinkBackup {
			continue
		}
		if r, err := s.repository(&k); err == nil {
			sources = append(sources, r)
		} else {
			sources = append(sources, unusableBackup{fmt.Errorf("the backup sink %s cannot be used on this node: %v", k.ID, err)})
		}
	}
	return sources
}

// unusableBackup is a source that may have any segment, so nothing can be declared lost until its sink is repaired.
type unusableBackup struct{ why error }

func (u unusableBackup) Open(context.Context, *history.Segment) (io.ReadCloser, error) {
	return nil, u.why
}

// run writes the backup until ctx ends or another node has taken over.
func (b *backupStream) run(ctx context.Context, k exports.Sink) {
	d := delivery{cfg: &b.cfg, sink: k, stream: b, every: backup.ShipEvery}
	var restored bool
	if b.cfg.Node.View(func(st *fsm.State) { restored = st.Exports.NeedsTimeline(&k) }); restored {
		d.commit(ctx, &exports.AdvanceSink{Sink: k.ID, Epoch: k.Progress.Epoch, From: k.Progress.Cursor})
		return // the next worker starts with the new timeline
	}
	var maintenance contain.Group
	defer maintenance.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	maintenance.Go(func() { b.repeat(ctx, &b.failure, b.shipper.Maintain) })
	maintenance.Go(func() { b.repeat(ctx, &b.historyFailure, b.shipper.ShipHistory) })
	maintenance.Go(func() { b.repeat(ctx, &b.verifyFailure, b.verify) })
	maintenance.Go(func() { b.skipLostNumbers(ctx) })
	d.run(ctx)
}

// repeat runs a job until ctx ends, and keeps its latest error in failure.
func (b *backupStream) repeat(ctx context.Context, failure *atomic.Pointer[error], job func(context.Context) error) {
	for pauses := retry.Doubling(maintainEvery, longestMaintenancePause); sleep(ctx, pauses.Next()); {
		if err := contain.Try(b.cfg.Logger, "backup", func() error { return job(ctx) }); err != nil {
			failure.Store(&err)
		} else {
			failure.Store(nil)
			pauses.Reset()
		}
	}
}

// verify does one round of the verification. A download that hangs must not end the verification for good.
func (b *backupStream) verify(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, backup.BaseEvery)
	defer cancel()
	return b.shipper.Verify(ctx)
}

func (b *backupStream) deliver(ctx context.Context, k *exports.Sink, _ int) (step, error) {
	if b.invalid != nil {
		return step{}, b.invalid
	}
	more, err := b.shipper.ShipLog(ctx)
	if ahead, ok := errors.AsType[*backup.Ahead](err); ok {
		return step{}, b.rolledBack(ctx, b.generation, ahead.Generation, fsm.Rollback{
			Sink: k.ID, After: b.inStepAt(k.ID), Until: ahead.Until, Rival: ahead.Rival, Most: core.MaxSequence,
		})
	}
	done := step{cursor: k.Progress.Cursor + 1, delivered: 1, more: more, defect: b.shipper.Defect()}
	done.restorable = b.shipper.Restorable()
	var recorded bool
	if b.cfg.Node.View(func(st *fsm.State) { recorded = st.Level() >= uint16(core.LevelBackupDefects) }); done.defect != "" && !recorded {
		b.cfg.Logger.Warn("the backup has a defect", "sink", k.ID, "err", done.defect)
		done.defect = ""
	}
	if failure := b.failure.Load(); err == nil && done.restorable == 0 && failure != nil {
		err = *failure // the log is useless without a base, so another node should try
	}
	return done, err
}

func (*backupStream) close() {}

// backupAlarms returns the alarms of a backup sink.
func (s *Service) backupAlarms(k *exports.Sink, now core.Time) (alarms []alarm.Alarm) {
	if p := &k.Progress; now.Sub(max(p.Restorable, p.Epoch)) >= staleBackup {
		a := alarm.Alarm{
			Subject: k.ID, Text: "has no restorable moment yet", Severity: alarm.Major,
			Meaning: "changes since the last good backup are lost if all nodes lose their disks",
			Next:    "check the sink's last error: tandem cdr sink show " + k.ID,
			After:   3 * backup.ShipEvery, // a cluster that has just started needs time to catch up
		}
		if p.Restorable != 0 {
			a.Text = fmt.Sprintf("has had no backup for %.0f minutes", now.Sub(p.Restorable).Minutes())
		}
		alarms = append(alarms, a)
	}
	if p := &k.Progress; p.Defect != "" && now.Sub(p.DefectAt) < defectShown {
		alarms = append(alarms, alarm.Alarm{
			Subject: k.ID + "/defect", Text: "has failed its verification: " + p.Defect,
			Meaning: "Tandem repairs the newest moment automatically, but some earlier moments may not be restorable",
			Next:    "find out what deletes or changes objects in the storage: tandem help backup",
		})
	}
	if w := s.workers[k.ID]; w != nil && w.backup != nil {
		if w.backup.shipper.HasRival() {
			alarms = append(alarms, alarm.Alarm{
				Subject: k.ID + "/rival", Text: "is also written by another cluster with the same identity", Severity: alarm.Critical,
				Meaning: "both clusters can spend the same money, and a restore must be told which of them is the real one",
				Next:    "stop one of the clusters: tandem help restore",
			})
		}
		if failure := cmp.Or(w.backup.historyFailure.Load(), w.backup.failure.Load(), w.backup.verifyFailure.Load()); failure != nil {
			alarms = append(alarms, alarm.Alarm{
				Subject: k.ID + "/files", Text: "is failing: " + errorText(s.cfg.ID, *failure), After: alarmGrace,
				Meaning: "the backup lacks a new snapshot or some history, or keeps expired data",
				Next:    "correct the cause that the alarm names; Tandem retries automatically",
			})
		}
	}
	return alarms
}
