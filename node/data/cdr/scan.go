package cdr

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/node/data/segment"
)

var (
	// ErrStop ends a scan without an error if a callback returns it.
	ErrStop = errors.New("stop the scan")
	// ErrMissing means that a scan has skipped rows that this node could not get. It has visited all other rows.
	ErrMissing = errors.New("a part of the history is not available on this node")
	// ErrLost is like ErrMissing, but an operator has abandoned all the skipped rows, so waiting does not help.
	ErrLost = errors.New("a part of the history is lost")
)

// Incomplete reports whether a scan has skipped rows, but has not failed otherwise.
func Incomplete(err error) bool { return errors.Is(err, ErrMissing) || errors.Is(err, ErrLost) }

// OnlyLost reports whether a scan has visited all rows except those that are lost for good.
func OnlyLost(err error) bool { return errors.Is(err, ErrLost) }

const (
	// cachedGroups is the number of decompressed row groups that a stream keeps, about 5 MB each. They serve readers
	// that come back for the next rows, such as sinks and the statistics.
	cachedGroups = 2
	// yieldRows is the number of rows after which a scan lets the goroutines of calls run.
	yieldRows = 64
	// A scan rests after it has worked for workSlice. It counts at most maxWork, because a longer time was
	// probably spent waiting for its client. A rest is at most maxRest times as long as the work, so every scan ends.
	workSlice = 2 * time.Millisecond
	maxWork   = 50 * time.Millisecond
	maxRest   = 20
	// maxUpkeepRest replaces maxRest for sealing, checking and counting, which must keep up with the calls.
	maxUpkeepRest = 6
	// scrubRest is the shortest rest of a search for damage. Nobody waits for it, and together with an import it
	// would occupy both cores of a small node.
	scrubRest = 3
	// repairPriority covers the time between two batches of a repair. It is short, so that the retries of a repair that
	// keeps failing do not hold up the upkeep.
	repairPriority = 500 * time.Millisecond
)

type cachedGroup[T any] struct {
	file fileID
	Span
	rows *segment.Rows[T]
}

// selection says which rows a scan visits. Only span is exact. The other filters save work, and may let more rows pass.
type selection struct {
	span       Span
	backward   bool
	tailOnly   bool                // segments are ignored
	fromMemory bool                // rows that were just written need not come from the disk
	query      bool                // the scan serves a user, so it may rest longer than the node's upkeep
	deferrable bool                // the scan seals or checks rows, so it slows down during a repair
	minRest    int                 // the scan rests at least this many times as long as it works
	from, to   core.Time           // see Query
	needles    [][]byte            // a row in the tail contains one of these, if there are any
	conditions []segment.Condition // a sealed row meets all of these
	// progress, if not nil, receives the rows that are left, after each part. An error from it ends the scan.
	progress func(all, left Span) error
}

func (sel *selection) excludes(from, to core.Time) bool {
	return to < sel.from || sel.to != 0 && from >= sel.to
}

// scanner holds the state of one scan.
type scanner[T any] struct {
	*stream[T]
	selection
	all     Span // the rows of the whole scan; selection.span has those that are left
	columns *segment.Format[T]
	inFile  []segment.Condition // the conditions without the alternatives that the current file cannot meet
	visit   func(*T) error
	row     T
	resumed time.Time // the end of the last rest
	skipped error     // why rows were skipped
}

// scan is the one way to read rows. It calls visit for each row in order, holds no lock meanwhile, and needs memory for
// one row group. The row is overwritten afterwards, but a copy of it stays valid.
func (st *stream[T]) scan(ctx context.Context, sel selection, visit func(*T) error) (err error) {
	s := st.store
	if sel.span.Last > s.lastStored(st.id) || !spans(s.Readable(st.id)).covers(sel.span) {
		newest := s.newest[st.id].Load() // rows that are appended from now on may not be written yet
		if err := s.SyncAll(ctx); err != nil {
			return err
		}
		sel.span.Last = min(sel.span.Last, max(newest, s.lastStored(st.id)))
	}
	sel.span.First = max(sel.span.First, s.Catalogue().Expired[st.id]+1)
	sc := &scanner[T]{stream: st, selection: sel, all: sel.span, visit: visit, resumed: time.Now()}
	for err == nil && sc.span.First <= sc.span.Last {
		err = cmp.Or(sc.step(ctx), ctx.Err())
	}
	if err == nil || errors.Is(err, ErrStop) {
		return sc.skipped
	}
	return err
}

