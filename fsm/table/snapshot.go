package table

import (
	"errors"
	"fmt"
	"hash/maphash"
	"reflect"

	"tandem/cluster/wire"
)

// FrameVersion is the format version of the records in a snapshot.
const FrameVersion = 1

// ErrSnapshot is returned when a stream is not a complete, valid snapshot.
var ErrSnapshot = errors.New("not a complete snapshot")

// frozenTable is the read-only form of a table that a [View] holds.
type frozenTable interface {
	write(*wire.Writer, *Hasher) (full, kept Sum128, _ error)
	total(*Hasher) Sum128
	advanceSum(h *Hasher, n int) (Sum128, int)
}

// tableView is a table at the time of a snapshot. Its layers are immutable.
type tableView[K comparable, V any] struct {
	Shape[K, V]
	seed   maphash.Seed
	layers []layer[K, V]
	count  int
	sum    Sum128
	dirty  []K
	hashed map[K]bool // the keys that a GradualSum has hashed; dirty may list a key twice
}

// table returns a table with the view's records, which may only be read.
func (t *tableView[K, V]) table() *layered[K, V] {
	return &layered[K, V]{Shape: t.Shape, seed: t.seed, layers: t.layers, sum: t.sum, dirty: t.dirty}
}

func (t *tableView[K, V]) total(h *Hasher) Sum128 { return t.table().total(h) }

func (t *tableView[K, V]) write(w *wire.Writer, h *Hasher) (full, kept Sum128, _ error) {
	view := t.table()
	for _, k := range keysOf(t.layers, t.count, t.Order) {
		full = full.Add(hashRecord(h, &t.Shape, k, view.Get(k)))
		if err := h.Codec.Err(); err != nil {
			return full, kept, fmt.Errorf("encode record %v of kind %d: %w", k, t.Kind, err)
		}
		hashed := h.Codec.Buffer() // the kind, followed by the record
		if err := w.WriteFrame(FrameVersion, hashed[0], hashed[1:]); err != nil {
			return full, kept, err
		}
	}
	return full, view.total(h), nil
}

// encode appends the canonical encoding of a record. Replicas hash a record at different times, so an invalid record
// must not panic here. Its hash covers the fields before the error, and writing a snapshot reports the error.
func (s *Shape[K, V]) encode(c *wire.Codec, k K, v *V) {
	s.Key(&k, c)
	s.Value(v, c)
}

// load adds the record that c decodes, and hashes it while it is still in the CPU cache. The hash comes from encoding the
// record again, so it reveals a decoder that loses data. Keys must be strictly ascending, which rules out duplicates.
func (t *layered[K, V]) load(c *wire.Codec, h *Hasher, twin frozenTable) error {
	r := t.blank()
	*r = record[K, V]{}
	if err := t.decode(c, r); err != nil {
		return err
	}
	if t.count > 0 && t.Order(t.loaded, r.key) >= 0 {
		return fmt.Errorf("the snapshot's records are not sorted at key %v: %w", r.key, ErrSnapshot)
	}
	r.sum = hashRecord(h, &t.Shape, r.key, &r.value)
	t.sum, t.loaded = t.sum.Add(r.sum), r.key
	if same := equalRecord(twin, r); same != nil {
		t.free, r = append(t.free, r), same
	}
	t.insert(hashKey(t.seed, r.key), r, 0)
	t.count++
	if t.ranks != nil {
		t.ranks.push(r.key)
	}
	return nil
}

// add adds the record that c decodes, whose key must be new.
func (t *layered[K, V]) add(c *wire.Codec) error {
	var r record[K, V]
	if err := t.decode(c, &r); err != nil {
		return err
	}
	if t.Get(r.key) != nil {
		return fmt.Errorf("the snapshot has two records with the key %v: %w", r.key, ErrSnapshot)
	}
	t.Put(r.key, r.value)
	return nil
}

// decode reads the key and the value of a record from a snapshot.
func (s *Shape[K, V]) decode(c *wire.Codec, r *record[K, V]) error {
	s.Key(&r.key, c)
	s.Value(&r.value, c)
	if err := c.Finish(); err != nil || s.Loaded == nil {
		return err
	}
	if err := s.Loaded(r.key, &r.value); err != nil {
		return fmt.Errorf("%w: %w", err, ErrSnapshot)
	}
	return nil
}

// equalRecord returns the record of a view that equals r in every field, or nil. The view may be nil. Equal hashes are not
// enough, because they would hide a field that is missing from the encoding.
func equalRecord[K comparable, V any](in frozenTable, r *record[K, V]) *record[K, V] {
	t, ok := in.(*tableView[K, V])
	if !ok {
		return nil
	}
	view := layered[K, V]{layers: t.layers}
	same, _ := view.find(hashKey(t.seed, r.key), r.key)
	if same == nil || same.dirty || same.gone || same.sum != r.sum {
		return nil
	}
	if t.Equal != nil && t.Equal(&same.value, &r.value) || t.Equal == nil && reflect.DeepEqual(same, r) {
		return same
	}
	return nil
}

func (t *layered[K, V]) number() Kind { return t.Kind }
