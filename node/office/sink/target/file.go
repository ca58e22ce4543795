package target

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"tandem/fsm/core"
	"tandem/node/host/durable"
)

const (
	checkpointName = ".checkpoint"
	partSuffix     = ".part"
	hourLayout     = "2006010215"
)

// files is a Target that writes one file for each UTC hour in which records were booked. A file is named NAME.part
// while it grows. Once renamed to NAME it never changes, and collectors may remove it.
//
// Each record is in exactly one file. To ensure this, a checkpoint file stores the ID of the last record written and
// the size of the current file. Any data that a crash leaves beyond that size is overwritten. Records up to that ID are
// dropped if they are delivered again. After a rollback, an ID may have belonged to another record, so a record is dropped
// only if it is found in the files.
type files struct {
	dir      *os.Root
	format   format
	at       checkpoint
	saved    []byte // the content of the checkpoint file
	branches core.Ancestry
}

type checkpoint struct {
	Epoch  int64
	Last   uint64    // ID of the last record written
	Name   string    // final name of the current file; empty if there is none
	Size   int64     // size of the current file, in bytes
	Hour   time.Time // hour that the current file covers
	Newest time.Time // the latest hour for which a file has been started
	Full   bool      // the file is complete and only needs to be renamed

	// These fields tell the record with the ID Last from records of other branches. Version 0.1.0 leaves them out.
	Branch core.BranchID
	Booked core.Time
	Call   string
}

func openFiles(c Config) (_ Target, err error) {
	if err := os.MkdirAll(c.Dir, 0o750); err != nil {
		return nil, err
	}
	f := &files{format: formats[cmp.Or(c.Format, "csv")], branches: c.Branches}
	if f.dir, err = os.OpenRoot(c.Dir); err != nil {
		return nil, err
	}
	if err := f.resume(c.Epoch); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", c.Dir, err), f.Close())
	}
	return f, nil
}

func (f *files) resume(epoch int64) error {
	var err error
	if f.saved, err = f.dir.ReadFile(checkpointName); err == nil {
		err = json.Unmarshal(f.saved, &f.at)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read %s: %w", checkpointName, err)
	}
	if epoch > f.at.Epoch {
		f.at.Epoch, f.at.Last = epoch, 0
		if f.at.Name != "" && f.intact() != nil {
			f.at.Name = "" // abandon the damaged file; the operator has moved the cursor
		}
		return f.finish()
	}
	if f.at.Full || filepath.Ext(f.at.Name) != f.format.suffix {
		return f.finish()
	}
	return nil
}

func (f *files) Write(_ context.Context, b Batch) error {
	// A machine that has returned to a snapshot of its memory remembers an old checkpoint.
	if now, err := f.dir.ReadFile(checkpointName); err == nil && !bytes.Equal(now, f.saved) {
		return fmt.Errorf("another process has changed %s", checkpointName)
	}
	rest, err := f.unwritten(b.Records)
	if err != nil {
		return err
	}
	for len(rest) > 0 {
		n := 1
		for n < len(rest) && hourOf(&rest[n]).Equal(hourOf(&rest[0])) {
			n++
		}
		if err := f.append(rest[:n]); err != nil {
			return err
		}
		rest = rest[n:]
	}
	if b.Until.Sub(f.at.Hour) >= time.Hour {
		return f.finish()
	}
	return nil
}

func hourOf(r *Record) time.Time { return r.At.Std().Truncate(time.Hour) }

// append writes records that were all booked in the same hour, and saves the checkpoint.
func (f *files) append(records []Record) (err error) {
	var lines []byte
	if f.at.Name == "" || !f.at.Hour.Equal(hourOf(&records[0])) {
		err, lines = f.begin(&records[0]), []byte(f.format.header)
	} else {
		err = f.intact()
	}
	for i := 0; i < len(records) && err == nil; i++ {
		lines, err = f.format.appendLine(lines, &records[i])
	}
	if err != nil {
		return err
	}
	if err := f.writeAt(f.at.Name+partSuffix, f.at.Size, lines); err != nil {
		return err
	}
	f.at.Size += int64(len(lines))
	if last := records[len(records)-1].mark(); last.ID > f.at.Last {
		f.at.Last, f.at.Booked, f.at.Call, f.at.Branch = last.ID, last.Booked, last.Call, f.branches.Current().ID
	}
	return f.save()
}

// begin finishes the current file and chooses the name of the next file, which starts with the given record. The file
// is named after the date and hour of that record. If a file may already exist for that hour, the ID of the record is
// added to the name.
func (f *files) begin(first *Record) error {
	if err := f.finish(); err != nil {
		return err
	}
	f.at.Hour, f.at.Size, f.at.Full = hourOf(first), 0, false
	name := f.at.Hour.Format(hourLayout)
	if f.at.Hour.After(f.at.Newest) && !f.exists(name) {
		f.at.Newest = f.at.Hour
	} else if name = fmt.Sprintf("%s-%d", name, first.id()); f.exists(name) {
		name = fmt.Sprintf("%s-%d", name, f.at.Epoch) // the cursor was moved back to this record more than once
	}
	f.at.Name = name + f.format.suffix
	return nil
}

func (f *files) exists(name string) bool {
	_, err := f.dir.Lstat(name + f.format.suffix)
	return err == nil
}

// finish completes the current output file, if there is one, and renames it to its final name.
func (f *files) finish() error {
	if f.at.Name == "" {
		return nil
	}
	part := f.at.Name + partSuffix
	if !f.at.Full {
		if err := f.intact(); err != nil {
			return err
		}
		if err := f.writeAt(part, f.at.Size, nil); err != nil {
			return err
		}
		f.at.Full = true // from now on, a missing .part file means that it was renamed
		if err := f.save(); err != nil {
			return err
		}
	}
	if err := f.rename(part, f.at.Name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f.at.Name = ""
	return f.save()
}

// intact returns an error if the current output file is missing or shorter than the checkpoint says.
func (f *files) intact() error {
	if info, err := f.dir.Stat(f.at.Name + partSuffix); err != nil || info.Size() < f.at.Size {
		return fmt.Errorf("%s%s was truncated or removed: restore the file, or write it again with \"tandem cdr sink seek\"", f.at.Name, partSuffix)
	}
	return nil
}

func (f *files) save() error {
	text, err := json.Marshal(f.at)
	if err != nil {
		return err
	}
	f.saved = text
	return durable.WriteIn(f.dir, checkpointName, text, 0o640)
}

// writeAt replaces the contents of a file from offset to the end with data, and syncs the file.
func (f *files) writeAt(name string, offset int64, data []byte) error {
	file, err := f.dir.OpenFile(name, os.O_WRONLY|os.O_CREATE, 0o640)
	if err != nil {
		return err
	}
	_, err = file.WriteAt(data, offset)
	return cmp.Or(err, file.Truncate(offset+int64(len(data))), file.Sync(), file.Close())
}

func (f *files) rename(from, to string) error {
	dir, err := f.dir.Open(".")
	if err != nil {
		return err
	}
	return cmp.Or(f.dir.Rename(from, to), dir.Sync(), dir.Close())
}

func (f *files) Close() error { return f.dir.Close() }
