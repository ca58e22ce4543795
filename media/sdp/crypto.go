package sdp

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"
)

// CryptoLine is one a=crypto line of SDES (RFC 4568 section 4).
type CryptoLine struct {
	Tag   int // the answer repeats the tag from the offer
	Suite Suite
	Key   Keying
	MKI   MKI // only in a party's keys; String omits it
}

// MKI is a master key identifier, which the owner of a key adds to each packet (RFC 3711 section 3.1). It has up to MaxMKI
// bytes, and is empty if the key has none.
type MKI string

// MaxMKI is the maximum length of an MKI in bytes.
const MaxMKI = 8

// parseMKI parses "value:length" (RFC 4568 section 6.1).
func parseMKI(text string) (MKI, bool) {
	value, length, _ := strings.Cut(text, ":")
	n, err := strconv.Atoi(length)
	if err != nil || n < 1 || n > MaxMKI {
		return "", false
	}
	v, err := strconv.ParseUint(value, 10, 8*n)
	return MKI(binary.BigEndian.AppendUint64(nil, v)[MaxMKI-n:]), err == nil
}

// Security says whether a stream is encrypted.
type Security uint8

// The levels of security. Do not change the numeric values, because they are stored with calls.
const (
	Plain         Security = iota
	Opportunistic          // RTP/AVP with keys, which the receiver may ignore (RFC 8643)
	Mandatory              // RTP/SAVP
)

// Security returns the security of one of the description's streams, and the result of [Description.CryptoLines].
func (d Description) Security(m Media) (Security, []CryptoLine) {
	if m.Fax() {
		return Plain, nil
	}
	keys := d.CryptoLines(m.Section)
	switch {
	case strings.HasPrefix(strings.ToUpper(m.Proto), "RTP/SAVP"):
		return Mandatory, keys
	case len(keys) > 0:
		return Opportunistic, keys
	}
	return Plain, nil
}

// maxCryptoTag is the highest tag: nine digits (RFC 4568 section 9.1).
const maxCryptoTag = 999_999_999

// String returns the a=crypto line without a line ending.
func (c CryptoLine) String() string {
	return fmt.Sprintf("a=crypto:%d %s inline:%s", c.Tag, c.Suite, base64.StdEncoding.EncodeToString(c.Key[:c.Suite.Length()]))
}

// CryptoLines returns the a=crypto lines of an m= section that the relay can use, in the sender's order. A usable line
// has a known suite, one key, and no parameter that changes the packet format. A section that does not exist has none.
func (d Description) CryptoLines(section int) (usable []CryptoLine) {
	if section >= len(d.Media) {
		return nil
	}
	for _, l := range d.parts[section+1].lines {
		if _, value := l.attribute(); isCrypto(l) {
			if c, ok := parseCrypto(value); ok {
				usable = append(usable, c)
			}
		}
	}
	return usable
}

func isCrypto(l sdpLine) bool {
	name, _ := l.attribute()
	return l.kind == 'a' && name == "crypto"
}

// parseCrypto parses the tag, suite, keys and session parameters. It returns false for a line that the relay does not
// support. Such a line is skipped and is not an error (RFC 4568 section 5.1.2).
func parseCrypto(value string) (c CryptoLine, ok bool) {
	fields := strings.Fields(value)
	if len(fields) < 3 {
		return c, false
	}
	tag, err := strconv.Atoi(fields[0])
	if err != nil || tag < 0 || tag > maxCryptoTag {
		return c, false
	}
	c.Tag = tag
	for s := SuiteNone + 1; s < suites; s++ {
		if strings.EqualFold(fields[1], s.String()) {
			c.Suite = s
		}
	}
	for _, parameter := range fields[3:] {
		if !strings.HasPrefix(parameter, "WSH=") { // a hint for the replay window
			return c, false
		}
	}
	text, found := strings.CutPrefix(fields[2], "inline:")
	text, rest, _ := strings.Cut(text, "|")
	if strings.Contains(rest, ":") {
		if c.MKI, ok = parseMKI(rest[strings.LastIndexByte(rest, '|')+1:]); !ok || strings.Contains(rest, ";") {
			return c, false // several keys are not supported
		}
	}
	key, err := base64.StdEncoding.DecodeString(text)
	if err != nil { // some devices omit the base64 padding
		key, err = base64.RawStdEncoding.DecodeString(text)
	}
	if !found || err != nil || c.Suite == SuiteNone || len(key) != c.Suite.Length() {
		return c, false
	}
	copy(c.Key[:], key)
	return c, true
}

// WithCrypto returns the SDP with the security and the keys of one m= section changed. It replaces the m= and a=crypto
// lines and keeps everything else byte for byte. It returns ErrNoAudio if the section does not exist.
func (d Description) WithCrypto(section int, security Security, lines ...CryptoLine) ([]byte, error) {
	if section >= len(d.Media) {
		return nil, ErrNoAudio
	}
	var out bytes.Buffer
	out.Grow(len(d.text) + len(lines)*96)
	for i, p := range d.parts {
		if i != section+1 {
			writeLines(&out, p.lines)
			continue
		}
		m := p.lines[0]
		out.WriteString("m=" + withProfile(m.value(), security == Mandatory))
		out.WriteString(m.ending())
		for _, l := range p.lines[1:] {
			if !isCrypto(l) {
				out.WriteString(l.raw)
			}
		}
		for _, c := range lines {
			terminate(&out)
			out.WriteString(c.String() + "\r\n")
		}
	}
	return out.Bytes(), nil
}

// HasSRTP reports whether a description may use SRTP. It only searches for substrings and does not parse.
func HasSRTP(body []byte) bool {
	return bytes.Contains(body, []byte("a=crypto")) || bytes.Contains(body, []byte("/SAVP"))
}

// WithoutSRTP returns the offer with its SRTP streams rejected, for use when we must not send a key. It returns
// ErrNoAudio if no usable stream is left.
func WithoutSRTP(body []byte) ([]byte, error) {
	if !HasSRTP(body) {
		return body, nil
	}
	parts, err := sectionsOf(body)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	usable := false
	writeLines(&out, parts[0].lines)
	for _, p := range parts[1:] {
		if strings.Contains(strings.ToUpper(p.fields[2]), "/SAVP") {
			refuse(&out, p)
			continue
		}
		usable = usable || p.open() && !strings.EqualFold(p.fields[0], "video")
		writeLines(&out, p.lines)
	}
	if !usable {
		return nil, fmt.Errorf("SRTP alone, whose key would go unencrypted: %w", ErrNoAudio)
	}
	return out.Bytes(), nil
}

// withProfile sets the transport in an m= value to RTP/SAVP if secured is true, and to RTP/AVP otherwise. A trailing F,
// as in RTP/AVPF, is kept.
func withProfile(value string, secured bool) string {
	fields := strings.Fields(value)
	feedback := strings.HasSuffix(strings.ToUpper(fields[2]), "AVPF")
	fields[2] = "RTP/AVP"
	if secured {
		fields[2] = "RTP/SAVP"
	}
	if feedback {
		fields[2] += "F"
	}
	return strings.Join(fields, " ")
}
