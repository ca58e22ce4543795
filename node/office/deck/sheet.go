package deck

import (
	"fmt"
	"strings"

	"tandem/node/office/deck/xlsx"
)

// Limits on the decompressed size of a workbook. A malicious file of a few kilobytes can expand to any size, while real
// workbooks expand about tenfold.
const (
	maxUnpacked  = 1 << 30
	maxExpansion = 50
	anyUnpacked  = 16 << 20 // allowed for any file, however small
)

// openSheets returns the sheet of a workbook that contains rates, and its heading. It returns an error if several
// sheets have rates and the layout does not select one.
func openSheets(file []byte, l finder) (table, heading, error) {
	book, err := xlsx.Open(file, min(anyUnpacked+maxExpansion*int64(len(file)), maxUnpacked))
	if err != nil {
		return nil, heading{}, unreadable("no workbook that can be opened", err)
	}
	var from table
	var best heading
	var problem error
	var names, with []string
	for _, s := range book.Sheets {
		name := s.Name
		names = append(names, name)
		if l.Sheet != "" && !strings.EqualFold(l.Sheet, name) {
			continue
		}
		t := sheet(book, s)
		h, err := findHeading(t, l)
		if err == nil {
			with = append(with, fmt.Sprintf("%q", name))
		}
		if from == nil || err == nil || problem != nil && h.score > best.score {
			h.reading.Sheet = name
			from, best, problem = t, h, err
		}
	}
	switch {
	case from == nil:
		return nil, best, unclear("there is no sheet %q: there are %s", l.Sheet, clip(strings.Join(names, ", ")))
	case len(with) > 1:
		return nil, best, unclear("several sheets have rates: %s; say which one", clip(strings.Join(with, ", ")))
	}
	return from, best, problem
}

// sheet returns a table that reads the rows of a worksheet.
func sheet(book *xlsx.Book, s xlsx.Sheet) table {
	return func(yield func(int, []string) bool) error {
		if err := book.Rows(s, yield); err != nil {
			return unreadable(fmt.Sprintf("sheet %q", clip(s.Name)), err)
		}
		return nil
	}
}

func unreadable(what string, err error) error { return fmt.Errorf("%w: %s: %w", ErrDeck, what, err) }
