// Package tabular reads and writes all of Tandem's text tables, CSV files and XLSX workbooks.
//
// [Open] streams the rows of a file, whatever its separator, encoding and line ends. [NewReader] also finds the header row
// and the columns of a known kind of file. Neither drops a cell without saying so, and neither knows what a cell means.
//
// Cells hold texts from callers, resellers and carriers. The package therefore never writes a cell as a terminal escape
// sequence or as something that a spreadsheet would run as a formula.
//
//	r, err := tabular.NewReader(file, &kind, layout)
//	err = r.Each(func(line int, cells []string) error { ... })
//	err = tabular.WriteCSV(out, slices.Values([][]any{{"area", "price"}, {"London", tabular.Number("0.01")}}))
package tabular

import (
	"bufio"
	"fmt"
	"io"
	"iter"
	"strings"
	"unicode"
	"unicode/utf8"

	"tandem/fsm/schema"
)

// Number is a cell that a workbook stores as a numeric value. A string is stored as text, so that a prefix keeps all
// its digits.
type Number string

// Clean replaces unprintable characters and invalid UTF-8 with U+FFFD.
func Clean(text string) string {
	return strings.Map(func(c rune) rune {
		if schema.Unprintable(c) {
			return unicode.ReplacementChar
		}
		return c
	}, text)
}

// Lines formats rows as lines with aligned columns. Column i is right-aligned if right[i] is true.
func Lines(rows [][]string, right []bool) []string {
	widths := make([]int, len(right))
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], Width(cell))
		}
	}
	lines, cells := make([]string, len(rows)), []string(nil)
	for n, row := range rows {
		cells = cells[:0]
		for i, cell := range row {
			if fill := strings.Repeat(" ", widths[i]-Width(cell)); right[i] {
				cells = append(cells, fill+Clean(cell))
			} else {
				cells = append(cells, Clean(cell)+fill)
			}
		}
		lines[n] = strings.TrimRight(strings.Join(cells, "  "), " ")
	}
	return lines
}

// Width returns the number of terminal columns that a text occupies.
func Width(text string) (width int) {
	for _, c := range text {
		if width++; unicode.Is(unicode.Han, c) {
			width++
		}
	}
	return width
}

// WriteCSV writes rows as CSV, with whole lines in each write. A cell is a string or a [Number]; nil is an empty cell.
func WriteCSV(out io.Writer, rows iter.Seq[[]any]) error {
	const batch = 32 << 10
	var b []byte
	var cells []string
	for row := range rows {
		cells = cells[:0]
		for _, cell := range row {
			cells = append(cells, textOf(cell))
		}
		if b = AppendCSV(b, cells); len(b) >= batch {
			if _, err := out.Write(b); err != nil {
				return err
			}
			b = b[:0]
		}
	}
	_, err := out.Write(b)
	return err
}

// ForExcel returns a CSV file in the form for a person, who may open it in Excel. Excel reads UTF-8 only after a byte order mark.
// A file of ASCII characters needs no mark, and stays as it is.
func ForExcel(file *io.SectionReader) io.Reader {
	for text := bufio.NewReader(io.NewSectionReader(file, 0, file.Size())); ; {
		if c, err := text.ReadByte(); err != nil { // the caller's own read meets the same error
			return file
		} else if c >= utf8.RuneSelf {
			return io.MultiReader(strings.NewReader("\ufeff"), file)
		}
	}
}

func textOf(cell any) string {
	switch v := cell.(type) {
	case nil:
		return ""
	case string:
		return v
	case Number:
		return string(v)
	}
	panic(fmt.Sprintf("tabular: cell of type %T", cell))
}

// AppendCSV appends one line of CSV (RFC 4180) to b. A cell that a spreadsheet would run as a formula gets a leading
// apostrophe. A formula that follows a semicolon inside a cell also gets an apostrophe, because many spreadsheets split
// lines at semicolons.
func AppendCSV(b []byte, cells []string) []byte {
	for i, cell := range cells {
		if i > 0 {
			b = append(b, ',')
		}
		cell = Clean(cell)
		if !strings.ContainsAny(cell, `,;"`) {
			b = append(b, disarm(cell)...)
			continue
		}
		parts := strings.Split(cell, ";")
		for i := range parts {
			parts[i] = strings.ReplaceAll(disarm(parts[i]), `"`, `""`)
		}
		b = append(append(append(b, '"'), strings.Join(parts, ";")...), '"')
	}
	return append(b, '\n')
}

// disarm prefixes a cell with an apostrophe if a spreadsheet would otherwise run the cell as a formula. It leaves
// signed numbers such as -0.5 or +4420 unchanged. A formula that already has an apostrophe gets another, so that [Text] can
// restore both.
func disarm(text string) string {
	start := strings.TrimLeft(text, ` "'`)
	if start == "" || !strings.Contains("=+-@", start[:1]) {
		return text
	}
	if signed := start[0] == '+' || start[0] == '-'; signed && strings.Trim(start[1:], "0123456789.") == "" {
		return text
	}
	return "'" + text
}
