// Package deck reads price lists as carriers send them: CSV of any make, and XLSX.
// What a file does not say by itself (which column is the price, whether 1/2/2026 is in
// January) is never guessed when it could be something else: the reader says what it
// lacks, and a stored layout answers. It knows no rate tables; [Merge] says what a deck
// makes of one. [ReadCalls] reads a carrier's calls from the same formats, and [Offer] makes
// the list that a customer gets.
//
//	d, err := deck.Read(file, deck.Options{Layout: layout, Zone: zone})
//	if len(d.Problems) > 0 { ... }         // each with its row and column
//	m := deck.Merge(rowsInForce, d, deck.Replace, ...)
package deck

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"tandem/fsm"
	"tandem/node/client"
	"tandem/node/office/deck/xlsx"
)

// Bounds of what a file may hold. What is beyond them is refused by name.
const (
	MaxRows     = 2_000_000 // codes, after ranges have been written out
	maxProblems = 1000      // that are named; all are counted
	maxTitle    = 50        // rows above the heading
	maxColumns  = 200
	maxRange    = 10_000  // codes of one range
	maxCell     = 100_000 // codes of one cell
	maxRowBytes = 1 << 20
	maxShown    = 60   // bytes of a value in a message
	sampleRows  = 2000 // that say how numbers and dates are written
)

// Options are what a reader knows beside the file.
type Options struct {
	Layout client.DeckLayout
	Zone   fsm.Zone // of dates that name none
	Now    fsm.Time // 0: no date is known to be still to come
	// Dated: the operator says when the list counts, in place of a remark above its heading.
	Dated bool
	// CodesOnly: the file takes codes out of service, and needs no prices.
	CodesOnly bool
	MaxRows   int // 0: [MaxRows]
}

// Row is a price, or the end of one.
type Row struct {
	fsm.RateRow
	Line  int32 // of the file, from 1
	Close bool  // the carrier serves the code no more, from RateRow.From on
	end   ending
}

// ending is what else a row says of a code's end.
type ending uint8

const (
	atEndDate ending = 1 + iota // the code is deleted at the end date of the row
	blocked                     // whatever price it has
)

// Problem is something in the file that cannot be right.
type Problem struct {
	Row     int
	Column  string // heading; empty: the row as a whole
	Value   string
	Message string
}

// Deck is what a file says.
type Deck struct {
	Reading  client.DeckReading // how the file was understood
	Total    int                // rows with prices, right and wrong
	Wrong    int
	Problems []Problem   // at most 1,000 of the wrong ones, by row
	Begins   fsm.Instant // of its earliest row; 0: one has no date

	priceColumn string            // the title of the price that a merge compares
	blocks      []fsm.PackedRates // the rows in the order of the file
	order       []entry
}

// entry is where a row is in the blocks, and what they do not say of it.
type entry struct {
	place, line int32
	until       fsm.Instant
	close       bool
	end         ending
}

// Len returns the number of rows.
func (d *Deck) Len() int { return len(d.order) }

// Row returns one of the rows, which are ordered by code, period and date.
func (d *Deck) Row(i int) Row { return d.unpack(d.order[i]) }

func (d *Deck) unpack(e entry) Row {
	r := Row{d.blocks[e.place/blockRows].Row(int(e.place % blockRows)), e.line, e.close, e.end}
	r.Until = e.until
	return r
}

func (d *Deck) code(e entry) string {
	return d.blocks[e.place/blockRows].Prefix(int(e.place % blockRows))
}

// ErrDeck: a file that is no price list, or of which a layout has to say more.
var ErrDeck = errors.New("not read")

// ErrTooLarge is wrapped beside [ErrDeck] when a file is beyond one of the bounds.
var ErrTooLarge = xlsx.ErrTooLarge

func tooMany(most int, what string) error {
	return fmt.Errorf("%w: %w: more than %d %s", ErrDeck, ErrTooLarge, most, what)
}

// unclear is an error about the file as a whole.
func unclear(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrDeck, fmt.Sprintf(format, args...))
}

// table yields the rows of a file with their numbers. The cells are good until the
// next row.
type table func(yield func(line int, cells []string) bool) error

// Read reads a price list. An error is about the file as a whole; what is wrong with
// single rows is in the deck.
func Read(file []byte, o Options) (*Deck, error) {
	source, head, err := open(file, finder{DeckLayout: &o.Layout, codesOnly: o.CodesOnly})
	if err != nil {
		return nil, err
	}
	o.MaxRows = cmp.Or(o.MaxRows, MaxRows)
	r := newReader(o, head)
	err = r.read(source)
	if below := r.datesBelow(); err == nil && len(below) > 0 {
		head.remarks = slices.Concat(head.remarks, below)
		r = newReader(o, head)
		err = r.read(source)
	}
	if err != nil {
		return nil, err
	}
	r.finish()
	return r.deck, nil
}

func newReader(o Options, head heading) *reader {
	d := &Deck{Reading: head.reading, priceColumn: cmp.Or(head.name(price), head.name(offPeak), head.name(peak))}
	return &reader{o: o, head: head, deck: d}
}

// reader makes rows of the cells below a heading.
type reader struct {
	o       Options
	head    heading
	deck    *Deck
	sample  []sampled // until the way of writing is known
	style   style
	known   bool
	area    string // of the row before: neighbours share it
	codes   []string
	block   []fsm.RateRow // not packed yet
	entries [][]entry     // by block: one list that grows would be copied while nothing else may run
	rows    int
	priced  [4]priced // room for the row that is being read
	current Row
	// expanded counts the codes of wrong rows, too: they cost the same to write out.
	expanded int
	// What the row before had: most have the same.
	counted counted
	dated   [2]dated

	calendar calendar
	footer   []string // the remarks since the last price
}

