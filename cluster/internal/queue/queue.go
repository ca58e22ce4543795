// Package queue orders the commands that wait for the log, and divides them into batches. It never looks into a command
// and has no clock or lock. The proposer of each node and the sequencer of the leader each own one [Queue].
package queue

import (
	"slices"
	"time"
)

// Priority determines how soon a waiting command is sent to the log, relative to other commands (RULES.md, rule 9).
type Priority uint8

// The priority classes of queued items, most urgent first. The class Start is divided into sub-queues (flows), which
// are served in turn.
const (
	Urgent Priority = iota
	Extend
	Start
	Classes = 3
)

const (
	// MaxItems and MaxBytes are the limits of a batch, which becomes one log entry. Raft's cost is per entry, not per
	// command, so large entries are efficient. But Raft has no byte limit, and with entries above 64 KiB an
	// AppendEntries request of 64 entries would exceed 4 MiB before compression.
	MaxItems = 128
	MaxBytes = 64 << 10
	// bulkBytes exceeds the size of an ordinary call's commands.
	bulkBytes = 8 << 10

	// Each batch reserves room for commands that start calls: startPlaces commands and startBytes bytes. A flood of
	// more urgent commands can therefore slow new calls down, but cannot stop them.
	startPlaces = 8
	startBytes  = MaxBytes / 4
)

// Item is a value in a Queue, with the data that determines its order.
type Item[T any] struct {
	Value T
	Class Priority
	Flow  string // the source of the item
	Size  int    // in bytes
	Since time.Time
}

// Bulk reports whether the item is large enough to justify a batch of its own, as a chunk of an import is.
func (it Item[T]) Bulk() bool { return it.Size >= bulkBytes }

// Queue orders items by priority class. In the class [Start], which holds new calls, the items' sources (flows) take
// turns. A Queue is not safe for concurrent use, and does not limit its own size.
type Queue[T any] struct {
	plain [Classes - 1][]Item[T]
	flows map[string][]Item[T]
	turn  []string // flows that have items, in the order in which they will be served
	count [Classes]int
	bytes int
	bulk  int // number of bulk items
}

// Push adds an item at the end of its priority class.
func (q *Queue[T]) Push(it Item[T]) {
	q.addToTotals(it, 1)
	if it.Class != Start {
		q.plain[it.Class] = append(q.plain[it.Class], it)
		return
	}
	if q.flows == nil {
		q.flows = map[string][]Item[T]{}
	}
	if len(q.flows[it.Flow]) == 0 {
		q.turn = append(q.turn, it.Flow)
	}
	q.flows[it.Flow] = append(q.flows[it.Flow], it)
}

// Unshift returns taken items to the front of the queue, in their original order.
func (q *Queue[T]) Unshift(items []Item[T]) {
	for _, it := range slices.Backward(items) {
		q.addToTotals(it, 1)
		if it.Class != Start {
			q.plain[it.Class] = slices.Insert(q.plain[it.Class], 0, it)
			continue
		}
		if q.flows == nil {
			q.flows = map[string][]Item[T]{}
		}
		if len(q.flows[it.Flow]) == 0 {
			q.turn = slices.Insert(q.turn, 0, it.Flow)
		}
		q.flows[it.Flow] = slices.Insert(q.flows[it.Flow], 0, it)
	}
}

// Len is the number of items.
func (q *Queue[T]) Len() int { return q.count[0] + q.count[1] + q.count[2] }

// Count is the number of items in a priority class.
func (q *Queue[T]) Count(class Priority) int { return q.count[class] }

// Full reports whether the items fill a batch or include a bulk item, so that waiting for more is pointless.
func (q *Queue[T]) Full() bool { return q.Len() >= MaxItems || q.bytes >= MaxBytes || q.bulk > 0 }

// addToTotals adds an item to the totals (n = 1) or subtracts it (n = -1).
func (q *Queue[T]) addToTotals(it Item[T], n int) {
	q.count[it.Class] += n
	q.bytes += n * it.Size
	if it.Bulk() {
		q.bulk += n
	}
}

