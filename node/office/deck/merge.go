package deck

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/node/client"
)

// Mode says what a deck means for the codes that it does not name.
type Mode string

// The modes.
const (
	Replace Mode = "replace" // they lose their price, at its first date
	Update  Mode = "update"  // they keep it
	Close   Mode = "close"   // they keep it; those that it names lose theirs
)

// Bounds of what a merge names; all are counted.
const (
	maxMoves = 10
	maxNamed = 50
)

// Merge returns the rows of a version that begins at now, what a deck changes in it, and the
// codes that lose their price. old are the rows of the table in order. No row of the deck counts
// before from. A code of the deck is wholly as the deck says, from its first date there; until then
// it keeps what it has. The rows come in chunks of one command each, with those of a code together.
func Merge(old iter.Seq[*fsm.RateRow], d *Deck, mode Mode, now, from fsm.Instant) (chunks []fsm.PackedRates, out client.Import, lost []string) {
	m := merger{column: d.priceColumn, mode: mode, now: now, from: max(now, from), begins: max(now, from, d.Begins), weeks: weeks{}}
	m.out.Moves, m.out.Tenfold, m.out.Lost = []client.PriceMove{}, []client.PriceMove{}, []string{}
	m.out.Reading = d.Reading
	file, says := d.order, []Row(nil)
	next, stop := iter.Pull(groups(old))
	defer stop()
	have, more := next()
	for more || len(file) > 0 {
		order := 1
		switch {
		case !more:
		case len(file) == 0:
			order = -1
		default:
			order = cmp.Compare(have[0].Prefix, d.code(file[0]))
		}
		var was []fsm.RateRow
		says = says[:0]
		if order <= 0 {
			was = have
		}
		if order >= 0 {
			for code := d.code(file[0]); len(file) > 0 && d.code(file[0]) == code; file = file[1:] {
				says = append(says, d.unpack(file[0]))
			}
			m.out.Codes++
		}
		if m.code(was, says); len(m.rows) >= blockRows {
			m.pack()
		}
		if order <= 0 {
			have, more = next()
		}
	}
	m.pack()
	return m.chunks, m.out, m.lost
}

func (m *merger) pack() {
	if len(m.rows) > 0 {
		m.out.Rows += len(m.rows)
		m.chunks, m.rows = append(m.chunks, fsm.PackRates(m.rows)), m.rows[:0]
	}
}

// groups yields the rows of each prefix together. They are good until the next ones.
func groups(rows iter.Seq[*fsm.RateRow]) iter.Seq[[]fsm.RateRow] {
	return func(yield func([]fsm.RateRow) bool) {
		var group []fsm.RateRow
		for r := range rows {
			if len(group) > 0 && group[0].Prefix != r.Prefix {
				if !yield(group) {
					return
				}
				group = group[:0]
			}
			group = append(group, *r)
		}
		if len(group) > 0 {
			yield(group)
		}
	}
}

type merger struct {
	column    string
	mode      Mode
	now, from fsm.Instant
	begins    fsm.Instant // of the earliest row
	weeks     weeks
	chunks    []fsm.PackedRates
	rows      []fsm.RateRow // not packed yet
	out       client.Import
	lost      []string
}

// code settles what one code has, and is said to have.
func (m *merger) code(was []fsm.RateRow, says []Row) {
	was = m.shortest(was, math.MaxUint32)
	start := len(m.rows)
	switch {
	case len(says) > 0:
		m.named(was, says)
	case m.mode != Replace:
		m.rows = append(m.rows, was...)
	default:
		for _, r := range was {
			if r.Until = endBy(r, m.begins); r.Until > max(r.From, m.now) {
				m.rows = append(m.rows, r)
			}
		}
	}
	if now := m.rows[start:]; len(was) > 0 || len(now) > 0 {
		m.count(was, now, says)
	}
}

// shortest writes the ordered rows of a code in one form, so that they can be compared: without
// what is over, without dates that have passed, and from some time on without a date at which
// nothing changes. One before that stays: a price that is set later may end there.
func (m *merger) shortest(rows []fsm.RateRow, since fsm.Instant) []fsm.RateRow {
	out := rows[:0]
	for _, r := range rows {
		if r.Until != 0 && r.Until <= max(m.now, r.From) {
			continue
		}
		if r.From <= m.now {
			r.From = 0
		}
		if n := len(out); n > 0 && out[n-1].Until == r.From && r.From >= since {
			longer := r
			if longer.From, longer.Until = out[n-1].From, out[n-1].Until; longer == out[n-1] {
				out[n-1].Until = r.Until
				continue
			}
		}
		out = append(out, r)
	}
	return out
}

