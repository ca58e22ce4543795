package render

import (
	"bytes"
	"fmt"
	"io"
	"unicode/utf8"

	"tandem/fsm/schema"
)

// Escaper is a writer that prevents text received from the cluster from controlling the terminal. It writes every
// unprintable character except line ends and tabs in the form \u001b, which has the same meaning inside a JSON string.
type Escaper struct {
	Out   io.Writer
	Color func() bool // reports whether the color escapes of a [Printer] are allowed
}

// Write implements [io.Writer].
func (e Escaper) Write(text []byte) (int, error) {
	safe := make([]byte, 0, len(text))
	for rest := text; len(rest) > 0; {
		c, size := utf8.DecodeRune(rest)
		if !schema.Unprintable(c) || c == '\n' || c == '\t' || bytes.HasPrefix(rest, []byte("\r\n")) || e.isColor(rest) {
			safe = append(safe, rest[:size]...)
		} else {
			safe = fmt.Appendf(safe, `\u%04x`, c)
		}
		rest = rest[size:]
	}
	if _, err := e.Out.Write(safe); err != nil {
		return 0, err
	}
	return len(text), nil
}

func (e Escaper) isColor(text []byte) bool {
	for _, escape := range [...]string{bold, red, green, yellow, plain} {
		if bytes.HasPrefix(text, []byte(escape)) {
			return e.Color()
		}
	}
	return false
}
