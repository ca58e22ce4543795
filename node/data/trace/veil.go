package trace

import (
	"bytes"
	"regexp"
	"slices"
)

// secrets matches values that would allow impersonation or eavesdropping: digest responses (RFC 7616 section 3.4), SRTP
// keys (RFC 4568 section 6.1, RFC 8866 section 5.12), and the reg parameter in our own Contact headers. The second
// capture group is the secret.
const secrets = `(?im)(\b(?:response|rspauth|reg)\s*=\s*"?|\binline:|^k=[a-z0-9]+:)([^"\s;,|>]+)`

// Veil returns copies of the messages with their secrets masked. Each byte of a secret is replaced by '*', so that
// lengths stay correct.
func Veil(messages []Message) []Message {
	veiler := NewVeiler()
	out := slices.Clone(messages)
	for i := range out {
		out[i].Raw = bytes.Clone(out[i].Raw)
		veiler.Veil(out[i].Raw)
	}
	return out
}

// Veiler masks secrets in a stream of messages, as [Veil] does for a slice. It is not safe for concurrent use.
type Veiler struct {
	pattern *regexp.Regexp
	lower   []byte
}

// NewVeiler returns a veiler.
func NewVeiler() *Veiler { return &Veiler{pattern: regexp.MustCompile(secrets)} }

// Veil masks the secrets of a message in place.
func (v *Veiler) Veil(raw []byte) {
	// Most messages contain no secrets, and searching for the keywords is much faster than matching the pattern.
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
