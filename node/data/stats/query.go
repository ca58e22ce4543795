package stats

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sort"

	bolt "go.etcd.io/bbolt"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/node/data/cdr"
)

// MaxRecount is the maximum number of CDRs or transfers that one query may read. A query reads rows only for the parts
// of its period that have no precomputed totals. Counting this many rows takes a few seconds.
const MaxRecount = 2_000_000

// ErrTooFine is returned if a query cannot be answered from stored totals, and would have to read more than
// [MaxRecount] individual records.
var ErrTooFine = errors.New("no totals are stored at this level of detail, and there are too many CDRs to count")

// Query selects the sums of a period, optionally filtered by one dimension and broken down by another.
type Query struct {
	From, To core.Time   // selects rows booked in [From, To)
	Cuts     []core.Time // ascending times between From and To that divide the period into steps
	By       Dimension
	Where    Dimension // dimension to filter by; All means no filter
	Name     string    // value that the dimension Where must have, such as an account ID
	// If EveryName is set, the query does not filter by one value of the dimension in Query.Where. It returns separate
	// totals for each value instead, such as for each customer. Key.Selected holds the value for each result row.
	EveryName bool
	// Last is the highest sequence number of a CDR or ledger transfer to include in the totals; 0 means no limit. The
	// limit applies only to the final minute of the query period. Use it to get totals that match the replicated state
	// at a particular log index.
	Last uint64
}

func (q *Query) selects() bool { return q.Where != All && !q.EveryName }

// Key identifies one row in the result of a statistics query.
type Key struct {
	Name                   string // value of the dimension By, such as an account ID; empty if there is none
	Selected               string // value of the dimension Where
	Step                   int
	Day                    int32 // UTC day, counted from 1970-01-01
	Currency, CostCurrency string
}

// Each runs a statistics query and passes the result to visit in pieces. A key may be visited many times, and the
// caller must add up its totals. The visit function must not retain the totals or use the store.
//
// Rows that are not yet on disk are left out, so that monitoring causes no disk syncs. Call [Store.Sync] first to
// include them.
func (s *Store) Each(ctx context.Context, q Query, visit func(Key, *Totals)) error {
	q.By = q.By.seenBy(q.Where)
	from := s.calls
	if max(q.By, q.Where) >= Book {
		from = s.ledger
	}
	if !from.behind.Load() {
		if _, err := from.follow(ctx, syncSteps); err != nil {
			return err
		}
	}
	err := from.each(ctx, q, MaxRecount, visit)
	if errors.Is(err, ErrTooFine) {
		s.refused.Add(1)
	}
	return err
}

// Sum returns the totals for each name in the dimension By. Their amounts may mix currencies; use [Store.Each] to keep
// currencies apart.
func (s *Store) Sum(ctx context.Context, q Query) (map[string]*Totals, error) {
	sums := map[string]*Totals{}
	return sums, s.Each(ctx, q, func(k Key, t *Totals) {
		if sums[k.Name] == nil {
			sums[k.Name] = new(Totals)
		}
		sums[k.Name].Add(t)
	})
}

// Margins returns the operator's profit by currency for each group of the query, such as each customer or gateway.
// Calls paid for by packages are excluded, because their CDRs do not show that revenue. So are calls whose cost is unknown.
func (s *Store) Margins(ctx context.Context, q Query) (map[string]map[string]billing.Amount, error) {
	margins := map[string]map[string]billing.Amount{}
	add := func(name, currency string, amount billing.Amount) {
		if amount == 0 {
			return
		}
		if margins[name] == nil {
			margins[name] = map[string]billing.Amount{}
		}
		margins[name][currency] += amount
	}
	return margins, s.Each(ctx, q, func(k Key, t *Totals) {
		add(k.Name, k.Currency, t.Revenue()-t.Amount(PackageRevenue)-t.Amount(UnpricedRevenue))
		add(k.Name, k.CostCurrency, t.Amount(PackageCost)-t.Amount(Cost))
	})
}

// Complete reports whether the statistics include every CDR and ledger transfer booked at or after the given time. It
// ignores those with sequence numbers above lastCDR and lastTransfer.
func (s *Store) Complete(ctx context.Context, from core.Time, lastCDR, lastTransfer uint64) bool {
	whole := s.Backlog(lastCDR, lastTransfer) == 0
	for _, each := range []*series{s.calls, s.ledger} {
		err := each.exclusively(ctx, func() error {
			whole = whole && (each.skipped.last == 0 || from > each.skipped.before)
			return nil
		})
		whole = whole && err == nil
	}
	return whole
}

// scan holds the state of a running query.
type scan struct {
	Query
	view    view
	codec   codec
	visit   func(Key, *Totals)
	ahead   core.Time // see progress
	last    Key       // of the previous cell, whose names the next cell usually shares
	edges   []edge
	readers []*blockReader // the blocks that have not been emitted yet; those beyond the length are reused
}

