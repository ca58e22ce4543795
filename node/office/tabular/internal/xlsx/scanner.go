package xlsx

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"html"
	"io"
	"slices"
)

// scanner iterates over the tags of an XML document without allocating. It ignores namespaces. The slices that it
// returns are valid only until the next tag.
type scanner struct {
	in     *bufio.Reader
	rest   []byte // the part of the buffer that follows the current tag
	budget *int64
	depth  int
	err    error

	text       []byte // character data before the tag, still escaped
	tag        []byte // the content of the current tag, between < and >
	name       []byte
	start, end bool // both are set for an empty element, neither for a comment
}

func newScanner(r io.Reader, budget *int64) *scanner {
	return &scanner{in: bufio.NewReaderSize(r, maxText), budget: budget}
}

// cut sets s.text and s.tag, and reports whether the buffer had another complete tag.
func (s *scanner) cut() bool {
	begin := 1
	if len(s.rest) == 0 || s.rest[0] != '<' { // most tags follow another tag directly
		begin = bytes.IndexByte(s.rest, '<') + 1
	}
	length := tagLength(s.rest[begin:])
	if begin == 0 || length < 0 {
		return false
	}
	end := begin + length
	s.text, s.tag, s.rest = s.rest[:begin-1], s.rest[begin:end], s.rest[end+1:]
	s.spend(end + 1)
	return true
}

// fill extends s.rest, and reports whether it could. It tries to double the length, because cut searches from the start
// again, and a hostile file can deliver one byte per read.
func (s *scanner) fill() bool {
	_, _ = s.in.Discard(s.in.Buffered() - len(s.rest)) // cannot fail for buffered bytes
	switch _, err := s.in.Peek(min(2*len(s.rest)+1, maxText)); {
	case err != nil && !errors.Is(err, io.EOF):
		s.err = err
	case s.in.Buffered() > len(s.rest):
		s.rest, s.err = s.in.Peek(s.in.Buffered())
		return true
	case len(s.rest) == maxText:
		s.fail("%w: a text or a tag has more than %d bytes", ErrTooLarge, maxText)
	case s.depth != 0:
		s.err = io.ErrUnexpectedEOF
	}
	s.rest = nil
	return false
}

func isQuote(c byte) bool { return c == '"' || c == '\'' }

const cdata = "![CDATA["

// tagLength returns the index of the > that ends a tag, or -1 if the tag is incomplete.
func tagLength(tag []byte) int {
	if len(tag) > 1 && tag[0] == '!' {
		closing := "-->"
		if tag[1] == '[' {
			closing = "]]>"
		}
		if at := bytes.Index(tag, []byte(closing)); at >= 0 {
			return at + 2
		}
		return -1
	}
	var quote byte
	for i, c := range tag {
		switch {
		case c > '>': // a letter, which is the most common case
		case c == quote:
			quote = 0
		case quote != 0:
		case isQuote(c):
			quote = c
		case c == '>':
			return i
		}
	}
	return -1
}

// next advances to the next tag and reports whether there is one. It sets s.err if the document ends inside an element.
func (s *scanner) next() bool {
	if s.err != nil {
		return false
	}
	for !s.cut() {
		if !s.fill() {
			return false
		}
	}
	s.name, s.start, s.end = nil, false, false
	switch tag := s.tag; {
	case len(tag) == 0 || tag[0] == '!' || tag[0] == '?':
	case tag[0] == '/':
		s.name, s.end, s.depth = localName(tag[1:]), true, s.depth-1
	case tag[len(tag)-1] == '/':
		s.name, s.start, s.end = localName(tag), true, true
	default:
		s.name, s.start, s.depth = localName(tag), true, s.depth+1
	}
	return true
}

func localName(tag []byte) []byte {
	begin := 0
	for i, c := range tag {
		if c == ':' {
			begin = i + 1
		} else if c <= ' ' || c == '/' {
			return tag[begin:i]
		}
	}
	return tag[begin:]
}

func (s *scanner) opens(name string) bool  { return s.start && string(s.name) == name }
func (s *scanner) closes(name string) bool { return s.end && string(s.name) == name }

