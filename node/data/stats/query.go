package stats

import (
	"cmp"
	"context"
	"errors"
	"slices"

	bolt "go.etcd.io/bbolt"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/node/data/cdr"
)

// MaxRecount is the maximum number of CDRs or transfers that one query may read for the parts of its period that no
// stored sums cover. Counting that many rows takes a few seconds.
const MaxRecount = 2_000_000

// ErrTooFine is returned for a query that would have to count more than [MaxRecount] rows.
var ErrTooFine = errors.New("no sums are kept at this detail, and the records are too many to count")

// Query selects the sums of a period, optionally filtered by one dimension and broken down by another.
type Query struct {
	From, To core.Time   // selects rows booked in [From, To)
	Cuts     []core.Time // ascending times between From and To that divide the period into steps
	By       Dimension
	Where    Dimension // dimension to filter by; All means no filter
	Name     string    // value that the dimension Where must have, such as an account ID
	// EveryName selects all names in the dimension Where. Key.Selected then holds the name that the totals belong to.
	EveryName bool
	// Last is the sequence number of the last row to count in the period's last minute, so that the sums correspond to
	// one log index. If Last is 0, all rows are counted.
	Last uint64
}

func (q *Query) selects() bool { return q.Where != All && !q.EveryName }

// Key identifies what a set of totals refers to.
type Key struct {
	Name                   string // value of the dimension By, such as an account ID; empty if there is none
	Selected               string // value of the dimension Where
	Step                   int
	Day                    int32 // UTC day, counted from 1970-01-01
	Currency, CostCurrency string
}

// Each calls visit with partial totals that add up to the result of a query. The same key may be visited many times.
// Each does not wait for rows that are not yet on disk, so that monitoring causes no disk syncs; call [Store.Sync]
// first to include them. The visit function must not retain the totals or use the store.
func (s *Store) Each(ctx context.Context, q Query, visit func(Key, *Totals)) error {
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

// Margins returns the operator's profit for each name, by currency. Calls paid for by packages are excluded, because
// their CDRs do not show that revenue.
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
		add(k.Name, k.Currency, t.Revenue()-t.Amount(PackageRevenue))
		add(k.Name, k.CostCurrency, t.Amount(PackageCost)-t.Amount(Cost))
	})
}

// Complete reports whether all rows booked at or after from have been counted, up to the sequence numbers lastCDR and
// lastTransfer.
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
	view   view
	visit  func(Key, *Totals)
	names  map[string]string // interned names, so that each is allocated only once
	edges  []edge
	reader blockReader
}

// edge is a part of the period that no stored sums cover, so its rows must be counted. It lies within one step and one
// day.
type edge struct {
	from, to core.Time
	rows     cdr.Span // range of rows that may fall in the edge
}

func (s *series) each(ctx context.Context, q Query, maxRecount int, visit func(Key, *Totals)) error {
	sc := &scan{Query: q, view: view{first: q.Where, second: q.By}, visit: visit, names: map[string]string{}, reader: blockReader{codec: s.codec}}
	index := viewFor(s.views, q.Where, q.By)
	if index >= 0 {
		sc.view = s.views[index]
	}
	var tx *bolt.Tx
	var open period
	err := s.exclusively(ctx, func() (err error) {
		if err := s.load(); err != nil || s.open.first == 0 {
			return err
		}
		open = s.open
		if sc.readOpen(s, index); s.db != nil {
			tx, err = s.db.Begin(false)
		}
		return err
	})
	if tx != nil {
		readAhead(tx)
		err = errors.Join(sc.readStored(ctx, tx, &open), tx.Rollback())
	}
	if err != nil {
		return err
	}
	return sc.recount(ctx, s.source, maxRecount)
}

// stepAt returns the index and the end time of the step that contains t.
func (sc *scan) stepAt(t core.Time) (step int, end core.Time) {
	if step, _ = slices.BinarySearch(sc.Cuts, t+1); step < len(sc.Cuts) {
		return step, sc.Cuts[step]
	}
	return step, sc.To
}

// fits reports whether the query can use the precomputed sums for [from, to) without splitting them. The interval must
// lie within one step of the query, and the query's view must be stored.
func (sc *scan) fits(from, to core.Time) bool {
	_, end := sc.stepAt(from)
	return sc.view.retention != retention{} && sc.From <= from && to <= end && (sc.Last == 0 || to <= floor(sc.To-1, minute))
}

