// Package charset turns the bytes of a user's file into lines of text. A byte order mark decides the encoding. Without
// one, the encoding that the user names applies, or else UTF-8. The package never guesses an encoding: the same bytes
// are valid in many encodings, so it rejects a line that does not fit.
//
//	lines, err := charset.NewLines(file, "windows-1252", 1<<20)
//	line, err := lines.Next()
package charset

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Lines reads the lines of a text file. A line ends with LF, CR LF or CR.
type Lines struct {
	Number int // of the line that Next has returned last, from 1

	scanner  *bufio.Scanner
	encoding string // empty for UTF-8
	searched int    // bytes of the current line that hold no line end
}

// Error says that a line is not text in the expected encoding.
type Error struct {
	Line     int
	Encoding string
}

// Error returns a message with the line and the encoding.
func (e *Error) Error() string { return fmt.Sprintf("line %d is not %s text", e.Line, e.Encoding) }

// ErrLong is returned for a line that exceeds the limit of [NewLines].
var ErrLong = bufio.ErrTooLong

// Lookup returns the encoding with a label of the WHATWG Encoding Standard, such as windows-1252 or gbk. The empty label
// stands for UTF-8.
func Lookup(label string) (encoding.Encoding, error) {
	named, err := htmlindex.Get(cmp.Or(label, "utf-8"))
	if err != nil {
		return nil, fmt.Errorf("unknown encoding %.40q: use a name such as utf-8, windows-1252, windows-1251, gbk or utf-16le", label)
	}
	return named, nil
}

// NewLines returns the lines of a file, which may have up to maxLine bytes each. The label is that of [Lookup].
func NewLines(file io.Reader, label string, maxLine int) (*Lines, error) {
	named, err := Lookup(label)
	if err != nil {
		return nil, err
	}
	l, decoder := &Lines{}, transform.Transformer(transform.Nop) // the decoder of UTF-8 would hide invalid bytes
	if named != unicode.UTF8 {
		l.encoding, decoder = label, named.NewDecoder()
	}
	l.scanner = bufio.NewScanner(transform.NewReader(file, unicode.BOMOverride(decoder)))
	l.scanner.Buffer(nil, maxLine)
	l.scanner.Split(l.split)
	return l, nil
}

// Next returns the next line without its end. The line is valid until the next call. The error is [io.EOF] after the
// last line, an [*Error], [ErrLong], or an error of the file.
func (l *Lines) Next() ([]byte, error) {
	l.Number++
	if !l.scanner.Scan() || l.scanner.Err() != nil { // the last line before a read error may be incomplete
		return nil, cmp.Or(l.scanner.Err(), io.EOF)
	}
	// No text has a NUL, and a decoder writes U+FFFD for bytes that its encoding lacks.
	line := l.scanner.Bytes()
	if !utf8.Valid(line) || bytes.IndexByte(line, 0) >= 0 || l.encoding != "" && bytes.Contains(line, []byte("\ufffd")) {
		return nil, &Error{l.Number, cmp.Or(l.encoding, "UTF-8")}
	}
	return line, nil
}

// split is a [bufio.SplitFunc].
func (l *Lines) split(data []byte, atEOF bool) (int, []byte, error) {
	end := l.searched + lineEnd(data[l.searched:])
	l.searched = 0
	switch rest := data[end:]; {
	case len(data) == 0, !atEOF && (len(rest) == 0 || string(rest) == "\r"):
		l.searched = end
		return 0, nil, nil
	case bytes.HasPrefix(rest, []byte("\r\n")):
		return end + 2, data[:end], nil
	}
	return min(end+1, len(data)), data[:end], nil
}

// lineEnd returns the index of the first CR or LF, or else the length of data. It searches in short steps, because a file
// may have only one of the two.
func lineEnd(data []byte) int {
	const step = 128
	for at := 0; at < len(data); at += step {
		part := data[at:min(at+step, len(data))]
		end := bytes.IndexByte(part, '\n')
		if end >= 0 {
			part = part[:end]
		}
		if cr := bytes.IndexByte(part, '\r'); cr >= 0 {
			end = cr
		}
		if end >= 0 {
			return at + end
		}
	}
	return len(data)
}

// Text returns a file that cannot name its encoding, such as a TOML file, as UTF-8 with an LF after each line. The error
// wraps an [*Error].
func Text(file []byte) (text []byte, _ error) {
	lines, err := NewLines(bytes.NewReader(file), "", math.MaxInt)
	for err == nil {
		var line []byte
		if line, err = lines.Next(); err == nil {
			text = append(append(text, line...), '\n')
		}
	}
	if errors.Is(err, io.EOF) {
		return text, nil
	}
	return nil, fmt.Errorf("%w: save the file as UTF-8", err)
}
