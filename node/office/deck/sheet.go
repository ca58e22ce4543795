package deck

import (
	"slices"
	"strings"

	"tandem/node/office/tabular"
)

// chooseSheet returns the sheet of a workbook that the user has chosen, or else the only sheet of prices that is not empty.
// It never skips other sheets silently, because they could hold terms that apply to the rates. Sheets with prices by
// origin or with origin groups are added to l.parts, even if the user has chosen a sheet.
func chooseSheet(sheets []tabular.Table, l *finder) (table, heading, error) {
	var names []string
	var candidates []part
	for i, s := range sheets {
		names = append(names, s.Sheet)
		p, chosen := part{rows: s.Rows}, strings.EqualFold(l.Sheet, s.Sheet)
		if l.withParts && !chosen && len(sheets) > 1 && i < maxSheets {
			if other, ok := l.partOf(s.Sheet, p.rows); ok {
				l.parts = append(l.parts, other)
				continue
			}
		}
		if l.Sheet != "" && !chosen {
			continue
		}
		empty, err := s.Empty()
		if err != nil {
			return nil, heading{}, err
		}
		p.head.reading.Sheet = s.Sheet
		if !empty {
			candidates = append(candidates, p)
		}
	}
	withPrices := func(p part) bool { return !p.groups }
	if i := slices.IndexFunc(l.parts, withPrices); len(candidates) == 0 && l.Sheet == "" && i >= 0 && !slices.ContainsFunc(l.parts[i+1:], withPrices) {
		candidates = append(candidates, l.parts[i]) // one sheet has all the prices
		l.parts = slices.Delete(l.parts, i, i+1)
	}
	if len(candidates) != 1 {
		return nil, heading{}, unclear("say which sheet to read; the others are then ignored. The workbook has %s",
			clip(strings.Join(names, ", ")))
	}
	for _, name := range [...]string{l.answers.OriginSheet, l.answers.GroupSheet} {
		if name != "" && !slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(n, name) }) {
			return nil, heading{}, unclear("sheet %q not found; the workbook has %s", clip(name), clip(strings.Join(names, ", ")))
		}
	}
	h, err := findHeading(candidates[0].rows, l)
	h.reading.Sheet = candidates[0].head.reading.Sheet
	if h.hasOrigins() && l.Sheet != "" && l.OriginSheet == "" { // other sheets with origins are other products
		l.parts = slices.DeleteFunc(l.parts, withPrices)
	}
	return candidates[0].rows, h, err
}

// maxSheets is the number of sheets at the start of a workbook that are searched for origins.
const maxSheets = 32
