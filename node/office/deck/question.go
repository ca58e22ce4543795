package deck

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"tandem/node/client"
)

// QuestionError is the error for a file that cannot be read until the user has answered some questions. It wraps
// [ErrDeck].
type QuestionError struct {
	Reading   client.DeckReading // the interpretation so far
	Questions []client.FieldError
}

// Error returns the location and text of the first question that the user must answer about the rate deck.
func (e *QuestionError) Error() string {
	return fmt.Sprintf("%v: %s: %s", ErrDeck, e.Questions[0].Location, e.Questions[0].Message)
}

// Unwrap returns [ErrDeck].
func (e *QuestionError) Unwrap() error { return ErrDeck }

// hasPrefixes reports whether the columns of a deck give complete prefixes. An area code alone does not: 201 is New
// Jersey in one deck and Egypt in another.
func (h *heading) hasPrefixes(l *client.DeckLayout) bool {
	return h.has(code) || h.has(country) || h.has(npaNxx) || h.has(npa) || h.has(areaCode) && l.CountryCode != "" || h.vos()
}

// withdrawDoubts finds the columns that were recognised by their titles but are inconsistent with the rest of the file.
// It marks them as not understood, so that the user is asked about them.
func (r *reader) withdrawDoubts() {
	h := &r.head
	withdraw := func(f field, doubt bool) {
		if doubt && h.has(f) && !h.chosen[f] {
			h.reading.Columns[h.columns[f]-1].Field = ""
		}
	}
	withdraw(connectFee, h.cents[price] && !h.cents[connectFee])
	withdraw(zone, !h.has(from) && !h.has(until) && r.calendar.announced == "")
	withdraw(nxx, !h.has(npa))
	withdraw(clock, !h.has(from) && r.calendar.announced == "")
	withdraw(oldPrice, !h.has(price))
	withdraw(areaCode, !h.has(country) && r.find.CountryCode == "" && !h.vos())
	withdraw(ratePrefix, h.has(code) || h.has(country))
	withdraw(cycleRate, !h.has(cycle))
	withdraw(cycle, h.has(increments) || h.has(first) || h.has(next))
	withdraw(rateType, !h.has(cycle))
	withdraw(interstate, !h.has(intrastate))
	withdraw(intrastate, !h.has(interstate) && !strings.Contains(plain(h.name(intrastate)), "state")) // "Intra" may mean within the EU
	// A column that is titled just "Surcharge" next to the price may also be a fee per call.
	withdraw(surcharge, !h.hasOrigins() || len(h.prices) > 1 && plain(h.name(surcharge)) == "surcharge")
	// Some decks repeat the country code in the column of area codes.
	repeats, differs := false, false
	for _, s := range r.sample {
		if area := strings.TrimLeft(h.at(s.cells, areaCode), "+0"); area != "" {
			cc := strings.TrimLeft(h.at(s.cells, country), "+0")
			repeats, differs = true, differs || cc == "" || !strings.HasPrefix(area, cc)
		}
	}
	withdraw(areaCode, repeats && !differs)
}

// questions returns the questions that the user must answer before the file can be imported. A column that is empty in
// all rows raises no question.
func (r *reader) questions() (out []client.FieldError) {
	h := &r.head
	missing := func(what, field string) {
		out = append(out, client.FieldError{
			Location: "columns", Message: fmt.Sprintf("no column with %s was found: say which column is %q", what, field),
		})
	}
	if !h.hasPrefixes(&r.find.DeckLayout) {
		missing("complete prefixes", "prefix")
	}
	if !h.hasPrices() && !r.o.CodesOnly {
		missing("prices per minute", "price")
	}
	return append(out, r.unexplained()...)
}

// unexplained returns a question for each column and note that is not understood.
func (r *reader) unexplained() (out []client.FieldError) {
	h := &r.head
	for i := range h.reading.Columns {
		switch c := &h.reading.Columns[i]; {
		case c.Field != "":
		case h.headless && r.o.IgnoreUnmapped:
			c.Field, h.ignored[i] = client.DeckIgnored, true
		case len(c.Samples) == 0:
			c.Field = client.DeckEmpty
		default:
			out = append(out, client.FieldError{
				Location: fmt.Sprintf("column %d", c.Number), Column: c.Title,
				Message: fmt.Sprintf("%q is not understood: say what the column means, or ignore it", clip(c.Title)),
			})
		}
	}
	for _, n := range h.reading.Notes {
		if n.Meaning == "" {
			out = append(out, client.FieldError{
				Location: fmt.Sprintf("row %d", n.Row), Row: n.Row, Value: clip(n.Text),
				Message: "this note is not understood: read it, enter any terms that it sets, and then ignore it",
			})
		}
	}
	return out
}

