// Package backup reads and writes the file that a cluster can be restored from. The file holds the cluster's state at
// one log index, and the history up to that index: the unsealed rows, and the files of the sealed segments.
//
// A file is a series of frames, each with a checksum, and ends with a seal. The seal holds a SHA-256 hash of the
// contents and an HMAC of the contents under the cluster's key, so that a truncated, damaged or forged file is never
// restored. Everything except the head and the seal is encrypted with that key (AES-256-GCM).
//
// A continuous backup is a [Repository] of such files and of pieces of the log, which a [Shipper] writes. The package
// never changes a node's data, and makes no decisions about lost data.
//
//	w := backup.NewWriter(out, key, head)
//	_, err = io.Copy(w.State(), state)
//	err = w.Rows(cdrs, transfers)
//	manifest, err := w.Close(index, at)
//
//	manifest, err := backup.Read(in, keys, backup.Sink{State: ..., Rows: ...})
package backup

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"slices"
	"time"

	"tandem/cluster/format"
	"tandem/cluster/wire"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/fsm/ledger"
)

// version is the version of the file format.
const version = 1

// The kinds of frames, in the order in which they appear in a file.
const (
	frameHead     = 1
	frameState    = 2
	frameCDR      = 3
	frameTransfer = 4
	frameChange   = 5
	frameSegment  = 6 // the description of a segment
	frameFile     = 7 // a part of its file
	frameSeal     = 8
	frameEntry    = 9  // only in pieces of the log
	frameLabel    = 10 // ends a piece of feature level 2
)

// chunk is the maximum number of bytes of the state or of a segment in one frame.
const chunk = 64 << 10

// Errors returned by Read.
var (
	// ErrDamaged means that the file was truncated or changed after it was written.
	ErrDamaged = errors.New("backup is damaged or incomplete")
	// ErrForeign means that the file was not written by this cluster.
	ErrForeign = errors.New("backup belongs to another cluster")
)

// Head identifies the cluster and the node that wrote a backup.
type Head struct {
	ClusterID  string    `json:"cluster_id"`
	Generation uint32    `json:"generation"`
	Node       string    `json:"node"` // the node that wrote the backup
	Version    string    `json:"version"`
	Format     string    `json:"format"` // the format of the feature level; see package format
	Taken      time.Time `json:"taken"`
	Key        string    `json:"key"` // identifier of the encryption key
	Salt       string    `json:"salt"`
}

// Manifest describes the contents of a backup. Changes that were acknowledged after Index are not included.
type Manifest struct {
	Head
	Index     uint64    `json:"index"`    // index of the last log entry that the backup includes
	At        time.Time `json:"log_time"` // log time of the entry at Index
	State     int64     `json:"state_bytes"`
	CDRs      uint64    `json:"cdrs"` // number of CDRs
	Transfers uint64    `json:"transfers"`
	Missing   uint64    `json:"rows_missing,omitempty"` // CDRs and transfers that the node was missing
	// Inconsistent names the consistency checks (invariants) that the state fails. Such a backup can still be restored.
	Inconsistent string `json:"inconsistent,omitempty"`
	SHA256       string `json:"sha256"`
	Seal         string `json:"seal"` // HMAC-SHA-256 of the contents, keyed with the cluster's secret
}

// Writer writes a backup. Use its methods in the order of the frames: State, then Rows, then Close.
type Writer struct {
	frames *wire.Writer
	sums   sums
	cipher *secrecy
	m      Manifest
	err    error
}

// sums holds the running SHA-256 hash and HMAC that are written at the end of a backup file to protect its integrity.
type sums struct{ plain, keyed hash.Hash }

func newSums(key []byte) sums { return sums{sha256.New(), hmac.New(sha256.New, key)} }

// add feeds a frame of the backup into the backup's SHA-256 hash and its HMAC.
func (s sums) add(kind uint8, payload []byte) {
	for _, h := range []hash.Hash{s.plain, s.keyed} {
		h.Write([]byte{kind}) // hashes never fail
		h.Write(payload)
	}
}

// NewWriter starts a backup that is encrypted with key, and writes its head to w. An empty head.Format stands for the
// newest feature level. Any error is returned by later writes and by Close.
func NewWriter(w io.Writer, key []byte, head Head) *Writer {
	head.Key, head.Salt, head.Format = nameOf(key), newSalt(), cmp.Or(head.Format, format.Name(fsm.Level))
	head.Taken = head.Taken.UTC()
	b := &Writer{frames: wire.NewWriter(w), sums: newSums(key), m: Manifest{Head: head}}
	payload, err := json.Marshal(head)
	if err == nil {
		b.cipher, err = newSecrecy(key, head.Salt)
	}
	b.err = err
	if err == nil {
		b.sums.add(frameHead, payload)
		b.err = b.frames.WriteFrame(version, frameHead, payload)
	}
	return b
}

func (b *Writer) frame(kind uint8, payload []byte) {
	if b.err != nil {
		return
	}
	payload = b.cipher.seal(kind, payload)
	b.sums.add(kind, payload)
	b.err = b.frames.WriteFrame(version, kind, payload)
}

