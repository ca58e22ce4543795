package call

import (
	"context"
	"log/slog"
	"sync"

	"tandem/chaos/contain"
)

// writer is the goroutine that writes to the outbox, so that no shard blocks on the disk. Its queue is bounded, because
// each call on the node adds at most one EndCall for itself and one for each leg that answers late. Corrections are
// limited to the calls whose end is an estimate, and to one proof for each unacknowledged call.
type writer struct {
	box  Outbox
	log  *slog.Logger
	wake chan struct{} // capacity 1; signals that the queue is not empty

	mu    sync.Mutex // guards queue
	queue []write
}

type write struct {
	store
	done func(error)
}

func newWriter(box Outbox, log *slog.Logger) *writer {
	return &writer{box: box, log: log, wake: make(chan struct{}, 1)}
}

// put queues the end of a call for the outbox, and calls done after the write.
func (w *writer) put(s store, done func(error)) {
	w.mu.Lock()
	w.queue = append(w.queue, write{s, done})
	w.mu.Unlock()
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// run writes queued entries to the outbox until ctx is done, and then writes the remaining entries.
func (w *writer) run(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-w.wake:
		case <-ctx.Done():
		}
		w.flush()
	}
}

func (w *writer) flush() {
	w.mu.Lock()
	queue := w.queue
	w.queue = nil
	w.mu.Unlock()
	for _, q := range queue {
		q.done(contain.Try(w.log, "outbox", func() error { return w.box.Put(q.body, q.since) }))
	}
}
