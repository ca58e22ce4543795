// Package isup reads and changes the numbers in the ISUP part of a SIP-I message (ITU-T Q.763 and Q.1912.5, RFC 3204).
// It keeps no state and never creates a message of its own. Parameters that it does not change keep their bytes.
package isup

import (
	"bytes"
	"slices"
	"strings"
)

// Message types (Q.763 table 4).
const (
	iam = 0x01 // initial address
	sam = 0x02 // subsequent address: more digits of the called number
	inf = 0x04 // information, which can answer a request for the calling number
	acm = 0x06 // address complete
	con = 0x07 // connect
	anm = 0x09 // answer
	pam = 0x28 // pass-along: wraps any other message
	cpg = 0x2c // call progress
	irs = 0x37 // identification response
	sgm = 0x38 // segmentation: the rest of a long message
	sdm = 0x43 // subsequent directory number
)

// Codes of optional parameters (Q.763 table 5, and ANSI T1.113 for the generic name and the charge number).
const (
	callingNumber     = 0x0a
	redirectingNumber = 0x0b
	connectedNumber   = 0x21
	originalCalled    = 0x28
	locationNumber    = 0x3f
	calledDirectory   = 0x7d
	networkRouting    = 0x84
	genericNumber     = 0xc0
	genericName       = 0xc7
	chargeNumber      = 0xeb
)

// Fields of a number parameter (Q.763 sections 3.9 and 3.10).
const (
	odd           = 0x80 // in the first octet, beside the nature of the address
	unknown       = 2
	international = 4
	presentation  = 0x0c // in the second octet
	restricted    = 0x04
	notAvailable  = 0x08
	isdnPlan      = 0x10
	byNetwork     = 0x03 // the screening indicator "network provided"

	// The qualifiers of a generic number.
	dialledDigits     = 0
	additionalCalled  = 1
	additionalCalling = 6
	portedNumber      = 0xc0 // ANSI T1.113

	signals   = "0123456789A*#DEF" // the address signals; F ends the number
	maxDigits = 32
)

// message is a parsed ISUP message. It has no circuit identification code (RFC 3204 section 3).
type message struct {
	fixed    []byte   // the type and the mandatory fixed part
	variable [][]byte // the mandatory variable parameters; in an IAM, the last one is the called number
	optional []parameter
}

type parameter struct {
	code  byte
	value []byte
}

// layout returns the length of the fixed part and the number of variable parameters. The length is 0 for a message
// type that has no numbers.
func layout(raw []byte, contentType string) (fixed, variable int) {
	switch {
	case len(raw) == 0:
	case raw[0] == iam && strings.Contains(strings.ToLower(contentType), "ansi"):
		return 5, 2
	case raw[0] == iam:
		return 6, 1
	case raw[0] == acm, raw[0] == con, raw[0] == inf:
		return 3, 0
	case raw[0] == cpg:
		return 2, 0
	case raw[0] == anm, raw[0] == irs, raw[0] == sgm:
		return 1, 0
	}
	return 0, 0
}

func parse(raw []byte, contentType string) (m message, ok bool) {
	fixed, variable := layout(raw, contentType)
	if fixed == 0 || len(raw) <= fixed+variable {
		return m, false
	}
	valueAt := func(at int) ([]byte, bool) { // at is the position of a length octet
		if at >= len(raw) || at+1+int(raw[at]) > len(raw) {
			return nil, false
		}
		return bytes.Clone(raw[at+1 : at+1+int(raw[at])]), true
	}
	m.fixed = raw[:fixed]
	for pointer := fixed; pointer < fixed+variable; pointer++ {
		value, ok := valueAt(pointer + int(raw[pointer]))
		if !ok || len(value) < 2 {
			return m, false
		}
		m.variable = append(m.variable, value)
	}
	pointer := fixed + variable
	for at := pointer + int(raw[pointer]); at < len(raw) && raw[at] != 0; {
		value, ok := valueAt(at + 1)
		if !ok {
			return m, false
		}
		m.optional = append(m.optional, parameter{raw[at], value})
		at += 2 + len(value)
	}
	return m, true
}

