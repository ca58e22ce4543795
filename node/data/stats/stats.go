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

	"tandem/node/data/cdr"
)

const (
	// followEvery is how often new rows are counted when there are no queries.
	followEvery = 5 * time.Second
	// syncSteps is the number of steps, each of up to stepRows uncounted rows, that a report processes before it
	// accepts a partial result. It amounts to about one second of work.
	syncSteps = 100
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
		calls:  newSeries(filepath.Join(rows.Dir(), "calls.stats"), callViews, callSource{rows}),
		ledger: newSeries(filepath.Join(rows.Dir(), "ledger.stats"), ledgerViews, ledgerSource{rows}),
	}
}

// Run counts new rows until ctx ends, and then closes the files. It keeps running after errors, because calls must
// continue even without statistics.
func (s *Store) Run(ctx context.Context) error {
	for failing := false; ctx.Err() == nil; {
		begun, pause := time.Now(), followEvery
		more, err := s.follow(ctx, syncSteps)
		if err != nil && !failing && ctx.Err() == nil {
			s.log.Error("statistics are not updated: if the disk works, run tandem report rebuild", "err", err)
		}
		if failing = err != nil; more && !failing {
			pause = time.Since(begun) // limit work on a backlog to half of one core
		}
		select {
		case <-ctx.Done():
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

// Sync counts the rows that were appended before Sync was called. It stops after about one second of work, so a large
// backlog may remain.
func (s *Store) Sync(ctx context.Context) error {
	if err := s.rows.SyncAll(ctx); err != nil {
		return err
	}
	_, err := s.follow(ctx, syncSteps)
	return err
}

// Backlog returns the number of rows, up to the sequence numbers lastCDR and lastTransfer, that have not been counted
// yet.
func (s *Store) Backlog(lastCDR, lastTransfer uint64) uint64 {
	kept := s.rows.Horizon()
	return s.calls.backlog(kept.CDR, lastCDR) + s.ledger.backlog(kept.Transfer, lastTransfer)
}

// Behind reports whether the sums of calls lag by more than a few seconds.
func (s *Store) Behind() bool { return s.calls.behind.Load() }

// Restarts returns how often counting has restarted from an earlier row. If the value changes while sums are being
// read, those sums may be incomplete.
func (s *Store) Restarts() uint64 { return s.calls.restarts.Load() + s.ledger.restarts.Load() }

// Refused returns the number of queries that failed with [ErrTooFine].
func (s *Store) Refused() uint64 { return s.refused.Load() }

// Rebuild drops all sums, so that they are counted again from the rows.
func (s *Store) Rebuild(ctx context.Context) error {
	return errors.Join(s.calls.exclusively(ctx, s.calls.discard), s.ledger.exclusively(ctx, s.ledger.discard))
}
