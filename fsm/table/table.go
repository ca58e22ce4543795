// Package table provides the keyed tables of the replicated state. A [Set] of tables can be hashed incrementally and
// frozen in constant time, so that a snapshot is written while the state keeps changing.
//
// It knows nothing about telephony. Create a table with [Add], change it from one goroutine, and read a [View] from
// any other.
package table

import (
	"hash/maphash"
	"slices"

	"tandem/cluster/wire"
)

// Table stores the records of one kind by key. One goroutine writes to it. It can be frozen in constant time to give a
// view that another goroutine reads.
//
// It is an interface to reduce compile time. Otherwise every package that refers to fsm.State would compile all methods
// of all tables again (CONTRIBUTING.md, "Generic types").
type Table[K comparable, V any] interface {
	// Get returns the value for key k, or nil. The caller must not modify the value.
	Get(K) *V
	// AppendFound appends the result of Get for each key that exists. It is faster than Get if the records are not in the
	// CPU cache.
	AppendFound(values []*V, keys []K) []*V
	// Edit returns the value for key k for modification in place, or nil. Slices in the value are shared with views, so
	// the caller must replace them instead of writing to their elements.
	Edit(K) *V
	// EditBatch is like Edit for up to [Batch] distinct keys, which must exist. It stores the result for keys[i] in values[i].
	// It is faster than Edit if the records are not in the CPU cache.
	EditBatch(keys []K, values []*V)
	// Put adds or replaces a record. It returns the stored value, which may be modified in place until the end of the
	// command.
	Put(K, V) *V
	// Remove deletes a record and reports whether it existed. Its value remains readable until the end of the log
	// entry.
	Remove(K) bool
	// Len returns the number of records.
	Len() int
	// Moves returns a counter that grows whenever a record is added, copied or removed. As long as the counter is
	// unchanged, pointers that Get has returned stay valid.
	Moves() uint64
	// Rehash hashes some of the records that have changed since they were last hashed, oldest first, and updates the
	// table's hash sum. The argument parts selects the fraction: 1 hashes all changed records, 2 hashes half of them,
	// and so on.
	Rehash(h *Hasher, parts int)
	// Each calls f for every record, in no particular order. f must not write to the table, and its effect must not
	// depend on the order.
	Each(func(K, *V))
	// Keys returns all keys in order.
	Keys() []K
	// Page returns copies of the values whose keys sort after the given key, in key order and up to the given limit. If
	// the key is nil, it starts at the first key. The optional function keep filters the values.
	Page(after *K, limit int, keep func(*V) bool) []V
}

// layered is the only implementation of [Table].
//
// While there is no view, the table has one layer, whose records are modified in place. Creating a view freezes the
// existing layers. Their records no longer change, and writes go to a new layer on top. After the last view is
// released, the layers are merged again in steps of limited size.
type layered[K comparable, V any] struct {
	Shape[K, V]
	set      *Set
	seed     maphash.Seed
	layers   []layer[K, V] // never empty; the highest layer that has a key wins
	frozen   int           // layers[:frozen] belong to views; less than len(layers)
	count    int
	moved    uint64          // see Table.Moves
	sum      Sum128          // sum of all record hashes as of the last rehash
	dirty    []K             // keys to rehash, including duplicates and deleted keys; shared with views
	listed   bool            // the table is in set.changed
	ranks    *Ranks[K]       // the keys in sorted order; nil unless Shape.Paged is set
	removed  []*record[K, V] // records removed by the current log entry; reused after it ends
	free     []*record[K, V] // records available for reuse, at most maxFree
	loaded   K               // the last key that was read from a snapshot
	uncopied [][]slot[K, V]  // the frozen slots that copyAhead has not visited yet
}

// maxFree limits the number of records that a table keeps for reuse. Calls start and end constantly, and without reuse
// each call would leave garbage.
const maxFree = 1024

// Shape describes how the records of a table are keyed, ordered and encoded.
type Shape[K comparable, V any] struct {
	Kind  Kind                  // unique within a Set
	Order func(a, b K) int      // order of the keys in pages and snapshots
	Key   func(*K, *wire.Codec) // encodes or decodes a key
	Value func(*V, *wire.Codec) // encodes or decodes a record
	Paged bool                  // keep the keys sorted, because users list this table
	// CopyAhead is for a table in which one command may change most records. While a view exists, the records are copied
	// gradually instead of at their first change, so that this command does not have to copy them all.
	CopyAhead bool
	// Loaded, if not nil, is called for each record that is read from a snapshot. An error rejects the snapshot.
	Loaded func(K, *V) error
	// Equal, if not nil, replaces [reflect.DeepEqual], which is slow for large records. It must compare every field.
	Equal func(a, b *V) bool
}