// encode returns nil if a pointer does not fit in its octet.
func (m *message) encode() []byte {
	b := append(bytes.Clone(m.fixed), make([]byte, len(m.variable)+1)...)
	pointer := len(m.fixed)
	for _, value := range m.variable {
		b[pointer] = byte(len(b) - pointer)
		b = append(append(b, byte(len(value))), value...)
		pointer++
	}
	if len(b)-pointer > 0xff {
		return nil
	}
	if len(m.optional) == 0 {
		return b
	}
	b[pointer] = byte(len(b) - pointer)
	for _, p := range m.optional {
		b = append(append(b, p.code, byte(len(p.value))), p.value...)
	}
	return append(b, 0)
}

// withheld reports whether p is a number whose presentation is restricted.
func (p parameter) withheld() bool {
	switch p.code {
	case callingNumber, redirectingNumber, connectedNumber, originalCalled, locationNumber:
		return len(p.value) > 1 && p.value[1]&restricted != 0
	case genericNumber:
		return len(p.value) > 2 && p.value[2]&restricted != 0
	}
	return false
}

func (p parameter) additionalCaller() bool {
	return p.code == genericNumber && len(p.value) > 2 && p.value[0] == additionalCalling
}

// destination reports whether p is a number to which the receiver may route the call instead of the called number.
func (p parameter) destination() bool {
	return p.code == calledDirectory || p.code == networkRouting ||
		p.code == genericNumber && len(p.value) > 0 && slices.Contains([]byte{dialledDigits, additionalCalled, portedNumber}, p.value[0])
}

// Withheld reports whether a message is an IAM whose calling number must not be shown to the callee.
func Withheld(raw []byte, contentType string) bool {
	m, _ := parse(raw, contentType)
	return slices.ContainsFunc(m.optional, func(p parameter) bool { return p.code == callingNumber && p.withheld() })
}

// Number is a number that replaces a number in an IAM.
type Number struct {
	Digits        string // digits, * and #
	International bool   // Digits starts with a country code; otherwise the nature of the address is "unknown"
}

// Change says how a message is adapted for the gateway that receives it.
type Change struct {
	Callee, Caller *Number // nil: unchanged; a caller without digits is removed
	Hide           bool    // mark the sender's numbers as restricted
	Show           bool    // mark the sender's numbers as allowed
	Untrusted      bool    // remove every restricted number, because the gateway might show it
	// Checked reports whether a calling number has passed the rules. If it is set, all other calling numbers are removed,
	// and Caller is used only in place of a removed number.
	Checked func(Number) bool
}

// unchecked reports whether p is a calling number that must be removed because it has not passed the rules.
func (c Change) unchecked(p parameter) bool {
	if c.Checked == nil || p.code != callingNumber && !p.additionalCaller() {
		return false
	}
	if p.additionalCaller() {
		p.value = p.value[1:]
	}
	return len(p.value) > 2 && !c.Checked(decode(p.value))
}

// Apply returns the changed message, or raw itself if nothing changes. It returns nil if a message with numbers is
// malformed, if a number cannot be written into the message, or if the message adds digits to the called number. Such a
// message must not be sent.
func (c Change) Apply(raw []byte, contentType string) []byte {
	if c.Callee != nil && (len(raw) == 0 || raw[0] != iam) || len(raw) > 0 && c.addsCallee(raw[0]) {
		return nil
	}
	if fixed, _ := layout(raw, contentType); fixed == 0 {
		return raw
	}
	m, ok := parse(raw, contentType)
	if !ok {
		return nil
	}
	before := m.encode()
	if raw[0] == iam && !c.address(&m) {
		return nil
	}
	m.optional = slices.DeleteFunc(m.optional, c.unchecked)
	if c.Callee != nil || raw[0] == sgm {
		m.optional = slices.DeleteFunc(m.optional, parameter.destination)
	}
	if c.conceal(&m); c.Untrusted {
		m.optional = slices.DeleteFunc(m.optional, parameter.withheld)
	}
	if after := m.encode(); !bytes.Equal(before, after) {
		return after
	}
	return raw
}

