package export

import (
	"cmp"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/xuri/excelize/v2"

	"tandem/node/client"
)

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

// writeXLSX writes a sheet for each table.
func writeXLSX(out io.Writer, r *client.Report) error {
	w := workbook{File: excelize.NewFile(), styles: map[cellStyle]int{}}
	w.check(w.SetSheetName(w.GetSheetName(0), r.Tables[0].Key))
	for i := range r.Tables {
		w.check(w.sheet(r, &r.Tables[i]))
	}
	return errors.Join(cmp.Or(w.err, w.Write(out)), w.Close())
}

func (w *workbook) check(err error) { w.err = cmp.Or(w.err, err) }

func (w *workbook) sheet(r *client.Report, t *client.ReportTable) error {
	if _, err := w.NewSheet(t.Key); err != nil {
		return err
	}
	stream, err := w.NewStreamWriter(t.Key)
	if err != nil {
		return err
	}
	const nameWidth, numberWidth = 36, 18
	w.check(errors.Join(stream.SetColWidth(1, 1, nameWidth), stream.SetColWidth(2, len(t.Columns), numberWidth)))
	line := 0
	write := func(cells ...any) {
		line++
		w.check(stream.SetRow("A"+strconv.Itoa(line), cells))
	}
	write(w.cell(t.Title, cellStyle{bold: true}))
	for _, f := range r.Facts {
		write(f.Label, f.Value)
	}
	for _, note := range r.Notes {
		write(note)
	}
	write()
	var head []string
	for _, c := range t.Columns {
		head = append(head, c.Title)
	}
	for n, row := range slices.Concat([][]string{head}, t.Rows, t.Totals) {
		cells := make([]any, len(row))
		for i, text := range row {
			cells[i] = w.cell(text, cellStyle{bold: n == 0 || n > len(t.Rows), numeric: t.Columns[i].Numeric})
		}
		write(cells...)
	}
	return stream.Flush()
}

func (w *workbook) cell(text string, style cellStyle) excelize.Cell {
	cell := excelize.Cell{Value: text}
	if number, err := strconv.ParseFloat(text, 64); style.numeric && err == nil {
		_, decimals, _ := strings.Cut(text, ".")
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
