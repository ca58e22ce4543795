package table

import (
	"errors"
	"fmt"
	"hash/maphash"

	"tandem/cluster/wire"
)

// FrameVersion is the format version of the records in a snapshot.
const FrameVersion = 1

// ErrSnapshot is returned when a stream is not a complete, valid snapshot.
var ErrSnapshot = errors.New("not a complete snapshot")

// frozenTable is the read-only form of a table that a [View] holds.
type frozenTable interface {
	write(*wire.Writer) error
	sums(*Hasher) (full, kept Sum128)
}

// tableView is a table at the time of a snapshot. Its layers are immutable.
type tableView[K comparable, V any] struct {
	Shape[K, V]
	seed   maphash.Seed
	layers []layer[K, V]
	count  int
	sum    Sum128
	dirty  []K
}

func (t *tableView[K, V]) write(w *wire.Writer) error {
	c := wire.ClippingEncoder(nil)
	view := layered[K, V]{seed: t.seed, layers: t.layers}
	for _, k := range keysOf(t.layers, t.count, t.Order) {
		c.Reset(c.Buffer()[:0])
		if t.encode(c, k, view.Get(k)); c.Err() != nil {
			return fmt.Errorf("encode record %v of kind %d: %w", k, t.Kind, c.Err())
		}
		if err := w.WriteFrame(FrameVersion, uint8(t.Kind), c.Buffer()); err != nil {
			return err
		}
	}
	return nil
}

// encode appends the canonical encoding of a record. Replicas hash a record at different times, so an invalid record
// must not panic here. Its hash covers the fields before the error, and writing a snapshot reports the error.
func (s *Shape[K, V]) encode(c *wire.Codec, k K, v *V) {
	s.Key(&k, c)
	s.Value(v, c)
}

// load adds a record from a snapshot. Keys must be strictly ascending, which rules out duplicates.
func (t *layered[K, V]) load(payload []byte) error {
	var k K
	var v V
	c := wire.Decoder(payload)
	t.Key(&k, c)
	t.Value(&v, c)
	if err := c.Finish(); err != nil {
		return err
	}
	if n := len(t.dirty); n > 0 && t.Order(t.dirty[n-1], k) >= 0 {
		return fmt.Errorf("the snapshot's records are not sorted at key %v: %w", k, ErrSnapshot)
	}
	t.Put(k, v)
	return nil
}

func (t *layered[K, V]) number() Kind { return t.Kind }