// addsCallee reports whether a message of the given type could carry a called number that has not passed the rules.
func (c Change) addsCallee(kind byte) bool {
	return kind == sam || kind == sdm || c.Checked != nil && (kind == pam || kind == iam && c.Callee == nil)
}

// address changes the numbers of an IAM. It returns false if a number cannot be encoded.
func (c Change) address(m *message) (ok bool) {
	if called := &m.variable[len(m.variable)-1]; c.Callee != nil {
		n := *c.Callee
		if complete(*called) {
			n.Digits += "F"
		}
		if *called, ok = n.encode((*called)[1]); !ok {
			return false
		}
	}
	wrong := func(p parameter) bool { return p.code == callingNumber && c.unchecked(p) }
	if c.Caller != nil && (c.Checked == nil || slices.ContainsFunc(m.optional, wrong)) {
		flags := byte(isdnPlan | byNetwork)
		m.optional = slices.DeleteFunc(m.optional, func(p parameter) bool {
			if p.code == callingNumber && p.withheld() {
				flags |= restricted
			}
			return p.code == callingNumber || p.additionalCaller()
		})
		if value, ok := c.Caller.encode(flags); ok {
			m.optional = slices.Insert(m.optional, 0, parameter{callingNumber, value})
		}
	}
	return true
}

// conceal applies Hide and Show to the numbers and names of the party that sent a message.
func (c Change) conceal(m *message) {
	if c.Hide {
		m.optional = slices.DeleteFunc(m.optional, func(p parameter) bool {
			return p.code == genericName || c.Untrusted && (p.code == chargeNumber || p.code == locationNumber)
		})
	}
	for _, p := range m.optional {
		if p.additionalCaller() {
			c.present(&p.value[2])
		} else if (p.code == callingNumber || p.code == connectedNumber) && len(p.value) > 1 {
			c.present(&p.value[1])
		}
	}
}

// present sets the presentation indicator in the given octet of a calling number.
func (c Change) present(flags *byte) {
	switch {
	case *flags&presentation == notAvailable:
	case c.Hide:
		*flags |= restricted
	case c.Show:
		*flags &^= presentation
	}
}

// complete reports whether a called number ends with the signal "end of pulsing".
func complete(value []byte) bool {
	last := value[len(value)-1]
	if value[0]&odd == 0 {
		last >>= 4
	}
	return len(value) > 2 && last&0x0f == 0x0f
}

// encode returns a number parameter with the given second octet.
func (n Number) encode(flags byte) (value []byte, ok bool) {
	value = []byte{unknown, flags}
	if n.International {
		value[0] = international
	}
	for i := range len(n.Digits) {
		signal := strings.IndexByte(signals, n.Digits[i])
		switch {
		case signal < 0:
			return nil, false
		case i%2 == 0:
			value = append(value, byte(signal))
		default:
			value[len(value)-1] |= byte(signal) << 4
		}
		value[0] ^= odd
	}
	return value, n.Digits != "" && len(n.Digits) <= maxDigits
}

// decode returns the number in a parameter that has at least one address signal.
func decode(value []byte) Number {
	var digits []byte
	for _, pair := range value[2:] {
		digits = append(digits, signals[pair&0x0f], signals[pair>>4])
	}
	if value[0]&odd != 0 {
		digits = digits[:len(digits)-1]
	}
	return Number{Digits: strings.TrimSuffix(string(digits), "F"), International: value[0]&^odd == international}
}
