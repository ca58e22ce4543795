package table

import (
	"hash/maphash"
	"slices"
)

// slots is a hash table of records that uses open addressing with linear probing. Most records that Apply looks up are
// no longer in the CPU cache. A lookup here loads one cache line for the slot and one for the record, which is less
// than a Go map needs.
//
// The table grows incrementally, moving a few records at a time, so that no log entry has to wait while a million
// records are moved. It never shrinks. The zero value is an empty table that is ready to use.
type slots[K comparable, V any] struct {
	table []slot[K, V] // length is a power of two; at most half full
	old   []slot[K, V] // previous, smaller table, while its records are being moved
	moved int          // the records in old[:moved] have been moved
	count int
}

// slot is one entry of the hash table: a record and the hash of its key. An empty slot is the zero value. When the
// table grows, its records are moved gradually to a larger array. A slot in the old array keeps its hash after its
// record has moved, so that a lookup does not treat the slot as empty and stop searching.
type slot[K comparable, V any] struct {
	hash   uint64
	record *record[K, V]
}

const (
	fewestSlots  = 8
	movedAtOnce  = 8       // slots moved from the old table per insert; enough to finish before the next resize
	occupied     = 1 << 63 // set in every key's hash, to distinguish it from an empty slot
	slotsARecord = 2       // minimum number of slots per record
)

// hashKey hashes a key for use in slots. The seed is specific to this process, because remote SIP peers choose some
// keys and must not be able to cause collisions. Nothing outside the table depends on the hash.
func hashKey[K comparable](seed maphash.Seed, k K) uint64 {
	return maphash.Comparable(seed, k) | occupied
}

// get returns the record with key k, or nil. The argument hash must be the hash of k.
func (s *slots[K, V]) get(hash uint64, k K) *record[K, V] {
	if i, ok := probe(s.table, hash, k); ok {
		return s.table[i].record
	}
	if i, ok := probe(s.old, hash, k); ok {
		return s.old[i].record
	}
	return nil
}

// guess returns a record whose key has the given hash, without reading the record. It may return nil even if one exists.
func (s *slots[K, V]) guess(hash uint64) *record[K, V] {
	mask := len(s.table) - 1
	for i := int(hash) & mask; mask >= 0 && s.table[i].hash != 0; i = (i + 1) & mask {
		if s.table[i].hash == hash {
			return s.table[i].record
		}
	}
	return nil
}

// probe returns the index of the slot that holds key k, and true. If k is absent, it returns the index of the empty
// slot where k belongs, and false.
func probe[K comparable, V any](table []slot[K, V], hash uint64, k K) (int, bool) {
	if len(table) == 0 {
		return 0, false
	}
	mask := len(table) - 1
	i := int(hash) & mask
	for ; table[i].hash != 0; i = (i + 1) & mask {
		if s := &table[i]; s.hash == hash && s.record != nil && s.record.key == k {
			return i, true
		}
	}
	return i, false
}

// set adds a record, replacing any record with the same key.
func (s *slots[K, V]) set(hash uint64, r *record[K, V]) {
	s.grow()
	i, there := probe(s.table, hash, r.key)
	if !there {
		if j, before := probe(s.old, hash, r.key); before {
			s.old[j].record = nil
			s.count--
		}
		s.count++
	}
	s.table[i] = slot[K, V]{hash, r}
}

// remove deletes the record with key k, if it exists.
func (s *slots[K, V]) remove(hash uint64, k K) {
	if i, ok := probe(s.table, hash, k); ok {
		vacate(s.table, i)
		s.count--
	} else if i, ok := probe(s.old, hash, k); ok {
		s.old[i].record = nil
		s.count--
	}
}

// vacate empties a slot and closes the gap by shifting back the records whose probe sequence passed through it.
func vacate[K comparable, V any](table []slot[K, V], gap int) {
	mask := len(table) - 1
	for i := (gap + 1) & mask; table[i].hash != 0; i = (i + 1) & mask {
		if home := int(table[i].hash) & mask; (i-home)&mask >= (i-gap)&mask {
			table[gap] = table[i]
			gap = i
		}
	}
	table[gap] = slot[K, V]{}
}

// grow makes room for one more record in the hash table. Resizing is incremental: each call moves a few records from
// the old array to the new one.
func (s *slots[K, V]) grow() {
	if slotsARecord*(s.count+1) > len(s.table) {
		s.move(len(s.old)) // finish any earlier resize; only needed while the table is very small
		s.table, s.old = make([]slot[K, V], max(2*len(s.table), fewestSlots)), s.table
	}
	s.move(movedAtOnce)
}

// move moves the records in the next n slots of the old table to the new table.
func (s *slots[K, V]) move(n int) {
	if s.old == nil {
		return
	}
	end := min(s.moved+n, len(s.old))
	for i := s.moved; i < end; i++ {
		from := &s.old[i]
		if from.record != nil {
			to, _ := probe(s.table, from.hash, from.record.key)
			s.table[to] = *from
			from.record = nil
		}
	}
	s.moved = end
	if end == len(s.old) {
		s.old, s.moved = nil, 0
	}
}

// each calls f for every record that is not a deletion marker, in no particular order. It finds a batch of such records
// first, so that the processor overlaps their cache misses.
func (s *slots[K, V]) each(f func(hash uint64, r *record[K, V])) {
	var buffer [Batch]slot[K, V]
	for _, table := range [...][]slot[K, V]{s.old, s.table} {
		for part := range slices.Chunk(table, Batch) {
			batch := buffer[:0]
			for _, t := range part {
				if t.record != nil && !t.record.gone {
					batch = append(batch, t)
				}
			}
			for _, t := range batch {
				f(t.hash, t.record)
			}
		}
	}
}
