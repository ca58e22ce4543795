package cdr

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// Horizon holds the sequence numbers of the oldest retained CDR and transfer. Rows with lower numbers have expired and
// do not count as missing. The zero Horizon keeps everything.
type Horizon struct{ CDR, Transfer uint64 }

// Expire advances the retention horizon, below which rows have expired, and deletes the day files that hold only
// expired rows. The horizon never moves backwards.
func (s *Store) Expire(h Horizon) error {
	for _, day := range s.days.expire(h) {
		if err := s.days.remove(day); err != nil {
			return fmt.Errorf("delete cdr day %s: %w", day, err)
		}
		s.log.Info("cdr day deleted", "day", day)
	}
	return nil
}

// Horizon returns the sequence numbers of the oldest CDR and the oldest ledger transfer that have not expired.
func (s *Store) Horizon() Horizon {
	s.days.mu.Lock()
	defer s.days.mu.Unlock()
	return s.days.horizon
}

// DayFile describes the file of one UTC day.
type DayFile struct {
	Day   string // as YYYYMMDD
	Bytes int64
}

// Files returns the day files, newest first.
func (s *Store) Files() (files []DayFile, err error) {
	for _, day := range s.days.newestFirst(Query{}) {
		info, err := os.Stat(dayPath(s.dir, day))
		if errors.Is(err, fs.ErrNotExist) {
			continue // the file has just been deleted
		}
		if err != nil {
			return files, err
		}
		files = append(files, DayFile{day, info.Size()})
	}
	return files, nil
}

// Size returns the total size of all day files in bytes.
func (s *Store) Size() (total int64, err error) {
	files, err := s.Files()
	for _, f := range files {
		total += f.Bytes
	}
	return total, err
}

// expire marks all CDRs and ledger transfers below the given sequence numbers as expired. It returns the names of the
// day files that hold only expired rows. It never returns the newest file, which is still being written.
func (d *days) expire(h Horizon) (old []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.horizon.CDR = max(d.horizon.CDR, h.CDR)
	d.horizon.Transfer = max(d.horizon.Transfer, h.Transfer)
	for _, day := range d.names[:max(0, len(d.names)-1)] {
		if d.rows[day].Last < d.horizon.CDR && d.moves[day].Last < d.horizon.Transfer {
			old = append(old, day)
		}
	}
	return old
}

// remove closes and deletes a day file. Closing waits for the file's open transactions, which are short.
func (d *days) remove(day string) error {
	d.writing.Lock()
	defer d.writing.Unlock()
	d.mu.Lock()
	db := d.open[day]
	delete(d.open, day)
	d.names = without(d.names, day)
	d.order = without(d.order, day)
	delete(d.rows, day)
	delete(d.moves, day)
	d.mu.Unlock()
	if db != nil {
		if err := db.Close(); err != nil {
			return err
		}
	}
	return os.Remove(dayPath(d.dir, day))
}

// without returns a copy of names with name removed. It copies because readers may still hold the old slice.
func without(names []string, name string) []string {
	out := make([]string, 0, len(names))
	for _, n := range names {
		if n != name {
			out = append(out, n)
		}
	}
	return out
}
