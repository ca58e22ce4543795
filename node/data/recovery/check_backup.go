package recovery

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"slices"
	"time"

	"tandem/cluster"
	"tandem/cluster/format"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/fsm/ledger"
	"tandem/node/data/backup"
	"tandem/node/data/original"
	"tandem/node/data/replica"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
)

// CheckBackup replays the recent log of a continuous backup in memory, and compares the results with those that the
// backup has stored. It returns the newest state. The error is a [*Difference] if this program has other results.
func CheckBackup(ctx context.Context, file config.Config, from backup.Storage, log *slog.Logger) (*fsm.State, Checked, error) {
	r, err := readRecovery(file, log)
	if err != nil {
		return nil, Checked{}, err
	}
	m, err := r.find(ctx, Source{Storage: from})
	if err != nil {
		return nil, Checked{}, err
	}
	checked, err := r.checkLastPeriod(ctx, m)
	if err != nil {
		return nil, checked, err
	}
	c, err := r.replayChecked(ctx, m, m.base, nil, newest, nil)
	if err != nil {
		return nil, checked, err
	}
	checked.add(c.result())
	return c.state, checked, nil
}

// check replays the log of a moment on a separate state, up to the entry at index last. It returns a [*Difference] if the
// backup shows that this program has other results than the cluster had. It adds a doubt about entries for which the
// backup has stored no result.
func (r *recovery) check(ctx context.Context, m moment, last uint64) error {
	if last == m.manifest.Index {
		return nil
	}
	if err := replica.Replayable(r.features, m.state.Level()); err != nil {
		return fmt.Errorf("%w; without the log, a restore with --at %s loses the changes from then until %s", err,
			m.base.At.Std().Format(time.RFC3339Nano), min(m.until, m.period.To).Std().Format(time.RFC3339Nano))
	}
	next, until := m.neighbour(1), m.until
	if next != nil {
		until = newest // the hash of the next base confirms the entries before it
	}
	c, err := r.replayChecked(ctx, m, m.base, next, until, func(c *checker) bool { return c.agreed >= last })
	if d, differs := errors.AsType[*Difference](err); differs && d.First > last {
		return nil // the restore ends before the first difference
	} else if c != nil && c.state.Index() >= last && unusable(err) {
		err = nil // the restore does not need that part of the log
	}
	if err != nil {
		return err
	}
	unconfirmed := c.uncomparedUpTo(last)
	if unconfirmed == 0 {
		return nil
	}
	earlier, err := r.checkLastPeriod(ctx, m)
	if err != nil {
		return err
	}
	doubt := fmt.Sprintf("The backup has stored no results for its last %d log entries, so they were not compared with their first run.", unconfirmed)
	if c.checked.Calls+earlier.Calls == 0 {
		doubt += " No earlier call could be compared either, so nothing shows that this binary bills as the cluster did."
	}
	r.out.Doubts = append(r.out.Doubts, doubt+" To be sure, restore with the version that wrote the backup, or add --survivor.")
	return nil
}

// checkLastPeriod replays the log between the base of a moment and the base before it, if that is possible. Version 0.1.0
// stores no results with its log, so only a later base can show whether this program bills as the cluster did.
func (r *recovery) checkLastPeriod(ctx context.Context, m moment) (Checked, error) {
	previous := m.neighbour(-1)
	if previous == nil {
		return Checked{}, nil
	}
	c, err := r.replayChecked(ctx, m, *previous, &m.base, newest, nil)
	if d, differs := errors.AsType[*Difference](err); differs {
		d.Before = m.base.At.Std() // the base itself needs no replay
	}
	if unusable(err) {
		r.log.Warn("an earlier part of the backup cannot be replayed", "index", previous.Last, "err", err)
		return Checked{}, nil
	} else if err != nil {
		return Checked{}, err
	}
	return c.result(), nil
}

// unusable reports whether err means that this program will never be able to use a part of a backup.
func unusable(err error) bool {
	return slices.ContainsFunc([]error{backup.ErrDamaged, backup.ErrForeign, format.ErrMismatch, fs.ErrNotExist},
		func(target error) bool { return errors.Is(err, target) })
}

// neighbour returns the next or the previous base of the moment's period, or nil.
func (m moment) neighbour(offset int) *backup.Object {
	if i := slices.Index(m.period.Bases, m.base) + offset; i >= 0 && i < len(m.period.Bases) {
		return &m.period.Bases[i]
	}
	return nil
}

