package cdr

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	bolt "go.etcd.io/bbolt"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
)

const (
	// purgeRows is the number of rows that one transaction of a purge reads. The limit keeps new CDRs from waiting
	// long.
	purgeRows = 5000
	// purgedFile is the name of the file that stores the result of [Store.Purged].
	purgedFile = "purged"
)

// Purgeable returns the number of stored CDRs that a purge would erase.
func (s *Store) Purgeable(ctx context.Context, p *core.Purge) (n uint64, err error) {
	if err := s.SyncAll(ctx); err != nil {
		return 0, err
	}
	for _, day := range s.days.newestFirst(Query{From: p.From, To: p.To}) {
		err := s.days.eachSelected(ctx, day, p, func(rows []calls.CDR) error {
			n += uint64(len(rows))
			return nil
		})
		if err != nil {
			return 0, fmt.Errorf("read cdr day %s: %w", day, err)
		}
	}
	return n, nil
}

// Purge replaces the CDRs that p selects with placeholders, and returns how many it replaced. It may be interrupted and
// repeated. The files of past days shrink. The file of the newest day keeps its size and reuses the freed space.
func (s *Store) Purge(ctx context.Context, p *core.Purge, chain cdrs.Chain) (n uint64, err error) {
	if err := s.SyncAll(ctx); err != nil {
		return 0, err
	}
	all := s.days.newestFirst(Query{})
	for _, day := range s.days.newestFirst(Query{From: p.From, To: p.To}) {
		before, draft := n, dayPath(s.dir, day)+".new" // a crash may have left this temporary file behind
		err := s.days.eachSelected(ctx, day, p, func(rows []calls.CDR) error {
			n += uint64(len(rows))
			return s.days.erase(day, rows, chain)
		})
		if err = errors.Join(err, os.RemoveAll(draft)); err != nil {
			return n, fmt.Errorf("purge cdr day %s: %w", day, err)
		}
		if n > before && slices.Index(all, day) > 0 {
			if err := errors.Join(s.days.compact(ctx, day, draft), os.RemoveAll(draft)); err != nil {
				s.log.Warn("CDRs were purged, but their file could not be shrunk", "day", day, "err", err)
			}
		}
	}
	return n, nil
}

// Purged returns the log time up to which all requests to erase CDRs have been carried out, or 0 if it is unknown.
// [Store.SetPurged] stores this time. Losing it is harmless, because the requests are then carried out again.
func (s *Store) Purged() core.Time {
	b, err := os.ReadFile(filepath.Join(s.dir, purgedFile))
	if err != nil || len(b) != 8 {
		return 0
	}
	return core.Time(binary.BigEndian.Uint64(b))
}

// SetPurged records that all purges that were ordered up to the given log time have been carried out.
func (s *Store) SetPurged(at core.Time) error {
	return os.WriteFile(filepath.Join(s.dir, purgedFile), binary.BigEndian.AppendUint64(nil, uint64(at)), 0o640)
}

// eachSelected finds the CDRs of one day that match the purge p. It passes them to the function visit in batches,
// outside any transaction.
func (d *days) eachSelected(ctx context.Context, day string, p *core.Purge, visit func([]calls.CDR) error) error {
	for next, read := uint64(0), purgeRows; read == purgeRows && ctx.Err() == nil; {
		var rows []calls.CDR
		read = 0
		err := d.view(day, func(tx *bolt.Tx) error {
			return eachIn(tx.Bucket(bucketCDR), Span{next, p.Last}, func(row []byte) (bool, error) {
				r, err := fsm.DecodeCDR(row)
				if r.SelectedBy(p) {
					rows = append(rows, r)
				}
				next, read = r.Seq+1, read+1
				return read < purgeRows, err
			})
		})
		if err == nil && len(rows) > 0 {
			err = visit(rows)
		}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

// erase replaces CDRs of a day with placeholders and removes them from the indexes.
func (d *days) erase(day string, rows []calls.CDR, chain cdrs.Chain) error {
	d.writing.Lock()
	defer d.writing.Unlock()
	db, err := d.listed(day)
	if err != nil {
		return err
	}
	return db.Update(func(tx *bolt.Tx) error {
		keys, cdrs := indexKeys{}, tx.Bucket(bucketCDR)
		cdrs.FillPercent = 0.95
		for i := range rows {
			// Delete the row before writing its placeholder. Overwriting it would free no space, because bbolt merges
			// half-empty pages only after a deletion.
			key, left := seqKey(rows[i].Seq), chain.Placeholder(&rows[i])
			if err := errors.Join(cdrs.Delete(key), cdrs.Put(key, fsm.AppendCDR(nil, &left))); err != nil {
				return err
			}
			keys.cdr(&rows[i])
		}
		for bucket, keys := range keys {
			index := tx.Bucket([]byte(bucket))
			for _, key := range keys {
				if err := index.Delete(key); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// compact shrinks a day file. It copies the file without its free pages to a temporary path (the argument draft), and
// then replaces the file with the copy. It fails if rows were written to the file in the meantime.
func (d *days) compact(ctx context.Context, day, draft string) error {
	var copied int // ID of the last transaction that the copy includes
	if err := d.view(day, func(tx *bolt.Tx) error { copied = tx.ID(); return nil }); err != nil {
		return err
	}
	to, err := openFile(draft, initialMap, dayBuckets()...)
	if err != nil {
		return err
	}
	to.NoSync = true
	for _, bucket := range dayBuckets() {
		for next := []byte{}; next != nil && err == nil; {
			next, err = d.copyRows(day, bucket, next, to)
			err = errors.Join(err, ctx.Err())
		}
	}
	if err == nil { // bbolt grows a file in steps of 16 MB, which a past day does not need
		err = to.View(func(tx *bolt.Tx) error { return os.Truncate(draft, tx.Size()) })
	}
	if err := errors.Join(err, to.Sync(), to.Close()); err != nil {
		return err
	}
	return d.replace(day, draft, copied)
}

// copyRows copies up to purgeRows rows of a bucket, starting at the key first. It returns the next key, or nil at the
// end.
func (d *days) copyRows(day string, bucket, first []byte, to *bolt.DB) (next []byte, err error) {
	err = d.view(day, func(from *bolt.Tx) error {
		return to.Update(func(tx *bolt.Tx) error {
			b, c := tx.Bucket(bucket), from.Bucket(bucket).Cursor()
			b.FillPercent = 1
			k, v := c.Seek(first)
			for n := 0; k != nil && n < purgeRows; n++ {
				if err := b.Put(k, v); err != nil {
					return err
				}
				k, v = c.Next()
			}
			next = bytes.Clone(k)
			return nil
		})
	})
	return next, err
}

// replace replaces a day file with its compacted copy. The argument draft is the path of the copy, and copied is the ID
// of the last transaction that the copy includes. It fails if the day file has changed since that transaction.
func (d *days) replace(day, draft string, copied int) error {
	d.writing.Lock()
	defer d.writing.Unlock()
	last := -1
	if err := d.view(day, func(tx *bolt.Tx) error { last = tx.ID(); return nil }); err != nil || last != copied {
		return errors.Join(err, errors.New("the file changed while it was being copied"))
	}
	dir, err := os.Open(d.dir)
	if err != nil {
		return err
	}
	err = os.Rename(draft, dayPath(d.dir, day))
	d.mu.Lock()
	old := d.open[day]
	delete(d.open, day)
	d.order = without(d.order, day)
	d.mu.Unlock()
	if old != nil {
		err = errors.Join(err, old.Close())
	}
	return errors.Join(err, dir.Sync(), dir.Close())
}
