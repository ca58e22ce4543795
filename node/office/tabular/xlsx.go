package tabular

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"iter"
	"strconv"
	"strings"

	"github.com/xuri/excelize/v2"
)

// ErrTooManyRows is returned for a sheet with more rows than a spreadsheet can open.
var ErrTooManyRows = fmt.Errorf("a sheet can have at most %d rows", excelize.TotalRows)

// Sheet is one sheet of a workbook. A cell is a string, a [Number], a [Styled] or nil.
type Sheet struct {
	Name string
	Rows iter.Seq[[]any]
}

// Styled is a formatted cell of a workbook.
type Styled struct {
	Text    string
	Bold    bool
	Numeric bool // the text is shown as a number, with thousands separators and as many decimals as it has
}

// WriteXLSX writes rows as a workbook of one sheet.
func WriteXLSX(out io.Writer, rows iter.Seq[[]any]) error {
	return WriteSheets(out, Sheet{"Sheet1", rows})
}

// WriteSheets writes a workbook of at least one sheet. Texts are stored as strings, which spreadsheets never evaluate.
func WriteSheets(out io.Writer, sheets ...Sheet) error {
	w := workbook{File: excelize.NewFile(), styles: map[cellStyle]int{}}
	w.check(w.SetSheetName(w.GetSheetName(0), sheets[0].Name))
	for _, s := range sheets {
		w.check(w.sheet(s))
	}
	if w.err == nil {
		w.err = w.Write(out)
	}
	return errors.Join(w.err, w.Close())
}

// workbook is a spreadsheet being written. It remembers the first error.
type workbook struct {
	*excelize.File
	styles map[cellStyle]int
	err    error
}

type cellStyle struct {
	bold, numeric bool
	decimals      int
}

func (w *workbook) check(err error) { w.err = cmp.Or(w.err, err) }

func (w *workbook) sheet(s Sheet) error {
	if _, err := w.NewSheet(s.Name); err != nil {
		return err
	}
	stream, err := w.NewStreamWriter(s.Name)
	if err != nil {
		return err
	}
	const nameWidth, otherWidth, columns = 36, 20, 32
	w.check(errors.Join(stream.SetColWidth(1, 1, nameWidth), stream.SetColWidth(2, columns, otherWidth)))
	line, cells := 0, []any(nil)
	for row := range s.Rows {
		if line++; line > excelize.TotalRows {
			return ErrTooManyRows
		}
		cells = cells[:0]
		for _, cell := range row {
			cells = append(cells, w.value(cell))
		}
		w.check(stream.SetRow("A"+strconv.Itoa(line), cells))
	}
	return stream.Flush()
}

func (w *workbook) value(cell any) any {
	switch v := cell.(type) {
	case nil:
		return nil
	case Styled:
		return w.styled(v)
	case Number:
		n, err := strconv.ParseFloat(string(v), 64)
		w.check(err)
		return n
	}
	return Clean(textOf(cell))
}

func (w *workbook) styled(c Styled) excelize.Cell {
	cell, style := excelize.Cell{Value: Clean(c.Text)}, cellStyle{bold: c.Bold, numeric: c.Numeric}
	if number, err := strconv.ParseFloat(c.Text, 64); c.Numeric && err == nil {
		_, decimals, _ := strings.Cut(c.Text, ".")
		cell.Value, style.decimals = number, len(decimals)
	}
	if _, known := w.styles[style]; !known {
		s := excelize.Style{Font: &excelize.Font{Bold: style.bold}}
		if style.numeric {
			s.Alignment = &excelize.Alignment{Horizontal: "right"}
			s.CustomNumFmt = new(strings.TrimSuffix("#,##0."+strings.Repeat("0", style.decimals), "."))
		}
		id, err := w.NewStyle(&s)
		w.styles[style] = id
		w.check(err)
	}
	cell.StyleID = w.styles[style]
	return cell
}