// step reads the next segment, or the next part of the tail. Rows can be sealed, rewritten or expire at any time, so it
// consults the catalogue again before it reports rows as missing.
func (sc *scanner[T]) step(ctx context.Context) error {
	c, seq := sc.store.Catalogue(), sc.span.end(sc.backward)
	g := c.Find(sc.id, seq)
	switch {
	case seq <= c.Expired[sc.id]:
		return sc.advance(Span{1, c.Expired[sc.id]})
	case sc.tailOnly:
		return sc.readTail(c, sc.span)
	case g == nil && seq > c.Sealed(sc.id):
		return sc.readTail(c, sc.span.within(Span{c.Sealed(sc.id) + 1, sc.span.Last}))
	case g == nil: // the catalogue of listFiles can have gaps
		return sc.readTail(c, sc.span.within(gapAround(c.Segments[sc.id], seq)))
	case sc.excludes(g.From, g.To) || sc.excludedByIndex(g, sc.conditions...):
		return sc.advance(SpanOf(g))
	case g.Lost:
		sc.skipped = cmp.Or(sc.skipped, fmt.Errorf("%s: %w", g.Name(), ErrLost))
		return sc.advance(SpanOf(g))
	case !sc.store.Has(g) && sc.store.InTail(g):
		return sc.readTail(nil, sc.span.within(SpanOf(g)))
	}
	f, err := sc.store.OpenLocal(g)
	if errors.Is(err, ErrMissing) && !errors.Is(sc.skipped, ErrMissing) { // wait only once for an unreachable bucket
		f, err = sc.store.OpenSegment(ctx, g)
	}
	switch {
	case errors.Is(err, ErrMissing) && sc.store.Catalogue().Find(sc.id, seq) != g:
		return nil
	case errors.Is(err, ErrMissing):
		sc.skipped = err
		return sc.advance(SpanOf(g))
	case err != nil:
		return err
	}
	defer f.Close()
	err = sc.readSegment(ctx, g, f)
	if errors.Is(err, segment.ErrDamaged) && errors.Is(sc.store.Scrub(g), ErrMissing) {
		return nil // continue with another copy
	}
	return err
}

// gapAround returns the rows around seq that none of the segments has. A later segment must exist.
func gapAround(list []*history.Segment, seq uint64) Span {
	i := slices.IndexFunc(list, func(g *history.Segment) bool { return g.First > seq })
	if i == 0 {
		return Span{1, list[i].First - 1}
	}
	return Span{list[i-1].Last + 1, list[i].First - 1}
}

// advance marks the next rows as done.
func (sc *scanner[T]) advance(done Span) error {
	if done = done.within(sc.span); sc.backward {
		sc.span.Last = done.First - 1
	} else {
		sc.span.First = done.Last + 1
	}
	if sc.progress == nil {
		return nil
	}
	return sc.progress(sc.all, sc.span)
}

// readTail reads the first rows of span. It reports a gap only if c is still the current catalogue.
func (sc *scanner[T]) readTail(c *history.Catalogue, span Span) error {
	if sc.fromMemory {
		if found, err := sc.readLatest(span); found {
			return err
		}
	}
	part, rows, err := sc.store.tails[sc.id].read(span, sc.backward)
	switch {
	case err != nil || rows == nil && c != sc.store.Catalogue():
		return err
	case rows == nil:
		sc.skipped = fmt.Errorf("%s %d to %d: %w", sc.id, part.First, part.Last, ErrMissing)
		return sc.advance(part)
	}
	return sc.each(part, func(seq uint64) (bool, error) {
		b := rows[seq-part.First]
		if len(sc.needles) > 0 && !slices.ContainsFunc(sc.needles, func(n []byte) bool { return bytes.Contains(b, n) }) {
			return false, nil
		}
		var h header
		d := wire.Decoder(b)
		if h.fields(d); sc.excludes(h.filed, h.filed) {
			return false, nil
		}
		sc.row = *new(T)
		sc.fields(&sc.row, d)
		if err := d.Finish(); err != nil || sc.header(&sc.row).seq != seq {
			sc.store.Discard(sc.id, Span{seq, seq}, cmp.Or(err, wire.ErrMalformed))
			sc.skipped = fmt.Errorf("%s %d: %w", sc.id, seq, ErrMissing)
			return false, nil
		}
		return true, nil
	})
}

// each visits the rows of a part. The function load puts a row into sc.row, or reports that the row is not wanted.
func (sc *scanner[T]) each(part Span, load func(seq uint64) (bool, error)) error {
	visited := 0
	for i := range part.Len() {
		seq := part.First + i
		if sc.backward {
			seq = part.Last - i
		}
		wanted, err := load(seq)
		if wanted && err == nil {
			if visited++; visited%yieldRows == 0 {
				sc.yield()
			}
			err = sc.visit(&sc.row)
		}
		if err != nil {
			return err
		}
	}
	sc.yield()
	return sc.advance(part)
}

// YieldTo makes all scans slow down when the node is short of CPU time. The function waiting returns
// the number of new calls that wait for a commit.
func (s *Store) YieldTo(waiting func() int) { s.waiting.Store(&waiting) }

