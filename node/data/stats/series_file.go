package stats

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
	"time"

	bolt "go.etcd.io/bbolt"
	"golang.org/x/sys/unix"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/node/data/cdr"
)

// format is the version of the file format. Increase it with every change to what is counted or how it is stored. A
// file with a different version is rebuilt, after either an upgrade or a rollback.
const format = 12

// Names of the bbolt buckets that hold the metadata of a statistics file. The totals themselves are in other buckets,
// one for each view and interval length.
var (
	bucketMinutes  = []byte("minutes") // first sequence number of each minute that has rows
	bucketProgress = []byte("progress")
)

func (v *view) bucket(grain int) []byte { return []byte{byte(v.first), byte(v.second), byte(grain)} }

// progress records where counting resumes after a restart.
type progress struct {
	format  uint64
	next    row // the first row of the current, unfinished minute
	skipped gap
	ahead   core.Time // sums that expire before this time may be missing or incomplete
}

func (p *progress) fields(c *wire.Codec) {
	c.Uint(&p.format)
	c.Uint(&p.next.seq)
	wire.Int(c, &p.next.at)
	c.Uint(&p.skipped.last)
	wire.Int(c, &p.skipped.before)
	wire.Int(c, &p.ahead)
}

func openFile(path string) (*bolt.DB, error) {
	return bolt.Open(path, 0o640, &bolt.Options{Timeout: time.Second})
}

// readAhead re-enables the kernel's read-ahead, which bbolt disables. Without read-ahead, the data of an old month
// would load from disk one page at a time. The open transaction keeps the memory map from moving.
func readAhead(tx *bolt.Tx) {
	_, _, _ = unix.Syscall(unix.SYS_MADVISE, tx.DB().Info().Data, uintptr(tx.Size()), unix.MADV_NORMAL) // only advice, so errors do not matter
}

// load opens the file if it exists. It discards a file that is damaged, has a different format or does not match the
// stored rows.
func (s *series) load(ctx context.Context) (err error) {
	if s.loaded {
		return nil
	}
	if _, err := os.Stat(s.path); errors.Is(err, fs.ErrNotExist) {
		s.loaded = true
		return nil
	}
	if s.db, err = openFile(s.path); err != nil {
		if _, fromSystem := errors.AsType[syscall.Errno](err); fromSystem {
			return fmt.Errorf("open %s: %w", s.path, err)
		}
		return s.discard()
	}
	var p progress
	err = s.db.View(func(tx *bolt.Tx) error {
		if tx.Bucket(bucketProgress) == nil {
			return ErrDamaged
		}
		c := wire.Decoder(tx.Bucket(bucketProgress).Get(bucketProgress))
		p.fields(c)
		return c.Finish()
	})
	if err != nil || p.format != format {
		return s.discard()
	}
	if err := s.batch.load(ctx, s.source, cdr.Span{First: p.next.seq, Last: p.next.seq}); err != nil && !errors.Is(err, cdr.ErrLost) {
		return errors.Join(err, s.unload())
	}
	if len(s.batch.rows) == 0 && s.replaying() {
		return errors.Join(cdr.ErrMissing, s.unload())
	}
	if len(s.batch.rows) == 0 || s.batch.rows[0].at != p.next.at {
		return s.discard() // the rows were replaced after the file was written
	}
	s.open, s.ahead = period{first: p.next.seq, at: p.next.at}, row{at: p.ahead}
	s.counted.Store(p.next.seq - 1)
	s.loaded, s.skipped = true, p.skipped
	return nil
}

// unload closes the file and drops the state in memory. Closing the file waits for the queries that are reading it.
func (s *series) unload() (err error) {
	if s.db != nil {
		err = s.db.Close()
	}
	s.db, s.loaded, s.open, s.ahead, s.skipped = nil, false, period{}, row{}, gap{}
	clear(s.tables)
	s.counted.Store(0)
	s.restarts.Add(1)
	return err
}

// discard drops all accumulated statistics of the series and deletes its file.
func (s *series) discard() error {
	err := errors.Join(s.unload(), os.RemoveAll(s.path))
	s.loaded = err == nil
	return err
}

// rewind deletes all statistics from the given time onwards, so that they are counted again. The time must be the
// beginning of a UTC day.
func (s *series) rewind(ctx context.Context, start core.Time) error {
	if err := s.load(ctx); err != nil || s.db == nil {
		return errors.Join(err, s.unload())
	}
	err := s.db.Update(func(tx *bolt.Tx) error {
		first := firstRow(tx, start, s.open.first)
		if err := s.batch.load(ctx, s.source, cdr.Span{First: first, Last: first}); err != nil && !errors.Is(err, cdr.ErrLost) {
			return err
		}
		next := row{seq: first} // if the row has expired, load discards the file
		if len(s.batch.rows) > 0 {
			next.at = s.batch.rows[0].at
		}
		for _, name := range s.bucketsByTime() {
			if err := dropBlocks(tx.Bucket(name), start, forever, func(core.Time) bool { return false }); err != nil {
				return err
			}
		}
		return s.saveProgress(tx, next)
	})
	return errors.Join(err, s.unload())
}

