// Package export writes a report as text, CSV, XLSX or PDF.
//
// It handles a report as generic tables and never computes a number. Cells may come from other companies' files, so a
// cell is never written as a spreadsheet formula or a terminal escape sequence.
package export

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"tandem/node/client"
	"tandem/node/office/tabular"
)

// File is an exported report.
type File struct {
	Name string
	Type string // media type, such as application/pdf
	Data []byte
}

// Types maps each file format to its media type.
var Types = map[string]string{
	"csv": "text/csv", "xlsx": "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet", "pdf": "application/pdf",
}

// As exports a report in the given format, which must be a key of [Types].
func As(format string, r *client.Report) (File, error) {
	write := map[string]func(io.Writer, *client.Report) error{"csv": CSV, "xlsx": writeXLSX, "pdf": writePDF}[format]
	if write == nil {
		return File{}, fmt.Errorf("unknown format %q: use csv, xlsx or pdf", format)
	}
	var out bytes.Buffer
	err := write(&out, r)
	return File{r.Name + "." + format, Types[format], out.Bytes()}, err
}

// CSV writes the column keys and the rows of each table. If the report has several tables, their titles and totals are
// written too. A report with a single table omits them, because it is usually read by programs, which would mistake the
// totals for data rows.
func CSV(out io.Writer, r *client.Report) error {
	var lines [][]any
	for i, t := range r.Tables {
		if i > 0 {
			lines = append(lines, nil)
		}
		if len(r.Tables) > 1 {
			lines, t.Rows = append(lines, []any{t.Title}), slices.Concat(t.Rows, t.Totals)
		}
		var keys []any
		for _, c := range t.Columns {
			keys = append(keys, c.Key)
		}
		lines = append(lines, keys)
		for _, row := range t.Rows {
			cells := make([]any, len(row))
			for i, cell := range row {
				cells[i] = cell
				if t.Columns[i].Numeric {
					cells[i] = tabular.Number(cell)
				}
			}
			lines = append(lines, cells)
		}
	}
	return tabular.WriteCSV(out, slices.Values(lines))
}

// Text formats a report as plain text for a terminal or the body of an email.
func Text(r *client.Report) string {
	var b strings.Builder
	fmt.Fprintln(&b, r.Title)
	for _, f := range r.Facts {
		fmt.Fprintf(&b, "%s: %s\n", f.Label, tabular.Clean(f.Value))
	}
	for _, t := range r.Tables {
		if fmt.Fprintln(&b); t.Title != r.Title {
			fmt.Fprintln(&b, t.Title)
		}
		if len(t.Rows)+len(t.Totals) == 0 {
			fmt.Fprintln(&b, "none")
			continue
		}
		var right []bool
		for _, c := range t.Columns {
			right = append(right, c.Numeric)
		}
		fmt.Fprintln(&b, strings.Join(tabular.Lines(display(&t, r.Language), right), "\n"))
	}
	for i, remark := range r.Remarks {
		if i == 0 {
			fmt.Fprintln(&b)
		}
		fmt.Fprintln(&b, tabular.Clean(remark))
	}
	if len(r.Notes) > 0 {
		fmt.Fprintf(&b, "\n%s\n", strings.Join(r.Notes, "\n"))
	}
	return b.String()
}

// display returns the header, rows and totals of a table, formatted for human readers of the given language.
func display(t *client.ReportTable, language string) [][]string {
	rows := [][]string{nil}
	for _, c := range t.Columns {
		rows[0] = append(rows[0], c.Title)
	}
	for n, row := range slices.Concat(t.Rows, t.Totals) {
		shown := make([]string, len(row))
		for i, cell := range row {
			shown[i] = tabular.Clean(cell)
			if t.Columns[i].Numeric {
				shown[i] = LocalNumber(cell, language)
			}
			if n < len(t.Rows) {
				shown[i] = cmp.Or(shown[i], "-")
			}
		}
		rows = append(rows, shown)
	}
	return rows
}

// LocalNumber formats a decimal number with the thousands and decimal separators of a language.
func LocalNumber(number, language string) string {
	thousands, point := ",", "."
	switch language {
	case "de", "es":
		thousands, point = ".", ","
	case "fr", "ru":
		thousands, point = " ", ","
	}
	whole, decimals, fractional := strings.Cut(number, ".")
	for i := len(whole) - 3; i > 0 && whole[i-1] != '-'; i -= 3 {
		whole = whole[:i] + thousands + whole[i:]
	}
	if fractional {
		return whole + point + decimals
	}
	return whole
}
