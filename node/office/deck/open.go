package deck

import (
	"cmp"
	"io"

	"tandem/node/office/tabular"
)

// open returns the rows of a file and the meaning of its columns.
func open(file *io.SectionReader, l *finder) (table, heading, error) {
	l.DeckLayout = l.saved.With(l.answers)
	if err := checkLayout(l.DeckLayout, l.terms); err != nil {
		return nil, heading{}, err
	}
	tables, err := tabular.Open(file, tabular.Dialect{Encoding: l.Encoding, Separator: l.Separator})
	if err != nil {
		return nil, heading{}, err
	}
	choose := chooseSeparator
	if tables[0].IsSheet() {
		choose = chooseSheet
	}
	t, h, err := choose(tables, l)
	if err == nil {
		err = h.describe(l)
	}
	return t, h, err
}

// chooseSeparator reads a CSV file with the separator that gives the best header row. If the file has no header row and
// more than one separator fits, it returns an error that asks the user for the separator.
func chooseSeparator(tables []tabular.Table, l *finder) (from table, best heading, problem error) {
	for _, t := range tables {
		h, err := findHeading(t.Rows, l)
		h.reading.Separator, h.reading.Encoding = t.Separator, cmp.Or(l.Encoding, "UTF-8")
		switch {
		case err != nil:
			problem = cmp.Or(problem, err)
		case h.headless && h.complete && best.complete && len(h.titles) > 1:
			return nil, h, unclear("the separator could be %s or %s: say which it is", best.reading.Separator, t.Separator)
		case h.beats(&best):
			from, best = t.Rows, h
		}
	}
	if from == nil || problem != nil && len(best.titles) == 1 && !best.complete {
		return nil, best, problem
	}
	return from, best, nil
}

// tidy is [tabular.Value] with a shortcut for plain numbers, which most cells are.
func tidy(cell string) string {
	if plainNumber(cell) {
		return cell
	}
	return tabular.Value(cell)
}