// Take removes the next batch: at most limit items and about MaxBytes. A
// single item may be larger.
func (q *Queue[T]) Take(limit int) []Item[T] {
	batch := slices.Grow([]Item[T](nil), min(limit, q.Len()))
	size := 0
	waiting := min(q.count[Start], startPlaces)
	places, bytes := limit-waiting, MaxBytes
	if waiting > 0 {
		bytes -= startBytes
	}
	for class, items := range q.plain {
		for len(q.plain[class]) > 0 && len(batch) < places {
			it := q.plain[class][0]
			if len(batch) > 0 && size+it.Size > bytes {
				break
			}
			q.plain[class] = q.plain[class][1:]
			q.addToTotals(it, -1)
			size += it.Size
			batch = append(batch, it)
		}
		if len(q.plain[class]) == 0 { // the next items reuse the memory
			clear(items)
			q.plain[class] = items[:0]
		}
	}
	for len(q.turn) > 0 && len(batch) < limit {
		it := q.flows[q.turn[0]][0]
		if len(batch) > 0 && size+it.Size > MaxBytes {
			break
		}
		q.popFlow()
		size += it.Size
		batch = append(batch, it)
	}
	return batch
}

// popFlow removes the first item of the next flow in round-robin order, and advances to the following flow.
func (q *Queue[T]) popFlow() {
	flow := q.turn[0]
	q.turn = q.turn[1:]
	q.addToTotals(q.flows[flow][0], -1)
	if rest := q.flows[flow][1:]; len(rest) > 0 {
		q.flows[flow] = rest
		q.turn = append(q.turn, flow)
		return
	}
	delete(q.flows, flow)
}

// HeadOf returns when the oldest waiting item from the given source (flow) was queued in the priority class Start. It
// returns the zero time if no item from that source is waiting.
func (q *Queue[T]) HeadOf(flow string) time.Time {
	if items := q.flows[flow]; len(items) > 0 {
		return items[0].Since
	}
	return time.Time{}
}

// Evict drops an item to make room for a new item of the given flow. A flow is a sub-queue of the priority class
// Start. Evict removes and returns the newest item of the longest flow, but only if that flow has at least two more
// items than the given flow.
func (q *Queue[T]) Evict(flow string) (T, bool) {
	longest, most := "", len(q.flows[flow])+1
	for _, f := range q.turn {
		if n := len(q.flows[f]); n > most {
			longest, most = f, n
		}
	}
	items := q.flows[longest]
	if len(items) == 0 {
		var none T
		return none, false
	}
	q.flows[longest] = items[:len(items)-1]
	q.addToTotals(items[len(items)-1], -1)
	return items[len(items)-1].Value, true
}

// RemoveIf removes and returns the items that satisfy the given predicate.
func (q *Queue[T]) RemoveIf(gone func(T) bool) []Item[T] {
	var out []Item[T]
	drop := func(it Item[T]) bool {
		if !gone(it.Value) {
			return false
		}
		q.addToTotals(it, -1)
		out = append(out, it)
		return true
	}
	for class := range q.plain {
		q.plain[class] = slices.DeleteFunc(q.plain[class], drop)
	}
	q.turn = slices.DeleteFunc(q.turn, func(flow string) bool {
		rest := slices.DeleteFunc(q.flows[flow], drop)
		if len(rest) > 0 {
			q.flows[flow] = rest
			return false
		}
		delete(q.flows, flow)
		return true
	})
	return out
}

// Window limits the total [Weight] of the batches in flight to that of two full batches. Further commands wait in the
// queue, where urgent commands can overtake others. Small batches weigh less, so that a distant node need not wait for
// a round trip before it sends its next batch.
const (
	Window     = 2 * fullWeight
	fullWeight = 8
)

// Weight returns the share of the [Window] that a batch occupies. It is at least 1.
func Weight[T any](batch []Item[T]) int {
	size := 0
	for _, it := range batch {
		size += it.Size
	}
	return min(1+max(fullWeight*len(batch)/MaxItems, fullWeight*size/MaxBytes), fullWeight)
}
