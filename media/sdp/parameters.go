package sdp

import (
	"bytes"
	"strconv"

	"tandem/media/codec"
)

// FirstUnassigned is the lowest RTP payload type that has no static meaning (RFC 3551 section 6).
const FirstUnassigned = 35

// Encoding identifies the content of RTP packets, whatever their payload type. The name of a codec that we can decode is
// its [codec.ID], and other names are hashed. The zero value means unknown.
type Encoding struct {
	Name uint16
	KHz  uint8 // RTP clock rate
}

// Values of Encoding.Name.
const (
	eventsName   = 0xff   // telephone-event
	hashedName   = 0x8000 // this bit is set in every hash
	octetAligned = 0x4000 // this bit is flipped for the second payload format of AMR (RFC 4867 section 4.4)
)

// Events reports whether the encoding is telephone-event (RFC 4733).
func (e Encoding) Events() bool { return e.Name == eventsName }

// Codec returns the encoding's codec, or None if we cannot decode it.
func (e Encoding) Codec() codec.ID {
	if e.Name >= uint16(codec.End) {
		return codec.None
	}
	return codec.ID(e.Name)
}

// Payload is a dynamic payload type with the fields of its [Encoding].
type Payload struct {
	Name      uint16
	KHz, Type uint8
}

// Parameters holds the attributes of an audio stream that decide whether its packets suit another party. The zero value
// means that no SDP is known.
type Parameters struct {
	Payloads  [12]Payload // unused elements are zero; further dynamic payload types are relayed without mapping
	Millis    uint8       // a=ptime; 0 if absent
	MaxMillis uint8       // a=maxptime; 0 if absent
	Mode20    bool        // iLBC has mode=20 (RFC 3952 section 5)
	NoAnnexB  bool        // G.729 has annexb=no (RFC 7261 section 3)
}

// ParametersOf reads the parameters of an m= section, counted from 0. It ignores malformed lines and does not allocate.
func ParametersOf(body []byte, section int) (p Parameters) {
	var listed, aligned [256]bool
	for line := range bytes.Lines(body) {
		if bytes.HasPrefix(line, []byte("m=")) {
			if section--; section == -1 {
				listed = listedTypes(line)
			}
		}
		if section != -1 {
			continue
		}
		name, value, _ := bytes.Cut(bytes.TrimSpace(line), []byte(":"))
		n := uint8(min(leadingNumber(value), 255))
		switch string(name) {
		case "a=ptime":
			p.Millis = n
		case "a=maxptime":
			p.MaxMillis = n
		case "a=fmtp":
			p.Mode20 = p.Mode20 || bytes.Contains(value, []byte("mode=20"))
			p.NoAnnexB = p.NoAnnexB || bytes.Contains(value, []byte("annexb=no"))
			aligned[n] = bytes.Contains(value, []byte("octet-align=1"))
		case "a=rtpmap":
			if _, text, _ := bytes.Cut(value, []byte(" ")); listed[n] {
				p.add(n, encodingOf(bytes.TrimSpace(text)))
			}
		}
	}
	for i := range p.Payloads {
		if entry := &p.Payloads[i]; aligned[entry.Type] && entry.Name >= hashedName {
			entry.Name ^= octetAligned
		}
	}
	return p
}

// listedTypes returns the set of dynamic payload types in an m= line.
func listedTypes(line []byte) (listed [256]bool) {
	for field := range bytes.FieldsSeq(line) {
		if n := leadingNumber(field); n >= FirstUnassigned && n < 128 {
			listed[n] = true
		}
	}
	return listed
}

// leadingNumber returns the decimal number at the start of text, or 0.
func leadingNumber(text []byte) (n int) {
	if digits := len(text) - len(bytes.TrimLeft(text, "0123456789")); digits > 0 && digits < 10 {
		n, _ = strconv.Atoi(string(text[:digits])) // cannot fail
	}
	return n
}

// encodingOf parses a text such as "opus/48000/2".
func encodingOf(text []byte) Encoding {
	name, rest, _ := bytes.Cut(text, []byte("/"))
	clock := leadingNumber(rest)
	e := Encoding{Name: eventsName, KHz: uint8(clock / 1000)}
	if bytes.EqualFold(name, []byte("telephone-event")) {
		return e
	}
	if id := codec.ByName(string(name)); id != codec.None && id.Clock() == uint32(clock) {
		e.Name = uint16(id)
		return e
	}
	for _, c := range name {
		e.Name = e.Name*131 + uint16(c|0x20) // ignores case
	}
	e.Name |= hashedName
	return e
}

// add appends a payload type. The last two places are kept for telephone events, which an SDP usually lists last.
func (p *Parameters) add(payloadType uint8, e Encoding) {
	if n := p.Len(); n < len(p.Payloads)-2 || n < len(p.Payloads) && e.Events() {
		p.Payloads[n] = Payload{Name: e.Name, KHz: e.KHz, Type: payloadType}
	}
}

// Len returns the number of dynamic payload types.
func (p *Parameters) Len() (n int) {
	for n < len(p.Payloads) && p.Payloads[n].Type != 0 {
		n++
	}
	return n
}

// Encoding returns the encoding of a dynamic payload type, or the zero value.
func (p *Parameters) Encoding(payloadType uint8) Encoding {
	for _, entry := range p.Payloads[:p.Len()] {
		if entry.Type == payloadType {
			return Encoding{entry.Name, entry.KHz}
		}
	}
	return Encoding{}
}

// Type returns the first dynamic payload type of an encoding, or 0.
func (p *Parameters) Type(e Encoding) uint8 {
	for _, entry := range p.Payloads[:p.Len()] {
		if e == (Encoding{entry.Name, entry.KHz}) {
			return entry.Type
		}
	}
	return 0
}

// Events returns the payload type of telephone events for audio with a clock rate in Hz, or 0. It falls back to events
// at 8 kHz, because many phones offer no others.
func (p *Parameters) Events(clock uint32) uint8 {
	if exact := p.Type(Encoding{eventsName, uint8(clock / 1000)}); exact != 0 {
		return exact
	}
	return p.Type(Encoding{eventsName, DefaultClock / 1000})
}