// Kind identifies the type of a record in snapshots and in the state hash. Numbers are never reused.
type Kind uint8

type layer[K comparable, V any] struct {
	slots[K, V]
	keys []K // upper layers only: keys still to be merged down, oldest first
}

type record[K comparable, V any] struct {
	key   K
	dirty bool   // value has changed since sum was computed
	gone  bool   // deletion marker that hides a record in a frozen layer
	sum   Sum128 // the record's hash in the table's sum; zero if not yet hashed
	value V
}

func newTable[K comparable, V any](set *Set, s Shape[K, V]) *layered[K, V] {
	t := &layered[K, V]{Shape: s, set: set, seed: maphash.MakeSeed(), layers: make([]layer[K, V], 1)}
	if s.Paged {
		t.ranks = &Ranks[K]{Order: s.Order}
	}
	return t
}

// Len implements [Table].
func (t *layered[K, V]) Len() int { return t.count }

// Moves implements [Table].
func (t *layered[K, V]) Moves() uint64 { return t.moved }

// find returns the record with key k and the index of its layer, or nil and -1 if no layer has it. The argument hash
// must be the hash of k. The record may be a deletion marker.
func (t *layered[K, V]) find(hash uint64, k K) (*record[K, V], int) {
	for i := len(t.layers) - 1; i >= 0; i-- {
		if r := t.layers[i].get(hash, k); r != nil {
			return r, i
		}
	}
	return nil, -1
}

// Get implements [Table].
func (t *layered[K, V]) Get(k K) *V {
	if r, _ := t.find(hashKey(t.seed, k), k); r != nil && !r.gone {
		return &r.value
	}
	return nil
}

// Edit implements [Table].
func (t *layered[K, V]) Edit(k K) *V {
	t.set.Trap()
	hash := hashKey(t.seed, k)
	r, i := t.find(hash, k)
	if r == nil || r.gone {
		return nil
	}
	return &t.writable(hash, r, i).value
}

// Batch is the number of records that are fetched from memory together.
const Batch = 64

// EditBatch implements [Table].
func (t *layered[K, V]) EditBatch(keys []K, values []*V) {
	t.set.Trap()
	t.findBatch(keys, func(i int, hash uint64, r *record[K, V], layer int) { values[i] = &t.writable(hash, r, layer).value })
}

// AppendFound implements [Table].
func (t *layered[K, V]) AppendFound(values []*V, keys []K) []*V {
	for batch := range slices.Chunk(keys, Batch) {
		t.findBatch(batch, func(_ int, _ uint64, r *record[K, V], _ int) {
			if r != nil && !r.gone {
				values = append(values, &r.value)
			}
		})
	}
	return values
}

// findBatch calls f with the result of find for each of up to [Batch] keys. Each loop is so short that the processor
// overlaps the cache misses of its iterations.
func (t *layered[K, V]) findBatch(keys []K, f func(i int, hash uint64, r *record[K, V], layer int)) {
	var hashes [Batch]uint64
	var likely [Batch]*record[K, V]
	var found [Batch]bool
	for i, k := range keys {
		hashes[i] = hashKey(t.seed, k)
	}
	top := len(t.layers) - 1
	for i := range keys {
		likely[i] = t.layers[top].guess(hashes[i])
	}
	for i, r := range likely[:len(keys)] {
		found[i] = r != nil && !r.gone
	}
	for i, k := range keys {
		r, layer := likely[i], top
		if !found[i] || r.key != k {
			r, layer = t.find(hashes[i], k)
		}
		f(i, hashes[i], r, layer)
	}
}

// writable returns a version of the record r that may be modified, and marks its hash as outdated. If r is in a frozen
// layer of the table (its layer is i), writable first copies r to an unfrozen layer.
func (t *layered[K, V]) writable(hash uint64, r *record[K, V], i int) *record[K, V] {
	if i < t.frozen {
		c := *r
		r = &c
		t.insert(hash, r, t.frozen)
	}
	if !r.dirty {
		r.dirty = true
		t.markDirty(r.key)
	}
	return r
}

