package core

import (
	"slices"
	"sort"
)

// CallQueue orders ended calls for expiry, by time and then by call ID. Log time never goes backwards, so
// calls arrive in time order and a queue is sufficient. Calls with the same time are sorted when they reach
// the front. The zero value is an empty queue that is ready to use.
type CallQueue struct {
	due     []Due[CallID] // entries before the index next have already been removed
	next    int
	ordered int // due[next:ordered] share one time and are sorted by call ID
}

// Len returns the number of queued calls.
func (b *CallQueue) Len() int { return len(b.due) - b.next }

// Waiting returns the queued calls in time order.
func (b *CallQueue) Waiting() []Due[CallID] { return b.due[b.next:] }

// Push adds a call. Its time must not be earlier than the time of any queued call.
func (b *CallQueue) Push(at Time, id CallID) {
	b.due = append(b.due, Due[CallID]{At: at, Key: id})
	if b.ordered == len(b.due)-1 {
		b.ordered = b.next // sort again: the new entry may belong among the sorted entries
	}
}

// Top returns the ID and time of the ended call that is first in the queue. The queue must not be empty.
func (b *CallQueue) Top() Due[CallID] {
	if b.ordered <= b.next {
		first := b.due[b.next].At
		for b.ordered = b.next + 1; b.ordered < len(b.due) && b.due[b.ordered].At == first; {
			b.ordered++
		}
		slices.SortFunc(b.due[b.next:b.ordered], func(x, y Due[CallID]) int { return x.Key.Compare(y.Key) })
	}
	return b.due[b.next]
}

// Remove removes an entry if it is queued. The cost grows with the number of entries before it.
func (b *CallQueue) Remove(due Due[CallID]) {
	if b.Len() == 0 || due.At < b.Top().At {
		return
	}
	if b.Top() != due {
		all := b.Waiting()
		i := sort.Search(len(all), func(i int) bool { return all[i].At >= due.At })
		for i < len(all) && all[i].At == due.At && all[i] != due {
			i++
		}
		if i == len(all) || all[i] != due {
			return
		}
		copy(all[1:], all[:i])
		b.ordered = b.next + 1 // Pop discards the vacated first entry, and the remaining entries are sorted again
	}
	b.Pop()
}

// Pop removes and returns the next call. The queue must not be empty.
func (b *CallQueue) Pop() Due[CallID] {
	first := b.Top()
	if b.next++; b.next > len(b.due)/2 { // compact the slice, at amortised constant cost per pop
		b.due = slices.Delete(b.due, 0, b.next)
		b.ordered -= b.next
		b.next = 0
	}
	return first
}
