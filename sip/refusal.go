package sip

import (
	"bytes"
	"slices"
	"strings"
)

// Limits on a message body. They can be checked without parsing the body.
const (
	maxMedia = 16 // maximum number of m= sections in an SDP
	maxParts = 16 // maximum number of parts in a multipart body
	maxDepth = 3  // maximum nesting depth of multipart bodies
)

// refusal returns the status with which the endpoint itself must reject a well-formed request (RFC 3261 section 8.2),
// or 0 if the request can go to the handler.
func (e *Endpoint) refusal(req *Request) (status int, extra []Header) {
	if req.Method == ACK || req.Method == CANCEL {
		return 0, nil
	}
	switch scheme, _, _ := strings.Cut(req.URI, ":"); strings.ToLower(scheme) {
	case "sip", "sips", "tel":
		if uri, err := ParseURI(req.URI); err != nil || uri.header {
			return 400, nil // RFC 3261 section 19.1.1: no headers in a Request-URI
		}
	default:
		if req.Method != INVITE || !strings.HasPrefix(strings.ToLower(req.URI)+".", "urn:service:sos.") { // RFC 5031
			return 416, nil
		}
	}
	if unsupported, ok := e.unsupported(req); !ok {
		return 400, nil
	} else if unsupported != "" {
		return 420, []Header{{"Unsupported", unsupported}}
	}
	if req.ToTag == "" && req.Method == INVITE && req.MaxForwards == 0 {
		return 483, nil // Max-Forwards does not allow us to forward the request
	}
	if !goodContacts(req) || req.Method == REGISTER && !isSIP(req.To) {
		return 400, nil
	}
	if routes(req.Headers) > MaxDialog {
		return 513, nil // the dialog would be too large to store
	}
	if req.opens() && e.loops(req) > maxLoops {
		return 482, nil
	}
	return 0, nil
}

// routes returns the size in bytes of the route set that a request would create.
func routes(headers Headers) (n int) {
	for i := range headers {
		if strings.EqualFold(headers[i].Name, "Record-Route") {
			n += len(headers[i].Value)
		}
	}
	return n
}

// maxTag is the maximum length in bytes of an option tag. Registered tags have up to 20 bytes.
const maxTag = 64

// unsupported lists the option tags that req requires and we do not support. ok is false if a tag is malformed.
func (e *Endpoint) unsupported(req *Request) (list string, ok bool) {
	var tags []string
	for _, tag := range splitList(req.Headers.All("Require")) {
		if len(tag) > maxTag || !isToken(tag) {
			return "", false
		}
		if !slices.Contains(e.cfg.Supported, strings.ToLower(tag)) {
			tags = append(tags, tag)
		}
	}
	return strings.Join(tags, ", "), true
}

// goodContacts reports whether all Contact headers can be parsed. Dialogs and registrations use them later, when it is
// too late to reject the request.
func goodContacts(req *Request) bool {
	for i := range req.Headers {
		if !strings.EqualFold(req.Headers[i].Name, "Contact") {
			continue
		}
		value := req.Headers[i].Value
		if value == "*" && req.Method == REGISTER {
			continue
		}
		for _, c := range appendList(nil, value, maxList) {
			if _, _, params, ok := splitAddress(c); !ok || strings.Contains(params, ";;") {
				return false
			}
		}
	}
	return true
}

// isSIP reports whether an address has a sip or sips URI. Only these can be registered (RFC 3261 section 10.2).
func isSIP(value string) bool {
	_, uri, _, ok := splitAddress(value)
	scheme, _, _ := strings.Cut(uri, ":")
	return ok && (strings.EqualFold(scheme, "sip") || strings.EqualFold(scheme, "sips"))
}

// maxLoops is how often a request may already have passed through this endpoint. A proxy may legally send a call back
// to us with another number, but each pass creates another call, so the number of passes is limited.
const maxLoops = 3

// loops returns how many times a request has already passed through this endpoint. It counts the Via headers, other
// than the top one, that contain our own address.
func (e *Endpoint) loops(req *Request) (n int) {
	for _, value := range req.vias[1:] {
		if v, ok := parseVia(value); ok && slices.Contains(e.public[:], v.sentBy) {
			n++
		}
	}
	return n
}

// tooManyParts reports whether a body has so many parts or media descriptions that processing it would waste CPU time.
func tooManyParts(contentType string, body []byte) bool {
	kind, params, _ := strings.Cut(contentType, ";")
	kind = strings.ToLower(strings.TrimSpace(kind))
	if kind == "application/sdp" {
		return countMedia(body) > maxMedia
	}
	if !strings.HasPrefix(kind, "multipart/") {
		return false
	}
	boundary, _ := param(params, "boundary")
	boundary = strings.Trim(boundary, `"`)
	if boundary == "" || bytes.Count(body, []byte("--"+boundary)) > maxParts+1 { // plus the closing delimiter
		return true
	}
	return bytes.Count(bytes.ToLower(body), []byte("multipart/")) >= maxDepth || countMedia(body) > maxMedia
}

// countMedia counts the lines that begin with "m=".
func countMedia(body []byte) int {
	n := bytes.Count(body, []byte("\nm="))
	if bytes.HasPrefix(body, []byte("m=")) {
		n++
	}
	return n
}