// State returns the writer to which the encoded state must be written.
func (b *Writer) State() io.Writer { return stateWriter{b} }

type stateWriter struct{ b *Writer }

func (s stateWriter) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		n := min(len(rest), chunk)
		s.b.frame(frameState, rest[:n])
		rest = rest[n:]
	}
	if s.b.err != nil {
		return 0, s.b.err
	}
	s.b.m.State += int64(len(p))
	return len(p), nil
}

// Rows appends CDRs and transfers to the backup.
func (b *Writer) Rows(cdrs []calls.CDR, transfers []ledger.Transfer) error {
	for i := range cdrs {
		b.frame(frameCDR, fsm.AppendCDR(nil, &cdrs[i]))
	}
	for i := range transfers {
		b.frame(frameTransfer, fsm.AppendTransfer(nil, &transfers[i]))
	}
	b.m.CDRs += uint64(len(cdrs))
	b.m.Transfers += uint64(len(transfers))
	return b.err
}

// Change appends an entry of the audit trail to the backup.
func (b *Writer) Change(a *access.Audited) error {
	b.frame(frameChange, core.Encode(nil, a))
	return b.err
}

// Segment appends the file of a sealed segment to the backup.
func (b *Writer) Segment(g *history.Segment, content []byte) error {
	b.frame(frameSegment, core.Encode(nil, g))
	for part := range slices.Chunk(content, chunk) {
		b.frame(frameFile, part)
	}
	b.m.count(g)
	return b.err
}

// count adds the rows of a segment.
func (m *Manifest) count(g *history.Segment) {
	switch g.Stream {
	case history.CDRs:
		m.CDRs += g.Rows()
	case history.Transfers:
		m.Transfers += g.Rows()
	}
}

// Lacks records in the manifest that further rows are missing from the backup.
func (b *Writer) Lacks(rows uint64) { b.m.Missing += rows }

// Inconsistent adds a note to the backup's manifest that the state has failed a consistency check with the given error.
func (b *Writer) Inconsistent(err error) { b.m.Inconsistent = err.Error() }

// Close writes the final hash and HMAC, flushes the backup and returns its manifest. The arguments are the log index
// and the log time of the state that was written.
func (b *Writer) Close(index uint64, at time.Time) (Manifest, error) {
	b.m.Index, b.m.At = index, at
	b.m.SHA256, b.m.Seal = b.sums.texts()
	payload, err := json.Marshal(b.m)
	if b.err == nil {
		b.err = err
	}
	if b.err == nil {
		b.err = b.frames.WriteFrame(version, frameSeal, payload)
	}
	if b.err == nil {
		b.err = b.frames.Flush()
	}
	return b.m, b.err
}

func (s sums) texts() (plain, keyed string) {
	return hex.EncodeToString(s.plain.Sum(nil)), hex.EncodeToString(s.keyed.Sum(nil))
}

// rowsAtOnce is the maximum number of CDRs and transfers that Sink.Rows receives in one call.
const rowsAtOnce = 30_000

// Sink receives the contents of a backup. Each function may be nil.
type Sink struct {
	// State receives the snapshot of the replicated state from the backup. It is called once and must read the snapshot
	// to its end.
	State   func(io.Reader) error
	Rows    func([]calls.CDR, []ledger.Transfer) error
	Changes func([]access.Audited) error
	// Segment receives a file whose hash has been checked. It must not retain the content.
	Segment func(g *history.Segment, content []byte) error
}

// Read reads a whole backup, verifies it and passes its contents to sink. One of the keys must be the key of the
// cluster that wrote the backup; otherwise Read returns ErrForeign. If keys is empty, Read only checks for damage
// (ErrDamaged) and sink receives nothing. The data that sink has received must be discarded if Read returns an error.
func Read(r io.Reader, keys [][]byte, sink Sink) (Manifest, error) {
	in := &reader{frames: wire.NewReader(r, version), sums: newSums(nil), keys: keys, sink: sink}
	m, err := in.read()
	if d, ok := r.(*download); ok && d.failed != nil {
		err = d.failed // the rest of the file may be intact
	}
	if err != nil {
		return m, err
	}
	plain, keyed := in.sums.texts()
	switch {
	case plain != m.SHA256:
		return m, fmt.Errorf("%w: checksum mismatch", ErrDamaged)
	case m.Head != in.m.Head:
		return m, fmt.Errorf("%w: its head does not match its manifest", ErrDamaged)
	case len(keys) == 0:
		return m, nil
	case in.m.State != m.State || in.m.CDRs != m.CDRs || in.m.Transfers != m.Transfers:
		return m, fmt.Errorf("%w: its contents do not match its manifest", ErrDamaged)
	case !hmac.Equal([]byte(keyed), []byte(m.Seal)):
		return m, fmt.Errorf("%w: its seal was not made with this cluster's secret", ErrForeign)
	}
	return m, nil
}
