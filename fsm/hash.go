package fsm

import (
	"slices"

	"tandem/cluster/wire"
)

const (
	// checkpointEvery is the number of log entries between checkpoints, at which replicas compare their state hashes
	// (RULES.md, rule 11).
	checkpointEvery = 1024
	// hashAhead is the number of entries before a checkpoint over which the hashing work is spread. Otherwise all
	// replicas would pause at the checkpoint at the same time. A larger value would hash many calls that end before the
	// checkpoint.
	hashAhead = checkpointEvery / 4
	// keptCheckpoints is the number of checkpoints that a replica keeps for comparison with lagging replicas.
	keptCheckpoints = 64
)

// Checkpoint is the hash of the state at a log index.
type Checkpoint struct {
	Index uint64
	Hash  Hash
}

// hasher computes the hashes of records.
type hasher struct {
	key   [16]byte
	codec *wire.Codec
}

func newHasher(key [16]byte) hasher { return hasher{key: key, codec: wire.Encoder(nil)} }

// begin resets and returns the encoder. Its first byte is kind, which identifies the type of the hashed value.
func (h *hasher) begin(kind byte) *wire.Codec {
	h.codec.Reset(append(h.codec.Buffer()[:0], kind))
	return h.codec
}

func (h *hasher) sum() sum128 { return sipHash(h.key, h.codec.Buffer()) }

// hashRecord hashes the kind, key and canonical bytes of a record.
func hashRecord[K comparable, V any](h *hasher, s *shape[K, V], k K, v *V) sum128 {
	s.encode(h.begin(byte(s.kind)), k, v)
	return h.sum()
}

// header hashes the state header, which holds everything that is not in a table.
func (h *hasher) header(head header) sum128 {
	head.fields(h.begin(byte(recordHeader)))
	return h.sum()
}

// body hashes the request in an administrative command. It returns the zero Hash if the body does not implement
// content.
func (h *hasher) body(cmd *Command) Hash {
	b, ok := cmd.Body.(content)
	if !ok {
		return Hash{}
	}
	if c, ok := b.(*Change); ok { // a retry may have another source address and newer values
		b = &Change{Do: c.Do, Request: c.Request}
		if c.Request != (Hash{}) {
			b = &Change{Request: c.Request}
		}
	}
	b.fields(h.begin(byte(b.Kind())))
	return h.sum().hash()
}

// Hash returns the hash of all records. It does not modify the state. Its cost is proportional to the number of changes
// since the last checkpoint.
func (s *State) Hash() Hash {
	h := newHasher(s.head.HashKey)
	sum := h.header(s.head)
	for _, t := range s.tables {
		sum = sum.add(t.total(&h))
	}
	return sum.hash()
}

// total returns the table's hash sum, including the records written since the sum was last updated.
func (t *layered[K, V]) total(h *hasher) sum128 {
	sum := t.sum
	dirty := slices.Clone(t.dirty)
	slices.SortFunc(dirty, t.order)
	for _, k := range slices.Compact(dirty) {
		if r, _ := t.find(hashKey(t.seed, k), k); r != nil && !r.gone {
			sum = sum.sub(r.sum).add(hashRecord(h, &t.shape, k, &r.value))
		}
	}
	return sum
}

// rehash adds the first 1/parts of each table's pending changes to the table's hash sum.
func (s *State) rehash(parts int) {
	for _, t := range s.tables {
		t.rehash(&s.hasher, parts)
	}
}

// checkpoint records the state hash at the current log index.
func (s *State) checkpoint() {
	if len(s.checkpoints) == keptCheckpoints {
		s.checkpoints = slices.Delete(s.checkpoints, 0, 1)
	}
	s.rehash(1)
	s.checkpoints = append(s.checkpoints, Checkpoint{Index: s.index, Hash: s.Hash()})
}

// Checkpoints returns the most recent checkpoints, oldest first. Replicas whose hashes differ at the same index have
// diverged.
func (s *State) Checkpoints() []Checkpoint { return slices.Clone(s.checkpoints) }

// HashFull computes the hash of the view in two ways: full by hashing every record, and kept from the stored per-record
// hashes, as the state does. The results differ if a record was modified without updating its hash, or if a bit flipped
// in memory. HashFull may run concurrently with Apply.
func (v *View) HashFull() (full, kept Hash) {
	hasher := newHasher(v.head.HashKey)
	h := &hasher
	f := h.header(v.head)
	k := f
	for _, t := range v.tables {
		tf, tk := t.sums(h)
		f, k = f.add(tf), k.add(tk)
	}
	return f.hash(), k.hash()
}

// sums returns the recomputed sum of all record hashes, and the stored sum updated for the records that are marked as
// changed.
func (t *tableView[K, V]) sums(h *hasher) (full, kept sum128) {
	eachOf(t.layers, func(k K, v *V) { full = full.add(hashRecord(h, &t.shape, k, v)) })
	as := layered[K, V]{shape: t.shape, seed: t.seed, layers: t.layers, sum: t.sum, dirty: t.dirty}
	return full, as.total(h)
}
