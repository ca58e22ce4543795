package xlsx

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"html"
	"io"
)

// scanner iterates over the tags of an XML document without allocating. It ignores namespaces. The slices that it
// returns are valid only until the next tag.
type scanner struct {
	tokens *bufio.Scanner
	budget *int64
	depth  int
	err    error

	text       []byte // character data before the tag, still escaped
	tag        []byte // the content of the current tag, between < and >
	name       []byte
	start, end bool // both are set for an empty element, neither for a comment
}

func newScanner(r io.Reader, budget *int64) *scanner {
	s := &scanner{tokens: bufio.NewScanner(r), budget: budget}
	s.tokens.Buffer(make([]byte, 64<<10), maxText)
	s.tokens.Split(s.split)
	return s
}

// split is a bufio.SplitFunc whose tokens extend to the end of the next tag.
func (s *scanner) split(data []byte, _ bool) (int, []byte, error) {
	begin := bytes.IndexByte(data, '<') + 1
	length := tagLength(data[begin:])
	if begin == 0 || length < 0 {
		return 0, nil, nil
	}
	end := begin + length
	s.text, s.tag = data[:begin-1], data[begin:end]
	return end + 1, data[:end+1], nil
}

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
		case c == quote:
			quote = 0
		case quote != 0:
		case c == '"' || c == '\'':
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
	if !s.tokens.Scan() {
		s.err = s.tokens.Err()
		if s.depth != 0 {
			s.fail("%w", io.ErrUnexpectedEOF)
		}
		return false
	}
	s.spend(len(s.tokens.Bytes()))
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
	for rest := s.tag; ; {
		equals := bytes.IndexByte(rest, '=')
		name, quoted := bytes.TrimSpace(rest[:max(equals, 0)]), bytes.TrimSpace(rest[equals+1:])
		if len(name) == 0 || len(quoted) == 0 {
			return nil
		}
		value, after, _ := bytes.Cut(quoted[1:], quoted[:1])
		if n := len(name); name[n-1] == letter && (n == 1 || name[n-2] <= ' ') {
			return value
		}
		rest = after
	}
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
