package stats

import (
	"cmp"
	"context"
	"errors"
	"slices"

	bolt "go.etcd.io/bbolt"

	"tandem/billing"
	"tandem/fsm"
	"tandem/node/data/cdr"
)

// MaxRecount bounds the rows that one query may count because no sums fit: some seconds of work.
const MaxRecount = 2_000_000

// ErrTooFine refuses a query that would have to count more than [MaxRecount] rows.
var ErrTooFine = errors.New("no sums are kept at this detail, and the records are too many to count")

// Query selects sums.
type Query struct {
	From, To fsm.Time   // booked at or after, and before
	Cuts     []fsm.Time // ascending times between them that divide the period into steps
	By       Dimension
	Where    Dimension // All: no selection
	Name     string    // of what Where selects
	// EveryName selects all names of Where, and Key.Selected tells them apart.
	EveryName bool
	// Last leaves out later rows of the period's last minute, so that the sums are those of
	// one log index. 0: none are left out.
	Last uint64
}

func (q *Query) selects() bool { return q.Where != All && !q.EveryName }

// Key says what some totals are of.
type Key struct {
	Name                   string // in the dimension By; empty: the calls have none
	Selected               string // in the dimension Where
	Step                   int
	Day                    int32 // UTC, counted from 1970
	Currency, CostCurrency string
}

// Each visits totals that add up to what a query selects; a key may come many times. It does
// not wait for rows on their way to the disk, so that watching causes no syncs: see [Store.Sync].
// The visitor must neither keep the totals nor use the store.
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

// Sum returns the totals of each name. Their money may mix currencies: [Store.Each] tells those apart.
func (s *Store) Sum(ctx context.Context, q Query) (map[string]*Totals, error) {
	sums := map[string]*Totals{}
	return sums, s.Each(ctx, q, func(k Key, t *Totals) {
		if sums[k.Name] == nil {
			sums[k.Name] = new(Totals)
		}
		sums[k.Name].Add(t)
	})
}

// Margins returns what the house has gained with each name, by currency. Calls that packages
// have paid for are left out: their revenue is not in their records.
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

// Complete reports whether all rows from a time on, up to two sequences, are counted.
func (s *Store) Complete(ctx context.Context, from fsm.Time, lastCDR, lastTransfer uint64) bool {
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

// scan is a query under way.
type scan struct {
	Query
	view   view
	visit  func(Key, *Totals)
	names  map[string]string // so that each is allocated once
	edges  []edge
	reader blockReader
}

// edge is a part of the period, within one step and one day, that no sums fit into.
type edge struct {
	from, to fsm.Time
	rows     cdr.Span // that may be in it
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

// stepAt returns the step that a time is in, and its end.
func (sc *scan) stepAt(t fsm.Time) (step int, end fsm.Time) {
	if step, _ = slices.BinarySearch(sc.Cuts, t+1); step < len(sc.Cuts) {
		return step, sc.Cuts[step]
	}
	return step, sc.To
}

// fits reports whether the sums of a period can be taken as they are.
func (sc *scan) fits(from, to fsm.Time) bool {
	_, end := sc.stepAt(from)
	return sc.view.retention != retention{} && sc.From <= from && to <= end && (sc.Last == 0 || to <= floor(sc.To-1, minute))
}

// readOpen reads the minute that is in memory.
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

// readStored covers the time before the open minute with the coarsest blocks that fit.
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

// coarsest returns the grain of the longest block that begins at t and can be used, or -1.
func (sc *scan) coarsest(t, now fsm.Time) int {
	for g, length := range slices.Backward(grains[:]) {
		if t%length == 0 && t+length <= now && sc.fits(t, t+length) && sc.view.keeps(g, t, now) {
			return g
		}
	}
	return -1
}

// recount counts the edges from their rows. Those of an account are found by an index; how many
// all others are is known beforehand.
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

func (sc *scan) emitTable(at fsm.Time, t *table) {
	var totals Totals
	for cell, i := range t.index {
		if key, ok := sc.keyOf(at, []byte(cell)); ok {
			sc.visit(key, t.totals(&totals, i))
		}
	}
}

func (sc *scan) emitBlock(b *bolt.Bucket, start fsm.Time) error {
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

// keyOf reads the key of a cell, if the query selects it.
func (sc *scan) keyOf(at fsm.Time, cell []byte) (_ Key, selected bool) {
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
	return Key{sc.intern(name(sc.By)), sc.intern(name(sc.Where)), step, fsm.DayOf(at), sc.intern(currency), sc.intern(costCurrency)}, true
}

func (sc *scan) intern(name []byte) string {
	s, ok := sc.names[string(name)]
	if !ok {
		s = string(name)
		sc.names[s] = s
	}
	return s
}
