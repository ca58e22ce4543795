package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"tandem/node/host/durable"
)

// Storage holds the objects of a continuous backup. It is a bucket.Bucket, which documents the methods, or a [Directory].
type Storage interface {
	Put(ctx context.Context, name string, content io.ReaderAt, size int64) error
	Open(ctx context.Context, name string) (io.ReadCloser, error)
	Delete(ctx context.Context, name string) error
	List(ctx context.Context, prefix, after string) ([]string, error)
}

// Directory is the path of a directory that serves as [Storage]. The directory is never created, so a backup fails if
// its file system is not mounted.
type Directory string

const (
	// unfinished begins the name of a file that is being written to the spool, or by release 0.1.0 to a Directory.
	unfinished = ".unfinished-"
	// abandonedAfter is the time without a write after which such a file is deleted.
	abandonedAfter = time.Hour
)

// pending matches the temporary name of an object during [Directory.Put].
var pending = regexp.MustCompile(`^\.[^.]+-(` + kindBase + `|` + kindLog + `|` + kindSegment + `|` + kindUnused + `)-.*\d$`)

func (d Directory) path(name string) string { return filepath.Join(string(d), name) }

// Put implements [Storage]. The file appears only when it is complete and durable.
func (d Directory) Put(_ context.Context, name string, content io.ReaderAt, size int64) error {
	return durable.Write(d.path(name), 0o600, func(f *os.File) error {
		_, err := io.Copy(f, io.NewSectionReader(content, 0, size))
		return err
	})
}

// Open implements [Storage].
func (d Directory) Open(_ context.Context, name string) (io.ReadCloser, error) {
	f, err := os.Open(d.path(name))
	if err == nil {
		return f, nil
	}
	if _, gone := os.Stat(string(d)); errors.Is(gone, fs.ErrNotExist) {
		return nil, d.absent()
	}
	return nil, err
}

// absent is the error of a directory that does not exist. It does not wrap [fs.ErrNotExist], because the objects may be intact.
func (d Directory) absent() error {
	return fmt.Errorf("the directory %s does not exist: mount or create it", d)
}

// Delete implements [Storage].
func (d Directory) Delete(_ context.Context, name string) error {
	if err := os.Remove(d.path(name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// List implements [Storage]. It also deletes the unfinished files that a crash has left behind.
func (d Directory) List(_ context.Context, prefix, after string) (names []string, err error) {
	files, err := os.ReadDir(string(d))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, d.absent()
	}
	for _, f := range files {
		if name := f.Name(); strings.HasPrefix(name, unfinished) || pending.MatchString(name) {
			if info, err := f.Info(); err == nil && time.Since(info.ModTime()) > abandonedAfter {
				_ = os.Remove(d.path(name)) // a restore may have read-only access
			}
		} else if strings.HasPrefix(name, prefix) && name > after {
			names = append(names, name)
		}
	}
	return names, err
}

// maxObjects limits a listing. The longest retention needs about 520,000 objects.
const maxObjects = 2_000_000

// listAll returns all names that have a prefix and follow the name after, in sorted order.
func listAll(ctx context.Context, s Storage, prefix, after string) (names []string, err error) {
	for {
		page, err := s.List(ctx, prefix, after)
		if err != nil || len(page) == 0 {
			return names, err
		}
		if names = append(names, page...); len(names) > maxObjects || page[len(page)-1] <= after {
			return nil, fmt.Errorf("the storage lists more than %d objects, or lists them out of order", maxObjects)
		}
		after = page[len(page)-1]
	}
}
