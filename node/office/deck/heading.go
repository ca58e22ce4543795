package deck

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"tandem/fsm/core"
	"tandem/node/client"
	"tandem/node/host/charset"
	"tandem/node/office/tabular"
)

// finder holds the options for finding the header row.
type finder struct {
	client.DeckLayout // the saved import profile merged with the user's new choices
	saved, answers    client.DeckLayout
	terms             []term
	complete          func(*heading) bool // reports whether all required columns are there
	// bestMatch applies when several column titles match one field. If it is true, the best title is selected. If it is
	// false, the user must choose.
	bestMatch bool
	// withParts is true if a workbook may have further sheets with origins. Opening the file lists these sheets in parts.
	withParts bool
	parts     []part
}

// CheckProfile returns an error that wraps [ErrDeck] if the import profile of a rate table has an invalid value.
func CheckProfile(l client.DeckLayout) error {
	if len(l.IgnoreRows) > 0 {
		return unclear("an import profile cannot ignore rows by number, because row numbers differ from file to file: list the text of the notes in ignore_notes")
	}
	return checkLayout(l, termsOf(l))
}

func checkLayout(l client.DeckLayout, terms []term) error {
	var names []string
	for _, t := range terms {
		names = append(names, t.name)
	}
	for _, name := range slices.Concat(slices.Sorted(maps.Keys(l.Columns)), slices.Sorted(maps.Keys(l.OriginColumns)), slices.Sorted(maps.Keys(l.GroupColumns))) {
		if !slices.Contains(names, name) {
			return unclear("a column cannot be read as %q: use one of %s", clip(name), strings.Join(names, ", "))
		}
	}
	if _, err := charset.Lookup(l.Encoding); err != nil {
		return unclear("%v", err)
	}
	if _, _, _, err := incrementsOf(cmp.Or(l.Increments, "1")); err != nil {
		return unclear("invalid increments %q: %v", clip(l.Increments), err)
	}
	if l.CountryCode != "" && !plainDigits(l.CountryCode) {
		return unclear("invalid country code %q: use digits, such as 44", clip(l.CountryCode))
	}
	if _, err := zoneOfLayout(l, core.Zone{}); err != nil {
		return unclear("invalid time zone: %v", err)
	}
	if slices.ContainsFunc(l.IgnoreNotes, func(p string) bool { return strings.Trim(p, "* ") == "" }) {
		return unclear("a pattern for ignored notes needs some text, such as \"Total: * rows\"")
	}
	return nil
}

// ownColumns is the minimum number of columns in a rate deck that Tandem exported.
const ownColumns = 8

// heading describes the header row of a rate deck, and records which column holds which field.
type heading struct {
	line     int         // line number after which the data rows begin
	headless bool        // the file has no header row
	columns  [fields]int // column number of each field, from 1; 0 if absent
	chosen   [fields]bool
	titles   []string // column titles, which are unique and never empty
	ignored  []bool   // whether each column is ignored
	above    []client.DeckNote
	score    int  // the number of columns whose meaning is known
	complete bool // all required columns are there
	own      bool // the file is our own export, so values are taken literally
	cents    [fields]bool
	prices   []field       // all columns with prices, except connect fees
	classes  []priceColumn // the columns that hold the price or the surcharge of one class
	reading  client.DeckReading
}

// at returns the text that a rate deck row has for one field, such as the price. It returns "" if the row has no cell
// for that field.
func (h *heading) at(cells []string, f field) string {
	switch i := h.columns[f]; {
	case i == 0 || i > len(cells):
		return ""
	case f == name && h.own:
		return tabular.Text(cells[i-1])
	default:
		return tidy(cells[i-1])
	}
}

func (h *heading) has(f field) bool { return h.columns[f] > 0 }

// name returns the title of the column of field f, or "" if the file has no such column.
func (h *heading) name(f field) string {
	if i := h.columns[f]; i > 0 {
		return h.titles[i-1]
	}
	return ""
}

// fieldAt returns the field of the column at index i, or the constant none.
func (h *heading) fieldAt(i int) field { return field(max(slices.Index(h.columns[:], i+1), 0)) }

// beats reports whether h is more likely to be the header row than other.
func (h *heading) beats(other *heading) bool {
	if h.complete != other.complete {
		return h.complete
	}
	return cmp.Or(h.score-other.score, len(h.titles)-len(other.titles)) > 0
}

