package fsm

import "slices"

// tombstoneQueue orders tombstones for expiry by time and then by call ID, as a schedule would. Log time never goes
// backwards, so tombstones arrive in time order and a queue is sufficient. Tombstones with the same time are sorted
// when they reach the front. The zero value is an empty queue that is ready to use.
type tombstoneQueue struct {
	due     []dueKey[CallID] // due[:next] have been popped
	next    int
	ordered int // due[next:ordered] share one time and are sorted by call ID
}

func (b *tombstoneQueue) len() int { return len(b.due) - b.next }

// waiting returns the queued tombstones in time order.
func (b *tombstoneQueue) waiting() []dueKey[CallID] { return b.due[b.next:] }

// push adds a tombstone. Its time must not be earlier than the time of any queued tombstone.
func (b *tombstoneQueue) push(at Time, id CallID) {
	b.due = append(b.due, dueKey[CallID]{at, id})
	if b.ordered == len(b.due)-1 {
		b.ordered = b.next // sort again: the new entry may belong among the sorted entries
	}
}

// top returns the next tombstone. The queue must not be empty.
func (b *tombstoneQueue) top() dueKey[CallID] {
	if b.ordered <= b.next {
		first := b.due[b.next].at
		for b.ordered = b.next + 1; b.ordered < len(b.due) && b.due[b.ordered].at == first; {
			b.ordered++
		}
		slices.SortFunc(b.due[b.next:b.ordered], func(x, y dueKey[CallID]) int { return x.key.compare(y.key) })
	}
	return b.due[b.next]
}

// pop removes and returns the next tombstone. The queue must not be empty.
func (b *tombstoneQueue) pop() dueKey[CallID] {
	first := b.top()
	if b.next++; b.next > len(b.due)/2 { // compact the slice, at amortised constant cost per pop
		b.due = slices.Delete(b.due, 0, b.next)
		b.ordered -= b.next
		b.next = 0
	}
	return first
}
