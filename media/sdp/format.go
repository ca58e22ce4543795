package sdp

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/media/codec"
)

// Format is a codec that we can encode and decode, with the parameters that one side's SDP gives it.
type Format struct {
	Codec    codec.ID
	Payload  uint8 // RTP payload type
	Millis   uint8 // packet time in milliseconds; always valid for the codec
	Events   uint8 // payload type of telephone-event; 0 if there is none
	EventKHz uint8 // clock rate of telephone-event in kHz
}

// DefaultFormat returns the format in which we offer a codec.
func DefaultFormat(id codec.ID) Format {
	f := Format{Codec: id, Payload: id.Payload(), Millis: 20, Events: 101, EventKHz: uint8(id.Clock() / 1000)}
	if id == codec.Opus {
		f.Events = 110 // each clock rate needs its own payload type
	}
	return f
}

// PacketTime returns the duration of the audio in one packet.
func (f Format) PacketTime() time.Duration { return time.Duration(f.Millis) * time.Millisecond }

// Mode30 reports whether the format is iLBC with frames of 30 ms.
func (f Format) Mode30() bool { return f.Codec == codec.ILBC && (f.Millis == 30 || f.Millis == 60) }

// Valid reports whether the codec is known, and the payload types and the packet time are possible for it.
func (f Format) Valid() bool {
	return f.Codec != codec.None && f.Codec < codec.End && f.Payload < 128 && f.Events < 128 && f.Millis > 0 &&
		(f.Mode30() || f.Codec.PacketTime(f.PacketTime()) == f.PacketTime())
}

// Formats lists formats in order of preference, with at most one format for each codec. Unused elements are zero.
type Formats [codec.End - 1]Format

// Len returns the number of formats.
func (fs *Formats) Len() int {
	if n := slices.Index(fs[:], Format{}); n >= 0 {
		return n
	}
	return len(fs)
}

// Find returns the format of a codec, or the zero Format.
func (fs *Formats) Find(id codec.ID) Format {
	for _, f := range fs {
		if f.Codec == id {
			return f
		}
	}
	return Format{}
}

// Has reports whether there is a format with the given codec.
func (fs *Formats) Has(id codec.ID) bool { return fs.Find(id).Codec != codec.None }

// Add appends a format, unless its codec is None or is already listed.
func (fs *Formats) Add(f Format) {
	if f.Codec != codec.None && !fs.Has(f.Codec) {
		fs[fs.Len()] = f
	}
}

// Allowed returns the formats of the named codecs, such as PCMA, in the order given. If no codecs are named, it returns
// all formats.
func (fs Formats) Allowed(names []string) (allowed Formats) {
	if len(names) == 0 {
		return fs
	}
	for _, name := range names {
		allowed.Add(fs.Find(codec.ByName(name)))
	}
	return allowed
}

// Costliest returns the codec that takes the most CPU time, or None if the list is empty.
func (fs *Formats) Costliest() codec.ID {
	return slices.MaxFunc(fs[:], func(a, b Format) int { return cmp.Compare(a.Codec.Cost(), b.Codec.Cost()) }).Codec
}

// ByPayload returns the format with a payload type, or the zero Format.
func (fs *Formats) ByPayload(payload uint8) Format {
	for _, f := range fs {
		if f.Payload == payload {
			return f
		}
	}
	return Format{}
}

// known returns the formats of a parsed audio section that we can encode and decode.
func (s *section) known() (formats Formats) {
	if !strings.EqualFold(s.Type, "audio") {
		return formats
	}
	for i, id := range s.codecs[:len(s.Formats)] {
		payload, err := strconv.ParseUint(s.Formats[i], 10, 7)
		if id == codec.None || err != nil {
			continue
		}
		packet := id.PacketTime(s.Ptime)
		if id == codec.ILBC && !s.mode20 { // RFC 3952 section 5: 30 ms is the default mode
			packet = 30 * time.Millisecond * min(max(s.Ptime/(30*time.Millisecond), 1), 2)
		}
		f := Format{Codec: id, Payload: uint8(payload), Millis: uint8(packet.Milliseconds())}
		for _, e := range s.events[:s.eventCount] { // many phones offer only 8 kHz events beside Opus
			if e.clock == id.Clock() && uint32(f.EventKHz)*1000 != e.clock || e.clock == DefaultClock && f.Events == 0 {
				f.Events, f.EventKHz = e.payload, uint8(e.clock/1000)
			}
		}
		formats.Add(f)
	}
	return formats
}

