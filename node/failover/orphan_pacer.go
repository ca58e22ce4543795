package failover

import (
	"cmp"
	"log/slog"
	"math"
	"slices"
	"sync"
	"time"

	"tandem/chaos/contain"
	"tandem/fsm/calls"
	"tandem/fsm/core"
)

// Orphans are notified in at most orphanBatches batches, one every orphanEvery.
const (
	orphanBatches  = 40
	orphanEvery    = 100 * time.Millisecond
	minOrphanBatch = 100
)

// orphanPacer spreads the notifications of orphans over time. A busy node leaves thousands of orphans. In one burst, they
// would hold up the calls of the new owner, and could make a carrier suspend the trunk with 503 and Retry-After.
type orphanPacer struct {
	mu      sync.Mutex    // guards the fields below, and is held while a batch is sent
	waiting []func()      // each sends one batch
	missed  []core.CallID // orphans that could not be notified when their turn came
}

// spread calls notify for each orphan, starting with the calls that ended last. It returns after the first batch.
// The function notify reports whether it could send.
func (p *orphanPacer) spread(log *slog.Logger, orphans []calls.Orphan, notify func(calls.Orphan) bool) {
	slices.SortFunc(orphans, func(a, b calls.Orphan) int { return cmp.Compare(b.Ended, a.Ended) })
	p.mu.Lock()
	defer p.mu.Unlock()
	var delay time.Duration
	for batch := range slices.Chunk(orphans, max(minOrphanBatch, len(orphans)/orphanBatches+1)) {
		send := contain.Func(log, "reconciliation", func() {
			for _, o := range batch {
				if !notify(o) {
					p.missed = append(p.missed, o.ID)
				}
			}
		})
		if delay == 0 {
			send()
		} else {
			p.waiting = append(p.waiting, send)
			time.AfterFunc(delay, func() { p.send(1) })
		}
		delay += orphanEvery
	}
}

// takeMissed returns the orphans that could not be notified since the previous call.
func (p *orphanPacer) takeMissed() (missed []core.CallID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	missed, p.missed = p.missed, nil
	return missed
}

// flush sends all waiting batches.
func (p *orphanPacer) flush() { p.send(math.MaxInt) }

func (p *orphanPacer) send(batches int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	batches = min(batches, len(p.waiting))
	for _, send := range p.waiting[:batches] {
		send()
	}
	p.waiting = slices.Delete(p.waiting, 0, batches)
}
