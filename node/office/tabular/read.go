package tabular

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"tandem/node/client"
)

// Kind describes a kind of file whose columns are known, such as a list of DIDs.
type Kind struct {
	Columns []Column // every file must have the first column
	MaxRows int
	// IsData reports whether a cell looks like a value of the first column, even a mistyped one. If it is set, a file needs no
	// header row. Its cells then are in the order of Columns.
	IsData func(cell string) bool
	// Across reports whether the only row of a file lists several values of the first column. It may be nil.
	Across    func(cells []string) bool
	Complete  bool                     // each row of a text file needs a cell for every title
	Uncomment func(line []byte) []byte // see [Dialect]
}

// Column is a column that a kind of file may have.
type Column struct {
	Name string
	// Titles are other names for the column. Case, spaces and punctuation do not matter.
	Titles []string
}

// Reader reads the rows of a file of a known kind.
type Reader struct {
	Table
	// Skipped describes the titles and columns that are not read. The caller must show it to the user.
	Skipped []string

	kind   *Kind
	layout client.FileLayout
	heading
}

// heading is what the first rows of a table say about its columns.
type heading struct {
	line    int      // the data begins after this line
	titles  []string // nil if there is no header row
	above   []string // describes the rows above the header row or the data
	columns []int    // for each cell of a row: its index in Kind.Columns, or unknown or ignored
	known   int      // number of recognised titles
	across  bool
}

// The meanings of a cell that belongs to no column of the kind.
const (
	unknown = -1 - iota
	ignored
)

// NewReader finds the separator or sheet, the header row and the columns of a file. It rejects a file with a column that
// is neither known nor ignored by the user. [Open] says how often the file can be read.
func NewReader(file io.Reader, kind *Kind, layout client.FileLayout) (*Reader, error) {
	tables, err := Open(file, Dialect{Encoding: layout.Encoding, Separator: layout.Separator, Uncomment: kind.Uncomment, Wide: kind.Across != nil})
	if err == nil && tables[0].IsSheet() {
		tables, err = chooseSheet(tables, layout.Sheet)
	}
	if err != nil {
		return nil, err
	}
	r := &Reader{kind: kind, layout: layout}
	var problem error
	for _, t := range tables {
		h, err := r.findHeading(t.Rows)
		if problem = cmp.Or(problem, err); err == nil && (r.Rows == nil || cmp.Or(h.known-r.known, len(h.columns)-len(r.columns)) > 0) {
			r.Table, r.heading = t, h
		}
	}
	if r.Rows == nil || problem != nil && len(r.columns) == 1 && strings.ContainsAny(strings.Join(r.titles, ""), ",;\t") {
		return nil, problem
	}
	return r, r.checkColumns()
}

// chooseSheet returns the sheet that the user has named, or else the only sheet that is not empty.
func chooseSheet(sheets []Table, name string) (chosen []Table, _ error) {
	var names []string
	for _, s := range sheets {
		if names = append(names, s.Sheet); name != "" && !strings.EqualFold(name, s.Sheet) {
			continue
		}
		if empty, err := s.Empty(); err != nil {
			return nil, err
		} else if !empty || len(sheets) == 1 {
			chosen = append(chosen, s)
		}
	}
	if len(chosen) != 1 {
		return nil, Unreadable("say which sheet to read (--sheet); the workbook has %s", Clip(strings.Join(names, ", ")))
	}
	return chosen, nil
}

// Has reports whether the file has the column with the given index in Kind.Columns.
func (r *Reader) Has(column int) bool { return slices.Contains(r.columns, column) }

// Title returns the title that the file gives a column of the kind, as lower-case letters and digits, or "" if it has none.
func (r *Reader) Title(column int) string {
	if i := slices.Index(r.columns, column); i >= 0 && i < len(r.titles) {
		return folded(r.titles[i])
	}
	return ""
}

// Each calls f for each row that is not blank, with one cell for each of Kind.Columns. The cells are valid only during
// the call. Each stops at the first error, and adds the line to an error of f.
func (r *Reader) Each(f func(line int, cells []string) error) error {
	var wrong error
	rows, values := 0, make([]string, len(r.kind.Columns))
	take := func(line int, cells []string) error {
		if rows++; rows > r.kind.MaxRows {
			return TooMany(r.kind.MaxRows, "rows")
		}
		err := r.arrange(values, cells)
		if err == nil {
			err = f(line, values)
		}
		if err != nil {
			return Unreadable("line %d: %w", line, err)
		}
		return nil
	}
	err := r.Rows(func(line int, cells []string) bool {
		switch {
		case line <= r.line || Blank(cells):
		case r.across:
			cells = trimmed(cells)
			for i := 0; i < len(cells) && wrong == nil; i++ {
				wrong = take(line, cells[i:i+1])
			}
		default:
			wrong = take(line, cells)
		}
		return wrong == nil
	})
	if err = cmp.Or(err, wrong); err == nil && rows == 0 {
		return Unreadable("the file has no rows")
	}
	return err
}

