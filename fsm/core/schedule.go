package core

import (
	"cmp"
	"fmt"
	"time"

	"tandem/fsm/table"
)

// Due is an entry of a [Schedule]: the key of a record and the log time at which the record is due.
type Due[K any] struct {
	At  Time
	Key K
}

// String returns the key as a text.
func (d *Due[K]) String() string { return fmt.Sprint(d.Key) }

// ByDue returns a function that orders entries by time and then by key.
func ByDue[K any](compare func(a, b K) int) func(a, b Due[K]) int {
	return func(a, b Due[K]) int { return cmp.Or(cmp.Compare(a.At, b.At), compare(a.Key, b.Key)) }
}

// Schedule holds the times at which records expire or become due. An entry is not removed when its record changes, so
// the entry may be stale when its time comes. Create a schedule with [NewSchedule], and do not copy it afterwards.
type Schedule[K any] struct {
	heap    dueHeap[K]
	current Due[K] // the entry that is being handled; a local variable would be allocated
}

// dueHeap hides a [table.Heap] from the packages that import the state (CONTRIBUTING.md, "Generic types").
type dueHeap[K any] interface {
	Len() int
	Push(Due[K], struct{})
	Top() (Due[K], struct{})
	Pop() (Due[K], struct{})
}

// NewSchedule returns an empty schedule. Keys that are due at the same time are ordered by compare.
func NewSchedule[K any](compare func(a, b K) int) Schedule[K] {
	return Schedule[K]{heap: &table.Heap[Due[K], struct{}]{Order: ByDue(compare)}}
}

// Add schedules a key for a log time.
func (q *Schedule[K]) Add(at Time, key K) { q.heap.Push(Due[K]{at, key}, struct{}{}) }

// Len returns the number of entries, including stale entries.
func (q *Schedule[K]) Len() int { return q.heap.Len() }

// Top returns the earliest entry. The schedule must not be empty.
func (q *Schedule[K]) Top() Due[K] {
	due, _ := q.heap.Top()
	return due
}

// Pop removes and returns the earliest entry. The schedule must not be empty.
func (q *Schedule[K]) Pop() Due[K] {
	due, _ := q.heap.Pop()
	return due
}

// ExpiriesPerEntry limits how many records of one kind are expired while one log entry is applied, so that cleanup
// cannot delay the entry for long.
const ExpiriesPerEntry = 256

// Expire calls handle for each entry that is due at or before upTo. The callback must return false if the entry is
// stale, meaning that its record has changed since it was scheduled.
//
// Expire stops after [ExpiriesPerEntry] entries that are not stale. Stale entries are not counted because their number
// differs between replicas: a replica restored from a snapshot has none. Counting them would make the replicas expire
// different records.
func (q *Schedule[K]) Expire(env *Env, upTo Time, handle func(Due[K]) bool) {
	q.Work(env, upTo, ExpiriesPerEntry, func(due Due[K]) int {
		if handle(due) {
			return 1
		}
		return 0
	})
}

// Work is like [Schedule.Expire], but handle returns the cost of an entry, or 0 for a stale entry. Work stops when the
// costs have reached the budget. An entry that is suspended after a panic stays in the schedule.
func (q *Schedule[K]) Work(env *Env, upTo Time, budget int, handle func(Due[K]) int) {
	var suspended []Due[K]
	for budget > 0 && q.Len() > 0 && q.Top().At <= upTo {
		if q.current = q.Pop(); !env.Attempt(&q.current, func() { budget -= handle(q.current) }) {
			suspended = append(suspended, q.current)
		}
	}
	for _, due := range suspended {
		q.Add(due.At, due.Key)
	}
}

// TombstoneLifetime is how long an ended call is remembered (RULES.md, rule 4).
const TombstoneLifetime = 60 * time.Second

// EstimateLifetime is how long a call's estimated end time may still be replaced by the real one (RULES.md, rule 1). A
// partitioned or restarting node may have received the call's BYE without having reported it yet.
const EstimateLifetime = 15 * time.Minute

// ImportTimeout is how long an import of rates or numbers may take, from its first chunk to its activation. After
// that time the import counts as abandoned, and its chunks are deleted.
const ImportTimeout = time.Hour
