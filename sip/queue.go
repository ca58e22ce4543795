package sip

import "sync"

// queue is a bounded queue with many writers and one reader. The reader takes all items at once, and waits on wake when
// the queue is empty.
type queue[T any] struct {
	wake chan struct{} // capacity 1, so that a wake-up is not lost while the reader is busy

	mu     sync.Mutex // guards the fields below
	items  []T
	closed bool
}

func newQueue[T any]() *queue[T] { return &queue[T]{wake: make(chan struct{}, 1)} }

// push appends v and returns true. It returns false if the queue is closed or has reached the given size limit.
func (q *queue[T]) push(v T, bound int) bool {
	q.mu.Lock()
	ok := !q.closed && len(q.items) < bound
	if ok {
		q.items = append(q.items, v)
	}
	q.mu.Unlock()
	if ok {
		q.signal()
	}
	return ok
}

// signal wakes the reader.
func (q *queue[T]) signal() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// len returns the number of queued items.
func (q *queue[T]) len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.items)
}

// take removes and returns all items. The caller passes in the slice that the previous call returned, so that the queue
// can reuse its memory.
func (q *queue[T]) take(reuse []T) []T {
	clear(reuse)
	q.mu.Lock()
	defer q.mu.Unlock()
	items := q.items
	q.items = reuse[:0]
	return items
}

// close rejects further items and returns the items that are still queued.
func (q *queue[T]) close() []T {
	q.mu.Lock()
	defer q.mu.Unlock()
	items := q.items
	q.items, q.closed = nil, true
	return items
}