// readOpen reads the newest minute, whose sums are still in memory. If the query cannot use those sums as a whole, it
// records the minute's rows for recounting.
func (sc *scan) readOpen(s *series, index int) {
	if sc.fits(s.open.at, s.newest+1) {
		sc.emitTable(s.open.at, &s.open.tables[index])
		return
	}
	for t := max(sc.From, s.open.at); t < min(sc.To, s.newest+1); {
		_, end := sc.stepAt(t)
		sc.edges = append(sc.edges, edge{t, end, cdr.Span{First: s.open.first, Last: s.counted.Load()}})
		t = end
	}
}

// readStored reads the stored sums for the time before the newest minute, using the longest periods that fit the query.
// It records the remaining intervals in sc.edges for recounting.
func (sc *scan) readStored(ctx context.Context, tx *bolt.Tx, open *period) error {
	oldest, _ := tx.Bucket(bucketMinutes).Cursor().First()
	if oldest == nil {
		return nil
	}
	now := open.start()
	for t := max(sc.From, floor(timeOfKey(oldest), day)); t < min(sc.To, now) && ctx.Err() == nil; {
		if g := sc.coarsest(t, now); g >= 0 {
			if err := sc.emitBlock(tx.Bucket(sc.view.bucket(g)), t); err != nil {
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
	return ctx.Err()
}

// coarsest returns the index in grains of the longest period that begins at t and whose stored sums the query can use,
// or -1 if there is none.
func (sc *scan) coarsest(t, now core.Time) int {
	for g, length := range slices.Backward(grains[:]) {
		if t%length == 0 && t+length <= now && sc.fits(t, t+length) && sc.view.keeps(g, t, now) {
			return g
		}
	}
	return -1
}

// recount counts the rows in the parts of the period that no stored sums cover (sc.edges). It returns ErrTooFine if
// there are more rows than budget. The rows of a single account are found through an index. For any other query, the
// number of rows is known in advance and is checked first.
func (sc *scan) recount(ctx context.Context, from source, budget int) error {
	account, rows := "", 0
	if slices.Contains([]Dimension{Customer, Carrier, Agent, Book}, sc.Where) && !sc.EveryName {
		account = sc.Name
	}
	for _, e := range sc.edges {
		rows += int(e.rows.Len())
	}
	if account == "" && rows > budget {
		return ErrTooFine
	}
	var b batch
	var cells table
	for _, e := range sc.edges {
		last := min(e.rows.Last, cmp.Or(sc.Last, e.rows.Last))
		for first := e.rows.First; first <= last; first += stepRows {
			if err := cmp.Or(ctx.Err(), b.load(from, cdr.Span{First: first, Last: min(first+stepRows-1, last)}, account)); err != nil {
				return err
			}
			if budget -= len(b.rows); budget < 0 {
				return ErrTooFine
			}
			cells.reset()
			for _, r := range b.rows {
				if e.from <= r.at && r.at < e.to {
					cells.count(&sc.view, b.facts[r.from:r.to])
				}
			}
			sc.emitTable(e.from, &cells)
		}
	}
	return nil
}

func (sc *scan) emitTable(at core.Time, t *table) {
	var totals Totals
	for cell, i := range t.index {
		if key, ok := sc.keyOf(at, []byte(cell)); ok {
			sc.visit(key, t.totals(&totals, i))
		}
	}
}

func (sc *scan) emitBlock(b *bolt.Bucket, start core.Time) error {
	var prefix []byte
	if sc.selects() && sc.Where == sc.view.first {
		prefix = appendName(nil, sc.Name)
	}
	r, t := &sc.reader, new(Totals)
	for r.seek(b, start, prefix); r.next(); {
		if key, ok := sc.keyOf(start, r.key); ok {
			clear(t[:])
			t.addEncoded(r.totals)
			sc.visit(key, t)
		}
	}
	return r.err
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
	step, _ := sc.stepAt(at)
	return Key{sc.intern(name(sc.By)), sc.intern(name(sc.Where)), step, core.DayOf(at), sc.intern(currency), sc.intern(costCurrency)}, true
}

func (sc *scan) intern(name []byte) string {
	s, ok := sc.names[string(name)]
	if !ok {
		s = string(name)
		sc.names[s] = s
	}
	return s
}
