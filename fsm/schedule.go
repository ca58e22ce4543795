package fsm

// schedule is a binary min-heap, sorted by the order function. Keys that compare equal must be interchangeable for the
// caller, so that a schedule rebuilt from the records after a restore behaves like the original.
//
// Entries are never removed from the middle. An entry whose record has changed since it was pushed is stale, and the
// caller of pop must detect and ignore it.
type schedule[K, V any] struct {
	order   func(a, b K) int
	entries []scheduleEntry[K, V]
}

type scheduleEntry[K, V any] struct {
	key   K
	value V
}

func (a *schedule[K, V]) len() int { return len(a.entries) }

// top returns the first entry. The schedule must not be empty.
func (a *schedule[K, V]) top() (K, V) { return a.entries[0].key, a.entries[0].value }

func (a *schedule[K, V]) push(k K, v V) {
	a.entries = append(a.entries, scheduleEntry[K, V]{k, v})
	for i := len(a.entries) - 1; i > 0; {
		parent := (i - 1) / 2
		if a.order(a.entries[i].key, a.entries[parent].key) >= 0 {
			break
		}
		a.entries[i], a.entries[parent] = a.entries[parent], a.entries[i]
		i = parent
	}
}

// pop removes and returns the first entry. The schedule must not be empty.
func (a *schedule[K, V]) pop() (K, V) {
	first := a.entries[0]
	last := len(a.entries) - 1
	a.entries[0] = a.entries[last]
	a.entries[last] = scheduleEntry[K, V]{} // release its references for garbage collection
	a.entries = a.entries[:last]
	for i := 0; ; {
		child := 2*i + 1
		if child >= last {
			break
		}
		if right := child + 1; right < last && a.order(a.entries[right].key, a.entries[child].key) < 0 {
			child = right
		}
		if a.order(a.entries[i].key, a.entries[child].key) <= 0 {
			break
		}
		a.entries[i], a.entries[child] = a.entries[child], a.entries[i]
		i = child
	}
	return first.key, first.value
}
