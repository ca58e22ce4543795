package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// takeoverStep is the number of Raft log entries per write when a log is converted from the old storage format.
const takeoverStep = 1000

// The names under which earlier versions kept their bbolt log and their snapshots in a data directory.
const oldLog, oldSnapshots = "raft.db", "snapshots"

// takeOver migrates the log and snapshots of an earlier Tandem version to dir. It is safe to interrupt. If both dir and
// a log in the old format exist, the old-format log replaces the contents of dir. In that case the old-format log is
// the more recent one, because it was written after a downgrade to the earlier version.
func takeOver(data, dir string) error {
	old, snapshots := filepath.Join(data, oldLog), filepath.Join(data, oldSnapshots)
	if _, err := os.Stat(old); errors.Is(err, fs.ErrNotExist) {
		if _, err := os.Stat(dir); err != nil {
			return nil // a new node has nothing to migrate
		}
		// Remove any old-format snapshots that an interrupted migration has left behind. Their log is gone, so after a
		// downgrade the node would start from them without noticing that log entries are missing.
		return os.RemoveAll(snapshots)
	} else if err != nil {
		return err
	}
	fresh := dir + ".new"
	if err := os.RemoveAll(fresh); err != nil {
		return err
	}
	if err := takeOverLog(old, fresh); err != nil {
		return fmt.Errorf("take over %s: %w", old, err)
	}
	if err := linkAll(snapshots, filepath.Join(fresh, "snapshots")); err != nil {
		return fmt.Errorf("take over %s: %w", snapshots, err)
	}
	if err := errors.Join(os.RemoveAll(dir), os.Rename(fresh, dir), syncDir(data)); err != nil {
		return err
	}
	return errors.Join(os.Remove(old), os.RemoveAll(snapshots), syncDir(data))
}

// takeOverLog migrates a Raft log from the old bbolt format. It copies Raft's key-value pairs and the log entries. If
// the log has gaps, it copies only the entries after the last gap, because a snapshot covers the earlier entries.
func takeOverLog(from, to string) (err error) {
	db, err := open(from, []byte("log"), []byte("stable"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	s, err := OpenLog(to)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	return db.View(func(tx *bbolt.Tx) error {
		err := tx.Bucket([]byte("stable")).ForEach(func(k, v []byte) error {
			b, err := unseal(k, v)
			if err != nil {
				return fmt.Errorf("value %q: %w", k, err)
			}
			return s.Set(k, b)
		})
		if err != nil {
			return err
		}
		var batch []*raft.Log
		flush := func() error {
			err := s.StoreLogs(batch)
			batch = batch[:0]
			return err
		}
		err = tx.Bucket([]byte("log")).ForEach(func(k, v []byte) error {
			i := binary.BigEndian.Uint64(k)
			b, err := unseal(k, v)
			l := &raft.Log{}
			if err == nil {
				err = decodeEntry(i, b, l)
			}
			if err != nil {
				return fmt.Errorf("log entry %d: %w", i, err)
			}
			if n := len(batch); n == takeoverStep || n > 0 && batch[n-1].Index+1 != i {
				if err := flush(); err != nil {
					return err
				}
			}
			if last := s.last(); len(batch) == 0 && last > 0 && last+1 != i {
				if err := s.DeleteRange(0, last); err != nil {
					return err
				}
			}
			batch = append(batch, l)
			return nil
		})
		return errors.Join(err, flush())
	})
}

// linkAll copies a directory tree, using hard links for the files.
func linkAll(from, to string) error {
	var made []string
	err := filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) && path == from {
			return nil
		}
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(from, path)
		if err != nil {
			return err
		}
		if d.IsDir() {
			made = append(made, filepath.Join(to, rel))
			return os.MkdirAll(filepath.Join(to, rel), dirMode)
		}
		return os.Link(path, filepath.Join(to, rel))
	})
	for _, dir := range made {
		err = errors.Join(err, syncDir(dir))
	}
	return err
}
