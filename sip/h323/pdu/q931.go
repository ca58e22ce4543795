package pdu

import (
	"encoding/binary"
	"fmt"
	"strings"
	"unicode"
)

// Identifiers of information elements (Q.931 section 4.5).
const (
	elementBearer    = 0x04
	elementCause     = 0x08
	elementState     = 0x14
	elementFacility  = 0x1c
	elementProgress  = 0x1e
	elementDisplay   = 0x28
	elementKeypad    = 0x2c
	elementCalling   = 0x6c
	elementCalled    = 0x70
	elementUserUser  = 0x7e
	elementShift     = 0x90 // bit 4 limits the shift to one element, and bits 1 to 3 select the codeset
	elementComplete  = 0xa1
	protocolQ931     = 0x08
	protocolUserASN1 = 0x05
)

// Limits on the texts in a message, in characters.
const (
	maxName   = 80  // H.225.0 section 7.2.2.11
	maxDigits = 128 // the size of dialledDigits
	maxKeypad = 32  // Q.931 section 3.1.6
)

const (
	numberAlphabet = "0123456789*#"
	dtmfAlphabet   = numberAlphabet + "ABCD!" // the exclamation mark is a hook flash
	lastOctet      = 0x80                     // the extension bit, which ends a group of octets in an element
)

// Decode decodes a call signalling message, without its TPKT header. Unknown message types and elements are not errors.
// A number that contains invalid characters is treated as missing. Every error wraps [ErrMalformed].
func Decode(payload []byte) (*Message, error) {
	m, data, err := decodeQ931(payload)
	if err != nil {
		return nil, err
	}
	if data == nil {
		if m.TunnellingUnknown = true; m.Type == Setup {
			return nil, malformed("the Setup has no H.225.0 data")
		}
		return m, nil
	}
	if err := m.readUserInformation(data); err != nil {
		return nil, err
	}
	return m, nil
}

// decodeQ931 decodes the header and the elements. It also returns the H.225.0 data, or nil if the message has none.
func decodeQ931(payload []byte) (m *Message, data []byte, err error) {
	if len(payload) < 5 || payload[0] != protocolQ931 || payload[1] != 2 {
		return nil, nil, malformed("the Q.931 header is missing or lacks a two-byte call reference")
	}
	reference := binary.BigEndian.Uint16(payload[2:])
	m = &Message{Type: Type(payload[4]), Reference: reference & 0x7fff, FromCallee: reference>>15 == 1}
	var seen [128]bool
	var locked, codeset byte
	for rest := payload[5:]; len(rest) > 0; {
		id, current := rest[0], codeset
		if codeset = locked; id > 127 { // an element of one byte
			if rest = rest[1:]; id&0xf0 == elementShift {
				if codeset = id & 7; id&8 == 0 {
					locked = codeset
				}
			}
			continue
		}
		var content []byte
		if content, rest = cutElement(rest); content == nil {
			return nil, nil, malformed("the Q.931 element %#02x is truncated", id)
		}
		switch {
		case id == elementUserUser:
			if data == nil && len(content) > 0 && content[0] == protocolUserASN1 {
				data = content[1:]
			}
		case current == 0 && !seen[id] && len(content) > 0:
			seen[id] = true
			m.readElement(id, content)
		}
	}
	return m, data, nil
}

// cutElement returns the content of the first element and the bytes after it, or nil if the element is truncated.
func cutElement(b []byte) (content, rest []byte) {
	start := 2
	if b[0] == elementUserUser { // H.225.0 section 7.2.2.31
		start = 3
	}
	if len(b) < start {
		return nil, nil
	}
	end := start + int(b[start-1])
	if start == 3 {
		end += int(b[1]) << 8
	}
	if len(b) < end {
		return nil, nil
	}
	return b[start:end], b[end:]
}

// readElement stores an element whose content is not empty.
func (m *Message) readElement(id byte, content []byte) {
	value := content[1:] // what follows the first group of octets, which has one or two octets
	if content[0]&lastOctet == 0 && len(value) > 0 {
		value = value[1:]
	}
	switch {
	case id == elementCause && len(value) > 0:
		m.Cause = value[0] &^ lastOctet
	case id == elementProgress && len(content) > 1:
		m.Progress = content[1] &^ lastOctet
	case id == elementState:
		m.State = content[0] & 0x3f
	case id == elementDisplay:
		m.Name = printable(string(content), maxName)
	case id == elementKeypad:
		m.Keypad = dtmfDigits(content)
	case id == elementCalled: // this element never has a second octet, whatever its extension bit says
		m.Called = parseNumber(string(content[1:]), content[0]>>4&7 == 1)
	case id == elementCalling:
		m.Calling = parseNumber(string(value), content[0]>>4&7 == 1)
		m.Calling.Restricted = len(content)-len(value) == 2 && content[1]>>5&3 == 1
	}
}