// arrange copies the cells of a row to the places of their columns.
func (r *Reader) arrange(values, cells []string) error {
	if want := len(trimmed(r.titles)); r.kind.Complete && !r.IsSheet() && len(cells) < want {
		return fmt.Errorf("the row has %d columns, but the header has %d", len(cells), want)
	}
	clear(values)
	for i, cell := range cells {
		switch {
		case i > 0 && i <= len(r.columns) && r.columns[i-1] >= 0 && r.Separator == "comma" && splitExponent(cells[i-1], cell):
			return fmt.Errorf("%q is in scientific notation, which loses digits: format the column as text and enter the numbers again", Clip(cells[i-1]+","+cell))
		case i < len(r.columns) && r.columns[i] >= 0:
			values[r.columns[i]] = cell
		case i < len(r.columns) && r.columns[i] == ignored, strings.TrimSpace(cell) == "":
		default:
			return fmt.Errorf("%q is in column %d, which has no meaning: correct the row, or skip the column (--ignore-column %[2]d)", Clip(cell), i+1)
		}
	}
	return nil
}

// splitExponent reports whether two cells are one number such as 4,42079E+11. A spreadsheet with a decimal comma saves a single
// column without quotes, so the comma looks like a separator.
func splitExponent(first, second string) bool {
	if len(first) != 1 {
		return false
	}
	fraction, exponent, _ := strings.Cut(second, "E+")
	return fraction != "" && exponent != "" && strings.Trim(first+fraction+exponent, "0123456789") == ""
}

// trimmed returns a row without the blank cells at its end.
func trimmed(cells []string) []string {
	for len(cells) > 0 && Blank(cells[len(cells)-1:]) {
		cells = cells[:len(cells)-1]
	}
	return cells
}

type sampled struct {
	line  int
	cells []string
}

// findHeading interprets the first rows of a table.
func (r *Reader) findHeading(rows Rows) (h heading, _ error) {
	var first []sampled
	size, width := 0, 0
	err := rows(func(line int, cells []string) bool {
		if !Blank(cells) {
			first, size, width = append(first, sampled{line, slices.Clone(cells)}), size+len(cells), max(width, len(trimmed(cells)))
		}
		return len(first) <= MaxTitles && size <= MaxTitles*MaxColumns
	})
	if len(first) == 0 {
		return h, cmp.Or(err, Unreadable("the file is empty"))
	}
	at, isHeader := r.firstRow(first)
	if at < 0 {
		return h, cmp.Or(err, Unreadable("line %d: %q: no header row with the column %s was found: add one, or name the column (--column %[3]s=TITLE)",
			first[0].line, Clip(strings.Join(trimmed(first[0].cells), ", ")), r.kind.Columns[0].Name))
	}
	for _, row := range first[:at] {
		h.above = append(h.above, fmt.Sprintf("line %d is read as a title: %q", row.line, Clip(strings.Join(trimmed(row.cells), " "))))
	}
	row := first[at]
	if h.line = row.line - 1; isHeader {
		h.line, h.titles, width = row.line, row.cells, max(width, len(row.cells))
	} else if at == len(first)-1 && r.kind.Across != nil && len(r.layout.Columns)+len(r.layout.IgnoreColumns) == 0 {
		h.across = err == nil && r.kind.Across(trimmed(row.cells))
	}
	if width > MaxColumns && !h.across {
		return h, Unreadable("a row has %d columns, but the limit is %d", width, MaxColumns)
	}
	h.columns, h.known = r.assign(h.titles, width)
	return h, nil // reading the rows repeats an error that has ended the sample
}

