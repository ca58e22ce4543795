package recording

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"tandem/node/data/bucket"
	"tandem/node/data/filecopy"
	"tandem/node/host/durable"
)

// Storage holds parts under their names. It is a bucket.Bucket, which documents the methods, or a [Folder].
type Storage interface {
	Put(ctx context.Context, name string, content io.ReaderAt, size int64) error
	Get(ctx context.Context, name string, offset, size int64) ([]byte, error)
	Delete(ctx context.Context, name string) error
	List(ctx context.Context, prefix, after string) ([]string, error)
}

const (
	// pageSize is the number of names in one page of a listing, and in one request to another node.
	pageSize = 1000
	// dirPartial is the directory in a Folder for the files that are being written.
	dirPartial = "partial"
)

// Folder is the path of a directory that serves as [Storage]. It is created when the first part is stored.
type Folder string

func (d Folder) path(name string) string { return filepath.Join(string(d), filepath.FromSlash(name)) }

// Put implements [Storage]. The file appears only when it is complete and durable.
func (d Folder) Put(_ context.Context, name string, content io.ReaderAt, size int64) error {
	return d.receive(io.NewSectionReader(content, 0, size), size, nil, func(f *os.File) error { return d.keep(f, name) })
}

// receive writes content to a temporary file, checks its hash unless sum is nil, and calls use with the file.
func (d Folder) receive(content io.Reader, size int64, sum *[32]byte, use func(*os.File) error) error {
	return filecopy.WithPartial(d.path(dirPartial), func(f *os.File) error {
		if _, _, err := filecopy.Write(f, filecopy.From(content, size), sum); err != nil {
			return err
		}
		return use(f)
	})
}

// keep gives a temporary file its name, durably.
func (d Folder) keep(f *os.File, name string) error {
	if err := os.MkdirAll(d.path(path.Dir(name)), 0o700); err != nil {
		return err
	}
	err := os.Rename(f.Name(), d.path(name))
	for name != "." && err == nil {
		name = path.Dir(name)
		err = durable.SyncDir(d.path(name))
	}
	return err
}

// Get implements [Storage].
func (d Folder) Get(_ context.Context, name string, offset, size int64) ([]byte, error) {
	f, err := os.Open(d.path(name))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.NewSectionReader(f, offset, size))
}

// Delete implements [Storage].
func (d Folder) Delete(_ context.Context, name string) error { return os.RemoveAll(d.path(name)) }

// List implements [Storage]. It lists only parts.
func (d Folder) List(_ context.Context, prefix, after string) (names []string, _ error) {
	err := fs.WalkDir(os.DirFS(string(d)), path.Dir(prefix), func(name string, e fs.DirEntry, err error) error {
		switch {
		case errors.Is(err, fs.ErrNotExist): // nothing has been stored yet, or the day has just expired
		case err != nil:
			return err
		case e.IsDir() && name != "." && (name[0] > '9' || name+"/~" < after):
			return fs.SkipDir
		case name > after && strings.HasPrefix(name, prefix) && partName.MatchString(name):
			if names = append(names, name); len(names) == pageSize {
				return fs.SkipAll
			}
		}
		return nil
	})
	return names, err
}

// expire deletes the days before the given one, and the temporary files that have not been written for an hour.
func (d Folder) expire(firstDay string) (failed error) {
	days, _ := os.ReadDir(string(d)) // the directory does not exist before the first recording
	for _, day := range days {
		if _, err := time.Parse(time.DateOnly, day.Name()); err == nil && day.Name() < firstDay {
			failed = cmp.Or(failed, os.RemoveAll(d.path(day.Name())))
		}
	}
	partial, _ := os.ReadDir(d.path(dirPartial))
	for _, f := range partial {
		if info, err := f.Info(); err == nil && time.Since(info.ModTime()) > time.Hour {
			failed = cmp.Or(failed, os.RemoveAll(d.path(dirPartial+"/"+f.Name())))
		}
	}
	return failed
}

// size returns the size of a part in bytes, or 0 if the folder does not have it.
func (d Folder) size(name string) int64 {
	info, err := os.Stat(d.path(name))
	if err != nil {
		return 0
	}
	return info.Size()
}

// Mounted is a [Folder] on a file system that may not be mounted. It fails unless the folder's parent exists.
type Mounted struct{ Folder }

func (m Mounted) check() error {
	if _, err := os.Stat(filepath.Dir(string(m.Folder))); err != nil {
		return fmt.Errorf("mount or create the directory: %v", err)
	}
	return nil
}

// Put implements [Storage].
func (m Mounted) Put(ctx context.Context, name string, content io.ReaderAt, size int64) error {
	if err := m.check(); err != nil {
		return err
	}
	return m.Folder.Put(ctx, name, content, size)
}

// List implements [Storage].
func (m Mounted) List(ctx context.Context, prefix, after string) ([]string, error) {
	if err := m.check(); err != nil {
		return nil, err
	}
	return m.Folder.List(ctx, prefix, after)
}

// prune deletes the old versions of deleted parts if the storage is a bucket; see [bucket.Bucket.Prune].
func prune(ctx context.Context, s Storage, prefix, end string, unneeded func(name string) bool) error {
	if b, ok := s.(bucket.Bucket); ok {
		return b.Prune(ctx, prefix, end, unneeded)
	}
	return nil
}

// errEnough ends [eachPage] without an error.
var errEnough = errors.New("no more names are needed")

// eachPage visits the names of the parts that have a prefix and follow the name after, in sorted order.
func eachPage(ctx context.Context, s Storage, prefix, after string, visit func(names []string) error) error {
	for ctx.Err() == nil {
		page, err := s.List(ctx, prefix, after)
		if err != nil || len(page) == 0 {
			return err
		}
		if after >= page[len(page)-1] {
			return errors.New("the storage does not list its objects in alphabetical order")
		}
		after = page[len(page)-1]
		var names []string
		for _, name := range page {
			if partName.MatchString(name) {
				names = append(names, name)
			}
		}
		if len(names) == 0 {
			continue
		}
		if err := visit(names); errors.Is(err, errEnough) {
			return nil
		} else if err != nil {
			return err
		}
	}
	return ctx.Err()
}