// saveProgress stores the row at which counting resumes.
func (s *series) saveProgress(tx *bolt.Tx, next row) error {
	c := wire.Encoder(nil)
	(&progress{format, next, s.skipped, s.ahead.at}).fields(c)
	return tx.Bucket(bucketProgress).Put(bucketProgress, c.Buffer())
}

// create creates the file under a temporary name and then renames it, because bbolt crashes on a file whose first pages
// were truncated by a full disk.
func (s *series) create() error {
	draft := s.path + ".new"
	if err := os.RemoveAll(draft); err != nil {
		return err
	}
	db, err := openFile(draft)
	if err != nil {
		return err
	}
	s.db = db
	if err := os.Rename(draft, s.path); err != nil {
		return err
	}
	return db.Update(func(tx *bolt.Tx) error {
		for _, name := range append(s.bucketsByTime(), bucketProgress) {
			if _, err := tx.CreateBucket(name); err != nil {
				return err
			}
		}
		return nil
	})
}

func (s *series) bucketsByTime() [][]byte {
	names := [][]byte{bucketMinutes}
	for _, v := range s.views {
		for grain := range grains {
			names = append(names, v.bucket(grain))
		}
	}
	return names
}

// save stores the sums of the finished minutes in one transaction, together with the position where counting resumes.
func (s *series) save(ended []period, horizon uint64) error {
	if s.db == nil {
		if err := s.create(); err != nil {
			return fmt.Errorf("create %s: %w", s.path, err)
		}
	}
	return s.db.Update(func(tx *bolt.Tx) error {
		for i := range s.views {
			if err := s.saveView(tx, &s.views[i], &s.tables[i], ended); err != nil {
				return err
			}
		}
		for _, p := range ended {
			if err := tx.Bucket(bucketMinutes).Put(timeKey(p.start()), binary.BigEndian.AppendUint64(nil, p.first)); err != nil {
				return err
			}
		}
		return errors.Join(s.thin(tx, ended[0].start()), s.expire(tx, horizon), s.saveProgress(tx, row{seq: s.open.first, at: s.open.at}))
	})
}

// saveView stores one view's sums of the finished minutes, and of the longer periods (5 minutes, hour, day) that end with
// them. The table holds what earlier batches added to the first minute, and is empty afterwards.
//
// In a backlog, the finer sums may expire before counting has caught up. The minutes of the shortest period that is still
// needed then share one block. This block is stored among the next finer sums, where only mergeBlocks reads it.
func (s *series) saveView(tx *bolt.Tx, v *view, t *table, ended []period) (err error) {
	for i, p := range ended {
		next, last := s.open.at, i+1 == len(ended)
		if !last {
			next = ended[i+1].at
		}
		ends := func(grain int) bool { return floor(next, grains[grain]) > p.at }
		finest, needed := v.finest(p.at, s.ahead.at)
		if !needed {
			t.reset()
			continue
		}
		if t.count(v, p.facts); last || ends(finest) {
			err = s.codec.writeBlock(tx.Bucket(v.bucket(max(finest-1, 0))), p.start(), t)
			t.reset()
		}
		for g := 1; err == nil && g < len(grains) && ends(g); g++ {
			err = s.codec.mergeBlocks(tx.Bucket(v.bucket(g)), tx.Bucket(v.bucket(g-1)), g, floor(p.at, grains[g]))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// thin deletes aggregated statistics that have outlived their retention period. To save work, it examines only the
// statistics that have expired since the given time.
func (s *series) thin(tx *bolt.Tx, since core.Time) error {
	now := s.open.start()
	for _, v := range s.views {
		for g := range grains {
			for _, age := range [...]core.Time{v.age[g], v.longest()} {
				if err := dropBlocks(tx.Bucket(v.bucket(g)), since-age, now-age, func(start core.Time) bool { return v.keeps(g, start, now) }); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// expire drops the oldest day if its rows have expired.
func (s *series) expire(tx *bolt.Tx, horizon uint64) error {
	oldest, _ := tx.Bucket(bucketMinutes).Cursor().First()
	end := floor(timeOfKey(oldest), day) + day
	if end > s.open.start() || firstRow(tx, end, s.open.first) > horizon {
		return nil
	}
	for _, name := range s.bucketsByTime() {
		if err := dropBlocks(tx.Bucket(name), 0, end, func(core.Time) bool { return false }); err != nil {
			return err
		}
	}
	return nil
}

// firstRow looks up the earliest stored minute at or after time t, and returns the sequence number of that minute's
// first row. If there is no such minute, it returns the given default value.
func firstRow(tx *bolt.Tx, t core.Time, otherwise uint64) uint64 {
	if key, seq := tx.Bucket(bucketMinutes).Cursor().Seek(timeKey(t)); key != nil {
		return binary.BigEndian.Uint64(seq)
	}
	return otherwise
}
