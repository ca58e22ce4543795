package sip

import (
	"encoding/binary"
	"strings"
)

// clean reports whether s has no control character except tab. A CR or LF would allow header injection.
func clean(s string) bool {
	// Skip eight bytes at a time while they are all printable ASCII. Any other byte sets the top bit of a byte in one term.
	const ones = 0x0101010101010101
	for ; len(s) >= 8; s = s[8:] {
		if w := binary.LittleEndian.Uint64([]byte(s[:8])); (w|(w-' '*ones)|(w+ones))&(0x80*ones) != 0 {
			break
		}
	}
	for i := 0; i < len(s); i++ {
		if c := s[i]; c < ' ' && c != '\t' || c == 0x7f {
			return false
		}
	}
	return true
}

// cleanQuoted reports whether a header value is free of control characters other than tab. Inside quotes, a control
// character is allowed if a backslash escapes it, except for CR and LF (RFC 3261 section 25.1, quoted-pair).
func cleanQuoted(s string) bool {
	if clean(s) {
		return true
	}
	quoted := false
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case c == '"':
			quoted = !quoted
		case quoted && c == '\\' && i+1 < len(s) && s[i+1] != '\r' && s[i+1] != '\n':
			i++
		case c < ' ' && c != '\t' || c == 0x7f:
			return false
		}
	}
	return true
}

// isToken reports whether s is a token (RFC 3261 section 25.1).
func isToken(s string) bool {
	for i := 0; i < len(s); i++ {
		c := s[i]
		letter := c|0x20 >= 'a' && c|0x20 <= 'z' || c >= '0' && c <= '9'
		if !letter && strings.IndexByte("-.!%*_+`'~", c) < 0 {
			return false
		}
	}
	return s != ""
}

// hasBlank reports whether s contains a blank or a tab.
func hasBlank(s string) bool {
	return strings.IndexByte(s, ' ') >= 0 || strings.IndexByte(s, '\t') >= 0
}

// cutBlank cuts a text at its first blank or tab.
func cutBlank(s string) (before, after string) {
	if i := strings.IndexAny(s, " \t"); i >= 0 {
		return s[:i], s[i+1:]
	}
	return s, ""
}

// isTag reports whether s is acceptable as a From or To tag. It accepts more characters than the SIP token grammar
// does, because real peers use them in tags.
func isTag(s string) bool { return !strings.ContainsAny(s, " \t\"<>;,") }

// canonical returns the standard spelling of a header name that this package uses, and the long form of a compact name
// (RFC 3261 section 7.3.3 and the IANA registry).
func canonical(name string) string {
	if len(name) == 1 {
		if long := compact(name[0] | 0x20); long != "" {
			return long
		}
		return name
	}
	for _, known := range [...]string{"Via", "From", "To", "Call-ID", "CSeq", "Max-Forwards", "Content-Length"} {
		if len(name) == len(known) && (name == known || strings.EqualFold(name, known)) {
			return known
		}
	}
	return name
}

func compact(c byte) string {
	switch c {
	case 'a':
		return "Accept-Contact"
	case 'b':
		return "Referred-By"
	case 'c':
		return "Content-Type"
	case 'd':
		return "Request-Disposition"
	case 'e':
		return "Content-Encoding"
	case 'f':
		return "From"
	case 'i':
		return "Call-ID"
	case 'j':
		return "Reject-Contact"
	case 'k':
		return "Supported"
	case 'l':
		return "Content-Length"
	case 'm':
		return "Contact"
	case 'o':
		return "Event"
	case 'r':
		return "Refer-To"
	case 's':
		return "Subject"
	case 't':
		return "To"
	case 'u':
		return "Allow-Events"
	case 'v':
		return "Via"
	case 'x':
		return "Session-Expires"
	case 'y':
		return "Identity"
	}
	return ""
}