// named takes the rows of the deck, and keeps those that there are until these take over.
func (m *merger) named(was []fsm.RateRow, says []Row) {
	start, first := len(m.rows), says[0].From
	for i := range says {
		first = min(first, says[i].From)
		if m.mode != Close && !says[i].Close {
			r := says[i].RateRow
			r.From = max(r.From, m.from)
			if r.Area == "" && len(was) > 0 { // the file has no names
				r.Area = was[0].Area
			}
			m.rows = append(m.rows, r)
		}
	}
	for _, r := range was {
		r.Until = endBy(r, max(m.takeOver(says, r.Period, first), m.from))
		m.rows = append(m.rows, r)
	}
	now := m.rows[start:]
	slices.SortFunc(now, func(a, b fsm.RateRow) int {
		return cmp.Or(cmp.Compare(a.Period, b.Period), cmp.Compare(a.From, b.From))
	})
	now = m.shortest(now, max(first, m.from))
	m.rows = m.rows[:start+len(now)]
	if m.supersedes(was, now) && len(m.out.Superseded) < maxNamed {
		m.out.Superseded = append(m.out.Superseded, was[0].Prefix)
	}
}

func endBy(r fsm.RateRow, latest fsm.Instant) fsm.Instant {
	return min(cmp.Or(r.Until, latest), latest)
}

// takeOver returns when the ordered rows of a deck take the place of an old one for some period: at
// their first date for that period. An old price for all hours fills the gaps until each of their
// periods has begun. Any other ends when the first begins that shares hours with it, else at first,
// their earliest date.
func (m *merger) takeOver(says []Row, period string, first fsm.Instant) fsm.Instant {
	last, shared := first, fsm.Instant(math.MaxUint32)
	for i := range says {
		if says[i].Period == period {
			return says[i].From
		}
		if i == 0 || says[i].Period != says[i-1].Period {
			if last = max(last, says[i].From); m.weeks.overlap(period, says[i].Period) {
				shared = min(shared, says[i].From)
			}
		}
	}
	switch {
	case period == "":
		return last
	case shared <= last:
		return shared
	}
	return first
}

// supersedes reports whether a price that was to come for a code no longer does.
func (m *merger) supersedes(was, now []fsm.RateRow) bool {
	return slices.ContainsFunc(was, func(old fsm.RateRow) bool {
		return old.From > m.now && !slices.ContainsFunc(now, func(r fsm.RateRow) bool {
			return r.Period == old.Period && r.Price == old.Price && r.From <= old.From && (r.Until == 0 || r.Until > old.From)
		})
	})
}

// count says what has become of a code.
func (m *merger) count(was, now []fsm.RateRow, says []Row) {
	before, after := present(was, m.now), last(now)
	line := 0
	if len(says) > 0 {
		line = int(says[0].Line)
	}
	switch {
	case slices.Equal(was, now):
		m.out.Unchanged++
		return
	case len(was) == 0:
		m.out.Added++
	case after == nil || after.Until != 0, m.losesHours(was, now):
		m.out.Removed++
		m.lost = append(m.lost, was[0].Prefix)
		m.out.Lost = m.lost[:min(len(m.lost), maxNamed)]
	case after.Price > before.Price:
		m.out.Raised++
		m.move(before, after, line)
	case after.Price < before.Price:
		m.out.Lowered++
		m.move(before, after, line)
	default:
		m.out.Altered++
	}
	if after != nil && (after.From > m.now || after.Until > m.now) {
		m.out.Later++
	}
}

// present returns the row that is in force for most hours, or the first that will be.
func present(rows []fsm.RateRow, now fsm.Instant) *fsm.RateRow {
	for i := range rows {
		if rows[i].From <= now {
			return &rows[i]
		}
	}
	if len(rows) > 0 {
		return &rows[0]
	}
	return nil
}

// last returns the row that is in force for most hours in the end.
func last(rows []fsm.RateRow) (found *fsm.RateRow) {
	for i := range rows {
		if found == nil || rows[i].Period == found.Period || found.Until != 0 && rows[i].Until == 0 {
			found = &rows[i]
		}
	}
	return found
}

// move keeps a change of price if it is among the largest, and one by ten.
func (m *merger) move(before, after *fsm.RateRow, line int) {
	p := client.PriceMove{Prefix: after.Prefix, Area: after.Area, Old: before.Price, New: after.Price, Row: line, Column: m.column}
	if after.From > m.now {
		p.From = client.Time{Time: time.Unix(int64(after.From), 0).UTC()}
	}
	if factor(p) >= 10 && len(m.out.Tenfold) < maxNamed {
		m.out.Tenfold = append(m.out.Tenfold, p)
	}
	if len(m.out.Moves) == maxMoves && factor(p) < factor(m.out.Moves[maxMoves-1]) {
		return
	}
	at, _ := slices.BinarySearchFunc(m.out.Moves, p, func(a, b client.PriceMove) int { return cmp.Compare(factor(b), factor(a)) })
	if at < maxMoves {
		m.out.Moves = slices.Insert(m.out.Moves, at, p)
		m.out.Moves = m.out.Moves[:min(len(m.out.Moves), maxMoves)]
	}
}

// factor is how many times the larger price is the smaller one.
func factor(p client.PriceMove) float64 {
	small, large := min(p.Old, p.New), max(p.Old, p.New)
	if small == 0 {
		small = billing.Price(1)
	}
	return float64(large) / float64(small)
}
