// Package stats keeps the sums that reports, charts and alarms stand on.
//
// It follows the CDRs and transfers of a node's store in the order of their sequences, and
// counts each at the log time of its booking, which never falls. So a minute that is over
// never changes, all nodes have the same sums, and those of calls equal the ledger's for
// any period. An amendment counts as its difference, when it is booked.
//
// Minutes are merged into 5 minutes, hours and days, and the finer sums are dropped with
// age (view.go). A query takes the coarsest sums that fit into its period and counts what
// is left at the edges from the rows: age changes how fast the answer comes, never the answer.
//
// Nothing waits for this package, and its files can be deleted: they are made again.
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
	// followEvery is how often new rows are counted when nobody asks.
	followEvery = 5 * time.Second
	// syncSteps is how much of a backlog a report works off before it is content with a
	// partial answer: about a second's worth.
	syncSteps = 100
)

// Store is the statistics of one node.
type Store struct {
	rows          *cdr.Store
	log           *slog.Logger
	calls, ledger *series
	refused       atomic.Uint64
}

// New returns the statistics of a store. Its files are opened when they are first needed.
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

// Run counts new rows until ctx ends, and closes the files. Errors do not end it: calls
// must go on without statistics.
func (s *Store) Run(ctx context.Context) error {
	for failing := false; ctx.Err() == nil; {
		begun, pause := time.Now(), followEvery
		more, err := s.follow(ctx, syncSteps)
		if err != nil && !failing && ctx.Err() == nil {
			s.log.Error("statistics are not updated: if the disk works, run tandem report rebuild", "err", err)
		}
		if failing = err != nil; more && !failing {
			pause = time.Since(begun) // a backlog gets half of one core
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
	moreTransfers, ledgerErr := s.ledger.follow(ctx, 2*steps) // a call makes two or more
	return moreCalls || moreTransfers, errors.Join(err, ledgerErr)
}

// Sync counts the rows that were appended before the call, unless they are very many.
func (s *Store) Sync(ctx context.Context) error {
	if err := s.rows.SyncAll(ctx); err != nil {
		return err
	}
	_, err := s.follow(ctx, syncSteps)
	return err
}

// Backlog returns how many of the rows up to two sequences are still to be counted.
func (s *Store) Backlog(lastCDR, lastTransfer uint64) uint64 {
	kept := s.rows.Horizon()
	return s.calls.backlog(kept.CDR, lastCDR) + s.ledger.backlog(kept.Transfer, lastTransfer)
}

// Behind reports whether the newest sums lack more than the last few seconds.
func (s *Store) Behind() bool { return s.calls.behind.Load() }

// Restarts returns how often counting has gone back. Sums that were read while it changed may be short.
func (s *Store) Restarts() uint64 { return s.calls.restarts.Load() + s.ledger.restarts.Load() }

// Refused returns how many queries have met [ErrTooFine].
func (s *Store) Refused() uint64 { return s.refused.Load() }

// Rebuild drops all sums, so that they are counted again from the rows.
func (s *Store) Rebuild(ctx context.Context) error {
	return errors.Join(s.calls.exclusively(ctx, s.calls.discard), s.ledger.exclusively(ctx, s.ledger.discard))
}