func (t *layered[K, V]) insert(hash uint64, r *record[K, V], i int) {
	t.moved++
	l := &t.layers[i]
	if i > 0 {
		l.keys = append(l.keys, r.key)
	}
	l.set(hash, r)
}

// Put implements [Table].
func (t *layered[K, V]) Put(k K, v V) *V {
	t.set.Trap()
	hash := hashKey(t.seed, k)
	r, i := t.find(hash, k)
	if r != nil && !r.gone {
		w := t.writable(hash, r, i)
		w.value = v
		return &w.value
	}
	r = t.blank()
	*r = record[K, V]{key: k, dirty: true, value: v}
	t.insert(hash, r, max(i, t.frozen))
	t.markDirty(k)
	t.count++
	if t.ranks != nil {
		t.ranks.Add(k)
	}
	return &r.value
}

// blank returns a new or recycled record for the caller to fill in.
func (t *layered[K, V]) blank() *record[K, V] {
	last := len(t.free) - 1
	if last < 0 {
		return new(record[K, V])
	}
	r := t.free[last]
	t.free = t.free[:last]
	return r
}

// Remove implements [Table].
func (t *layered[K, V]) Remove(k K) bool {
	t.set.Trap()
	hash := hashKey(t.seed, k)
	r, _ := t.find(hash, k)
	if r == nil || r.gone {
		return false
	}
	t.unlink(hash, r)
	if len(t.layers) == 1 && len(t.removed) < maxFree {
		if t.removed = append(t.removed, r); len(t.removed) == 1 {
			t.set.shrunk = append(t.set.shrunk, t)
		}
	}
	return true
}

// unlink takes a record out of the table.
func (t *layered[K, V]) unlink(hash uint64, r *record[K, V]) {
	k := r.key
	t.sum = t.sum.sub(r.sum)
	t.count--
	t.moved++
	if t.ranks != nil {
		t.ranks.Remove(k)
	}
	for i := len(t.layers) - 1; i >= t.frozen; i-- {
		t.layers[i].remove(hash, k)
	}
	if t.frozen > 0 {
		if below, _ := t.find(hash, k); below != nil && !below.gone {
			t.insert(hash, &record[K, V]{key: k, gone: true}, t.frozen)
		}
	}
}

// recycle makes the records removed by the last log entry available for reuse. It is called once nothing reads them any
// more.
func (t *layered[K, V]) recycle() {
	n := min(len(t.removed), maxFree-len(t.free))
	t.free = append(t.free, t.removed[:n]...)
	clear(t.removed)
	t.removed = t.removed[:0]
}

// freeze returns an immutable view of the table as it is now.
func (t *layered[K, V]) freeze() frozenTable {
	if t.layers[len(t.layers)-1].count > 0 {
		t.layers = append(t.layers, layer[K, V]{})
	}
	// The top layer is now empty, so the layers below it hold the whole table.
	t.frozen = len(t.layers) - 1
	if t.uncopied = nil; t.CopyAhead {
		// The copies arrive in the order of their hashes, so they would collide in a smaller hash table.
		t.layers[t.frozen].slots = slots[K, V]{table: make([]slot[K, V], len(t.layers[0].table))}
		for _, l := range t.layers[:t.frozen] {
			t.uncopied = append(t.uncopied, l.old, l.table)
		}
	}
	return &tableView[K, V]{
		Shape:  t.Shape,
		seed:   t.seed,
		layers: slices.Clone(t.layers[:t.frozen]),
		count:  t.count,
		sum:    t.sum,
		dirty:  t.dirty[:len(t.dirty):len(t.dirty)],
	}
}

// slotsPerEntry is the number of slots that copyAhead visits for each log entry. About half of them or more are empty.
const slotsPerEntry = 2048

// copyAhead copies some frozen records to the writable layer; see [Shape.CopyAhead].
func (t *layered[K, V]) copyAhead() {
	t.uncopied = slices.DeleteFunc(t.uncopied, func(s []slot[K, V]) bool { return len(s) == 0 })
	if len(t.uncopied) == 0 {
		return
	}
	n := min(len(t.uncopied[0]), slotsPerEntry)
	for _, s := range t.uncopied[0][:n] {
		if s.record == nil {
			continue
		}
		if r, i := t.find(s.hash, s.record.key); i < t.frozen && !r.gone {
			t.insert(s.hash, new(*r), t.frozen)
		}
	}
	t.uncopied[0] = t.uncopied[0][n:]
}

