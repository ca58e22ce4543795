package backup

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"

	"tandem/fsm/core"
	"tandem/node/host/datadir"
)

// Repository is the continuous backup of one cluster. It consists of bases, which are backup files without sealed
// history, of pieces of the committed log, and of segments. The names of these objects say what they hold, so two nodes
// can write at once without an index file.
type Repository struct {
	Storage   Storage
	ClusterID string
	// Keys returns the backup keys, newest first.
	Keys func() [][]byte
	// HistoryKey encrypts the segments. It is never rotated, because each segment is uploaded only once.
	HistoryKey []byte

	downloaded *int64 // counts the bytes that are read, unless it is nil
}

// NewRepository returns a repository without its Storage. It derives its keys from the cluster's secret and keys.
func NewRepository(clusterID string, secret []byte, keys func() [][]byte) Repository {
	return Repository{
		ClusterID: clusterID, HistoryKey: datadir.Derive(secret, "history in backups"),
		Keys: func() [][]byte { return datadir.BackupKeys(keys()) },
	}
}

// Timeline identifies one log. A cluster that was restored or rolled back reuses log indexes, so it writes a new timeline.
type Timeline struct {
	Began      core.Time
	Generation uint32 // of the cluster, or of its CDR numbers if that is higher
}

// String returns the timeline as it appears in the names of objects.
func (t Timeline) String() string { return fmt.Sprintf("%016d-%d", int64(t.Began), t.Generation) }

// The kinds of objects.
const (
	kindBase = "base"
	kindLog  = "log"
)

// Object is a base or a piece of the log.
type Object struct {
	Timeline
	After, Last uint64    // a piece holds the entries after the index After, up to Last; a base is the state at Last
	At          core.Time // everything that was acknowledged before this time has an index of at most Last
	missing     uint64    // the number of rows that a base lacks
	kind        string
	key         string // identifies the encryption key

	// These fields are set for the pieces of feature level 2. Bases keep the names of version 0.1.0, so that it finds and
	// rejects them, instead of taking the last moment of level 1 for the newest.
	Branch    core.BranchID
	prev, sum uint64 // the hashes of the previous piece and of this one; prev is zero where a chain begins
}

func (r Repository) prefix(kind string) string { return r.ClusterID + "-" + kind + "-" }

func (r Repository) name(o Object) string {
	name := fmt.Sprintf("%s%s-%016d-%d-%d-%d-%s", r.prefix(o.kind), o.Timeline, o.Last, o.After, int64(o.At), o.missing, o.key)
	if o.Branch != 0 {
		name += fmt.Sprintf("-%s-%016x-%016x", o.Branch, o.prev, o.sum)
	}
	return name
}

// list returns objects of one kind, sorted by timeline and last index. Unless from is zero, it returns only the objects
// that end at or after from in the same timeline. It ignores names that it has not written.
func (r Repository) list(ctx context.Context, kind string, from Object) (objects []Object, err error) {
	prefix, after := r.prefix(kind), ""
	if from != (Object{}) {
		prefix += from.Timeline.String() + "-"
		after = fmt.Sprintf("%s%016d", prefix, from.Last)
	}
	names, err := listAll(ctx, r.Storage, prefix, after)
	for _, name := range names {
		o := Object{kind: kind}
		_, _ = fmt.Sscanf(strings.TrimPrefix(name, r.prefix(kind)), "%d-%d-%d-%d-%d-%d-%16s-%x-%x-%x", // the last three are optional
			&o.Began, &o.Generation, &o.Last, &o.After, &o.At, &o.missing, &o.key, &o.Branch, &o.prev, &o.sum)
		if r.name(o) == name {
			objects = append(objects, o)
		}
	}
	return objects, storageError(err)
}

// OpenBase downloads a base. Read it with [Read].
func (r Repository) OpenBase(ctx context.Context, base Object) (io.ReadCloser, error) {
	return r.open(ctx, r.name(base))
}

func (r Repository) open(ctx context.Context, name string) (io.ReadCloser, error) {
	in, err := r.Storage.Open(ctx, name)
	if err != nil {
		return nil, storageError(err)
	}
	return &download{ReadCloser: in, total: r.downloaded}, nil
}

// maxObject is the maximum size in bytes of an object that is encrypted in memory.
const maxObject = 1 << 30

// put stores an encrypted object. Its key depends on its name, so that one object cannot be passed off as another.
func (r Repository) put(ctx context.Context, name string, key, content []byte) error {
	salt := newSalt()
	cipher, err := newSecrecy(key, salt+name)
	if err != nil {
		return err
	}
	sealed := cipher.aead.Seal([]byte(salt), cipher.nonce(), content, nil)
	return r.Storage.Put(ctx, name, bytes.NewReader(sealed), int64(len(sealed)))
}

// store is like put, but also reads the object back.
func (r Repository) store(ctx context.Context, name string, key, content []byte) error {
	if err := r.put(ctx, name, key, content); err != nil {
		return err
	}
	if _, err := r.get(ctx, name, key); err != nil {
		return fmt.Errorf("read back an upload: %w", err)
	}
	return nil
}

// get downloads and decrypts an object that put has stored.
func (r Repository) get(ctx context.Context, name string, key []byte) ([]byte, error) {
	in, err := r.open(ctx, name)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	sealed, err := io.ReadAll(io.LimitReader(in, maxObject))
	if err != nil {
		return nil, err
	}
	n := min(len(sealed), 2*saltSize)
	cipher, err := newSecrecy(key, string(sealed[:n])+name)
	if err != nil {
		return nil, err
	}
	content, err := cipher.aead.Open(sealed[n:n], cipher.nonce(), sealed[n:], nil)
	if err != nil {
		return nil, ErrDamaged
	}
	return content, nil
}

// prune deletes the bases and the pieces of the log that end before a time, in all timelines.
func (r Repository) prune(ctx context.Context, before core.Time) error {
	oldest := map[Timeline]uint64{} // index of the oldest base that is kept
	for _, kind := range []string{kindBase, kindLog} {
		objects, err := r.list(ctx, kind, Object{})
		if err != nil {
			return err
		}
		for _, o := range objects {
			switch index, found := oldest[o.Timeline]; {
			case o.At < before && (!found || o.Last <= index):
				if err := r.Storage.Delete(ctx, r.name(o)); err != nil {
					return err
				}
			case kind == kindBase && !found:
				oldest[o.Timeline] = o.Last
			}
		}
	}
	return nil
}