// firstRow returns the index of the header row, or else of the first row with data, or else -1.
func (r *Reader) firstRow(first []sampled) (at int, isHeader bool) {
	isData := func(cell string) bool {
		return r.kind.IsData != nil && (r.kind.IsData(Value(cell)) || failure.MatchString(cell))
	}
	for i, row := range first {
		if isData(row.cells[0]) {
			break
		}
		if len(row.cells) > MaxColumns || slices.ContainsFunc(row.cells, isData) {
			continue
		}
		// If the user has given the column's number, every row has it. A title then differs from a header by its single cell.
		if columns, _ := r.assign(row.cells, len(row.cells)); slices.Contains(columns, 0) && (len(r.layout.Columns) == 0 || len(trimmed(row.cells)) > 1) {
			return i, true
		}
	}
	at = slices.IndexFunc(first, func(row sampled) bool { return slices.ContainsFunc(row.cells, isData) })
	if at > 0 && len(trimmed(first[at].cells)) > 1 && len(trimmed(first[at-1].cells)) > 1 { // a header with unknown titles
		return at - 1, true
	}
	return at, false
}

// assign returns the meaning of each cell of a row, and the number of titles that have one. The user's choices come first.
func (r *Reader) assign(titles []string, width int) (columns []int, known int) {
	columns = slices.Repeat([]int{unknown}, width)
	for _, column := range r.layout.IgnoreColumns {
		if i := indexOf(column, titles, width); i >= 0 {
			columns[i] = ignored
		}
	}
	for _, choice := range r.layout.Columns {
		name, column, _ := strings.Cut(choice, "=")
		if i := indexOf(column, titles, width); i >= 0 {
			columns[i] = r.kind.named(name)
		}
	}
	for i := range columns {
		column := unknown
		if i < len(titles) {
			column = r.kind.named(titles[i])
		} else if titles == nil && i < len(r.kind.Columns) && len(r.layout.Columns) == 0 {
			column = i
		}
		if columns[i] == unknown && !slices.Contains(columns, column) {
			columns[i] = column
		}
		if i < len(titles) && columns[i] != unknown {
			known++
		}
	}
	return columns, known
}

// indexOf returns the index of the column that the user has named by its number or title, or -1.
func indexOf(column string, titles []string, width int) int {
	if n, err := strconv.Atoi(column); err == nil && n > 0 && n <= width {
		return n - 1
	}
	return slices.IndexFunc(titles, func(title string) bool { return folded(title) == folded(column) && folded(title) != "" })
}

// named returns the index of the column with a name or title, or unknown. A name takes precedence over a title.
func (k *Kind) named(title string) int {
	title = folded(title)
	is := func(other string) bool { return folded(other) == title }
	if i := slices.IndexFunc(k.Columns, func(c Column) bool { return is(c.Name) }); i >= 0 || title == "" {
		return i
	}
	return slices.IndexFunc(k.Columns, func(c Column) bool { return slices.ContainsFunc(c.Titles, is) })
}

// folded returns the letters and digits of a title in lower case.
func folded(title string) string {
	return strings.Map(func(c rune) rune {
		if unicode.IsLetter(c) || unicode.IsDigit(c) {
			return unicode.ToLower(c)
		}
		return -1
	}, title)
}

// checkColumns rejects choices and titles that have no meaning, and fills in Skipped.
func (r *Reader) checkColumns() error {
	var names []string
	for _, c := range r.kind.Columns[:min(len(r.kind.Columns), 6)] {
		names = append(names, c.Name)
	}
	for _, choice := range r.layout.Columns {
		if name, column, _ := strings.Cut(choice, "="); r.kind.named(name) < 0 || indexOf(column, r.titles, len(r.columns)) < 0 {
			return Unreadable("invalid column %q: give a field such as %s, an equals sign, and the title or number of a column of the file", Clip(choice), strings.Join(names, ", "))
		}
	}
	r.Skipped = r.above
	for i, column := range r.columns {
		title := strconv.Itoa(i + 1)
		titled := i < len(r.titles) && !Blank(r.titles[i:i+1])
		if titled {
			title = strconv.Quote(Clip(Value(r.titles[i])))
		}
		switch {
		case column == ignored:
			r.Skipped = append(r.Skipped, "column "+title+" is ignored")
		case column >= 0 || !titled:
		case r.kind.named(r.titles[i]) >= 0:
			return Unreadable("line %d: two columns hold %s: skip one of them (--ignore-column %d)", r.line, r.kind.Columns[r.kind.named(r.titles[i])].Name, i+1)
		default:
			return Unreadable("line %d: column %s is unknown: skip it (--ignore-column %d), or say which field it holds (--column FIELD=%[3]d), such as %s",
				r.line, title, i+1, strings.Join(names, ", "))
		}
	}
	if !r.Has(0) {
		return Unreadable("the column %s is missing: name it (--column %[1]s=TITLE)", names[0])
	}
	return nil
}