// counted is a text and the increments that it means.
type counted struct {
	value                string
	minimum, first, next uint16
}

// written is a date with the time of day and the zone that stand in cells of their own.
type written struct{ value, clock, zone string }

// dated is a date, and the time that it means.
type dated struct {
	written
	at fsm.Instant
}

type sampled struct {
	line  int
	cells []string
}

func (r *reader) read(source table) error {
	err := source(func(line int, cells []string) bool {
		switch {
		case line <= r.head.line || blank(cells):
		case !r.known && len(r.sample) < sampleRows:
			r.sample = append(r.sample, sampled{line, slices.Clone(cells)})
		default:
			r.learn()
			r.row(line, cells)
		}
		return !r.full()
	})
	if err != nil {
		return err
	}
	if r.learn(); r.full() {
		return tooMany(r.o.MaxRows, "codes")
	}
	return nil
}

func (r *reader) full() bool { return max(r.rows, r.expanded) > r.o.MaxRows }

// blockRows is how many rows are packed together, here and in one command: so few that calls are
// not kept waiting behind it.
const blockRows = 1024

func (r *reader) add(row *Row) {
	d := r.deck
	if len(r.block) == 0 {
		r.entries = append(r.entries, make([]entry, 0, blockRows))
	}
	last := &r.entries[len(r.entries)-1]
	*last = append(*last, entry{int32(r.rows), row.Line, row.Until, row.Close, row.end})
	begins := row.From
	if row.end == atEndDate { // what is new of it is its end
		begins = max(row.From, row.Until)
	}
	if r.rows++; r.rows == 1 || begins < d.Begins {
		d.Begins = begins
	}
	if r.block = append(r.block, row.RateRow); len(r.block) == blockRows {
		d.blocks, r.block = append(d.blocks, fsm.PackRates(r.block)), r.block[:0]
	}
}

// learn finds out from the first rows how numbers and dates are written, and reads
// them.
func (r *reader) learn() {
	if r.known {
		return
	}
	r.known, r.style = true, styleOf(r.o.Layout, r.head, r.sample)
	r.readCalendar()
	for _, s := range r.sample {
		if !r.full() { // a few rows of ranges can be millions of codes
			r.row(s.line, s.cells)
		}
	}
	r.sample = nil
}

func blank(cells []string) bool {
	for _, c := range cells {
		if strings.TrimSpace(c) != "" {
			return false
		}
	}
	return true
}

// problem notes what is wrong with a row, which then counts once.
func (r *reader) problem(line int, f field, value, format string, args ...any) {
	r.deck.Wrong++
	if len(r.deck.Problems) < maxProblems {
		r.deck.Problems = append(r.deck.Problems, Problem{
			Row: line, Column: r.head.name(f), Value: clip(value), Message: fmt.Sprintf(format, args...),
		})
	}
}

func clip(s string) string {
	if len(s) > maxShown {
		return strings.ToValidUTF8(s[:maxShown], "") + "..."
	}
	return s
}

// finish brings the rows in order, and settles what several of them say about one
// code.
func (r *reader) finish() {
	d := r.deck
	d.blocks = append(d.blocks, fsm.PackRates(r.block))
	d.order, r.entries = slices.Concat(r.entries...), nil
	if d.Total == 0 && d.Wrong == 0 {
		r.problem(r.head.line+1, none, "", "there are no rates")
	}
	slices.SortFunc(d.order, func(x, y entry) int {
		if order := strings.Compare(d.code(x), d.code(y)); order != 0 {
			return order
		}
		a, b := d.unpack(x), d.unpack(y)
		return cmp.Or(strings.Compare(a.Period, b.Period), cmp.Compare(a.From, b.From), cmp.Compare(a.Line, b.Line))
	})
	kept, before := d.order[:0], Row{}
	for _, e := range d.order {
		row := d.unpack(e)
		if n := len(kept); n > 0 && before.Prefix == row.Prefix && before.Period == row.Period {
			switch {
			case moves(&before, &row):
				kept = kept[:n-1]
			case moves(&row, &before) || !r.follow(&before, &row):
				continue
			default:
				kept[n-1].until = before.Until
			}
		}
		if n := len(kept); n >= maxTimes && d.code(kept[n-maxTimes]) == row.Prefix {
			r.problem(int(row.Line), code, row.Prefix, "has more than %d prices", maxTimes)
			continue
		}
		kept, before = append(kept, e), row
	}
	d.order = kept
	slices.SortStableFunc(d.Problems, func(a, b Problem) int { return cmp.Compare(a.Row, b.Row) })
}

// moves reports whether a code is deleted only to go on under another name, at the price of another
// row: from the same date, or from the last day of the deleted one.
func moves(deleted, priced *Row) bool {
	const day = 25 * 60 * 60 // the longest
	if !deleted.Close || deleted.end == blocked || priced.Close || priced.end == atEndDate || priced.From > deleted.From {
		return false
	}
	return priced.From == deleted.From || deleted.end == atEndDate && deleted.From-priced.From <= day
}

// follow lets a row for the same code and period begin when the one before ends. It is
// false when the row says nothing new, or contradicts.
func (r *reader) follow(before, row *Row) bool {
	if row.From > before.From {
		if before.Until == 0 || before.Until > row.From {
			before.Until = row.From
		}
		return true
	}
	same := *row
	same.Line, same.Area = before.Line, before.Area
	if same != *before {
		r.problem(int(row.Line), code, row.Prefix, "is on row %d already, with other terms", before.Line)
	}
	return false
}