// findHeading returns the first row in which all required columns are found. If there is none, it returns the most
// likely header row, so that the user can be asked about its columns.
func findHeading(t table, l *finder) (found heading, err error) {
	var above []client.DeckNote
	err = t(func(line int, cells []string) bool {
		if blank(cells) {
			return true
		}
		if line >= l.Heading {
			if h := readHeading(line, cells, l); h.beats(&found) {
				found, found.above = h, slices.Clip(above)
			}
			if found.complete || l.Heading != 0 || len(above) >= tabular.MaxTitles {
				return false
			}
		}
		above = append(above, noteOf(line, cells))
		return true
	})
	if err == nil && found.titles == nil {
		err = unclear("the file has no rows")
	}
	return found, err
}

// readHeading interprets a row as the header row. Columns that the user has assigned keep that assignment, and the
// others are recognised by their titles.
//
// The user can also assign a column by position. If this row has a number in such a column, the row is treated as data
// and the file as having no header.
func readHeading(line int, cells []string, l *finder) heading {
	h := heading{line: line, ignored: make([]bool, len(cells)), own: ownHeader(cells)}
	for _, column := range l.Columns {
		n, err := strconv.Atoi(strings.TrimPrefix(column, untitled))
		h.headless = h.headless || err == nil && n > 0 && n <= len(cells) && numeric(tidy(cells[n-1]))
	}
	h.reading.Heading = line
	if h.headless {
		h.line, h.reading.Heading, cells = line-1, 0, make([]string, len(cells))
	}
	h.titles = titlesOf(cells)
	for _, answers := range []*client.DeckLayout{&l.saved, &l.answers} {
		h.choose(answers, l.terms, cells)
	}
	words := make([][]string, len(h.titles))
	for i, title := range h.titles {
		words[i] = titleWords(title)
	}
	for _, t := range l.terms {
		h.recognise(&t, words, l.bestMatch)
	}
	for _, column := range h.columns {
		h.score += min(column, 1)
	}
	h.findPrices(l.terms)
	h.complete = l.complete(&h)
	return h
}

func ownHeader(cells []string) bool {
	n := len(cells)
	return n >= ownColumns && n <= len(client.RateColumns) && slices.Equal(cells, client.RateColumns[:n])
}

// numeric reports whether a cell has digits and no words.
func numeric(cell string) bool {
	return plainDigits(cell) || strings.ContainsAny(cell, "0123456789") && (!strings.ContainsFunc(cell, unicode.IsLetter) || tabular.Scientific(cell))
}

const (
	// maxTitleBytes limits the length of a column title, because the title is repeated in the error of each row.
	maxTitleBytes = 256
	// untitled is the start of a generated column title such as "column 3". A generated title replaces a title that is
	// missing, repeated or too long.
	untitled = "column "
)

func titlesOf(cells []string) (titles []string) {
	for i, cell := range cells {
		title := strings.Join(strings.Fields(tidy(cell)), " ")
		repeated := slices.ContainsFunc(titles, func(t string) bool { return strings.EqualFold(t, title) })
		if title == "" || len(title) > maxTitleBytes || repeated || plainDigits(title) {
			title = untitled + strconv.Itoa(i+1)
		}
		titles = append(titles, strings.Clone(title))
	}
	return titles
}

// index returns the index of the column that has the given number or title, or -1.
func (h *heading) index(column string) int {
	if n, err := strconv.Atoi(column); err == nil && n > 0 && n <= len(h.titles) {
		return n - 1
	}
	column = strings.Join(strings.Fields(column), " ")
	return slices.IndexFunc(h.titles, func(t string) bool { return strings.EqualFold(t, column) })
}

// choose applies the user's column assignments. They replace earlier assignments of the same columns and fields.
func (h *heading) choose(l *client.DeckLayout, terms []term, cells []string) {
	assign := func(i int, f field) {
		old := h.fieldAt(i)
		h.columns[old], h.chosen[old] = 0, false
		h.ignored[i] = f == none
		if f != none {
			h.columns[f], h.chosen[f] = i+1, true
		}
	}
	for _, column := range l.IgnoreColumns {
		if i := h.index(column); i >= 0 {
			assign(i, none)
		}
	}
	for _, t := range terms {
		// Do not mistake a note above the header row for the header row. Most of a note's cells are empty.
		column := l.Columns[t.name]
		if i := h.index(column); i >= 0 && (h.headless || !plainDigits(column) || !mostlyEmpty(cells)) {
			assign(i, t.field)
		}
	}
}

