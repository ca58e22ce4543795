package replica

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"tandem/fsm"
	"tandem/fsm/rates"
)

// rateVersion identifies a version of a rate table.
type rateVersion struct {
	table   string
	version uint64
}

// indexes is the queue of rate table versions that may need an index. Indexing a million rows takes several seconds, so
// it runs in its own goroutine. It must not delay the loop that acts on state changes, because that loop also takes
// over service addresses.
type indexes struct {
	wake chan struct{} // capacity 1

	mu  sync.Mutex // guards due
	due map[rateVersion]struct{}
}

func newIndexes() *indexes {
	return &indexes{wake: make(chan struct{}, 1), due: map[rateVersion]struct{}{}}
}

func (x *indexes) want(v rateVersion) {
	x.mu.Lock()
	x.due[v] = struct{}{}
	x.mu.Unlock()
	select {
	case x.wake <- struct{}{}:
	default:
	}
}

// take empties the queue and returns its versions, sorted by table and version.
func (x *indexes) take() []rateVersion {
	x.mu.Lock()
	defer x.mu.Unlock()
	due := x.due
	x.due = map[rateVersion]struct{}{}
	return slices.SortedFunc(maps.Keys(due), func(a, b rateVersion) int {
		return cmp.Or(cmp.Compare(a.table, b.table), cmp.Compare(a.version, b.version))
	})
}

// RunIndexes builds the requested rate table indexes until ctx ends.
func (r *Replica) RunIndexes(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-r.indexes.wake:
		}
		// This is not urgent: until an index is ready, a rate lookup takes only a few microseconds longer.
		r.Background.Upkeep(func(yield func()) {
			for _, v := range r.indexes.take() {
				if ctx.Err() == nil {
					r.buildRates(v, yield)
					yield()
				}
			}
		})
	}
}

// WantRates requests that the index of a rate table version be built.
func (r *Replica) WantRates(table string, version uint64) {
	r.indexes.want(rateVersion{table, version})
}

// WantActiveRates asks for the prefix lookup indexes of all rate tables to be built, for their active, previous and
// pending versions. A snapshot does not contain these indexes, so they are missing after a restore.
func (r *Replica) WantActiveRates() {
	var tables []rates.RateTable
	r.View(func(s *fsm.State) {
		tables = All(s.Rates.RateTables, func(t rates.RateTable) string { return t.ID })
	})
	for _, t := range tables {
		r.indexes.want(rateVersion{t.ID, t.Active})
		r.indexes.want(rateVersion{t.ID, t.Previous})
		for _, p := range t.Pending {
			r.indexes.want(rateVersion{t.ID, p.Version})
		}
	}
}

// buildRates builds the prefix index of an activated rate table version, unless the index exists already. This slow
// work is done outside the state machine's Apply (RULES.md, rule 10).
func (r *Replica) buildRates(v rateVersion, yield func()) {
	var chunks rates.RateChunks
	var ok bool
	r.View(func(s *fsm.State) {
		if t, _ := s.Rates.RateTable(v.table); t.Activated(v.version) && !s.Rates.IndexBuilt(v.table, v.version) {
			chunks, ok = s.Rates.RateChunks(v.table, v.version)
		}
	})
	if !ok {
		return
	}
	start := time.Now()
	built, err := rates.BuildIndex(chunks, yield)
	if err != nil {
		r.log.Error("building the index of a rate table failed", "table", v.table, "version", v.version, "err", err)
		return
	}
	r.Update(func(s *fsm.State) { s.Rates.InstallIndex(built) })
	r.log.Debug("rate table built", "table", v.table, "version", v.version, "took", time.Since(start))
}