// edge is a time range of a query for which there are no precomputed totals, so its rows must be read one by one. An
// edge never crosses a day boundary or a boundary between the query's time steps.
type edge struct {
	from, to core.Time
	rows     cdr.Span // range of rows that may belong to this part of the period
}

func (s *series) each(ctx context.Context, q Query, maxRecount int, visit func(Key, *Totals)) error {
	sc := &scan{Query: q, view: view{first: q.Where, second: q.By}, visit: visit, codec: s.codec}
	index := viewFor(s.views, q.Where, q.By)
	if index >= 0 {
		sc.view = s.views[index]
	}
	var tx *bolt.Tx
	var open period
	err := s.exclusively(ctx, func() (err error) {
		if err := s.load(ctx); err != nil || s.open.first == 0 {
			return err
		}
		open, sc.ahead = s.open, s.ahead.at
		if sc.readOpen(s, index); s.db != nil {
			tx, err = s.db.Begin(false)
		}
		return err
	})
	if tx != nil {
		readAhead(tx)
		err = errors.Join(guarded(func() error { return sc.readStored(ctx, tx, &open) }), tx.Rollback())
		if errors.Is(err, ErrDamaged) {
			err = errors.Join(err, s.exclusively(ctx, s.discard))
		}
	}
	if err != nil {
		return err
	}
	return sc.recount(ctx, s.source, maxRecount)
}

// stepAt returns the index and the end time of the time step that contains t. A query divides its period into such
// steps.
func (sc *scan) stepAt(t core.Time) (step int, end core.Time) {
	if step, _ = slices.BinarySearch(sc.Cuts, t+1); step < len(sc.Cuts) {
		return step, sc.Cuts[step]
	}
	return step, sc.To
}

// fits reports whether the query can use the precomputed sums for the interval [from, to) as they are. This requires
// that such sums are stored for the query's view, and that the interval lies within a single time step of the result.
func (sc *scan) fits(from, to core.Time) bool {
	_, end := sc.stepAt(from)
	return sc.view.retention != retention{} && sc.From <= from && to <= end && (sc.Last == 0 || to <= floor(sc.To-1, minute))
}

// readOpen adds the newest minute's statistics, which are still in memory, to the query result. If the query cannot use
// the totals of a whole minute, readOpen instead notes that the CDRs of that minute must be read individually.
func (sc *scan) readOpen(s *series, index int) {
	if sc.fits(s.open.at, s.newest+1) {
		sc.emitTable(s.open.at, &s.tables[index])
		return
	}
	for t := max(sc.From, s.open.at); t < min(sc.To, s.newest+1); {
		_, end := sc.stepAt(t)
		sc.edges = append(sc.edges, edge{t, end, cdr.Span{First: s.open.first, Last: s.counted.Load()}})
		t = end
	}
}

// readStored reads the precomputed totals for the query's time range, except for the newest minute. It uses the
// coarsest totals that fit, such as a day instead of its minutes. Any interval that has no suitable total is added to
// sc.edges, and is later computed from the individual CDRs or transfers.
func (sc *scan) readStored(ctx context.Context, tx *bolt.Tx, open *period) error {
	oldest, _ := tx.Bucket(bucketMinutes).Cursor().First()
	if oldest == nil {
		return nil
	}
	now := open.start()
	for t := max(sc.From, floor(timeOfKey(oldest), day)); t < min(sc.To, now) && ctx.Err() == nil; {
		if g := sc.coarsest(t, now); g >= 0 {
			if err := sc.addBlock(tx.Bucket(sc.view.bucket(g)), t); err != nil {
				return err
			}
			t += grains[g]
			continue
		}
		_, end := sc.stepAt(t)
		from, end := t, min(end, now, floor(t, day)+day)
		for t < end && sc.coarsest(t, now) < 0 {
			t = min(floor(t, minute)+minute, end)
		}
		rows := cdr.Span{First: firstRow(tx, floor(from, minute), open.first), Last: firstRow(tx, t, open.first) - 1}
		sc.edges = append(sc.edges, edge{from, t, rows})
	}
	return cmp.Or(ctx.Err(), sc.emitBlocks())
}

// coarsest selects the longest period that starts at t and has precomputed sums that the query can use. It returns the
// index of the period's length in the array grains, or -1 if there is no such period.
func (sc *scan) coarsest(t, now core.Time) int {
	for g, length := range slices.Backward(grains[:]) {
		if t%length == 0 && t+length <= now && sc.fits(t, t+length) && sc.view.keeps(g, t, max(now, sc.ahead)) {
			return g
		}
	}
	return -1
}