// mostlyEmpty reports whether at most one cell of a row has text.
func mostlyEmpty(cells []string) bool {
	i := slices.IndexFunc(cells, func(c string) bool { return strings.TrimSpace(c) != "" })
	return len(cells) > 1 && blank(cells[i+1:])
}

// recognise finds the rate deck column for the field that t describes, by matching the column titles. If several titles
// match and bestMatch is true, the best match is used. If several match and bestMatch is false, no column is assigned.
func (h *heading) recognise(t *term, titles [][]string, bestMatch bool) {
	if h.has(t.field) {
		return
	}
	best := 0
	for i, title := range titles {
		switch rank := t.rank(title); {
		case rank < 0 || h.ignored[i] || h.fieldAt(i) != none:
		case h.has(t.field) && !bestMatch:
			h.columns[t.field] = 0
			h.score++ // the row is still a likely header row
			return
		case !h.has(t.field) || rank < best:
			h.columns[t.field], best = i+1, rank
		}
	}
}

// describe records the title of each column of a rate deck, and the field that the column holds. It returns an error if
// the user has just assigned a field to a column that does not exist in the file.
func (h *heading) describe(l *finder) error {
	for _, t := range l.terms {
		h.reading.Fields = append(h.reading.Fields, t.name)
	}
	for i, title := range h.titles {
		c := client.DeckColumn{Number: i + 1, Title: title}
		if at := slices.IndexFunc(l.terms, func(t term) bool { return t.field == h.fieldAt(i) }); at >= 0 {
			c.Field = l.terms[at].name
		} else if h.ignored[i] {
			c.Field = client.DeckIgnored
		}
		h.reading.Columns = append(h.reading.Columns, c)
	}
	for _, column := range slices.Concat(slices.Sorted(maps.Values(l.answers.Columns)), l.answers.IgnoreColumns) {
		onOtherSheet := len(l.parts) > 0 && slices.Contains(l.answers.IgnoreColumns, column)
		if h.index(column) < 0 && !onOtherSheet {
			return unclear("column %q not found; the file has %s", clip(column), clip(strings.Join(h.titles, ", ")))
		}
	}
	return h.units()
}

// units determines from the titles of the money columns which currency is used and whether the amounts are in cents. It
// returns an error if prices are per second or if the titles name different currencies.
func (h *heading) units() error {
	for _, f := range append(slices.Clip(h.prices), connectFee) {
		for _, w := range wordsOf(h.name(f)) {
			switch w {
			case "cent", "cents", "ct", "cts", "pence", "¢":
				h.cents[f] = true
			case "sec", "second", "seconds":
				return unclear("column %q has prices per second: convert them to prices per minute", h.name(f))
			}
			if err := h.priceIn(currencyOf(w)); err != nil {
				return unclear("%v", err)
			}
		}
	}
	return nil
}

// priceIn records a currency found in a rate deck. It returns an error if a different currency was found earlier in the
// same deck.
func (h *heading) priceIn(currency string) error {
	if seen := h.reading.Currency; currency != "" && seen != "" && seen != currency {
		return fmt.Errorf("the file has prices in %s and in %s", seen, currency)
	}
	h.reading.Currency = cmp.Or(currency, h.reading.Currency)
	return nil
}

// sample adds a row of the file to the import preview. The preview holds the first few rows, and the first few
// non-empty values of each column.
func (h *heading) sample(cells []string) {
	if len(h.reading.Rows) < shownRows {
		row := make([]string, len(h.titles))
		for i := range min(len(cells), len(row)) {
			row[i] = strings.Clone(clip(tidy(cells[i])))
		}
		h.reading.Rows = append(h.reading.Rows, row)
	}
	for i := range min(len(cells), len(h.titles)) {
		if c := &h.reading.Columns[i]; len(c.Samples) < shownRows && cells[i] != "" && tidy(cells[i]) != "" {
			c.Samples = append(c.Samples, strings.Clone(clip(tidy(cells[i]))))
		}
	}
}
