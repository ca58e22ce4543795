package deck

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"iter"
	"strconv"
	"strings"

	"github.com/xuri/excelize/v2"
)

// Number is a cell that is written as a numeric value. All other cells are written as strings, so that prefixes keep
// all their digits.
type Number string

// WriteCSV writes rows of cells as CSV. The strings come from other companies' files, so any string that a spreadsheet
// would run as a formula is escaped.
func WriteCSV(out io.Writer, rows iter.Seq[[]any]) error {
	w := csv.NewWriter(out)
	for row := range rows {
		cells := make([]string, len(row))
		for i, cell := range row {
			switch v := cell.(type) {
			case Number:
				cells[i] = string(v)
			case string:
				if cells[i] = v; strings.IndexAny(v, "=+-@\t\r") == 0 {
					cells[i] = "'" + v
				}
			}
		}
		if err := w.Write(cells); err != nil {
			return err
		}
	}
	w.Flush()
	return w.Error()
}

// WriteXLSX writes rows of cells as a workbook of one sheet.
func WriteXLSX(out io.Writer, rows iter.Seq[[]any]) (err error) {
	book := excelize.NewFile()
	defer func() { err = errors.Join(err, book.Close()) }()
	w, err := book.NewStreamWriter(book.GetSheetName(0))
	if err != nil {
		return err
	}
	const columns, width = 16, 20
	if err := w.SetColWidth(1, columns, width); err != nil {
		return err
	}
	line := 0
	for row := range rows {
		for i, cell := range row {
			if n, ok := cell.(Number); ok {
				if row[i], err = strconv.ParseFloat(string(n), 64); err != nil {
					return err
				}
			}
		}
		if line++; line > excelize.TotalRows {
			return fmt.Errorf("%w: a sheet has at most %d rows", ErrTooLarge, excelize.TotalRows)
		}
		if err := w.SetRow("A"+strconv.Itoa(line), row); err != nil {
			return err
		}
	}
	if err := w.Flush(); err != nil {
		return err
	}
	return book.Write(out)
}
