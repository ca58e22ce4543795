package deck

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"errors"
	"io"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// separators returns the characters that may separate the cells of a rate deck, each with its name, such as "comma".
func separators() []struct {
	name string
	char rune
} {
	return []struct {
		name string
		char rune
	}{{"comma", ','}, {"semicolon", ';'}, {"tab", '\t'}, {"pipe", '|'}}
}

// open detects the format of a file and returns its rows and the meaning of its columns.
func open(file []byte, l *finder) (table, heading, error) {
	l.DeckLayout = l.saved.With(l.answers)
	if err := checkLayout(l.DeckLayout, l.terms); err != nil {
		return nil, heading{}, err
	}
	read := openText
	switch {
	case bytes.HasPrefix(file, []byte("PK\x03\x04")):
		read = openSheet
	case bytes.HasPrefix(file, []byte("\xd0\xcf\x11\xe0")):
		return nil, heading{}, unclear("the Excel format from before 2007 is not supported: save the file as XLSX or CSV")
	case bytes.HasPrefix(file, []byte("%PDF")):
		return nil, heading{}, unclear("PDF is not supported: ask the carrier for XLSX or CSV")
	}
	t, h, err := read(file, l)
	if err == nil {
		err = h.describe(l)
	}
	return t, h, err
}

// openText reads a CSV file with the separator that gives the best header row. If the file has no header row and more
// than one separator fits, it returns an error that asks the user for the separator.
func openText(file []byte, l *finder) (from table, best heading, problem error) {
	text, encoding := decode(file)
	text = plainFormulas(text)
	for _, s := range separators() {
		if l.Separator != "" && l.Separator != s.name {
			continue
		}
		t := lines(text, s.char)
		h, err := findHeading(t, l)
		h.reading.Separator, h.reading.Encoding = s.name, encoding
		switch {
		case err != nil:
			problem = cmp.Or(problem, err)
		case h.headless && h.complete && best.complete && len(h.titles) > 1:
			return nil, h, unclear("the separator could be %s or %s: say which it is", best.reading.Separator, s.name)
		case h.beats(&best):
			from, best = t, h
		}
	}
	if from == nil || problem != nil && len(best.titles) == 1 && !best.complete {
		return nil, best, cmp.Or(problem, unclear("invalid separator %q: use comma, semicolon, tab or pipe", l.Separator))
	}
	return from, best, nil
}

// plainFormulas removes the = from cells such as ="0044". People use this notation to keep a spreadsheet from treating
// the value as a number, but it is not valid CSV.
func plainFormulas(text []byte) []byte {
	if !bytes.Contains(text, []byte(`="`)) {
		return text
	}
	for _, before := range [...]string{"\n", ",", ";", "\t", "|"} {
		text = bytes.ReplaceAll(text, []byte(before+`="`), []byte(before+`"`))
	}
	return bytes.TrimPrefix(text, []byte("="))
}

// lines returns a table that reads text as CSV with the given separator.
func lines(text []byte, separator rune) table {
	return linesOf(func() io.Reader { return bytes.NewReader(text) }, separator)
}

// linesOf is like [lines]. It calls text each time that the table is read.
func linesOf(text func() io.Reader, separator rune) table {
	return func(yield func(int, []string) bool) error {
		row := &io.LimitedReader{R: text()} // limit the row length: the CSV reader allocates 40 bytes per separator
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
				return unclear("a row has %d columns, but the limit is %d", len(cells), maxColumns)
			}
			if line, _ := r.FieldPos(0); !yield(line, cells) {
				return nil
			}
		}
	}
}

// decode converts a file to UTF-8 and returns the name of its original encoding.
func decode(file []byte) (text []byte, encoding string) {
	switch {
	case bytes.HasPrefix(file, []byte("\xef\xbb\xbf")):
		return file[3:], "UTF-8"
	case bytes.HasPrefix(file, []byte("\xff\xfe")):
		return wide(file[2:], 0), "UTF-16"
	case bytes.HasPrefix(file, []byte("\xfe\xff")):
		return wide(file[2:], 1), "UTF-16"
	}
	// In UTF-16, every other byte of digits and commas is zero. Text in other encodings has no zero bytes.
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

// wide converts UTF-16 to UTF-8. The second argument is 0 for little-endian input and 1 for big-endian input.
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

// western decodes a byte of Windows-1252, which is Latin-1 with letters and symbols in place of the control characters
// 0x80 to 0x9f.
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

// tidy strips the decoration that people and programs put around a value: all kinds of spaces, and the spreadsheet text
// markers ="..." and '.
func tidy(cell string) string {
	if plainNumber(cell) {
		return cell
	}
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