// thaw makes the frozen layers writable again. It is called after the last view is released.
func (t *layered[K, V]) thaw() { t.frozen, t.uncopied = 0, nil }

// merge moves up to the given number of records from the table's second layer into its bottom layer. It returns that
// number minus the number of records that it processed. It does nothing while a read-only view of the table exists.
func (t *layered[K, V]) merge(steps int) int {
	for steps > 0 && t.frozen == 0 && len(t.layers) > 1 {
		upper := &t.layers[1]
		if len(upper.keys) == 0 {
			t.layers = slices.Delete(t.layers, 1, 2)
			continue
		}
		k := upper.keys[0]
		upper.keys = upper.keys[1:]
		steps--
		hash := hashKey(t.seed, k)
		switch r := upper.get(hash, k); {
		case r == nil: // the record has been removed, or its key is listed twice
		case r.gone:
			t.layers[0].remove(hash, k)
		default:
			t.layers[0].set(hash, r)
		}
		upper.remove(hash, k)
	}
	return steps
}

// flat reports whether the table has only one layer.
func (t *layered[K, V]) flat() bool { return len(t.layers) == 1 }

// Each implements [Table].
func (t *layered[K, V]) Each(f func(K, *V)) { eachOf(t.layers, f) }

func eachOf[K comparable, V any](layers []layer[K, V], f func(K, *V)) {
	for i := range layers {
		layers[i].each(func(hash uint64, r *record[K, V]) {
			if !hidden(layers[i+1:], hash, r.key) {
				f(r.key, &r.value)
			}
		})
	}
}

// hidden reports whether one of the given upper layers has a record for key k, which then overrides the lower layers.
func hidden[K comparable, V any](above []layer[K, V], hash uint64, k K) bool {
	for i := range above {
		if above[i].get(hash, k) != nil {
			return true
		}
	}
	return false
}

// Keys implements [Table].
func (t *layered[K, V]) Keys() []K { return keysOf(t.layers, t.count, t.Order) }

func keysOf[K comparable, V any](layers []layer[K, V], count int, order func(a, b K) int) []K {
	keys := make([]K, 0, count)
	eachOf(layers, func(k K, _ *V) { keys = append(keys, k) })
	slices.SortFunc(keys, order)
	return keys
}

// Ranked returns the keys of a table in sorted order, so that they can be iterated without allocating memory. The table
// must support paging. As a method of [Table], it would make every importer compile [Ranks] for each type of key.
func Ranked[K comparable, V any](t Table[K, V]) *Ranks[K] { return t.(*layered[K, V]).ranks }

// Page implements [Table].
func (t *layered[K, V]) Page(after *K, limit int, keep func(*V) bool) []V {
	if t.ranks == nil {
		return t.search(after, limit, keep)
	}
	var out []V
	t.ranks.Above(after, func(k K) bool {
		if v := t.Get(k); keep == nil || keep(v) {
			if out == nil && keep == nil { // growing a page of large records would allocate it several times
				out = make([]V, 0, max(min(limit, t.count), 0))
			}
			out = append(out, *v)
		}
		return len(out) < limit
	})
	return out
}

// search implements Page for a table without sorted keys. It scans every record once and keeps only the records of the
// page.
func (t *layered[K, V]) search(after *K, limit int, keep func(*V) bool) []V {
	heap := Heap[K, *V]{Order: func(a, b K) int { return t.Order(b, a) }} // largest key on top
	t.Each(func(k K, v *V) {
		if heap.Len() == limit && limit > 0 {
			if last, _ := heap.Top(); t.Order(k, last) > 0 {
				return
			}
		}
		if after != nil && t.Order(k, *after) <= 0 || keep != nil && !keep(v) {
			return
		}
		heap.Push(k, v)
		if heap.Len() > limit {
			heap.Pop()
		}
	})
	out := make([]V, heap.Len())
	for i := len(out) - 1; i >= 0; i-- {
		_, v := heap.Pop()
		out[i] = *v
	}
	return out
}
