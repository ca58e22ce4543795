package sdp

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// WithCodecs removes all but the given formats' codecs from the main audio stream. Telephone events and comfort noise
// stay. Errors wrap ErrMalformed, ErrHostName or ErrNoAudio.
func WithCodecs(body []byte, formats Formats) ([]byte, error) {
	var r Restriction
	for _, f := range formats[:formats.Len()] {
		r.Codecs = append(r.Codecs, f.Codec.String())
	}
	return editAudio(body, func(out *bytes.Buffer, p part) error {
		if !r.section(out, p) {
			return ErrNoAudio
		}
		return nil
	})
}

// WithEvents replaces the telephone events (RFC 4733) of the main audio stream with those of a format, which may have
// none. If a codec uses their payload type, the next free one is taken. Errors wrap ErrMalformed, ErrHostName or ErrNoAudio.
func WithEvents(body []byte, f Format) ([]byte, error) {
	return editAudio(body, func(out *bytes.Buffer, p part) error {
		codecs := encodings(p.fields[3:], p.lines)
		isEvent := func(format string) bool { return strings.EqualFold(codecs[format].name, "telephone-event") }
		fields := slices.Concat(p.fields[:3], slices.DeleteFunc(slices.Clone(p.fields[3:]), isEvent))
		for f.Events != 0 && slices.Contains(fields[3:], strconv.Itoa(int(f.Events))) {
			f.Events = (f.Events + 1) % 128
		}
		if f.Events != 0 {
			fields = append(fields, strconv.Itoa(int(f.Events)))
		}
		fmt.Fprintf(out, "m=%s\r\n", strings.Join(fields, " "))
		for _, l := range p.lines[1:] {
			if format, of := formatOf(l); !of || !isEvent(format) {
				out.WriteString(l.raw)
			}
		}
		terminate(out)
		if f.Events != 0 {
			fmt.Fprintf(out, "a=rtpmap:%[1]d telephone-event/%[2]d000\r\na=fmtp:%[1]d 0-15\r\n", f.Events, f.EventKHz)
		}
		return nil
	})
}

// WithMainStream gives the main stream of an SDP the media type, formats and fax parameters of the main stream of another
// SDP. The addresses, the direction and the order of the sections stay, so the result continues the session of the first
// SDP (RFC 3264 section 8.3.3). Errors wrap ErrMalformed, ErrHostName or ErrNoAudio.
func WithMainStream(body, from []byte) ([]byte, error) {
	var source part
	if _, err := editAudio(from, func(_ *bytes.Buffer, p part) error { source = p; return nil }); err != nil {
		return nil, err
	}
	return editAudio(body, func(out *bytes.Buffer, p part) error {
		proto, fax := p.fields[2], isFax(source.fields[0], source.fields[2])
		if fax || isFax(p.fields[0], proto) {
			proto = source.fields[2]
		}
		fmt.Fprintf(out, "m=%s %s %s %s\r\n", source.fields[0], p.fields[1], proto, strings.Join(source.fields[3:], " "))
		for _, l := range p.lines[1:] {
			if name, _ := l.attribute(); !describesFormat(l) && !isCrypto(l) && !(fax && strings.HasPrefix(name, "rtcp")) {
				out.WriteString(l.raw)
			}
		}
		terminate(out)
		for _, l := range source.lines[1:] {
			if describesFormat(l) {
				fmt.Fprintf(out, "a=%s\r\n", l.value())
			}
		}
		return nil
	})
}

// describesFormat reports whether a line belongs to the codecs or the fax parameters of a stream.
func describesFormat(l sdpLine) bool {
	name, _ := l.attribute()
	_, of := formatOf(l)
	return l.kind == 'a' && (of || strings.HasSuffix(name, "ptime") || strings.HasPrefix(strings.ToUpper(name), "T38"))
}
