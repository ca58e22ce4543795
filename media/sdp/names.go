package sdp

import (
	"bytes"
	"strings"

	"tandem/media/codec"
)

// WithRegisteredNames replaces the encoding names in a=rtpmap lines with their spelling in the IANA registry, such as G729 for
// G729a. It returns body itself if no name changes.
func WithRegisteredNames(body []byte) []byte {
	var out []byte
	read, copied := 0, 0
	for line := range bytes.Lines(body) {
		start := read
		if read += len(line); !bytes.HasPrefix(line, []byte("a=rtpmap:")) {
			continue
		}
		head, _, ok := bytes.Cut(line, []byte{'/'})
		at := bytes.LastIndexAny(head, " \t") + 1
		if name := RegisteredName(string(head[at:])); ok && at > 0 && name != "" && name != string(head[at:]) {
			out = append(append(out, body[copied:start+at]...), name...)
			copied = start + len(head)
		}
	}
	if out == nil {
		return body
	}
	return append(out, body[copied:]...)
}

// RegisteredName returns the registered spelling of an encoding name, or "" if the encoding is unknown.
func RegisteredName(name string) string {
	if id := codec.ByName(name); id != codec.None {
		return id.String()
	}
	for _, known := range [...][2]string{
		{"telephone-event", "telephone-event"}, {"CN", "CN"}, {"AMR", "AMR"}, {"AMR-WB", "AMR-WB"},
		{"G723", "G723"}, {"G.723", "G723"}, {"G7231", "G723"}, {"G723.1", "G723"}, {"G.723.1", "G723"},
	} {
		if strings.EqualFold(name, known[0]) {
			return known[1]
		}
	}
	return ""
}

// SameCodec reports whether two encoding names mean the same codec.
func SameCodec(a, b string) bool {
	return strings.EqualFold(a, b) || RegisteredName(a) != "" && RegisteredName(a) == RegisteredName(b)
}
