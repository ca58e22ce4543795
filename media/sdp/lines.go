package sdp

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
)

// sdpLine is one line of an SDP.
type sdpLine struct {
	raw    string // the whole line, including the line ending
	number int32  // line number, starting at 1
	end    uint16 // where the value ends in raw
	kind   byte   // the letter before the equals sign
}

// value returns the text after the equals sign, without the line ending.
func (l sdpLine) value() string { return l.raw[2:l.end] }

// ending returns the text after the value: trailing spaces and the line ending.
func (l sdpLine) ending() string { return l.raw[l.end:] }

// attribute splits an a= line at the colon.
func (l sdpLine) attribute() (name, value string) {
	name, value, _ = strings.Cut(l.value(), ":")
	return name, value
}

// errorf returns an error about this line.
func (l sdpLine) errorf(format string, args ...any) error {
	return fmt.Errorf("line %d: %s: %w", l.number, fmt.Sprintf(format, args...), ErrMalformed)
}

// part is either the session-level lines of a description or one m= section.
type part struct {
	lines  []sdpLine
	fields []string // fields of the m= line
}

// splitSDP splits a body into lines, which may end in CRLF or LF (RFC 8866 section 5: parsers should accept both). It
// ignores empty lines and trailing spaces, which are invalid but which some devices send.
func splitSDP(body string) ([]sdpLine, error) {
	if len(body) > maxBody {
		return nil, fmt.Errorf("%d bytes, at most %d: %w", len(body), maxBody, ErrMalformed)
	}
	const manyLines = 128                  // a body of empty lines must not reserve more
	body = strings.TrimRight(body, "\x00") // some devices include the NUL that ends their C string
	lines, number := make([]sdpLine, 0, min(strings.Count(body, "\n")+1, manyLines)), int32(0)
	for raw := range strings.Lines(body) {
		number++
		l := sdpLine{number: number, raw: raw}
		text := strings.TrimRight(strings.TrimSuffix(strings.TrimSuffix(raw, "\n"), "\r"), " \t")
		switch {
		case len(text) == 0:
			continue
		case len(text) > maxLine:
			return nil, l.errorf("%d bytes, at most %d", len(text), maxLine)
		case len(text) < 2 || text[1] != '=' || text[0] < 'a' || text[0] > 'z':
			return nil, l.errorf("%.20q is not of the form x=value", text)
		case strings.IndexByte(text, '\r') >= 0 || strings.IndexByte(text, 0) >= 0:
			return nil, l.errorf("control character")
		}
		l.kind, l.end = text[0], uint16(len(text))
		lines = append(lines, l)
	}
	if len(lines) == 0 || lines[0].kind != 'v' || lines[0].value() != "0" {
		return nil, fmt.Errorf("line 1: v=0 expected: %w", ErrMalformed)
	}
	return lines, nil
}

// appendFields is like strings.Fields, but needs no allocation if dst has room.
func appendFields(dst []string, s string) []string {
	for field := range strings.FieldsSeq(s) {
		dst = append(dst, field)
	}
	return dst
}

func writeLines(out *bytes.Buffer, lines []sdpLine) {
	for _, l := range lines {
		out.WriteString(l.raw)
	}
}

// writeMedia writes the m= line of a section with another port, and without a line ending. It drops any port count,
// because we relay only one pair.
func (p *part) writeMedia(out *bytes.Buffer, port uint16) {
	out.WriteString("m=")
	out.WriteString(p.fields[0])
	writeNumber(out, " ", uint64(port))
	for _, field := range p.fields[2:] {
		out.WriteByte(' ')
		out.WriteString(field)
	}
}

func writeNumber(out *bytes.Buffer, prefix string, n uint64) {
	out.WriteString(prefix)
	out.Write(strconv.AppendUint(out.AvailableBuffer(), n, 10))
}

// terminate ensures that the SDP in out ends with a line break.
func terminate(out *bytes.Buffer) {
	switch b := out.Bytes(); {
	case bytes.HasSuffix(b, []byte{'\n'}):
	case bytes.HasSuffix(b, []byte{'\r'}):
		out.WriteByte('\n')
	default:
		out.WriteString("\r\n")
	}
}
