package replica

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"tandem/fsm"
)

// rateVersion names a version of a rate table.
type rateVersion struct {
	table   string
	version uint64
}

// indexes are the versions of rate tables whose index has to be made. Every chunk of an
// import asks for it, and a million rows take a second: so it is made beside the
// reconciliation, which has addresses to take over, and once for all chunks that came
// meanwhile.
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

// take returns what is wanted, in order.
func (x *indexes) take() []rateVersion {
	x.mu.Lock()
	defer x.mu.Unlock()
	due := x.due
	x.due = map[rateVersion]struct{}{}
	return slices.SortedFunc(maps.Keys(due), func(a, b rateVersion) int {
		return cmp.Or(cmp.Compare(a.table, b.table), cmp.Compare(a.version, b.version))
	})
}

const (
	// quiet is how long no chunk has come when an import is over; chunks follow each
	// other in a few milliseconds. An index of half a list would be made for nothing.
	quiet = 100 * time.Millisecond
	// longestImport bounds the wait: imports of other tables may follow.
	longestImport = 10 * time.Second
)

// settled waits until no more chunks come. It is false when ctx has ended.
func (x *indexes) settled(ctx context.Context) bool {
	limit := time.NewTimer(longestImport)
	defer limit.Stop()
	for {
		calm := time.NewTimer(quiet)
		select {
		case <-ctx.Done():
			calm.Stop()
			return false
		case <-limit.C:
			calm.Stop()
			return true
		case <-calm.C:
			return true
		case <-x.wake:
			calm.Stop()
		}
	}
}

// RunIndexes makes the indexes that are wanted until ctx ends.
func (r *Replica) RunIndexes(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-r.indexes.wake:
		}
		if !r.indexes.settled(ctx) {
			return nil
		}
		for _, v := range r.indexes.take() {
			if ctx.Err() == nil {
				r.buildRates(v)
			}
		}
	}
}

// WantRates asks for the index of a version of a rate table.
func (r *Replica) WantRates(table string, version uint64) {
	r.indexes.want(rateVersion{table, version})
}

// WantActiveRates asks for the indexes that a restored state lacks.
func (r *Replica) WantActiveRates() {
	var tables []fsm.RateTable
	r.View(func(s *fsm.State) {
		tables = All(s.RateTables, func(t fsm.RateTable) string { return t.ID })
	})
	for _, t := range tables {
		r.indexes.want(rateVersion{t.ID, t.Active})
		r.indexes.want(rateVersion{t.ID, t.Previous})
		for _, p := range t.Pending {
			r.indexes.want(rateVersion{t.ID, p.Version})
		}
	}
}

// buildRates makes the index of a rate table's version beside Apply, so that its
// activation does not stop calls (RULES.md, rule 10).
func (r *Replica) buildRates(v rateVersion) {
	var chunks fsm.RateChunks
	var ok bool
	r.View(func(s *fsm.State) {
		if !s.RatesBuilt(v.table, v.version) {
			chunks, ok = s.RateChunks(v.table, v.version)
		}
	})
	if !ok {
		return
	}
	start := time.Now()
	built, err := fsm.BuildRates(chunks)
	if err != nil {
		r.log.Error("rate table not built", "table", v.table, "version", v.version, "err", err)
		return
	}
	r.Update(func(s *fsm.State) { s.InstallRates(built) })
	r.log.Debug("rate table built", "table", v.table, "version", v.version, "took", time.Since(start))
}
