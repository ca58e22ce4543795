package sdp

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
)

// Restriction says what an offer may contain.
type Restriction struct {
	// Codecs lists the allowed audio and video encodings, best first. If it is empty, all are allowed, in the sender's
	// order. Telephone events and comfort noise are kept if a codec with the same clock rate is kept.
	Codecs []string
	NoFax  bool // T.38 streams are rejected
}

// Restrict removes the forbidden formats from an offer, with their a=rtpmap, a=fmtp and a=rtcp-fb lines, and sorts the
// remaining formats by preference. A stream with no formats left gets port 0 (RFC 3264 section 6). Everything else is
// kept byte for byte. It returns ErrNoAudio (SIP 488) if no audio or fax stream is left. Other errors wrap ErrMalformed.
func Restrict(body []byte, r Restriction) ([]byte, error) {
	lines, err := splitSDP(body)
	if err != nil {
		return nil, err
	}
	if _, err := Parse(body); err != nil {
		return nil, err
	}
	var out bytes.Buffer
	out.Grow(len(body))
	usable := false
	for len(lines) > 0 {
		end := 1
		for end < len(lines) && lines[end].kind != 'm' {
			end++
		}
		if lines[0].kind == 'm' {
			usable = r.section(&out, lines[:end]) || usable
		} else {
			writeLines(&out, lines[:end])
		}
		lines = lines[end:]
	}
	if !usable {
		return nil, ErrNoAudio
	}
	return out.Bytes(), nil
}

func writeLines(out *bytes.Buffer, lines []sdpLine) {
	for _, l := range lines {
		out.Write(l.raw)
	}
}

// section writes one m= section of an SDP offer with the restriction applied, and reports whether that section is still
// usable for a call.
func (r Restriction) section(out *bytes.Buffer, lines []sdpLine) bool {
	fields := strings.Fields(lines[0].value) // Parse has checked that there are at least three fields
	refused := fields[1] == "0" || strings.HasPrefix(fields[1], "0/")
	audio := strings.EqualFold(fields[0], "audio")
	switch {
	case isFax(fields[0], fields[2]):
		if r.NoFax {
			refuse(out, lines)
			return false
		}
		writeLines(out, lines)
		return !refused
	case len(r.Codecs) == 0 || refused:
		writeLines(out, lines)
		return audio && !refused
	}
	kept := r.formats(fields[3:], lines)
	if len(kept) == 0 {
		refuse(out, lines)
		return false
	}
	m := lines[0]
	out.WriteString("m=" + strings.Join(append(fields[:3:3], kept...), " "))
	out.Write(m.raw[2+len(m.value):])
	for _, l := range lines[1:] {
		if format, of := formatOf(l); !of || format == "*" || slices.Contains(kept, format) {
			out.Write(l.raw)
		}
	}
	return audio
}

// refuse writes a section with port 0 and without its attributes.
func refuse(out *bytes.Buffer, lines []sdpLine) {
	out.WriteString("m=" + withPort(lines[0].value, 0))
	out.Write(lines[0].raw[2+len(lines[0].value):])
	for _, l := range lines[1:] {
		if l.kind == 'c' || l.kind == 'i' {
			out.Write(l.raw)
		}
	}
}

// formatOf returns the payload type that an attribute line belongs to.
func formatOf(l sdpLine) (format string, of bool) {
	if l.kind != 'a' {
		return "", false
	}
	name, value := l.attribute()
	switch name {
	case "rtpmap", "fmtp", "rtcp-fb":
		format, _, _ = strings.Cut(value, " ")
		return format, true
	}
	return "", false
}

// encoding holds the codec name and clock rate of an RTP payload type.
type encoding struct {
	name  string
	clock uint32
}

// encodings maps the payload types of an m= section to their codecs.
func encodings(formats []string, lines []sdpLine) map[string]encoding {
	all := map[string]encoding{}
	for _, format := range formats {
		var e encoding
		e.name, e.clock = staticCodec(format)
		all[format] = e
	}
	for _, l := range lines[1:] {
		name, value := l.attribute()
		if l.kind != 'a' || name != "rtpmap" {
			continue
		}
		format, text, _ := strings.Cut(value, " ")
		codec, rest, _ := strings.Cut(strings.TrimSpace(text), "/")
		rate, _, _ := strings.Cut(rest, "/")
		clock, err := strconv.ParseUint(rate, 10, 32)
		if err != nil {
			continue
		}
		all[format] = encoding{codec, uint32(clock)}
	}
	return all
}

// formats returns the payload types to keep: the allowed codecs in our order, followed by their telephone events and
// comfort noise in the sender's order.
func (r Restriction) formats(offered []string, lines []sdpLine) []string {
	encodings := encodings(offered, lines)
	var kept []string
	clocks := map[uint32]bool{}
	for _, name := range r.Codecs {
		for _, format := range offered {
			if e := encodings[format]; SameCodec(e.name, name) && !slices.Contains(kept, format) {
				kept = append(kept, format)
				clocks[e.clock] = true
			}
		}
	}
	for _, format := range offered {
		if e := encodings[format]; isCompanion(e.name) && clocks[e.clock] && !slices.Contains(kept, format) {
			kept = append(kept, format)
		}
	}
	return kept
}

// isCompanion reports whether an encoding only accompanies a codec: DTMF (RFC 4733) or comfort noise (RFC 3389).
func isCompanion(name string) bool {
	return strings.EqualFold(name, "telephone-event") || strings.EqualFold(name, "CN")
}

// isFax reports whether a media type and protocol mean T.38 over UDPTL (RFC 7345, ITU-T T.38 annex D).
func isFax(kind, proto string) bool {
	return strings.EqualFold(kind, "image") && strings.EqualFold(proto, "udptl")
}