// errFarEnough ends a replay early.
var errFarEnough = errors.New("the replay has gone far enough")

// replayChecked replays the log after the base from, up to the time until or the base to, which may be nil. It also stops
// when done, if it is not nil, returns true.
func (r *recovery) replayChecked(ctx context.Context, m moment, from backup.Object, to *backup.Object, until core.Time, done func(*checker) bool) (*checker, error) {
	replay := func(until core.Time, expect func(*original.Digest) error, apply func(cluster.Entry) error) error {
		err := m.repository.Replay(ctx, m.period, from, until, expect, func(e cluster.Entry) error {
			if to != nil && e.Index > to.Last {
				return errFarEnough
			}
			return apply(e)
		})
		if errors.Is(err, errFarEnough) {
			return nil
		}
		return err
	}
	parts := r.survivingRows(m.manifest.Generation)
	hashes := map[uint64]core.Hash{}
	err := replay(newest, nil, func(e cluster.Entry) error { return sealedBy(ctx, m.repository, e, &parts) })
	if to != nil && (err == nil || unusable(err)) {
		var end *fsm.State
		var unsealed []original.Part
		if end, unsealed, err = r.readBase(ctx, m.repository, *to); err == nil {
			parts, hashes[end.Index()] = append(parts, unsealed...), end.Hash()
		}
	}
	if err != nil && !unusable(err) { // the replay below reports damage of the log itself
		return nil, err
	}
	start, _, err := r.readBase(ctx, m.repository, from)
	if err != nil {
		return nil, err
	}
	c := r.newChecker(start, original.NewRows(parts))
	c.hashes, c.agreedAt = hashes, from.At
	return c, replay(until, c.expect, func(e cluster.Entry) error {
		if done != nil && done(c) {
			return errFarEnough
		}
		return c.apply(e)
	})
}

// sealedBy adds the segments that a log entry seals to parts.
func sealedBy(ctx context.Context, from backup.Repository, e cluster.Entry, parts *[]original.Part) error {
	entry, err := replica.Decode(e)
	for _, c := range entry.Commands {
		put, ok := c.Body.(*history.PutSegment)
		if !ok {
			continue
		}
		g := &put.Segment
		*parts = append(*parts, original.Part{Stream: g.Stream, First: g.First, Last: g.Last, Read: func() ([]original.Row, error) {
			in, err := from.Open(ctx, g)
			if unusable(err) {
				return nil, nil // another step of the restore reports missing history
			} else if err != nil {
				return nil, err
			}
			defer in.Close()
			content, err := io.ReadAll(in)
			if err != nil {
				return nil, err
			}
			return original.ReadSegment(g, bytes.NewReader(content), int64(len(content)))
		}})
	}
	return err
}

// readBase returns the state of a base, and its unsealed rows.
func (r *recovery) readBase(ctx context.Context, from backup.Repository, base backup.Object) (state *fsm.State, parts []original.Part, _ error) {
	in, err := from.OpenBase(ctx, base)
	if err != nil {
		return nil, nil, err
	}
	defer in.Close()
	var rows [history.Streams][]original.Row
	_, err = backup.Read(in, datadir.BackupKeys(r.keys), backup.Sink{
		State: func(in io.Reader) (err error) {
			state, err = r.restoreState(in)
			return err
		},
		Rows: func(cdrs []calls.CDR, transfers []ledger.Transfer) error {
			for i := range cdrs {
				rows[history.CDRs] = original.AppendCDR(rows[history.CDRs], &cdrs[i])
			}
			for i := range transfers {
				rows[history.Transfers] = original.AppendTransfer(rows[history.Transfers], &transfers[i])
			}
			return nil
		},
	})
	if err == nil && state == nil {
		err = fmt.Errorf("%w: it has no state", backup.ErrDamaged)
	}
	if err != nil {
		return nil, nil, err
	}
	for stream, list := range rows {
		if len(list) > 0 {
			parts = append(parts, original.Part{
				Stream: history.Stream(stream), First: list[0].Seq, Last: list[len(list)-1].Seq, Read: func() ([]original.Row, error) { return list, nil },
			})
		}
	}
	return state, parts, nil
}

// restoreState reads the state in a Raft snapshot or a backup.
func (r *recovery) restoreState(in io.Reader) (*fsm.State, error) {
	if _, err := cluster.ReadBackup(in); err != nil {
		return nil, err
	}
	return r.features.Restore(in)
}
