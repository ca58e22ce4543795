package table

import (
	"slices"

	"tandem/cluster/wire"
)

// Hasher computes the keyed hashes of records. It reuses one buffer, so it is not safe for concurrent use.
type Hasher struct {
	key   [16]byte
	Codec *wire.Codec // the encoder; may be used as scratch space between hashes
}

// NewHasher returns a Hasher that uses the given SipHash key.
func NewHasher(key [16]byte) Hasher { return Hasher{key: key, Codec: wire.ClippingEncoder(nil)} }

// Begin resets and returns the encoder. Its first byte is kind, which identifies the type of the hashed value.
func (h *Hasher) Begin(kind byte) *wire.Codec {
	h.Codec.Reset(append(h.Codec.Buffer()[:0], kind))
	return h.Codec
}

// Sum returns the hash of everything that was encoded since [Hasher.Begin].
func (h *Hasher) Sum() Sum128 { return SipHash(h.key, h.Codec.Buffer()) }

// hashRecord hashes the kind, key and canonical bytes of a record.
func hashRecord[K comparable, V any](h *Hasher, s *Shape[K, V], k K, v *V) Sum128 {
	s.encode(h.Begin(byte(s.Kind)), k, v)
	return h.Sum()
}

// total returns the table's hash sum, including the records written since the sum was last updated.
func (t *layered[K, V]) total(h *Hasher) Sum128 {
	sum := t.sum
	dirty := slices.Clone(t.dirty)
	slices.SortFunc(dirty, t.Order)
	for _, k := range slices.Compact(dirty) {
		if r, _ := t.find(hashKey(t.seed, k), k); r != nil && !r.gone {
			sum = sum.sub(r.sum).Add(hashRecord(h, &t.Shape, k, &r.value))
		}
	}
	return sum
}

// markDirty notes that the record with key k must be hashed again.
func (t *layered[K, V]) markDirty(k K) {
	if !t.listed {
		t.listed, t.set.changed = true, append(t.set.changed, t)
	}
	if len(t.dirty) == cap(t.dirty) {
		t.dirty = slices.Grow(t.dirty, len(t.dirty)) // append would grow a long list in many small steps
	}
	t.dirty = append(t.dirty, k)
}

// settle calls Rehash, and reports whether the table may leave the set's list of changed tables.
func (t *layered[K, V]) settle(h *Hasher, parts int) (done bool) {
	t.Rehash(h, parts)
	t.listed = len(t.dirty) > 0
	return !t.listed
}

// Rehash implements [Table].
func (t *layered[K, V]) Rehash(h *Hasher, parts int) {
	if len(t.dirty) < parts {
		return
	}
	part := t.dirty[:len(t.dirty)/parts]
	t.dirty = t.dirty[len(part):]
	for _, k := range part {
		hash := hashKey(t.seed, k)
		r, i := t.find(hash, k)
		if r == nil || r.gone || !r.dirty {
			continue
		}
		r = t.writable(hash, r, i)
		t.sum = t.sum.sub(r.sum)
		r.sum = hashRecord(h, &t.Shape, k, &r.value)
		t.sum = t.sum.Add(r.sum)
		r.dirty = false
	}
	if len(t.dirty) == 0 {
		t.dirty = nil
	}
}
