// Package store keeps the data that a node must not lose. Raft's log and stable values are in a directory of
// append-only files ([Log]). The outbox has a separate file ([Queue]), so that a settlement can be stored while writes
// to the log are backed up.
//
// All data carries a crc32c. A flipped bit is detected when the files are opened or a value is read, and is reported as
// [ErrCorrupt]; it never reaches Raft. Writes are synced before they return.
package store

import (
	"errors"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"tandem/cluster"
)

var (
	// ErrCorrupt means that stored data has been damaged.
	ErrCorrupt = cluster.ErrCorrupt
	// ErrInUse means that another process has the files open.
	ErrInUse = errors.New("in use by another process")
)

const (
	// openTimeout is how long to wait for another process's lock.
	openTimeout = time.Second
	// fileMode and dirMode keep other users out, because the log contains CDR data.
	fileMode, dirMode = 0o600, 0o700
)

// DirRaft holds the log and the snapshots in a node's data directory.
const DirRaft = "raft"

// Open opens Raft's log and snapshots in a node's data directory.
func Open(data string) (*Log, raft.SnapshotStore, error) {
	dir := filepath.Join(data, DirRaft)
	log, err := OpenLog(dir)
	if err != nil {
		return nil, nil, err
	}
	snapshots, err := Snapshots(dir)
	if err != nil {
		return nil, nil, errors.Join(err, log.Close())
	}
	return log, snapshots, nil
}

// Copy copies Raft's log and snapshots from one data directory to another. If a node is using the files, the copy may be
// incomplete or damaged.
func Copy(from, to string) error {
	return os.CopyFS(filepath.Join(to, DirRaft), os.DirFS(filepath.Join(from, DirRaft)))
}

// Used returns the path of any existing Raft data in a data directory, or "" if there is none. The log of a build
// before 0.1.0, raft.db, counts too. It cannot be opened, and a node must not start with an empty state beside it.
func Used(data string) (string, error) {
	for _, name := range []string{DirRaft, "raft.db"} {
		path := filepath.Join(data, name)
		if _, err := os.Lstat(path); err == nil {
			return path, nil
		} else if !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
	}
	return "", nil
}

// sum returns the checksum of a key and its value.
func sum(key, value []byte) uint32 {
	table := crc32.MakeTable(crc32.Castagnoli) // built once by the library
	return crc32.Update(crc32.Checksum(key, table), table, value)
}
