package trace

import (
	"bytes"
	"regexp"
	"slices"
)

// secrets matches what somebody could pretend to be another by, or listen: answers to
// challenges (RFC 7616 section 3.4), SRTP keys (RFC 4568 section 6.1, RFC 8866 section
// 5.12), and the marks in our own Contacts. The second group is the secret.
const secrets = `(?im)(\b(?:response|rspauth|reg)\s*=\s*"?|\binline:|^k=[a-z0-9]+:)([^"\s;,|>]+)`

// Veil returns the messages with their secrets blacked out, byte for byte, so that lengths
// stay true.
func Veil(messages []Message) []Message {
	veiler := NewVeiler()
	out := slices.Clone(messages)
	for i := range out {
		out[i].Raw = bytes.Clone(out[i].Raw)
		veiler.Veil(out[i].Raw)
	}
	return out
}

// Veiler is [Veil] for a stream of messages, in one goroutine.
type Veiler struct {
	pattern *regexp.Regexp
	lower   []byte
}

// NewVeiler returns a veiler.
func NewVeiler() *Veiler { return &Veiler{pattern: regexp.MustCompile(secrets)} }

// Veil blacks out the secrets of a message in place.
func (v *Veiler) Veil(raw []byte) {
	// Most messages have none, and looking for the words is much faster than the pattern.
	v.lower = append(v.lower[:0], raw...)
	for i := range v.lower {
		v.lower[i] |= 'a' - 'A'
	}
	has := func(word string) bool { return bytes.Contains(v.lower, []byte(word)) }
	if !has("response") && !has("rspauth") && !has("reg") && !has("inline:") && !has("k=") {
		return
	}
	for _, at := range v.pattern.FindAllSubmatchIndex(raw, -1) {
		for k := at[4]; k < at[5]; k++ {
			raw[k] = '*'
		}
	}
}