// recount reads individual rows for the parts of the query period that have no precomputed totals (sc.edges). It
// returns ErrTooFine if the number of rows exceeds the given budget. A query for a single account or mapping gateway
// finds its rows through an index. Any other query knows the number of rows in advance and checks the budget before reading.
func (sc *scan) recount(ctx context.Context, from source, budget int) error {
	of, rows := sc.party(), 0
	for _, e := range sc.edges {
		rows += int(e.rows.Len())
	}
	if of == (cdr.Party{}) && rows > budget {
		return ErrTooFine
	}
	for i := range sc.edges {
		e := &sc.edges[i]
		e.rows.Last = min(e.rows.Last, cmp.Or(sc.Last, e.rows.Last))
	}
	edges := slices.DeleteFunc(sc.edges, func(e edge) bool { return e.rows.First > e.rows.Last })
	slices.SortFunc(edges, func(a, b edge) int { return cmp.Compare(a.from, b.from) })
	var b batch
	var cells table
	b.drain = func() error {
		if budget -= len(b.rows); budget < 0 {
			return ErrTooFine
		}
		sc.emitRows(&b, edges, &cells)
		b.reset()
		return ctx.Err()
	}
	for rest := edges; len(rest) > 0; {
		span := rest[0].rows // adjacent edges share one scan, so that no part of a file is decompressed twice
		for ; len(rest) > 0 && rest[0].rows.First <= span.Last+1; rest = rest[1:] {
			span.Last = max(span.Last, rest[0].rows.Last)
		}
		if err := from.read(ctx, span, of, &b); err != nil {
			return err
		}
	}
	return b.drain()
}

// emitRows adds the rows of a batch that lie within the edges to the query result. It uses cells as a buffer.
func (sc *scan) emitRows(b *batch, edges []edge, cells *table) {
	for rows := b.rows; len(rows) > 0; {
		i := sort.Search(len(edges), func(i int) bool { return edges[i].to > rows[0].at })
		if i == len(edges) || rows[0].at < edges[i].from {
			rows = rows[1:]
			continue
		}
		for cells.reset(); len(rows) > 0 && edges[i].from <= rows[0].at && rows[0].at < edges[i].to; rows = rows[1:] {
			cells.count(&sc.view, b.facts[rows[0].from:rows[0].to])
		}
		sc.emitTable(edges[i].from, cells)
	}
}

// party returns the query's filter if the store has an index for it.
func (q *Query) party() (of cdr.Party) {
	switch {
	case q.EveryName:
	case q.Where == MappingGateway:
		of.MappingGateway = q.Name
	case slices.Contains([]Dimension{Customer, Carrier, Reseller, Book}, q.Where):
		of.Account = q.Name
	}
	return of
}

func (sc *scan) emitTable(at core.Time, t *table) {
	var totals Totals
	for cell, i := range t.index {
		if key, ok := sc.keyOf(at, []byte(cell)); ok {
			sc.visit(key, t.totals(&totals, i))
		}
	}
}

// mergedBlocks is the number of blocks that a query reads side by side. The cells of one name then follow each other, so
// that the caller finds its sum in the CPU's cache, even if there are 100,000 names.
const mergedBlocks = 64

// addBlock adds a block to the query result, at the latest with the next call of emitBlocks.
func (sc *scan) addBlock(b *bolt.Bucket, start core.Time) error {
	var prefix []byte
	if sc.selects() && sc.Where == sc.view.first {
		prefix = appendName(nil, sc.Name)
	}
	n := len(sc.readers)
	if sc.readers = slices.Grow(sc.readers, 1)[:n+1]; sc.readers[n] == nil {
		sc.readers[n] = &blockReader{codec: sc.codec}
	}
	if sc.readers[n].seek(b, start, prefix); n+1 < mergedBlocks && !sc.selects() { // a filter leaves too few cells to pay for the merging
		return nil
	}
	return sc.emitBlocks()
}

func (sc *scan) emitBlocks() error {
	readers, t := sc.readers, new(Totals)
	sc.readers = readers[:0]
	return merge(readers, func(r *blockReader) {
		if key, ok := sc.keyOf(timeOfKey(r.start), r.key); ok {
			clear(t[:])
			t.addEncoded(r.totals)
			sc.visit(key, t)
		}
	})
}

// keyOf decodes the key of a cell and reports whether the query selects the cell.
func (sc *scan) keyOf(at core.Time, cell []byte) (_ Key, selected bool) {
	first, rest := cutName(cell)
	currency, rest := cutName(rest)
	costCurrency, second := cutName(rest)
	name := func(d Dimension) []byte {
		switch d {
		case All:
			return nil
		case sc.view.first:
			return first
		}
		return second
	}
	if sc.selects() && string(name(sc.Where)) != sc.Name {
		return Key{}, false
	}
	k := &sc.last
	k.Step, _ = sc.stepAt(at)
	k.Day = core.DayOf(at)
	setName(&k.Name, name(sc.By))
	setName(&k.Selected, name(sc.Where))
	setName(&k.Currency, currency)
	setName(&k.CostCurrency, costCurrency)
	return *k, true
}

// setName allocates a string only if the name has changed.
func setName(s *string, name []byte) {
	if *s != string(name) {
		*s = string(name)
	}
}
