package backup

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/gzip"

	"tandem/cluster"
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/node/data/original"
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
}

// NewRepository returns a repository without its Storage. It derives its keys from the cluster's secret and keys.
func NewRepository(clusterID string, secret []byte, keys func() [][]byte) Repository {
	return Repository{
		ClusterID: clusterID, HistoryKey: datadir.Derive(secret, "history in backups"),
		Keys: func() [][]byte { return datadir.BackupKeys(keys()) },
	}
}

// Timeline identifies one log. A restored cluster reuses log indexes, so it writes a new timeline.
type Timeline struct {
	Began      core.Time
	Generation uint32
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
}

func (r Repository) prefix(kind string) string { return r.ClusterID + "-" + kind + "-" }

func (r Repository) name(o Object) string {
	return fmt.Sprintf("%s%s-%016d-%d-%d-%d-%s", r.prefix(o.kind), o.Timeline, o.Last, o.After, int64(o.At), o.missing, o.key)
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
		_, err := fmt.Sscanf(strings.TrimPrefix(name, r.prefix(kind)), "%d-%d-%d-%d-%d-%d-%16s", &o.Began, &o.Generation, &o.Last, &o.After, &o.At, &o.missing, &o.key)
		if err == nil && r.name(o) == name {
			objects = append(objects, o)
		}
	}
	return objects, err
}

// Period is a span of time in which each moment can be restored.
type Period struct {
	Timeline
	From, To core.Time
	Bases    []Object // oldest first; never empty
	Log      []Object // without a gap from the first base on; pieces may overlap
	last     uint64
}

// Periods returns the restorable periods, sorted by their end. It only lists objects and does not read them.
func (r Repository) Periods(ctx context.Context) ([]Period, error) {
	bases, err := r.list(ctx, kindBase, Object{})
	if err != nil {
		return nil, err
	}
	log, err := r.list(ctx, kindLog, Object{})
	return periods(bases, log), err
}

func periods(bases, log []Object) (all []Period) {
	slices.SortStableFunc(log, func(a, b Object) int { return cmp.Compare(a.After, b.After) })
	for _, base := range bases {
		if n := len(all) - 1; n >= 0 && all[n].Timeline == base.Timeline && base.Last <= all[n].last {
			all[n].Bases, all[n].To = append(all[n].Bases, base), max(all[n].To, base.At)
			continue
		}
		p := Period{Timeline: base.Timeline, From: base.At, To: base.At, Bases: []Object{base}, last: base.Last}
		for _, o := range log {
			if o.Timeline == p.Timeline && o.After <= p.last && p.last <= o.Last {
				p.Log, p.last, p.To = append(p.Log, o), o.Last, max(p.To, o.At)
			}
		}
		all = append(all, p)
	}
	slices.SortStableFunc(all, func(a, b Period) int { return cmp.Compare(a.To, b.To) })
	return all
}

// OpenBase downloads a base. Read it with [Read].
func (r Repository) OpenBase(ctx context.Context, base Object) (io.ReadCloser, error) {
	return r.Storage.Open(ctx, r.name(base))
}

// Replay passes the log entries that follow a base of a period to apply, up to and including the time until.
// Before the entries of each piece, it passes the piece's digest to expect, which may be nil. It returns their errors as
// they are.
func (r Repository) Replay(ctx context.Context, p Period, base Object, until core.Time, expect func(*original.Digest) error, apply func(cluster.Entry) error) error {
	index, reached := base.Last, base.At
	for _, o := range p.Log {
		if o.Last <= index || reached >= until {
			continue
		}
		entries, digest, err := r.readPiece(ctx, o)
		if err != nil {
			return fmt.Errorf("the log can be restored only up to %s: %s: %w", reached.Std().Format(time.RFC3339Nano), r.name(o), err)
		}
		if expect != nil {
			if err := expect(&digest); err != nil {
				return err
			}
		}
		for _, e := range entries {
			if core.Time(e.At) > until {
				return nil
			}
			if e.Index <= index {
				continue
			}
			if err := apply(e); err != nil {
				return err
			}
		}
		index, reached = o.Last, o.At
	}
	return nil
}

// packPiece compresses the frames of a piece of the log. The digest goes into the extra field of the gzip header (RFC 1952
// section 2.3.1.1), which version 0.1.0 ignores.
func packPiece(frames []byte, digest *original.Digest) ([]byte, error) {
	var packed bytes.Buffer
	packer, _ := gzip.NewWriterLevel(&packed, gzip.BestSpeed) // the level is valid
	data := core.Encode(nil, digest)
	packer.Extra = append(binary.LittleEndian.AppendUint16([]byte(digestField), uint16(len(data))), data...)
	_, err := packer.Write(frames)
	err = errors.Join(err, packer.Close())
	return packed.Bytes(), err
}

// digestField identifies the digest in a gzip header. Two bytes with the digest's length follow it.
const digestField = "Td"

// readPiece returns the entries of a piece, and its digest. A piece that version 0.1.0 wrote has the zero digest.
func (r Repository) readPiece(ctx context.Context, o Object) (entries []cluster.Entry, digest original.Digest, err error) {
	key, err := keyNamed(r.Keys(), o.key)
	if err != nil {
		return nil, digest, err
	}
	packed, err := r.get(ctx, r.name(o), key)
	if err != nil {
		return nil, digest, err
	}
	plain, err := gzip.NewReader(bytes.NewReader(packed))
	if err == nil && len(plain.Extra) > len(digestField)+2 {
		err = core.Decode(plain.Extra[len(digestField)+2:], &digest)
	}
	if err != nil {
		return nil, digest, err
	}
	for frames := wire.NewReader(plain, version); ; {
		f, err := frames.Next()
		if errors.Is(err, io.EOF) {
			return entries, digest, nil
		}
		var e cluster.Entry
		if err := cmp.Or(err, core.Decode(bytes.Clone(f.Payload), &e)); err != nil {
			return nil, digest, err
		}
		entries = append(entries, e)
	}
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

// get downloads and decrypts an object that put has stored.
func (r Repository) get(ctx context.Context, name string, key []byte) ([]byte, error) {
	in, err := r.Storage.Open(ctx, name)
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
