package fsm

import (
	"errors"
	"fmt"
	"hash/maphash"
	"io"

	"tandem/chaos/plant"
	"tandem/cluster/wire"
)

// snapshotVersion is the format version of the records in a snapshot.
const snapshotVersion = 1

// ErrSnapshot is returned when a stream is not a complete, valid snapshot.
var ErrSnapshot = errors.New("not a complete snapshot")

// View is an immutable view of the state at one log index. It may be read concurrently with Apply. The caller must call
// [View.Release] when done.
type View struct {
	index    uint64
	head     header
	tables   []frozenTable
	released chan struct{} // buffered; receives one value from the first Release
}

// frozenTable is a table of a view.
type frozenTable interface {
	write(*wire.Writer) error
	sums(*hasher) (full, kept sum128)
}

// tableView is a table at the time of a snapshot. Its layers are immutable.
type tableView[K comparable, V any] struct {
	shape[K, V]
	seed   maphash.Seed
	layers []layer[K, V]
	count  int
	sum    sum128
	dirty  []K
}

// Snapshot returns a view of the state. It takes microseconds, regardless of the size of the state. Until the view is
// released, records that Apply changes are stored twice.
func (s *State) Snapshot() *View {
	s.tidy()
	v := &View{index: s.index, head: s.head, released: make(chan struct{}, 1)}
	for _, t := range s.tables {
		v.tables = append(v.tables, t.freeze())
	}
	s.views = append(s.views, v)
	return v
}

// Index returns the index of the last log entry included in the view.
func (v *View) Index() uint64 { return v.index }

// At returns the log time of the view.
func (v *View) At() Time { return v.head.At }

// Release releases the view, which must not be read afterwards. It may be called from any goroutine and more than once.
func (v *View) Release() {
	select {
	case v.released <- struct{}{}:
	default:
	}
}

// isReleased reports whether the view has been released. It is called only by the goroutine that owns the state.
func (v *View) isReleased() bool {
	select {
	case <-v.released: // all reads of the view happen before this receive
		return true
	default:
		return false
	}
}

// WriteTo writes the view as a sequence of checksummed frames: the header, the records of each table in key order, and
// an end marker. Equal states produce identical bytes. It implements [io.WriterTo].
func (v *View) WriteTo(w io.Writer) (int64, error) {
	counted := &countingWriter{w: w}
	frames := wire.NewWriter(counted)
	c := wire.Encoder(nil)
	c.Uint(&v.index)
	head := v.head
	head.fields(c)
	if err := frames.WriteFrame(snapshotVersion, uint8(recordHeader), c.Buffer()); err != nil {
		return counted.n, fmt.Errorf("write snapshot: %w", err)
	}
	for _, t := range v.tables {
		if err := t.write(frames); err != nil {
			return counted.n, fmt.Errorf("write snapshot: %w", err)
		}
	}
	err := frames.WriteFrame(snapshotVersion, uint8(recordEnd), nil)
	if err == nil {
		err = frames.Flush()
	}
	if err != nil {
		return counted.n, fmt.Errorf("write snapshot: %w", err)
	}
	return counted.n, nil
}

type countingWriter struct {
	w io.Writer
	n int64
}

func (c *countingWriter) Write(p []byte) (int, error) {
	n, err := c.w.Write(p)
	c.n += int64(n)
	return n, err
}

func (t *tableView[K, V]) write(w *wire.Writer) error {
	c := wire.Encoder(nil)
	view := layered[K, V]{seed: t.seed, layers: t.layers}
	for _, k := range keysOf(t.layers, t.count, t.order) {
		c.Reset(c.Buffer()[:0])
		t.encode(c, k, view.get(k))
		if err := w.WriteFrame(snapshotVersion, uint8(t.kind), c.Buffer()); err != nil {
			return err
		}
	}
	return nil
}

// encode appends the canonical encoding of a record. Record sizes are checked when records enter the state, so an
// oversized record is a bug and encode panics.
func (s *shape[K, V]) encode(c *wire.Codec, k K, v *V) {
	s.key(&k, c)
	s.value(v, c)
	if err := c.Err(); err != nil {
		panic(fmt.Sprintf("fsm: encode record %v of kind %d: %v", k, s.kind, err))
	}
}

// Restore reads a snapshot and returns a state that behaves exactly like the state that wrote it. The error wraps
// [ErrSnapshot] if the snapshot is incomplete.
func Restore(r io.Reader) (*State, error) { return Features{}.Restore(r) }

// Restore is like the function [Restore], for a program with these features. A snapshot of a higher feature level
// is rejected with an error that wraps [ErrSnapshot].
func (f Features) Restore(r io.Reader) (*State, error) {
	s := blank(Config{Features: f})
	frames := wire.NewReader(r, snapshotVersion)
	if err := s.restoreHeader(frames); err != nil {
		return nil, fmt.Errorf("restore: %w", err)
	}
	byKind := map[uint8]shelf{}
	for _, t := range s.tables {
		byKind[uint8(t.number())] = t
	}
	for {
		f, err := frames.Next()
		if errors.Is(err, io.EOF) {
			err = ErrSnapshot
		}
		if err != nil {
			return nil, fmt.Errorf("restore: %w", err)
		}
		if f.Kind == uint8(recordEnd) {
			break
		}
		t := byKind[f.Kind]
		if t == nil {
			return nil, fmt.Errorf("restore: record of kind %d: %w", f.Kind, ErrSnapshot)
		}
		if err := t.load(f.Payload); err != nil {
			return nil, fmt.Errorf("restore: record of kind %d: %w", f.Kind, err)
		}
	}
	if _, err := frames.Next(); !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("restore: bytes behind the end: %w", ErrSnapshot)
	}
	if err := s.verify(); err != nil {
		return nil, fmt.Errorf("restore: %w", err)
	}
	s.reindex()
	if err := s.checkRestored(); err != nil {
		return nil, fmt.Errorf("restore: %w", err)
	}
	s.rehash(1)
	if plant.On(plant.TwiceCDR) && s.head.CDRs > 0 {
		s.head.CDRs--
	}
	return s, nil
}

// restoreHeader reads the first frame. It rejects a snapshot with a higher feature level, because this binary would
// apply the subsequent log entries incorrectly (RULES.md, rule 10).
func (s *State) restoreHeader(frames *wire.Reader) error {
	f, err := frames.Next()
	if err != nil {
		return errors.Join(ErrSnapshot, err)
	}
	if f.Kind != uint8(recordHeader) {
		return fmt.Errorf("kind %d comes first: %w", f.Kind, ErrSnapshot)
	}
	c := wire.Decoder(f.Payload)
	c.Uint(&s.index)
	s.head.fields(c)
	if err := c.Finish(); err != nil {
		return err
	}
	if s.head.Level > s.supported {
		return fmt.Errorf("feature level %d, this program knows %d: %w", s.head.Level, s.supported, ErrSnapshot)
	}
	s.hasher.key = s.head.HashKey
	s.now = s.head.At
	return nil
}

// load adds a record from a snapshot. Keys must be strictly ascending, which rules out duplicates.
func (t *layered[K, V]) load(payload []byte) error {
	var k K
	var v V
	c := wire.Decoder(payload)
	t.key(&k, c)
	t.value(&v, c)
	if err := c.Finish(); err != nil {
		return err
	}
	if n := len(t.dirty); n > 0 && t.order(t.dirty[n-1], k) >= 0 {
		return fmt.Errorf("key %v out of order: %w", k, ErrSnapshot)
	}
	t.put(k, v)
	return nil
}

func (t *layered[K, V]) number() recordKind { return t.kind }
