// Package stats maintains the sums that reports, charts and alarms are based on.
//
// It reads the CDRs and transfers in a node's store in sequence order, and counts each at the log time of its booking,
// which never decreases. As a result, a finished minute never changes, all nodes have the same sums, and the sums of
// calls match the ledger for any period. An amendment is counted at the time it is booked, as the difference from the
// CDR that it replaces.
//
// Minutes are merged into periods of 5 minutes, hours and days, and the finer sums are dropped as they age. A query
// uses the coarsest sums that fit into its period, and counts the remainder at the edges from the rows. The age of the
// data therefore affects the speed of a query, but never its result.
//
// Nothing waits for this package, and its files can be deleted, because they are rebuilt automatically.
package stats

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"sync/atomic"
	"time"

	"tandem/fsm/core"
	"tandem/node/data/cdr"
)

const (
	// followEvery is how often the statistics look for rows while the store writes none, as in a repair.
	followEvery = 5 * time.Second
	// syncSteps limits how long a report waits for the statistics to catch up with new rows. At most this many batches
	// of stepRows rows are processed first, which takes about one second.
	syncSteps = 100
	// backlogSteps is the number of batches between two pauses while there is a backlog.
	backlogSteps = 5
	// repairRest lengthens those pauses while missing rows are copied between nodes. Counting never stops, because
	// alarms depend on it.
	repairRest = 6
)

// Store holds the statistics of one node.
type Store struct {
	rows          *cdr.Store
	log           *slog.Logger
	calls, ledger *series
	refused       atomic.Uint64
}

// New returns the statistics for a CDR store. The statistics files are opened when they are first needed.
func New(rows *cdr.Store, log *slog.Logger) *Store {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	return &Store{
		rows: rows, log: log,
		calls:  newSeries(filepath.Join(rows.Dir(), "calls.stats"), callViews, callSource{rows}, rows.Replaying),
		ledger: newSeries(filepath.Join(rows.Dir(), "ledger.stats"), ledgerViews, ledgerSource{rows}, rows.Replaying),
	}
}

// Run counts new rows until ctx ends, and then closes the files. It keeps running after errors, because calls must
// continue even without statistics.
func (s *Store) Run(ctx context.Context) error {
	for failing := false; ctx.Err() == nil; {
		begun, pause, steps := time.Now(), followEvery, syncSteps
		if s.Behind() && !failing { // after an error the pause is long, and the other series must still keep up
			steps = backlogSteps
		}
		more, err := s.follow(ctx, steps)
		if err != nil && !cdr.Incomplete(err) && !failing && ctx.Err() == nil {
			s.log.Error("statistics are not updated: if the disk works, run tandem report rebuild", "err", err)
		}
		var written <-chan struct{}
		if failing = err != nil; !failing && !more {
			written = s.rows.Written() // the store has the new rows in memory until its next write
		} else if !failing {
			pause = time.Since(begun) // limit work on a backlog to half of one core
			if s.rows.Repairing() {
				pause = max(pause, min(repairRest*pause, 2*followEvery))
			}
		}
		select {
		case <-ctx.Done():
		case <-written:
		case <-time.After(pause):
		}
	}
	return errors.Join(s.calls.close(), s.ledger.close())
}

func (s *Store) follow(ctx context.Context, steps int) (more bool, _ error) {
	moreCalls, err := s.calls.follow(ctx, steps)
	moreTransfers, ledgerErr := s.ledger.follow(ctx, 2*steps) // each call produces two or more transfers
	return moreCalls || moreTransfers, errors.Join(err, ledgerErr)
}

// Sync updates the statistics with the CDRs and ledger transfers that were stored before the call to Sync. It stops
// after about one second of work, so part of a large backlog may remain.
func (s *Store) Sync(ctx context.Context) error {
	if err := s.rows.SyncAll(ctx); err != nil {
		return err
	}
	_, err := s.follow(ctx, syncSteps)
	return err
}

// Backlog returns the number of CDRs and ledger transfers that are not yet included in the statistics. The arguments
// are the sequence numbers of the newest CDR and the newest transfer.
func (s *Store) Backlog(lastCDR, lastTransfer uint64) uint64 {
	kept := s.rows.Horizon()
	return s.calls.backlog(kept.CDR, lastCDR) + s.ledger.backlog(kept.Transfer, lastTransfer)
}

// Behind reports whether the call statistics are more than a few seconds out of date.
func (s *Store) Behind() bool { return s.calls.behind.Load() }

// Restarts returns how often the statistics have been rewound to count CDRs or transfers again. If the value changes
// during a query, the query's totals may be incomplete.
func (s *Store) Restarts() uint64 { return s.calls.restarts.Load() + s.ledger.restarts.Load() }

// Refused returns the number of queries that failed with [ErrTooFine].
func (s *Store) Refused() uint64 { return s.refused.Load() }

// Rebuild drops all sums, so that they are counted again from the rows.
func (s *Store) Rebuild(ctx context.Context) error {
	return errors.Join(s.calls.exclusively(ctx, s.calls.discard), s.ledger.exclusively(ctx, s.ledger.discard))
}

// Recount discards the statistics from the start of the given time's UTC day onwards, so that they are computed
// again from the rows. It must be called after a purge or an erasure.
func (s *Store) Recount(ctx context.Context, from core.Time) error {
	rewind := func(of *series) error {
		return of.exclusively(ctx, func() error { return of.rewind(ctx, floor(from, day)) })
	}
	return errors.Join(rewind(s.calls), rewind(s.ledger))
}
