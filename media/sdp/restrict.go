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
	parts, err := sectionsOf(body)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	out.Grow(len(body))
	writeLines(&out, parts[0].lines)
	usable := false
	for _, p := range parts[1:] {
		usable = r.section(&out, p) || usable
	}
	if !usable {
		return nil, ErrNoAudio
	}
	return out.Bytes(), nil
}

// section writes one m= section of an SDP offer with the restriction applied, and reports whether that section is still
// usable for a call.
func (r Restriction) section(out *bytes.Buffer, p part) bool {
	lines, fields := p.lines, p.fields
	refused := fields[1] == "0" || strings.HasPrefix(fields[1], "0/")
	audio := strings.EqualFold(fields[0], "audio")
	switch {
	case isFax(fields[0], fields[2]):
		if r.NoFax {
			refuse(out, p)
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
		refuse(out, p)
		return false
	}
	out.WriteString("m=" + strings.Join(append(fields[:3:3], kept...), " "))
	out.WriteString(lines[0].ending())
	for _, l := range lines[1:] {
		if format, of := formatOf(l); !of || format == "*" || slices.Contains(kept, format) {
			out.WriteString(l.raw)
		}
	}
	return audio
}

// refuse writes a section with port 0 and without its attributes.
func refuse(out *bytes.Buffer, p part) {
	p.writeMedia(out, 0)
	out.WriteString(p.lines[0].ending())
	for _, l := range p.lines[1:] {
		if l.kind == 'c' || l.kind == 'i' {
			out.WriteString(l.raw)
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
	return addEncodings(map[string]encoding{}, formats, lines) // this function is inlined, so the map stays on the stack
}

func addEncodings(all map[string]encoding, formats []string, lines []sdpLine) map[string]encoding {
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
