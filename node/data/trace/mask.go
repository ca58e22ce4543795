package trace

import (
	"bytes"
	"slices"
	"strings"
)

// Mask overwrites the credentials, SRTP keys and DTMF digits in a raw SIP message with '*'. It works in place, so all
// lengths stay correct. The message may be invalid or truncated.
func Mask(raw []byte) {
	first, rest := cutLine(bytes.TrimLeft(raw, "\r\n"))
	maskURIs(first)
	b := body{mayHaveKeys: hasPrefix(first, "INFO")}
	for len(rest) > 0 {
		var field []byte
		if field, rest = cutField(rest); len(field) == 0 {
			break
		}
		b.maskHeader(field)
	}
	for len(rest) > 0 {
		var line []byte
		line, rest = cutLine(rest)
		b.maskLine(line)
	}
}

// body holds what is known about the body of a message, or about the current part of a multipart body.
type body struct {
	mayHaveKeys bool // the message is an INFO request, which can carry DTMF in many formats
	sdp, isup   bool
}

// secretNames lists parts of the names of headers and SDP attributes whose values are secret.
var secretNames = []string{"auth", "passw", "pwd", "secret", "token", "key", "cookie", "credential", "crypto", "dtmf", "digit", "acap"}

// isSecret reports whether the lower-case name of a header or of an SDP attribute suggests a secret value.
func isSecret(name string) bool {
	return strings.Contains(strings.ReplaceAll(name, "ping", ""), "pin") ||
		slices.ContainsFunc(secretNames, func(part string) bool { return strings.Contains(name, part) })
}

// maskHeader masks one header field, including its continuation lines.
func (b *body) maskHeader(field []byte) {
	colon := bytes.IndexByte(field, ':')
	if colon < 0 {
		blank(field)
		return
	}
	switch string(field[:colon]) { // the most frequent headers, in their usual spelling
	case "Via", "CSeq", "Call-ID", "Content-Length", "Max-Forwards", "Allow", "Supported", "User-Agent", "Server", "Session-Expires":
		return
	case "From", "To", "Contact":
		maskURIs(field[colon+1:])
		return
	}
	var buffer [32]byte
	name, value := appendLower(buffer[:0], bytes.TrimSpace(field[:colon])), field[colon+1:]
	switch string(name) {
	case "call-id", "i", "www-authenticate", "proxy-authenticate":
	case "content-type", "c":
		b.isup = !b.mayHaveKeys && hasPrefix(bytes.TrimSpace(value), "application/isup")
	case "authorization", "proxy-authorization", "authentication-info", "proxy-authentication-info":
		maskCredentials(value)
	default:
		if isSecret(string(name)) || bytes.IndexByte(name, '=') >= 0 { // '=' means that no empty line precedes the SDP
			blank(value)
		}
		maskURIs(value)
	}
}

// publicParameters lists the digest parameters that reveal nothing about the password (RFC 7616 section 3.4).
var publicParameters = []string{"username", "realm", "nonce", "nextnonce", "cnonce", "uri", "algorithm", "nc", "qop", "opaque"}

// maskCredentials masks the value of an Authorization header, apart from the public parameters of a digest.
func maskCredentials(value []byte) {
	if value = bytes.TrimSpace(value); hasPrefix(value, "Digest") {
		value = value[len("Digest"):]
	}
	for parameter := range bytes.SplitSeq(value, []byte{','}) {
		name, content, _ := bytes.Cut(parameter, []byte{'='})
		switch name := string(appendLower(nil, bytes.TrimSpace(name))); {
		case name == "response" || name == "rspauth":
			blank(bytes.Trim(content, "\" \t\r\n"))
		case slices.Contains(publicParameters, name):
			maskURIs(content)
		default:
			blank(parameter)
		}
	}
}

