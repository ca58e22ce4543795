// Package render prints API results, either as a table that can be pasted into a ticket, or as JSON, NDJSON or CSV for
// programs. All formats are produced from the same values.
//
// It never fetches anything and never changes a value. JSON output is the API's object, unmodified.
//
//	p := render.Printer{Out: os.Stdout, Format: render.Table}
//	err := render.List(p, accounts, []render.Column[client.Account]{
//		{Head: "ID", Value: func(a client.Account) any { return a.ID }},
//	})
package render

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	"tandem/node/office/tabular"
)

// Format is an output format.
type Format string

// The output formats.
const (
	Table  Format = "table"
	JSON   Format = "json"
	NDJSON Format = "ndjson"
	CSV    Format = "csv"
)

// ParseFormat reads the name of a format.
func ParseFormat(s string) (Format, error) {
	switch f := Format(s); f {
	case Table, JSON, NDJSON, CSV:
		return f, nil
	}
	return "", fmt.Errorf("invalid output format %q: use table, json, ndjson or csv", s)
}

// Printer holds the destination and the options of the output.
type Printer struct {
	Out    io.Writer
	Format Format         // empty: Table
	Color  bool           // use terminal colors in tables
	Zone   *time.Location // time zone for tables; nil: UTC
}

// Column is one column of a list, or one line of a single object.
type Column[T any] struct {
	Head  string
	Value func(T) any // see Text for the supported types
}

// List prints a list of items. In a table, numbers are right-aligned, and an empty list is shown as a one-line notice.
func List[T any](p Printer, items []T, columns []Column[T]) error {
	switch p.Format {
	case JSON:
		if items == nil {
			items = []T{}
		}
		return p.json(items)
	case NDJSON:
		enc := json.NewEncoder(p.Out)
		enc.SetEscapeHTML(false)
		for _, item := range items {
			if err := enc.Encode(item); err != nil {
				return err
			}
		}
		return nil
	case CSV:
		return writeCSV(p.Out, items, columns)
	}
	if len(items) == 0 {
		_, err := fmt.Fprintln(p.Out, "none")
		return err
	}
	return table(p, items, columns)
}

// Object prints a single value. In table format, it prints one line for each column and omits empty values.
func Object[T any](p Printer, v T, columns []Column[T]) error {
	switch p.Format {
	case JSON:
		return p.json(v)
	case NDJSON, CSV:
		return List(p, []T{v}, columns)
	}
	var rows [][]string
	for _, c := range columns {
		if text := p.Text(c.Value(v)); text != "" {
			rows = append(rows, []string{c.Head, text})
		}
	}
	return p.lines(tabular.Lines(rows, []bool{false, false}))
}

func (p Printer) lines(lines []string) error {
	for _, line := range lines {
		if _, err := fmt.Fprintln(p.Out, line); err != nil {
			return err
		}
	}
	return nil
}

func (p Printer) json(v any) error {
	enc := json.NewEncoder(p.Out)
	enc.SetIndent("", "  ")
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}

// table prints a header row, and one row for each item.
func table[T any](p Printer, items []T, columns []Column[T]) error {
	rows, right := make([][]string, len(items)+1), make([]bool, len(columns))
	for i, c := range columns {
		rows[0] = append(rows[0], c.Head)
		for n, item := range items {
			v := c.Value(item)
			rows[n+1], right[i] = append(rows[n+1], cmp.Or(p.Text(v), "-")), right[i] || isNumber(v)
		}
	}
	lines := tabular.Lines(rows, right)
	lines[0] = p.Bold(lines[0])
	return p.lines(lines)
}

func writeCSV[T any](out io.Writer, items []T, columns []Column[T]) error {
	return tabular.WriteCSV(out, func(yield func([]any) bool) {
		row := make([]any, len(columns))
		for i, c := range columns {
			row[i] = strings.ReplaceAll(strings.ToLower(c.Head), " ", "_")
		}
		for n := 0; yield(row) && n < len(items); n++ {
			for i, c := range columns {
				row[i] = Plain(c.Value(items[n]))
			}
		}
	})
}
