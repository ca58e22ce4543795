package tabular

import (
	"bytes"
	"encoding/csv"
	"errors"
	"io"

	"tandem/node/host/charset"
)

func openText(reopen func() io.Reader, d Dialect) (tables []Table, _ error) {
	for _, s := range [...]struct {
		name string
		char byte
	}{{"comma", ','}, {"semicolon", ';'}, {"tab", '\t'}, {"pipe", '|'}} {
		if d.Separator == "" || d.Separator == s.name {
			tables = append(tables, Table{Separator: s.name, Rows: func(yield func(int, []string) bool) error {
				return readCSV(reopen(), d, s.char, yield)
			}})
		}
	}
	if len(tables) == 0 {
		return nil, Unreadable("invalid separator %q: use comma, semicolon, tab or pipe", Clip(d.Separator))
	}
	return tables, nil
}

func readCSV(file io.Reader, d Dialect, separator byte, yield func(int, []string) bool) error {
	lines, err := charset.NewLines(file, d.Encoding, MaxRowBytes)
	if err != nil {
		return Unreadable("%w", err)
	}
	text := &csvText{lines: lines, uncomment: d.Uncomment, separator: separator}
	r := csv.NewReader(text)
	r.Comma, r.FieldsPerRecord, r.ReuseRecord = rune(separator), -1, true
	for {
		cells, err := r.Read()
		if err != nil {
			return text.explain(err)
		}
		line, _ := r.FieldPos(0)
		if len(cells) > MaxColumns && !d.Wide {
			return Unreadable("row %d has %d columns, but the limit is %d", line, len(cells), MaxColumns)
		}
		if !yield(line, cells) {
			return nil
		}
	}
}

// csvText passes the lines of a file to package csv, without the parts that are not CSV. It keeps their numbers.
type csvText struct {
	lines     *charset.Lines
	uncomment func([]byte) []byte
	separator byte

	line, unread []byte
	quoted       bool // the last line has ended inside a cell
	first, size  int  // the first line of the current row, and the row's bytes so far
	failed       error
}

func (t *csvText) Read(b []byte) (int, error) {
	if len(t.unread) == 0 && t.failed == nil {
		t.failed = t.next()
	}
	if t.failed != nil {
		return 0, t.failed
	}
	n := copy(b, t.unread)
	t.unread = t.unread[n:]
	return n, nil
}

func (t *csvText) next() error {
	line, err := t.lines.Next()
	if !t.quoted {
		t.first, t.size = t.lines.Number, 0
	}
	switch t.size += len(line) + 1; {
	case err != nil:
		return err
	case t.size > MaxRowBytes:
		return charset.ErrLong
	case t.lines.Number == 1 && len(line) == len("sep=;") && bytes.HasPrefix(line, []byte("sep=")): // a hint for Excel
		line = nil
	case t.uncomment != nil && !t.quoted:
		if rest := t.uncomment(line); len(rest) == len(line) || !failure.Match(line) {
			line = rest
		}
	}
	if t.line = append(t.line[:0], line...); bytes.IndexByte(line, '"') >= 0 {
		t.line = t.appendQuoted(t.line[:0], line)
	}
	t.line = append(t.line, '\n')
	t.unread = t.line
	return nil
}

// appendQuoted appends a line that has quotes. It removes the = from cells such as ="0044", with which people keep a
// spreadsheet from treating a value as a number, and the spaces around a quoted cell.
func (t *csvText) appendQuoted(out, line []byte) []byte {
	for i := 0; i < len(line); i++ {
		c := line[i]
		if c == '=' && !t.quoted && (i == 0 || line[i-1] == t.separator) && bytes.HasPrefix(line[i+1:], []byte{'"'}) {
			continue
		}
		if c == '"' && !t.quoted {
			if before := bytes.TrimRight(out, " "); len(before) == 0 || before[len(before)-1] == t.separator {
				out = before
			}
		}
		if out = append(out, c); c != '"' {
			continue
		}
		t.quoted = !t.quoted
		if rest := bytes.TrimLeft(line[i+1:], " "); !t.quoted && (len(rest) == 0 || rest[0] == t.separator) {
			i = len(line) - len(rest) - 1
		}
	}
	return out
}

// explain converts the error with which reading has ended. It returns nil at the end of the file.
func (t *csvText) explain(err error) error {
	if t.failed != nil && !errors.Is(t.failed, io.EOF) {
		err = t.failed
	}
	if syntax, ok := errors.AsType[*csv.ParseError](err); ok {
		return Unreadable("row %d: %w", syntax.StartLine, syntax.Err)
	}
	if _, ok := errors.AsType[*charset.Error](err); ok {
		return Unreadable("%w: save the file as UTF-8, or name its encoding (--encoding), such as windows-1252, windows-1251 or gbk", err)
	}
	switch {
	case errors.Is(err, charset.ErrLong):
		return Unreadable("%w: more than %d bytes in a row (row %d)", ErrTooLarge, MaxRowBytes, t.first)
	case errors.Is(err, io.EOF):
		return nil
	}
	return err
}
