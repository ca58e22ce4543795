// Package store keeps what a node must not lose: raft's log and stable values in
// a directory of append-only files ([Log]), the outbox in a file of its own
// ([Queue]), so that a settlement can be put away while the log's disk queue is busy.
//
// Everything carries a crc32c. A flipped bit is found when the files are opened or
// a value is read, and reported as [ErrCorrupt]: it is never given to raft. Writes
// are on the disk when they return.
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
	// ErrCorrupt means that a value is not what was written.
	ErrCorrupt = cluster.ErrCorrupt
	// ErrInUse means that another process has the files open.
	ErrInUse = errors.New("in use by another process")
)

const (
	// openTimeout is how long to wait for another process's lock.
	openTimeout = time.Second
	// fileMode and dirMode keep other users out: call records are in the log.
	fileMode, dirMode = 0o600, 0o700
)

// dirRaft holds the log and the snapshots in a node's data directory.
const dirRaft = "raft"

// Open opens what raft keeps in a node's data directory: its log, and its snapshots.
func Open(data string) (*Log, raft.SnapshotStore, error) {
	dir := filepath.Join(data, dirRaft)
	if err := takeOver(data, dir); err != nil {
		return nil, nil, err
	}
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

// Used returns the path of what Open would find in a data directory, or nothing.
func Used(data string) (string, error) {
	for _, name := range []string{dirRaft, oldLog} {
		path := filepath.Join(data, name)
		if _, err := os.Lstat(path); err == nil {
			return path, nil
		} else if !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
	}
	return "", nil
}

// sum is the checksum of a value under its key.
func sum(key, value []byte) uint32 {
	table := crc32.MakeTable(crc32.Castagnoli) // built once by the library
	return crc32.Update(crc32.Checksum(key, table), table, value)
}
