package target

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

const (
	checkpointName = ".checkpoint"
	partSuffix     = ".part"
	hourLayout     = "2006010215"
)

// files writes a file for each UTC hour in which records were booked. It is NAME.part while it
// grows; once it has its name it never changes, and collectors may take it away.
//
// Each record is in exactly one file. Lines count once the checkpoint covers them: what a
// crash leaves beyond it is overwritten, and what is repeated below it is dropped.
type files struct {
	dir    *os.Root
	format format
	at     checkpoint
}

type checkpoint struct {
	Epoch  int64
	Last   uint64    // id of the last record
	Name   string    // of the growing file; empty: none
	Size   int64     // of that file
	Hour   time.Time // of that file
	Newest time.Time // the latest hour that has had a file
	Full   bool      // the file only waits for its name
}

func openFiles(c Config) (_ Target, err error) {
	if err := os.MkdirAll(c.Dir, 0o750); err != nil {
		return nil, err
	}
	f := &files{format: formats[cmp.Or(c.Format, "csv")]}
	if f.dir, err = os.OpenRoot(c.Dir); err != nil {
		return nil, err
	}
	if err := f.resume(c.Epoch); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", c.Dir, err), f.Close())
	}
	return f, nil
}

func (f *files) resume(epoch int64) error {
	saved, err := f.dir.ReadFile(checkpointName)
	if err == nil {
		err = json.Unmarshal(saved, &f.at)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read %s: %w", checkpointName, err)
	}
	if epoch > f.at.Epoch {
		f.at.Epoch, f.at.Last = epoch, 0
		if f.at.Name != "" && f.intact() != nil {
			f.at.Name = "" // moving the cursor is how an operator replaces a damaged file
		}
		return f.finish()
	}
	if f.at.Full || filepath.Ext(f.at.Name) != f.format.suffix {
		return f.finish()
	}
	return nil
}

func (f *files) Write(_ context.Context, b Batch) error {
	rest := b.Records
	for len(rest) > 0 && rest[0].ID <= f.at.Last {
		rest = rest[1:]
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

func hourOf(r *Record) time.Time { return r.Booked.UTC().Truncate(time.Hour) }

// append writes records of one hour.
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
	f.at.Size, f.at.Last = f.at.Size+int64(len(lines)), records[len(records)-1].ID
	return f.save()
}

// begin names the file of a record's hour. If that hour may have had one, the record's id tells them apart.
func (f *files) begin(first *Record) error {
	if err := f.finish(); err != nil {
		return err
	}
	f.at.Hour, f.at.Size, f.at.Full = hourOf(first), 0, false
	name := f.at.Hour.Format(hourLayout)
	if f.at.Hour.After(f.at.Newest) && !f.exists(name) {
		f.at.Newest = f.at.Hour
	} else if name = fmt.Sprintf("%s-%d", name, first.ID); f.exists(name) {
		name = fmt.Sprintf("%s-%d", name, f.at.Epoch) // the cursor has been here twice
	}
	f.at.Name = name + f.format.suffix
	return nil
}

func (f *files) exists(name string) bool {
	_, err := f.dir.Lstat(name + f.format.suffix)
	return err == nil
}

// finish gives the growing file its name.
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
		f.at.Full = true // from here on, a missing part has been renamed and not lost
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

// intact checks that the growing file still has what the checkpoint covers.
func (f *files) intact() error {
	if info, err := f.dir.Stat(f.at.Name + partSuffix); err != nil || info.Size() < f.at.Size {
		return fmt.Errorf("%s%s was cut or taken away: put it back, or write it again with \"tandem sink seek\"", f.at.Name, partSuffix)
	}
	return nil
}

func (f *files) save() error {
	text, err := json.Marshal(f.at)
	if err != nil {
		return err
	}
	if err := f.writeAt(checkpointName+partSuffix, 0, text); err != nil {
		return err
	}
	return f.rename(checkpointName+partSuffix, checkpointName)
}

// writeAt durably replaces what a file has from an offset on.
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
