package export

import (
	"io"
	"slices"

	"tandem/node/client"
	"tandem/node/office/tabular"
)

// writeXLSX writes a sheet for each table.
func writeXLSX(out io.Writer, r *client.Report) error {
	var sheets []tabular.Sheet
	for i := range r.Tables {
		sheets = append(sheets, tabular.Sheet{Name: r.Tables[i].Key, Rows: slices.Values(sheetRows(r, &r.Tables[i]))})
	}
	return tabular.WriteSheets(out, sheets...)
}

func sheetRows(r *client.Report, t *client.ReportTable) [][]any {
	rows := [][]any{{tabular.Styled{Text: t.Title, Bold: true}}}
	for _, f := range r.Facts {
		rows = append(rows, []any{f.Label, f.Value})
	}
	for _, note := range r.Notes {
		rows = append(rows, []any{note})
	}
	rows = append(rows, nil)
	var head []string
	for _, c := range t.Columns {
		head = append(head, c.Title)
	}
	for n, row := range slices.Concat([][]string{head}, t.Rows, t.Totals) {
		cells := make([]any, len(row))
		for i, text := range row {
			cells[i] = tabular.Styled{Text: text, Bold: n == 0 || n > len(t.Rows), Numeric: t.Columns[i].Numeric}
		}
		rows = append(rows, cells)
	}
	return rows
}