// WithFormats replaces the formats of the main audio stream of an SDP, together with their attributes and the packet
// time. It is used for the SDP that a side of a transcoded call receives. Errors wrap ErrMalformed, ErrHostName or
// ErrNoAudio.
func WithFormats(body []byte, formats Formats) ([]byte, error) {
	return editAudio(body, func(out *bytes.Buffer, p part) error {
		if formats.Len() == 0 || isFax(p.fields[0], p.fields[2]) {
			return ErrNoAudio
		}
		payloads, attributes := describe(formats[:formats.Len()])
		fmt.Fprintf(out, "m=%s %s\r\n", strings.Join(p.fields[:3], " "), strings.Join(payloads, " "))
		for _, l := range p.lines[1:] {
			name, _ := l.attribute()
			if _, of := formatOf(l); !of && l.kind != 'b' && name != "ptime" && name != "minptime" && name != "maxptime" {
				out.WriteString(l.raw)
			}
		}
		terminate(out)
		out.Write(attributes)
		return nil
	})
}

// describe returns the payload types for an m= line, and the attribute lines that define them.
func describe(formats []Format) (payloads []string, lines []byte) {
	define := func(payload uint8, encoding, parameters string) {
		text := strconv.Itoa(int(payload))
		if slices.Contains(payloads, text) {
			return
		}
		payloads = append(payloads, text)
		if lines = fmt.Appendf(lines, "a=rtpmap:%d %s\r\n", payload, encoding); parameters != "" {
			lines = fmt.Appendf(lines, "a=fmtp:%d %s\r\n", payload, parameters)
		}
	}
	for _, f := range formats {
		encoding, parameters := fmt.Sprintf("%s/%d", f.Codec, f.Codec.Clock()), ""
		switch {
		case f.Codec == codec.Opus: // RFC 7587 section 7: always two channels in a=rtpmap
			encoding, parameters = encoding+"/2", "maxplaybackrate=16000;sprop-maxcapturerate=16000;useinbandfec=1"
		case f.Codec == codec.G729: // "no" is a valid answer to every offer (RFC 7261 section 3.3)
			parameters = "annexb=no"
		case f.Mode30():
			parameters = "mode=30"
		case f.Codec == codec.ILBC:
			parameters = "mode=20"
		}
		define(f.Payload, encoding, parameters)
	}
	for _, f := range formats {
		if f.Events != 0 {
			define(f.Events, fmt.Sprintf("telephone-event/%d000", f.EventKHz), "0-15")
		}
	}
	return payloads, fmt.Appendf(lines, "a=ptime:%d\r\n", formats[0].Millis)
}

// WithParameter sets a parameter in the a=fmtp lines of a codec in the main audio stream, such as annexb=no for G729.
// An empty value removes the parameter. Errors wrap ErrMalformed, ErrHostName or ErrNoAudio.
func WithParameter(body []byte, encoding, name, value string) ([]byte, error) {
	return editAudio(body, func(out *bytes.Buffer, p part) error {
		codecs := encodings(p.fields[3:], p.lines)
		parameters := map[string][]string{}
		for _, l := range p.lines {
			attribute, text := l.attribute()
			format, list, _ := strings.Cut(text, " ")
			if l.kind != 'a' || attribute != "fmtp" || !SameCodec(codecs[format].name, encoding) {
				out.WriteString(l.raw)
				continue
			}
			for parameter := range strings.SplitSeq(list, ";") {
				if key, _, _ := strings.Cut(parameter, "="); !strings.EqualFold(strings.TrimSpace(key), name) && key != "" {
					parameters[format] = append(parameters[format], strings.TrimSpace(parameter))
				}
			}
		}
		terminate(out)
		for _, format := range p.fields[3:] {
			list := parameters[format]
			if value != "" && SameCodec(codecs[format].name, encoding) {
				list = append(list, name+"="+value)
			}
			if len(list) > 0 {
				fmt.Fprintf(out, "a=fmtp:%s %s\r\n", format, strings.Join(list, ";"))
			}
		}
		return nil
	})
}

// editAudio copies an SDP, except for the m= section of the main audio stream. It calls edit to write that section.
func editAudio(body []byte, edit func(*bytes.Buffer, part) error) ([]byte, error) {
	d, err := Parse(body)
	if err != nil {
		return nil, err
	}
	audio, err := d.Audio()
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	out.Grow(len(body))
	for i, p := range d.parts {
		if i != audio.Section+1 {
			writeLines(&out, p.lines)
		} else if err := edit(&out, p); err != nil {
			return nil, err
		}
	}
	return out.Bytes(), nil
}