// parseNumber parses digits with an optional leading plus. It returns an empty number for any other text.
func parseNumber(text string, international bool) Number {
	digits, plus := strings.CutPrefix(strings.TrimRight(text, "\x00"), "+")
	if digits == "" || len(digits) > maxDigits || !consistsOf(digits, numberAlphabet) {
		return Number{}
	}
	return Number{Digits: digits, International: international || plus}
}

// Encode returns the message without a TPKT header. It leaves out the fields that the type of the message cannot carry,
// and the characters of Name that are not printable ASCII. It returns an error if the type cannot be sent, if a number
// or Keypad has invalid characters, or if a value is out of range.
func (m *Message) Encode() ([]byte, error) {
	if err := m.check(); err != nil {
		return nil, fmt.Errorf("encode %v: %w", m.Type, err)
	}
	data, err := m.userInformation()
	if err != nil {
		return nil, fmt.Errorf("encode %v: %w", m.Type, err)
	}
	reference := m.Reference
	if m.FromCallee {
		reference |= 1 << 15
	}
	b := append(make([]byte, 0, 128+len(data)), protocolQ931, 2, byte(reference>>8), byte(reference), byte(m.Type))
	b = append(m.appendElements(b), elementUserUser, byte((len(data)+1)>>8), byte(len(data)+1), protocolUserASN1)
	if b = append(b, data...); len(b) > MaxPayload {
		return nil, fmt.Errorf("encode %v: the message is longer than %d bytes", m.Type, MaxPayload)
	}
	return b, nil
}

func (m *Message) check() error {
	for _, digits := range []string{m.Called.Digits, m.Calling.Digits} {
		if len(digits) > maxDigits || !consistsOf(digits, numberAlphabet) {
			return fmt.Errorf("the number %q must consist of at most %d digits, * and #", digits, maxDigits)
		}
	}
	if len(m.Keypad) > maxKeypad || !consistsOf(m.Keypad, dtmfAlphabet) {
		return fmt.Errorf("the keypad text %q must consist of at most %d DTMF digits", m.Keypad, maxKeypad)
	}
	if m.Reference > 0x7fff || m.Cause > 127 || m.Progress > 127 || m.State > 63 {
		return fmt.Errorf("the call reference %d, cause %d, progress %d or state %d is out of range",
			m.Reference, m.Cause, m.Progress, m.State)
	}
	return nil
}

// appendElements appends all elements except User-user, in ascending order of their identifiers.
func (m *Message) appendElements(b []byte) []byte {
	add := func(id byte, content ...byte) { b = append(append(b, id, byte(len(content))), content...) }
	if m.Type == Setup {
		b = append(b, elementComplete)
		add(elementBearer, 0x80, 0x90, 0xa3) // speech, a circuit of 64 kbit/s, G.711 A-law
	}
	if m.Cause != 0 {
		add(elementCause, lastOctet, lastOctet|m.Cause)
	}
	if m.Type == Status {
		add(elementState, m.State)
	}
	if m.Type == Facility {
		add(elementFacility) // mandatory, but empty (H.225.0 section 7.4.1)
	}
	if m.Progress != 0 {
		add(elementProgress, lastOctet, lastOctet|m.Progress)
	}
	if name := printable(strings.Map(onlyASCII, m.Name), maxName); name != "" {
		add(elementDisplay, []byte(name)...)
	}
	if m.Keypad != "" {
		add(elementKeypad, []byte(m.Keypad)...)
	}
	if m.Type == Setup && (m.Calling.Digits != "" || m.Calling.Restricted) {
		presentation := byte(lastOctet)
		if m.Calling.Restricted {
			presentation |= 1 << 5
		}
		add(elementCalling, append([]byte{m.Calling.plan(), presentation}, m.Calling.Digits...)...)
	}
	if m.Type == Setup && m.Called.Digits != "" {
		add(elementCalled, append([]byte{lastOctet | m.Called.plan()}, m.Called.Digits...)...)
	}
	return b
}

// plan returns the type of number, which is international or unknown, and the numbering plan, which is E.164.
func (n Number) plan() byte {
	if n.International {
		return 0x11
	}
	return 0x01
}

func consistsOf(text, alphabet string) bool { return strings.Trim(text, alphabet) == "" }

func onlyASCII(c rune) rune {
	if c > unicode.MaxASCII {
		return -1
	}
	return c
}

// printable returns the first printable characters of text, up to the limit and without surrounding spaces.
func printable(text string, limit int) string {
	return strings.TrimSpace(strings.Map(func(c rune) rune {
		if !unicode.IsPrint(c) || c == unicode.ReplacementChar || limit == 0 {
			return -1
		}
		limit--
		return c
	}, text))
}

// dtmfDigits returns the first DTMF digits in text, in upper case, and drops all other characters.
func dtmfDigits(text []byte) string {
	var digits []byte
	for _, c := range text {
		if c >= 'a' && c <= 'd' {
			c -= 'a' - 'A'
		}
		if len(digits) < maxKeypad && strings.IndexByte(dtmfAlphabet, c) >= 0 {
			digits = append(digits, c)
		}
	}
	return string(digits)
}