// maskURIs masks the passwords in URIs (RFC 3261 section 19.1.1) and the values of secret parameters. The parameter
// reg proves a registration in our own Contact headers, and postd holds digits to dial after the answer.
func maskURIs(text []byte) {
	for rest := text; ; {
		at := bytes.IndexByte(rest, '@')
		if at < 0 {
			break
		}
		if last := bytes.LastIndexByte(rest[:at], ':'); last > 0 && bytes.IndexByte(rest[:last], ':') >= 0 {
			uri := rest[bytes.LastIndexAny(rest[:at], "<\" \t")+1 : at]
			blank(after(after(uri, ':'), ':'))
		}
		rest = rest[at+1:]
	}
	for {
		at := bytes.IndexByte(text, '=')
		if at < 0 {
			return
		}
		name := text[:at]
		if text = text[at+1:]; bytes.HasSuffix(name, []byte(";tag")) { // by far the most frequent parameter
			continue
		}
		name = bytes.TrimSpace(name)
		start := len(name)
		for start > 0 && name[start-1]|0x20 >= 'a' && name[start-1]|0x20 <= 'z' {
			start--
		}
		var buffer [32]byte
		switch string(appendLower(buffer[:0], name[start:])) {
		case "reg", "postd", "pin", "password", "pwd", "secret", "token", "prid", "authorization", "response", "rspauth":
			text = bytes.TrimLeft(text, "\" \t\r\n")
			end := bytes.IndexAny(text, "\" \t\r\n;>&@")
			if end < 0 {
				end = len(text)
			}
			blank(text[:end])
		}
	}
}

// maskLine masks one line of a body. DTMF and keys come in too many formats and encodings to list, so it masks every
// line that is not known to be harmless.
func (b *body) maskLine(line []byte) {
	switch {
	case b.sdp && len(line) > 1 && line[1] == '=':
		maskSDP(line)
	case string(line) == "v=0":
		b.sdp = true
	case hasPrefix(line, "--"):
		b.sdp, b.isup = false, false
	case hasPrefix(line, "Content-"):
		b.maskHeader(line)
	case b.isup, hasPrefix(line, "SIP/2.0 "):
	case hasPrefix(line, "Duration="):
		blank(bytes.TrimLeft(after(line, '='), " 0123456789"))
	case hasPrefix(line, "Signal="):
		blank(after(line, '='))
	default:
		blank(line)
	}
}

// maskSDP masks the keys in a line of SDP (RFC 4568 section 6.1, RFC 4567, RFC 8866 section 5.12, RFC 8839 section 5.4).
func maskSDP(line []byte) {
	switch kind, value := line[0]|0x20, after(line, ':'); {
	case kind == 'k':
		blank(line[2:])
	case kind != 'a', value == nil, hasPrefix(line, "a=rtpmap:"), hasPrefix(line, "a=fmtp:"), hasPrefix(line, "a=ptime:"):
	case bytes.Contains(value, []byte("inline:")):
		blank(after(value, ':'))
	case isSecret(string(appendLower(nil, line[:len(line)-len(value)]))):
		blank(value)
	}
}

// blank overwrites everything but white space.
func blank(b []byte) {
	for i, c := range b {
		if c != ' ' && c != '\t' && c != '\r' && c != '\n' {
			b[i] = '*'
		}
	}
}

// after returns the bytes after the first separator, or nil if there is no separator.
func after(b []byte, separator byte) []byte {
	if i := bytes.IndexByte(b, separator); i >= 0 {
		return b[i+1:]
	}
	return nil
}

// cutLine returns the first line without its line break, and the remaining lines.
func cutLine(b []byte) (line, rest []byte) {
	end := bytes.IndexByte(b, '\n')
	if end < 0 {
		return b, nil
	}
	if end > 0 && b[end-1] == '\r' {
		return b[:end-1], b[end+1:]
	}
	return b[:end], b[end+1:]
}

// cutField is like cutLine, but includes the continuation lines of a header (RFC 3261 section 7.3.1).
func cutField(b []byte) (field, rest []byte) {
	field, rest = cutLine(b)
	for len(field) > 0 && len(rest) > 0 && (rest[0] == ' ' || rest[0] == '\t') {
		line, next := cutLine(rest)
		field, rest = b[:len(b)-len(rest)+len(line)], next
	}
	return field, rest
}

// hasPrefix reports whether b begins with a non-empty prefix, in upper or lower case.
func hasPrefix(b []byte, prefix string) bool {
	return len(b) >= len(prefix) && b[0]|0x20 == prefix[0]|0x20 && bytes.EqualFold(b[:len(prefix)], []byte(prefix))
}

func appendLower(to, b []byte) []byte {
	for _, c := range b {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		to = append(to, c)
	}
	return to
}
