package sink

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"tandem/chaos/contain"
	"tandem/chaos/plant"
	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/invoices"
	"tandem/node/host/retry"
	"tandem/node/notify/alarm"
)

// branchEvery is how often one process lets the same sink begin a branch. A rollback restarts the process, so more branches
// would mean that two running clusters are driving each other on through a shared target.
const branchEvery = time.Hour

// errBranched ends a delivery that began on an earlier branch.
var errBranched = errors.New("the cluster has been rolled back, and has begun a new branch")

// rollbacks remembers what each sink has found in this process.
type rollbacks struct {
	mu    sync.Mutex // guards sinks
	sinks map[string]finding
}

type finding struct {
	branched time.Time // when the sink last began a branch
	stuck    time.Time // when it last could not
}

func (r *rollbacks) update(sink string, change func(*finding)) finding {
	r.mu.Lock()
	defer r.mu.Unlock()
	f := r.sinks[sink]
	if change != nil {
		change(&f)
		r.sinks[sink] = f
	}
	return f
}

// alarms returns an alarm if a sink has found a rollback and is waiting for a new branch.
func (r *rollbacks) alarms(sink string) []alarm.Alarm {
	if time.Since(r.update(sink, nil).stuck) >= alarmGrace {
		return nil
	}
	return []alarm.Alarm{{
		Subject: sink + "/rollback", Text: "holds data that the cluster lacks, and receives nothing more", Severity: alarm.Critical,
		Meaning: "the cluster has been rolled back, or another cluster writes to the sink; calls, payments and changes may be missing",
		Next:    "check the sink's last error: tandem cdr sink show " + sink,
	}}
}

// rolledBack begins a new branch, because a sink holds data that the cluster lacks. The caller has compared the sink with the
// generation compared, and has seen the generation highest in it. The result is never nil.
func (s *Service) rolledBack(ctx context.Context, compared, highest uint32, found fsm.Rollback) error {
	var parent core.BranchID
	var generation uint32
	s.cfg.Node.View(func(st *fsm.State) { parent, generation = st.Branches().Current().ID, st.Generation() })
	stuck := func(advice string) error {
		s.rollbacks.update(found.Sink, func(f *finding) { f.stuck = time.Now() })
		return errors.New("the target holds data that the cluster lacks: " + advice)
	}
	switch {
	case generation != compared, plant.On(plant.BlindRollback):
		return errBranched // another sink has been faster
	case parent == 0:
		return stuck(`to continue after a rollback, run "tandem cluster upgrade finish"`)
	case time.Since(s.rollbacks.update(found.Sink, nil).branched) < branchEvery:
		return stuck("give each cluster its own target")
	}
	r, err := s.cfg.Node.Propose(ctx, cluster.PriorityExtend, "", &fsm.BeginBranch{
		ID: core.BranchID(rand.Uint64() | 1), Parent: parent, Cause: core.BranchRollback,
		Generation: max(generation, highest, s.cfg.Backups.Generation) + 1, Found: found,
	})
	switch {
	case err != nil:
		return fmt.Errorf("begin a branch after a rollback: %w", err)
	case r.Code == core.OK:
		s.rollbacks.update(found.Sink, func(f *finding) { *f = finding{branched: time.Now()} })
		s.cfg.Logger.Error("the cluster has been rolled back", "sink", found.Sink)
	case r.Code != core.Conflict:
		return stuck(r.Detail)
	}
	return errBranched
}

// inStepAt returns the last time at which a sink is known to have held only the cluster's own data.
func (s *Service) inStepAt(sink string) (at core.Time) {
	s.cfg.Node.View(func(st *fsm.State) {
		k, _ := st.Exports.Sink(sink)
		at = max(k.Progress.DeliveredAt, k.Progress.Epoch)
	})
	return at
}

// skipLostNumbers skips the invoice numbers that the backup shows for the time that a rollback has lost. Each node that takes
// over the sink repeats this, until an operator has confirmed the next numbers.
func (b *backupStream) skipLostNumbers(ctx context.Context) {
	for pauses := retry.Doubling(maintainEvery, longestRetry); b.invalid == nil && b.awaitsNumbers() && sleep(ctx, pauses.Next()); {
		if contain.Try(b.cfg.Logger, "backup", func() error { return b.proposeLostNumbers(ctx) }) == nil {
			return
		}
	}
}

func (b *backupStream) awaitsNumbers() (yes bool) {
	b.cfg.Node.View(func(st *fsm.State) {
		yes = st.Invoices.Paused() && st.Branches().Current().Cause == core.BranchRollback
	})
	return yes
}

func (b *backupStream) proposeLostNumbers(ctx context.Context) error {
	numbers, err := b.cfg.Backups.InvoiceNumbers(ctx, b.shipper.Repository, b.shipper.Timeline)
	for next := range slices.Chunk(numbers, invoices.MaxNextNumbers) {
		if !b.awaitsNumbers() {
			return nil
		}
		_, failed := b.cfg.Node.Propose(ctx, cluster.PriorityStart, "", &invoices.SetNumbers{Next: next})
		err = errors.Join(err, failed)
	}
	return err
}
