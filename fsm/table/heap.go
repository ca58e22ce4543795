package table

// Heap is a binary min-heap, sorted by the order function. Keys that compare equal must be interchangeable for the
// caller, so that a schedule rebuilt from the records after a restore behaves like the original.
//
// Entries are never removed from the middle. An entry whose record has changed since it was pushed is stale, and the
// caller of pop must detect and ignore it.
type Heap[K, V any] struct {
	Order   func(a, b K) int
	entries []heapEntry[K, V]
}

type heapEntry[K, V any] struct {
	key   K
	value V
}

func (a *Heap[K, V]) Len() int { return len(a.entries) }

// Top returns the first entry. The schedule must not be empty.
func (a *Heap[K, V]) Top() (K, V) { return a.entries[0].key, a.entries[0].value }

func (a *Heap[K, V]) Push(k K, v V) {
	a.entries = append(a.entries, heapEntry[K, V]{k, v})
	for i := len(a.entries) - 1; i > 0; {
		parent := (i - 1) / 2
		if a.Order(a.entries[i].key, a.entries[parent].key) >= 0 {
			break
		}
		a.entries[i], a.entries[parent] = a.entries[parent], a.entries[i]
		i = parent
	}
}

// Pop removes and returns the first entry. The schedule must not be empty.
func (a *Heap[K, V]) Pop() (K, V) {
	first := a.entries[0]
	last := len(a.entries) - 1
	a.entries[0] = a.entries[last]
	a.entries[last] = heapEntry[K, V]{} // release its references for garbage collection
	a.entries = a.entries[:last]
	for i := 0; ; {
		child := 2*i + 1
		if child >= last {
			break
		}
		if right := child + 1; right < last && a.Order(a.entries[right].key, a.entries[child].key) < 0 {
			child = right
		}
		if a.Order(a.entries[i].key, a.entries[child].key) <= 0 {
			break
		}
		a.entries[i], a.entries[child] = a.entries[child], a.entries[i]
		i = child
	}
	return first.key, first.value
}