// keptNotes limits the size of an import profile. A profile lists the notes (lines of free text) in a carrier's rate
// decks that the user chose to ignore. Notes from older decks stay on that list only while it has fewer than keptNotes
// entries.
const keptNotes = 30

// profile returns the saved import profile merged with the user's new choices. The result identifies columns by title
// and notes by text, never by position, so that a choice cannot apply to a different column or note in the next file.
func (r *reader) profile() client.DeckLayout {
	h, p := &r.head, r.find.DeckLayout
	here := func(column string) bool { return h.index(column) >= 0 }
	p.Columns = map[string]string{}
	maps.Copy(p.Columns, r.find.saved.Columns)
	maps.DeleteFunc(p.Columns, func(_, column string) bool { return here(column) })
	p.IgnoreColumns = slices.DeleteFunc(slices.Clone(p.IgnoreColumns), here)
	for i, c := range h.reading.Columns {
		if h.ignored[i] {
			p.IgnoreColumns = append(p.IgnoreColumns, c.Title)
		} else if h.chosen[h.fieldAt(i)] {
			p.Columns[c.Field] = c.Title
		}
	}
	notes := r.ignoredNotes
	for _, pattern := range slices.Concat(r.find.answers.IgnoreNotes, r.find.saved.IgnoreNotes) {
		if len(notes) < keptNotes {
			notes = appendNew(notes, pattern)
		}
	}
	p.IgnoreRows, p.IgnoreNotes, p.Groups = nil, notes, nil // the rate table itself keeps the groups
	return p
}

// inherited returns the user's saved choices that apply to this file, or nil if there are none. It omits choices that
// the user has just replaced, and choices about columns and notes that the file lacks.
func (r *reader) inherited() *client.DeckLayout {
	h, saved, newer := &r.head, &r.find.saved, &r.find.answers
	p := client.DeckLayout{
		Sheet: unless(newer.Sheet, saved.Sheet), Heading: unless(newer.Heading, saved.Heading),
		Separator: unless(newer.Separator, saved.Separator), Decimal: unless(newer.Decimal, saved.Decimal),
		Dates: unless(newer.Dates, saved.Dates), Zone: unless(newer.Zone, saved.Zone), Dash: unless(newer.Dash, saved.Dash),
		CountryCode: unless(newer.CountryCode, saved.CountryCode), Increments: unless(newer.Increments, saved.Increments),
		OriginPrices: unless(newer.OriginPrices, saved.OriginPrices), OriginSheet: unless(newer.OriginSheet, saved.OriginSheet),
		GroupSheet: unless(newer.GroupSheet, saved.GroupSheet), Encoding: unless(newer.Encoding, saved.Encoding),
	}
	for i, c := range h.reading.Columns {
		isThis := func(column string) bool { return h.index(column) == i }
		switch {
		case h.ignored[i] && slices.ContainsFunc(saved.IgnoreColumns, isThis):
			p.IgnoreColumns = append(p.IgnoreColumns, c.Title)
		case isThis(saved.Columns[c.Field]):
			if p.Columns == nil {
				p.Columns = map[string]string{}
			}
			p.Columns[c.Field] = c.Title
		}
	}
	for _, note := range r.ignoredNotes {
		if slices.Contains(saved.IgnoreNotes, note) {
			p.IgnoreNotes = append(p.IgnoreNotes, note)
		}
	}
	if reflect.ValueOf(p).IsZero() {
		return nil
	}
	return &p
}

// unless discards a saved value that has been superseded. It returns its second argument if the first is the zero
// value, and the zero value otherwise.
func unless[T comparable](newer, saved T) (zero T) {
	if newer != zero {
		return zero
	}
	return saved
}
