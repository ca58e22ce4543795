package deck

import (
	"bytes"
	"encoding/csv"
	"errors"
	"io"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// separators are what stands between the cells of a line, by their names in a layout.
func separators() []struct {
	name string
	char rune
} {
	return []struct {
		name string
		char rune
	}{{"comma", ','}, {"semicolon", ';'}, {"tab", '\t'}, {"pipe", '|'}}
}

// open finds the table in a file, and its heading.
func open(file []byte, l finder) (table, heading, error) {
	switch {
	case bytes.HasPrefix(file, []byte("PK\x03\x04")):
		return openSheets(file, l)
	case bytes.HasPrefix(file, []byte("\xd0\xcf\x11\xe0")):
		return nil, heading{}, unclear("a workbook of Excel before 2007: save it as XLSX or CSV")
	case bytes.HasPrefix(file, []byte("%PDF")):
		return nil, heading{}, unclear("a PDF: ask the carrier for XLSX or CSV")
	}
	text, encoding := decode(file)
	text = plainFormulas(text)
	var best heading
	var from table
	var problem error
	for _, s := range separators() {
		if l.Separator != "" && l.Separator != s.name {
			continue
		}
		t := lines(text, s.char)
		h, err := findHeading(t, l)
		h.reading.Separator, h.reading.Encoding = s.name, encoding
		if from == nil || problem != nil && err == nil || (problem == nil) == (err == nil) && h.score > best.score {
			from, best, problem = t, h, err
		}
	}
	if from == nil {
		return nil, best, unclear("separator %q: comma, semicolon, tab or pipe", l.Separator)
	}
	return from, best, problem
}

// plainFormulas takes the = from cells such as ="0044", by which people keep a
// spreadsheet from reading numbers: it is no way to write CSV.
func plainFormulas(text []byte) []byte {
	if !bytes.Contains(text, []byte(`="`)) {
		return text
	}
	for _, before := range [...]string{"\n", ",", ";", "\t", "|"} {
		text = bytes.ReplaceAll(text, []byte(before+`="`), []byte(before+`"`))
	}
	return bytes.TrimPrefix(text, []byte("="))
}

// lines is the table of a text in which cells are separated by a character.
func lines(text []byte, separator rune) table {
	return func(yield func(int, []string) bool) error {
		row := &io.LimitedReader{R: bytes.NewReader(text)} // each separator costs the reader 40 bytes
		r := csv.NewReader(row)
		r.Comma, r.FieldsPerRecord, r.ReuseRecord = separator, -1, true
		for {
			row.N = maxRowBytes
			cells, err := r.Read()
			var syntax *csv.ParseError
			switch {
			case row.N == 0 && err == nil, row.N == 0 && errors.Is(err, io.EOF):
				return tooMany(maxRowBytes, "bytes in a row")
			case errors.Is(err, io.EOF):
				return nil
			case errors.As(err, &syntax):
				return unclear("row %d: %v", syntax.StartLine, syntax.Err)
			case err != nil:
				return err
			case len(cells) > maxColumns:
				return unclear("%d columns in a row, at most %d", len(cells), maxColumns)
			}
			if line, _ := r.FieldPos(0); !yield(line, cells) {
				return nil
			}
		}
	}
}

// decode returns a text in UTF-8, and says what it was written in.
func decode(file []byte) (text []byte, encoding string) {
	switch {
	case bytes.HasPrefix(file, []byte("\xef\xbb\xbf")):
		return file[3:], "UTF-8"
	case bytes.HasPrefix(file, []byte("\xff\xfe")):
		return wide(file[2:], 0), "UTF-16"
	case bytes.HasPrefix(file, []byte("\xfe\xff")):
		return wide(file[2:], 1), "UTF-16"
	}
	// Digits and commas in UTF-16 are half zeros, which no other text has.
	if head := file[:min(len(file), 64)&^1]; bytes.Count(head, []byte{0}) > len(head)/3 {
		if head[0] == 0 {
			return wide(file, 1), "UTF-16"
		}
		return wide(file, 0), "UTF-16"
	}
	if utf8.Valid(file) {
		return file, "UTF-8"
	}
	var b bytes.Buffer
	b.Grow(len(file) + len(file)/16)
	for _, c := range file {
		b.WriteRune(western(c))
	}
	return b.Bytes(), "Windows-1252"
}

// wide decodes UTF-16 whose low byte is the first or the second.
func wide(file []byte, low int) []byte {
	var b bytes.Buffer
	b.Grow(len(file) / 2)
	for i := 0; i+1 < len(file); i += 2 {
		unit := rune(file[i+low]) | rune(file[i+1-low])<<8
		if utf16.IsSurrogate(unit) && i+3 < len(file) {
			unit = utf16.DecodeRune(unit, rune(file[i+2+low])|rune(file[i+3-low])<<8)
			i += 2
		}
		b.WriteRune(unit)
	}
	return b.Bytes()
}

// western decodes a byte of Windows-1252: Latin-1 with letters and signs in place of
// its second set of control characters.
func western(c byte) rune {
	const signs = "€\u0081‚ƒ„…†‡ˆ‰Š‹Œ\u008dŽ\u008f\u0090‘’“”•–—˜™š›œ\u009džŸ"
	if c < 0x80 || c > 0x9f {
		return rune(c)
	}
	at := int(c - 0x80)
	for _, r := range signs {
		if at == 0 {
			return r
		}
		at--
	}
	return utf8.RuneError
}

// tidy returns a cell without what people and programs put around values: spaces of
// all kinds, and a spreadsheet's ="..." and ' for text.
func tidy(cell string) string {
	cell = strings.TrimSpace(cell)
	if strings.IndexByte(cell, '\xc2') >= 0 || strings.IndexByte(cell, '\xe2') >= 0 { // no-break and thin spaces
		cell = strings.TrimSpace(typography.Replace(cell))
	}
	if strings.HasPrefix(cell, `="`) && strings.HasSuffix(cell, `"`) && len(cell) > 2 {
		cell = cell[2 : len(cell)-1]
	}
	return strings.TrimPrefix(cell, "'")
}

var typography = strings.NewReplacer("\u00a0", " ", "\u2009", " ", "\u202f", " ", "\u2013", "-", "\u2014", "-", "\u2212", "-")