// NoteRepair records that this node has just sent or received a batch of missing rows, and that more will follow. Until
// they are copied, the rows have fewer replicas than they should, so sealing and checking slow down in their favour.
func (s *Store) NoteRepair() { s.repaired.Store(new(time.Now())) }

// Repairing reports whether [Store.NoteRepair] was called within the last half second.
func (s *Store) Repairing() bool {
	at := s.repaired.Load()
	return at != nil && time.Since(*at) < repairPriority
}

// yield lets calls run. Gosched alone would not do: it leaves the scan a whole core, even if calls need that core.
func (sc *scanner[T]) yield() {
	runtime.Gosched()
	waiting, worked := sc.store.waiting.Load(), time.Since(sc.resumed)
	if waiting == nil || worked < workSlice {
		return
	}
	rest := max(sc.minRest, 2*(*waiting)()/runtime.GOMAXPROCS(0))
	switch {
	case sc.query:
		rest = min(rest, maxRest)
	case rest > maxUpkeepRest || sc.deferrable && sc.store.Repairing():
		rest = maxUpkeepRest
	}
	time.Sleep(min(worked, maxWork) * time.Duration(rest))
	sc.resumed = time.Now()
}

func (sc *scanner[T]) fileFormat() *segment.Format[T] {
	if sc.columns == nil {
		sc.columns = sc.format(core.Serials{})
	}
	return sc.columns
}

func (sc *scanner[T]) excludedByIndex(g *history.Segment, conditions ...segment.Condition) (excluded bool) {
	size := sc.store.files.get(idOf(g)).indexBytes
	if size == 0 || len(conditions) == 0 {
		return false
	}
	f, err := os.Open(sc.store.path(dirIndex, idOf(g)))
	if err == nil {
		defer f.Close()
		excluded, err = sc.fileFormat().Excludes(f, size, conditions)
	}
	if err != nil {
		sc.store.files.update(idOf(g), func(f *localFile) { f.indexBytes = 0 }) // Tidy builds the index again
	}
	return excluded
}

func (sc *scanner[T]) readSegment(ctx context.Context, g *history.Segment, f *os.File) error {
	file, err := sc.fileFormat().Open(f, g.Bytes, g.First, g.Last)
	if err != nil {
		return err
	}
	if sc.backward {
		slices.Reverse(file.Groups)
	}
	sc.inFile = slices.Clone(sc.conditions)
	for i, c := range sc.inFile {
		if c.Or != nil && sc.excludedByIndex(g, *c.Or) {
			sc.inFile[i].Or = nil
		}
	}
	for _, group := range file.Groups {
		part := sc.span.within(Span{group.First, group.Last})
		if part.First > part.Last {
			continue
		}
		selected, rows, err := sc.decompress(ctx, idOf(g), file, group)
		if err == nil {
			err = sc.each(part, func(seq uint64) (bool, error) {
				if selected == nil || !selected[seq-group.First] {
					return false, nil
				}
				return true, rows.Decode(seq, &sc.row)
			})
		}
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// decompress selects and reads the rows of a group. All scans together use only a part of the cores for this.
func (sc *scanner[T]) decompress(ctx context.Context, id fileID, file *segment.File[T], group segment.Group) ([]bool, *segment.Rows[T], error) {
	select {
	case sc.store.cores <- struct{}{}:
		defer func() { <-sc.store.cores }()
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
	selected, err := file.Select(group, sc.inFile)
	if selected == nil {
		return nil, nil, err
	}
	entry := sc.takeCached(id, Span{group.First, group.Last})
	if entry.rows == nil && sparse(selected) {
		rows, err := file.Rows(group, selected)
		return selected, rows, err
	}
	if entry.rows == nil {
		if entry.rows, err = file.Rows(group, nil); err != nil {
			return nil, nil, err
		}
	}
	sc.mu.Lock()
	defer sc.mu.Unlock()
	sc.recent = append(slices.Delete(sc.recent, 0, max(0, len(sc.recent)+1-cachedGroups)), entry)
	return selected, entry.rows, nil
}

// sparse reports whether so few rows are selected that the whole group is not worth keeping.
func sparse(selected []bool) bool {
	n := 0
	for _, wanted := range selected {
		if wanted {
			n++
		}
	}
	return n < len(selected)/4
}

// takeCached removes a group from the cache. The result has no rows if the group was not there.
func (st *stream[T]) takeCached(id fileID, span Span) cachedGroup[T] {
	st.mu.Lock()
	defer st.mu.Unlock()
	for i, entry := range st.recent {
		if entry.file == id && entry.Span == span {
			st.recent = slices.Delete(st.recent, i, i+1)
			return entry
		}
	}
	return cachedGroup[T]{file: id, Span: span}
}
