package trace

import (
	"bytes"
	"regexp"
	"slices"
)

// secrets matches values that would allow impersonation or eavesdropping: digest responses (RFC 7616 section 3.4), SRTP
// keys (RFC 4568 section 6.1, RFC 8866 section 5.12), the reg parameter in our own Contact headers, and the DTMF keys
// in INFO bodies, which may be the digits of a PIN. The second capture group is the secret.
const secrets = `(?im)(\b(?:response|rspauth|reg)\s*=\s*"?|\binline:|^k=[a-z0-9]+:|^[ \t]*signal[ \t]*=[ \t]*|application/dtmf[ \t]*(?:;.*)?\r?\n(?:.*\S.*\n)*\r?\n\s*)([^"\s;,|>]+)`

// Mask returns copies of the messages with their secrets masked. Each byte of a secret is replaced by '*', so that
// lengths stay correct.
func Mask(messages []Message) []Message {
	masker := NewMasker()
	out := slices.Clone(messages)
	for i := range out {
		if out[i].isH323() {
			out[i].maskH323()
			continue
		}
		out[i].Raw = bytes.Clone(out[i].Raw)
		masker.Mask(out[i].Raw)
	}
	return out
}

// Masker masks secrets in a stream of messages, as [Mask] does for a slice. It is not safe for concurrent use.
type Masker struct {
	pattern *regexp.Regexp
	lower   []byte
}

// NewMasker returns a Masker, which masks the secrets in SIP messages.
func NewMasker() *Masker { return &Masker{pattern: regexp.MustCompile(secrets)} }

// Mask overwrites the secrets in a raw SIP message, such as digest responses and SRTP keys. It modifies raw in place.
func (v *Masker) Mask(raw []byte) {
	// Most messages contain no secrets, and searching for the keywords is much faster than matching the pattern.
	v.lower = append(v.lower[:0], raw...)
	for i := range v.lower {
		v.lower[i] |= 'a' - 'A'
	}
	has := func(word string) bool { return bytes.Contains(v.lower, []byte(word)) }
	if !has("response") && !has("rspauth") && !has("reg") && !has("inline:") && !has("k=") && !has("dtmf") {
		return
	}
	for _, at := range v.pattern.FindAllSubmatchIndex(raw, -1) {
		for k := at[4]; k < at[5]; k++ {
			raw[k] = '*'
		}
	}
}
