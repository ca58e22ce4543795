package table

import "iter"

// Heap is a binary min-heap, sorted by Order. Keys that compare equal may be popped in any order, and the caller must
// not depend on that order. A heap that is rebuilt after a restore then behaves like the original.
//
// Entries are never removed from the middle. An entry whose record has changed since it was pushed is stale, and the
// caller of Pop must detect and ignore it.
type Heap[K, V any] struct {
	Order   func(a, b K) int
	entries []heapEntry[K, V]
}

type heapEntry[K, V any] struct {
	key   K
	value V
}

// Len returns the number of entries.
func (h *Heap[K, V]) Len() int { return len(h.entries) }

// Top returns the first entry. The heap must not be empty.
func (h *Heap[K, V]) Top() (K, V) { return h.entries[0].key, h.entries[0].value }

// Push adds an entry.
func (h *Heap[K, V]) Push(k K, v V) {
	h.entries = append(h.entries, heapEntry[K, V]{k, v})
	for i := len(h.entries) - 1; i > 0; {
		parent := (i - 1) / 2
		if h.Order(h.entries[i].key, h.entries[parent].key) >= 0 {
			break
		}
		h.entries[i], h.entries[parent] = h.entries[parent], h.entries[i]
		i = parent
	}
}

// Pop removes and returns the first entry. The heap must not be empty.
func (h *Heap[K, V]) Pop() (K, V) {
	first := h.entries[0]
	last := len(h.entries) - 1
	h.entries[0] = h.entries[last]
	h.entries[last] = heapEntry[K, V]{} // let the garbage collector free what the entry refers to
	h.entries = h.entries[:last]
	for i := 0; ; {
		child := 2*i + 1
		if child >= last {
			break
		}
		if right := child + 1; right < last && h.Order(h.entries[right].key, h.entries[child].key) < 0 {
			child = right
		}
		if h.Order(h.entries[i].key, h.entries[child].key) <= 0 {
			break
		}
		h.entries[i], h.entries[child] = h.entries[child], h.entries[i]
		i = child
	}
	return first.key, first.value
}

// PopUntil removes and yields the entries whose keys do not sort after the given key, in order.
func (h *Heap[K, V]) PopUntil(last K) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		for h.Len() > 0 && h.Order(h.entries[0].key, last) <= 0 && yield(h.Pop()) {
		}
	}
}