func (s *scanner) fail(format string, args ...any) {
	s.err = cmp.Or(s.err, fmt.Errorf(format, args...))
}

func (s *scanner) spend(size int) {
	if *s.budget -= int64(size); *s.budget < 0 {
		s.fail("%w: its cells repeat too much text", ErrTooLarge)
	}
}

// attribute returns the value of an attribute whose name is one letter.
func (s *scanner) attribute(letter byte) []byte {
	tag, wanted := s.tag, false
	for i := 1; i < len(tag); i++ {
		switch c := tag[i]; {
		case isQuote(c):
			length := slices.Index(tag[i+1:], c) // faster than bytes.IndexByte for a few bytes
			if length < 0 {
				return nil
			}
			if wanted {
				return tag[i+1:][:length]
			}
			i += length + 1
		case c > ' ' && c != '=':
			wanted = c == letter && (tag[i-1] <= ' ' || isQuote(tag[i-1]))
		}
	}
	return nil
}

// appendValue reads to the end of the current element, which is a cell or a shared string, and appends its value. It
// concatenates rich text runs and skips formulas and phonetic guides.
func (s *scanner) appendValue(to []byte, element string) []byte {
	inValue, phonetic, most := false, false, len(to)+maxText
	for !s.closes(element) && s.next() {
		if inValue && !phonetic {
			to = s.appendText(to)
		}
		switch string(s.name) {
		case "v", "t":
			inValue = !s.end
		case "rPh":
			phonetic = !s.end
		}
		if len(to) > most {
			s.fail("%w: a cell has more than %d bytes", ErrTooLarge, maxText)
		}
	}
	return to
}

// plainCell reads the next element if it is a cell in the form <c r="A1" s="1" t="s"><v>1</v></c>, or with inline text
// instead of the value. Each attribute is optional, and the value has no entities. Nearly all cells have this form, and
// reading them tag by tag takes much longer. For anything else, plainCell reads nothing and returns false.
func (s *scanner) plainCell() (reference, value []byte, shared, ok bool) {
	rest, ok := cutPrefix(s.rest, "<c")
	if !ok || s.err != nil {
		return nil, nil, false, false
	}
	reference, rest = cutAttribute(rest, 'r')
	_, rest = cutAttribute(rest, 's')
	kind, rest := cutAttribute(rest, 't')
	if rest, ok = cutPrefix(rest, "><v>"); ok {
		value = plainText(rest)
		rest, ok = cutPrefix(rest[len(value):], "</v></c>")
	} else if rest, ok = cutPrefix(rest, "><is><t>"); ok {
		value = plainText(rest)
		rest, ok = cutPrefix(rest[len(value):], "</t></is></c>")
	}
	if ok {
		s.spend(len(s.rest) - len(rest))
		s.rest = rest
	}
	return reference, value, string(kind) == "s", ok
}

// cutAttribute splits off the value if b begins with a space and an attribute of the given name in double quotes.
func cutAttribute(b []byte, name byte) (value, rest []byte) {
	const begin = len(` r="`)
	if len(b) > begin && b[0] == ' ' && b[1] == name && b[2] == '=' && b[3] == '"' {
		for end := begin; end < len(b); end++ {
			if b[end] == '"' {
				return b[begin:end], b[end+1:]
			}
		}
	}
	return nil, b
}

// plainText returns the bytes before the first tag or entity.
func plainText(b []byte) []byte {
	for n, c := range b {
		if c == '<' || c == '&' {
			return b[:n]
		}
	}
	return b
}

// cutPrefix is like [bytes.CutPrefix], but does not convert the prefix.
func cutPrefix(b []byte, prefix string) (after []byte, found bool) {
	if len(b) < len(prefix) || string(b[:len(prefix)]) != prefix {
		return b, false
	}
	return b[len(prefix):], true
}

func (s *scanner) appendText(to []byte) []byte {
	if bytes.IndexByte(s.text, '&') < 0 {
		to = append(to, s.text...)
	} else {
		to = append(to, html.UnescapeString(string(s.text))...)
	}
	if literal, ok := bytes.CutPrefix(s.tag, []byte(cdata)); ok {
		to = append(to, bytes.TrimSuffix(literal, []byte("]]"))...)
	}
	return to
}
