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

// openSheet returns the sheet of a workbook that the user has chosen, or else the only sheet that is not empty. It
// never skips other sheets silently, because they could hold terms that apply to the rates.
func openSheet(file []byte, l *finder) (table, heading, error) {
	book, err := xlsx.Open(file, min(anyUnpacked+maxExpansion*int64(len(file)), maxUnpacked))
	if err != nil {
		return nil, heading{}, unreadable("the workbook cannot be opened", err)
	}
	var from table
	var names, candidates []string
	for _, s := range book.Sheets {
		names = append(names, s.Name)
		if l.Sheet != "" && !strings.EqualFold(l.Sheet, s.Name) {
			continue
		}
		t, empty := sheet(book, s), true
		if err := t(func(_ int, cells []string) bool { empty = blank(cells); return empty }); err != nil {
			return nil, heading{}, err
		}
		if !empty {
			from, candidates = t, append(candidates, s.Name)
		}
	}
	if len(candidates) != 1 {
		return nil, heading{}, unclear("say which sheet to read; the others are then ignored. The workbook has %s",
			clip(strings.Join(names, ", ")))
	}
	h, err := findHeading(from, l)
	h.reading.Sheet = candidates[0]
	return from, h, err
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
